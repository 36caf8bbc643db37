/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An orphan in the queue is *foreign* if another mount may give it a name: a scan has found it, or it was made here without
 * a name and handed over. A mount that has answered "unused" can then open it, and it may be unlinked again before the
 * question ends. So the answers count only if its orphan key has the same version afterwards as before.
 */
#include "fs/orphan/reclaim.h"

#include "cluster/base/search.h"

#define VERSION_UNKNOWN UINT64_MAX

struct foreign_orphan {
    fs_ino ino;
    uint64_t version; /* of its orphan key, as read before the question under way */
};

/* With volume.lock held. */
static void set_version(struct volume *v, fs_ino ino, uint64_t version)
{
    const struct foreign_orphan o = {ino, version};
    g_hash_table_add(v->orphan->foreign, g_memdup2(&o, sizeof(o)));
}

void orphan_may_be_linked_elsewhere(struct volume *v, fs_ino ino)
{
    pthread_mutex_lock(&v->lock);
    if (g_hash_table_contains(v->orphans.inos, &ino))
        set_version(v, ino, VERSION_UNKNOWN);
    pthread_mutex_unlock(&v->lock);
}

void foreign_add(struct volume *v, fs_ino ino, uint64_t version)
{
    pthread_mutex_lock(&v->lock);
    if (!g_hash_table_contains(v->orphans.inos, &ino))
        set_version(v, ino, version);
    pthread_mutex_unlock(&v->lock);
    orphan_add(v, ino);
}

static gboolean has_left(void *ino, void *value UNUSED, void *queue)
{
    return !g_hash_table_contains(queue, ino);
}

/* A pass over a long queue stalls the mount, so it must remove at least half. An entry that stays does no harm: if its
 * inode is queued again, the version is compared once more. */
void foreign_trim(struct volume *v)
{
    if (g_hash_table_size(v->orphan->foreign) > 2 * g_hash_table_size(v->orphans.inos))
        g_hash_table_foreach_remove(v->orphan->foreign, has_left, v->orphans.inos);
}

/* With volume.lock held. One that has changed is asked about again. */
static bool is_unchanged(struct keeper *k, fs_ino ino, uint64_t version)
{
    struct volume *v = k->v;
    struct foreign_orphan *o = g_hash_table_lookup(v->orphan->foreign, &ino);
    if (o->version == version)
        return true;
    o->version = version;
    v->orphans.released = true;
    return false;
}

/* Appends to k->asked those of these orphans, of one shard, that are unchanged. */
static void check_shard(struct keeper *k, const fs_ino *inos, unsigned n)
{
    struct txn t CLEANUP(txn_finish) = {0};
    for (unsigned i = 0; i < n; i++)
        txn_get_part(&t, KEY(key_orphan(inos[i])), 0, 1);
    if (keeper_read(k, ino_shard(*inos), &t) || t.reply.n_reads != n)
        return;
    for (unsigned i = 0; i < n; i++) {
        const uint64_t version = t.reply.reads[i].version;
        pthread_mutex_lock(&k->v->lock);
        if (version == 0) /* it has a name, or is reclaimed */
            k->seen -= g_hash_table_remove(k->v->orphans.inos, &inos[i]) ? 1 : 0;
        else if (is_unchanged(k, inos[i], version))
            g_array_append_val(k->asked, inos[i]);
        pthread_mutex_unlock(&k->v->lock);
    }
}

void foreign_drop_changed(struct keeper *k)
{
    g_autoptr(GArray) asked = g_array_copy(k->asked);
    g_autoptr(GArray) foreign = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    g_array_set_size(k->asked, 0);
    pthread_mutex_lock(&k->v->lock);
    for (guint i = 0; i < asked->len; i++) {
        const fs_ino *ino = &g_array_index(asked, fs_ino, i);
        g_array_append_vals(g_hash_table_contains(k->v->orphan->foreign, ino) ? foreign : k->asked,
                            ino, 1);
    }
    pthread_mutex_unlock(&k->v->lock);
    g_array_sort(foreign, compare_u64);
    for (unsigned i = 0, n; i < foreign->len; i += n) {
        const fs_ino *first = &g_array_index(foreign, fs_ino, i);
        n = 1;
        while (i + n < foreign->len && n < TXN_READS_MAX &&
               ino_shard(first[n]) == ino_shard(*first))
            n++;
        check_shard(k, first, n);
        keeper_answer(k);
    }
}
