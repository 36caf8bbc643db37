/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/store/wal/wal_model.h"

#include <inttypes.h>
#include <stdio.h>
#include "cluster/store/wal/archive.h"

void model_init(struct model *m)
{
    *m = (struct model){0};
    for (unsigned i = 0; i < MODEL_GROUPS; i++) {
        m->groups[i].terms = g_array_new(FALSE, FALSE, sizeof(uint64_t));
        m->groups[i].old = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    }
}

void model_finish(struct model *m)
{
    for (unsigned i = 0; i < MODEL_GROUPS; i++) {
        g_array_free(m->groups[i].terms, TRUE);
        g_array_free(m->groups[i].old, TRUE);
    }
}

static void copy_terms(GArray *to, const GArray *from)
{
    g_array_set_size(to, 0);
    g_array_append_vals(to, from->data, from->len);
}

void model_copy(struct model *to, const struct model *from)
{
    for (unsigned i = 0; i < MODEL_GROUPS; i++) {
        GArray *terms = to->groups[i].terms, *old = to->groups[i].old;
        to->groups[i] = from->groups[i];
        to->groups[i].terms = terms;
        to->groups[i].old = old;
        copy_terms(terms, from->groups[i].terms);
        copy_terms(old, from->groups[i].old);
    }
}

uint64_t model_last(const struct model *m, uint32_t gid)
{
    return m->groups[gid].start + m->groups[gid].terms->len;
}

/* Ranges may touch each other and either end. Returns the entry's length. */
static uint64_t draw_ranges(struct rng *r, struct wal_entry *e, struct wal_range *ranges)
{
    uint64_t at = 0;
    e->ranges = ranges;
    e->n_ranges = (unsigned)rng_between(r, 1, MODEL_RANGES);
    for (unsigned i = 0; i < e->n_ranges; i++) {
        at += rng_below(r, 3) * rng_below(r, 50);
        ranges[i] = (struct wal_range){(uint32_t)at, rng_below(r, 8) == 0 ? 2 : 1};
        at += (uint64_t)ranges[i].pages * WAL_PAGE;
    }
    return at + rng_below(r, 3) * rng_below(r, 50);
}

struct wal_entry model_entry(uint32_t gid, uint64_t index, uint64_t term, struct wal_range *ranges)
{
    struct wal_entry e = {term, index, index * 10, (uint8_t)(index % 3 + 1)};
    struct rng r;
    rng_seed(&r, gid * 1000003 + index * 1009 + term);
    const bool paged = term >= MODEL_PAGED_TERM;
    uint64_t n = !paged && rng_below(&r, 12) == 0 ? rng_below(&r, 9000) : rng_below(&r, 200);
    if (paged && (term == MODEL_PAGED_TERM || rng_below(&r, 6) == 0))
        n = draw_ranges(&r, &e, ranges);
    e.data = n > 0 ? buf_alloc(n) : NULL;
    for (size_t i = 0; i < n; i++)
        e.data->data[i] = (uint8_t)rng_next(&r);
    return e;
}

bool model_is_placed(const struct wal_placement *p, struct bytes file)
{
    struct wal_range ranges[MODEL_RANGES];
    const struct wal_entry e = model_entry(p->gid, p->index, p->term, ranges);
    size_t at = (size_t)p->page * WAL_PAGE;
    bool same = e.n_ranges > 0;
    for (unsigned i = 0; same && i < e.n_ranges; i++) {
        const size_t n = (size_t)ranges[i].pages * WAL_PAGE;
        same = at + n <= file.n && memcmp(file.p + at, e.data->data + ranges[i].off, n) == 0;
        at += n;
    }
    buf_unref(e.data);
    return same;
}

static void log_entry(struct wal *w, uint32_t gid, uint64_t index, uint64_t term)
{
    struct wal_range ranges[MODEL_RANGES];
    const struct wal_entry e = model_entry(gid, index, term, ranges);
    wal_append(w, gid, &e, 1);
    buf_unref(e.data);
}

