/* SPDX-License-Identifier: Apache-2.0 */
/* Bodies, marks, history, sweeps and clones, one fact at a time; marks_random.c mixes them. */
#include "cluster/base/proto/delegation.h"
#include "cluster/kv/nowait.h"
#include "cluster/kv/shard/rescue.h"
#include "cluster/kv/snapshot/clone.h"
#include "cluster/kv/snapshot/history.h"
#include "tests/lib/store_mem.h"
#include "tests/unit/kv/marking.h"
#include "tests/unit/kv/mv.h"
#include "tests/unit/kv/snapshot/blocks.h"

static struct kv_write copy_file(struct kvt *f, char to, char from, uint64_t snapshot)
{
    return clone_of(block(f, to, 0), block(f, to, ALL), bytes_of(block(f, from, 0).p, 3), snapshot);
}

/* To its end; how many transactions that took. */
static unsigned run_clone(struct kvt *f, struct kv_write w, uint64_t want_keys)
{
    uint64_t keys = 0;
    unsigned n = 0;

    for (; w.key.n > 0; n++) {
        struct msg_txn_reply *r = EXEC(f, WRITE(w));

        assert_int_equal(r->status, 0);
        keys += r->deleted[0].value;
        w.key = r->deleted[0].name;
    }
    assert_int_equal(keys, want_keys);
    kvt_audit(f->kv, 1);
    return n;
}

static void check_value(const struct msg_txn_reply *r, struct bytes want)
{
    assert_int_equal(r->reads[0].size, want.n);
    assert_true(bytes_eq(r->reads[0].value, want));
}

/* --- bodies ----------------------------------------------------------------------------------- */

TEST(large_values_are_bodies_only_after_the_command)
{
    struct kvt *f = kvt_create();
    EXEC(f, WRITE(put_bytes(A, filled(f, 'a', BODY_MIN))));
    assert_false(kv_stores_bodies(f->kv, 1));
    kvt_bodies(f);
    kvt_reopen(f);
    assert_true(kv_stores_bodies(f->kv, 1));
    EXEC(f, WRITE(put_bytes(B, filled(f, 'b', BODY_MIN - 1))));
    assert_int_equal(rows_in(f->store, 1, TABLE_BODY), 0);
    EXEC(f, WRITE(put_bytes(C, filled(f, 'c', BODY_MIN))));
    assert_int_equal(rows_in(f->store, 1, TABLE_BODY), 1);
    assert_int_equal(EXEC(f, COMPARE(holds(C, BODY_MIN - 2, "cc")), WRITE(del(A)))->status, 0);
    kvt_destroy(f);
}

TEST(without_marks_only_keys_that_may_have_a_body_are_read_before_a_blind_write)
{
    struct kvt *f = kvt_create();
    kvt_bodies(f);
    EXEC(f, WRITE(put_bytes(A, filled(f, 'a', BLOCK))));
    unsigned before = ram_store_gets(f->store);
    EXEC(f, WRITE(put(B, "small"), del(C)));
    assert_int_equal(ram_store_gets(f->store), before);
    EXEC(f, WRITE(del(A)));
    assert_int_equal(rows_in(f->store, 1, TABLE_BODY), 0);
    kvt_destroy(f);
}

TEST(a_missing_body_is_damage_and_not_an_absent_key)
{
    struct kvt *f = kvt_create();
    struct msg_txn_reply r;
    struct errmsg msg;
    kvt_bodies(f);
    EXEC(f, WRITE(put_bytes(A, filled(f, 'a', BLOCK))));
    const uint8_t name[BODY_NAME] = {[7] = 1};
    struct store_write lose = {STORE_DELETE,
                               layout_body_key(&f->arena, 1, bytes_of(name, BODY_NAME))};
    T_OK(f->store->ops->write(f->store, &lose, 1));
    T_ERR(ERR_CORRUPT, kv_read(f->kv, &(struct msg_txn){READ(get(A))}, &f->arena, &r));
    T_ERR(ERR_CORRUPT, kv_read(f->kv, &(struct msg_txn){READ(scan(A, B, 0))}, &f->arena, &r));
    T_ERR(ERR_CORRUPT, kv_audit(f->kv, 1, &msg));
    kvt_destroy(f);
}

