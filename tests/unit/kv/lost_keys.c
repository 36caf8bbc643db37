/* SPDX-License-Identifier: Apache-2.0 */
/* Lost values, as health and a backup see them. */
#include "cluster/kv/lost/lost_keys.h"

#include "cluster/kv/lost/lost_inline.h"
#include "cluster/kv/nowait.h"
#include "cluster/store/pages/damage.h"
#include "tests/lib/page_damage.h"
#include "tests/unit/kv/paged.h"

static struct store_mem_disk *disk;

/* A and B are inline, as an old release has stored them. C, D and E have pages. */
static struct kvt *setup(void)
{
    struct store *store;
    disk = store_mem_disk_create();
    T_OK(store_mem_open(disk, PAGED_DIR, &store));
    struct kvt *f = kvt_on(store);
    const struct bytes block = noise(&f->arena, 1, BLOCK);
    f->client = kvt_session(f, "fixture");
    EXEC(f, WRITE(put_bytes(A, block), put_bytes(B, block)));
    kvt_bodies(f);
    kvt_pages(f);
    EXEC(f, WRITE(put_bytes(C, block), put_bytes(D, block), put_bytes(E, block)));
    return f;
}

static void teardown(struct kvt *f)
{
    kvt_destroy(f);
    store_mem_disk_destroy(disk);
}

/* Returns its key in the store. */
static struct bytes damage(struct kvt *f, struct bytes key)
{
    const bool is_inline = bytes_cmp(key, C) < 0;
    struct bytes value;
    store_flush_now(f->store);
    key = is_inline ? layout_data_key(&f->arena, key) : body_key_of(f->store, key, &f->arena);
    if (is_inline)
        store_mem_disk_set_readable(disk, key, false);
    else
        assert_true(page_damage_plant(disk, PAGED_DIR, f->store, (struct page_damage){key, 0}));
    assert_int_equal(f->store->ops->get(f->store, NULL, key, &f->arena, &value), STORE_DAMAGED);
    return key;
}

static void lose(struct kvt *f, struct bytes key)
{
    struct damaged_value v;
    assert_true(pages_find_damage(f->store->pages, damage(f, key), &f->arena, &v));
    pages_set_lost(f->store->pages, v.key, v.serial);
}

/* "key@snapshot " of each. */
static const char *lost_keys(struct kvt *f)
{
    struct msg_lost_keys piece = {0};
    const char *text = "";
    T_OK(kv_settle(f->kv));
    do {
        T_OK(kv_lost_keys(f->kv, NULL, piece.next, &f->arena, &piece));
        for (uint32_t i = 0; i < piece.n_keys; i++)
            text = arena_printf(&f->arena, "%s%c@%u ", text, piece.keys[i].key.p[2],
                                (unsigned)piece.keys[i].snapshot);
    } while (piece.next.n > 0);
    return text;
}

TEST(a_value_that_may_still_be_repaired_is_not_listed)
{
    struct kvt *f = setup();
    (void)damage(f, A);
    (void)damage(f, C);
    assert_string_equal(lost_keys(f), "");
    teardown(f);
}

TEST(lost_bodies_and_inline_values_are_listed_by_their_keys)
{
    struct kvt *f = setup();
    lose(f, B);
    assert_string_equal(lost_keys(f), "b@0 ");
    lose(f, D);
    lose(f, E);
    assert_string_equal(lost_keys(f), "b@0 d@0 e@0 ");
    teardown(f);
}

TEST(a_deleted_value_is_listed_for_each_snapshot_that_has_it)
{
    struct kvt *f = setup();
    lose(f, C);
    (void)kvt_mark(f, 1);
    (void)kvt_mark(f, 2);
    EXEC(f, WRITE(del(C)));
    (void)kvt_mark(f, 3);
    assert_string_equal(lost_keys(f), "c@1 c@2 ");
    teardown(f);
}

TEST(a_key_is_found_behind_many_pieces)
{
    struct kvt *f = setup();
    for (unsigned i = 0; i < 5000; i++) {
        const uint8_t key[] = {0, 1, 'c', (uint8_t)(i >> 8), (uint8_t)i};
        EXEC(f, WRITE(put(bytes_of(key, sizeof(key)), "small")));
    }
    lose(f, D);
    assert_string_equal(lost_keys(f), "d@0 ");
    teardown(f);
}

/* The keys of each piece of shard 1; a lost one is in brackets, with its version. */
static const char *pieces(struct kvt *f)
{
    struct kv_pair lost, *rows;
    struct view_range range = {.shard = 1, .rows_max = 9, .bytes_max = MIB(1), .ret_lost = &lost};
    const char *text = "";
    for (bool end = false; !end;) {
        uint32_t n = 0;
        int err = view_rows(f->store, NULL, &range, &f->arena, &rows, &n, &end);
        if (err == STORE_LOST)
            text = arena_printf(&f->arena, "%s[%c%u]", text, lost.key.p[2], (unsigned)lost.version);
        else
            T_OK(err);
        for (uint32_t i = 0; i < n; i++)
            text = arena_printf(&f->arena, "%s%c", text, rows[i].key.p[2]);
        range.after = n > 0 ? rows[n - 1].key : lost.key;
    }
    return text;
}

TEST(a_view_gives_all_rows_around_lost_values)
{
    struct kvt *f = setup();
    lose(f, B);
    assert_string_equal(pieces(f), "a[b0]cd");
    lose(f, D);
    assert_string_equal(pieces(f), "a[b0]c[d2]");
    teardown(f);
}

