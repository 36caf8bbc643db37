/* SPDX-License-Identifier: Apache-2.0 */
/* Which listed waiters are due, and their stored form (fs/lock/waiters.h). */
#include "fs/lock/lock_row.h"
#include "tests/unit/fs/volume_t.h"

static struct lock_waiter waiter(uint32_t id, bool write, uint64_t byte)
{
    return (struct lock_waiter){
        .want = {.session = 1, .owner = id, .start = byte, .end = byte, .write = write},
        .ticket = id};
}

static void assert_due(struct waiters *all, const struct range *held, const char *expected)
{
    g_autoptr(GArray) locks = g_array_new(FALSE, FALSE, sizeof(struct range));
    char due[WAITERS_MAX + 1] = {0};
    if (held)
        ranges_set(locks, held, false);
    waiters_mark_due(all, locks);
    for (unsigned i = 0; i < all->n; i++)
        due[i] = all->at[i].due ? 'y' : 'n';
    assert_string_equal(due, expected);
}

TEST(a_waiter_is_due_unless_a_holder_or_an_earlier_due_waiter_conflicts)
{
    struct waiters all = {
        4, {waiter(1, true, 0), waiter(2, false, 0), waiter(3, false, 0), waiter(4, true, 1)}};
    assert_due(&all, NULL, "ynny");
    assert_due(&all, &(struct range){.session = 2}, "nyyy");
    assert_due(&all, &(struct range){.session = 2, .write = true}, "nnny");
}

TEST(an_owner_that_holds_a_range_passes_the_waiters)
{
    struct waiters all = {2, {waiter(1, true, 0), waiter(2, true, 0)}};
    assert_due(&all, &(struct range){.session = 1, .owner = 2, .start = 9, .end = 9}, "yy");
}

TEST(a_record_has_these_bytes_and_others_are_rejected)
{
    g_autoptr(GArray) list = g_array_new(FALSE, FALSE, sizeof(struct range));
    struct enc e CLEANUP(enc_finish) = {0};
    uint8_t record[LOCK_RECORD] = {1, [8] = 2, [16] = 3, [24] = 4, [32] = 5, [36] = 4, 1, 1};
    struct locks l = {.list = list};
    T_OK(locks_decode(bytes_of(record, sizeof(record)), 1, &l));
    assert_true(list->len == 0 && l.waiters.n == 1 && l.waiters.at[0].want.write &&
                l.woken[0] == 5);
    for (unsigned i = 0; i <= WAITERS_MAX; i++)
        waiters_encode(&l.waiters, &e);
    assert_memory_equal(e.p, record, sizeof(record));
    T_ERRNO(EIO, locks_decode(enc_view(&e), 1, &l));
    T_ERRNO(EIO, locks_decode(bytes_of(e.p, LOCK_RECORD + 1), 1, &l));
    record[32] = 0;
    T_ERRNO(EIO, locks_decode(bytes_of(record, sizeof(record)), 1, &l));
}

T_MAIN()
