/* SPDX-License-Identifier: Apache-2.0 */
/*
 * where.h - the conditions of the key `where`: `amount > 0 and city = "New York" and url ~ ^/shop`.
 *
 * A condition compares a column (columns.h) with a constant. An unquoted constant that is a number
 * compares by value, exactly, and a time with an offset is ordered as a point in time. Any other
 * compares bytewise. `~` and `!~` match an extended regular
 * expression: by characters if both it and the field are UTF-8, otherwise by bytes. Pure.
 */
#pragma once

#include <regex.h>
#include "mr/base/columns.h"
#include "mr/base/iso_time.h"

#define WHERE_MAX 64 /* conditions */

/* A decimal number within a text: 0.DIGITS times ten to the exponent. */
struct number {
    int sign;            /* -1, 0, 1 */
    struct bytes digits; /* from the first that is not 0; a decimal point may be among them */
    int64_t exponent;
};

struct condition {
    struct column column;
    bool less, equal, greater; /* the outcomes that satisfy it; a match counts as equal */
    char *constant;
    bool numeric;
    bool word;           /* the constant is unquoted text for = or !=, so it may be a mistake */
    bool null;           /* it is an unquoted null, which only JSON has */
    unsigned date_bytes; /* it begins with a date or time of this length, and is for < or > */
    bool has_offset;     /* that has an offset from UTC, so fields are compared with `time` */
    bool quoted;         /* it means exactly its bytes */
    uint8_t index;       /* in the spec */
    char *typo;          /* what is wrong with it, unless some field matches it; or NULL */
    bool has_operator;   /* it begins with one, and `lookalike` is the condition with that */
    struct iso_time time;
    struct number number;  /* points into `constant` */
    regex_t *pattern;      /* NULL: it is a comparison */
    regex_t *utf8_pattern; /* the same for characters; NULL: the constant is not UTF-8 */
    /* Equality or a match with what the constant looks like (lookalike.h); NULL: only itself. */
    struct condition *lookalike;
};

/* {0} has no conditions. */
struct where {
    char *text; /* as written */
    struct condition *conditions;
    unsigned n;
};

/* NULL, or what is wrong; g_free. *ret must be empty, and must be finished after an error, too. */
char *where_parse(const char *text, struct where *ret);
void where_finish(struct where *w);

/* 1 or 0. -ERR_INVALID: the constant is a number or a date, and the field is not; an empty field
 * satisfies no such comparison. point: the field's decimal point. -ERR_NO_MEMORY: of the pattern.
 * -ERR_FORMAT: the field looks like the constant, but has other bytes. */
int condition_holds(const struct condition *c, struct bytes field, char point);

/* For = != ~ and !~: is the field the constant, or does it match it? */
bool condition_matches(const struct condition *c, struct bytes field);

/* -12, +0.5, .5 or 1e6, perhaps between blanks. */
bool number_parse(struct bytes text, char point, struct number *ret);
/* What to do about a text that is not such a number. may_be_name: the input could have a header
 * that the spec does not mention. */
const char *number_remedy(struct bytes text, char point, bool may_be_name);