TEST(views_and_loans_read_bodies)
{
    struct kvt *f = kvt_create();
    const struct view_range range = {.shard = 1, .since = 1, .rows_max = 9, .bytes_max = BLOCK};
    struct bytes b = filled(f, 'b', BLOCK);
    uint8_t got[4];
    struct local_read read = {B, BLOCK - 3, sizeof(got), got};
    struct view_walk walk;
    struct kv_pair *rows;
    uint32_t n;
    bool end;
    kvt_bodies(f);
    EXEC(f, WRITE(put_bytes(A, filled(f, 'a', BLOCK))));
    EXEC(f, WRITE(put_bytes(B, b), put(C, "beyond the limit")));
    T_OK(view_rows(f->store, NULL, &range, &f->arena, &rows, &n, &end));
    assert_true(n == 2 && !end && rows[0].value.n == 0 && bytes_eq(rows[1].value, b));
    view_walk_init(&walk, f->store, NULL, A, D);
    T_OK(view_walk_read(&walk, &read));
    view_walk_finish(&walk);
    assert_int_equal(read.got, 3);
    assert_memory_equal(got, "bbb", 3);
    kvt_destroy(f);
}

TEST(a_damaged_row_of_marks_is_reported_at_opening)
{
    struct kvt *f = kvt_create();
    kvt_mark(f, 1);
    kvt_damage(f, layout_mark_key(&f->arena, 1, 1), "short", "marks");
    kvt_destroy(f);
}

/* --- marks ------------------------------------------------------------------------------------ */

TEST(a_missing_mark_is_not_found)
{
    struct kvt *f = kvt_create();
    const struct msg_txn got = {READ(get(A))}, compared = {COMPARE(absent(A))};
    const struct msg_txn changed = {READ({KV_SCAN_CHANGED, A, B, .off = 2})};
    struct msg_txn_reply r;
    kvt_mark(f, 1);
    T_ERR(ERR_NOT_FOUND, kv_read_at(f->kv, NULL, 0, &got, &f->arena, &r));
    T_ERR(ERR_NOT_FOUND, kv_read_at(f->kv, NULL, 2, &got, &f->arena, &r));
    T_ERR(ERR_NOT_FOUND, kv_read_at(f->kv, NULL, 2, &compared, &f->arena, &r));
    T_ERR(ERR_NOT_FOUND, kv_read_at(f->kv, NULL, 1, &changed, &f->arena, &r));
    T_ERR(ERR_INVALID, kv_read(f->kv, &changed, &f->arena, &r));
    kvt_destroy(f);
}

TEST(a_read_at_a_mark_has_no_writes_and_no_delegation)
{
    struct kvt *f = kvt_create();
    const struct msg_txn writes = {f->client, 1, WRITE(del(A))};
    const struct msg_txn delegated = {COMPARE({KV_DELEGATED, SHARD("\1")})};
    struct msg_txn_reply r;
    kvt_mark(f, 1);
    T_ERR(ERR_INVALID, kv_read_at(f->kv, NULL, 1, &writes, &f->arena, &r));
    T_ERR(ERR_INVALID, kv_read_at(f->kv, NULL, 1, &delegated, &f->arena, &r));
    kvt_destroy(f);
}

TEST(compares_see_the_keys_of_the_mark)
{
    struct kvt *f = kvt_create();
    EXEC(f, WRITE(put(A, "old"), put(E, "")));
    kvt_mark(f, 1);
    EXEC(f, WRITE(put(A, "new"), put(B, ""), del(E)));
    assert_int_equal(
        ASK_AT(f, 1, COMPARE(holds(A, 0, "old"), absent(B), exists(E), empty_range(B, D)))->status,
        0);
    assert_int_equal(ASK_AT(f, 1, COMPARE(absent(B), empty_range(E, F)))->failed, 1);
    kvt_destroy(f);
}

TEST(a_mark_that_is_set_again_keeps_its_counter)
{
    struct kvt *f = kvt_create();
    EXEC(f, WRITE(put(A, "old")));
    assert_int_equal(kvt_mark(f, 1).n_shards, KVT_SHARDS);
    EXEC(f, WRITE(put(A, "new")));
    assert_int_equal(kvt_mark(f, 1).shards[1].version, 1);
    check_value(ASK_AT(f, 1, READ(get(A))), bytes_str("old"));
    kvt_destroy(f);
}

