/* SPDX-License-Identifier: Apache-2.0 */
/* table_options.h - how the input of a job is read as a table (mr/table/reader.h). */
#pragma once

#include "mr/base/where.h"

enum table_syntax {
    TABLE_NONE,   /* the input is no table, and reaches the map byte for byte */
    TABLE_LINES,  /* each `sep` separates two fields; quotes mean nothing */
    TABLE_BLANKS, /* runs of spaces and TABs do, as in awk */
    TABLE_CSV,
    TABLE_JSON, /* JSON Lines */
};

#define TABLE_HEADER_MAX 100 /* the last line that the header can be in */

/* Are the spaces around fields removed? */
enum table_trim { TRIM_BY_HEADER, TRIM_YES, TRIM_NO };

struct table_options {
    enum table_syntax syntax;
    char sep;
    /* The header is the first record from this line on; 0: there is none. */
    unsigned header;
    unsigned skip_lines; /* at the start of each file */
    char *comment;       /* how a comment line begins; it has no quote. NULL: there are none */
    bool backslash;      /* within CSV quotes, \" is a quote and \\ a backslash */
    enum table_trim trim;
    bool trims_text; /* also in records that are passed on whole */
    /* Built-ins of the previous stage wrote the rows, so nothing is cleaned up or suspected. */
    bool exact;
    bool escaped;      /* they wrote the escapes of row_append_field */
    bool blank_rows;   /* in a file of one column, a blank line is a row */
    bool quotes_blank; /* it is passed on as "", because engines skip blank lines */
    bool joins;        /* each side of a join has its own columns */
    bool first_only;   /* the spec needs one column, so a file of blank lines has one */
    bool selects;      /* the map is @select */
    bool keyed;        /* a built-in takes its key from whole records */
    bool by_position;  /* there are headers, and the spec has a column's number */
    /* Records must be UTF-8 and well-formed, and have as many fields as the first. CSV is not
     * checked in specs that earlier releases accepted, nor are lines without a header. */
    bool strict;
    bool check_sep;      /* CSV with the default separator must not look as if it had semicolons */
    bool check_width;    /* nor may a single column, as if it had any other separator */
    bool check_quotes;   /* lines must not look as if they were CSV */
    bool header_dropped; /* an earlier stage has read a header, and no key passes it on */
    bool check_header;   /* and the previous stage has not checked the row that replaces it */
    bool same_columns;   /* the map cannot tell the columns, so all headers must agree */
    bool one_order;      /* a command gets whole records, so their fields follow the first file */
    char *encoding;      /* a name for iconv(3), or "bytes" for any; NULL: UTF-8 */
    char point;          /* the decimal point: '.' or ',' */
    bool own_point;      /* the spec names it */
    char **nulls;        /* the spellings of an empty field; NULL: none */
    /* The last column, from 1, at which a key of `sort` or `partition` begins; 0: not checked. */
    unsigned sort_column;
    unsigned last_read; /* with one_order: last_column_of the map */
    struct where where;
    bool is_input;  /* of the job, and not the output of a stage */
    bool is_sheet;  /* CSV or TSV, and not lines that only have an encoding or comments */
    bool old_rules; /* as in the spec (mr/rules.h) */
};

/* May the file have a line `sep=X`, and empty rows below its data (mr/table/padding.h)? */
static inline bool table_from_spreadsheet(const struct table_options *o)
{
    return o->is_input && o->is_sheet && !o->old_rules;
}

/* May it be a report, in which formulas have guards (mr/base/formula.h)? */
static inline bool table_has_guards(const struct table_options *o)
{
    return o->is_input && o->syntax == TABLE_CSV && o->header && o->sep != '\'' && !o->old_rules;
}

/* The lines above this one are skipped. */
static inline unsigned table_first_line(const struct table_options *o)
{
    return MAX(o->header, o->skip_lines + 1);
}

static inline bool table_is_comment(const char *comment, struct bytes line)
{
    return comment && line.n >= strlen(comment) && memcmp(line.p, comment, strlen(comment)) == 0;
}

/* Should the error about a value suggest `header`? For @select the reader does that, because it knows
 * whether the record is the first. */
static inline bool table_may_have_header(const struct table_options *o)
{
    return !o->header && o->syntax != TABLE_JSON && !o->selects && !o->exact;
}
