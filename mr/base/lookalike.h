/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lookalike.h - text that is not what it looks like, as after copying from a web page. Pure.
 *
 * A character is invisible if it is a control or format character, or a space other than ASCII's.
 */
#pragma once

#include <glib.h>

/* The first invisible character, or 0. One between two others beyond ASCII does not count, because
 * Persian, Japanese and emoji need that. Nor does one that follows a `[`, as in a pattern. */
gunichar lookalike_find_invisible(const char *text);
/* The UTF-8 text as one would type it: without such characters, and with composed accents. With
 * `punctuation`, also with the dashes and apostrophes of ASCII. NULL: it is the same. g_free. */
char *lookalike_typed(const char *text, bool punctuation);
/* UTF-8 as Windows-1252, or other text as UTF-8. NULL: it is ASCII, or has no such form. g_free. */
char *lookalike_recoded(const char *text);
