/* SPDX-License-Identifier: Apache-2.0 */
/* Under a mark, a small entry may copy many values from before bodies. That work is bounded. */
#include "cluster/kv/layout.h"
#include "cluster/kv/nowait.h"
#include "cluster/kv/txn.h"
#include "tests/unit/kv/marking.h"

/* Shard 1 has n inline values of 1 MiB and shard 2 one byte, all under mark 1. */
static struct kvt *with_marked_values(unsigned n)
{
    struct kvt *f = kvt_create();
    const struct bytes value = bytes_of(arena_zalloc(&f->arena, VALUE_MAX), VALUE_MAX);

    ram_store_forget(f->store);
    for (unsigned i = 0; i < n; i++) {
        const uint8_t key[] = {0, 1, (uint8_t)i};

        EXEC(f, WRITE(put_bytes(bytes_of(key, sizeof(key)), value)));
    }
    EXEC(f, WRITE(put(E, "1")));
    kvt_mark(f, 1);
    return f;
}

TEST(the_ranges_of_one_transaction_put_a_bounded_amount_into_history)
{
    struct kvt *f = with_marked_values(TXN_KEPT_MAX / VALUE_MAX);
    const struct msg_txn both = {WRITE(del_range(SHARD("\1"), SHARD("\2"), SCAN_ENTRIES_MAX),
                                       del_range(SHARD("\2"), SHARD("\3"), SCAN_ENTRIES_MAX))};

    assert_int_equal(kvt_exec(f, both)->status, ERR_TOO_BIG);
    assert_int_equal(kv_history_bytes(f->kv, 1), 0);
    kvt_drop(f, 1);
    assert_int_equal(kvt_exec(f, both)->status, 0);
    kvt_destroy(f);
}

static struct kv_entry entry_that_removes_a_value(struct kvt *f)
{
    struct enc e CLEANUP(enc_finish) = {0};

    f->seq++;
    enc_u8(&e, KV_CMD_TXN);
    enc_txn(&e, &(struct msg_txn){f->client, f->seq, f->seq,
                                  WRITE(del_range(SHARD("\1"), SHARD("\2"), 1))});
    return (struct kv_entry){++f->index, 1, f->time, arena_copy(&f->arena, enc_view(&e))};
}

TEST(entries_that_copy_much_are_applied_over_several_calls)
{
    struct kv_entry entries[12];
    struct kvt *f = with_marked_values(ARRAY_LEN(entries));
    struct prefetcher prefetcher = {0};
    struct prefetch p = {.by = &prefetcher};
    uint64_t applied, term, time;

    for (size_t i = 0; i < ARRAY_LEN(entries); i++)
        entries[i] = entry_that_removes_a_value(f);
    assert_int_equal(kv_try_apply(f->kv, &p, entries, ARRAY_LEN(entries), NULL), STORE_MISS);
    assert_int_equal(p.n_pending, 0);
    kv_applied(f->kv, &applied, &term, &time);
    size_t left = f->index - applied;
    assert_true(left > 0 && left < ARRAY_LEN(entries));
    T_OK(kv_try_apply(f->kv, &p, entries + ARRAY_LEN(entries) - left, left, NULL));
    assert_int_equal(rows_in(f->store, 1, TABLE_DATA), 0);
    kvt_audit(f->kv, 1);
    kvt_destroy(f);
}

T_MAIN()
