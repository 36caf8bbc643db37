/* SPDX-License-Identifier: Apache-2.0 */
/* reader_impl.h - the state of a table reader, for the files of this folder. */
#pragma once

#include "mr/base/column_map.h"
#include "mr/table/fields.h"
#include "mr/table/json.h"
#include "mr/table/reader.h"
#include "mr/table/text_form.h"

#define NAME_HASHES 4096
#define LOOK_LINES  30 /* below the header, for the cause of an error */

/* Where a column of the spec is in the present file. */
struct binding {
    const struct column *column;
    unsigned field;
    const struct json_node *node;      /* for JSON, instead */
    const struct condition *condition; /* NULL: it is selected */
};

/* What the blank lines of the present file mean. */
struct blank_lines {
    bool are_rows; /* because it has one column */
    /* Without a header: */
    bool decided;
    uint64_t seen, comments; /* blank lines and comments above the first record */
    bool excluded;           /* `where` has excluded a line there */
    bool in_head;            /* the file's head has a blank line */
    bool unchecked;          /* are_rows is a guess that no record has confirmed */
    bool wrong;              /* one has refuted it, so there must be no blank line */
};

/* Equal lines of padding. */
struct line_run {
    uint32_t seps, returns;
    uint64_t lines;
};

/* The lines that come before the buffer, and may be the padding at the end of the file (padding.h). */
struct empty_rows {
    GArray *runs;            /* of struct line_run */
    guint next;              /* the first that has not been given back */
    bool holds;              /* the buffer is not read until a row follows */
    bool are_rows;           /* they are being given back */
    bool row_follows;        /* what is fed */
    uint64_t last_kept;      /* stats.records after the last row of empty fields; 0: none */
    const uint8_t *rows_end; /* in the buffer: a row follows the empty rows before this */
};

/* How the fields of the present file are reordered. */
struct column_order {
    unsigned *from; /* field i of a new record is field from[i]; NULL: records stay as they are */
    struct bytes *spans; /* the fields of one record, with their quotes */
    struct enc record;   /* the new one */
};

struct earlier_header {
    char **names, *path; /* NULL: there was none */
};

struct table_reader {
    const struct table_options *options;
    struct table_sink sink;
    struct table_stats stats;
    char **first_names, *first_path; /* of the first header, for options->same_columns */
    struct column_map columns;       /* for options->by_position */
    struct earlier_header
        earlier[2]; /* of each side: the first that column_names_check has passed */
    bool asked_sink, follows_headers; /* its answer */
    GPtrArray *null_parts;            /* of char *, for null_words.c; NULL: nothing is in doubt */
    /* Bit i: condition i may have a typing error, and no field has matched it; that was reported. */
    uint64_t unmatched, doubted;

    /* The present file. */
    const char *path;
    const struct selection *selection;
    const struct where *where;
    uint8_t side;          /* of table_begin_side */
    char *const *expected; /* of table_expect_headings */
    unsigned side_width;   /* their number; 0: not known */
    bool allow_missing;    /* conditions on columns that the header lacks are ignored */
    uint64_t origin;       /* where in the file the text begins; TABLE_NO_OFFSET: unknown */
    uint64_t skip;         /* bytes still to come that are not below the header */
    uint64_t offset;       /* of buffer[0], from the origin */
    uint64_t line;         /* of the next record, from the origin */
    uint64_t titles;       /* stats.titles of the files before it */

    /* reader.c: from bytes to text. */
    GByteArray *pending; /* the file's head until `started`, then an incomplete character */
    bool started;
    bool head_only;  /* stop after the header */
    bool has_header; /* table_examine_head has found it, perhaps beyond what is fed */
    struct text_form form;
    GIConv converter;        /* NULL: none */
    struct utf8_probe probe; /* of what is converted because of `encoding` */
    uint64_t utf8_line;      /* where it has found its first character */
    /* An unescaped field is written to `scratch`, at the offset that it has in `buffer`. */
    uint8_t *buffer, *scratch;
    size_t length, capacity;

