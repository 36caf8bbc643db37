/* SPDX-License-Identifier: Apache-2.0 */
/* What entries, reads, digests and moves do with a body that has a bad page. */
#include "cluster/kv/digest.h"
#include "cluster/kv/shard/export.h"
#include "cluster/store/pages/damage.h"
#include "tests/lib/page_damage.h"
#include "tests/lib/pages_audit.h"
#include "tests/unit/kv/mv.h"
#include "tests/unit/kv/paged.h"

#define BAD (2 * PAGE_BYTES) /* where the bad page begins */

/* Groups 0 and 1 on page stores. In group 0, E and F have block(). */
struct rig {
    struct store_mem_disk *disks[2];
    struct mv m;
    struct arena *arena;
};

static struct bytes block(struct rig *r)
{
    return noise(r->arena, 1, BLOCK);
}

static struct store *store_of(struct rig *r, unsigned group)
{
    T_OK(kv_settle(r->m.c->g[group].kv));
    return r->m.c->g[group].store;
}

static void command(struct rig *r, unsigned group, enum kv_command cmd)
{
    assert_int_equal(kvc_status(r->m.c, group, cmd, &(struct enc){0}), 0);
}

static struct rig setup(bool has_pages)
{
    struct store *stores[2];
    struct rig r = {0};

    for (unsigned i = 0; i < 2; i++) {
        r.disks[i] = store_mem_disk_create();
        T_OK(store_mem_open(r.disks[i], PAGED_DIR, &stores[i]));
    }
    r.m.c = kvc_create_on(stores, 2);
    r.m.client = kvc_session(r.m.c);
    r.arena = &r.m.c->arena;
    command(&r, 0, KV_CMD_BODIES);
    if (has_pages)
        command(&r, 0, KV_CMD_PAGES);
    assert_int_equal(DO(&r.m, 0, WRITE(put_bytes(E, block(&r)), put_bytes(F, block(&r)))), 0);
    return r;
}

static void teardown(struct rig *r)
{
    for (unsigned i = 0; i < 2; i++)
        T_OK(pages_audit(store_of(r, i)->pages, NULL));
    kvc_destroy(r->m.c);
    for (unsigned i = 0; i < 2; i++)
        store_mem_disk_destroy(r->disks[i]);
}

/* E's page at BAD, or all of it if it has no pages. Returns the key of its body. */
static struct bytes damage(struct rig *r)
{
    struct store *s = store_of(r, 0);
    const struct bytes key = body_key_of(s, E, r->arena);

    store_flush_now(s);
    if (!page_damage_plant(r->disks[0], PAGED_DIR, s, (struct page_damage){key, BAD}))
        store_mem_disk_set_readable(r->disks[0], key, false);
    return key;
}

/* 0 only if the bytes are those of block(). */
static int read_part(struct rig *r, unsigned group, struct bytes key, uint32_t off, uint32_t len)
{
    struct msg_txn_reply reply;
    int err = kv_read(r->m.c->g[group].kv, &(struct msg_txn){READ(get_part(key, off, len))},
                      r->arena, &reply);

    if (err == 0)
        assert_true(bytes_eq(reply.reads[0].value, bytes_of(block(r).p + off, len)));
    return err;
}

/* As a node does when no member has it. */
static void lose(struct rig *r)
{
    const struct bytes key = damage(r);
    struct damaged_value v;

    assert_int_equal(read_part(r, 0, E, 0, BLOCK), STORE_DAMAGED);
    assert_true(pages_find_damage(store_of(r, 0)->pages, key, r->arena, &v));
    pages_set_lost(store_of(r, 0)->pages, key, v.serial);
}

static void check_only_bad_page_fails(struct rig *r, unsigned group)
{
    T_OK(read_part(r, group, E, 0, BAD));
    assert_int_equal(read_part(r, group, E, BAD + 7, 1), STORE_DAMAGED);
    T_OK(read_part(r, group, E, BAD + PAGE_BYTES, BLOCK - BAD - PAGE_BYTES));
    T_OK(read_part(r, group, F, 0, BLOCK));
}

/* --- entries and reads ------------------------------------------------------------------------ */

TEST(only_a_read_of_the_bad_page_fails)
{
    struct rig r = setup(true);
    damage(&r);
    check_only_bad_page_fails(&r, 0);
    teardown(&r);
}

TEST(a_patch_of_a_bad_page_succeeds_and_one_that_covers_it_makes_it_sound)
{
    struct rig r = setup(true);
    damage(&r);
    assert_int_equal(DO(&r.m, 0, READ(get_part(E, BLOCK, 0)), WRITE(write_at(E, BAD + 1, "x"))), 0);
    check_only_bad_page_fails(&r, 0);
    DO(&r.m, 0, WRITE(write_bytes(E, BAD, bytes_of(block(&r).p + BAD, PAGE_BYTES))));
    T_OK(read_part(&r, 0, E, 0, BLOCK));
    teardown(&r);
}

