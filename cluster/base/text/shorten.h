/* SPDX-License-Identifier: Apache-2.0 */
/* shorten.h - makes a long path fit a name or a message. Any thread. */
#pragma once

#include <stddef.h>

#define SHORTENED_MAX 255

struct shortened {
    char text[SHORTENED_MAX + 1];
};

/* Text of more than `max` bytes, which is from 32 to SHORTENED_MAX, gets a hash in place of its middle. So different
 * texts stay different. No UTF-8 character is split. */
struct shortened shorten(const char *text, size_t max);

/* An argument for errmsg_set. Two of them leave room for the reason. */
#define SHORT_PATH(path) (shorten(path, 200).text)
