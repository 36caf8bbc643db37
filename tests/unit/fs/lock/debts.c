/* SPDX-License-Identifier: Apache-2.0 */
/* A delegation keeps the debt of an unlock, and pays it before another mount gets a lock. */
#include "cluster/base/clock.h"
#include "fs/lock/lock_delegation.h"
#include "tests/unit/fs/volume_t.h"

/* The first mount has w.f open, and has buffered "new" over its "old" under a lock on `guard`. */
static struct pair w;
static struct volume_file *guard, *unrelated;
static _Atomic bool may_pay, has_running_change, has_dirty_pages;

static int pay(void *ctx UNUSED, fs_ino locked UNUSED, const struct lock_debt *debt UNUSED)
{
    if (!may_pay)
        return -EINTR;
    (void)!inode_flush(w.a.v, w.ino, FLUSH_SYNC);
    return 0;
}

static bool list_files(void *ctx UNUSED, const struct lock_debt *debt UNUSED, GArray *ret)
{
    if (inode_has_buffers(w.a.v, w.ino))
        g_array_append_val(ret, w.ino);
    return !has_running_change;
}

static bool prove_clean(fs_ino locked UNUSED)
{
    return !has_dirty_pages;
}

static int lock(struct mount *m, int type)
{
    const struct volume_lock l = {.owner = 1, .end = UINT64_MAX, .type = type};
    return volume_setlk(m->v, volume_file_ino(guard), &l, false);
}

static bool defer(bool may_take)
{
    const struct lock_debt debt = {.scope = DEBT_EVERYONE, .until_ns = clock_mono_ns()};
    return locks_defer(w.a.v, volume_file_ino(guard), &debt, may_take);
}

static void begin(void)
{
    mounts_recover = true;
    may_pay = has_running_change = has_dirty_pages = false;
    w = patient_pair();
    w.ino = saved(&w.a, "old");
    w.f = open_file(w.a.v, w.ino, O_RDWR);
    unrelated = create_file(w.a.v, "unrelated", O_RDWR);
    T_OK(volume_fsync(unrelated)); /* Later, with write-back, that would pay the debt. */
    guard = create_file(w.a.v, "lock", O_RDWR);
    locks_set_debtor(w.a.v, (struct lock_debtor){
                                .pay = pay, .list_files = list_files, .prove_clean = prove_clean});
    T_OK(lock(&w.a, F_RDLCK));
    put(w.f, "new", 0);
}

static void begin_with_debt(void)
{
    begin();
    T_EVENTUALLY(defer(true));
    T_OK(lock(&w.a, F_UNLCK));
}

static void end(void)
{
    may_pay = true;
    volume_file_close(guard);
    volume_file_close(unrelated);
    pair_end(&w);
}

TEST(without_a_delegation_the_caller_must_pay)
{
    begin();
    assert_false(defer(false));
    end();
}

TEST(no_delegation_is_taken_while_another_mount_has_a_lock)
{
    begin();
    T_OK(lock(&w.b, F_RDLCK));
    assert_false(defer(true));
    end();
}

TEST(another_mount_gets_the_lock_only_after_the_payment)
{
    begin_with_debt();
    T_ERRNO(EAGAIN, lock(&w.b, F_WRLCK));
    may_pay = true;
    T_EVENTUALLY(lock(&w.b, F_WRLCK) == 0);
    assert_string_equal(text_of(w.b.v, w.ino), "new");
    end();
}

TEST(an_idle_delegation_pays_by_itself)
{
    begin_with_debt();
    may_pay = true;
    T_EVENTUALLY(!inode_has_buffers(w.a.v, w.ino));
    end();
}

TEST(a_debt_keeps_other_mounts_out_after_a_time_out)
{
    begin_with_debt();
    fake_time_out(w.a.client);
    (void)make_file(w.a.v, FS_ROOT, "noticed");
    T_OK(volume_sync(w.a.v));
    T_OK(vnode_await_recovery(guard->vn));
    T_ERRNO(EAGAIN, lock(&w.b, F_WRLCK));
    may_pay = true;
    T_EVENTUALLY(lock(&w.b, F_WRLCK) == 0);
    assert_string_equal(text_of(w.b.v, w.ino), "new");
    end();
}

TEST(so_does_a_lock_beside_the_debt)
{
    begin();
    T_EVENTUALLY(defer(true));
    fake_time_out(w.a.client);
    may_pay = true;
    T_OK(volume_fsync(w.f));
    T_OK(vnode_await_recovery(guard->vn));
    T_OK(lock_delegation_return(guard->vn));
    T_ERRNO(EAGAIN, lock(&w.b, F_WRLCK));
    T_OK(lock(&w.a, F_UNLCK));
    T_OK(lock(&w.b, F_WRLCK));
    end();
}

