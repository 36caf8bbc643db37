/* SPDX-License-Identifier: Apache-2.0 */
/* Blocked requests are listed in the lock's row, and go in order. None that is gone holds up the others. */
#include "cluster/base/proto/restoring.h"
#include "fs/lock/lock_delegation.h"
#include "fs/lock/waiting.h"
#include "tests/unit/fs/writeback/writeback_t.h"

enum { HOLDER = 1000 };

static struct pair w;
static struct locks row;
static _Atomic unsigned grants;

static int lock(struct mount *m, uint64_t owner, int type, bool wait)
{
    const struct volume_lock l = {.owner = owner, .end = UINT64_MAX, .type = type};
    return volume_setlk(m->v, w.ino, &l, wait);
}

/* The first mount holds a lock of this type. */
static void begin(int type)
{
    mounts_recover = true;
    w = pair_with_file(O_RDWR);
    row = (struct locks){.list = g_array_new(FALSE, FALSE, sizeof(struct range))};
    grants = 0;
    T_OK(lock(&w.a, HOLDER, type, false));
}

static void release(void)
{
    T_OK(lock(&w.a, HOLDER, F_UNLCK, false));
}

static void end(void)
{
    g_array_unref(row.list);
    pair_end(&w);
}

static unsigned listed(void)
{
    T_OK(locks_read(w.b.v, w.ino, &row));
    return row.waiters.n;
}

static unsigned wake_keys(void)
{
    return fake_count_keys(w.k, 'L') - 1;
}

/* Adds writers whose mount has died, or was restarted in place, while its session lives on. */
static void list_absent(struct mount *of, unsigned n)
{
    (void)listed();
    for (unsigned i = 1; i <= n; i++)
        row.waiters.at[row.waiters.n++] =
            (struct lock_waiter){.want = {.session = volume_session(of->v),
                                          .owner = 2000 + i,
                                          .end = UINT64_MAX,
                                          .write = true},
                                 .ticket = i};
    T_OK(locks_write(w.b.v, w.ino, &row, volume_session(w.b.v), NULL));
}

/* A thread that waits for the lock, and releases it at once. */
struct process {
    struct mount *m;
    uint64_t owner;
    int type, rc;
    unsigned place; /* 1: it was the first to get the lock */
    _Atomic bool done, attempts;
    struct client_cancel cancel;
    pthread_t thread;
};

static void *process_main(void *arg)
{
    struct process *p = arg;
    volume_thread_cancel(&p->cancel);
    locks_thread_report(&p->attempts);
    p->rc = lock(p->m, p->owner, p->type, true);
    if (p->rc == 0) {
        p->place = ++grants;
        p->rc = lock(p->m, p->owner, F_UNLCK, false);
    }
    p->done = true;
    return NULL;
}

static void start(struct process *p, struct mount *m, uint64_t owner, int type)
{
    *p = (struct process){.m = m, .owner = owner, .type = type, .attempts = true};
    T_OK(client_cancel_init(&p->cancel));
    assert_int_equal(pthread_create(&p->thread, NULL, process_main, p), 0);
}

static unsigned waiting_on(struct mount *m)
{
    g_autoptr(GArray) all = g_array_new(FALSE, FALSE, sizeof(struct lock_listed));
    locks_waiting(m->v, all);
    return all->len;
}

static void queue_up(struct process *p, struct mount *m, uint64_t owner, int type)
{
    const unsigned before = waiting_on(m);
    start(p, m, owner, type);
    T_EVENTUALLY(waiting_on(m) > before);
}

static int join(struct process *p)
{
    T_EVENTUALLY(p->done);
    pthread_join(p->thread, NULL);
    client_cancel_finish(&p->cancel);
    return p->rc;
}

/* --- turns --- */

/* The waiters share a mount, which strikes none of its own, however slow the machine is. */
static void check_order(void)
{
    struct process p[6];
    for (unsigned i = 0; i < ARRAY_LEN(p); i++)
        queue_up(&p[i], &w.b, i, F_WRLCK);
    release();
    T_OK(lock(&w.b, HOLDER, F_WRLCK, true));
    assert_int_equal(grants, ARRAY_LEN(p));
    for (unsigned i = 0; i < ARRAY_LEN(p); i++) {
        T_OK(join(&p[i]));
        assert_int_equal(p[i].place, i + 1);
    }
    assert_int_equal(listed() + wake_keys(), 0);
}

