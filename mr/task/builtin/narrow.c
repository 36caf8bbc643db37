/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/narrow.h"

#include <string.h>
#include "mr/base/pattern.h"
#include "mr/base/utf8.h"

#define CODE_POINTS 0x110000
#define FIRST_NAMED 0x80
#define UNNAMED     0xff
#define NOTHING     "x{0}" /* Unlike (), this is no group. */

/* --- the pattern ------------------------------------------------------------------------------ */

/* Appends the byte of the character at p, and returns what follows it. NULL: no byte is left. */
static const char *add_character(struct narrow *w, const char *p, GString *to)
{
    gunichar c = g_utf8_get_char(p);
    if (c >= 0x80 && w->fold)
        c = g_unichar_toupper(c);
    if (c >= 0x80 && !w->bytes[c]) {
        if (FIRST_NAMED + w->n_named == UNNAMED)
            return NULL;
        w->bytes[c] = (uint8_t)(FIRST_NAMED + w->n_named++);
    }
    g_string_append_c(to, (char)(c < 0x80 ? c : w->bytes[c]));
    return g_utf8_next_char(p);
}

/* Has it a class with members beyond ASCII? */
static bool has_wide_class(const char *p, const char *end)
{
    for (; (p = g_strstr_len(p, end - p, "[:")); p++)
        if (!g_str_has_prefix(p, "[:digit:]") && !g_str_has_prefix(p, "[:xdigit:]"))
            return true;
    return false;
}

/* As add_character. Ranges beyond ASCII have been expanded, so those that are left are wrong or too large. */
static const char *add_bracket(struct narrow *w, const char *p, GString *to)
{
    const char *end = pattern_bracket_end(p);
    const bool negated = p[1] == '^', wide_class = has_wide_class(p, end);
    const char *first = p + 1 + negated;
    if (*end != ']' || g_strstr_len(first, end - first, "[.") ||
        g_strstr_len(first, end - first, "[="))
        return NULL;
    w->exact &= !wide_class;
    w->same_by_bytes &= !wide_class && (!negated || end[1] == '*') &&
                        utf8_is_ascii((const uint8_t *)p, (size_t)(end - p));
    g_string_append(to, wide_class && !negated ? "([\x80-\xff]|" : "");
    for (; p && p <= end; p = add_character(w, p, to))
        if (*p == '-' && p > first && p + 1 < end && (p[-1] | p[1]) & 0x80)
            return NULL;
    g_string_append(to, wide_class && !negated ? ")" : "");
    return p;
}

/* As add_character. A back reference must tell all characters apart. */
static const char *add_escape(struct narrow *w, const char *p, GString *to)
{
    const char c = p[1];
    if (!c || c & 0x80 || g_ascii_isdigit(c))
        return NULL;
    const char *wider = c == 'w'            ? "[_[:alnum:]\x80-\xff]"
                        : c == 's'          ? "[[:space:]\x80-\xff]"
                        : strchr("bB<>", c) ? NOTHING
                                            : NULL;
    if (wider || c == 'W' || c == 'S')
        w->exact = w->same_by_bytes = false;
    const char escape[] = {'\\', c, '\0'};
    g_string_append(to, wider ? wider : escape);
    return p + 2;
}

static const char *add_atom(struct narrow *w, const char *p, GString *to)
{
    if (*p == '[')
        return add_bracket(w, p, to);
    if (*p == '\\')
        return add_escape(w, p, to);
    const char after = *g_utf8_next_char(p);
    if (*p == '.' ? after != '*' : *p & 0x80 && after && strchr("*+?{", after))
        w->same_by_bytes = false;
    return add_character(w, p, to);
}

void narrow_init(struct narrow *w, const char *re, bool fold)
{
    g_autofree char *expanded = pattern_expand_ranges(re);
    GString *to = g_string_new(NULL);
    const char *p = expanded;
    *w = (struct narrow){.exact = true,
                         .same_by_bytes = true,
                         .fold = fold,
                         .bytes = g_malloc0(CODE_POINTS),
                         .line = g_byte_array_new()};
    while (p && *p)
        p = add_atom(w, p, to);
    w->pattern = g_string_free(to, !p);
    if (!p)
        narrow_finish(w);
}

void narrow_finish(struct narrow *w)
{
    g_free(w->pattern);
    g_free(w->bytes);
    if (w->line)
        g_byte_array_unref(w->line);
    *w = (struct narrow){0};
}

/* --- lines ------------------------------------------------------------------------------------ */

static uint8_t look_up(struct narrow *w, gunichar c)
{
    const gunichar capital = w->fold ? g_unichar_toupper(c) : c;
    const uint8_t byte = capital < 0x80 ? (uint8_t)capital : w->bytes[capital];
    return w->bytes[c] = byte ? byte : UNNAMED;
}

bool narrow_line(struct narrow *w, struct bytes text)
{
    const uint8_t *p = text.p, *end = text.p + text.n, *bytes = w->bytes;
    uint8_t *to = g_byte_array_set_size(w->line, (guint)text.n + 1)->data;
    while (p < end) {
        if (*p < 0x80) {
            *to++ = *p++;
            for (uint64_t word; end - p >= 8; p += 8, to += 8) {
                memcpy(&word, p, 8);
                if (word & UINT64_C(0x8080808080808080))
                    break;
                memcpy(to, &word, 8);
            }
            while (p < end && *p < 0x80)
                *to++ = *p++;
            continue;
        }
        gunichar c;
        const unsigned n = utf8_decode(p, end, &c);
        if (!n)
            return false;
        *to++ = bytes[c] ? bytes[c] : look_up(w, c);
        p += n;
    }
    w->line->len = (guint)(to - w->line->data);
    return true;
}
