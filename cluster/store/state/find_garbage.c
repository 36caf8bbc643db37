/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The first part of a pass: compactions that turn deleted and overwritten values into known garbage.
 *
 * RocksDB learns that a value is dead when a compaction merges it with the newer entry. It compacts
 * by the size of tables, and a deletion of 20 bytes may hide a blob of 64 KiB for ever. So each table
 * has a "worth": the bytes that may be rewritten to move it down a level. That is a multiple of what
 * its entries hide, so the writes follow what is freed, whatever the size of the store.
 */
#include "cluster/store/state/collector_pass.h"

#include "cluster/base/clock.h"

#define VALUE_BYTES  KIB(64) /* the most that one entry is worth: it may hide a block of a file */
#define PASSED_BYTES KIB(2) /* what a deletion gains in worth each time that it slows a scan down */
#define MISSED_BYTES (VALUE_BYTES / 64) /* that a deletion may hide though a sample shows less */
#define STEPS_MAX    16                 /* then blobs are moved, and other stores get their turn */
/* Samples read the disk at random. They take one part in so many of the time, but for a burst. */
#define SAMPLE_PART     50
#define SAMPLE_BURST_NS UINT64_C(2000000000)
/* Level 0 is merged at one table less than RocksDB waits for, if moving it down would rewrite so many
 * times its size, and at least so many bytes. */
#define MERGE_TABLES    3
#define MERGE_TIMES     8
#define MERGE_BYTES_MIN MIB(1)

struct thresholds {
    uint64_t deletions, references; /* fewer in a compaction's tables are left alone */
    /* Most references are to new data and hide nothing. They count only when all of them together
     * may hide one part in so many of the store. */
    unsigned references_part;
    unsigned times; /* the worth counts so many times */
};
static const struct thresholds usual = {ROCKS_DELETES_MANY, 128, 16, 1};
static const struct thresholds urgent = {16, 16, 256, 16};

struct table_hints {
    struct rocks_counts counts;
    bool is_sampled;
    uint64_t deletion_worth; /* of each, once it is sampled */
    uint64_t passed;         /* how often slow scans have passed one of its deletions */
};

/* --- what tables hide ------------------------------------------------------------------------- */

/* Each table is read once, and forgotten when it is gone. False: the pass was stopped, and no table's
 * hints may be used. */
static bool load_hints(struct pass *p)
{
    if (p->tables.has_hints)
        return true;
    GHashTable *now = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    p->tables.has_hints = true;
    for (size_t i = 0; i < p->tables.first[ROCKS_LEVELS] && !pass_stopped(p); i++) {
        struct table *t = &p->tables.at[i];
        gpointer key = GSIZE_TO_POINTER(t->number), hints = NULL;
        struct table_hints read = {0};
        if (t->last_sequence == 0)
            continue;
        if (!g_hash_table_steal_extended(p->hints, key, NULL, &hints) &&
            rocks_table_counts(p->db, t->number, &read.counts))
            hints = g_memdup2(&read, sizeof(read));
        t->hints = hints;
        if (hints)
            g_hash_table_insert(now, key, hints);
        else
            p->tables.has_hints = false; /* the next pass tries again */
    }
    g_hash_table_destroy(p->hints);
    p->hints = now;
    return !pass_stopped(p);
}

static void note_scan(void *pass, struct bytes lo, struct bytes hi, uint64_t keys)
{
    const struct table_list *l = &((struct pass *)pass)->tables;
    for (unsigned level = 0; level < ROCKS_LEVELS; level++) {
        size_t i = level == 0 ? 0 : table_list_find(l, level, lo);
        for (; i < l->first[level + 1] && (hi.n == 0 || bytes_cmp(l->at[i].lo, hi) < 0); i++)
            if (l->at[i].hints && bytes_cmp(l->at[i].hi, lo) >= 0)
                l->at[i].hints->passed += MIN(keys, l->at[i].hints->counts.deletions);
    }
}

static bool may_sample(const struct pass *p)
{
    return p->sampled_until_ns <= clock_mono_ns() + SAMPLE_PART * SAMPLE_BURST_NS;
}

/* A compaction is due when a fifth of what it rewrites is garbage, as for blob and page files. */
static uint64_t sample_deletion_worth(const struct pass *p, const struct table *t)
{
    const uint64_t deletions = t->hints->counts.deletions;
    uint64_t hidden = VALUE_BYTES; /* if it cannot be known */
    if (deletions == 0)
        return 0;
    (void)rocks_sample_deletions(p->db, t->number, t->last_sequence, &hidden);
    /* The sample may have missed a few blobs among many small rows. */
    const uint64_t missed = MIN(p->size.blobs / deletions, MISSED_BYTES);
    return MIN(MAX(hidden, missed) * COLLECT_BEGIN_PART, VALUE_BYTES);
}

