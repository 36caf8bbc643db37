/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/formula.h"

#include <endian.h>
#include <string.h>
#include "mr/base/format.h"

#define LANES 16
/* The compiler makes SSE2 or NEON of these, or plain code. */
typedef uint8_t byte_vector __attribute__((vector_size(LANES)));
typedef uint64_t word_vector __attribute__((vector_size(LANES)));

/* --- values ----------------------------------------------------------------------------------- */

/* Spreadsheets may skip these before a formula. */
static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static bool is_sign(uint8_t c)
{
    return c == '+' || c == '-' || c == '@';
}

/* Does it call a function, as in SUM( or LOG10(, or refer to another sheet or program? */
static bool has_call(const uint8_t *p, const uint8_t *end)
{
    for (bool in_name = false; p < end; p++) {
        if (*p == '|' || *p == '!' || (*p == '(' && in_name))
            return true;
        in_name = g_ascii_isalpha(*p) || *p >= 0x80 || (in_name && g_ascii_isdigit(*p));
    }
    return false;
}

bool formula_needs_guard(struct bytes value)
{
    size_t i = 0;
    while (i < value.n && value.p[i] == FORMULA_GUARD)
        i++;
    while (i < value.n && is_blank(value.p[i]))
        i++;
    return i < value.n &&
           (value.p[i] == '=' || (is_sign(value.p[i]) && has_call(value.p + i, value.p + value.n)));
}

/* --- finding them in CSV ---------------------------------------------------------------------- */

static bool may_begin_formula(uint8_t c)
{
    return c == FORMULA_GUARD || c == '=' || is_sign(c) || is_blank(c);
}

static bool may_precede_field(uint8_t c, uint8_t sep)
{
    return c == sep || c == '\n' || c == '"';
}

/* Every formula has one of these bytes, and most reports have none. */
static bool has_operator(struct bytes text)
{
    for (const char *c = "=(|!"; *c && text.n; c++)
        if (memchr(text.p, *c, text.n))
            return true;
    return false;
}

/* Passes over bytes at which no formula begins, as far as whole vectors reach. at: not 0. */
static size_t skip_plain(struct bytes text, uint8_t sep, size_t at)
{
    for (byte_vector before, v; at + LANES <= text.n; at += LANES) {
        memcpy(&before, text.p + at - 1, LANES);
        memcpy(&v, text.p + at, LANES);
        const word_vector found =
            (word_vector)(((before == sep) | (before == '\n') | (before == '"')) &
                          ((v <= ' ') | (v == FORMULA_GUARD) | (v == '=') | (v == '+') |
                           (v == '-') | (v == '@')));
        if (found[0] | found[1])
            return at + (found[0] ? 0 : 8) +
                   (size_t)__builtin_ctzll(le64toh(found[0] ? found[0] : found[1])) / 8;
    }
    return at;
}

struct search {
    struct format format;
    struct bytes text;
    struct format_scan
        scan; /* of the text before `scanned`; it is advanced only where that matters */
    size_t scanned;
    size_t at; /* the next place to look at */
};

static bool begins_field(struct search *s, size_t at)
{
    if (at < s->scanned)
        return false;
    (void)format_scan(&s->format, &s->scan, s->text.p + s->scanned, at - s->scanned);
    s->scanned = at;
    return s->scan.csv == CSV_FIELD;
}

/* Does the value of a field begin here, and is it a formula? Doubled quotes do not change the answer. */
static bool is_formula_at(struct search *s, size_t at)
{
    const uint8_t *from = s->text.p + at, *p = from, *end = s->text.p + s->text.n;
    if (!at || from[-1] != '"') {
        while (p < end && *p != (uint8_t)s->format.sep && *p != '\n')
            p++;
        return formula_needs_guard(bytes_of(from, (size_t)(p - from))) && begins_field(s, at);
    }
    if (!begins_field(s, at - 1))
        return false;
    while ((p = memchr(p, '"', (size_t)(end - p))) && p + 1 < end && p[1] == '"')
        p += 2;
    return formula_needs_guard(bytes_of(from, (size_t)((p ? p : end) - from)));
}

/* Where the next value begins that needs a guard; the length of the text if there is none. */
static size_t find_formula(struct search *s)
{
    const uint8_t *p = s->text.p, sep = (uint8_t)s->format.sep;
    for (size_t i = s->at; (i = i ? skip_plain(s->text, sep, i) : 0) < s->text.n; i++) {
        if ((!i || may_precede_field(p[i - 1], sep)) && may_begin_formula(p[i]) &&
            is_formula_at(s, i)) {
            s->at = i + 1;
            return i;
        }
    }
    return s->text.n;
}

size_t formula_guard_records(char sep, struct bytes records, GByteArray *to)
{
    struct search s = {.format = {FORMAT_CSV, .sep = sep}, .text = records};
    size_t guards = 0, from = 0;
    if (!has_operator(records))
        return 0;
    for (size_t at; (at = find_formula(&s)) < records.n; from = at, guards++) {
        g_byte_array_append(to, records.p + from, (guint)(at - from));
        g_byte_array_append(to, &(uint8_t){FORMULA_GUARD}, 1);
    }
    if (guards)
        g_byte_array_append(to, records.p + from, (guint)(records.n - from));
    return guards;
}

size_t formula_unguard_records(char sep, uint8_t *records, size_t n)
{
    struct search s = {.format = {FORMAT_CSV, .sep = sep}, .text = bytes_of(records, n)};
    size_t from = 0, to = 0;
    if (!formula_may_have_guards(sep, s.text))
        return n;
    /* The search has scanned all that is moved, and never looks back at it. */
    for (size_t at; (at = find_formula(&s)) < n;) {
        if (records[at] != FORMULA_GUARD)
            continue;
        (void)begins_field(&s, at);
        memmove(records + to, records + from, at - from);
        to += at - from;
        from = at + 1;
    }
    memmove(records + to, records + from, n - from);
    return to + n - from;
}

bool formula_may_have_guards(char sep, struct bytes text)
{
    for (size_t at = 0; at + 1 < text.n; at++) {
        const uint8_t *p = memchr(text.p + at, FORMULA_GUARD, text.n - at - 1);
        if (!p)
            break;
        if ((p == text.p || p[-1] == ' ' || may_precede_field(p[-1], (uint8_t)sep)) &&
            may_begin_formula(p[1]))
            return true;
        at = (size_t)(p - text.p);
    }
    return false;
}
