/* SPDX-License-Identifier: Apache-2.0 */
/* wide_text.h - converts UTF-16 or UTF-32 to UTF-8, in pieces that may end anywhere. One thread. */
#pragma once

#include <glib.h>
#include "cluster/base/bytes.h"
#include "cluster/base/defs.h"
#include "cluster/base/err.h"

#define WIDE_UNIT_MAX 4 /* bytes of a character */

/* {0} is closed. */
struct wide_text {
    GIConv converter;
    unsigned unit;       /* bytes of a code unit */
    GByteArray *pending; /* a part of a character */
};

/* encoding: as text_form.h names it. Fails as converter_open does. */
NODISCARD int wide_text_open(struct wide_text *w, const char *encoding, struct errmsg *msg);
/* Drops a character that the text ends within, as a file may while it is written. */
void wide_text_close(struct wide_text *w);

/* The space that the result of so many bytes needs. */
static inline size_t wide_text_room(size_t n)
{
    return (n + WIDE_UNIT_MAX) / 2 * 3;
}
/* Returns the length of the result. Half a surrogate pair, which Windows allows, becomes U+FFFD. */
size_t wide_text_convert(struct wide_text *w, struct bytes piece, uint8_t *to);