TEST(waiters_get_the_lock_in_order_and_before_a_newcomer)
{
    begin(F_WRLCK);
    check_order();
    end();
}

TEST(a_full_disk_keeps_the_order)
{
    begin(F_WRLCK);
    fake_full(w.k, true);
    check_order();
    end();
}

TEST(a_request_that_finds_no_space_for_its_record_waits_without_one)
{
    struct process p;
    begin(F_WRLCK);
    fake_fail_write(w.b.client, 1, -ERR_NO_SPACE);
    queue_up(&p, &w.b, 1, F_WRLCK);
    release();
    T_OK(join(&p));
    end();
}

TEST(a_release_wakes_one_writer_which_needs_no_read)
{
    begin(F_WRLCK);
    list_absent(&w.b, 30);
    assert_int_equal(wake_keys(), 0);
    release();
    assert_int_equal(wake_keys(), 1);
    assert_int_equal(locks_await_due(w.b.v, w.ino, 1, 1, &row), WAKEUP_WITH_ROW);
    T_OK(locks_write(w.b.v, w.ino, &row, volume_session(w.b.v), NULL));
    end();
}

TEST(requests_that_do_not_wait_pass_a_due_waiter)
{
    struct volume_lock found = {.end = UINT64_MAX, .type = F_WRLCK};
    begin(F_WRLCK);
    list_absent(&w.b, 1);
    release();
    T_OK(volume_getlk(w.a.v, w.ino, &found));
    assert_int_equal(found.type, F_UNLCK);
    T_OK(lock(&w.a, HOLDER, F_WRLCK, false));
    assert_int_equal(listed(), 1);
    assert_int_equal(wake_keys(), 0);
    end();
}

TEST(more_readers_than_a_row_lists_are_all_served)
{
    static struct process p[WAITERS_MAX + 10];
    begin(F_WRLCK);
    for (unsigned i = 0; i < ARRAY_LEN(p); i++)
        start(&p[i], &w.b, i, F_RDLCK);
    T_EVENTUALLY(waiting_on(&w.b) == ARRAY_LEN(p));
    assert_int_equal(listed(), WAITERS_MAX);
    release();
    for (unsigned i = 0; i < ARRAY_LEN(p); i++)
        T_OK(join(&p[i]));
    assert_int_equal(listed() + wake_keys(), 0);
    end();
}

TEST(a_mount_alone_reads_and_writes_once_and_gives_up_no_turn)
{
    begin(F_WRLCK);
    const unsigned before = fake_reads(w.a.client) + fake_writes(w.a.client);
    release();
    T_OK(lock(&w.a, HOLDER, F_WRLCK, true));
    assert_in_range(fake_reads(w.a.client) + fake_writes(w.a.client) - before, 4,
                    5); /* the inode */
    assert_int_equal(fake_turns(w.a.client).used, 2);
    assert_int_equal(fake_turns(w.a.client).given_up, 0);
    end();
}

static void change_row(void *arg UNUSED)
{
    T_OK(lock(&w.a, HOLDER, F_RDLCK, false));
}

TEST(requests_that_do_not_wait_ask_for_turns_from_a_lost_compare_until_a_refusal)
{
    begin(F_RDLCK);
    fake_before_write(w.b.client, 1, change_row, NULL);
    T_OK(lock(&w.b, 1, F_RDLCK, false));
    T_OK(lock(&w.b, 2, F_RDLCK, false));
    assert_int_equal(fake_turns(w.b.client).used, 2);
    for (unsigned i = 0; i < 3; i++)
        T_ERRNO(EAGAIN, lock(&w.b, 3, F_WRLCK, false));
    assert_int_equal(fake_turns(w.b.client).given_up, 1);
    end();
}

TEST(the_grant_brings_the_inode_that_the_last_holder_has_changed)
{
    begin(F_WRLCK);
    put(w.f, "new", 0);
    release();
    const unsigned before = fake_reads(w.b.client);
    T_OK(lock(&w.b, 1, F_WRLCK, true));
    assert_int_equal(attr_of(w.b.v, w.ino).size, 3);
    assert_int_equal(fake_reads(w.b.client) - before, 1);
    end();
}