TEST(a_damaged_body_from_before_pages_can_be_patched_cut_and_deleted)
{
    struct rig r = setup(false);
    damage(&r);
    command(&r, 0, KV_CMD_PAGES);
    assert_int_equal(DO(&r.m, 0, WRITE(write_bytes(E, 0, bytes_of(block(&r).p, BAD)))), 0);
    assert_int_equal(DO(&r.m, 0, WRITE(trunc_to(E, BAD + 9))), 0);
    T_OK(read_part(&r, 0, E, 0, BAD));
    assert_int_equal(read_part(&r, 0, E, BAD, 1), STORE_DAMAGED);
    assert_int_equal(DO(&r.m, 0, WRITE(del(E))), 0);
    assert_int_equal(pages_count_damage(store_of(&r, 0)->pages).damaged, 0);
    teardown(&r);
}

TEST(an_entry_that_needs_a_bad_page_stops_the_replica_as_damaged)
{
    CLEANUP(enc_finish) struct enc data = {0};
    struct rig r = setup(true);
    struct kvc_group *g = &r.m.c->g[0];
    damage(&r);
    enc_u8(&data, KV_CMD_TXN);
    enc_txn(&data, mv_named(&r.m, (struct msg_txn){READ(get_part(E, BAD, 1)), WRITE(del(F))}));
    const struct kv_entry e = {g->log->len + 1, 1, g->time + 1, .data = enc_view(&data)};
    T_ERR(ERR_CORRUPT, kv_apply(g->kv, &e, 1, NULL));
    kv_close(g->kv);
    T_OK(kv_open(g->store, 0, KVT_SHARDS, &g->kv, NULL));
    T_OK(read_part(&r, 0, F, 0, BLOCK));
    teardown(&r);
}

TEST(a_large_row_of_the_group_that_is_damaged_makes_the_opening_fail_as_corrupt)
{
    struct rig r = setup(true);
    struct bytes key, value;
    struct kv *kv;
    kvc_prepare(r.m.c, 0, (struct txid){1, 1, 1},
                mv_named(&r.m, (struct msg_txn){WRITE(put_bytes(A, block(&r)))}));
    struct store *s = store_of(&r, 0);
    struct store_iter *it = store_names_open(s, bytes_str("\xff"), BYTES_NONE);
    while (s->ops->iter_next(it, &key, &value))
        store_mem_disk_set_readable(r.disks[0], key, value.n < BLOCK);
    T_OK(s->ops->iter_close(it));
    T_ERR(ERR_CORRUPT, kv_open(s, 0, KVT_SHARDS, &kv, NULL));
    kvc_destroy(r.m.c);
    store_mem_disk_destroy(r.disks[0]);
    store_mem_disk_destroy(r.disks[1]);
}

/* --- digests ---------------------------------------------------------------------------------- */

static struct digest *digest_of_all(void)
{
    return digest_create(BYTES_NONE, BYTES_NONE, DIGEST_EVERY, UINT64_MAX, NULL, 0);
}

static int digest_go_on(struct rig *r, struct digest *d)
{
    return digest_step(d, store_of(r, 0), NULL, 1000, SIZE_MAX);
}

static uint64_t hash_of(struct digest *d)
{
    unsigned n;
    const uint64_t hash = digest_pieces(d, &n)[0].hash;

    digest_destroy(d);
    return hash;
}

TEST(a_digest_goes_on_after_a_repair_as_if_nothing_had_happened)
{
    struct rig r = setup(true);
    struct digest *sound = digest_of_all(), *d = digest_of_all();
    assert_int_equal(digest_go_on(&r, sound), 1);
    struct value_copy copy = {damage(&r), .bytes = bytes_of(block(&r).p + BAD, PAGE_BYTES)};
    assert_int_equal(digest_go_on(&r, d), STORE_DAMAGED);
    page_set_add(&copy.pages, BAD / PAGE_BYTES);
    T_OK(pages_repair(store_of(&r, 0)->pages, &copy));
    assert_int_equal(digest_go_on(&r, d), 1);
    assert_int_equal(digest_lost(d), 0);
    assert_int_equal(hash_of(d), hash_of(sound));
    teardown(&r);
}

TEST(a_digest_counts_a_lost_value_and_goes_past_it)
{
    struct rig r = setup(true);
    struct digest *sound = digest_of_all(), *d = digest_of_all();
    assert_int_equal(digest_go_on(&r, sound), 1);
    lose(&r);
    assert_int_equal(digest_go_on(&r, d), 1);
    assert_int_equal(digest_lost(d), 1);
    assert_int_equal(digest_rows(d), digest_rows(sound));
    digest_destroy(d);
    digest_destroy(sound);
    teardown(&r);
}

