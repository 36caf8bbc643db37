/* SPDX-License-Identifier: Apache-2.0 */
/*
 * columns.h - how a spec names the columns of a table, and the rows that are selected from it. Pure.
 *
 *     amount  "unit price"  'a,b'   a name of the header; quotes protect blanks and commas
 *     3                             the third column; "3" is a name
 *     .user.id  ."a b"  .tags[0]    a path in a JSON record; `id` is short for `.id`
 *     .error?                       a path that the first records need not have
 *     date:1-10                     characters 1 to 10 of any of these; 5- reads to the end
 *     *                             all columns that the selection does not name otherwise
 *
 * A list is columns with commas between them. Errors are NULL or a text for g_free.
 */
#pragma once

#include <glib.h>
#include "cluster/base/bytes.h"

#define COLUMNS_MAX 4096 /* of a header, and of a row */

/* One step of a JSON path. */
struct path_step {
    char *member;   /* NULL: an element of an array */
    unsigned index; /* from 0 */
};

struct column {
    char *text;        /* as written, for messages */
    char *name;        /* without quotes and range: the heading in a result */
    unsigned number;   /* from 1; 0: it goes by its name or path */
    GArray *path;      /* of struct path_step; set for each name, and used only for JSON */
    bool optional;     /* the path ends with `?` */
    bool rest;         /* it is `*` */
    unsigned from, to; /* UTF-8 characters, from 1, both included; from 0: the whole field */
};

/* The columns of a row: keys first, then values. {0} is empty. */
struct selection {
    struct column *columns;
    unsigned n, keys;
    bool total; /* KEYS is `-`: one key column that is always empty, and is not written */
};

/* Reads the column at *at, up to an unquoted byte of `stops` or the end, and advances *at. */
char *column_parse(const char **at, const char *stops, struct column *ret);
void column_finish(struct column *c);
/* The part of a field that the column's range names. */
struct bytes column_cut(const struct column *c, struct bytes field);
/* It has a number, and is not the empty key of a total. */
static inline bool column_is_numbered(const struct column *c)
{
    return c->number && !c->optional;
}

/* Skips blanks, and comments up to the ends of their lines. */
const char *skip_comments(const char *at);

/* Appends the list at *at, which ends at a blank, a `=` or the end, and advances *at. */
char *selection_add_list(struct selection *s, const char **at);
/* `KEYS [VALUES]`: one or two lists. *ret must be empty, and must be finished after an error, too. */
char *selection_parse(const char *text, struct selection *ret);
void selection_finish(struct selection *s);

/*
 * Rows that a selection has produced. Fields are the exact values: without CSV quotes and JSON escapes,
 * so they may contain separators, newlines and quotes. They never contain a NUL, so the fields of a key
 * can be joined with NULs (CSV_FLAT) and then compare column by column. A JSON null or missing member is
 * an empty field. row_append_field (format.h) quotes a field for the result.
 */
#define ROWS_MAX    128 /* in one batch */
#define ROW_PADDING 32  /* bytes that can be read after each field */

struct rows {
    const struct bytes *fields; /* row i is fields[i * width] to fields[i * width + width - 1] */
    unsigned n, width, keys;    /* the first `keys` fields of a row are its key */
};