TEST(no_delegation_is_taken_while_a_waiter_is_listed)
{
    begin(F_WRLCK);
    list_absent(&w.b, 1);
    for (unsigned i = 0; i < 10; i++)
        T_OK(lock(&w.a, HOLDER, F_WRLCK, true));
    assert_int_equal(listed(), 1);
    assert_false(ranges_are_delegated(row.list));
    end();
}

/* --- write-back --- */

static void begin_with_log(void)
{
    const enum writeback_mounts before = mounts_writeback;
    w = writeback_pair();
    mounts_writeback = before;
    w.f = create_file(w.b.v, "f", O_RDWR);
    w.ino = volume_file_ino(w.f);
    row = (struct locks){.list = g_array_new(FALSE, FALSE, sizeof(struct range))};
}

static void log_a_change(void)
{
    static unsigned names;
    T_OK(try_mknod(w.a.v, find(w.a.v, FS_ROOT, "d"), numbered(names++)));
    assert_true(stats_of(&w.a).log_changes > 0);
}

TEST(a_mount_sends_its_log_before_it_asks_for_a_turn)
{
    begin_with_log();
    log_a_change();
    T_OK(locks_read_in_turn(w.a.v, w.ino, &row));
    turn_give_up();
    assert_int_equal(stats_of(&w.a).log_changes, 0);
    end();
}

static void *release_batches_after_turn(void *arg UNUSED)
{
    T_EVENTUALLY(fake_turns(w.a.client).given_up == 1);
    fake_hold_batches(w.a.client, false);
    return NULL;
}

static void *hold_a_change(void *arg UNUSED)
{
    log_a_change();
    fake_hold_batches(w.a.client, true);
    return NULL;
}

TEST(it_gives_the_turn_up_if_a_later_change_holds_up_its_write)
{
    pthread_t helper;
    begin_with_log();
    T_OK(locks_read_in_turn(w.a.v, w.ino, &row));
    assert_int_equal(pthread_create(&helper, NULL, hold_a_change, NULL), 0);
    pthread_join(helper, NULL);
    assert_int_equal(pthread_create(&helper, NULL, release_batches_after_turn, NULL), 0);
    T_OK(locks_write(w.a.v, w.ino, &row, volume_session(w.a.v), NULL));
    pthread_join(helper, NULL);
    end();
}

/* --- waiters and holders that are gone --- */

TEST(an_interrupted_lock_request_is_withdrawn)
{
    struct process p;
    begin(F_WRLCK);
    queue_up(&p, &w.b, 1, F_WRLCK);
    client_cancel_fire(&p.cancel);
    T_ERRNO(EINTR, join(&p));
    T_EVENTUALLY(listed() == 0);
    assert_int_equal(row.list->len, 1);
    end();
}

/* False also if this machine was too slow to repeat it in time. */
static bool keeps_ticket_when_repeated(struct process *p)
{
    assert_int_equal(listed(), 1);
    const uint32_t ticket = row.waiters.at[0].ticket;
    client_cancel_fire(&p->cancel);
    T_ERRNO(EINTR, join(p));
    T_OK(lock(&w.a, HOLDER, F_WRLCK, false));
    queue_up(p, p->m, p->owner, p->type);
    return listed() == 1 && row.waiters.at[0].ticket == ticket;
}

TEST(a_request_that_is_repeated_after_a_signal_keeps_its_place)
{
    struct process p;
    begin(F_WRLCK);
    queue_up(&p, &w.a, 1, F_WRLCK);
    T_EVENTUALLY(keeps_ticket_when_repeated(&p));
    release();
    T_OK(join(&p));
    end();
}

/* False also if this machine was slow. */
static bool keeps_place_for_long_after_a_repetition(struct process *p)
{
    (void)keeps_ticket_when_repeated(p);
    client_cancel_fire(&p->cancel);
    T_ERRNO(EINTR, join(p));
    const uint64_t late_ns = clock_deadline(WAITER_REPEAT_MS / 2);
    T_EVENTUALLY(clock_mono_ns() > late_ns);
    const bool is_kept = listed() == 1;
    T_EVENTUALLY(listed() == 0);
    queue_up(p, p->m, p->owner, p->type);
    return is_kept;
}

TEST(a_request_that_was_repeated_before_may_take_its_time)
{
    struct process p;
    begin(F_WRLCK);
    queue_up(&p, &w.a, 1, F_WRLCK);
    T_EVENTUALLY(keeps_place_for_long_after_a_repetition(&p));
    release();
    T_OK(join(&p));
    end();
}