TEST(a_shard_has_a_bounded_number_of_marks)
{
    struct kvt *f = kvt_create();
    kvt_hold_rows(f, 100000);
    for (unsigned i = 1; i <= MARKS_MAX; i++)
        assert_int_equal(kvt_mark(f, i).n_shards, KVT_SHARDS);
    assert_int_equal(kvt_mark(f, MARKS_MAX + 1).n_shards, 0);
    kvt_destroy(f);
}

TEST(a_shard_that_arrived_during_the_hold_is_not_marked)
{
    struct mv m = mv_create();
    CLEANUP(enc_finish) struct enc e = {0};
    enc_mark_set(&e, &(struct msg_mark_set){1, .until = m.c->g[1].log->len});
    kvc_move(m.c, 0, 1, MOVED, 1);
    kvc_entry(m.c, 1, KV_CMD_MARK, enc_view(&e));
    assert_null(kv_mark(m.c->g[1].kv, MOVED, 1));
    mv_destroy(&m);
}

TEST(a_key_is_kept_once_for_each_mark)
{
    struct kvt *f = kvt_create();
    EXEC(f, WRITE(put(A, "1")));
    kvt_mark(f, 1);
    EXEC(f, WRITE(put(A, "2")));
    uint64_t once = kv_history_bytes(f->kv, 1);
    assert_true(once > 0);
    EXEC(f, WRITE(put(A, "3")));
    assert_int_equal(kv_history_bytes(f->kv, 1), once);
    kvt_destroy(f);
}

TEST(a_scan_passes_over_a_bounded_number_of_newer_keys_and_says_where_to_continue)
{
    struct kvt *f = kvt_create();
    const unsigned last = HISTORY_PASSED_MAX + 10;
    struct kv_read all = scan(block(f, 'f', 0), block(f, 'f', ALL), 0);
    write_file(f, 'f', last, last + 1, bytes_str("old"));
    kvt_mark(f, 1);
    write_file(f, 'f', 0, last, bytes_str("new"));
    assert_int_equal(ASK_AT(f, 1, COMPARE(empty_range(all.key, all.hi)))->status, ERR_TOO_BIG);
    const struct kv_result *r = ASK_AT(f, 1, READ(all))->reads;
    assert_true(r->more && r->n_pairs == 0);
    all.key = r->value;
    r = ASK_AT(f, 1, READ(all))->reads;
    assert_true(!r->more && r->n_pairs == 1 && bytes_eq(r->pairs[0].key, block(f, 'f', last)));
    assert_int_equal(run_clone(f, copy_file(f, 'g', 'f', 1), 1), 2);
    kvt_destroy(f);
}

TEST(a_scan_for_a_backup_has_the_counter_and_only_newer_values)
{
    struct kvt *f = kvt_create();
    EXEC(f, WRITE(put(A, "a")));
    EXEC(f, WRITE(put(B, "b")));
    kvt_mark(f, 1);
    EXEC(f, WRITE(del(A), del(B)));
    const struct kv_result *r = ASK_AT(f, 1, READ({KV_SCAN_SINCE, A, D, .off = 1}))->reads;
    assert_true(r->version == 2 && r->n_pairs == 2);
    assert_true(r->pairs[0].version == 1 && r->pairs[0].value.n == 0);
    assert_true(r->pairs[1].version == 2 && bytes_eq(r->pairs[1].value, bytes_str("b")));
    kvt_destroy(f);
}

/* Of the files f and g, which have two blocks each. */
static void check_names_of_a_clone(const struct kv_pair *rows, uint32_t n)
{
    assert_int_equal(n, 4);
    for (unsigned i = 0; i < 2; i++)
        assert_true(rows[i].value.n == BODY_NAME && bytes_eq(rows[i].value, rows[i + 2].value));
    assert_false(bytes_eq(rows[0].value, rows[1].value));
}