static void sample(struct pass *p, const struct compaction *c)
{
    for (size_t i = c->from; i < c->to && may_sample(p) && !pass_stopped(p); i++) {
        const struct table *t = &p->tables.at[i];
        const uint64_t began = clock_mono_ns();
        if (!t->hints || t->hints->is_sampled)
            continue;
        t->hints->deletion_worth = sample_deletion_worth(p, t);
        t->hints->is_sampled = true;
        p->sampled_until_ns =
            MAX(p->sampled_until_ns, began) + SAMPLE_PART * (clock_mono_ns() - began);
    }
}

/* --- choosing --------------------------------------------------------------------------------- */

/* Of some tables. */
struct sums {
    uint64_t deletions, references, passed;
    uint64_t sampled_worth,
        unsampled; /* of the deletions: the worth of some; the number of others */
};

/* In the last level a table hides values only if a snapshot needed them when it was written. They
 * can go when all snapshots are newer than the table. */
static struct sums sum_up(const struct pass *p, size_t from, size_t to, uint64_t snapshot)
{
    struct sums sum = {0};
    for (size_t i = from; i < to; i++) {
        const struct table *t = &p->tables.at[i];
        const struct table_hints *h = t->hints;
        if (!h || (t->level == LAST_LEVEL && t->last_sequence >= snapshot))
            continue;
        sum.deletions += h->counts.deletions;
        sum.references += h->counts.references;
        sum.passed += h->passed;
        sum.sampled_worth += h->counts.deletions * h->deletion_worth;
        sum.unsampled += h->is_sampled ? 0 : h->counts.deletions;
    }
    return sum;
}

struct choice {
    struct compaction plan;
    double gain;       /* its worth for each byte that it rewrites; 0: none is worth it */
    bool needs_sample; /* that is only an upper bound */
};

/* On a nearly full disk nothing is sampled, because a sample may miss a few large values. */
static struct choice choose(const struct pass *p)
{
    const struct thresholds *least = p->urgent ? &urgent : &usual;
    const struct table_list *l = &p->tables;
    const size_t n = l->first[ROCKS_LEVELS];
    const uint64_t snapshot = rocks_oldest_snapshot(p->db);
    const bool overwrites = sum_up(p, 0, n, snapshot).references * VALUE_BYTES >
                            (p->size.tables + p->size.blobs) / least->references_part;
    const bool samples = !p->urgent && may_sample(p);
    struct choice best = {0};
    for (size_t from = 0, to; from < n; from = to) {
        to = MAX(from + 1, l->first[1]);
        const struct sums s = sum_up(p, from, to, snapshot);
        const uint64_t references = overwrites ? s.references : 0;
        if (s.deletions < least->deletions && references < least->references && s.passed == 0)
            continue;
        const struct compaction plan = table_list_plan(l, from, to);
        const uint64_t known = references * VALUE_BYTES + s.passed * PASSED_BYTES +
                               (p->urgent ? s.deletions * VALUE_BYTES : s.sampled_worth);
        const bool needs_sample = samples && known < plan.bytes && s.unsampled > 0;
        const uint64_t worth = known + (needs_sample ? s.unsampled * VALUE_BYTES : 0);
        const double gain = (double)worth / (double)plan.bytes;
        if (plan.bytes <= MIN(worth * least->times, collector_room()) && gain > best.gain)
            best = (struct choice){plan, gain, needs_sample};
    }
    return best;
}

/* RocksDB rewrites the whole next level, up to 32 MiB, after any four flushes, however small. That is
 * welcome only if deletions in level 0 take needed space or slow scans down. */
static struct choice choose_merge(const struct pass *p)
{
    const struct table_list *l = &p->tables;
    if (l->first[1] < MERGE_TABLES || p->urgent ||
        sum_up(p, 0, l->first[1], ROCKS_NO_SNAPSHOT).passed > 0)
        return (struct choice){0};
    const struct compaction merge = table_list_plan_merge(l);
    const struct compaction down = table_list_plan(l, 0, l->first[1]);
    const bool pays = down.bytes >= MAX(MERGE_TIMES * merge.bytes, MERGE_BYTES_MIN);
    return (struct choice){.plan = merge,
                           .gain = pays && !merge.busy && merge.bytes <= collector_room()};
}

bool find_garbage(struct pass *p)
{
    unsigned steps = 0;
    while (steps < STEPS_MAX && !pass_stopped(p) && load_hints(p)) {
        slow_scans_take(p->scans, note_scan, p);
        struct choice c = choose(p);
        if (c.gain == 0)
            c = choose_merge(p);
        if (c.gain == 0)
            break;
        if (c.needs_sample) {
            sample(p, &c.plan);
            continue;
        }
        const uint64_t began = clock_mono_ns();
        enum rocks_outcome outcome = pass_compact(p, &c.plan, NULL);
        if (outcome == ROCKS_FAILED)
            return false;
        /* While there is garbage to free, samples may take as long as the compactions. */
        p->sampled_until_ns -= MIN(p->sampled_until_ns, SAMPLE_PART * (clock_mono_ns() - began));
        steps += outcome == ROCKS_COMPACTED;
    }
    return steps > 0;
}