/* False also if this machine was slow. */
static bool leaves_soon_after_one_signal(uint64_t owner)
{
    struct process p;
    queue_up(&p, &w.b, owner, F_WRLCK);
    const uint64_t kept_until_ns = clock_deadline(WAITER_REPEAT_MS);
    client_cancel_fire(&p.cancel);
    T_ERRNO(EINTR, join(&p));
    T_EVENTUALLY(listed() == 0);
    return clock_mono_ns() < kept_until_ns;
}

/* The oldest waiters time out first, so their places would keep the lock idle. */
TEST(the_place_of_a_request_that_was_never_repeated_is_hardly_kept)
{
    uint64_t owner = 1;
    begin(F_WRLCK);
    T_EVENTUALLY(leaves_soon_after_one_signal(owner++));
    end();
}

TEST(a_close_gives_the_place_up_at_once)
{
    struct process p;
    begin(F_WRLCK);
    queue_up(&p, &w.b, 1, F_WRLCK);
    client_cancel_fire(&p.cancel);
    T_ERRNO(EINTR, join(&p));
    T_OK(lock(&w.b, 1, F_UNLCK, false));
    assert_int_equal(listed(), 0);
    end();
}

TEST(a_request_reports_when_it_waits_for_the_holder)
{
    struct process p;
    begin(F_WRLCK);
    start(&p, &w.b, 1, F_WRLCK);
    T_EVENTUALLY(!p.attempts);
    assert_int_equal(listed(), 1);
    release();
    T_OK(join(&p));
    assert_true(p.attempts);
    end();
}

TEST(all_waiters_of_a_dead_mount_are_struck_at_once)
{
    begin(F_WRLCK);
    list_absent(&w.b, 30);
    release();
    const unsigned before = fake_writes(w.a.client);
    T_OK(lock(&w.a, HOLDER, F_WRLCK, true));
    assert_int_equal(fake_writes(w.a.client) - before, 2);
    assert_int_equal(listed() + wake_keys(), 0);
    end();
}

/* The first mount finds this waiter of the second in a row. */
static bool is_struck(uint32_t ticket, bool due)
{
    struct waiters all = {1,
                          {{.want.session = volume_session(w.b.v), .ticket = ticket, .due = due}}};
    waiting_strike(w.a.v, &all, volume_session(w.a.v));
    return all.n == 0;
}

TEST(a_waiter_that_is_due_once_more_is_not_struck_at_once)
{
    begin(F_WRLCK);
    T_EVENTUALLY(is_struck(1, true));
    assert_false(is_struck(1, false));
    assert_false(is_struck(1, true));
    end();
}

TEST(a_dead_mount_that_has_filled_the_row_is_struck)
{
    struct process p;
    begin(F_WRLCK);
    list_absent(&w.b, WAITERS_MAX);
    release();
    start(&p, &w.a, 1, F_WRLCK);
    T_OK(join(&p));
    end();
}

static bool gets_it_without_patience(struct mount *m)
{
    struct process p;
    start(&p, m, 1, F_WRLCK);
    T_EVENTUALLY(p.done || waiting_on(m));
    client_cancel_fire(&p.cancel);
    (void)join(&p);
    return p.place > 0;
}

TEST(requests_with_a_short_timeout_get_the_lock_past_a_dead_waiter)
{
    begin(F_WRLCK);
    list_absent(&w.b, 1);
    release();
    T_EVENTUALLY(gets_it_without_patience(&w.a));
    end();
}

TEST(a_restarted_mount_removes_its_old_records_without_waiting)
{
    begin(F_WRLCK);
    list_absent(&w.b, 30);
    release();
    const unsigned before = fake_writes(w.b.client);
    T_OK(lock(&w.b, 1, F_WRLCK, true));
    assert_int_equal(fake_writes(w.b.client) - before, 1);
    assert_int_equal(listed() + wake_keys(), 0);
    end();
}

TEST(a_waiter_that_was_struck_lists_itself_again)
{
    struct process p;
    begin(F_WRLCK);
    queue_up(&p, &w.b, 1, F_WRLCK);
    assert_int_equal(listed(), 1);
    row.waiters.n = 0;
    T_OK(locks_write(w.a.v, w.ino, &row, volume_session(w.a.v), NULL));
    T_EVENTUALLY(listed() == 1);
    release();
    T_OK(join(&p));
    end();
}