TEST(keys_have_the_same_body_name_only_if_they_share_the_body)
{
    struct kvt *f = kvt_create();
    const struct view_range range = {
        .shard = 1, .rows_max = 9, .bytes_max = BLOCK, .body_names = true};
    const struct kv_read all = {KV_SCAN_BODIES, block(f, 'f', 0), block(f, 'g', ALL)};
    struct kv_pair *rows;
    uint32_t n;
    bool end;
    kvt_bodies(f);
    write_file(f, 'f', 0, 2, filled(f, 'x', BLOCK));
    T_OK(view_rows(f->store, NULL, &range, &f->arena, &rows, &n, &end));
    assert_true(n == 0 && end);

    run_clone(f, copy_file(f, 'g', 'f', 0), 2);
    T_OK(view_rows(f->store, NULL, &range, &f->arena, &rows, &n, &end));
    check_names_of_a_clone(rows, n);

    kvt_mark(f, 1);
    EXEC(f, WRITE(remove_file(f, 'f')));
    write_file(f, 'g', 0, 1, filled(f, 'y', BLOCK));
    const struct kv_result *r = ASK_AT(f, 1, READ(all))->reads;
    check_names_of_a_clone(r->pairs, r->n_pairs);
    kvt_destroy(f);
}

/* --- sweeps ----------------------------------------------------------------------------------- */

TEST(a_drop_during_a_sweep_asks_for_another_pass)
{
    struct kvt *f = kvt_create();
    write_file(f, 'f', 0, SWEEP_VALUES + 10, bytes_str("x"));
    kvt_mark(f, 1);
    kvt_mark(f, 2);
    EXEC(f, WRITE(remove_file(f, 'f')));
    kvt_drop(f, 1);
    assert_int_equal(kvt_sweep_step(f, 1), ERR_BUSY);
    kvt_drop(f, 2);
    kvt_reopen(f);
    kvt_sweep(f, 1);
    assert_int_equal(rows_in(f->store, 1, TABLE_HISTORY), 0);
    assert_int_equal(kv_history_bytes(f->kv, 1), 0);
    assert_false(kv_sweep_due(f->kv, 1));
    kvt_destroy(f);
}

/* --- clones ----------------------------------------------------------------------------------- */

TEST(a_clone_is_the_only_write_and_stays_in_one_shard)
{
    struct kvt *f = kvt_create();
    const struct kv_write good = copy_file(f, 'g', 'f', 0);
    const struct kv_write bad[] = {
        clone_of(good.key, good.hi, E, 0),
        clone_of(good.key, good.hi, bytes_of(A.p, 1), 0),
        clone_of(good.key, good.hi, KEY("\1", "longer"), 0),
        clone_of(good.key, SHARD("\2"), SHARD("\1"), 0),
        clone_of(good.key, block(f, 'h', 0), good.value, 0),
        clone_of(good.hi, good.key, good.value, 0),
    };
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(EXEC(f, WRITE(bad[i]))->status, ERR_INVALID);
    assert_int_equal(EXEC(f, WRITE(good, del(A)))->status, ERR_INVALID);
    assert_int_equal(EXEC(f, COMPARE(absent(E)), WRITE(good))->status, ERR_INVALID);
    assert_int_equal(EXEC(f, READ(get(E)), WRITE(good))->status, ERR_INVALID);
    assert_int_equal(EXEC(f, COMPARE(absent(A)), READ(get(A)), WRITE(good))->status, 0);
    kvt_destroy(f);
}

TEST(a_clone_is_never_prepared)
{
    struct mv m = mv_create();
    struct msg_txn *t = mv_named(&m, (struct msg_txn){WRITE(clone_of(A, A, B, 0))});
    assert_int_equal(kvc_prepare(m.c, 0, (struct txid){1, 1, 1}, t)->status, ERR_INVALID);
    mv_destroy(&m);
}

TEST(a_clone_from_a_missing_mark_fails_and_deletes_nothing)
{
    struct kvt *f = kvt_create();
    write_file(f, 'g', 0, 1, bytes_str("stays"));
    struct msg_txn_reply *r = EXEC(f, COMPARE(absent(A)), WRITE(copy_file(f, 'g', 'f', 7)));
    assert_true(r->status == ERR_FAILED && r->failed == 1);
    assert_string_equal(kvt_get(f, block(f, 'g', 0)), "stays");
    kvt_destroy(f);
}

TEST(one_clone_does_a_bounded_number_of_keys)
{
    struct kvt *f = kvt_create();
    write_file(f, 'f', 0, CLONE_KEYS_MAX + 1, bytes_str("f"));
    write_file(f, 'g', CLONE_KEYS_MAX, 2 * CLONE_KEYS_MAX + 1, bytes_str("g"));
    assert_int_equal(run_clone(f, copy_file(f, 'g', 'f', 0), CLONE_KEYS_MAX + 1), 3);
    assert_int_equal(rows_in(f->store, 1, TABLE_DATA), 2 * (CLONE_KEYS_MAX + 1));
    kvt_destroy(f);
}

