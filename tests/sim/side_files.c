/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/side_files.h"
#include "cluster/node/impl.h"
#include "cluster/store/wal/format.h"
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

void side_twin_create(struct sim_node *sn, const char *path, struct inode *i)
{
    if (!g_str_has_suffix(path, WAL_SIDE_SUFFIX))
        return;
    i->twin = files_mem_foreign_create(store_mem_disk_files(sn->mem));
    side_twins_rename(sn);
}

void side_twins_rename(struct sim_node *sn)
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
        if (i->twin)
            files_mem_foreign_link(i->twin, path);
    }
}

bool side_twin_is_linked(struct sim_node *sn, const char *path)
{
    struct store_files *fs = store_mem_disk_files(sn->mem);
    return fs->has_other_links(fs, path);
}

int side_twin_spoil(struct sim_node *sn, const struct inode *i, void *p, size_t n, uint64_t off)
{
    if (!pages_go_bad(sn->sim) || off + n > i->twin_bytes)
        return 0;
    int err = store_mem_disk_files(sn->mem)->read_at(i->twin, p, n, off, FILE_READ_ANY);
    if (err < 0 || memcmp(p, i->cache->data + off, n) != 0) {
        sn->log_was_damaged = true;
        sn->sim->counters.bad_pages_in_logs++;
    }
    return err;
}