static void lose_lock_to_rival(void)
{
    fake_refuse_session(w.a.client, true);
    fake_time_out(w.a.client);
    T_OK(lock(&w.b, F_WRLCK));
    T_OK(lock(&w.b, F_UNLCK));
    fake_refuse_session(w.a.client, false);
}

TEST(an_unpaid_debt_is_lost_if_another_mount_has_had_the_lock_meanwhile)
{
    begin_with_debt();
    lose_lock_to_rival();
    T_ERRNO(EIO, volume_fsync(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "old");
    end();
}

/* The result of its sync. */
static int write_unrelated_file_and_lose_lock(void)
{
    put(unrelated, "text", 0);
    lose_lock_to_rival();
    return volume_fsync(unrelated);
}

TEST(a_debt_whose_writes_are_stored_costs_no_other_buffer)
{
    begin_with_debt();
    T_OK(volume_fsync(w.f));
    T_OK(write_unrelated_file_and_lose_lock());
    end();
}

TEST(nor_does_a_debt_that_is_lost)
{
    begin_with_debt();
    T_OK(write_unrelated_file_and_lose_lock());
    T_ERRNO(EIO, volume_fsync(w.f));
    end();
}

TEST(not_even_if_the_next_holder_has_written_its_file)
{
    begin_with_debt();
    struct volume_file *rivals = open_file(w.b.v, w.ino, O_RDWR);
    put(unrelated, "text", 0);
    fake_refuse_session(w.a.client, true);
    fake_time_out(w.a.client);
    T_OK(lock(&w.b, F_WRLCK));
    put(rivals, "own", 0);
    T_OK(volume_fsync(rivals));
    fake_refuse_session(w.a.client, false);
    T_OK(volume_fsync(unrelated));
    T_ERRNO(EIO, volume_fsync(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "own");
    volume_file_close(rivals);
    end();
}

TEST(a_lost_debt_with_a_running_change_costs_all_buffers)
{
    begin_with_debt();
    has_running_change = true;
    T_ERRNO(EIO, write_unrelated_file_and_lose_lock());
    end();
}

TEST(so_does_a_lost_lock_beside_a_debt)
{
    begin();
    T_EVENTUALLY(defer(true));
    T_ERRNO(EIO, write_unrelated_file_and_lose_lock());
    end();
}

static void begin_with_debt_of_pages(void)
{
    begin_with_debt();
    T_OK(volume_fsync(w.f));
    T_OK(volume_fsync(guard));
    T_OK(lock(&w.a, F_WRLCK));
    const struct lock_debt debt = lock_debt_of_pages(clock_mono_ns());
    T_EVENTUALLY(locks_defer(w.a.v, volume_file_ino(guard), &debt, true));
    T_OK(lock(&w.a, F_UNLCK));
}

TEST(dirty_pages_are_refused_if_another_mount_has_had_the_lock_meanwhile)
{
    begin_with_debt_of_pages();
    has_dirty_pages = true;
    T_OK(write_unrelated_file_and_lose_lock());
    assert_int_equal(volume_write(guard, "page", 4, 0, NULL), -EIO);
    end();
}

TEST(so_they_are_if_the_whole_recovery_fails)
{
    begin_with_debt_of_pages();
    has_dirty_pages = has_running_change = true;
    T_ERRNO(EIO, write_unrelated_file_and_lose_lock());
    assert_int_equal(volume_write(guard, "page", 4, 0, NULL), -EIO);
    end();
}

TEST(dirty_pages_are_stored_if_nobody_has_taken_the_lock)
{
    begin_with_debt_of_pages();
    has_dirty_pages = true;
    fake_time_out(w.a.client);
    (void)make_file(w.a.v, FS_ROOT, "noticed");
    assert_int_equal(volume_write(guard, "page", 4, 0, NULL), 4);
    T_OK(volume_fsync(guard));
    end();
}

TEST(a_lost_debt_of_clean_pages_spares_what_was_written_after_the_unlock)
{
    begin_with_debt_of_pages();
    put(guard, "later", 0);
    lose_lock_to_rival();
    T_OK(volume_fsync(guard));
    end();
}

TEST(pages_that_a_payment_has_buffered_are_lost_with_their_debt)
{
    begin_with_debt_of_pages();
    locks_note_buffered_page(w.a.v, volume_file_ino(guard));
    assert_int_equal(volume_buffer_page(guard, "page", 4, 0), 4);
    lose_lock_to_rival();
    T_ERRNO(EIO, volume_fsync(guard));
    assert_string_equal(text_of(w.b.v, volume_file_ino(guard)), "");
    end();
}

T_MAIN()