void model_append(struct model *m, struct wal *w, uint32_t gid, uint64_t term, unsigned n)
{
    struct model_group *g = &m->groups[gid];
    g->known = true;
    for (unsigned i = 0; i < n; i++) {
        log_entry(w, gid, model_last(m, gid) + 1, term);
        g_array_append_val(g->terms, term);
    }
}

/* Older entries stay possible: if a crash loses this nothing tells, but that they are still there. */
void model_log_again(struct model *m, struct wal *w, uint32_t gid)
{
    struct model_group *g = &m->groups[gid];
    g->known = true;
    wal_join(w);
    wal_start(w, gid, g->start, g->start_term, g->start * 10, true);
    for (guint i = 0; i < g->terms->len; i++)
        log_entry(w, gid, g->start + 1 + i, g_array_index(g->terms, uint64_t, i));
    wal_joined(w);
}

void model_hard(struct model *m, struct wal *w, uint32_t gid, uint64_t term, uint32_t vote)
{
    m->groups[gid].known = true;
    m->groups[gid].term = term;
    m->groups[gid].vote = vote;
    wal_hard(w, gid, term, vote);
}

void model_truncate(struct model *m, struct wal *w, uint32_t gid, uint64_t from)
{
    g_array_set_size(m->groups[gid].terms, (guint)(from - m->groups[gid].start - 1));
    wal_truncate(w, gid, from);
}

static void start(struct model *m, struct wal *w, uint32_t gid, uint64_t index, uint64_t term,
                  bool reset)
{
    struct model_group *g = &m->groups[gid];
    wal_start(w, gid, index, term, index * 10, reset);
    if (!reset && g->known && index <= g->start)
        return;
    g->known = true;
    guint n = (guint)MIN(index > g->start ? index - g->start : 0, g->terms->len);
    bool follows = !reset && n > 0 && g_array_index(g->terms, uint64_t, n - 1) == term;
    if (!follows)
        g_array_set_size(g->old, 0);
    else
        g_array_append_vals(g->old, g->terms->data, n);
    if (reset)
        g_array_set_size(g->terms, 0);
    else if (n > 0)
        g_array_remove_range(g->terms, 0, n);
    g->start = index;
    g->start_term = term;
}

void model_start(struct model *m, struct wal *w, uint32_t gid, uint64_t index, bool reset)
{
    start(m, w, gid, index, 7, reset);
}

void model_flushed(struct model *m, struct wal *w, uint32_t gid, uint64_t index)
{
    const struct model_group *g = &m->groups[gid];
    if (index > g->start)
        start(m, w, gid, index, g_array_index(g->terms, uint64_t, index - g->start - 1), false);
}

void model_random(struct model *m, struct wal *w, struct rng *rng)
{
    uint32_t gid = (uint32_t)rng_below(rng, MODEL_GROUPS);
    struct model_group *g = &m->groups[gid];
    uint64_t last = model_last(m, gid);
    if (!g->known) { /* no entry has term 0 */
        model_hard(m, w, gid, m->paged ? MODEL_PAGED_TERM + 1 : 1, 0);
        return;
    }
    switch (rng_below(rng, 12)) {
    case 0:
        model_hard(m, w, gid, g->term + 1, (uint32_t)rng_below(rng, 4));
        break;
    case 1:
        if (g->terms->len > 0)
            model_truncate(m, w, gid, rng_between(rng, g->start + 1, last + 1));
        break;
    case 2:
    case 3:
        model_flushed(m, w, gid, rng_between(rng, g->start, last));
        break;
    case 4:
        if (rng_below(rng, 4) == 0)
            model_start(m, w, gid, rng_between(rng, g->start, last + 5), true);
        else if (rng_below(rng, 4) == 0)
            model_log_again(m, w, gid);
        break;
    default:
        model_append(m, w, gid, g->term, (unsigned)rng_between(rng, 1, 5));
    }
}

