/* SPDX-License-Identifier: Apache-2.0 */
/* Which unlock waits for which writes. sh/250 to 254 and 266 have real processes. */
#include "tests/unit/fs/fuse/barrier_t.h"

static int flock_by(uint32_t pid, uint32_t type)
{
    struct call c = lock_call(type, 0, INT64_MAX);

    c.h.pid = pid;
    c.lock.lk_flags = FUSE_LK_FLOCK;
    return run(c);
}

/* --- whose writes --- */

TEST(an_unlock_stores_what_its_process_the_descendants_and_hidden_processes_have_written)
{
    for (uint32_t pid = HIDDEN; pid < PROCESSES; pid++) {
        write_under_lock(pid);
        assert_int_equal(stores_output(lock(F_UNLCK)), pid != SHELL && pid != STRANGER);
    }
}

/* Whether it may be buffered. */
static bool chmod_by(uint32_t pid)
{
    struct call c = call_of(FUSE_SETATTR, pid, OUTPUT);

    T_OK(start(&c));
    const bool joins = barrier_join_writes(&c.request);
    barrier_end(&c.request, false);
    return joins;
}

TEST(a_change_of_attributes_joins_only_unstored_writes_of_its_own_process)
{
    begin();
    write_to(OTHER_OUTPUT, CHILD, 1);
    write_to(OUTPUT, HIDDEN, 1);
    write_to(OUTPUT, HOLDER, 1);
    for (uint32_t pid = HIDDEN; pid < PROCESSES; pid++)
        assert_int_equal(chmod_by(pid), pid == HOLDER);
    w.buffered[OUTPUT] = 0;
    assert_false(chmod_by(HOLDER));
}

TEST(an_unlock_stores_such_a_change_even_if_the_writes_came_before_the_lock)
{
    begin();
    write_to(OUTPUT, HOLDER, 1);
    T_OK(lock(F_WRLCK));
    assert_true(chmod_by(HOLDER));
    assert_true(stores_output(lock(F_UNLCK)));
}

TEST(so_do_a_downgrade_the_unlock_of_a_part_a_close_and_a_release)
{
    write_under_lock(HOLDER);
    assert_true(stores_output(lock(F_RDLCK)));
    write_under_lock(HOLDER);
    assert_true(stores_output(run(lock_call(F_UNLCK, 0, 9))));
    write_under_lock(HOLDER);
    assert_true(stores_output(run(call_of(FUSE_FLUSH, HOLDER, LOCK_FILE))));
    write_under_lock(HOLDER);
    assert_true(stores_output(run(call_of(FUSE_RELEASE, 0, LOCK_FILE))));
}

TEST(a_command_that_unlocks_the_descriptor_of_its_shell_stores_what_that_has_written)
{
    begin();
    T_OK(flock_by(CHILD, F_WRLCK));
    write_to(OUTPUT, HOLDER, 1);
    assert_true(stores_output(flock_by(OTHER_CHILD, F_UNLCK)));
}

TEST(a_release_stores_what_the_process_has_written_that_closed_the_file_last)
{
    begin();
    T_OK(flock_by(HOLDER, F_WRLCK));
    write_to(OUTPUT, STRANGER, 1);
    assert_false(stores_output(run(call_of(FUSE_FLUSH, STRANGER, LOCK_FILE))));
    assert_true(stores_output(run(call_of(FUSE_RELEASE, 0, LOCK_FILE))));
}

TEST(a_writer_stays_a_descendant_when_its_parent_ends)
{
    write_under_lock(GRANDCHILD);
    w.parents[GRANDCHILD] = SHELL;
    now_ns += LONG_NS;
    write_to(OUTPUT, GRANDCHILD, 1);
    assert_true(stores_output(lock(F_UNLCK)));
}

TEST(a_stranger_counts_after_an_early_reply)
{
    write_under_lock(STRANGER);
    barrier_note_abandoned(w.barrier, STRANGER);
    assert_true(stores_output(lock(F_UNLCK)));
}

