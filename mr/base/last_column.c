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
#define START     "^(?:" GREP WORDS " *+\\| *+)*+"
#define LIST      "\\d++(?:[-,]\\d++)*+"

/* In each of these, group 1 is the separator, and group 2 names the fields. */
#define CUT         START "cut ++(?:-d" SEP " ++)?+-f *+(" LIST ")" THEN_PIPE
#define CUT_F_FIRST START "cut ++(?=-f *+" LIST " ++-d" SEP THEN_PIPE ")-f *+(" LIST ")"
#define AWK_VARS    "(?:-v *+(?![FR]S=)\\w++=(?:[\\w,.:]++|'[^']*+'|\"[^\"$`']*+\") ++)*+"
#define AWK         START "awk ++" AWK_VARS "-F" SEP " ++" AWK_VARS "'([^']*+)'" THEN_PIPE
#define AWK_BEGIN                                                                                  \
    START "awk ++'BEGIN *+\\{ *+FS *+= *+(?:OFS *+= *+)?+\"(\\\\t|.)\""                            \
          "(?: *+; *+OFS *+= *+\"[^\"']*+\")?+[ ;]*+\\}([^']*+)'" THEN_PIPE

/* A string; a regular expression that is not matched with the whole line; and the sign of a division. */
#define AWK_HARMLESS                                                                               \
    "\"(?:[^\"\\\\]|\\\\.)*+\"|~ *+/(?:[^/\\\\]|\\\\.)*+/|"                                        \
    "(?:[)\\]]|\\b(?!(?:printf?|return|else|do|case|exit)\\b)\\w++) *+\\K/"
/* Each rule has an action, since one without prints the whole line. */
#define AWK_RULES "^\\s*+(?:[^{};\\n]*+(\\{(?:[^{}]++|(?1))*+\\})\\s*+)++\\z"
#define AWK_WHOLE_LINE                                                                             \
    "\\$(?![1-9])|\\b(?:NF|FS|RS|getline|length(?!\\(\\$))\\b|[/#\"]|\\bprint(?! *+[$\\w])"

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

static unsigned last_column_of_awk(const char *program)
{
    g_autoptr(GRegex) harmless = g_regex_new(AWK_HARMLESS, G_REGEX_RAW, 0, NULL);
    g_autofree char *code = g_regex_replace_literal(harmless, program, -1, 0, " 0 ", 0, NULL);
    return code && matches(AWK_RULES, code) && !matches(AWK_WHOLE_LINE, code)
               ? largest_number(code, "$")
               : LAST_COLUMN_UNKNOWN;
}

unsigned last_column_of(const char *command, char sep, bool is_result)
{
    if (matches(START WC, command) || matches(START GREP "-c ++" WORDS THEN_PIPE, command) ||
        (is_result && matches(START GREP WORDS END, command)))
        return 0;
    g_autofree char *list = find_fields(CUT, command, sep);
    list = list ? list : find_fields(CUT_F_FIRST, command, sep);
    if (list)
        return largest_number(list, ",-");
    g_autofree char *program = find_fields(AWK, command, sep);
    program = program ? program : find_fields(AWK_BEGIN, command, sep);
    return program ? last_column_of_awk(program) : LAST_COLUMN_UNKNOWN;
}