TEST(values_from_before_bodies_are_copied_once_and_in_bounded_steps)
{
    struct kvt *f = kvt_create();
    const unsigned n = 2 * CLONE_BYTES_MAX / BLOCK;
    struct bytes value = filled(f, 'f', BLOCK);
    write_file(f, 'f', 0, n, value);
    uint64_t version = kvt_version(f, block(f, 'f', 0));
    assert_int_equal(run_clone(f, copy_file(f, 'g', 'f', 0), n), 2);
    assert_int_equal(kv_take_copied(f->kv), n * BLOCK);
    assert_int_equal(run_clone(f, copy_file(f, 'h', 'f', 0), n), 1);
    assert_int_equal(kv_take_copied(f->kv), 0);
    assert_int_equal(rows_in(f->store, 1, TABLE_BODY), n);
    assert_int_equal(kvt_version(f, block(f, 'f', 0)), version);
    check_value(ASK(f, READ(get(block(f, 'h', n - 1)))), value);
    kvt_destroy(f);
}

TEST(watchers_hear_of_the_target_of_a_clone_and_not_of_its_source)
{
    struct kvt *f = kvt_create();
    EXEC(f, WRITE(put_bytes(A, filled(f, 'a', BLOCK))));
    kv_watch(f->kv, A);
    kv_watch(f->kv, B);
    EXEC(f, WRITE(clone_of(B, KEY("\1", "bz"), A, 0)));
    assert_string_equal(f->changed->str, "b=2 ");
    kvt_destroy(f);
}

static struct kv_write copy_unit(struct kvt *f, uint64_t to, uint64_t from, uint64_t snapshot)
{
    uint8_t *lo = arena_zalloc(&f->arena, DELEGATION_KEY + 1);

    delegation_key(lo, 1, 'I', to);
    return clone_of(bytes_of(lo, DELEGATION_KEY), bytes_of(lo, DELEGATION_KEY + 1),
                    delegation_key(arena_alloc(&f->arena, DELEGATION_KEY), 1, 'I', from), snapshot);
}

TEST(a_delegation_stops_a_clone_of_live_keys_and_nothing_at_a_mark)
{
    struct kvt *f = kvt_create();
    CLEANUP(enc_finish) struct enc e = {0};
    const struct delegation_claim claim = {bytes_str("I"), (uint64_t[]){5}, 1};
    uint64_t holder = kvt_session(f, "holder");
    enc_listener(&e, &(struct msg_listener){holder});
    assert_int_equal(kvt_command(f, KV_CMD_LISTENER, enc_view(&e)), 0);
    const struct kv_write taken = {KV_TAKE, SHARD("\1"),
                                   .value = delegation_claim_encode(&claim, &f->arena)};
    assert_int_equal(AS(f, holder, 1, 1, WRITE(taken))->status, 0);
    assert_int_equal(kvt_mark(f, 1).n_shards, KVT_SHARDS);
    assert_int_equal(EXEC(f, WRITE(copy_unit(f, 6, 5, 0)))->status, ERR_BUSY);
    assert_int_equal(EXEC(f, WRITE(copy_unit(f, 5, 6, 1)))->status, ERR_BUSY);
    assert_int_equal(EXEC(f, WRITE(copy_unit(f, 6, 5, 1)))->status, 0);
    assert_int_equal(ASK_AT(f, 1, READ(get(copy_unit(f, 5, 5, 0).key)))->status, 0);
    kvt_destroy(f);
}

/* --- space ------------------------------------------------------------------------------------ */

static void check_space(struct kvt *f, struct kv_write w, uint64_t frees, uint64_t copies)
{
    const struct msg_txn t = {WRITE(w)};
    uint64_t freed, copied;

    T_OK(kv_try_space(f->kv, &(struct prefetch){0}, &t, &freed, &copied));
    assert_int_equal(freed, frees);
    assert_int_equal(copied, copies);
}