TEST(a_stranger_counts_if_it_is_killed_together_with_the_holder)
{
    for (unsigned killed = 0; killed < 4; killed++) {
        write_under_lock(STRANGER);
        w.is_torn_down[HOLDER] = killed & 1;
        w.is_torn_down[STRANGER] = killed & 2;
        assert_int_equal(stores_output(run(call_of(FUSE_FLUSH, HOLDER, LOCK_FILE))), killed == 3);
    }
}

TEST(a_stranger_counts_if_it_writes_through_a_descriptor_that_the_holder_has_opened)
{
    begin();
    open_file(HOLDER, OUTPUT, O_WRONLY);
    T_OK(lock(F_WRLCK));
    write_to(OUTPUT, STRANGER, 1);
    assert_true(stores_output(lock(F_UNLCK)));
}

TEST(a_release_stores_what_the_holders_parent_has_written)
{
    write_under_lock(SHELL);
    assert_true(stores_output(run(call_of(FUSE_RELEASE, 0, LOCK_FILE))));
}

TEST(the_close_of_an_flock_pays_before_its_release_unless_it_is_part_of_an_exit)
{
    for (unsigned exits = 0; exits <= 1; exits++) {
        begin();
        T_OK(flock_by(HOLDER, F_WRLCK));
        write_to(OUTPUT, HOLDER, 1);
        w.is_torn_down[HOLDER] = exits;
        assert_int_equal(stores_output(run(call_of(FUSE_FLUSH, HOLDER, LOCK_FILE))), !exits);
    }
}

TEST(only_the_rewrite_of_a_process_that_ends_counts_as_complete)
{
    for (unsigned exits = 0; exits <= 1; exits++) {
        write_under_lock(HOLDER);
        w.is_torn_down[HOLDER] = exits;
        T_OK(run(call_of(FUSE_FLUSH, HOLDER, LOCK_FILE)));
        assert_int_equal(w.how, exits ? STORE_FINAL : STORE_PARTIAL);
    }
}

TEST(writes_before_the_grant_are_not_owed)
{
    begin();
    write_to(OUTPUT, HOLDER, 1);
    T_OK(lock(F_WRLCK));
    assert_false(stores_output(lock(F_UNLCK)));
}

TEST(a_close_by_a_process_without_the_lock_waits_for_nothing)
{
    write_under_lock(CHILD);
    assert_false(stores_output(run(call_of(FUSE_FLUSH, CHILD, LOCK_FILE))));
}

TEST(a_writer_that_has_closed_its_file_is_forgotten)
{
    write_under_lock(CHILD);
    T_OK(run(call_of(FUSE_FLUSH, CHILD, OUTPUT)));
    assert_false(stores_output(lock(F_UNLCK)));
}

TEST(an_unlock_reads_nothing_from_proc)
{
    write_under_lock(CHILD);
    now_ns += LONG_NS;
    w.proc_reads = 0;
    T_OK(lock(F_UNLCK));
    assert_int_equal(w.proc_reads, 0);
}

TEST(further_flushes_start_while_the_first_one_hangs)
{
    write_under_lock(HOLDER);
    write_to(OTHER_OUTPUT, HOLDER, 1);
    w.hangs = true;
    assert_int_equal(lock(F_UNLCK), -EINTR);
    T_OK(sem_wait(&w.started_ahead));
}

TEST(of_sqlites_locks_in_wal_mode_only_the_lasting_one_owes)
{
    begin();
    T_OK(run(lock_call(F_RDLCK, 128, 128)));
    T_OK(run(lock_call(F_WRLCK, 120, 120)));
    write_to(OUTPUT, HOLDER, 1);
    assert_false(stores_output(run(lock_call(F_UNLCK, 120, 120))));
    assert_true(stores_output(run(lock_call(F_UNLCK, 128, 128))));
}

TEST(the_same_byte_without_the_lasting_lock_owes)
{
    begin();
    T_OK(run(lock_call(F_WRLCK, 120, 120)));
    write_to(OUTPUT, HOLDER, 1);
    assert_true(stores_output(run(lock_call(F_UNLCK, 120, 120))));
}

