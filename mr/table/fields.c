/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/table/fields.h"

#include <limits.h>
#include <string.h>

/* The functions work on a copy of the iterator, so that it stays in registers. */

void splitter_start(struct splitter *s, const uint8_t *p, size_t n)
{
    const char sep = s->dialect.sep;
    s->at = p;
    s->end = p + n;
    if (s->syntax == TABLE_BLANKS)
        s->delims = delimiters_from(p, ' ', '\t');
    else
        s->delims = delimiters_from(p, (uint8_t)sep, s->syntax == TABLE_CSV ? '"' : (uint8_t)sep);
}

static const uint8_t *before_returns(const uint8_t *from, const uint8_t *newline)
{
    while (newline > from && newline[-1] == '\r')
        newline--;
    return newline;
}

static bool end_record(struct splitter *s, const uint8_t *newline, struct raw_record *r)
{
    if (newline == s->end)
        return false;
    r->text = bytes_of(s->at, (size_t)(before_returns(s->at, newline) - s->at));
    s->at = newline + 1;
    return true;
}

static bool only_spaces(const uint8_t *p, const uint8_t *end)
{
    while (p < end && *p == ' ')
        p++;
    return p == end;
}

/* An opening quote comes before it. */
static bool follows_backslash(const uint8_t *quote)
{
    const uint8_t *p = quote;
    while (p[-1] == '\\')
        p--;
    return (quote - p) % 2;
}

/* Inlined, so that standard CSV does not pay for the dialects. */
static inline __attribute__((always_inline)) bool next_csv(struct splitter *s, struct raw_record *r,
                                                           bool spaces, bool backslash)
{
    struct delimiters delims = s->delims;
    struct field *const fields = s->fields;
    const unsigned wanted = s->wanted;
    const uint8_t *p = s->at, *mark;
    unsigned n = 0;
    do {
        const uint8_t *closing = NULL;
        bool escaped = false, newlines = false;
        mark = delimiters_next(&delims);
        const uint8_t *opening = spaces && *mark == '"' && only_spaces(p, mark) ? mark : p;
        while (*opening == '"' && !closing) {
            mark = delimiters_next(&delims);
            if (backslash && *mark == '"' && follows_backslash(mark))
                continue;
            if (*mark == '"' && mark[1] == '"') {
                escaped = true;
                delimiters_next(&delims);
            } else if (*mark == '"') {
                closing = mark;
            } else if (mark == s->end) {
                return false;
            } else if (*mark == '\n') {
                newlines = true;
                r->lines++;
            }
        }
        for (; *mark == '"'; mark = delimiters_next(&delims))
            r->bare_quote |= !closing;
        const uint8_t *end = *mark == '\n' ? before_returns(p, mark) : mark;
        if (opening > p && closing && !newlines && !only_spaces(closing + 1, end)) {
            closing = NULL; /* text that begins with a quotation */
            escaped = false;
        } else if (closing) {
            bool stray = !only_spaces(closing + 1, end);
            r->stray |= stray;
            r->runaway |= stray && newlines;
            end = closing;
            p = opening + 1;
            escaped |= backslash && memchr(p, '\\', (size_t)(end - p));
        }
        if (n < wanted)
            fields[n] = (struct field){p, (uint32_t)(end - p), escaped, closing != NULL};
        n++;
        p = mark + 1;
    } while (*mark != '\n');
    s->delims = delims;
    r->fields = n;
    return end_record(s, mark, r);
}

static bool next_line(struct splitter *s, struct raw_record *r)
{
    struct delimiters delims = s->delims;
    struct field *const fields = s->fields;
    const unsigned wanted = s->wanted, most = s->counts ? UINT_MAX : wanted;
    const bool keeps_empty = s->syntax != TABLE_BLANKS;
    const uint8_t *p = s->at, *mark = NULL;
    unsigned n = 0;
    while (n < most && (!mark || *mark != '\n')) {
        mark = delimiters_next(&delims);
        const uint8_t *end = *mark == '\n' ? before_returns(p, mark) : mark;
        if (n < wanted)
            fields[n] = (struct field){p, (uint32_t)(end - p), false};
        n += keeps_empty || end > p;
        p = mark + 1;
    }
    if (!mark || *mark != '\n') {
        mark = memchr(p, '\n', (size_t)(s->end - p) + 1);
        if ((wanted || s->syntax == TABLE_CSV) && mark < s->end)
            delims = delimiters_from(mark + 1, delims.a, delims.b);
    }
    s->delims = delims;
    r->fields = n;
    return end_record(s, mark, r);
}

