/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Bad pages: bits flip and sectors become unreadable in the page files of running nodes, in any copies
 * of a page but one. The nodes must repair them from each other, and do nothing more drastic.
 *
 * The copy that is spared is on a node that goes by the page's number, so it is also spared in all
 * values that are made of this one. Nothing else takes a copy away in such a run: members stay, and
 * no store is lost.
 *
 * In a quarter of these runs, one node loses whole page files or their ends instead.
 */
#include "cluster/kv/layout.h"
#include "cluster/node/replica/group.h"
#include "cluster/store/pages/damage.h"
#include "cluster/store/pages/pages.h"
#include "tests/lib/page_damage.h"
#include "tests/lib/pages_audit.h"
#include "tests/sim/disk.h"
#include "tests/sim/hash.h"
#include "tests/sim/side_files.h"
#include "tests/sim/sim.h"

#define REPAIRED_WITHIN SEC(30) /* in peace */

/* --- the fault -------------------------------------------------------------------------------- */

/* NULL: it has none that can be flushed now. */
static struct group *replica_of(struct sim_node *sn, uint32_t gid)
{
    struct group *g = sn->node && !sn->stopped ? node_group(sn->node, gid) : NULL;
    return g && g->store && !group_is_paused(g) && !group_is_full(g) && !sn->disk->full ? g : NULL;
}

static void on_flushed(void *arg, int err)
{
    *(int *)arg = err;
}

/* As RocksDB may do by itself at any time. Returns the entry that the store is of; 0: it has failed. */
static uint64_t flush(struct sim_node *sn, uint32_t gid)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct store *real = state_real(sn, gid);
    struct bytes row;
    int err = 0;
    real->ops->flush(real, on_flushed, &err);
    if (err == 0)
        err = real->ops->get(real, NULL, layout_applied_key(&a), &a, &row);
    return err == 0 ? get_le64(row.p) : 0;
}

/* A bad page in an entry that the log needs makes the replica suspect at its next start. A group does
 * not survive that on most of its nodes, so it is left to bad_sector.c. */
static bool plant_copy(struct sim_node *sn, const struct group *g, struct page_damage d)
{
    struct store *real = state_real(sn, g->gid);
    return !side_files_start_may_need(sn, page_damage_inode(sn->mem, g->dir, real, d)) &&
           page_damage_plant(sn->mem, g->dir, real, d);
}

/* Only replicas that are not ahead of the spared one are hit: it may never get what they have. */
static void plant(struct sim *s, uint32_t gid, struct sim_node *first)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct rng *r = &s->pages_rng;
    struct page_damage d;
    unsigned copies = 0;
    if (!replica_of(first, gid) || !page_damage_draw(state_real(first, gid), r, &a, &d))
        return;
    struct sim_node *spared = &s->nodes[(d.off / PAGE_BYTES + s->options.seed) % s->n];
    const uint64_t safe = replica_of(spared, gid) ? flush(spared, gid) : 0;
    for (struct sim_node *sn = s->nodes; safe > 0 && sn < s->nodes + s->n; sn++) {
        const struct group *g = sn != spared ? replica_of(sn, gid) : NULL;
        if (!g || (sn != first && rng_below(r, 3) == 0) || g->applied > safe ||
            flush(sn, gid) == 0 || !plant_copy(sn, g, d))
            continue;
        trace_line(s,
                   "FAULT n%u: page %u of body %" G_GUINT64_FORMAT "/%u in shard %u of group %u %s",
                   sn->id, d.off / PAGE_BYTES, get_be64(d.key.p + 3), get_be32(d.key.p + 11),
                   get_be16(d.key.p), gid, d.is_unreadable ? "is unreadable" : "has a flipped bit");
        s->counters.pages_unreadable += d.is_unreadable;
        s->counters.pages_flipped += !d.is_unreadable;
        d.is_unreadable = rng_below(r, 2) == 0;
        copies++;
    }
    s->counters.pages_with_one_copy += copies + 1 == s->n;
}

/* All other replicas have flushed what the file holds. */
static void lose_file(struct sim *s, uint32_t gid, struct sim_node *victim)
{
    struct arena CLEANUP(arena_finish) a = {0};
    const struct group *g = replica_of(victim, gid);
    struct page_damage d;
    if (!g || !page_damage_draw(state_real(victim, gid), &s->pages_rng, &a, &d))
        return;
    for (struct sim_node *sn = s->nodes; sn < s->nodes + s->n; sn++)
        if (!replica_of(sn, gid) || (flush(sn, gid) < g->applied && sn != victim))
            return;
    if (!page_damage_lose_file(victim->mem, g->dir, state_real(victim, gid), d))
        return;
    trace_line(s, "FAULT n%u: a page file of group %u is %s", victim->id, gid,
               d.is_unreadable ? "removed" : "cut short");
    s->counters.page_files_lost++;
}