TEST(a_later_lock_of_the_same_owner_on_other_bytes_waits_for_nothing)
{
    begin();
    T_OK(run(lock_call(F_RDLCK, 8, 8)));
    write_to(OUTPUT, HOLDER, 1);
    T_OK(run(lock_call(F_RDLCK, 4, 4)));
    assert_false(stores_output(run(lock_call(F_UNLCK, 4, 4))));
    assert_true(stores_output(run(lock_call(F_UNLCK, 8, 8))));
}

TEST(after_a_restart_inherited_locks_wait_for_inherited_writes)
{
    begin_after_restart();
    w.buffered[OUTPUT] = 1;
    barrier_inherit_locks(w.barrier, LOCK_FILE, LOCK_FILE);
    barrier_inherit_writes(w.barrier, OUTPUT, OUTPUT);
    assert_true(stores_output(lock(F_UNLCK)));
}

TEST(after_a_restart_anybody_may_have_opened_the_file_of_an_flock)
{
    begin_after_restart();
    T_OK(flock_by(CHILD, F_WRLCK));
    write_to(OUTPUT, HOLDER, 1);
    assert_true(stores_output(flock_by(OTHER_CHILD, F_UNLCK)));
}

/* --- running requests and mappings --- */

TEST(an_unlock_waits_for_a_running_change_of_a_descendant_but_not_of_its_own_process)
{
    for (uint32_t pid = SHELL; pid < PROCESSES; pid++) {
        struct call change = call_of(FUSE_SETATTR, pid, OUTPUT);
        begin();
        T_OK(lock(F_WRLCK));
        T_OK(start(&change));
        assert_int_equal(lock(F_UNLCK), pid >= CHILD && pid <= GRANDCHILD ? -EINTR : 0);
        barrier_end(&change.request, false);
    }
}

TEST(even_a_delegated_unlock_waits_for_an_abandoned_change_and_for_its_transaction)
{
    struct call change = call_of(FUSE_SETATTR, STRANGER, OUTPUT);

    begin();
    w.is_delegated = true;
    T_OK(lock(F_WRLCK));
    T_OK(start(&change));
    barrier_note_abandoned(w.barrier, STRANGER);
    assert_int_equal(lock(F_UNLCK), -EINTR);
    w.buffered[BARRIER_TRANSACTIONS] = 1;
    barrier_end(&change.request, true);
    T_OK(lock(F_UNLCK));
    assert_int_equal(w.buffered[BARRIER_TRANSACTIONS], 0);
}

TEST(a_lock_waits_for_the_close_of_an_owner_with_the_same_id)
{
    struct call close = call_of(FUSE_FLUSH, HOLDER, LOCK_FILE);

    write_under_lock(HOLDER);
    T_OK(start(&close));
    assert_int_equal(lock(F_WRLCK), -EINTR);
    barrier_end(&close.request, true);
    T_OK(lock(F_WRLCK));
}

TEST(a_process_that_inherits_that_id_is_refused_only_what_conflicts_and_unlocks_nothing)
{
    struct call close = call_of(FUSE_FLUSH, HOLDER, LOCK_FILE), next_close = close;
    struct call next_lock = lock_call(F_WRLCK, 0, 0);

    begin();
    T_OK(lock(F_RDLCK));
    write_to(OUTPUT, HOLDER, 1);
    w.hangs = true;
    assert_int_equal(start(&close), -EINTR);
    next_close.h.pid = next_lock.lock.lk.pid = STRANGER;
    assert_int_equal(run(next_lock), -EAGAIN);
    assert_int_equal(run(next_close), -EAGAIN);
    next_lock.lock.lk.type = F_RDLCK;
    assert_int_equal(run(next_lock), -EINTR);
    barrier_end(&close.request, true);
}

static void tear_down_mapper(uint32_t pid)
{
    begin();
    T_OK(lock(F_WRLCK));
    open_file(pid, OUTPUT, O_RDWR);
    w.is_torn_down[pid] = true;
}

TEST(an_unlock_waits_for_the_teardown_of_a_descendant_but_not_of_a_stranger)
{
    tear_down_mapper(CHILD);
    assert_int_equal(lock(F_UNLCK), -EINTR);
    tear_down_mapper(STRANGER);
    T_OK(lock(F_UNLCK));
}

