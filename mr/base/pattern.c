/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/pattern.h"

#include <glib.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define DEPTH_MAX 100
#define PARTS_MAX 1000
#define EXPANDED_MAX MIB(8) /* Further ranges stay as they are. All of Unicode takes half of this. */

/* What a parenthesis that is still open holds so far. */
struct group {
    uint64_t parts;
    bool empty;     /* all parts of this alternative can be empty, but for the last */
    bool had_empty; /* an alternative before it can be empty */
};

const char *pattern_bracket_end(const char *p)
{
    p += p[1] == '^' ? 2 : 1;
    p += *p == ']';
    while (*p && *p != ']') {
        if (*p == '[' && p[1] && strchr(":.=", p[1])) {
            const char kind = p[1], *end = strchr(p + 2, kind);
            while (end && end[1] != ']')
                end = strchr(end + 1, kind);
            p = end ? end + 1 : p;
        }
        p++;
    }
    return *p ? p : p - 1;
}

/* How often p, which follows something, repeats it. */
static uint64_t copies(const char *p)
{
    if (*p != '{')
        return *p == '+' ? 2 : 1;
    uint64_t from = strtoul(p + 1, NULL, 10), to = from;
    const char *comma = p + strcspn(p, ",}");
    if (*comma == ',')
        to = strtoul(comma + 1, NULL, 10);
    return MIN(MAX(from, to), PARTS_MAX) + 1;
}

/* Does a single part that begins at p match a place, not a byte? */
static bool is_place(const char *p)
{
    return *p == '^' || *p == '$' || (*p == '\\' && p[1] && strchr("<>bB`'123456789", p[1]));
}

enum pattern_cost pattern_cost(const char *re)
{
    struct group g[DEPTH_MAX + 1] = {{.empty = true}};
    uint64_t last = 0;      /* parts of the last item */
    bool last_empty = true; /* that item can be empty */
    unsigned depth = 0;
    enum pattern_cost cost = PATTERN_QUICK;
    for (const char *p = re; *p; p++) {
        bool repeats = strchr("*+?{", *p) != NULL;
        if (repeats) {
            if (last_empty)
                cost = PATTERN_OPEN;
            g[depth].parts -= last;
            last *= copies(p);
            last_empty |= *p == '*' || *p == '?' || (*p == '{' && strtoul(p + 1, NULL, 10) == 0);
            p += *p == '{' ? strcspn(p, "}") : 0;
            p -= !*p;
        } else {
            g[depth].empty &= last_empty;
            if (*p == '(') {
                if (++depth > DEPTH_MAX)
                    return PATTERN_LARGE;
                g[depth] = (struct group){.empty = true};
                last = 0;
                last_empty = true;
                continue;
            }
            if (*p == ')' && depth) {
                last_empty = g[depth].empty || g[depth].had_empty;
                last = g[depth--].parts + 1;
            } else if (*p == '|') {
                g[depth].had_empty |= g[depth].empty;
                g[depth].empty = last_empty = true;
                last = 1;
            } else {
                last_empty = is_place(p);
                p = *p == '[' ? pattern_bracket_end(p) : p + (*p == '\\' && p[1]);
                last = 1;
            }
        }
        g[depth].parts += last;
        if (g[depth].parts > PARTS_MAX)
            return PATTERN_LARGE;
    }
    return cost;
}

bool pattern_is_quick(const char *re)
{
    g_autoptr(GString) first_bytes = g_string_new(NULL);
    for (const char *p = re; *p; p++)
        if ((*p & 0xc0) != 0x80)
            g_string_append_c(first_bytes, *p);
    return pattern_cost(re) == PATTERN_QUICK && pattern_cost(first_bytes->str) == PATTERN_QUICK;
}

static locale_t utf8_locale;

static void load_utf8_locale(void)
{
    utf8_locale = newlocale(LC_CTYPE_MASK, PATTERN_LOCALE, (locale_t)0);
}

locale_t pattern_utf8_locale(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load_utf8_locale);
    return utf8_locale;
}

/* Appends a bracket expression up to its last byte, `end`. */
static void expand_bracket(const char *p, const char *end, GString *to)
{
    const char *first = p + (p[1] == '^' ? 2 : 1);
    g_string_append_len(to, p, first - p);
    for (p = first; p < end;) {
        const gunichar from = g_utf8_get_char(p);
        const char *next = g_utf8_next_char(p);
        g_string_append_len(to, p, next - p);
        p = next;
        const gunichar last = p + 1 < end && *p == '-' ? g_utf8_get_char(p + 1) : 0;
        if (last < 0x80 || last < from || to->len > EXPANDED_MAX)
            continue;
        if (from < 0x80)
            g_string_append(to, "-\x7f");
        for (gunichar c = MAX(from + 1, 0x80); c <= last; c++)
            if (g_unichar_validate(c))
                g_string_append_unichar(to, c);
        p = g_utf8_next_char(p + 1);
    }
}

char *pattern_expand_ranges(const char *re)
{
    GString *to = g_string_new(NULL);
    for (const char *p = re; *p; p++) {
        const char *end = *p == '[' ? pattern_bracket_end(p) : p;
        if (end > p && *end == ']') {
            expand_bracket(p, end, to);
            p = end;
        } else if (*p == '\\' && p[1]) {
            g_string_append_c(to, *p++);
        }
        g_string_append_c(to, *p);
    }
    return g_string_free(to, FALSE);
}

static char *lost_escape(char letter)
{
    return g_strdup_printf(
        "\\%c would match the letter %c (write [0-9] for a digit, \\s for a TAB, "
        "[:alnum:] or [:space:] within brackets, or use grep -P as a command)",
        letter, letter);
}

char *pattern_check_syntax(const char *re, bool strict)
{
    for (const char *p = re; *p; p++) {
        if (*p == '[') {
            for (const char *end = pattern_bracket_end(p); p < end; p++)
                if (strict && *p == '\\' && strchr("dDsSwWnt", p[1]))
                    return lost_escape(p[1]);
        } else if (*p == '\\' && p[1]) {
            if (g_ascii_isalpha(*++p) && !strchr("bBsSwW", *p))
                return lost_escape(*p);
        } else if (p[1] == '?' && strchr(strict ? "(*+" : "(", *p)) {
            return g_strdup_printf("%c? is not supported in extended regular expressions (write "
                                   "[Rr] for either case, or use grep -P as a command)",
                                   *p);
        }
    }
    return NULL;
}
