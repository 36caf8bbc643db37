/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fields.h - splits text into records and fields. Pure.
 *
 * In CSV a quote opens a quoted field only at the start of a field, and records end where
 * quote_state.h says. Carriage returns before a newline belong to the line end.
 */
#pragma once

#include "mr/table/delimiters.h"
#include "mr/table/text_form.h"

struct field {
    const uint8_t *p; /* without the outer quotes */
    uint32_t n;
    bool escaped; /* it contains doubled quotes, or the dialect's backslashes */
    bool quoted;
};

struct splitter {
    enum table_syntax syntax;
    struct dialect dialect;
    struct delimiters delims;
    const uint8_t *at, *end; /* what is left of the text */
    struct field *fields;    /* of the last record: its first `wanted` */
    unsigned wanted;
    bool counts; /* lines are split to their end, too, and not only as far as wanted */
};

struct raw_record {
    struct bytes text; /* without its line end */
    unsigned fields;   /* how many; without `counts`, perhaps only the wanted ones */
    unsigned lines;    /* more than 1 if quotes contain newlines */
    bool stray;        /* text follows a closing quote */
    bool runaway;      /* the same of a field with a newline, which indicates a missing quote */
    bool bare_quote;   /* an unquoted field has a quote */
    bool comment;      /* it is a comment line, split as if it had no quotes */
};

/* p[n] must be a newline that is not part of the text, with DELIMITERS_BLOCK readable bytes after it. */
void splitter_start(struct splitter *s, const uint8_t *p, size_t n);
/* False: the text ends within the record at s->at. */
bool splitter_next(struct splitter *s, struct raw_record *ret);
/* The same for one line, whatever its quotes. */
bool splitter_next_line(struct splitter *s, struct raw_record *ret);
/* Removes the escapes. `to` has space for f->n bytes, and becomes the field. */
void field_unescape(struct field *f, const struct dialect *d, uint8_t *to);
/* Rewrites a record in place as standard CSV, or as a line; with `trim`, without the spaces around its
 * fields. Returns the new length, which is no greater. Overwrites s->fields, which has COLUMNS_MAX. */
size_t splitter_rewrite(const struct splitter *s, uint8_t *record, bool trim);

static inline struct bytes field_trim(struct bytes b)
{
    while (b.n && b.p[b.n - 1] == ' ')
        b.n--;
    while (b.n && *b.p == ' ')
        b = bytes_of(b.p + 1, b.n - 1);
    return b;
}
