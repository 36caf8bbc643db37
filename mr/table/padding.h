/* SPDX-License-Identifier: Apache-2.0 */
/*
 * padding.h - recognizes the rows that a spreadsheet saves below its data. Pure.
 *
 * An *empty row* has only separators, at least one, and ends with CR LF. *Padding* consists of empty rows
 * and empty lines; its last line may lack the line end. Empty rows are left out if only padding follows
 * them in the file. The reader sees that for itself, except at the end of a split. There, the code that has the
 * rest of the file scans it.
 */
#pragma once

#include "cluster/base/bytes.h"

/* Begins at the start of a line, with only `sep` set. */
struct padding_scan {
    char sep;
    bool other;           /* the text is no padding */
    size_t seps, returns; /* of the present line */
};

/* Scans the next piece up to the end of a line, and returns the bytes that it took. The counts of that
 * line stay until padding_scan_next_line. 0: no line of padding ends in the piece. */
size_t padding_scan_line(struct padding_scan *s, struct bytes text);
static inline void padding_scan_next_line(struct padding_scan *s)
{
    s->seps = s->returns = 0;
}
/* Scans all of the next piece, or until `other` is set. */
void padding_scan_feed(struct padding_scan *s, struct bytes text);
/* Is the last line that is not empty an empty row? True, too, if the text is too short to show that. */
bool padding_may_end(char sep, struct bytes whole_lines);
