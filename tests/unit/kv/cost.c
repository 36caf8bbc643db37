/* SPDX-License-Identifier: Apache-2.0 */
/* What must not cost by the bytes of the values that it meets, on the real disk. */
#include "tests/unit/kv/marking.h"

#include <stdio.h>
#include "cluster/kv/layout.h"
#include "tests/unit/store/state/disk_store.h"

#define KEYS  600
#define VALUE KIB(64)

static struct bytes key_of(struct kvt *f, unsigned i)
{
    const char *text = arena_printf(&f->arena, "__%04u", i);
    uint8_t *p = arena_alloc(&f->arena, 6);
    memcpy(p, text, 6);
    put_be16(p, 1);
    return bytes_of(p, 6);
}

/* A state machine whose store has KEYS large values in files, opened anew. */
static struct kvt *with_values_in(const char *dir, bool bodies)
{
    static const char value[VALUE];
    struct kvt *f = kvt_on(open_store(dir));
    f->client = kvt_session(f, "writer");
    if (bodies)
        kvt_bodies(f);
    for (unsigned i = 0; i < KEYS; i++)
        EXEC(f, WRITE(put_bytes(key_of(f, i), bytes_of(value, VALUE))));
    uint64_t client = f->client, seq = f->seq;
    T_OK(flush(f->store));
    kvt_destroy(f);
    f = kvt_on(open_store(dir));
    f->client = client;
    f->seq = seq;
    return f;
}

static struct kvt *with_large_values(void)
{
    return with_values_in(t_path(t_tmpdir(), "store"), false);
}

/* Beside what the operations may: keys, and little else. */
static void check_read(uint64_t before, uint64_t may)
{
    uint64_t n = bytes_read() - before;
    print_message("%llu KiB read for %u values of 64 KiB\n", (unsigned long long)n / 1024, KEYS);
    assert_true(n < may + KEYS * VALUE / 20);
}

TEST(a_range_is_removed_without_reading_its_values)
{
    struct kvt *f = with_large_values();
    uint64_t before = bytes_read();
    for (unsigned i = 0; i < KEYS; i += 200) {
        struct msg_txn_reply *r = EXEC(f, WRITE(del_range(SHARD("\1"), SHARD("\2"), 200)));
        assert_int_equal(r->deleted[0].value, 200);
    }
    assert_int_equal(EXEC(f, COMPARE(empty_range(SHARD("\1"), SHARD("\2"))))->status, 0);
    check_read(before, 0);
    kvt_destroy(f);
}

TEST(values_from_before_bodies_are_read_only_if_a_mark_keeps_them)
{
    struct kvt *f = with_large_values();
    kvt_bodies(f);
    uint64_t before = bytes_read();
    EXEC(f, WRITE(del_range(SHARD("\1"), SHARD("\2"), KEYS - 40)));
    check_read(before, 0);
    kvt_mark(f, 1);
    EXEC(f, WRITE(del_range(SHARD("\1"), SHARD("\2"), KEYS)));
    assert_int_equal(rows_in(f->store, 1, TABLE_BODY), 40);
    assert_int_equal(ASK_AT(f, 1, READ(get(key_of(f, KEYS - 1))))->reads[0].size, VALUE);
    kvt_audit(f->kv, 1);
    kvt_destroy(f);
}

/* Destroys the values in the blob files, but not the keys. */
static struct kvt *with_damaged_values(void)
{
    const char *dir = t_path(t_tmpdir(), "store");
    struct kvt *f = with_values_in(dir, false);
    struct msg_txn_reply r;
    t_shell("for f in %s/*.blob; do dd if=/dev/zero of=$f bs=64k seek=1 count=4 conv=notrunc "
            "status=none; done",
            dir);
    assert_int_equal(kv_read(f->kv, &(struct msg_txn){READ(get(key_of(f, 2)))}, &f->arena, &r),
                     STORE_DAMAGED);
    kvt_bodies(f);
    EXEC(f, WRITE(put_bytes(key_of(f, 9), bytes_of(arena_zalloc(&f->arena, VALUE), VALUE))));
    return f;
}

