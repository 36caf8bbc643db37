/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/table/record_scan.h"

#include <string.h>

/* Only ASCII matters for the end of a record, so any other character becomes a letter. */
static uint8_t narrow(const struct record_scan *r, const uint8_t *character)
{
    const uint8_t c = character[r->low];
    for (unsigned i = 0; i < r->unit; i++)
        if (i != r->low && character[i])
            return 'x';
    return c == '\r' && r->form.returns ? '\n' : c;
}

static void examine_wide(struct record_scan *r, const struct table_options *table,
                         struct bytes head)
{
    r->unit = strstr(r->form.wide, "32") ? 4 : 2;
    r->low = g_str_has_suffix(r->form.wide, "BE") ? r->unit - 1 : 0;
    g_autofree uint8_t *text = g_malloc(head.n);
    size_t n = 0;
    for (size_t at = r->form.mark_bytes; at + r->unit <= head.n; at += r->unit)
        text[n++] = narrow(r, head.p + at);
    text_form_examine(&r->form, table, bytes_of(text, n));
}

void record_scan_init(struct record_scan *r, const struct format *f,
                      const struct table_options *table, struct bytes head)
{
    struct table_options guessing = *table;
    guessing.strict |= !table->syntax; /* Plain lines may be UTF-16 without a mark, too. */
    const bool is_text = f->kind != FORMAT_NUL && f->kind != FORMAT_FIXED;
    *r = (struct record_scan){
        .form = text_form_of(&guessing, is_text ? head : BYTES_NONE),
        .has_quotes = table->syntax == TABLE_CSV,
        .format = *f,
        .titles = table->skip_lines,
        .unit = 1,
    };
    if (r->form.wide)
        examine_wide(r, table, head);
    r->form.returns = r->form.returns && table->syntax;
}

void record_scan_seek(struct record_scan *r, uint64_t at, const struct quote_scan *quote)
{
    ASSERT(text_form_splits(&r->form));
    r->at = at;
    r->quote = *quote;
    r->titles = 0;
}

/* Advances through narrow text. Returns where its last record ends, or 0. */
static size_t last_end(struct record_scan *r, struct bytes text)
{
    size_t end = 0;
    if (!r->has_quotes) {
        const uint8_t *mark = memrchr(text.p, format_mark(&r->format), text.n);
        return mark ? (size_t)(mark + 1 - text.p) : 0;
    }
    for (; r->titles; r->titles--) {
        const uint8_t *newline = memchr(text.p + end, '\n', text.n - end);
        if (!newline)
            return end;
        end = (size_t)(newline + 1 - text.p);
    }
    for (size_t n = 1; n; end += n)
        n = quote_scan_record(&r->quote, &r->form.dialect, bytes_of(text.p + end, text.n - end));
    r->spans_lines = (r->spans_lines && !end) || memchr(text.p + end, '\n', text.n - end);
    return end;
}

static bool ends_record(struct record_scan *r, uint8_t c)
{
    return last_end(r, bytes_of(&c, 1)) > 0;
}

void record_scan_feed(struct record_scan *r, struct bytes text)
{
    for (; text.n && r->at < r->form.mark_bytes; text = bytes_of(text.p + 1, text.n - 1))
        r->end = ++r->at;
    if (!text.n)
        return;
    if (r->format.kind == FORMAT_FIXED) {
        r->at += text.n;
        r->end = r->at - r->at % r->format.bytes;
    } else if (text_form_splits(&r->form)) {
        const size_t end = last_end(r, text);
        r->end = end ? r->at + end : r->end;
        r->at += text.n;
    } else {
        for (size_t i = 0; i < text.n; i++) {
            r->character[r->at++ % r->unit] = text.p[i];
            if (r->at % r->unit == 0 && ends_record(r, narrow(r, r->character)))
                r->end = r->at;
        }
    }
}

bool record_scan_is_complete(const struct record_scan *r, struct bytes next)
{
    struct record_scan ahead = *r;
    if (r->end == r->at)
        return true;
    if (!format_has_mark(&r->format) || r->at % r->unit || next.n < r->unit)
        return false;
    uint8_t c = narrow(r, next.p);
    if (c == '\r' && r->format.kind != FORMAT_NUL && next.n >= (size_t)2 * r->unit)
        c = narrow(r, next.p + r->unit);
    return ends_record(&ahead, c);
}

bool record_scan_has_open_lines(const struct record_scan *r)
{
    return r->spans_lines && r->quote.state == CSV_QUOTED;
}
