/* SPDX-License-Identifier: Apache-2.0 */
/*
 * big_decimal.h - exact arithmetic on the numbers that decimal.h cannot hold: 1e300, the sum of
 * 5.551115123125783e-17 and 2500000.5, inf and nan. Slow, and based on GMP. Pure.
 *
 * A number is its canonical text: -?DIGITS[.DIGITS], inf, -inf or nan. The rules for decimal places
 * are those of decimal.h. As in SQL, nan is larger than all other numbers. Results are g_malloc'd.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/err.h"

/* On either side of the point of a value. That is enough for the exact expansion of any double. */
#define BIG_DECIMAL_DIGITS 1100

/* Takes what decimal_read does, and inf, infinity and nan in any case and with a sign.
 * -ERR_INVALID: not a number; -ERR_TOO_BIG: too many digits. */
NODISCARD int big_decimal_read(struct bytes text, char **ret);
bool big_decimal_is_canonical(struct bytes text);

char *big_decimal_add(const char *a, const char *b);
int big_decimal_compare(const char *a, const char *b); /* -1, 0 or 1 */
char *big_decimal_divide(const char *a, uint64_t by);  /* as decimal_divide */
unsigned big_decimal_places(const char *a);