static void on_fetched(struct prefetch *p)
{
}

static int judge(struct kvt *f, struct msg_txn t)
{
    struct prefetcher by = {store_mem_maker_create(disk)};
    struct prefetch p = {&by, on_fetched};
    int err;
    while ((err = kv_try_inputs(f->kv, &p, &t, true)) == STORE_MISS) {
        prefetch_start(&p, false);
        by.stores->poll(by.stores);
    }
    prefetch_clear(&p);
    store_maker_destroy(by.stores);
    return err;
}

#define JUDGES(f, expected, ...)                                                                   \
    assert_int_equal(judge((f), (struct msg_txn){__VA_ARGS__}), (expected))

TEST(a_transaction_that_needs_a_damaged_inline_value_is_not_logged)
{
    struct kvt *f = setup();
    (void)damage(f, A);
    lose(f, B);
    lose(f, C);
    JUDGES(f, STORE_DAMAGED, WRITE(write_at(A, 5, "x")));
    JUDGES(f, STORE_LOST, WRITE(trunc_to(B, 5)));
    JUDGES(f, STORE_LOST, COMPARE(version(B, 1)), WRITE(del(D)));
    JUDGES(f, STORE_LOST, READ(get(B)), WRITE(del(D)));
    JUDGES(f, STORE_LOST, WRITE(clone_of(D, KEY("\1", "d\1"), B, 0)));
    JUDGES(f, 0, WRITE(write_at(C, 5, "x")));
    teardown(f);
}

TEST(a_transaction_that_needs_the_bytes_of_a_lost_body_is_not_logged)
{
    const struct kv_write time = {.op = KV_TIME64, .key = C};
    const struct kv_compare bytes = {.op = KV_BYTES, .key = C, .value = bytes_str("x")};
    struct kvt *f = setup();
    lose(f, C);
    JUDGES(f, STORE_LOST, WRITE(time));
    JUDGES(f, STORE_LOST, READ(get(C)), WRITE(del(D)));
    JUDGES(f, STORE_LOST, COMPARE(bytes), WRITE(del(D)));
    teardown(f);
}

TEST(a_lost_inline_value_can_be_replaced_unless_a_snapshot_would_keep_it)
{
    struct kvt *f = setup();
    lose(f, B);
    JUDGES(f, 0, WRITE(put(B, "new"), del_range(A, D, 9)));
    (void)kvt_mark(f, 1);
    JUDGES(f, STORE_LOST, WRITE(put(B, "new")));
    JUDGES(f, STORE_LOST, WRITE(del_range(A, D, 9)));
    teardown(f);
}

/* --- giving up -------------------------------------------------------------------------------- */

static struct msg_abandon find_lost(struct kvt *f)
{
    struct msg_abandon m;
    assert_true(kv_find_lost_inline(f->kv, A, E, &f->arena, &m));
    return m;
}

static unsigned abandon(struct kvt *f, struct msg_abandon m)
{
    CLEANUP(enc_finish) struct enc e = {0};
    enc_abandon(&e, &m);
    return kvt_command(f, KV_CMD_ABANDON, enc_view(&e));
}

TEST(a_value_that_was_given_up_can_be_deleted_and_stays_lost_in_its_snapshot)
{
    struct kvt *f = setup();
    struct msg_txn_reply reply;
    lose(f, B);
    (void)kvt_mark(f, 1);
    assert_int_equal(abandon(f, find_lost(f)), 0);
    JUDGES(f, 0, WRITE(del(B)));
    EXEC(f, WRITE(del(B)));
    kvt_audit(f->kv, 1);
    assert_int_equal(kv_read_at(f->kv, NULL, 1, &(struct msg_txn){READ(get(B))}, &f->arena, &reply),
                     STORE_LOST);
    kvt_drop(f, 1);
    kvt_sweep(f, 1);
    store_flush_now(f->store);
    assert_int_equal(pages_count_damage(f->store->pages).damaged, 0);
    teardown(f);
}

TEST(a_value_that_is_newer_than_a_snapshot_is_given_up_without_harm_to_that)
{
    struct kvt *f = setup();
    const struct msg_txn read = {READ(get(B))};
    struct msg_txn_reply reply;
    (void)kvt_mark(f, 1);
    EXEC(f, WRITE(put_bytes(B, noise(&f->arena, 2, BODY_MIN - 1))));
    (void)kvt_mark(f, 2);
    lose(f, B);
    assert_int_equal(abandon(f, find_lost(f)), 0);
    EXEC(f, WRITE(del(B)));
    kvt_audit(f->kv, 1);
    assert_int_equal(kv_read_at(f->kv, NULL, 2, &read, &f->arena, &reply), STORE_LOST);
    T_OK(kv_read_at(f->kv, NULL, 1, &read, &f->arena, &reply));
    assert_true(bytes_eq(reply.reads[0].value, noise(&f->arena, 1, BLOCK)));
    teardown(f);
}

TEST(a_value_that_has_replaced_a_lost_one_is_not_given_up)
{
    for (size_t size = BODY_MIN - 1; size <= BODY_MIN; size++) {
        struct kvt *f = setup();
        lose(f, B);
        const struct msg_abandon m = find_lost(f);
        EXEC(f, WRITE(put_bytes(B, noise(&f->arena, 2, size))));
        assert_int_equal(abandon(f, m), ERR_STALE);
        teardown(f);
    }
}

T_MAIN()
