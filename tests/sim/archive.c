/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Runs in which members catch up from the log on disk: their profile, damage to archived segments and
 * their TOC and to the data of flushed entries, and what must hold of the reads. Such damage may
 * happen on any number of nodes, and makes none of them suspect.
 */
#include "cluster/node/member/membership.h"
#include "cluster/store/wal/archive.h"
#include "cluster/store/wal/archive_toc.h"
#include "tests/lib/logged_entries.h"
#include "tests/sim/disk.h"
#include "tests/sim/side_files.h"

#define LOG_DIR "/d/wal"

/* Little log in memory, so that the disk is read often; a share that is soon full or never; and in
 * some runs a snapshot wherever it is shorter. */
void archive_draw(struct sim *s, struct profile *p)
{
    struct rng r;
    rng_seed(&r, s->options.seed ^ SIM_SEED_ARCHIVE);
    p->share_bytes = p->segment_bytes << rng_below(&r, 10);
    p->hold_bytes = rng_below(&r, 4) == 0 ? KIB(4) : 0;
    p->archive_damage = rng_below(&r, 3) == 0 ? 300000 : 0;
    if (p->keep_bytes > 0)
        return;
    p->flush_log_bytes = KIB(1) << rng_below(&r, 4);
    p->keep_bytes = rng_below(&r, 2) ? 1 : KIB(2);
}

static void note_file(void *paths, const char *name)
{
    bool archived = false;
    (void)side_parse_name(name, &archived);
    if (archived || segment_parse_archived_name(name) > 0 || strcmp(name, TOC_NAME) == 0)
        g_ptr_array_add(paths, g_strdup_printf(LOG_DIR "/%s", name));
}

static void flip_bits(struct sim_node *sn, const char *path)
{
    struct rng *r = &sn->sim->disk_rng;
    uint8_t *bytes = sim_disk_durable(sn->disk, path);
    uint64_t size = sim_disk_bytes(sn->disk, path);
    /* A store's page in this file may be the last sound copy. pages.c damages such files. */
    if (side_files_is_linked(sn, path))
        return;
    /* Most of a small batch is padding. */
    for (unsigned i = 0; size > 0 && i < 4; i++) {
        uint64_t at = rng_below(r, size) / WAL_BLOCK * WAL_BLOCK + rng_below(r, 300);
        bytes[at % size] ^= (uint8_t)(1u << rng_below(r, 8));
    }
    sim_disk_forget_cache(sn->disk);
}

static void spoil_flushed_entries(struct sim_node *sn)
{
    struct rng *r = &sn->sim->disk_rng;
    g_autoptr(GArray) all = logged_entries(&sn->disk->disk, LOG_DIR);
    for (guint i = 0; i < all->len; i++) {
        const struct logged_entry *e = &g_array_index(all, struct logged_entry, i);
        if (!e->flushed || rng_below(r, 8) > 0)
            continue;
        g_autofree char *path = segment_path(LOG_DIR, e->seq);
        sim_disk_durable(sn->disk, path)[e->offset + rng_below(r, e->bytes)] ^= 1;
        trace_line(sn->sim, "FAULT n%u: flushed entry %" G_GUINT64_FORMAT " of group %u is bad",
                   sn->id, e->index, e->gid);
        sn->log_was_damaged = true;
        sn->sim->counters.flushed_entries_damaged++;
    }
    sim_disk_forget_cache(sn->disk);
}

void archive_power_lost(struct sim_node *sn)
{
    struct sim *s = sn->sim;
    struct rng *r = &s->disk_rng;
    if (s->profile.archive_damage == 0 || !rng_chance(r, s->profile.archive_damage))
        return;
    spoil_flushed_entries(sn);
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);
    sn->disk->disk.ops->list(&sn->disk->disk, LOG_DIR, note_file, paths);
    if (paths->len > 0) {
        const char *one = paths->pdata[0], *other = paths->pdata[paths->len - 1];
        uint64_t kind = rng_below(r, 4);
        if (kind == 0)
            sim_disk_lose(sn->disk, one);
        else if (kind == 1 && one != other)
            sim_disk_swap(sn->disk, one, other);
        else
            for (guint i = 0; i < paths->len; i += 2)
                flip_bits(sn, paths->pdata[i]);
        trace_line(s, "FAULT n%u: the archive is damaged", sn->id);
        sn->log_was_damaged = true;
        s->counters.archives_damaged++;
    }
    g_ptr_array_free(paths, TRUE);
}

void archive_node_said(struct sim_node *sn, const char *text)
{
    if (!strstr(text, "log-read-failed"))
        return;
    CHECK(sn->sim, sn->log_was_damaged || sn->disk->failed,
          "node %u cannot read a log that is intact: %s", sn->id, text);
    sn->sim->counters.log_reads_failed++;
}

void archive_file_opened(struct sim_node *sn, const char *path)
{
    if (!sn->node || !g_str_has_prefix(path, LOG_DIR "/") || strstr(path, WAL_SIDE_SUFFIX))
        return;
    struct sim_counters *c = &sn->sim->counters;
    uint64_t seq = segment_parse_archived_name(path + strlen(LOG_DIR "/"));
    c->log_reads += seq == 0;
    c->archive_reads += seq > 0;
    c->archive_reads_restarted += seq > 0 && seq <= sn->archived_before;
}

static void note_newest(void *newest, const char *name)
{
    *(uint64_t *)newest = MAX(*(uint64_t *)newest, segment_parse_archived_name(name));
}

void archive_node_starts(struct sim_node *sn)
{
    sn->archived_before = 0;
    if (sn->sim->profile.share_bytes > 0)
        sn->disk->disk.ops->list(&sn->disk->disk, LOG_DIR, note_newest, &sn->archived_before);
}

/* A node that is no member hears no leader, and keeps what it has. */
static bool archives_are_empty(struct sim *s)
{
    for (unsigned i = 0; i < s->n; i++)
        if (s->nodes[i].node && conf_has(check_conf_committed(s), s->nodes[i].id) &&
            archive_bytes(wal_archive(s->nodes[i].node->wal)) > 0)
            return false;
    return true;
}

void archive_check_end(struct sim *s)
{
    const uint64_t deadline = s->now + SEC(60);
    while (!archives_are_empty(s)) {
        CHECK(s, s->now < deadline, "all replicas are equal, but old segments are still kept");
        sim_step(s, s->now + MS(100));
    }
}
