/* SPDX-License-Identifier: Apache-2.0 */
/*
 * revalidate.c - finds new data versions of open files that no operation asks about, for the kernel's page
 * cache (fs/fuse/kcache/revalidator.c).
 *
 * Inodes that are valid in the cache cost no request; the others are read in batches, group by group.
 */
#include "fs/data/data_impl.h"

#include "cluster/base/clock.h"
#include "fs/coherence.h"

#define READ_MS  400
#define ALONE_NS UINT64_C(10000000000)

struct round {
    struct volume *v;
    volume_revalidated_fn *done;
    void *ctx;
    bool by_shard;           /* the client may be wrong about the shards of a group (prefetch.c) */
    struct group_set silent; /* groups that timed out; skipped so that other files do not wait */
};

bool volume_get_data(struct volume *v, fs_ino ino, struct volume_data *ret)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    if (!vn)
        return false;
    pthread_mutex_lock(&vn->lock);
    *ret = (struct volume_data){.version = vn->last.data_version,
                                .size = vnode_size(vn, vn->last.size),
                                .written = vn->written_ns || vn->appended,
                                .changing = vn->claimed,
                                .marked = marks_has(volume_marks(v), ino)};
    pthread_mutex_unlock(&vn->lock);
    return true;
}

static unsigned group_of(const struct volume *v, const struct vnode *vn)
{
    return client_group(v->client, (uint16_t)ino_shard(vn->ino));
}

/* Files of one batch are read by one request. Group 0 stands for shards not located yet. */
static unsigned batch_of(const struct round *r, const struct vnode *vn)
{
    unsigned group = r->by_shard ? 0 : group_of(r->v, vn);
    return group ? SHARDS_MAX + group : ino_shard(vn->ino);
}

static int by_batch(const void *a, const void *b, void *round)
{
    const struct vnode *x = *(struct vnode *const *)a, *y = *(struct vnode *const *)b;
    unsigned p = batch_of(round, x), q = batch_of(round, y);
    return (p > q) - (p < q);
}

static void read_rows(struct round *r, struct vnode *const *files, unsigned n)
{
    struct volume *v = r->v;
    struct txn t CLEANUP(txn_finish) = {0};
    struct cache_ask asks[TXN_READS_MAX];
    unsigned group = group_of(v, files[0]);
    if (group_set_has(&r->silent, group))
        return;
    for (unsigned i = 0; i < n; i++) {
        asks[i] = cache_ask_inode(v->cache, files[i]->ino);
        txn_get(&t, KEY(key_inode(files[i]->ino)));
    }
    t.keep = true;
    if (volume_probe(v, &t, READ_MS) != 0) {
        group_set_add(&r->silent, group);
        v->data->revalidate_alone_ns = clock_boot_ns() + ALONE_NS;
        return;
    }
    for (unsigned i = 0; i < MIN(n, t.reply.n_reads); i++) {
        const struct kv_result *result = &t.reply.reads[i];
        struct inode row;
        if (!result->version || inode_decode(files[i]->ino, result->value, &row))
            continue;
        if (!v->read_only) /* a read-only volume must not see removed files (session.c) */
            cache_put_inode(v->cache, asks[i], t.promise, clock_boot_ns(), &row);
        vnode_learn(files[i], &row);
    }
}

static void read_batches(struct round *r, GPtrArray *vnodes)
{
    g_ptr_array_sort_with_data(vnodes, by_batch, r);
    struct vnode *const *files = (struct vnode *const *)vnodes->pdata;
    for (unsigned from = 0, n; from < vnodes->len; from += n) {
        unsigned batch = batch_of(r, files[from]);
        for (n = 1; n < TXN_READS_MAX && from + n < vnodes->len; n++)
            if (batch_of(r, files[from + n]) != batch)
                break;
        read_rows(r, files + from, n);
        for (unsigned i = 0; i < n; i++)
            r->done(r->ctx, files[from + i]->ino);
    }
}

void volume_revalidate(struct volume *v, const fs_ino *inos, size_t n, volume_revalidated_fn *done,
                       void *ctx)
{
    struct round r = {.v = v,
                      .done = done,
                      .ctx = ctx,
                      .by_shard = clock_boot_ns() < v->data->revalidate_alone_ns};
    GPtrArray *to_read = g_ptr_array_new_with_free_func((GDestroyNotify)vnode_put);
    for (size_t i = 0; i < n; i++) {
        struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, inos[i]);
        struct inode row;
        if (!vn)
            continue;
        pthread_mutex_lock(&vn->lock);
        bool lost = vn->lost && !vn->lock_lost, changing = vn->claimed;
        pthread_mutex_unlock(&vn->lock);
        if (lost)
            continue;
        /* A change by this mount reads the inode itself, and must not be mistaken for another's. */
        if (!changing &&
            cache_inode(v->cache, clock_boot_ns(), vn->ino, NULL, &row) != CACHED_VALID) {
            g_ptr_array_add(to_read, TAKE(vn));
            continue;
        }
        if (!changing)
            vnode_learn(vn, &row);
        done(ctx, vn->ino);
    }
    read_batches(&r, to_read);
    g_ptr_array_free(to_read, TRUE);
}