TEST(waiters_get_the_lock_of_a_holder_that_dies)
{
    struct process p[3];
    begin(F_WRLCK);
    for (unsigned i = 0; i < ARRAY_LEN(p); i++)
        queue_up(&p[i], &w.b, i, F_WRLCK);
    fake_expire(w.a.client);
    for (unsigned i = 0; i < ARRAY_LEN(p); i++)
        T_OK(join(&p[i]));
    end();
}

TEST(a_waiter_that_stays_blocked_lets_a_timed_out_holder_recover)
{
    struct process p;
    begin(F_RDLCK);
    T_OK(lock(&w.b, HOLDER, F_RDLCK, false));
    list_absent(&w.a, 1);
    fake_refuse_session(w.a.client, true);
    fake_time_out(w.a.client);
    queue_up(&p, &w.b, 1, F_WRLCK);
    T_EVENTUALLY(listed() == 1);
    fake_refuse_session(w.a.client, false);
    release();
    T_OK(volume_file_usable(w.f));
    T_OK(lock(&w.b, HOLDER, F_UNLCK, false));
    T_OK(join(&p));
    end();
}

TEST(a_session_that_lost_its_lock_but_has_a_waiter_is_fenced)
{
    begin(F_WRLCK);
    list_absent(&w.a, 1);
    assert_int_equal(listed(), 1);
    row.waiters.at[0].want.owner = HOLDER;
    T_OK(locks_write(w.a.v, w.ino, &row, volume_session(w.a.v), NULL));
    fake_refuse_session(w.a.client, true);
    fake_time_out(w.a.client);
    T_OK(lock(&w.b, 1, F_WRLCK, false));
    assert_int_equal(listed(), 1);
    fake_refuse_session(w.a.client, false);
    T_ERRNO(EIO, lock(&w.a, HOLDER, F_UNLCK, false));
    T_ERRNO(EIO, volume_file_usable(w.f));
    end();
}

TEST(a_lock_request_waits_on_after_its_session_has_timed_out)
{
    struct process p;
    begin(F_WRLCK);
    queue_up(&p, &w.b, 1, F_WRLCK);
    fake_time_out(w.b.client);
    release();
    T_OK(join(&p));
    end();
}

/* --- what a dead waiter leaves --- */

static void leave_wake_key(void)
{
    begin(F_WRLCK);
    list_absent(&w.b, 1);
    release();
    assert_int_equal(wake_keys(), 1);
}

TEST(status_output_takes_no_waiter_for_a_holder)
{
    g_autoptr(GArray) all = g_array_new(FALSE, FALSE, sizeof(struct lock_listed));
    bool missing;
    leave_wake_key();
    T_OK(volume_list_locks(w.a.v, all, &missing));
    assert_int_equal(all->len, 0);
    end();
}

TEST(wake_keys_go_with_their_file)
{
    leave_wake_key();
    volume_file_close(TAKE(w.f));
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    T_EVENTUALLY(fake_count_keys(w.k, 'L') == 0);
    end();
}

static _Atomic bool stranded;

static void look_for_stranded_keys(void *arg UNUSED)
{
    if (fake_count_keys(w.k, 'I') == 1 && fake_count_keys(w.k, 'L') > 0)
        stranded = true;
    fake_before_write(w.a.client, 1, look_for_stranded_keys, NULL);
}

TEST(they_go_first_since_the_mount_may_die_at_any_write)
{
    leave_wake_key();
    volume_file_close(TAKE(w.f));
    fake_before_write(w.a.client, 1, look_for_stranded_keys, NULL);
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    T_EVENTUALLY(fake_count_keys(w.k, 'L') == 0);
    assert_false(stranded);
    end();
}

TEST(wake_keys_go_after_a_restore)
{
    struct txn t CLEANUP(txn_finish) = {0};
    const uint8_t mark = RESTORED;
    leave_wake_key();
    txn_put(&t, restoring_key(), bytes_of(&mark, 1));
    T_OK(txn_run(w.a.client, &t, 0, NULL));
    struct mount first = mount_on(w.k);
    assert_int_equal(fake_count_keys(w.k, 'L'), 0);
    mount_end(&first);
    end();
}

T_MAIN()
