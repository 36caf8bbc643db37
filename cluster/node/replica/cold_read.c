/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/cold_read.h"

#include "cluster/node/part.h"
#include "cluster/node/replica/table.h"

#define BULK_BYTES KIB(256)
/* Half of the reader threads. With more of them busy, a cached read might queue behind a slow disk,
 * or a small read behind large ones. */
#define BULK_JOBS_MAX 16

struct cold_read {
    struct group *group;
    struct prefetch prefetch;
    struct parked *parked;
    bool has_read_point;
    struct raft_read read;
};

static void cold_read_destroy(void *cold_read)
{
    struct cold_read *w = cold_read;
    if (!w)
        return;
    prefetch_clear(&w->prefetch);
    g_free(w);
}

static void serve_again(struct prefetch *p)
{
    struct cold_read *w = container_of(p, struct cold_read, prefetch);
    struct group *g = w->group;
    const struct raft_read read = w->read;
    if (g->node->ending)
        return;
    cold_read_destroy(g->stages->cold_read);
    g->stages->cold_read = w;
    if (w->has_read_point)
        g->node->on_read(g, stage_unpark(TAKE(w->parked)), &read);
    else
        stage_resume(TAKE(w->parked));
    cold_read_destroy(TAKE(g->stages->cold_read)); /* unless it was parked again */
    group_touch(g);
}

struct prefetch *cold_read_prefetch(struct group *g)
{
    if (!g->stages->cold_read) {
        struct cold_read *w = g->stages->cold_read = g_new0(struct cold_read, 1);
        w->group = g;
        w->prefetch = (struct prefetch){.by = &g->node->prefetcher, .ready = serve_again};
    }
    g->stages->cold_read->prefetch.bulk = false;
    return &g->stages->cold_read->prefetch;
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

/* False: there is no room for it. */
static bool park(struct group *g, const struct write_request *request, const struct raft_read *read)
{
    struct cold_read *w = TAKE(g->stages->cold_read);
    if (g->node->prefetcher.n_running < COLD_READS_MAX)
        w->parked = stage_park(g, request, STAGE_DISK_READ);
    if (!w->parked) {
        cold_read_destroy(w);
        return false;
    }
    w->parked->on_cancel = cold_read_destroy;
    w->parked->record = w;
    w->has_read_point = read != NULL;
    if (read)
        w->read = *read;
    prefetch_start(&w->prefetch, false);
    return true;
}

void cold_read_park(struct group *g, struct request *r, const struct raft_read *read)
{
    if (!park(g, &(struct write_request){.request = r}, read))
        request_fail(r, -ERR_BUSY, 0, NULL);
}

int cold_read_park_frame(struct group *g, struct conn *c, uint64_t id, unsigned type,
                         struct bytes body)
{
    const struct write_request frame = {.conn = c, .id = id, .type = type, .body = body};
    return park(g, &frame, NULL) ? 0 : -ERR_BUSY;
}

int cold_read_park_write(struct group *g, const struct write_request *w)
{
    return park(g, w, NULL) ? STAGE_TAKEN : -ERR_BUSY;
}

static void cold_reads_destroy(struct group *g)
{
    stage_cancel_all(g, STAGE_DISK_READ, 0);
    cold_read_destroy(g->stages->cold_read);
}

static void cold_reads_fail(struct group *g, int err)
{
    stage_cancel_all(g, STAGE_DISK_READ, err);
}

const struct replica_part cold_read_part = {.destroy = cold_reads_destroy, .fail = cold_reads_fail};
