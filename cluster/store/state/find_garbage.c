/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The first part of a pass: compactions that turn deleted and overwritten values into known garbage.
 *
 * RocksDB learns that a value is dead when a compaction merges it with the newer entry. It compacts
 * by the size of tables, and a deletion of 20 bytes may hide a blob of 64 KiB for ever. So a table
 * moves down as soon as its entries may hide more bytes than the compaction has to rewrite.
 */
#include "cluster/store/state/collector_pass.h"

#define VALUE_BYTES KIB(64) /* what one entry is taken to hide: a block of a file */
#define STEPS_MAX   16      /* then blobs are moved, and other stores get their turn */

struct thresholds {
    uint64_t deletions, references; /* fewer in a compaction's tables are left alone */
    /* Most references are to new data and hide nothing. They count only when all of them together
     * may hide one part in so many of the store. */
    unsigned references_part;
    unsigned cost; /* bytes that may be rewritten for each hidden one */
};
static const struct thresholds usual = {ROCKS_DELETES_MANY, 128, 16, 1};
static const struct thresholds urgent = {16, 16, 256, 16};

static gpointer key_of(const struct table *t)
{
    return GSIZE_TO_POINTER(t->number);
}

/* Each table is read once, and forgotten when it is gone. */
static void load_counts(struct pass *p)
{
    GHashTable *now = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    for (size_t i = 0; i < p->tables.first[ROCKS_LEVELS] && !pass_stopped(p); i++) {
        const struct table *t = &p->tables.at[i];
        struct rocks_counts counts;
        gpointer known;
        if (g_hash_table_steal_extended(p->counts, key_of(t), NULL, &known))
            g_hash_table_insert(now, key_of(t), known);
        else if (t->last_sequence > 0 && rocks_table_counts(p->db, t->number, &counts))
            g_hash_table_insert(now, key_of(t), g_memdup2(&counts, sizeof(counts)));
    }
    g_hash_table_destroy(p->counts);
    p->counts = now;
}

/* In the last level a table hides values only if a snapshot needed them when it was written. They
 * can go when all snapshots are newer than the table. */
static struct rocks_counts count(const struct pass *p, size_t from, size_t to, uint64_t snapshot)
{
    struct rocks_counts sum = {0};
    for (size_t i = from; i < to; i++) {
        const struct table *t = &p->tables.at[i];
        const struct rocks_counts *c = g_hash_table_lookup(p->counts, key_of(t));
        if (c && (t->level < LAST_LEVEL || t->last_sequence < snapshot)) {
            sum.deletions += c->deletions;
            sum.references += c->references;
        }
    }
    return sum;
}

/* The compaction that promises the most for each byte that it rewrites. False: none is worth it. */
static bool choose(const struct pass *p, struct compaction *ret)
{
    const struct thresholds *least = p->urgent ? &urgent : &usual;
    const struct table_list *l = &p->tables;
    const size_t n = l->first[ROCKS_LEVELS];
    const uint64_t snapshot = rocks_oldest_snapshot(p->db);
    const bool overwrites = count(p, 0, n, snapshot).references * VALUE_BYTES >
                            (p->size.tables + p->size.blobs) / least->references_part;
    double best = 0;
    for (size_t from = 0, to; from < n; from = to) {
        to = MAX(from + 1, l->first[1]);
        const struct rocks_counts c = count(p, from, to, snapshot);
        const uint64_t references = overwrites ? c.references : 0;
        if (c.deletions < least->deletions && references < least->references)
            continue;
        const struct compaction plan = table_list_plan(l, from, to);
        const uint64_t hidden = (c.deletions + references) * VALUE_BYTES;
        const double gain = (double)hidden / (double)plan.bytes;
        if (plan.bytes <= MIN(hidden * least->cost, collector_room()) && gain > best) {
            best = gain;
            *ret = plan;
        }
    }
    return best > 0;
}

bool find_garbage(struct pass *p)
{
    unsigned steps = 0;
    while (steps < STEPS_MAX) {
        struct compaction plan;
        load_counts(p);
        if (!choose(p, &plan))
            break;
        enum rocks_outcome outcome = pass_compact(p, &plan, NULL);
        if (outcome == ROCKS_FAILED)
            return false;
        steps += outcome == ROCKS_COMPACTED;
    }
    return steps > 0;
}
