/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/activity/search.h"

#include <limits.h>

#define NS_PER_S UINT64_C(1000000000)

static_assert(2 * SEARCH_LIMIT_MAX <= REMOVED_MATCHES_MAX, "both kinds fit an answer");

struct match {
    struct removed_match is; /* points to what follows */
    struct removed_name what;
    uint8_t text[];
};

struct removed_search {
    const struct msg_removed_find *q;
    uint64_t from, until;
    uint64_t first_entry; /* its time */
    GQueue exact, folded; /* struct match, oldest first */
    struct msg_removed_found found;
};

uint64_t seconds_before(uint64_t time, uint64_t seconds)
{
    return seconds > time / NS_PER_S ? 0 : time - seconds * NS_PER_S;
}

bool removed_find_is_valid(const struct msg_removed_find *q)
{
    return q->path.n > 0 && q->path.n < PATH_MAX && q->path.p[0] == '/' &&
           q->inodes.n <= q->path.n * sizeof(uint64_t) && q->limit <= SEARCH_LIMIT_MAX;
}

struct removed_search *removed_search_create(const struct msg_removed_find *q, uint64_t now,
                                             uint64_t keep_s)
{
    struct removed_search *s = g_new0(struct removed_search, 1);
    s->q = q;
    s->from = seconds_before(now, keep_s);
    s->until = q->older_s ? seconds_before(now, q->older_s) : UINT64_MAX;
    s->found.keep_s = keep_s;
    return s;
}

void removed_search_destroy(struct removed_search *s)
{
    g_queue_clear_full(&s->exact, g_free);
    g_queue_clear_full(&s->folded, g_free);
    g_free(s);
}

/* --- matching --------------------------------------------------------------------------------- */

/* The component of a path at this depth, from 0 on; empty if it has fewer. */
static struct bytes component(struct bytes path, size_t depth)
{
    for (size_t start = 1, end = 1; end <= path.n; end++) {
        if (end < path.n && path.p[end] != '/')
            continue;
        if (depth-- == 0)
            return bytes_of(path.p + start, end - start);
        start = end + 1;
    }
    return BYTES_NONE;
}

/* An empty name stands for any. */
static bool matches_by_inode(const struct msg_removed_find *q, uint64_t dir, struct bytes name)
{
    for (size_t i = 0; i < q->inodes.n / sizeof(uint64_t); i++) {
        if (get_le64(q->inodes.p + i * sizeof(uint64_t)) != dir)
            continue;
        const struct bytes next = component(q->path, i);
        return next.n ? name.n == 0 || bytes_eq(name, next) : q->below != 0;
    }
    return false;
}

/* Only the root is known to contain a path that begins with "?". */
static bool matches_below(const struct msg_removed_find *q, struct bytes path)
{
    return q->below && (q->path.n == 1 || path_is_within(path, q->path));
}

static bool name_matches(const struct msg_removed_find *q, uint64_t dir, struct bytes path)
{
    return path_is_within(q->path, path) || matches_below(q, path) ||
           matches_by_inode(q, dir, path_last_name(path));
}

static bool record_matches(const struct msg_removed_find *q, const struct removed_name *r)
{
    if (r->kind == REMOVED_FOLDED)
        return (q->path.n > r->path.n && path_is_within(q->path, r->path)) ||
               matches_below(q, r->path) || matches_by_inode(q, r->dir, BYTES_NONE);
    return name_matches(q, r->dir, r->path) || (r->to.n && name_matches(q, r->to_dir, r->to));
}

/* --- the answer ------------------------------------------------------------------------------- */

static struct match *match_create(const struct msg_removed_entry *e, const struct removed_name *r)
{
    struct match *m = g_malloc(sizeof(*m) + e->name.n + e->from.n + removed_name_size(r));
    m->is = (struct removed_match){.reporter = e->reporter,
                                   .name = e->name,
                                   .from = e->from,
                                   .guest = e->guest,
                                   .n_what = 1,
                                   .what = &m->what};
    m->what = *r;
    uint8_t *at = bytes_relocate(&m->is.name, m->text);
    removed_name_relocate(&m->what, bytes_relocate(&m->is.from, at));
    return m;
}

void removed_search_add(void *ctx, const struct msg_removed_entry *e)
{
    struct removed_search *s = ctx;

    if (!s->first_entry)
        s->first_entry = e->time;
    if (e->time >= s->from)
        s->found.dropped += e->dropped;
    for (uint32_t i = 0; i < e->n_removed; i++) {
        const struct removed_name *r = &e->removed[i];
        if (r->time < s->from)
            continue;
        if (!s->found.since || r->time < s->found.since)
            s->found.since = r->time;
        if (r->time > s->until || !record_matches(s->q, r))
            continue;
        GQueue *queue = r->kind == REMOVED_FOLDED ? &s->folded : &s->exact;
        g_queue_push_tail(queue, match_create(e, r));
        if (queue->length > s->q->limit) {
            g_free(g_queue_pop_head(queue));
            s->found.more = true;
        }
    }
}

static void append_matches(const GQueue *queue, struct msg_removed_found *m)
{
    for (const GList *l = queue->head; l; l = l->next)
        m->all[m->n_all++] = ((const struct match *)l->data)->is;
}

void removed_search_answer(const struct removed_search *s, struct ring_state ring, struct enc *ret)
{
    struct msg_removed_found m = s->found;

    m.full = ring.full && s->first_entry > s->from;
    if (m.full)
        m.since = s->first_entry;
    m.damaged = ring.damaged;
    m.dropped += ring.dropped;
    m.all = g_new(struct removed_match, s->exact.length + s->folded.length);
    append_matches(&s->exact, &m);
    append_matches(&s->folded, &m);
    enc_removed_found(ret, &m);
    g_free(m.all);
}
