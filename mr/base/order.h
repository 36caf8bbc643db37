/* SPDX-License-Identifier: Apache-2.0 */
/*
 * order.h - the order of lines that a job asks for, with the words and the meaning of sort(1) in the
 * C locale: `-k1,1 -k2,2nr`.
 *
 * What a line is sorted by becomes bytes that compare like the lines shall: by memcmp, a shorter
 * prefix first. So fields are looked for once for each line, and all that sorts, merges or cuts
 * ranges compares plain bytes. Equal keys have equal bytes.
 */
#pragma once

#include <glib.h>
#include "cluster/base/codec.h"

#define ORDER_KEYS_MAX 16

enum order_option {
    ORDER_NUMERIC = 1,
    ORDER_REVERSE = 2,
    ORDER_FOLD = 4, /* letters of either case are equal */
    /* Characters are counted from the first one that is no blank: where the key begins, and ends. */
    ORDER_BLANKS_FROM = 8,
    ORDER_BLANKS_TO = 16,
    ORDER_GENERAL = 32, /* floating-point numbers, compared exactly */
    ORDER_HUMAN = 64,   /* numbers with a unit: 2K, 1G */
};

struct order_key {
    uint32_t from, from_char; /* so many fields, then characters, lie before it */
    uint32_t to, to_char;     /* its last field, from 0, and how many characters of it; 0: all */
    unsigned options;
};

struct order {
    struct order_key keys[ORDER_KEYS_MAX]; /* the rest is zero */
    unsigned n;
    char sep;       /* between fields; 0: not said */
    bool one_field; /* there is nothing between fields */
    bool binary;    /* lines may have any byte in them, also newlines */
    bool unique;    /* only the first of the lines with equal keys is wanted */
    bool comma;     /* numbers have a decimal comma */
    bool exponents; /* -n reads 1e-05 as -g does, unlike sort(1) */
    bool checked;   /* there are numeric keys, and text in them is an error */
};

#define ORDER_TO_END UINT32_MAX /* as `to`: the line's end */

/* -k1,1, which is the order of keys if `sep` is theirs. */
struct order order_by_first(void);
bool order_is_first(const struct order *o, char sep);
/* Reads what one would write after `sort`. NULL, or what is wrong; g_free. */
char *order_parse(const char *text, struct order *ret);
/* A byte, or its name: TAB, SPACE, COMMA. */
bool order_parse_separator(const char *text, char *ret);
/* Are its first keys those of `first`? */
bool order_begins_with(const struct order *o, const struct order *first);
/* The options of all its keys. */
unsigned order_options(const struct order *o);
/* Does a key compare numbers? */
bool order_is_numeric(const struct order *o);
/* Does a number in the line's keys have a point, although `comma` is set? */
bool order_finds_point(const struct order *o, struct bytes line);
/* True, with *ret: a numeric key begins with a field that is neither empty nor a number. */
bool order_finds_text(const struct order *o, struct bytes line, struct bytes *ret);
/* The last field that it looks at, from 0; or ORDER_TO_END. */
uint32_t order_last_field(const struct order *o);

/* Appends the bytes that a line, which has no newline, is sorted by. */
void order_add(const struct order *o, struct bytes line, struct enc *out);
/* Of the bytes of all keys, whatever their options are. */
uint64_t order_hash(const struct order *o, struct bytes line);