TEST(it_waits_for_a_long_teardown_only_while_pages_of_that_processs_files_are_written)
{
    for (uint64_t file = OUTPUT; file <= OTHER_OUTPUT; file++) {
        struct call page = call_of(FUSE_WRITE, 0, file);
        page.write.write_flags = FUSE_WRITE_CACHE;
        tear_down_mapper(CHILD);
        w.teardown_ns = 60 * LONG_NS;
        T_OK(start(&page));
        assert_int_equal(lock(F_UNLCK), file == OUTPUT ? -EINTR : 0);
        barrier_end(&page.request, false);
    }
}

TEST(it_waits_no_more_for_a_teardown_that_has_got_to_closing_files)
{
    for (unsigned has_memory = 0; has_memory <= 1; has_memory++) {
        begin();
        T_OK(flock_by(HOLDER, F_WRLCK));
        open_file(HOLDER, OUTPUT, O_RDWR);
        w.is_torn_down[HOLDER] = true;
        w.has_memory[HOLDER] = has_memory;
        T_OK(run(call_of(FUSE_FLUSH, HOLDER, LOCK_FILE)));
        assert_int_equal(run(call_of(FUSE_RELEASE, 0, LOCK_FILE)), has_memory ? -EINTR : 0);
    }
}

/* --- many holders are killed --- */

#define LATE_CLOSES 8

static pthread_t late_closes[LATE_CLOSES];
static _Atomic unsigned waiting_threads, looks_at_stranger;

bool __wrap_cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *mutex,
                            uint64_t until_ns); /* NOLINT */
bool __wrap_cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *mutex,
                            uint64_t until_ns UNUSED) /* NOLINT */
{
    waiting_threads++;
    return pthread_cond_wait(cond, mutex) == 0;
}

static void *close_as_holder(void *arg UNUSED)
{
    T_OK(run(call_of(FUSE_FLUSH, HOLDER, LOCK_FILE)));
    return NULL;
}

static void close_meanwhile(pid_t pid)
{
    if (pid != STRANGER || looks_at_stranger++ > 0)
        return;
    for (unsigned i = 0; i < LATE_CLOSES; i++)
        T_OK(pthread_create(&late_closes[i], NULL, close_as_holder, NULL));
    T_EVENTUALLY(waiting_threads >= LATE_CLOSES);
}

static void close_and_look(void (*on_look)(pid_t pid))
{
    begin();
    T_OK(flock_by(HOLDER, F_WRLCK));
    write_to(OUTPUT, STRANGER, 1);
    w.is_torn_down[HOLDER] = true;
    w.on_look = on_look;
    waiting_threads = looks_at_stranger = 0;
    close_as_holder(NULL);
}

TEST(the_closes_that_arrive_during_a_look_at_a_stranger_share_the_next_one)
{
    close_and_look(close_meanwhile);
    for (unsigned i = 0; i < LATE_CLOSES; i++)
        T_OK(pthread_join(late_closes[i], NULL));
    assert_int_equal(looks_at_stranger, 2);
}

static void hang_and_close(pid_t pid)
{
    if (pid != STRANGER || looks_at_stranger++ > 0)
        return;
    now_ns += 60 * LONG_NS;
    w.is_torn_down[STRANGER] = true;
    close_as_holder(NULL);
}

TEST(a_close_does_without_a_look_that_hangs)
{
    close_and_look(hang_and_close);
    assert_true(stores_output(run(call_of(FUSE_RELEASE, 0, LOCK_FILE))));
}

static void hang_and_release(pid_t pid)
{
    if (pid != STRANGER || looks_at_stranger++ > 0)
        return;
    now_ns += 60 * LONG_NS;
    w.is_torn_down[STRANGER] = true;
    assert_true(stores_output(run(call_of(FUSE_RELEASE, 0, LOCK_FILE))));
}

TEST(a_release_that_overtakes_its_close_still_finds_the_killed_strangers)
{
    close_and_look(hang_and_release);
    assert_int_not_equal(looks_at_stranger, 0);
}

