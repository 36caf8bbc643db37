/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/table/fields.h"

#include <limits.h>
#include <string.h>

/* The functions work on a copy of the iterator, so that it stays in registers. */

void splitter_start(struct splitter *s, char sep, const uint8_t *p, size_t n)
{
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

static bool next_csv(struct splitter *s, struct raw_record *r)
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
        while (*p == '"' && !closing) {
            mark = delimiters_next(&delims);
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
        while (*mark == '"')
            mark = delimiters_next(&delims);
        const uint8_t *end = *mark == '\n' ? before_returns(p, mark) : mark;
        if (closing) {
            bool stray = !only_spaces(closing + 1, end);
            r->stray |= stray;
            r->runaway |= stray && newlines;
            end = closing;
            p++;
        }
        if (n < wanted)
            fields[n] = (struct field){p, (uint32_t)(end - p), escaped};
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
        if (wanted && mark < s->end)
            delims = delimiters_from(mark + 1, delims.a, delims.b);
    }
    s->delims = delims;
    r->fields = n;
    return end_record(s, mark, r);
}

bool splitter_next(struct splitter *s, struct raw_record *ret)
{
    *ret = (struct raw_record){.lines = 1};
    return s->syntax == TABLE_CSV ? next_csv(s, ret) : next_line(s, ret);
}

void field_unescape(struct field *f, uint8_t *to)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < f->n; i += f->p[i] == '"' ? 2 : 1)
        to[n++] = f->p[i];
    *f = (struct field){to, n, false};
}