    /* header.c */
    bool bound;               /* the header or first record has been seen */
    unsigned title_width;     /* fields of the last title that may be a row; 0: there is none */
    bool below_comment;       /* a line above the header is a comment, or looks like one */
    const char *first_advice; /* advise_comment for the header or first record */
    uint64_t first_line;      /* where that is */
    bool first_is_data;       /* it does not look like names */
    bool by_name;             /* a column was found by its name */
    bool ragged;              /* a record of another width may be right */
    char *header;
    char **names, **headings;
    unsigned width; /* fields of the header or first record */
    bool padded;    /* the header has spaces around its names, so fields are trimmed */
    bool name_hashes[NAME_HASHES]; /* of the header's fields, to find a repetition of it */
    struct field *repeat_fields;   /* `width` of them; NULL: none is looked for */
    /* Those of the conditions, then those of a row. */
    struct binding *bindings;
    unsigned n_conditions, n_bindings, row_keys;

    struct blank_lines blank;
    struct empty_rows empty;
    struct column_order order;
    bool warned_width; /* about a record of any file */

    /* json_paths.c */
    struct json_parser *json;
    GPtrArray *nodes; /* of struct json_node; the first is the root */

    /* records.c */
    struct splitter splitter;
    uint64_t below_title; /* the line after it; its last record may have several */
    bool has_quotes;      /* anywhere in the buffer, if options->check_quotes */
    bool has_guards;      /* perhaps, in the buffer (mr/base/formula.h) */
    bool verbatim; /* its selected fields need no check, and no change but for their quotes */
    struct table_text run; /* records that have not been passed on yet */
    struct bytes *batch;   /* or rows */
    unsigned n_rows;
    uint64_t row_lines[ROWS_MAX];
};

/* reader.c. Sets msg to the place of line r->line and the text. */
int table_fail(const struct table_reader *r, struct errmsg *msg, int code, const char *fmt, ...)
    PRINTF_LIKE(4, 5);
/* The same for a warning. */
void table_warn(const struct table_reader *r, const char *topic, const char *text);
/* And for remarks_object, with -ERR_NOT_FOUND, which refuses a submission. */
NODISCARD int table_object(const struct table_reader *r, struct errmsg *msg, const char *topic,
                           const char *fmt, ...) PRINTF_LIKE(4, 5);
int table_too_long(const struct table_reader *r, struct errmsg *msg);
/* Escaped and shortened for a message; g_free. */
char *table_excerpt(struct bytes text);

/* records.c. Passes on the whole records of the buffer; *ret_used: their bytes. */
NODISCARD int records_read(struct table_reader *r, size_t *ret_used, struct errmsg *msg);
/* A field of the last record, unescaped. */
struct bytes records_field(struct table_reader *r, unsigned i);

/* record_errors.c. Puts the place before the reason in msg, and returns rc. */
int record_fail(const struct table_reader *r, int rc, struct errmsg *msg);
/* The next three give only the reason. -ERR_FORMAT: the record is bad. -ERR_NOT_FOUND: the fault concerns
 * the following records, too. 0: the record can be used. */
NODISCARD int record_wrong_width(struct table_reader *r, const struct raw_record *record,
                                 struct errmsg *msg);
NODISCARD int record_check_quotes(const struct table_reader *r, const struct raw_record *record,
                                  struct errmsg *msg);
/* rc: the error of condition_holds. */
NODISCARD int record_not_comparable(const struct table_reader *r, const struct binding *b,
                                    struct bytes field, int rc, struct errmsg *msg);
/* Reports that the condition may have a typing error, or withdraws that if a field has matched it. */
void record_report_typo(struct table_reader *r, const struct condition *c, bool matched);

/* header.c. Finds the columns by the header or first record, which has been split completely. */
NODISCARD int header_bind(struct table_reader *r, const struct raw_record *first,
                          struct errmsg *msg);
void header_forget(struct table_reader *r);
/* The record at this place in the buffer consists of the header's names: -ERR_FORMAT in their order,
 * -ERR_NOT_FOUND in another. */
NODISCARD int header_check_repeated(struct table_reader *r, const uint8_t *record,
                                    struct errmsg *msg);
/* For a quick test before that: the same in any case, and with spaces around the field. */
static inline unsigned header_name_hash(const struct field *f)
{
    struct bytes b = field_trim(bytes_of(f->p, f->n));
    return b.n ? (unsigned)((b.p[0] | 0x20u) * 37 + (b.p[b.n - 1] | 0x20u) + b.n * 521) %
                     NAME_HASHES
               : 0;
}

