/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The volumes of snapshots. Each has a cache of its own, because two snapshots may differ under one inode number and
 * data version. The caches share one limit, and those of the least recently used snapshots shrink first.
 */
#include "fs/snapshot_pool.h"

#include "fs/prefetch/prefetch.h"

struct pooled_volume {
    struct volume *v;
    unsigned refs;
    size_t bytes; /* its part of snapshot_pool.bytes */
    GList link;   /* in snapshot_pool.by_use */
};

struct snapshot_pool *snapshot_pool_create(struct volume *live)
{
    struct snapshot_pool *p = g_new0(struct snapshot_pool, 1);
    p->live = live;
    pthread_mutex_init(&p->lock, NULL);
    p->open = g_hash_table_new(g_int64_hash, g_int64_equal);
    return p;
}

static struct pooled_volume *add(struct volume *live, uint64_t number)
{
    struct snapshot_pool *p = live->snapshots;
    struct pooled_volume *e = g_new0(struct pooled_volume, 1);
    e->v = volume_new(
        &(struct volume_options){.client = live->client, .read_only = true, .immutable = true});
    e->v->snapshots = p;
    core_read_at(e->v, live, number);
    prefetcher_serve_snapshot(e->v->prefetcher, live->prefetcher);
    e->link.data = e;
    g_hash_table_insert(p->open, &e->v->snapshot, e);
    g_queue_push_head_link(&p->by_use, &e->link);
    p->idle++;
    return e;
}

static void close_idle(struct snapshot_pool *p, struct pooled_volume *e)
{
    ASSERT(e->refs == 0);
    g_hash_table_remove(p->open, &e->v->snapshot);
    g_queue_unlink(&p->by_use, &e->link);
    p->bytes -= e->bytes;
    p->idle--;
    volume_free(e->v);
    g_free(e);
}

void snapshot_pool_destroy(struct snapshot_pool *p)
{
    while (p->by_use.length)
        close_idle(p, g_queue_peek_head(&p->by_use));
    g_hash_table_destroy(p->open);
    pthread_mutex_destroy(&p->lock);
    g_free(p->catalog);
    g_free(p);
}

static void charge(struct snapshot_pool *p, struct pooled_volume *e)
{
    p->bytes -= e->bytes;
    e->bytes = cache_bytes(e->v->cache) + contents_bytes(e->v) + prefetcher_bytes(e->v->prefetcher);
    p->bytes += e->bytes;
}

/* Contents go first, but keep a quarter of the room, so that a long walk can still prefetch them. */
static void shrink(struct snapshot_pool *p, struct pooled_volume *e, size_t by)
{
    const size_t history = prefetcher_bytes(e->v->prefetcher), metadata = cache_bytes(e->v->cache);
    size_t room = e->bytes - MIN(by, e->bytes);
    if (history > room / 2)
        prefetcher_clear(e->v->prefetcher);
    else
        room -= history;
    contents_shrink(e->v, room - MIN(metadata, room / 4 * 3));
    const size_t contents = contents_bytes(e->v);
    cache_shrink(e->v->cache, room - MIN(contents, room));
    charge(p, e);
}

static bool is_over_limit(const struct snapshot_pool *p)
{
    return p->idle > SNAPSHOT_IDLE_MAX || p->bytes > SNAPSHOT_CACHE_BYTES;
}

static void enforce_limits(struct snapshot_pool *p)
{
    for (GList *l = p->by_use.tail; l && is_over_limit(p);) {
        struct pooled_volume *e = l->data;
        l = l->prev;
        if (e->refs == 0 && p->idle > SNAPSHOT_IDLE_MAX)
            close_idle(p, e);
        else if (e->bytes && p->bytes > SNAPSHOT_CACHE_BYTES)
            shrink(p, e, p->bytes - SNAPSHOT_CACHE_BYTES);
    }
}

void snapshot_pool_drop(struct snapshot_pool *p, uint64_t number)
{
    struct pooled_volume *e = g_hash_table_lookup(p->open, &number);
    if (!e)
        return;
    __atomic_store_n(&e->v->removed, true, __ATOMIC_RELAXED);
    shrink(p, e, SIZE_MAX);
}

void snapshot_pool_drop_removed(struct snapshot_pool *p, const struct snapshot_catalog *c)
{
    for (const GList *l = p->by_use.head; l; l = l->next) {
        const struct pooled_volume *e = l->data;
        if (snapshot_is_gone(c, e->v->snapshot))
            snapshot_pool_drop(p, e->v->snapshot);
    }
}

int volume_at(struct volume *v, uint64_t number, struct volume **ret)
{
    struct snapshot_pool *p = v->snapshots;
    if (number == 0)
        return -ESTALE;
    pthread_mutex_lock(&p->lock);
    struct pooled_volume *e = g_hash_table_lookup(p->open, &number);
    if (!e)
        e = add(p->live, number);
    bool removed = __atomic_load_n(&e->v->removed, __ATOMIC_RELAXED);
    if (!removed) {
        p->idle -= e->refs++ == 0;
        g_queue_unlink(&p->by_use, &e->link);
        g_queue_push_head_link(&p->by_use, &e->link);
        *ret = e->v;
    }
    pthread_mutex_unlock(&p->lock);
    return removed ? -ESTALE : 0;
}

void volume_release(struct volume *snapshot)
{
    if (!snapshot)
        return;
    struct snapshot_pool *p = snapshot->snapshots;
    pthread_mutex_lock(&p->lock);
    struct pooled_volume *e = g_hash_table_lookup(p->open, &snapshot->snapshot);
    ASSERT(e && e->refs > 0);
    p->idle += --e->refs == 0;
    charge(p, e);
    enforce_limits(p);
    pthread_mutex_unlock(&p->lock);
}

struct volume *volume_live(struct volume *v)
{
    return v->snapshots->live;
}

uint64_t volume_snapshot(const struct volume *v)
{
    return v->snapshot;
}
