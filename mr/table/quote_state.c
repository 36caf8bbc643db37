/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/table/quote_state.h"

#include <string.h>
#include "mr/base/record.h"
#include "mr/table/delimiters.h"

/* --- one scan --------------------------------------------------------------------------------- */

/* After bytes that are no quotes; `last` is the last of them. */
static enum csv_state after_text(enum csv_state s, char sep, uint8_t last)
{
    if (s == CSV_QUOTED)
        return s;
    return last == (uint8_t)sep || last == '\n' ? CSV_FIELD : CSV_TEXT;
}

/* Only quotes matter, so the scan goes from one to the next. *done: bytes that it has taken. */
static inline void pass_quote(struct quote_scan *s, char sep, const uint8_t *p, size_t quote,
                              size_t *done)
{
    if (quote > *done)
        s->state = after_text(s->state, sep, p[quote - 1]);
    s->quoted = s->state == CSV_FIELD ? 0 : s->quoted + (quote + 1 - *done);
    if (s->state != CSV_TEXT)
        s->state = s->state == CSV_QUOTED ? CSV_QUOTE : CSV_QUOTED;
    *done = quote + 1;
}

static void skip_standard(struct quote_scan *s, char sep, struct bytes text)
{
    size_t done = 0;
    const uint8_t *next;
    for (size_t at = 0; at < text.n && (next = memchr(text.p + at, '"', text.n - at));) {
        at = (size_t)(next - text.p);
        /* Where there is one quote, there are usually more. */
        size_t n = text.n - at >= DELIMITERS_BLOCK ? DELIMITERS_BLOCK : 1;
        for (uint64_t bits = n > 1 ? delimiters_vector(next, '"', '"') : 1; bits; bits &= bits - 1)
            if (next[__builtin_ctzll(bits)] == '"')
                pass_quote(s, sep, text.p, at + (size_t)__builtin_ctzll(bits), &done);
        at += n;
    }
    if (done < text.n)
        s->state = after_text(s->state, sep, text.p[text.n - 1]);
    s->quoted += text.n - done;
}

static inline void pass_byte(struct quote_scan *s, const struct dialect *d, uint8_t c)
{
    if (c == '\n' && s->state != CSV_QUOTED) {
        *s = (struct quote_scan){0};
        return;
    }
    if (d->comment && !s->no_comment) {
        if (!d->comment[s->matched])
            return;
        s->no_comment = c != (uint8_t)d->comment[s->matched];
        s->matched = s->no_comment ? 0 : s->matched + 1;
    }
    s->quoted = s->state == CSV_FIELD ? 0 : s->quoted + 1;
    if (s->state == CSV_QUOTED) {
        s->state = c == '"' && !s->escaped ? CSV_QUOTE : CSV_QUOTED;
        s->escaped = c == '\\' && d->backslash && !s->escaped;
    } else if (c == '"' && s->state != CSV_TEXT) {
        s->state = CSV_QUOTED;
    } else if (c != ' ' || !d->spaces || s->state != CSV_FIELD) {
        s->state = after_text(s->state, d->sep, c);
    }
}

/* Byte by byte, but only through the last line and those with a quote. */
static void skip_dialect(struct quote_scan *s, const struct dialect *d, struct bytes text)
{
    struct quote_scan scan = *s;
    for (size_t at = 0; at < text.n;) {
        const uint8_t *p = text.p + at, *quote = memchr(p, '"', text.n - at);
        const uint8_t *newline = memrchr(p, '\n', quote ? (size_t)(quote - p) : text.n - at);
        size_t skipped = newline ? (size_t)(newline - p) : 0;
        scan.quoted += skipped;
        at += skipped;
        do
            pass_byte(&scan, d, text.p[at++]);
        while (at < text.n && text.p[at] != '\n');
    }
    *s = scan;
}

static bool is_standard(const struct dialect *d)
{
    return !d->spaces && !d->backslash && !d->comment;
}

void quote_scan_skip(struct quote_scan *s, const struct dialect *d, struct bytes text)
{
    if (is_standard(d))
        skip_standard(s, d->sep, text);
    else
        skip_dialect(s, d, text);
}

size_t quote_scan_record(struct quote_scan *s, const struct dialect *d, struct bytes text)
{
    for (size_t at = 0; at < text.n;) {
        const uint8_t *newline = memchr(text.p + at, '\n', text.n - at);
        size_t to = newline ? (size_t)(newline + 1 - text.p) : text.n;
        quote_scan_skip(s, d, bytes_of(text.p + at, to - at));
        if (newline && s->state != CSV_QUOTED)
            return to;
        at = to;
    }
    return 0;
}

/* --- all candidates --------------------------------------------------------------------------- */

/* Other dialects have many states within a line, but only the first two candidates after it. */
void quote_proof_init(struct quote_proof *p, const struct dialect *d, bool at_start)
{
    *p = (struct quote_proof){
        .dialect = *d,
        .in_line = !at_start && !is_standard(d),
        .candidates = {{CSV_FIELD},
                       {CSV_QUOTED, .no_comment = d->comment != NULL},
                       {CSV_TEXT},
                       {CSV_QUOTE}},
    };
    p->n = at_start ? 1 : p->in_line ? 2 : QUOTE_CANDIDATES;
}

static bool is_same(const struct quote_scan *a, const struct quote_scan *b)
{
    return a->state == b->state && a->escaped == b->escaped && a->no_comment == b->no_comment &&
           a->matched == b->matched;
}

void quote_proof_feed(struct quote_proof *p, struct bytes text)
{
    unsigned n = 0;
    if (p->in_line) {
        struct record line = record_of_line(text.p, text.n, '\n');
        p->in_line = !line.has_value;
        text = line.value;
    }
    for (unsigned i = 0; i < p->n; i++) {
        struct quote_scan s = p->candidates[i];
        unsigned same = 0;
        quote_scan_skip(&s, &p->dialect, text);
        while (same < n && !is_same(&p->candidates[same], &s))
            same++;
        if (same < n)
            p->candidates[same].quoted = MIN(p->candidates[same].quoted, s.quoted);
        else if (s.state != CSV_QUOTED || s.quoted <= RECORD_MAX || (!n && i + 1 == p->n))
            p->candidates[n++] = s;
    }
    p->n = n;
}

bool quote_proof_result(const struct quote_proof *p, struct quote_scan *ret)
{
    *ret = p->candidates[0];
    return p->n == 1;
}
