/* SPDX-License-Identifier: Apache-2.0 */
/* A session that has timed out loses nothing if nobody else came. */
#include "fs/lock/lock_delegation.h"
#include "fs/lock/owners.h"
#include "tests/unit/fs/volume_t.h"

/* The first mount has w.f open, and has buffered "new" over its "old". Its lock file is open, too. */
static struct pair w;
static struct volume_file *guard;

static void begin(void)
{
    mounts_recover = true;
    w = patient_pair();
    w.ino = saved(&w.a, "old");
    w.f = open_file(w.a.v, w.ino, O_RDWR);
    guard = create_file(w.a.v, "lock", O_RDWR);
    put(w.f, "new", 0);
}

static void end(void)
{
    volume_file_close(guard);
    pair_end(&w);
}

static int lock_byte(struct mount *m, int type, uint64_t byte, bool wait)
{
    const struct volume_lock l = {.owner = 1, .start = byte, .end = byte, .type = type};
    return volume_setlk(m->v, volume_file_ino(guard), &l, wait);
}

static int lock(struct mount *m, int type)
{
    return lock_byte(m, type, 0, false);
}

/* The mount gets no new session until wake_up. */
static void fall_asleep(void)
{
    fake_refuse_session(w.a.client, true);
    fake_time_out(w.a.client);
}

static void wake_up(void)
{
    fake_refuse_session(w.a.client, false);
}

static void time_out(void *arg UNUSED)
{
    fake_time_out(w.a.client);
}

static void assert_kept(void)
{
    T_OK(volume_fsync(w.f));
    T_OK(volume_file_usable(guard));
    assert_string_equal(text_of(w.b.v, w.ino), "new");
}