TEST(only_bodies_that_go_count_as_freed)
{
    struct kvt *f = kvt_create();
    write_file(f, 'o', 0, 2, filled(f, 'o', BLOCK));
    kvt_bodies(f);
    write_file(f, 'f', 0, 2, filled(f, 'f', BLOCK));
    check_space(f, remove_file(f, 'o'), 2 * BLOCK, 0);
    check_space(f, remove_file(f, 'f'), 2 * BLOCK, 0);
    check_space(f, trunc_to(block(f, 'f', 0), 10), BLOCK - 10, 0);
    run_clone(f, copy_file(f, 'g', 'f', 0), 2);
    check_space(f, remove_file(f, 'f'), 0, 0);
    EXEC(f, WRITE(remove_file(f, 'g')));
    check_space(f, remove_file(f, 'f'), 2 * BLOCK, 0);
    kvt_mark(f, 1);
    check_space(f, remove_file(f, 'f'), 0, 0);
    check_space(f, write_at(block(f, 'f', 0), 0, "x"), 0, BLOCK - 1);
    check_space(f, remove_file(f, 'o'), 0, 2 * BLOCK);
    kvt_destroy(f);
}

/* --- rescue ----------------------------------------------------------------------------------- */

TEST(a_shard_that_was_staged_in_part_is_consistent_after_its_repair)
{
    static const uint8_t large[BODY_MIN + 1] = {1};
    const struct bytes value = bytes_of(large, sizeof(large));
    CLEANUP(enc_finish) struct enc e = {0};
    bool staged = false;
    enc_mark_set(&e, &(struct msg_mark_set){1, UINT64_MAX});
    for (unsigned pieces = 1; !staged; pieces++) {
        struct mv m = mv_create();
        struct kvc_group *to = &m.c->g[1];
        assert_int_equal(DO(&m, 0, WRITE(put_bytes(E, value), put_bytes(F, value))), 0);
        kvc_entry(m.c, 0, KV_CMD_MARK, enc_view(&e));
        assert_int_equal(DO(&m, 0, WRITE(put_bytes(E, value))), 0);
        assert_int_equal(DO(&m, 0, WRITE(clone_of(F, KEY("\2", "fz"), E, 0))), 0);
        mv_begin(&m);
        m.c->piece = KIB(10);
        for (unsigned i = 0; i < pieces; i++)
            T_OK(mv_stage(&m));
        staged = m.c->ends_pass;
        kv_rescue_shard(to->kv, MOVED, SHARD_OWNED, 2, 0);
        T_OK(kv_rescue_lost_shard(to->kv, MOVED));
        kvt_audit(to->kv, MOVED);
        assert_int_equal(rows_in(to->store, MOVED, TABLE_MARK), 0);
        assert_int_equal(rows_in(to->store, MOVED, TABLE_DATA),
                         2 * rows_in(to->store, MOVED, TABLE_BODY));
        if (staged)
            assert_int_equal(rows_in(to->store, MOVED, TABLE_DATA), 2);
        kvc_destroy(m.c);
    }
}

/* --- the event loop --------------------------------------------------------------------------- */

static struct cold {
    struct kvt *f;
    struct store_mem_disk *disk;
    struct prefetcher prefetcher;
    struct prefetch p;
    const struct store_ops *real;
    struct store_ops ops;
    bool fetching, ranges_cached;
    unsigned waits, rounds;
} cold;

static int counted_get(struct store *s, struct store_view *view, struct bytes key, struct arena *a,
                       struct bytes *ret)
{
    cold.waits += !cold.fetching;
    return cold.real->get(s, view, key, a, ret);
}

static int missed_get(struct store *s, struct store_view *view, struct bytes key, struct arena *a,
                      struct bytes *ret)
{
    return STORE_MISS;
}

static struct store_iter *counted_open(struct store *s, struct store_view *view, struct bytes lo,
                                       struct bytes hi)
{
    cold.waits += !cold.fetching;
    return cold.real->iter_open(s, view, lo, hi);
}

static bool range_misses(void *arg)
{
    return !cold.ranges_cached;
}

static void on_ready(struct prefetch *p)
{
}

/* Keys always miss; ranges until the first fetches have ended. */
static struct kvt *cold_create(void)
{
    struct store *s;
    cold = (struct cold){.disk = store_mem_disk_create(), .p = {&cold.prefetcher, on_ready}};
    cold.prefetcher.stores = store_mem_maker_create(cold.disk);
    store_mem_disk_set_misses(cold.disk, range_misses, NULL);
    T_OK(store_mem_open(cold.disk, "state", &s));
    cold.real = s->ops;
    cold.ops = *s->ops;
    cold.ops.get = counted_get;
    cold.ops.try_get = missed_get;
    cold.ops.iter_open = counted_open;
    s->ops = &cold.ops;
    cold.f = kvt_on(s);
    cold.f->client = kvt_session(cold.f, "cold");
    return cold.f;
}

