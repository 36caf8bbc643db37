/* SPDX-License-Identifier: Apache-2.0 */
/*
 * decimal.h - numbers as people write them, added exactly: 0.1 and 0.2 make 0.3.
 *
 * A number is a whole one and how many of its digits stand behind the point. It has at most 38 digits
 * in all, and keeps its zeros: 1.50 is not written as 1.5.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/err.h"

#define DECIMAL_DIGITS        38
#define DECIMAL_DIVIDE_PLACES 6
#define DECIMAL_TEXT          (DECIMAL_DIGITS + 4) /* a sign, a zero, the point, and the end */

struct decimal {
    __int128 digits;
    unsigned places; /* behind the point */
};

/* -12, +0.5, .5, 1e6, 2.5E-3 and nothing around it. -ERR_INVALID: no number; -ERR_TOO_BIG: it has too
 * many digits. */
NODISCARD int decimal_read(struct bytes text, struct decimal *ret);
/* What follows the digits: the e+6 of 1.5e+6, or nothing. False if it is anything else. */
bool decimal_read_exponent(const uint8_t *p, const uint8_t *end, int *ret);
/* Gives the length. */
size_t decimal_write(struct decimal d, char text[DECIMAL_TEXT]);

/* -ERR_TOO_BIG: the sum has too many digits, and *to is as it was. */
NODISCARD int decimal_add(struct decimal *to, struct decimal d);
/* Less than 0, 0 or more, as a is less than b, equal or more. */
int decimal_compare(struct decimal a, struct decimal b);
/* Rounded to at most six places more than d has, halves away from zero. by is not 0. */
struct decimal decimal_divide(struct decimal d, uint64_t by);
