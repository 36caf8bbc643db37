/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/blob_collector.h"

#include "cluster/store/state/collector_pass.h"

#define CONFLICT_NS   UINT64_C(50000000)
#define CONFLICTS_MAX 200 /* in a row; then the pass ends, and other stores get their turn */

struct blob_collector {
    struct pass pass;
    struct store *store;
    struct rocks_tuned tuned;
    unsigned conflicts;
};

static void measure(struct pass *p)
{
    const uint64_t version = rocks_version(p->db);
    if (version == p->measured_version)
        return;
    p->measured_version = version;
    p->size = rocks_size(p->db);
    p->garbage = rocks_blob_garbage(p->db);
    p->usage->bytes = p->size.tables + p->size.blobs;
    p->usage->garbage = p->garbage;
}

enum rocks_outcome pass_compact(struct pass *p, const struct compaction *plan,
                                struct rocks_mover *mover)
{
    struct blob_collector *b = container_of(p, struct blob_collector, pass);
    enum rocks_outcome outcome = table_list_compact(&p->tables, p->db, plan, mover);
    collector_take_room(mover ? mover->copied : 0);
    b->conflicts = outcome == ROCKS_CONFLICT ? b->conflicts + 1 : 0;
    if (outcome == ROCKS_CONFLICT)
        collector_pause(p->collector, CONFLICT_NS);
    else
        collector_end_step(p->collector, p->garbage > p->size.blobs / COLLECT_HURRY_PART);
    table_list_load(&p->tables, p->db);
    return pass_stopped(p) || b->conflicts > CONFLICTS_MAX ? ROCKS_FAILED : outcome;
}

static void tune(struct blob_collector *b)
{
    measure(&b->pass);
    struct store_size size = b->pass.size;
    b->store->lacks_blobs = size.blobs == 0;
    size.blobs += b->store->page_bytes;
    rocks_tune(b->pass.db, size, &b->tuned);
    b->pass.usage->flush_bytes = b->tuned.settings.flush_bytes;
}

static bool run_pass(void *arg)
{
    struct blob_collector *b = arg;
    struct pass *p = &b->pass;
    b->conflicts = 0;
    p->urgent = collector_is_urgent(p->collector);
    tune(b);
    table_list_refresh(&p->tables, p->db);
    bool found = find_garbage(p);
    measure(p); /* RocksDB's own compactions may have found garbage meanwhile. */
    bool moved = !pass_stopped(p) && move_blobs(p);
    if (moved)
        measure(p);
    return found || moved;
}

void blob_collector_run(struct blob_collector *b, uint64_t room, bool urgent, bool background)
{
    collector_run(b->pass.collector, room, urgent, background);
}

void blob_collector_ask(struct blob_collector *b)
{
    collector_ask(b->pass.collector);
}

struct blob_collector *blob_collector_create(rocksdb_t *db, const char *dir, struct store *store,
                                             struct slow_scans *scans)
{
    struct blob_collector *b = g_new0(struct blob_collector, 1);
    b->store = store;
    b->pass = (struct pass){
        .collector = store_collector_create(run_pass, b),
        .db = db,
        .dir = g_strdup(dir),
        .usage = &store->usage,
        .scans = scans,
        .hints = g_hash_table_new_full(NULL, NULL, NULL, g_free),
        .postponed = g_hash_table_new(NULL, NULL),
    };
    tune(b);
    return b;
}

void blob_collector_destroy(struct blob_collector *b)
{
    if (!b)
        return;
    collector_stop(b->pass.collector);
    rocksdb_cancel_all_background_work(b->pass.db, false);
    store_collector_destroy(b->pass.collector);
    rocks_untune(&b->tuned);
    table_list_finish(&b->pass.tables);
    g_hash_table_destroy(b->pass.hints);
    g_hash_table_destroy(b->pass.postponed);
    g_free(b->pass.dir);
    g_free(b);
}