TEST(a_killed_stranger_is_found_although_its_earlier_writes_were_abandoned)
{
    begin();
    T_OK(flock_by(HOLDER, F_WRLCK));
    write_to(OTHER_OUTPUT, STRANGER, 1);
    barrier_note_abandoned(w.barrier, STRANGER);
    write_to(OUTPUT, STRANGER, 1);
    w.is_torn_down[HOLDER] = w.is_torn_down[STRANGER] = true;
    close_as_holder(NULL);
    assert_true(stores_output(run(call_of(FUSE_RELEASE, 0, LOCK_FILE))));
}

/* --- delegations --- */

TEST(a_delegated_unlock_only_notes_its_debt)
{
    g_autoptr(GArray) files = g_array_new(FALSE, FALSE, sizeof(uint64_t));

    write_under_lock(CHILD);
    write_to(OTHER_OUTPUT, STRANGER, 1);
    w.is_delegated = true;
    assert_false(stores_output(lock(F_UNLCK)));
    assert_true(barrier_list_files(w.barrier, &w.deferred, files));
    assert_int_equal(files->len, 1);
    assert_int_equal(g_array_index(files, uint64_t, 0), OUTPUT);
    assert_true(stores_output(barrier_pay(w.barrier, &w.deferred)));
    g_array_set_size(files, 0);
    assert_true(barrier_list_files(w.barrier, &w.deferred, files));
    assert_int_equal(files->len, 0);
}

TEST(a_debt_with_a_running_change_is_more_than_its_files)
{
    g_autoptr(GArray) files = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    struct call c = call_of(FUSE_SETATTR, CHILD, OTHER_OUTPUT);

    write_under_lock(CHILD);
    T_OK(start(&c));
    w.is_delegated = true;
    T_OK(lock(F_UNLCK));
    assert_false(barrier_list_files(w.barrier, &w.deferred, files));
    barrier_end(&c.request, false);
}

TEST(an_unlock_that_owes_nothing_notes_nothing)
{
    write_under_lock(STRANGER);
    w.is_delegated = true;
    T_OK(lock(F_UNLCK));
    assert_int_equal(w.deferred.scope, DEBT_NONE);
}

TEST(a_deferred_debt_leaves_out_an_upload_that_begins_later)
{
    write_under_lock(HOLDER);
    w.is_delegated = true;
    T_OK(lock(F_UNLCK));
    write_to(OTHER_OUTPUT, HOLDER, UPLOAD);
    T_OK(barrier_pay(w.barrier, &w.deferred));
    assert_int_equal(w.buffered[OTHER_OUTPUT], UPLOAD);
}

TEST(a_deferred_debt_includes_a_write_that_was_running)
{
    struct call write = call_of(FUSE_WRITE, CHILD, OUTPUT);

    begin();
    w.is_delegated = true;
    T_OK(lock(F_WRLCK));
    T_OK(start(&write));
    T_OK(lock(F_UNLCK));
    assert_int_equal(barrier_pay(w.barrier, &w.deferred), -EINTR);
    w.buffered[OUTPUT] = 1;
    barrier_end(&write.request, false);
    assert_true(stores_output(barrier_pay(w.barrier, &w.deferred)));
}

TEST(only_a_large_debt_is_worth_a_new_delegation)
{
    for (uint64_t more = 0; more <= UPLOAD; more += UPLOAD) {
        write_under_lock(HOLDER);
        write_to(OUTPUT, HOLDER, more);
        T_OK(lock(F_UNLCK));
        assert_int_equal(w.was_large, more > 0);
    }
}

TEST(the_sum_of_the_debts_of_very_many_processes_covers_everyone)
{
    struct lock_debt sum = {0};

    for (uint32_t pid = 1; pid <= DEBT_PROCESSES_MAX + 1; pid++) {
        assert_int_not_equal(sum.scope, DEBT_EVERYONE);
        lock_debt_add(
            &sum, &(struct lock_debt){.scope = DEBT_HOLDERS, .n_processes = 1, .processes = {pid}});
    }
    assert_int_equal(sum.scope, DEBT_EVERYONE);
}

T_MAIN()
