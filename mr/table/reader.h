/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reader.h - reads the bytes of a table, and passes on its records or their selected columns.
 *
 *     r = table_reader_create(&spec->table, &sink);
 *     for each file:
 *         table_begin(r, path, selection);
 *         table_feed(r, bytes) ...; table_end(r);
 *
 * It converts the encoding, removes a byte order mark, blank lines, comments and the header, accepts
 * any line ends, and applies `where`. In a table of one column, a blank line is a row. In the input of
 * a job it also removes a line `sep=X`, padding (padding.h) and guards (mr/base/formula.h).
 * Columns are looked up in the header of each file. Memory is bounded by
 * the longest record. One thread; no I/O.
 *
 * Errors: those of the sink; -ERR_FORMAT for a malformed file and -ERR_NOT_FOUND for an unknown or
 * misplaced column, both with path, line and remedy in msg. After an error only table_begin and
 * destroy may follow.
 */
#pragma once

#include "cluster/base/err.h"
#include "mr/base/remarks.h"
#include "mr/base/table_options.h"

/* The header, or else the first record, must end within so many bytes of text. */
#define TABLE_HEAD_BYTES KIB(256)
#define TABLE_NO_OFFSET  UINT64_MAX

/* An error's place is PATH:LINE, or after table_resume `PATH: line N after byte OFFSET`. */
#define TABLE_AT_LINE    ": line "
#define TABLE_AFTER_BYTE " after byte "

/* Whole records, each with a newline. They may be modified. */
struct table_text {
    uint8_t *p;
    size_t n;
    uint64_t offset; /* within what was fed; TABLE_NO_OFFSET if the encoding was converted */
    uint64_t line;   /* from 1 */
};

/* What a function gets is borrowed until it returns. */
struct table_sink {
    /* With a selection: */
    int (*rows)(void *ctx, const struct rows *rows, struct errmsg *msg);
    /* Without one: */
    int (*text)(void *ctx, const struct table_text *text, struct errmsg *msg);
    /* Optional. Gets a malformed record, or one for which `rows` has returned -ERR_CONFIG; msg says
     * why. 0 skips it. With this function, `rows` gets one row at a time. */
    int (*bad)(void *ctx, struct bytes record, uint64_t offset, struct errmsg *msg);
    void *ctx;
    struct remarks *remarks; /* optional */
    /* Optional, and called at most once. May the map look up its columns in each file? Otherwise a
     * header in which they have moved is an error. */
    bool (*follows_headers)(void *ctx);
};

/* Of all files so far. */
struct table_stats {
    uint64_t records;   /* without headers and blank lines */
    uint64_t filtered;  /* of these, left out by `where` */
    uint64_t blank;     /* lines */
    uint64_t titles;    /* other records above a header */
    uint64_t comments;  /* lines */
    uint64_t reordered; /* headers, for the option `one_order` */
};

struct table_reader;

/* The options are borrowed. */
struct table_reader *table_reader_create(const struct table_options *options,
                                         const struct table_sink *sink);
void table_reader_destroy(struct table_reader *r);
DEFINE_CLEANUP(struct table_reader *, table_reader_destroy)

/* Both are borrowed until the next file. selection NULL: the sink gets text. */
void table_begin(struct table_reader *r, const char *path, const struct selection *selection);
/* After that, for a join: other conditions for this file (borrowed); ignore those whose column the
 * header lacks. */
void table_begin_where(struct table_reader *r, const struct where *where);
void table_allow_missing_where(struct table_reader *r);
/* Also for a join: the table_headings of the side's first file, or NULL; borrowed. With the option
 * `one_order` its table_names: if this file has the same, its header and records get that order. */
void table_expect_headings(struct table_reader *r, char *const *headings);
/* And the side of this file. A column that is selected by number must not move within a side. */
void table_begin_side(struct table_reader *r, unsigned side);
/* Before any table_feed, if what is fed begins with a record in the middle of the file. head: the
 * first TABLE_HEAD_BYTES of the file's text, or all of it. offset: of that record, or TABLE_NO_OFFSET. */
NODISCARD int table_resume(struct table_reader *r, struct bytes head, uint64_t offset,
                           struct errmsg *msg);
/* Instead, if what is fed begins the file but is not all of it. */
NODISCARD int table_examine_head(struct table_reader *r, struct bytes head, struct errmsg *msg);
NODISCARD int table_feed(struct table_reader *r, struct bytes text, struct errmsg *msg);
/* Nothing is read before the head has been fed. This reads the whole records of a shorter text. */
NODISCARD int table_flush(struct table_reader *r, struct errmsg *msg);
/* Before table_end: the file has more than padding after what was fed. */
void table_row_follows(struct table_reader *r);
NODISCARD int table_end(struct table_reader *r, struct errmsg *msg);

/* The present file's header in the form of its records, without a line end. NULL: none was read. */
const char *table_header(const struct table_reader *r);
/* Its names, and a NULL. */
char *const *table_names(const struct table_reader *r);
/* The names of the fields of a row, with `*` expanded. NULL before the header or first record. */
char *const *table_headings(const struct table_reader *r);
/* Has a JSON record of the present file had this column of the spec? */
bool table_has_seen(const struct table_reader *r, const struct column *c);
/* Calls `each` with the paths of the members of a JSON record, which is in the sink's text. */
void table_list_paths(struct table_reader *r, struct bytes record,
                      void (*each)(void *ctx, const char *path), void *ctx);
/* Of all files so far, encoded (mr/base/column_map.h). Borrowed until the next file. */
struct bytes table_column_map(const struct table_reader *r);
struct table_stats table_stats(const struct table_reader *r);
/* How many records a bad one counts for: a missing quote joins many lines. */
unsigned table_record_lines(struct bytes record);