TEST(a_damaged_value_that_no_mark_needs_can_be_replaced_or_deleted)
{
    struct kvt *f = with_damaged_values();
    assert_int_equal(EXEC(f, WRITE(put(key_of(f, 2), "new"), del(key_of(f, 3))))->status, 0);
    assert_string_equal(kvt_get(f, key_of(f, 2)), "new");
    assert_null(kvt_get(f, key_of(f, 3)));
    kvt_destroy(f);
}

TEST(a_damaged_value_that_a_mark_needs_is_reported_and_not_dropped)
{
    struct kvt *f = with_damaged_values();
    struct enc e CLEANUP(enc_finish) = {0};
    kvt_mark(f, 1);
    f->seq++;
    enc_u8(&e, KV_CMD_TXN);
    enc_txn(&e, &(struct msg_txn){f->client, f->seq, f->seq, WRITE(del(key_of(f, 2)))});
    T_ERR(ERR_CORRUPT, kvt_apply(f, enc_view(&e)));
    kvt_destroy(f);
}

TEST(bodies_are_kept_cloned_and_swept_without_being_read_or_written)
{
    const char *dir = t_path(t_tmpdir(), "store");
    struct kvt *f = with_values_in(dir, true);
    uint64_t read = bytes_read(), written = bytes_written();
    kvt_mark(f, 1);
    EXEC(f, WRITE(del_range(SHARD("\1"), SHARD("\2"), KEYS)));
    const struct kv_write copy = clone_of(KEY("\1", "c"), KEY("\1", "cz"), KEY("\1", "0"), 1);
    assert_int_equal(EXEC(f, WRITE(copy))->deleted[0].value, KEYS);
    T_OK(flush(f->store));
    assert_true(bytes_written() - written < KEYS * VALUE / 100);
    EXEC(f, WRITE(del_range(SHARD("\1"), SHARD("\2"), KEYS)));
    kvt_drop(f, 1);
    kvt_sweep(f, 1);
    check_read(read, 0);
    assert_true(blob_files_bytes(dir) > KEYS * VALUE);
    T_OK(flush(f->store));
    f->store->ops->collect(f->store, GIB(1));
    T_EVENTUALLY(blob_files_bytes(dir) < KEYS * VALUE / 10);
    kvt_destroy(f);
}

TEST(keys_alone_are_told_without_reading_their_values)
{
    struct kvt *f = with_large_values();
    struct kv_read all = scan_keys(SHARD("\1"), SHARD("\2"), KEYS);
    all.off = KV_SCAN_KEYS;
    uint64_t before = bytes_read();
    assert_int_equal(ASK(f, READ(all))->reads[0].n_pairs, KEYS);
    check_read(before, 0);
    kvt_destroy(f);
}

static unsigned step(struct kvt *f, enum kv_command cmd)
{
    const struct msg_shard_move m = {.num = 1, .shard = 1, .peer = 1};
    struct enc e CLEANUP(enc_finish) = {0};
    enc_shard_move(&e, &m);
    return kvt_command(f, cmd, enc_view(&e));
}

TEST(a_shard_that_moved_is_deleted_without_reading_its_values)
{
    struct kvt *f = with_large_values();
    unsigned steps = 1;
    assert_int_equal(step(f, KV_CMD_MOVE_BEGIN), 0);
    assert_int_equal(step(f, KV_CMD_MOVE_CLOSE), 0);
    assert_int_equal(step(f, KV_CMD_MOVE_FREEZE), 0);
    uint64_t before = bytes_read();
    while (step(f, KV_CMD_MOVE_DELETE) == ERR_BUSY)
        steps++;
    assert_int_equal(kv_shard(f->kv, 1)->state, SHARD_FOREIGN);
    check_read(before, steps * VALUE);
    kvt_destroy(f);
}

T_MAIN()