/* --- moves ------------------------------------------------------------------------------------ */

TEST(a_move_waits_for_a_page_that_may_still_be_repaired)
{
    struct rig r = setup(true);
    command(&r, 1, KV_CMD_PAGES);
    damage(&r);
    mv_begin(&r.m);
    assert_int_equal(mv_stage(&r.m), STORE_DAMAGED);
    teardown(&r);
}

TEST(a_lost_page_stays_lost_in_a_move_and_all_others_arrive)
{
    static const size_t pieces[] = {0, BAD, BAD + 100, 1000};

    for (size_t i = 0; i < ARRAY_LEN(pieces); i++) {
        struct rig r = setup(true);
        command(&r, 1, KV_CMD_PAGES);
        lose(&r);
        r.m.c->piece = pieces[i];
        kvc_move(r.m.c, 0, 1, MOVED, 1);
        check_only_bad_page_fails(&r, 1);
        assert_int_equal(pages_count_damage(store_of(&r, 0)->pages).damaged, 0);
        kvt_audit(r.m.c->g[1].kv, MOVED);
        teardown(&r);
    }
}

TEST(a_page_that_is_lost_after_its_body_was_written_in_a_move_stays_lost)
{
    struct rig r = setup(true);
    command(&r, 1, KV_CMD_PAGES);
    mv_begin(&r.m);
    T_OK(mv_stage(&r.m));
    DO(&r.m, 0, WRITE(write_at(E, BAD, "new")));
    lose(&r);
    mv_freeze(&r.m);
    mv_finish(&r.m);
    check_only_bad_page_fails(&r, 1);
    teardown(&r);
}

TEST(a_group_takes_a_lost_page_only_once_it_has_pages)
{
    struct rig r = setup(true);
    lose(&r);
    mv_begin(&r.m);
    T_ERR(ERR_BUSY, mv_stage(&r.m));
    command(&r, 1, KV_CMD_PAGES);
    T_OK(mv_stage(&r.m));
    teardown(&r);
}

TEST(a_lost_body_from_before_pages_arrives_with_all_pages_lost)
{
    struct rig r = setup(false);
    command(&r, 1, KV_CMD_PAGES);
    lose(&r);
    kvc_move(r.m.c, 0, 1, MOVED, 1);
    assert_int_equal(read_part(&r, 1, E, 0, 1), STORE_DAMAGED);
    T_OK(read_part(&r, 1, F, 0, BLOCK));
    teardown(&r);
}

static unsigned stage(struct rig *r, struct shard_row row)
{
    struct enc e = {0};

    enc_shard_stage(&e, &(struct msg_shard_stage){.shard = MOVED,
                                                  .num = 1,
                                                  .seq = kv_shard(r->m.c->g[1].kv, MOVED)->staged,
                                                  .next = bytes_str("more"),
                                                  .n_rows = 1,
                                                  .rows = &row});
    return kvc_status(r->m.c, 1, KV_CMD_MOVE_STAGE, &e);
}

TEST(malformed_rows_of_bodies_are_refused)
{
    const uint8_t name[1 + BODY_NAME] = {TABLE_BODY}, inline_name[] = {TABLE_DATA, 'e'};
    const struct bytes key = bytes_of(name, sizeof(name));
    const size_t head = sizeof(struct page_set);
    struct rig r = setup(true);
    const uint8_t *p = noise(r.arena, 2, VALUE_MAX + 1).p;
    const struct shard_row rows[] = {
        {ROW_DAMAGED + 1, 0, key, bytes_of(p, BLOCK)},
        {ROW_DAMAGED, 0, bytes_of(inline_name, sizeof(inline_name)), bytes_of(p, BLOCK)},
        {ROW_DAMAGED, 0, key, bytes_of(p, head)},
        {ROW_DAMAGED, BLOCK, key, bytes_of(p, head - 1)},
        {ROW_THERE, 0, key, bytes_of(p, VALUE_MAX + 1)},
        {ROW_THERE, BLOCK, key, bytes_of(p, VALUE_MAX - BLOCK + 1)},
        {ROW_THERE, BLOCK - 1, key, bytes_of(p, 1)},
        {ROW_THERE, UINT32_MAX, key, bytes_of(p, 2)},
    };
    command(&r, 1, KV_CMD_PAGES);
    assert_int_equal(stage(&r, (struct shard_row){ROW_THERE, 0, key, block(&r)}), 0);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_int_equal(stage(&r, rows[i]), ERR_INVALID);
    teardown(&r);
}

T_MAIN()
