/* SPDX-License-Identifier: Apache-2.0 */
/* How much room a transaction makes. */
#include "cluster/kv/nowait.h"
#include "tests/unit/kv/fixture.h"

static uint64_t freed_by(struct kvt *f, const struct msg_txn *t)
{
    uint64_t frees, copies;
    T_OK(kv_try_space(f->kv, &(struct prefetch){0}, t, &frees, &copies));
    return frees;
}

#define FREES(f, ...) freed_by(f, &(struct msg_txn){WRITE(__VA_ARGS__)})

TEST(what_is_removed_or_replaced_counts_and_what_is_new_does_not)
{
    struct kvt *f = kvt_create();
    EXEC(f, WRITE(put(A, "12345"), put(B, "123"), put(C, "12"), put(E, "1234567")));
    assert_int_equal(FREES(f, del(A)), 5);
    assert_int_equal(FREES(f, del(D)), 0);
    assert_int_equal(FREES(f, put(A, "much more than there was")), 5);
    assert_int_equal(FREES(f, put(D, "new")), 0);
    assert_int_equal(FREES(f, trunc_to(A, 2), trunc_to(B, 4)), 3);
    assert_int_equal(FREES(f, write_at(A, 1, "ab")), 2);
    assert_int_equal(FREES(f, write_at(A, 4, "ab")), 1);
    assert_int_equal(FREES(f, write_at(A, 5, "behind")), 0);
    assert_int_equal(FREES(f, del_range(A, SHARD("\2"), 9), del(E)), 5 + 3 + 2 + 7);
    assert_int_equal(FREES(f, del_range(A, D, 2)), 5 + 3);
    assert_string_equal(kvt_get(f, A), "12345");
    kvt_destroy(f);
}

T_MAIN()
