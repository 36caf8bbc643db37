/* SPDX-License-Identifier: Apache-2.0 */
/* Runs of marks_play.h. Then each log is applied again: from crash points, and on a page store whose
 * reads miss. */
#include "tests/lib/store_mem.h"
#include "tests/unit/kv/snapshot/marks_play.h"

static unsigned rows_of(struct world *w, struct shard *s, unsigned table)
{
    T_OK(kv_settle(w->c->g[s->owner].kv));
    return rows_in(w->c->g[s->owner].store, s->number, table);
}

TEST(each_mark_shows_the_map_of_its_time_and_leaves_nothing_behind)
{
    struct rng seeds = t_rng();

    for (unsigned run = 0; run < 12; run++) {
        struct world *w = marks_play(rng_next(&seeds));

        for (struct shard *s = w->shards; s < w->shards + SHARDS; s++) {
            marks_empty(w, s);
            assert_int_equal(rows_of(w, s, TABLE_HISTORY) + rows_of(w, s, TABLE_MARK), 0);
            assert_int_equal(rows_of(w, s, TABLE_BODY) + rows_of(w, s, TABLE_SHARED), 0);
        }
        marks_world_destroy(w);
    }
}

/* --- other replicas --------------------------------------------------------------------------- */

static void recover(struct kvc_group *g, size_t batches)
{
    struct store *store = ram_store_prefix(g->store, batches);
    struct kv *kv;
    size_t n;

    T_OK(kv_open(store, g->gid, KVT_SHARDS, &kv, NULL));
    for (unsigned shard = 1; shard <= SHARDS; shard++) {
        if (shard_served(kv_shard(kv, shard)))
            kvt_audit(kv, shard);
    }
    const struct kv_entry *rest = marks_rest_of_log(g, kv, &n);
    T_OK(kv_apply(kv, rest, n, NULL));
    marks_check_same(g, kv, store);
    kv_close(kv);
    store->ops->close(store);
}

TEST(each_crash_point_is_consistent_and_leads_to_the_same_rows)
{
    struct world *w = marks_play(t_seed());

    for (struct kvc_group *g = w->c->g; g < w->c->g + GROUPS; g++) {
        T_OK(kv_settle(g->kv));
        for (size_t batches = 0; batches <= ram_store_batches(g->store); batches++)
            recover(g, batches);
    }
    marks_world_destroy(w);
}

static bool often(void *rng)
{
    return rng_below(rng, 4) == 0;
}

static void on_ready(struct prefetch *p UNUSED)
{
}

static bool fetched(struct prefetch *p, int err)
{
    if (err != STORE_MISS) {
        T_OK(err);
        prefetch_clear(p);
    } else if (p->n_pending > 0) {
        prefetch_start(p, false);
        p->by->stores->poll(p->by->stores);
    }
    assert_int_equal(p->n_pending, 0);
    return err == STORE_MISS;
}

static void check_cold_reads(struct world *w, struct shard *s, struct kv *kv, struct prefetch *p)
{
    const struct msg_txn t = {READ(get(marks_key(w, s, (unsigned)rng_below(&w->rng, KEYS))),
                                   scan(marks_key(w, s, 0), marks_key(w, s, KEYS), 0))};

    for (const struct frozen *m = s->marks; m < s->marks + SNAPSHOTS; m++) {
        CLEANUP(enc_finish) struct enc cold = {0}, warm = {0};
        struct msg_txn_reply r;

        if (!m->snapshot)
            continue;
        while (fetched(p, kv_read_at(kv, p, m->snapshot, &t, &w->c->arena, &r)))
            ;
        enc_txn_reply(&cold, &r);
        T_OK(kv_read_at(w->c->g[s->owner].kv, NULL, m->snapshot, &t, &w->c->arena, &r));
        enc_txn_reply(&warm, &r);
        assert_true(bytes_eq(enc_view(&cold), enc_view(&warm)));
    }
}

static void replay_cold(struct world *w, struct kvc_group *g)
{
    struct store_mem_disk *disk = store_mem_disk_create();
    struct prefetcher prefetcher = {.stores = store_mem_maker_create(disk)};
    struct prefetch p = {&prefetcher, on_ready};
    const struct kv_entry *rest;
    struct store *store;
    struct kv *kv;
    size_t n;

    store_mem_disk_set_misses(disk, often, &w->rng);
    T_OK(store_mem_open(disk, "state", &store));
    T_OK(kv_open(store, g->gid, KVT_SHARDS, &kv, NULL));
    kv_hold_rows(kv, (unsigned)rng_between(&w->rng, 1, 20));
    do
        rest = marks_rest_of_log(g, kv, &n);
    while (fetched(&p, kv_try_apply(kv, &p, rest, n, NULL)));
    marks_check_same(g, kv, store);
    for (struct shard *s = w->shards; s < w->shards + SHARDS; s++) {
        if (s->owner == g->gid && marks_is_served(w, s))
            check_cold_reads(w, s, kv, &p);
    }
    pages_check_sound(store);
    kv_close(kv);
    store->ops->close(store);
    store_maker_destroy(prefetcher.stores);
    store_mem_disk_destroy(disk);
}

TEST(a_replica_whose_reads_miss_has_the_same_rows_and_answers)
{
    struct rng seeds = t_rng();

    for (unsigned run = 0; run < 3; run++) {
        struct world *w = marks_play(rng_next(&seeds));

        for (unsigned i = 0; i < GROUPS; i++)
            replay_cold(w, &w->c->g[i]);
        marks_world_destroy(w);
    }
}

T_MAIN()
