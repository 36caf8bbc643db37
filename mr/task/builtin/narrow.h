/* SPDX-License-Identifier: Apache-2.0 */
/*
 * narrow.h - gives each character of UTF-8 one byte, so that regexec(3) can match characters in the C locale.
 * That is several times faster than in a locale of UTF-8. One thread.
 *
 * ASCII stays as it is. Each other character that the pattern names gets a byte of its own, and all the rest
 * share one. With `fold`, a letter gets the byte of its capital.
 */
#pragma once

#include <glib.h>
#include "cluster/base/bytes.h"

/* {0} is empty. */
struct narrow {
    char *pattern; /* for narrowed lines; NULL: it cannot be written, and nothing below is set */
    /* False: it has classes or word boundaries, which need the locale, so it may match more lines than it should. */
    bool exact;
    bool same_by_bytes; /* Apart from case, the original pattern matches the same UTF-8 by bytes. */
    bool fold;
    unsigned n_named;
    uint8_t *bytes; /* by code point; 0: not looked up yet */
    GByteArray *line;
};

/* re: an extended expression in UTF-8, which compiles by bytes. */
void narrow_init(struct narrow *w, const char *re, bool fold);
void narrow_finish(struct narrow *w);
/* Sets w->line, with room for one more byte. False: the text is not UTF-8. */
bool narrow_line(struct narrow *w, struct bytes text);