/* blank_lines.c. If the head is needed, it is read with `head_only`, and then decides. whole: it is all
 * of the file. */
bool blank_lines_need_head(const struct table_reader *r);
void blank_lines_decide(struct table_reader *r, bool whole);
/* For each blank line and record while blank.unchecked, and at the end. -ERR_FORMAT: the guess may
 * change the result. */
NODISCARD int blank_lines_check(struct table_reader *r, const struct raw_record *record, bool blank,
                                struct errmsg *msg);
NODISCARD int blank_lines_end(const struct table_reader *r, struct errmsg *msg);

/* empty_rows.c. True if the buffer has only padding from this record on. That sets empty.holds. */
bool empty_rows_begin_at(struct table_reader *r, const uint8_t *record);
/* Moves the whole lines of padding from the start of the buffer to empty.runs. */
NODISCARD int empty_rows_hold(struct table_reader *r, bool *ret_row_follows, struct errmsg *msg);
/* Counts the empty rows as blank lines. The empty lines stay, since they may be rows. */
void empty_rows_drop(struct table_reader *r);
/* At the end. A last row of empty fields without CR LF may be from a database or from a spreadsheet. */
void empty_rows_warn(const struct table_reader *r);
/* Takes the next lines, until they have `most` bytes. False: none was left. */
bool empty_rows_next(struct empty_rows *e, char sep, size_t most, GByteArray *ret);

/* column_positions.c. -ERR_NOT_FOUND: the header shows that a numbered column has moved. */
NODISCARD int positions_check(struct table_reader *r, struct errmsg *msg);

/* column_order.c. The index in the header of each of these names; g_free. NULL: it has others. */
unsigned *column_order_find(const struct table_reader *r, char *const *names);
/* Sets r->order by the header. If that has other names than expected: column_names_check, or a warning. */
NODISCARD int column_order_bind(struct table_reader *r, struct errmsg *msg);
/* Makes r->order.record of a standard record in the buffer, which a newline follows. Overwrites
 * r->splitter.fields. False: it has another width than the header, so the new order is a guess. */
bool column_order_apply(struct table_reader *r, struct bytes record);
/* For such a record. -ERR_FORMAT: it is a bad one. */
NODISCARD int column_order_wrong_width(struct table_reader *r, struct bytes record,
                                       struct errmsg *msg);
void column_order_finish(struct column_order *o);

/* column_names.c. -ERR_NOT_FOUND: beside earlier ones, the header shows that a command would read the
 * wrong column, or that a file has no header. */
NODISCARD int column_names_check(struct table_reader *r, struct errmsg *msg);
void column_names_finish(struct table_reader *r);

/* null_words.c. For a new reader; and whether a field is one of options->nulls. */
void null_words_examine(struct table_reader *r);
bool null_words_match(struct table_reader *r, struct bytes field);

/* advice.c. What to write in the spec, or NULL if the text does not have that fault: another separator
 * (g_free), a comment, or quotes of another dialect. */
char *advise_sep(const struct table_reader *r, struct bytes record);
const char *advise_comment(const struct table_reader *r, struct bytes record);
const char *advise_quotes(const struct table_reader *r, struct bytes text);
/* The same if the header is a title, because a line below has a field `name`, or two fields if that is
 * NULL; g_free. */
char *advise_title(const struct table_reader *r, const struct raw_record *first, const char *name);
/* For a record with too many or too few fields; never NULL; g_free. */
char *advise_width(const struct table_reader *r, const struct raw_record *record);
/* Is one of the fields a number, a date or a time? Names rarely are. */
bool fields_look_like_data(const struct field *fields, unsigned n);

/* json_paths.c. Adds a column's path to the tree. */
const struct json_node *json_paths_add(struct table_reader *r, const struct column *c);
/* The next records are the whole lines of the buffer. */
void json_paths_expect(struct table_reader *r);
/* Finds the values of all paths in a record. */
NODISCARD int json_paths_read(struct table_reader *r, struct bytes record, struct errmsg *msg);
