/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/log_index.h"

#include "cluster/base/search.h"

void log_index_init(struct log_index *x, uint64_t span_bytes)
{
    *x = (struct log_index){.span_bytes = span_bytes};
}

void log_index_finish(struct log_index *x)
{
    for (size_t i = 0; i < x->n_groups; i++)
        g_array_free(x->groups[i].spans, TRUE);
    g_free(x->groups);
    log_index_init(x, x->span_bytes);
}

static struct log_span *span_at(const GArray *spans, guint i)
{
    return &g_array_index(spans, struct log_span, i);
}

static struct log_span *last_span(const GArray *spans)
{
    return spans->len > 0 ? span_at(spans, spans->len - 1) : NULL;
}

static size_t place_of(const struct log_index *x, uint32_t gid)
{
    return LOWER_BOUND(i, x->n_groups, x->groups[i].gid < gid);
}

/* NULL: the group has never had an entry. */
static struct log_group *group_of(const struct log_index *x, uint32_t gid)
{
    size_t i = place_of(x, gid);
    return i < x->n_groups && x->groups[i].gid == gid ? &x->groups[i] : NULL;
}

static GArray *spans_of(const struct log_index *x, uint32_t gid)
{
    const struct log_group *g = group_of(x, gid);
    return g ? g->spans : NULL;
}

static GArray *spans_made(struct log_index *x, uint32_t gid)
{
    GArray *spans = spans_of(x, gid);
    if (spans)
        return spans;
    size_t i = place_of(x, gid);
    x->groups = g_renew(struct log_group, x->groups, x->n_groups + 1);
    memmove(&x->groups[i + 1], &x->groups[i], (x->n_groups - i) * sizeof(*x->groups));
    x->n_groups++;
    x->groups[i] = (struct log_group){gid, g_array_new(FALSE, FALSE, sizeof(struct log_span))};
    return x->groups[i].spans;
}

/* --- changes ---------------------------------------------------------------------------------- */

/* About how many bytes the span's entries up to `index` take. */
static uint64_t bytes_upto(const struct log_span *s, uint64_t index)
{
    if (index >= s->last)
        return s->bytes;
    return index < s->first ? 0 : s->bytes / (s->last - s->first + 1) * (index - s->first + 1);
}

static void truncate_from(GArray *spans, uint64_t index)
{
    struct log_span *s;
    while ((s = last_span(spans)) != NULL && s->first >= index)
        g_array_set_size(spans, spans->len - 1);
    if (s && s->last >= index) {
        s->bytes = bytes_upto(s, index - 1);
        s->last = index - 1;
    }
}

static bool follows(const struct log_span *s, const struct log_span *before)
{
    return before && before->last + 1 == s->first &&
           (s->prev_term == 0 || s->prev_term == before->term);
}

void log_index_add_span(struct log_index *x, uint32_t gid, const struct log_span *span)
{
    GArray *spans = spans_made(x, gid);
    struct log_span s = *span;
    struct log_group *g = group_of(x, gid);
    g->floor = MIN(g->floor, s.first - 1);
    truncate_from(spans, s.first);
    const struct log_span *before = last_span(spans);
    s.bytes_before = before ? before->bytes_before + before->bytes : 0;
    s.chain = s.first;
    if (follows(&s, before)) {
        s.prev_term = before->term;
        s.chain = before->chain;
    }
    g_array_append_val(spans, s);
}

void log_index_add_entry(struct log_index *x, const struct wal_state *before,
                         const struct record *entry, uint64_t seq, uint64_t offset)
{
    /* Only the log's start tells the term after a reset. */
    const struct log_span s = {
        .first = entry->index,
        .last = entry->index,
        .term = entry->term,
        .prev_term = before->start_index + 1 == entry->index ? before->start_term : 0,
        .seq = seq,
        .offset = offset,
        .bytes = record_whole_bytes(entry),
    };
    struct log_span *open = last_span(spans_made(x, entry->gid));
    if (follows(&s, open) && open->seq == seq && open->term == s.term &&
        open->bytes < x->span_bytes) {
        open->last = s.last;
        open->bytes += s.bytes;
    } else {
        log_index_add_span(x, entry->gid, &s);
    }
}

void log_index_drop(struct log_index *x, uint64_t seq)
{
    for (size_t k = 0; k < x->n_groups; k++) {
        GArray *spans = x->groups[k].spans;
        guint n = LOWER_BOUND(i, spans->len, span_at(spans, i)->seq <= seq);
        if (n > 0)
            g_array_remove_range(spans, 0, n);
    }
}

void log_index_raise_floor(struct log_index *x, uint32_t gid, uint64_t index)
{
    struct log_group *g = group_of(x, gid);
    if (g)
        g->floor = MAX(g->floor, index);
}

/* --- questions -------------------------------------------------------------------------------- */

uint64_t log_index_floor(const struct log_index *x, uint32_t gid)
{
    const struct log_group *g = group_of(x, gid);
    return g ? g->floor : 0;
}

const struct log_span *log_group_in_segment(const struct log_group *g, uint64_t seq, size_t *ret_n)
{
    guint from = LOWER_BOUND(i, g->spans->len, span_at(g->spans, i)->seq < seq);
    guint to = LOWER_BOUND(i, g->spans->len, span_at(g->spans, i)->seq <= seq);
    *ret_n = to - from;
    return from < to ? span_at(g->spans, from) : NULL;
}

const struct log_span *log_index_from(const struct log_index *x, uint32_t gid, uint64_t index)
{
    const GArray *spans = spans_of(x, gid);
    guint at = spans ? LOWER_BOUND(i, spans->len, span_at(spans, i)->last < index) : 0;
    return spans && at < spans->len ? span_at(spans, at) : NULL;
}

uint64_t log_index_count(const struct log_index *x, uint32_t gid, uint64_t after, uint64_t upto,
                         uint64_t *ret_bytes)
{
    const struct log_span *end = log_index_from(x, gid, upto);
    *ret_bytes = 0;
    if (!end || end->first > upto || after >= upto)
        return 0;
    const struct log_span *s = log_index_from(x, gid, MAX(after + 1, end->chain));
    *ret_bytes = end->bytes_before + bytes_upto(end, upto) - s->bytes_before - bytes_upto(s, after);
    return upto - MAX(after, s->first - 1);
}

bool log_index_find(const struct log_index *x, const struct log_query *q, struct log_span *ret)
{
    const struct log_span *end = log_index_from(x, q->gid, q->upto);
    if (!end || end->first > q->upto || end->term != q->upto_term || q->after >= q->upto)
        return false;
    for (uint64_t after = q->after;;) {
        const struct log_span *s = log_index_from(x, q->gid, after + 1);
        if (s->first > after + 1 || s->chain != end->chain || after < log_index_floor(x, q->gid))
            return false;
        uint64_t term = after >= s->first ? s->term : s->prev_term;
        if (term == 0 && after > 0)
            return false;
        if (q->term_max == 0 || term <= q->term_max) {
            *ret = *s;
            ret->first = after + 1;
            ret->last = MIN(s->last, q->upto);
            ret->prev_term = term;
            return true;
        }
        after = MIN(after, s->first) - 1;
    }
}
