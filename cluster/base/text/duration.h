/* SPDX-License-Identifier: Apache-2.0 */
/* duration.h - lengths of time as people write them: "90s", "30m", "12h", "7d". Any thread. */
#pragma once

#include "cluster/base/conf.h"

#define DURATION_TEXT_MAX 24

/* A whole number and a unit (ms, s, m, h, d), as milliseconds. -ERR_INVALID. */
NODISCARD int duration_parse_ms(const char *text, uint64_t *ret_ms);
/* The same without the unit ms, as seconds. */
NODISCARD int duration_parse(const char *text, uint64_t *ret_s);
/* What duration_parse reads back, in the largest unit that is exact. Returns `text`. */
const char *duration_text(uint64_t s, char text[DURATION_TEXT_MAX]);
