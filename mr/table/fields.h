/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fields.h - splits text into records and fields. Pure.
 *
 * CSV follows mr/base/format.h: a quote opens a quoted field only at the start of a field. Carriage
 * returns before a newline belong to the line end.
 */
#pragma once

#include "mr/base/table_options.h"
#include "mr/table/delimiters.h"

struct field {
    const uint8_t *p; /* without the outer quotes */
    uint32_t n;
    bool escaped; /* it contains doubled quotes */
};

struct splitter {
    enum table_syntax syntax;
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
};

/* p[n] must be a newline that is not part of the text, with DELIMITERS_BLOCK readable bytes after it. */
void splitter_start(struct splitter *s, char sep, const uint8_t *p, size_t n);
/* False: the text ends within the record at s->at. */
bool splitter_next(struct splitter *s, struct raw_record *ret);
/* Replaces each two quotes by one. `to` has space for f->n bytes, and becomes the field. */
void field_unescape(struct field *f, uint8_t *to);

static inline struct bytes field_trim(struct bytes b)
{
    while (b.n && b.p[b.n - 1] == ' ')
        b.n--;
    while (b.n && *b.p == ' ')
        b = bytes_of(b.p + 1, b.n - 1);
    return b;
}
