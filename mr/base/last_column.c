/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/last_column.h"

#include <glib.h>
#include <stdint.h>
#include <string.h>

/* Specs are untrusted, so no pattern backtracks. */
#define END       "\\s*+\\z"
#define THEN_PIPE "(?:" END "| *+\\|(?!\\|))"
#define WC        "wc(?: ++-[lcm])?+" THEN_PIPE
#define WORDS     "(?:\\w++|'[\\w ]++'|\"[\\w ]++\")"
#define GREP      "grep(?: ++-[ivwF]++)*+ ++"
#define SEP       " *+(?|'(\\\\t|.)'|\"(.)\"|([,:]))"
#define CUT       "^cut ++(?:-d" SEP " ++)?+-f *+(\\d++(?:[-,]\\d++)*+)" THEN_PIPE
/* Each rule has an action, since one without prints the whole line. */
#define AWK            "^awk ++-F" SEP " ++'((?:[^{}';/\\n]*+\\{[^{}']*+\\}\\s*+)++)'" THEN_PIPE
#define AWK_WHOLE_LINE "\\$(?![1-9])|\\b(?:NF|FS|RS|length|getline)\\b|[/~]|\\bprint(?! *+[$\"\\w])"

static bool matches(const char *pattern, const char *text)
{
    return g_regex_match_simple(pattern, text, G_REGEX_RAW, 0);
}

/* What the command says about its fields, if it fits the pattern and splits at `sep`; g_free. */
static char *find_fields(const char *pattern, const char *command, char sep)
{
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) found = NULL;
    if (!g_regex_match(regex, command, 0, &found))
        return NULL;
    g_autofree char *own = g_match_info_fetch(found, 1);
    const bool is_tab = !*own || strcmp(own, "\\t") == 0;
    return (is_tab ? '\t' : *own) == sep ? g_match_info_fetch(found, 2) : NULL;
}

/* Of the numbers at the start of the text, and after one of the marks. */
static unsigned largest_number(const char *text, const char *marks)
{
    uint64_t largest = 0;
    for (const char *at = text; *at; at++)
        if (g_ascii_isdigit(*at) && (at == text || strchr(marks, at[-1])))
            largest = MAX(largest, g_ascii_strtoull(at, NULL, 10));
    return (unsigned)MIN(largest, LAST_COLUMN_UNKNOWN);
}

unsigned last_column_of(const char *command, char sep, bool is_result)
{
    if (matches("^(?:" GREP WORDS " *+\\| *+)?+" WC, command) ||
        matches("^" GREP "-c ++" WORDS THEN_PIPE, command) ||
        (is_result && matches("^" GREP WORDS END, command)))
        return 0;
    g_autofree char *list = find_fields(CUT, command, sep);
    if (list)
        return largest_number(list, ",-");
    g_autofree char *program = find_fields(AWK, command, sep);
    return program && !matches(AWK_WHOLE_LINE, program) ? largest_number(program, "$")
                                                        : LAST_COLUMN_UNKNOWN;
}
