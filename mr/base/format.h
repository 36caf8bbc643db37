/* SPDX-License-Identifier: Apache-2.0 */
/*
 * format.h - where records begin and end in a text: the key `format` of a job. Pure.
 *
 *   line    up to a newline
 *   nul     up to a NUL, as with `find -print0` and `sort -z`
 *   fixed   so many bytes each, with nothing between them
 *   csv     up to a newline that is not within quotes; a quote begins a quoted field only where the field
 *           begins, as Python's csv has it
 *
 * {0} is the format of lines.
 */
#pragma once

#include <glib.h>
#include "cluster/base/bytes.h"

enum format_kind { FORMAT_LINE, FORMAT_NUL, FORMAT_FIXED, FORMAT_CSV };

struct format {
    enum format_kind kind;
    uint32_t bytes; /* of a fixed record */
    char sep;       /* between the fields of CSV; in spec->records, of any format */
};

static inline bool format_same(const struct format *a, const struct format *b)
{
    return a->kind == b->kind && a->bytes == b->bytes &&
           (a->kind != FORMAT_CSV || a->sep == b->sep);
}

/* What ends a record, if anything does. */
static inline char format_mark(const struct format *f)
{
    return f->kind == FORMAT_NUL ? '\0' : '\n';
}
static inline bool format_has_mark(const struct format *f)
{
    return f->kind != FORMAT_FIXED;
}
/* Nothing but the mark ends a record, wherever one looks from. */
static inline bool format_is_plain(const struct format *f)
{
    return f->kind <= FORMAT_NUL;
}

enum csv_state { CSV_FIELD, CSV_TEXT, CSV_QUOTED, CSV_QUOTE };

/* Goes through a text piece by piece. {0} is its start. */
struct format_scan {
    enum csv_state csv;
    uint64_t records; /* that have ended */
    uint64_t rest;    /* bytes of the unfinished record */
};
/* Returns where the last record that ends in p[0, n) does, or 0. */
size_t format_scan(const struct format *f, struct format_scan *s, const uint8_t *p, size_t n);

/* The first of the whole records at p, without its mark. */
size_t format_first_quoted(const struct format *f, const uint8_t *p, size_t n);
static inline size_t format_first(const struct format *f, const uint8_t *p, size_t n)
{
    if (f->kind == FORMAT_FIXED)
        return MIN(f->bytes, n);
    if (f->kind == FORMAT_CSV)
        return format_first_quoted(f, p, n);
    const uint8_t *end = memchr(p, format_mark(f), n);
    return end ? (size_t)(end - p) : n;
}

/* The fields of a CSV record without their quotes, each but the last with a NUL behind it. */
#define CSV_FLAT '\0'
void csv_flatten(char sep, struct bytes record, GByteArray *ret);
/* Appends a field, with quotes if it needs them. */
void csv_append_field(char sep, struct bytes field, GByteArray *to);
/* Appends a selected field (columns.h) to a record of a result that is not CSV. With
 * `escape`, it writes \t, \n, \r and \\ as jq's @tsv does, and any other separator as \xNN. */
void row_append_field(const struct format *f, bool escape, struct bytes field, GByteArray *to);
/* Undoes those escapes. `to` has space for field.n bytes, and may be field.p. Returns the length. */
size_t row_unescape_field(struct bytes field, uint8_t *to);
/* The fields between f->sep, without quotes and the blanks around them. Slow; g_strfreev. */
char **row_fields(const struct format *f, struct bytes row);

static inline bool format_has_utf16_mark(struct bytes head)
{
    return bytes_has_prefix(head, bytes_str("\377\376")) ||
           bytes_has_prefix(head, bytes_str("\376\377"));
}