static void plant_run(struct sim *s, struct event *e)
{
    struct rng *r = &s->pages_rng;
    if (s->quiet)
        return;
    sim_post(s, EVENT_NEW(struct event, plant_run), sim_spread(r, s->profile.page_damage_pause));
    const uint32_t gid = (uint32_t)rng_below(r, s->profile.groups + 1);
    if (s->n >= 3 && s->options.seed % 4 == 0)
        lose_file(s, gid, &s->nodes[s->options.seed / 4 % s->n]);
    else
        plant(s, gid, &s->nodes[rng_below(r, s->n)]);
}

void pages_draw(struct sim *s)
{
    struct profile *p = &s->profile;
    struct rng *r = &s->pages_rng;
    rng_seed(r, ~s->options.seed ^ SIM_SEED_SNAPSHOTS);
    const unsigned percent = s->features & SIM_SEED_SNAPSHOTS ? 50 : p->big_values > 0 ? 30 : 0;
    if (p->homes || p->heal_after_s > 0 || p->tables || rng_below(r, 100) >= percent)
        return;
    p->page_damage_pause = p->fault_time / (UINT64_C(20) << rng_below(r, 5));
    trace_line(s, "a page goes bad each %" G_GUINT64_FORMAT " ms", p->page_damage_pause / MS(1));
}

void pages_init(struct sim *s)
{
    if (pages_go_bad(s))
        sim_post(s, EVENT_NEW(struct event, plant_run), SEC(1));
}

/* --- what the nodes do ------------------------------------------------------------------------ */

void pages_logged(struct sim_node *sn, const char *text)
{
    struct sim *s = sn->sim;
    if (g_str_has_prefix(text, "page-lost ")) {
        CHECK(s, s->profile.tables || strstr(text, "no member that answers"),
              "node %u finds no sound copy of a page that has one", sn->id);
        s->counters.pages_given_up++;
    }
    CHECK(s,
          !pages_go_bad(s) || sn->damaged ||
              !(g_str_has_prefix(text, "damaged gid=") || g_str_has_prefix(text, "halted gid=") ||
                g_str_has_prefix(text, "rebuild gid=") ||
                g_str_has_prefix(text, "snapshot-damaged gid=")),
          "node %u takes bad pages for a damaged store", sn->id);
}

void pages_store_closing(struct sim_node *sn, struct store *real)
{
    struct sim *s = sn->sim;
    const struct damage_counts counts = pages_count_damage(real->pages);
    struct errmsg msg = {""};
    sn->checking = true;
    int err = pages_audit(real->pages, &msg);
    sn->checking = false;
    CHECK(s, err == 0, "the audit of node %u's pages fails: %s: %s", sn->id, err_text(err),
          msg.text);
    CHECK(s, counts.found == 0 || pages_go_bad(s) || s->profile.tables,
          "node %u has found %" G_GUINT64_FORMAT " bad pages, and none was damaged", sn->id,
          counts.found);
    s->counters.pages_repaired += counts.repaired;
    s->counters.pages_linked += pages_count_taken(real->pages);
    s->counters.page_collections += real->usage.copied > 0;
}

/* --- the end ---------------------------------------------------------------------------------- */

/* Reads everything, which puts what is bad on the store's list. False: something is. */
static bool read_all(struct store *real, uint64_t *ret_hash)
{
    struct store_iter *it = real->ops->iter_open(real, NULL, BYTES_NONE, BYTES_NONE);
    struct bytes key, value;
    size_t size;
    *ret_hash = 0;
    do
        while (real->ops->iter_next(it, &key, &value))
            *ret_hash = hash_bytes(hash_bytes(*ret_hash, key), value);
    while (real->ops->iter_skip(it, true, &key, &size));
    ASSERT(real->ops->iter_close(it) == 0);
    return pages_count_damage(real->pages).damaged == 0;
}

/* The replicas are settled. Their hashes have left out the contents of bodies so far. */
static bool is_sound(struct sim *s, uint32_t gid)
{
    uint64_t hashes[SIM_DRAWN] = {0};
    bool sound = true;
    for (unsigned i = 0; i < s->n; i++)
        sound &= read_all(state_real(&s->nodes[i], gid), &hashes[i]);
    for (unsigned i = 0; sound && i < s->n; i++)
        CHECK(s, hashes[i] == hashes[0], "nodes 1 and %u end group %u with other bytes", i + 1,
              gid);
    return sound;
}

void pages_last(struct sim *s)
{
    const uint64_t deadline = s->now + REPAIRED_WITHIN;
    while (pages_go_bad(s)) {
        bool sound = true;
        for (uint32_t gid = 0; gid <= s->profile.groups; gid++)
            sound &= is_sound(s, gid);
        if (sound)
            return;
        CHECK(s, s->now < deadline, "bad pages are left after %.0f s of peace",
              (double)REPAIRED_WITHIN / 1e9);
        sim_step(s, s->now + MS(500));
        sim_settle(s);
    }
}

void pages_end(struct sim *s)
{
    for (struct sim_node *sn = s->nodes; sn < s->nodes + s->n; sn++)
        for (uint32_t gid = 0; gid < SIM_GROUPS; gid++)
            if (state_real(sn, gid))
                pages_store_closing(sn, state_real(sn, gid));
}