/* True if the end of a CSV record can be found without visiting its further fields. */
static bool can_skip_fields(const struct splitter *s)
{
    if (s->counts || s->wanted != 1 || *s->at == '"')
        return false;
    const uint8_t *newline = memchr(s->at, '\n', (size_t)(s->end - s->at) + 1);
    return !memchr(s->at, '"', (size_t)(newline - s->at));
}

bool splitter_next(struct splitter *s, struct raw_record *ret)
{
    const struct dialect *d = &s->dialect;
    *ret = (struct raw_record){
        .lines = 1,
        .comment = table_is_comment(d->comment, bytes_of(s->at, (size_t)(s->end - s->at)))};
    if (s->syntax != TABLE_CSV || ret->comment || can_skip_fields(s))
        return next_line(s, ret);
    return d->spaces || d->backslash ? next_csv(s, ret, d->spaces, d->backslash)
                                     : next_csv(s, ret, false, false);
}

bool splitter_next_line(struct splitter *s, struct raw_record *ret)
{
    struct splitter line = *s;
    line.end = (const uint8_t *)rawmemchr(s->at, '\n');
    if (line.end == s->end)
        return false;
    /* Count the fields as in a record, unless a quote is still open at the end of the line. */
    (void)splitter_next(&line, ret);
    ret->fields = MAX(ret->fields, 1);
    (void)end_record(s, line.end, ret);
    splitter_start(s, s->at, (size_t)(s->end - s->at));
    return true;
}

/* Do the two bytes at i of a quoted field stand for the second? */
static bool is_escape(struct bytes b, size_t i, const struct dialect *d)
{
    return i + 1 < b.n && (b.p[i] == '"' || (d->backslash && b.p[i] == '\\' &&
                                             (b.p[i + 1] == '"' || b.p[i + 1] == '\\')));
}

void field_unescape(struct field *f, const struct dialect *d, uint8_t *to)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < f->n; i++) {
        i += is_escape(bytes_of(f->p, f->n), i, d);
        to[n++] = f->p[i];
    }
    *f = (struct field){to, n, false, true};
}

static uint8_t *rewrite_field(const struct splitter *s, const struct field *f, bool trim,
                              uint8_t *to)
{
    struct bytes b = bytes_of(f->p, f->n), trimmed = field_trim(b);
    if (trim && (f->quoted || s->syntax != TABLE_CSV || *trimmed.p != '"'))
        b = trimmed;
    if (!f->quoted)
        return (uint8_t *)memmove(to, b.p, b.n) + b.n;
    *to++ = '"';
    for (size_t i = 0; i < b.n; i++) {
        i += is_escape(b, i, &s->dialect);
        if (b.p[i] == '"')
            *to++ = '"';
        *to++ = b.p[i];
    }
    *to++ = '"';
    return to;
}

size_t splitter_rewrite(const struct splitter *s, uint8_t *record, bool trim)
{
    struct splitter all = *s;
    struct raw_record raw;
    uint8_t *to = record;
    all.wanted = COLUMNS_MAX;
    all.counts = true;
    splitter_start(&all, record, (size_t)(s->end - record));
    if (!splitter_next(&all, &raw) || raw.fields > COLUMNS_MAX)
        return raw.text.n;
    for (unsigned i = 0; i < raw.fields; i++) {
        if (i)
            *to++ = (uint8_t)s->dialect.sep;
        to = rewrite_field(s, &all.fields[i], trim, to);
    }
    return (size_t)(to - record);
}
