/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/balance/shard_sizes.h"

#include "cluster/kv/layout.h"
#include "cluster/node/part.h"

#define MEASURE_TICKS TICKS(5000)
/* The index is measured in blocks, and without what is not flushed, so no shard counts as empty. */
#define INDEX_MIN KIB(2)
/* A body in a blob file is about so many times as large as its index entry. */
#define BLOB_WEIGHT 2048

struct index_size {
    uint64_t rows, bodies;
};

struct shard_sizes {
    struct store_job job;
    struct store *store; /* not NULL while the job runs, which owns `next` */
    unsigned n;
    struct index_size *known, *next; /* by shard; either may be NULL */
    uint64_t measured_at;            /* tick */
    raft_index flushed;              /* then */
};

static void measure(struct store_job *j)
{
    struct shard_sizes *s = container_of(j, struct shard_sizes, job);
    CLEANUP(arena_finish) struct arena a = {0};
    for (unsigned shard = 0; shard < s->n; shard++) {
        struct bytes rows, bodies, end;
        layout_shard_bounds(&a, shard, TABLE_DATA, &rows);
        layout_shard_bounds(&a, shard, TABLE_BODY, &bodies);
        layout_shard_bounds(&a, shard, TABLE_SHARED, &end);
        s->next[shard].rows = s->store->ops->approximate_range(s->store, rows, bodies);
        s->next[shard].bodies = s->store->ops->approximate_range(s->store, bodies, end);
    }
}

static void measured(struct store_job *j)
{
    struct shard_sizes *s = container_of(j, struct shard_sizes, job);
    s->store = NULL;
    g_free(s->known);
    s->known = TAKE(s->next);
}

static void measure_if_due(struct group *g)
{
    struct shard_sizes *s = g->shard_sizes;
    struct node *n = g->node;
    if (s->store ||
        (s->known && (s->flushed == g->flushed || n->now - s->measured_at < MEASURE_TICKS)))
        return;
    s->job = (struct store_job){.work = measure, .done = measured};
    s->store = g->store;
    s->n = n->config.shards;
    s->next = g_new0(struct index_size, s->n);
    s->measured_at = n->now;
    s->flushed = g->flushed;
    n->env.stores->submit_read(n->env.stores, &s->job, false);
}

struct weights {
    double tables, pages;
};

/* Until the next compaction, the tables count a shard that has left as live. The page files do not. */
static struct weights weights_of(const struct group *g, unsigned shard)
{
    const struct index_size *size = &g->shard_sizes->known[shard];
    const bool served = shard_served(kv_shard(g->kv, shard));
    const uint64_t bodies = size->bodies * (g->store->tables->lacks_blobs ? 1 : BLOB_WEIGHT);
    return (struct weights){.tables = (double)(size->rows + bodies + (served ? INDEX_MIN : 0)),
                            .pages = served ? (double)(size->bodies + INDEX_MIN) : 0};
}

void shard_sizes_report(struct group *g, struct msg_disk_report *m)
{
    if (!g->shard_sizes)
        g->shard_sizes = g_new0(struct shard_sizes, 1);
    measure_if_due(g);
    const unsigned n = g->shard_sizes->known ? g->shard_sizes->n : 0;
    const uint64_t tables = g->store->tables->ops->approximate_bytes(g->store->tables);
    const uint64_t all = g->store->ops->approximate_bytes(g->store), pages = all - MIN(all, tables);
    struct weights sum = {0};
    for (unsigned shard = 0; shard < n; shard++) {
        const struct weights w = weights_of(g, shard);
        sum.tables += w.tables;
        sum.pages += w.pages;
    }
    for (unsigned shard = 0; shard < n && m->n_shards < SHARDS_MAX; shard++) {
        if (!shard_served(kv_shard(g->kv, shard)))
            continue;
        const struct weights w = weights_of(g, shard);
        const double bytes =
            (double)tables * w.tables / sum.tables + (double)pages * w.pages / sum.pages;
        m->shards[m->n_shards++] = (struct shard_size){(uint16_t)shard, g->gid, (uint64_t)bytes};
    }
}

static void shard_sizes_forget(struct group *g)
{
    struct shard_sizes *s = TAKE(g->shard_sizes);
    if (!s)
        return;
    if (s->store)
        g->node->env.stores->forget_read(g->node->env.stores, &s->job);
    g_free(s->known);
    g_free(s->next);
    g_free(s);
}

const struct replica_part shard_sizes_part = {
    .destroy = shard_sizes_forget,
    .store_closing = shard_sizes_forget,
};