static bool entry_is(uint32_t gid, const struct wal_entry *e, uint64_t index, uint64_t term)
{
    struct wal_range ranges[MODEL_RANGES];
    struct buf *want = model_entry(gid, index, term, ranges).data;
    bool same = e->n_ranges == 0 && e->index == index && e->term == term &&
                e->time_ns == index * 10 && e->type == index % 3 + 1 &&
                bytes_eq(buf_bytes(e->data), buf_bytes(want));
    buf_unref(want);
    return same;
}

static const struct wal_group *group_of(const struct wal_recovery *r, uint32_t gid)
{
    for (size_t i = 0; i < r->n_groups; i++)
        if (r->groups[i].gid == gid)
            return &r->groups[i];
    return NULL;
}

static uint64_t term_of(const struct model_group *g, uint64_t index)
{
    if (index > g->start)
        return g_array_index(g->terms, uint64_t, index - g->start - 1);
    return index == g->start
               ? g->start_term
               : g_array_index(g->old, uint64_t, g->old->len - 1 - (g->start - index));
}

static int read_span(const struct model_group *g, struct archive *a, uint32_t gid,
                     const struct log_span *span)
{
    struct span_read r;
    int err = archive_read_begin(a, gid, span, &r);
    if (err < 0)
        return err;
    err = span_read_run(&r);
    archive_read_end(a, &r);
    /* A reset to an entry that the log has keeps those before it, which the model has forgotten. */
    for (guint i = 0; err == 0 && i < r.entries->len; i++) {
        uint64_t index = span->first + i;
        uint64_t term = g->start - index < g->old->len ? term_of(g, index) : span->term;
        ASSERT(entry_is(gid, &g_array_index(r.entries, struct wal_entry, i), index, term));
    }
    if (g->start - (span->first - 1) < g->old->len)
        ASSERT(span->prev_term == term_of(g, span->first - 1));
    span_read_finish(&r);
    return err;
}

int model_read_back(const struct model *m, struct wal *w, uint32_t gid, uint64_t after)
{
    const struct model_group *g = &m->groups[gid];
    struct log_query q = {gid, after, 0, g->start, g->start_term};
    while (q.after < q.upto) {
        struct log_span span;
        if (!log_index_find(archive_index(wal_archive(w)), &q, &span))
            return -ERR_NOT_FOUND;
        ASSERT(span.first == q.after + 1);
        int err = read_span(g, wal_archive(w), gid, &span);
        if (err < 0)
            return err;
        q.after = span.last;
    }
    return 0;
}

static bool group_is(const struct model_group *g, uint32_t gid, const struct wal_group *w,
                     char *why, size_t n)
{
    if (!g->known || !w) {
        snprintf(why, n, "group %u: known %d, found %d", gid, g->known, w != NULL);
        return g->known == (w != NULL);
    }
    snprintf(why, n,
             "group %u: term %" PRIu64 "/%" PRIu64 " vote %u/%u start %" PRIu64 "/%" PRIu64
             " entries %u/%zu damaged %d (want/found)",
             gid, g->term, w->term, g->vote, w->vote, g->start, w->start_index, g->terms->len,
             w->n_entries, w->damaged);
    uint64_t older = g->start - w->start_index, first = w->start_index + 1;
    if (g->term != w->term || g->vote != w->vote || older > (g->old->len ? g->old->len - 1 : 0) ||
        term_of(g, w->start_index) != w->start_term || g->terms->len + older != w->n_entries ||
        w->damaged)
        return false;
    for (guint i = 0; i < w->n_entries; i++)
        if (!entry_is(gid, &w->entries[i], first + i, term_of(g, first + i))) {
            snprintf(why, n, "group %u: entry %" PRIu64 " differs", gid, first + i);
            return false;
        }
    return true;
}

bool model_is(const struct model *m, const struct wal_recovery *r, char *ret_why, size_t n)
{
    for (uint32_t gid = 0; gid < MODEL_GROUPS; gid++)
        if (!group_is(&m->groups[gid], gid, group_of(r, gid), ret_why, n))
            return false;
    return true;
}
