/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/cold_read.h"

#include "cluster/node/link/request.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/table.h"

#define BULK_BYTES KIB(256)
/* Half of the reader threads. With more of them busy, a cached read might queue behind a slow disk,
 * or a small read behind large ones. */
#define BULK_JOBS_MAX 16

struct cold_read {
    struct group *group;
    struct prefetch prefetch;
    struct request *request; /* while it is parked */
    bool has_read_point;
    struct raft_read read;
    GList link; /* in cold_reads.parked */
};

struct cold_reads {
    struct cold_read *serving; /* of the request that is being served, or the next; or NULL */
    GQueue parked;
};

static void cold_read_destroy(struct cold_read *w)
{
    if (!w)
        return;
    prefetch_clear(&w->prefetch);
    g_free(w);
}

static struct request *unpark(struct cold_read *w)
{
    g_queue_unlink(&w->group->stages->cold_reads->parked, &w->link);
    return TAKE(w->request);
}

/* Destroys the cold read, and returns the request that was parked in it. */
static struct request *give_up(struct cold_read *w)
{
    struct request *r = unpark(w);
    cold_read_destroy(w);
    return r;
}

static void serve_again(struct prefetch *p)
{
    struct cold_read *w = container_of(p, struct cold_read, prefetch);
    struct group *g = w->group;
    struct cold_reads *all = g->stages->cold_reads;
    const struct raft_read read = w->read;
    if (g->node->ending)
        return;
    struct request *r = unpark(w);
    cold_read_destroy(all->serving);
    all->serving = w;
    if (w->has_read_point)
        g->node->on_read(g, r, &read);
    else
        request_serve(r);
    cold_read_destroy(TAKE(all->serving)); /* unless it was parked again */
    group_touch(g);
}

struct prefetch *cold_read_prefetch(struct group *g)
{
    struct cold_reads *all = g->stages->cold_reads;
    if (!all->serving) {
        struct cold_read *w = all->serving = g_new0(struct cold_read, 1);
        w->group = g;
        w->prefetch = (struct prefetch){.by = &g->node->prefetcher, .ready = serve_again};
        w->link.data = w;
    }
    all->serving->prefetch.bulk = false;
    return &all->serving->prefetch;
}

struct prefetch *cold_read_prefetch_for(struct group *g, struct request *r, const struct msg_txn *t)
{
    struct prefetch *p = cold_read_prefetch(g);
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < t->n_reads; i++)
        if (t->reads[i].op == KV_GET)
            bytes += MIN(t->reads[i].len, VALUE_MAX);
    /* A read that has waited for a lock, a read point or the disk must not lose its turn again. */
    p->bulk = bytes >= BULK_BYTES && !r->tried && p->by->n_running < BULK_JOBS_MAX;
    r->tried = true;
    return p;
}

/* `r` may be NULL: there was no room for it. False: it is not parked. */
static bool park(struct group *g, struct request *r, const struct raft_read *read)
{
    struct cold_read *w = TAKE(g->stages->cold_reads->serving);
    if (!r || g->node->prefetcher.n_running >= COLD_READS_MAX) {
        cold_read_destroy(w);
        return false;
    }
    r->gid = g->gid;
    w->request = r;
    w->has_read_point = read != NULL;
    if (read)
        w->read = *read;
    g_queue_push_tail_link(&g->stages->cold_reads->parked, &w->link);
    prefetch_start(&w->prefetch, false);
    return true;
}

void cold_read_park(struct group *g, struct request *r, const struct raft_read *read)
{
    if (!park(g, r, read))
        request_fail(r, -ERR_BUSY, 0, NULL);
}

int cold_read_park_frame(struct group *g, struct conn *c, uint64_t id, unsigned type,
                         struct bytes body)
{
    struct request *r = request_create(g->node, c, id, type, body);
    if (park(g, r, NULL))
        return 0;
    request_destroy(r);
    return -ERR_BUSY;
}

/* --- the life of the part --------------------------------------------------------------------- */

static void cold_reads_create(struct group *g)
{
    g->stages->cold_reads = g_new0(struct cold_reads, 1);
}

static void cold_reads_destroy(struct group *g)
{
    struct cold_read *w;
    while ((w = g_queue_peek_head(&g->stages->cold_reads->parked)) != NULL)
        request_destroy(give_up(w));
    cold_read_destroy(g->stages->cold_reads->serving);
    g_free(g->stages->cold_reads);
}

static void cold_reads_fail(struct group *g, int err)
{
    struct cold_read *w;
    while ((w = g_queue_peek_head(&g->stages->cold_reads->parked)) != NULL)
        request_fail(give_up(w), err, group_hint(g), NULL);
}

static void cold_reads_conn_gone(struct group *g, uint64_t token)
{
    for (GList *l = g->stages->cold_reads->parked.head, *next; l; l = next) {
        struct cold_read *w = l->data;
        next = l->next;
        if (w->request->token == token)
            request_destroy(give_up(w));
    }
}

const struct replica_part cold_read_part = {
    .create = cold_reads_create,
    .destroy = cold_reads_destroy,
    .fail = cold_reads_fail,
    .conn_gone = cold_reads_conn_gone,
};