static void assert_lost(void)
{
    T_ERRNO(EIO, volume_fsync(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "old");
}

TEST(buffers_and_locks_outlive_a_time_out)
{
    begin();
    T_OK(lock(&w.a, F_WRLCK));
    time_out(NULL);
    assert_kept();
    T_ERRNO(EAGAIN, lock(&w.b, F_WRLCK));
    T_OK(lock(&w.a, F_UNLCK));
    T_OK(lock(&w.b, F_WRLCK));
    end();
}

static bool is_delegated(void)
{
    pthread_mutex_lock(&guard->vn->lock);
    const bool delegated = locks_of(guard->vn)->delegation != NULL;
    pthread_mutex_unlock(&guard->vn->lock);
    return delegated;
}

TEST(delegated_locks_come_back_as_the_mount_had_them)
{
    begin();
    T_EVENTUALLY(lock(&w.a, F_WRLCK) == 0 && is_delegated());
    T_OK(lock_byte(&w.a, F_WRLCK, 7, false));
    T_OK(lock(&w.a, F_UNLCK));
    time_out(NULL);
    assert_kept();
    T_OK(lock(&w.b, F_WRLCK));
    T_ERRNO(EAGAIN, lock_byte(&w.b, F_WRLCK, 7, false));
    end();
}

TEST(an_eviction_is_a_fence)
{
    begin();
    T_OK(lock(&w.a, F_WRLCK));
    fake_expire(w.a.client);
    assert_lost();
    T_ERRNO(EIO, volume_file_usable(guard));
    T_OK(lock(&w.b, F_WRLCK));
    end();
}

TEST(a_rival_that_takes_or_tests_a_lock_or_replaces_its_file_costs_all_buffers)
{
    for (int rival = 0; rival < 3; rival++) {
        struct volume_lock test = {.owner = 1, .type = F_WRLCK};
        begin();
        T_OK(lock(&w.a, F_RDLCK));
        fall_asleep();
        if (rival == 0) {
            T_OK(lock(&w.b, F_WRLCK));
            T_OK(lock(&w.b, F_UNLCK));
        } else if (rival == 1) {
            T_OK(volume_getlk(w.b.v, volume_file_ino(guard), &test));
            assert_int_equal(test.type, F_UNLCK);
        } else {
            T_OK(volume_unlink(w.b.v, FS_ROOT, "lock", &root));
        }
        wake_up();
        assert_lost();
        T_ERRNO(EIO, lock(&w.a, F_RDLCK));
        end();
    }
}

TEST(a_file_that_has_lost_its_lock_works_again_after_its_last_close)
{
    begin();
    const fs_ino ino = volume_file_ino(guard);
    T_OK(lock(&w.a, F_WRLCK));
    put(guard, "pid", 0); /* the flushers now keep its vnode */
    T_OK(volume_fsync(guard));
    fake_expire(w.a.client);
    assert_lost();
    assert_int_equal(byte_at(w.a.v, ino, 0), -2);
    volume_file_close(guard);
    guard = open_file(w.a.v, ino, O_RDWR);
    T_OK(lock(&w.a, F_WRLCK));
    assert_string_equal(text_of(w.a.v, ino), "pid");
    end();
}

TEST(a_lock_that_does_not_conflict_is_harmless)
{
    begin();
    T_OK(lock(&w.a, F_RDLCK));
    fall_asleep();
    T_OK(lock(&w.b, F_RDLCK));
    wake_up();
    assert_kept();
    T_ERRNO(EAGAIN, lock(&w.b, F_WRLCK));
    end();
}

TEST(a_lock_that_was_released_is_not_missed)
{
    begin();
    T_OK(lock(&w.a, F_WRLCK));
    T_OK(lock(&w.a, F_UNLCK));
    fall_asleep();
    T_OK(lock(&w.b, F_WRLCK));
    wake_up();
    assert_kept();
    end();
}

TEST(a_change_of_one_buffered_file_costs_all_buffers_even_after_a_stat)
{
    struct inode n;
    begin();
    put(guard, "mine", 0);
    fall_asleep();
    resize(w.b.v, volume_file_ino(guard), 1);
    T_OK(vnode_refresh(guard->vn, &n));
    wake_up();
    assert_lost();
    T_ERRNO(EIO, volume_fsync(guard));
    assert_int_equal(attr_of(w.b.v, n.ino).size, 1);
    end();
}

TEST(a_file_without_a_name_is_lost_by_itself)
{
    begin();
    struct volume_file *spool = create_file(w.a.v, "spool", O_RDWR);
    put(spool, "text", 0);
    T_OK(volume_unlink(w.a.v, FS_ROOT, "spool", &root));
    time_out(NULL);
    assert_kept();
    T_ERRNO(EIO, volume_fsync(spool));
    volume_file_close(spool);
    end();
}

TEST(appends_that_were_never_sent_follow_those_of_another_mount)
{
    begin();
    struct volume_file *log = create_file(w.a.v, "log", O_WRONLY | O_APPEND);
    struct volume_file *rival = open_file(w.b.v, volume_file_ino(log), O_WRONLY | O_APPEND);
    put(log, "1", 0);
    put(log, "3", 0);
    fall_asleep();
    put(rival, "2", 0);
    wake_up();
    assert_kept();
    T_OK(volume_fsync(log));
    assert_string_equal(text_of(w.b.v, volume_file_ino(log)), "123");
    volume_file_close(rival);
    volume_file_close(log);
    end();
}

TEST(calls_that_wait_during_the_outage_succeed)
{
    begin();
    fake_before_write_by(w.a.client, pthread_self(), time_out, NULL);
    T_OK(lock(&w.a, F_WRLCK));
    fake_before_write_by(w.a.client, pthread_self(), time_out, NULL);
    resize(w.a.v, volume_file_ino(guard), 1);
    fake_before_write_by(w.a.client, pthread_self(), time_out, NULL);
    assert_kept();
    T_ERRNO(EAGAIN, lock(&w.b, F_WRLCK));
    fake_before_write_by(w.a.client, pthread_self(), time_out, NULL);
    T_OK(lock(&w.a, F_UNLCK));
    T_OK(lock(&w.b, F_WRLCK));
    end();
}

static void *wait_for_lock(void *result)
{
    *(int *)result = lock_byte(&w.a, F_WRLCK, 0, true);
    return NULL;
}

static bool has_waiter(void)
{
    g_autoptr(GArray) waiting = g_array_new(FALSE, FALSE, sizeof(struct lock_listed));
    locks_waiting(w.a.v, waiting);
    return waiting->len > 0;
}

TEST(a_program_that_waits_for_a_lock_has_lost_none_and_waits_on)
{
    pthread_t waiter;
    int result = 1;
    begin();
    T_OK(lock(&w.b, F_WRLCK));
    assert_int_equal(pthread_create(&waiter, NULL, wait_for_lock, &result), 0);
    T_EVENTUALLY(has_waiter());
    time_out(NULL);
    assert_kept();
    T_OK(lock(&w.b, F_UNLCK));
    pthread_join(waiter, NULL);
    T_OK(result);
    end();
}

TEST(a_session_that_ends_during_the_recovery_is_recovered_too_unless_it_is_evicted)
{
    for (int evicted = 0; evicted < 2; evicted++) {
        begin();
        const struct key row = key_lock(volume_file_ino(guard));
        T_OK(lock(&w.a, F_WRLCK));
        fake_mute(w.a.client, key_view(&row));
        time_out(NULL);
        make_dir(w.a.v, FS_ROOT, "other files do not wait");
        (evicted ? fake_expire : fake_time_out)(w.a.client);
        fake_mute(w.a.client, BYTES_NONE);
        (evicted ? assert_lost : assert_kept)();
        assert_int_equal(lock(&w.b, F_WRLCK), evicted ? 0 : -EAGAIN);
        end();
    }
}

static void time_out_and_notice(void *name)
{
    time_out(NULL);
    make_dir(w.a.v, FS_ROOT, name);
}

TEST(numbered_appends_over_many_sessions_are_each_there_once_or_reported)
{
    SKIP_WITH_WRITEBACK("it places faults at single writes");
    begin();
    struct volume_file *log = create_file(w.a.v, "log", O_WRONLY | O_APPEND);
    g_autoptr(GString) expected = g_string_new("");
    for (unsigned i = 0; i < 100; i++) {
        const bool in_doubt = i % 10 == 9;
        g_autofree char *line = g_strdup_printf("%u ", i);
        g_string_append(expected, line);
        if (in_doubt) /* it is applied, but the session ends before the answer arrives */
            fake_fail_answer(w.a.client, 1, -ERR_IO);
        (in_doubt ? fake_after_write_by : fake_before_write_by)(w.a.client, pthread_self(),
                                                                time_out_and_notice, line);
        const bool stored =
            volume_write(log, line, strlen(line), 0, &root) > 0 && volume_fsync(log) == 0;
        assert_true(stored || in_doubt);
    }
    assert_string_equal(text_of(w.b.v, volume_file_ino(log)), expected->str);
    volume_file_close(log);
    end();
}

static bool passes_fence(void *owners)
{
    g_autoptr(GArray) lost = g_array_new(FALSE, FALSE, sizeof(struct lost_lock));

    T_OK(vnode_await_recovery(guard->vn));
    lock_owners_list_lost(owners, lost);
    return lost->len == 0;
}

enum change_call { UNLINK, TRUNCATE, WRITE, CHANGE_CALLS };

/* The session ends after a process with a write lock has passed the fence. */
static int change_across_sessions(enum change_call call, bool has_rival)
{
    const struct volume_lock held = {.owner = 1, .type = F_WRLCK, .pid = 1};
    struct volume_attr a = {.size = 1};

    begin();
    struct lock_owners *owners = lock_owners_create(w.a.v, 1);
    struct session_pin pin = {
        .session = volume_session(w.a.v), .may_move = passes_fence, .ctx = owners};
    volume_file_close(create_file(w.a.v, "journal", O_RDWR));
    T_OK(volume_fsync(w.f));
    assert_true(lock_owners_set(owners, volume_file_ino(guard), &held, 1));
    T_OK(lock(&w.a, F_WRLCK));
    assert_true(passes_fence(owners));
    fall_asleep();
    if (has_rival)
        T_OK(lock(&w.b, F_WRLCK));
    wake_up();
    if (call == WRITE) /* or it is buffered, and shares the fate of all buffers */
        volume_file_close(create_file(w.a.v, "opens the next session", O_RDWR));
    (void)volume_thread_pin(&pin);
    const int rc = call == UNLINK     ? volume_unlink(w.a.v, FS_ROOT, "journal", &root)
                   : call == TRUNCATE ? volume_file_setattr(w.f, &root, VOLUME_SIZE, &a, &a)
                                      : (int)volume_write(w.f, "x", 1, 0, &root);
    (void)volume_thread_pin(NULL);
    lock_owners_destroy(owners);
    end();
    return MIN(rc, 0);
}

TEST(a_change_in_progress_goes_on_only_if_its_process_keeps_its_lock)
{
    for (enum change_call call = 0; call < CHANGE_CALLS; call++) {
        T_OK(change_across_sessions(call, false));
        T_ERRNO(EIO, change_across_sessions(call, true));
    }
}

TEST(the_list_of_lost_locks_changes_only_with_the_session_or_a_writer)
{
    const struct volume_lock held = {.owner = 1, .type = F_WRLCK, .pid = 1};

    begin();
    const fs_ino ino = volume_file_ino(guard);
    struct lock_owners *owners = lock_owners_create(w.a.v, 2);
    assert_true(lock_owners_set(owners, ino, &held, 1));
    T_OK(lock(&w.a, F_WRLCK));
    assert_true(passes_fence(owners));
    fall_asleep();
    T_OK(lock(&w.b, F_WRLCK));
    wake_up();
    volume_file_close(create_file(w.a.v, "opens the next session", O_RDWR));
    assert_false(lock_owners_lost_are_unchanged(owners));
    assert_false(passes_fence(owners));
    assert_true(lock_owners_set(owners, w.ino, &(struct volume_lock){.type = F_RDLCK}, 2));
    assert_true(lock_owners_lost_are_unchanged(owners));
    assert_true(lock_owners_set(owners, ino, &held, 0));
    assert_false(lock_owners_lost_are_unchanged(owners));
    lock_owners_destroy(owners);
    end();
}

static void use_tmpfile_as_guard(void)
{
    struct volume_attr a;

    volume_file_close(guard);
    T_OK(volume_tmpfile(w.a.v, FS_ROOT, &root, 0600, O_RDWR, &guard, &a));
}

static bool is_fenced_after_a_sleep(bool has_rival)
{
    const struct volume_lock held = {.owner = 1, .type = F_WRLCK, .pid = 1};
    struct lock_owners *owners = lock_owners_create(w.a.v, 1);

    assert_true(lock_owners_set(owners, volume_file_ino(guard), &held, 1));
    T_OK(lock(&w.a, F_WRLCK));
    fall_asleep();
    if (has_rival)
        T_OK(lock(&w.b, F_WRLCK));
    wake_up();
    volume_file_close(create_file(w.a.v, "opens the next session", O_RDWR));
    T_ERRNO(EIO, volume_file_usable(guard));
    const bool is_fenced = !passes_fence(owners);
    lock_owners_destroy(owners);
    return is_fenced;
}

TEST(a_locked_file_that_never_had_a_name_is_lost_by_itself)
{
    begin();
    use_tmpfile_as_guard();
    assert_false(is_fenced_after_a_sleep(false));
    T_OK(volume_fsync(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "new");
    end();
}

TEST(the_sleeper_is_fenced_if_two_mounts_lock_an_unlinked_tmpfile)
{
    struct volume_attr a;

    begin();
    use_tmpfile_as_guard();
    T_OK(volume_link(w.a.v, volume_file_ino(guard), FS_ROOT, "shared", &root, &a));
    struct volume_file *theirs = open_file(w.b.v, a.ino, O_RDWR);
    T_OK(volume_unlink(w.b.v, FS_ROOT, "shared", &root));
    assert_true(is_fenced_after_a_sleep(true));
    assert_lost();
    volume_file_close(theirs);
    end();
}

/* The next session ends, too, and the keeper has not yet registered the one after it. */
static bool passes_after_a_time_out(void *arg)
{
    bool *is_due = arg;

    if (*is_due) {
        *is_due = false;
        time_out_and_notice("opens the third session");
        pthread_mutex_lock(&w.a.v->lock);
        w.a.v->registered = false;
        pthread_mutex_unlock(&w.a.v->lock);
    }
    return true;
}

TEST(a_process_that_is_not_fenced_follows_a_session_that_ends_unregistered)
{
    bool is_due = true;

    begin();
    struct session_pin pin = {
        .session = volume_session(w.a.v), .may_move = passes_after_a_time_out, .ctx = &is_due};
    T_OK(volume_fsync(w.f));
    time_out_and_notice("opens the second session");
    (void)volume_thread_pin(&pin);
    const int rc = volume_need_session(w.a.v, NULL);
    (void)volume_thread_pin(NULL);
    assert_false(is_due);
    T_OK(rc);
    end();
}

T_MAIN()
