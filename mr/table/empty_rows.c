/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Holds back padding (padding.h) until it is known whether a row follows. A spreadsheet may save a million
 * empty rows, so they are kept as runs of equal lines, from which the text can be made again.
 */
#include "mr/table/reader_impl.h"

#include <string.h>
#include "mr/table/padding.h"

#define RUNS_MAX (1u << 20) /* as many as a spreadsheet has rows */

bool empty_rows_begin_at(struct table_reader *r, const uint8_t *record)
{
    struct empty_rows *e = &r->empty;
    struct padding_scan s = {r->options->sep};
    if (e->are_rows || record < e->rows_end)
        return false;
    struct bytes rest = bytes_of(record, (size_t)(r->buffer + r->length - record));
    for (size_t n; (n = padding_scan_line(&s, rest)); rest = bytes_of(rest.p + n, rest.n - n))
        padding_scan_next_line(&s);
    e->rows_end = rest.p; /* so that a long run is scanned only once */
    e->holds = !s.other;
    return e->holds;
}

static void add_line(GArray *runs, const struct padding_scan *s)
{
    struct line_run *last = runs->len ? &g_array_index(runs, struct line_run, runs->len - 1) : NULL;
    const struct line_run line = {(uint32_t)s->seps, (uint32_t)s->returns, 1};
    if (last && last->seps == line.seps && last->returns == line.returns)
        last->lines++;
    else
        g_array_append_val(runs, line);
}

int empty_rows_hold(struct table_reader *r, bool *ret_row_follows, struct errmsg *msg)
{
    struct padding_scan s = {r->options->sep};
    struct bytes rest = bytes_of(r->buffer, r->length);
    for (size_t n; (n = padding_scan_line(&s, rest)); rest = bytes_of(rest.p + n, rest.n - n)) {
        add_line(r->empty.runs, &s);
        padding_scan_next_line(&s);
    }
    memmove(r->buffer, rest.p, rest.n);
    r->length = rest.n;
    *ret_row_follows = s.other;
    if (r->empty.runs->len <= RUNS_MAX)
        return 0;
    return table_fail(r, msg, -ERR_FORMAT,
                      "more than a million empty rows of changing width follow (remove them)");
}

void empty_rows_drop(struct table_reader *r)
{
    for (guint i = 0; i < r->empty.runs->len; i++) {
        struct line_run *run = &g_array_index(r->empty.runs, struct line_run, i);
        if (!run->seps)
            continue;
        r->stats.blank += run->lines;
        run->lines = 0;
    }
}

void empty_rows_warn(const struct table_reader *r)
{
    const struct empty_rows *e = &r->empty;
    if (e->last_kept && e->last_kept == r->stats.records && !e->row_follows && !r->where->n)
        remarks_add(r->sink.remarks, REMARK_WARNING, "empty",
                    "%s ends with a row of empty fields, which counts as a row of NULL (if a "
                    "spreadsheet has added it, remove it, or leave it out with where)",
                    r->path);
}

bool empty_rows_next(struct empty_rows *e, char sep, size_t most, GByteArray *ret)
{
    g_byte_array_set_size(ret, 0);
    while (e->next < e->runs->len && ret->len < most) {
        struct line_run *run = &g_array_index(e->runs, struct line_run, e->next);
        if (!run->lines) {
            e->next++;
            continue;
        }
        const guint at = ret->len;
        g_byte_array_set_size(ret, at + run->seps + run->returns + 1);
        memset(ret->data + at, sep, run->seps);
        memset(ret->data + at + run->seps, '\r', run->returns);
        ret->data[ret->len - 1] = '\n';
        run->lines--;
    }
    if (!ret->len)
        g_array_set_size(e->runs, e->next = 0);
    return ret->len > 0;
}
