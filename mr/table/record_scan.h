/* SPDX-License-Identifier: Apache-2.0 */
/*
 * record_scan.h - finds where the complete records of an input file end, in any of its formats. Pure.
 *
 *   record_scan_init(&r, &format, &table, head);
 *   record_scan_feed(&r, text);   as often as needed
 *   the bytes from r.end to r.at are the beginning of a record
 */
#pragma once

#include "mr/table/quote_state.h"

#define RECORD_SCAN_NEXT 8 /* bytes that hold any line end: CR LF in UTF-32 */

struct record_scan {
    uint64_t at;  /* the offset of the next byte to be fed */
    uint64_t end; /* behind the last complete record; 0: there was none */
    struct text_form form;
    bool has_quotes; /* which may enclose a line end */
    /* Private: */
    struct format format;
    struct quote_scan quote;
    bool spans_lines;   /* the bytes from `end` on have a newline */
    unsigned titles;    /* lines to come in which quotes do not count */
    unsigned unit, low; /* the bytes of a character, and which of them is the lowest */
    uint8_t character[4];
};

/* head: the first TABLE_HEAD_BYTES of the file, or all of it. Without a head it is plain text. `table` is borrowed. */
void record_scan_init(struct record_scan *r, const struct format *f,
                      const struct table_options *table, struct bytes head);
/* Goes on at an offset below the titles, where the quotes are in this state. Only if text_form_splits(&r->form). */
void record_scan_seek(struct record_scan *r, uint64_t at, const struct quote_scan *quote);
void record_scan_feed(struct record_scan *r, struct bytes text);
/* True if the last record is complete, or lacks only the line end with which `next` begins. */
bool record_scan_is_complete(const struct record_scan *r, struct bytes next);
/* True if the last record has several lines, and ends within quotes. These lines are rows if a quote is missing. */
bool record_scan_has_open_lines(const struct record_scan *r);
