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

void quote_scan_skip(struct quote_scan *s, char sep, struct bytes text)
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

size_t quote_scan_record(struct quote_scan *s, char sep, struct bytes text)
{
    for (size_t at = 0; at < text.n;) {
        const uint8_t *newline = memchr(text.p + at, '\n', text.n - at);
        size_t to = newline ? (size_t)(newline + 1 - text.p) : text.n;
        quote_scan_skip(s, sep, bytes_of(text.p + at, to - at));
        if (newline && s->state != CSV_QUOTED)
            return to;
        at = to;
    }
    return 0;
}

/* --- all candidates --------------------------------------------------------------------------- */

void quote_proof_init(struct quote_proof *p, char sep, bool at_start)
{
    *p = (struct quote_proof){
        .sep = sep,
        .n = at_start ? 1 : QUOTE_CANDIDATES,
        .candidates = {{CSV_FIELD}, {CSV_TEXT}, {CSV_QUOTED}, {CSV_QUOTE}},
    };
}

void quote_proof_feed(struct quote_proof *p, struct bytes text)
{
    unsigned n = 0;
    for (unsigned i = 0; i < p->n; i++) {
        struct quote_scan s = p->candidates[i];
        unsigned same = 0;
        quote_scan_skip(&s, p->sep, text);
        while (same < n && p->candidates[same].state != s.state)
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
