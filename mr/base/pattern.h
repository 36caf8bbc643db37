/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pattern.h - what it may cost to compile an extended regular expression with regcomp(3), told from
 * its text. glibc copies what is repeated, so nested `+` or {n} multiply; it calls itself for each
 * `(`; and it can take for ever over what repeats something empty, as `((a*){3})+`.
 */
#pragma once

#include <locale.h>
#include "cluster/base/defs.h"

enum pattern_cost {
    PATTERN_QUICK, /* some milliseconds: anybody's may be compiled anywhere */
    PATTERN_OPEN,  /* perhaps for ever: only in a process with limits */
    PATTERN_LARGE, /* all memory or stack: never */
};
enum pattern_cost pattern_cost(const char *re);
/* Is it PATTERN_QUICK, whether `*` repeats a byte or a character? */
bool pattern_is_quick(const char *re);

/* The last byte of the bracket expression that begins at p. */
const char *pattern_bracket_end(const char *p);

/* For uselocale(3), to compile and match by characters. 0: this machine lacks it. */
locale_t pattern_utf8_locale(void);
#define PATTERN_LOCALE    "C.UTF-8"
#define PATTERN_NO_LOCALE "patterns need the locale " PATTERN_LOCALE " (install it on this machine)"
/* In that locale glibc refuses ranges beyond ASCII. This lists their characters instead, by code point.
 * re must be UTF-8; g_free. */
char *pattern_expand_ranges(const char *re);

/* Finds Perl's syntax, which regcomp(3) reads as something else: \d, (?i). strict: also [\w] and +?,
 * which @grep has always accepted. NULL, or what is wrong; g_free. */
char *pattern_check_syntax(const char *re, bool strict);
