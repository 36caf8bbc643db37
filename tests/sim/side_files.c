/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/side_files.h"
#include "cluster/node/impl.h"
#include "cluster/store/wal/format.h"
#include "cluster/store/wal/wal_private.h"
#include "tests/lib/files_mem.h"
#include "tests/sim/disk.h"

#define LOG_DIR "/d/wal"

void side_files_draw(struct sim *s)
{
    struct profile *p = &s->profile;
    struct rng r;
    rng_seed(&r, s->options.seed ^ WAL_SIDE_ID_BIT);
    if ((p->big_values == 0 && !(s->features & SIM_SEED_SNAPSHOTS)) || rng_below(&r, 2))
        return;
    p->write_once_bytes = KIB(16);
    if (p->big_values > 0) /* most of them shall be large enough */
        p->big_values = MAX(p->big_values, KIB(48));
    if (p->snap_chunk > 0) { /* or sending them would outlast the run */
        p->snap_tick = MAX(p->snap_tick, KIB(5));
        p->snap_chunk = MAX(p->snap_chunk, KIB(5));
    }
    /* A side file is as large as a segment, and most shall have room for several entries. */
    if (rng_below(&r, 4) > 0)
        p->segment_bytes = MAX(p->segment_bytes, p->big_values > KIB(64) ? MIB(1) : KIB(128));
    trace_line(s, "large entries are written once");
}

void side_files_count(struct sim_node *sn)
{
    struct sim_counters *c = &sn->sim->counters;
    struct node_counters *from = &sn->node->counters;
    c->entries_split += from->entries_split;
    c->log_waits_expired += from->log_waits_expired;
    from->entries_split = from->log_waits_expired = 0;
}

void side_files_share_names(struct sim_node *sn)
{
    struct store_files *fs = store_mem_disk_files(sn->mem);
    GHashTableIter it;
    gpointer path, value;
    if (sn->sim->profile.write_once_bytes == 0)
        return;
    ASSERT(fs->remove_dir(fs, LOG_DIR) == 0 && fs->make_dir(fs, LOG_DIR) == 0);
    g_hash_table_iter_init(&it, sn->disk->names);
    while (g_hash_table_iter_next(&it, &path, &value)) {
        const struct inode *i = value;
        if (i->is_side_file)
            files_mem_link_inode(fs, i->disk, path);
    }
}

bool side_files_is_linked(struct sim_node *sn, const char *path)
{
    struct store_files *fs = store_mem_disk_files(sn->mem);
    return fs->has_other_links(fs, path);
}

int side_files_read_disk(struct sim_node *sn, const struct inode *i, void *p, size_t n,
                         uint64_t off)
{
    if (off >= i->uncached)
        return 0;
    const int err = inode_mem_read(i->disk, p, MIN(n, i->uncached - off), off);
    /* A store may punch a file that the log has removed, and a power loss may undo the removal. */
    sn->log_was_damaged |= i->disk->was_damaged || i->disk->holes > 0;
    sn->sim->counters.bad_pages_in_logs += err < 0 || memcmp(p, i->cache->data + off, n) != 0;
    return err;
}

const struct side_file *side_files_find(struct sim_node *sn, const struct store_file *inode)
{
    for (const GList *l = sn->node->wal->sides.used.head; l && inode; l = l->next) {
        const struct side_file *f = l->data;
        g_autofree char *path = side_path(LOG_DIR, f->id, f->archived);
        if (files_mem_find(store_mem_disk_files(sn->mem), path) == inode)
            return f;
    }
    return NULL;
}

bool side_files_start_may_need(struct sim_node *sn, const struct store_file *inode)
{
    const struct wal *w = sn->node->wal;
    /* Until its first batch is durable, the log may know things only from the page cache. */
    if (w->sides.durable == 0)
        return sn->sim->profile.write_once_bytes > 0;
    const struct side_file *f = side_files_find(sn, inode);
    return f && f->freed_in == 0;
}
