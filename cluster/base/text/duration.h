/* SPDX-License-Identifier: Apache-2.0 */
/* duration.h - lengths of time as people write them: "90s", "30m", "12h", "7d". Any thread. */
#pragma once

#include "cluster/base/conf.h"

#define DURATION_TEXT_MAX 24

/* A whole number and a unit (s, m, h, d), as seconds. -ERR_INVALID. */
NODISCARD int duration_parse(const char *text, uint64_t *ret_s);
/* What duration_parse reads back, in the largest unit that is exact. Returns `text`. */
const char *duration_text(uint64_t s, char text[DURATION_TEXT_MAX]);

/* The value of a key: a duration of 1 s to max_s, or "never", which gives 0. An absent key leaves
 * *ret_s as it is. -ERR_CONFIG. */
NODISCARD int conf_duration(const struct conf *c, const char *key, uint64_t max_s,
                            struct errmsg *msg, uint64_t *ret_s);
