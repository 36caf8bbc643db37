/* SPDX-License-Identifier: Apache-2.0 */
/*
 * formula.h - keeps spreadsheets from running text of a CSV report as a formula. Pure.
 *
 * Such a field gets an apostrophe before it, its *guard*. So does one that already has apostrophes before
 * such text. Removing one guard therefore gives back any value exactly.
 */
#pragma once

#include <glib.h>
#include "cluster/base/bytes.h"

#define FORMULA_GUARD '\''

/* Could a spreadsheet run the value, apart from any apostrophes before it? Never true of a number. */
bool formula_needs_guard(struct bytes value);

/* The value without its guard, if it has one. */
static inline struct bytes formula_unguard(struct bytes value)
{
    const bool guarded = value.n && *value.p == FORMULA_GUARD && formula_needs_guard(value);
    return guarded ? bytes_of(value.p + 1, value.n - 1) : value;
}

/* The rest is for standard CSV that begins with a record, and whose separator is no apostrophe. */

/* Appends the text with guards to `to`, and returns their number. If that is 0, it appends nothing. */
size_t formula_guard_records(char sep, struct bytes records, GByteArray *to);
/* Removes the guards in place, and returns the new length. */
size_t formula_unguard_records(char sep, uint8_t *records, size_t n);
/* A quick test, for any dialect. False: no field of the text has a guard. */
bool formula_may_have_guards(char sep, struct bytes text);