static void cold_destroy(void)
{
    cold.f->store->ops = cold.real;
    kvt_destroy(cold.f);
    store_maker_destroy(cold.prefetcher.stores);
    store_mem_disk_destroy(cold.disk);
}

static bool fetch(int err)
{
    if (err != STORE_MISS) {
        T_OK(err);
        return false;
    }
    cold.rounds++;
    cold.fetching = true;
    prefetch_start(&cold.p, false);
    cold.prefetcher.stores->poll(cold.prefetcher.stores);
    cold.fetching = false;
    cold.ranges_cached = true;
    return true;
}

/* The call misses, never waits for the disk, and needs at most so many rounds of fetches. */
#define COLD(most, call)                                                                           \
    do {                                                                                           \
        cold.waits = cold.rounds = 0;                                                              \
        cold.ranges_cached = false;                                                                \
        while (fetch(call))                                                                        \
            ;                                                                                      \
        prefetch_clear(&cold.p);                                                                   \
        assert_int_equal(cold.waits, 0);                                                           \
        assert_true(cold.rounds >= 1 && cold.rounds <= (most));                                    \
    } while (0)

static void apply_cold(struct kvt *f, unsigned most, struct enc *e)
{
    const struct kv_entry entry = {++f->index, 1, f->time, enc_view(e)};
    COLD(most, kv_try_apply(f->kv, &cold.p, &entry, 1, NULL));
    enc_finish(e);
}

static void write_cold(struct kvt *f, unsigned most, struct kv_write w)
{
    struct enc e = {0};
    f->seq++;
    enc_u8(&e, KV_CMD_TXN);
    enc_txn(&e, &(struct msg_txn){f->client, f->seq, f->seq, WRITE(w)});
    apply_cold(f, most, &e);
}

TEST(nothing_waits_for_the_disk_and_all_bodies_are_fetched_together)
{
    struct kvt *f = cold_create();
    const struct msg_txn all = {READ(scan(block(f, 'f', 0), block(f, 'f', ALL), 0))};
    const struct msg_txn gets = {READ(get(block(f, 'f', 0)), get(block(f, 'f', 1)))};
    const struct msg_txn removal = {WRITE(remove_file(f, 'f'))};
    const struct view_range range = {.shard = 1, .rows_max = 99, .bytes_max = MIB(1)};
    uint64_t frees, copies;
    struct msg_txn_reply r;
    struct kv_held held;
    struct kv_pair *rows;
    struct enc e = {0};
    uint32_t n;
    bool end;
    kvt_bodies(f);
    write_file(f, 'f', 0, 8, filled(f, 'f', BLOCK));
    COLD(2, kv_try_read(f->kv, &cold.p, &all, &f->arena, &r));
    COLD(2, kv_try_read(f->kv, &cold.p, &gets, &f->arena, &r));
    COLD(2, kv_try_space(f->kv, &cold.p, &removal, &frees, &copies));
    assert_int_equal(frees, 8 * BLOCK);
    COLD(2, kv_try_view_rows(f->kv, &cold.p, NULL, &range, &f->arena, &rows, &n, &end));
    kvt_mark(f, 1);
    write_cold(f, 1, copy_file(f, 'g', 'f', 0));
    write_cold(f, 2, copy_file(f, 'h', 'f', 1));
    write_cold(f, 2, put(block(f, 'f', 0), "blind"));
    write_cold(f, 2, remove_file(f, 'f'));
    COLD(2, kv_read_at(f->kv, &cold.p, 1, &all, &f->arena, &r));
    COLD(3, kv_read_at(f->kv, &cold.p, 1, &gets, &f->arena, &r));
    const struct kv_held_query query = {1, (uint64_t[]){1}, 1};
    COLD(1, kv_history_held(f->kv, &cold.p, &query, &f->arena, &held));
    kvt_drop(f, 1);
    enc_u8(&e, KV_CMD_SWEEP);
    enc_sweep(&e, &(struct msg_sweep){1});
    apply_cold(f, 2, &e);
    kvt_audit(f->kv, 1);
    cold_destroy();
}

T_MAIN()
