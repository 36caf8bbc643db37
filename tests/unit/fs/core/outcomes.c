/* SPDX-License-Identifier: Apache-2.0 */
/* Calls whose request or answer is lost until the session has timed out. */
#include <linux/falloc.h>
#include <sys/xattr.h>
#include "tests/unit/fs/quota/quota_t.h"

#define LARGE MIB(2)

/* Under a quota, `dir` has "f" with "old", which the first mount has open as w.f. `far` is in the other group. That
 * mount also holds a lock on `bystander`, and has buffered "kept" for it. */
static struct pair w;
static fs_ino dir, far;
static struct volume_file *bystander;

static int lock(struct mount *m, fs_ino ino, int type)
{
    return volume_setlk(m->v, ino, &(struct volume_lock){.owner = 1, .type = type}, false);
}

static unsigned group_of(fs_ino ino)
{
    return client_group(w.a.client, (uint16_t)ino_shard(ino));
}

static void begin(void)
{
    mounts_recover = true;
    w = patient_pair();
    w.a.v->data->buffer_inode_max = 4 * LARGE; /* so that this thread does the flush */
    far = dir = limited_dir(w.a.v, FS_ROOT, "d", BYTES, "1G");
    for (unsigned i = 0; group_of(far) == group_of(dir); i++)
        far = make_dir(w.a.v, dir, numbered(i));
    w.ino = save_in(w.a.v, dir, "f", "old");
    w.f = open_file(w.a.v, w.ino, O_RDWR);
    bystander = create_file(w.a.v, "bystander", O_RDWR);
    T_OK(lock(&w.a, volume_file_ino(bystander), F_WRLCK));
    put(bystander, "kept", 0);
}

static void end(void)
{
    audit(w.k);
    volume_file_close(bystander);
    pair_end(&w);
}

static void assert_bystander_is_unharmed(void)
{
    T_OK(volume_fsync(bystander));
    assert_string_equal(text_of(w.b.v, volume_file_ino(bystander)), "kept");
    T_ERRNO(EAGAIN, lock(&w.b, volume_file_ino(bystander), F_WRLCK));
}

/* --- each transaction of a call --- */

/* `call` asserts its own success and effect. */
static void cut_off_at_each_write(void (*prepare)(void), void (*call)(void))
{
    unsigned struck = 0;

    for (bool more = true; more; struck += more) {
        begin();
        if (prepare)
            prepare();
        (void)fake_cut_off(w.a.client, (struct fake_outage){1 + struck / 2, struck % 2});
        call();
        more = fake_cut_off(w.a.client, (struct fake_outage){0});
        assert_bystander_is_unharmed();
        end();
    }
    assert_true(struck >= 2);
}

static void append(void)
{
    struct volume_file *log = open_file(w.a.v, w.ino, O_WRONLY | O_APPEND);

    put(log, " at once", 0);
    put(log, " buffered", 0);
    T_OK(volume_fsync(log));
    volume_file_close(log);
    assert_string_equal(text_of(w.b.v, w.ino), "old at once buffered");
}

TEST(an_append_happens_once)
{
    cut_off_at_each_write(NULL, append);
}

static void write_large(void)
{
    put_many(w.f, 'x', LARGE, 0);
    T_OK(volume_fsync(w.f));
    assert_true(holds(w.b.v, w.ino, LARGE, 'x'));
}

TEST(a_large_flush_is_completed)
{
    cut_off_at_each_write(NULL, write_large);
}

static void shrink(void)
{
    resize(w.a.v, w.ino, KIB(200));
    assert_true(holds(w.b.v, w.ino, KIB(200), 'x'));
    assert_int_equal(fake_count_blocks(w.k, content_of(w.b.v, w.ino).id, UINT32_MAX), 4);
}

TEST(a_truncation_is_completed_and_frees_its_blocks)
{
    cut_off_at_each_write(write_large, shrink);
}

static void truncate_by_name(void)
{
    const fs_ino ino = save_in(w.b.v, dir, "closed", "text");

    resize(w.a.v, ino, 0);
    assert_string_equal(text_of(w.b.v, ino), "");
}

TEST(so_is_that_of_a_file_that_is_not_open)
{
    cut_off_at_each_write(NULL, truncate_by_name);
}

static void punch(void)
{
    T_OK(volume_fallocate(w.f, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 1, MIB(1), &root));
    assert_int_equal(byte_at(w.b.v, w.ino, 1), 0);
    assert_int_equal(byte_at(w.b.v, w.ino, MIB(1)), 0);
    assert_int_equal(byte_at(w.b.v, w.ino, MIB(1) + 1), 'x');
}

TEST(a_hole_is_punched)
{
    cut_off_at_each_write(write_large, punch);
}

static void rewrite(void)
{
    const uint64_t session = volume_session(w.a.v);
    struct volume_file *f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);

    /* Other mounts may have reclaimed the old contents. */
    if (client_session(w.a.client) != session)
        assert_false(f->vn->rollback.saved.holder && f->vn->rollback.saved.session == session);
    put(f, "new", 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
    assert_string_equal(text_of(w.b.v, w.ino), "new");
}

TEST(a_file_is_saved_in_place)
{
    cut_off_at_each_write(NULL, rewrite);
}

static void clone_or_copy(void)
{
    const fs_ino ino = make_file(w.b.v, dir, "copy");
    struct volume_file *copy = open_file(w.a.v, ino, O_RDWR);
    const int64_t n = volume_clone(copy, w.f, 0, LARGE);

    if (n == -EOPNOTSUPP) {
        assert_int_equal(attr_of(w.b.v, ino).size, 0);
        put_many(copy, 'x', LARGE, 0);
    }
    T_OK(volume_fsync(copy));
    volume_file_close(copy);
    assert_true(holds(w.b.v, ino, LARGE, 'x'));
}

TEST(a_clone_is_whole_or_leaves_the_copy_to_the_kernel)
{
    cut_off_at_each_write(write_large, clone_or_copy);
}

static void change_names(void)
{
    struct volume_attr a;

    (void)save_in(w.a.v, dir, "new", "new");
    T_OK(volume_link(w.a.v, w.ino, far, "link", &root, &a));
    T_OK(volume_rename(w.a.v, dir, "new", far, "link", 0, &root));
    T_OK(volume_rename(w.a.v, dir, "f", far, "moved", 0, &root));
    T_OK(volume_unlink(w.a.v, far, "link", &root));
    make_dir(w.a.v, far, "sub");
    T_OK(volume_rmdir(w.a.v, far, "sub", &root));
    T_ERRNO(ENOTEMPTY, volume_rmdir(w.a.v, FS_ROOT, "d", &root));
    assert_string_equal(names_in(w.b.v, far), "moved");
    assert_int_equal(attr_of(w.b.v, w.ino).nlink, 1);
}

TEST(names_change_once_also_across_groups)
{
    cut_off_at_each_write(NULL, change_names);
}

static void change_attributes(void)
{
    struct volume_attr a;

    T_OK(volume_setattr(w.a.v, w.ino, &root, VOLUME_MODE, &(struct volume_attr){.mode = 0600}, &a));
    T_OK(volume_setattr(w.a.v, far, &root, VOLUME_UID, &(struct volume_attr){.uid = 7}, &a));
    T_OK(volume_setxattr(w.a.v, w.ino, "user.a", "b", 1, 0, &root));
    assert_int_equal(attr_of(w.b.v, w.ino).mode & 0777, 0600);
    assert_int_equal(attr_of(w.b.v, far).uid, 7);
    assert_int_equal(volume_getxattr(w.b.v, w.ino, "user.a", NULL, 0), 1);
}

TEST(attributes_change)
{
    cut_off_at_each_write(NULL, change_attributes);
}

/* Each of these learns something from a compare that fails. */
static void guess_wrongly(void)
{
    const fs_ino marked = make_dir(w.b.v, far, "marked");
    struct volume_attr a;

    make_dir(w.b.v, FS_ROOT, "empty");
    T_OK(volume_setxattr(w.b.v, marked, "user.a", "b", 1, 0, &root));
    T_OK(volume_setattr(w.b.v, w.ino, &root, VOLUME_MODE, &(struct volume_attr){.mode = 0600}, &a));
    T_OK(volume_setattr(w.a.v, w.ino, &root, VOLUME_MODE, &(struct volume_attr){.mode = 0400}, &a));
    T_OK(volume_setxattr(w.a.v, marked, "user.b", "c", 1, 0, &root));
    T_ERRNO(EEXIST, volume_setxattr(w.a.v, marked, "user.a", "c", 1, XATTR_CREATE, &root));
    T_ERRNO(ENOTEMPTY, volume_rename(w.a.v, FS_ROOT, "empty", FS_ROOT, "d", 0, &root));
    T_OK(volume_rmdir(w.a.v, far, "marked", &root));
}

TEST(a_resent_change_may_try_again_while_its_names_are_unchanged)
{
    cut_off_at_each_write(NULL, guess_wrongly);
}

static void open_nameless(void)
{
    struct volume_file *f;
    struct volume_attr a;

    T_OK(volume_tmpfile(w.a.v, dir, &root, 0600, O_RDWR, &f, &a));
    T_OK(volume_file_usable(f));
    volume_file_close(f);
}

TEST(a_new_file_without_a_name_is_usable)
{
    cut_off_at_each_write(NULL, open_nameless);
}

/* Often enough to get a delegation. */
static void lock_and_unlock(void)
{
    for (unsigned i = 0; i < 4; i++) {
        T_OK(lock(&w.a, w.ino, F_WRLCK));
        T_OK(lock(&w.a, w.ino, F_UNLCK));
    }
    T_OK(lock(&w.a, w.ino, F_WRLCK));
    T_ERRNO(EAGAIN, lock(&w.b, w.ino, F_WRLCK));
}

TEST(locks_are_taken_and_released)
{
    cut_off_at_each_write(NULL, lock_and_unlock);
}

/* --- what else happens meanwhile --- */

static void lose_request(void (*meanwhile)(void *))
{
    (void)fake_cut_off(w.a.client, (struct fake_outage){1, false, meanwhile});
}

static void lose_answer(void (*meanwhile)(void *))
{
    (void)fake_cut_off(w.a.client, (struct fake_outage){1, true, meanwhile});
}

static void notice(void)
{
    fake_refuse_session(w.a.client, false);
    make_dir(w.a.v, FS_ROOT, numbered((unsigned)volume_session(w.a.v)));
}

/* Each attempt asks how the session has ended. */
static void let_recovery_try(void *arg UNUSED)
{
    notice();
    T_EVENTUALLY(fake_ends_asked(w.a.client) >= 2 || !bystander->vn->suspended);
}

TEST(the_recovery_waits_until_a_flush_has_taken_its_outcome)
{
    begin();
    put(w.f, "new", 0);
    lose_answer(let_recovery_try);
    T_OK(volume_fsync(w.f));
    assert_bystander_is_unharmed();
    end();
}

static void time_out_again(void *arg UNUSED)
{
    notice();
    fake_time_out(w.a.client);
}

TEST(the_recovery_of_two_sessions_runs_nothing_twice)
{
    for (unsigned i = 0; i < 4; i++) {
        begin();
        (i % 2 ? lose_answer : lose_request)(time_out_again);
        (i / 2 ? append : change_names)();
        assert_bystander_is_unharmed();
        end();
    }
}

static void evict(void *arg UNUSED)
{
    fake_expire(w.a.client);
}

TEST(after_an_eviction_nothing_is_resent)
{
    begin();
    lose_request(evict);
    T_ERRNO(EIO, volume_unlink(w.a.v, dir, "f", &root));
    assert_int_equal(find(w.b.v, dir, "f"), w.ino);
    end();
}

static void rival_locks_the_file(void *arg UNUSED)
{
    T_OK(lock(&w.b, w.ino, F_WRLCK));
}

TEST(a_lock_that_was_granted_is_refused_if_a_rival_has_it_by_now)
{
    begin();
    lose_answer(rival_locks_the_file);
    T_ERRNO(EAGAIN, lock(&w.a, w.ino, F_WRLCK));
    assert_bystander_is_unharmed();
    end();
}

TEST(a_change_is_not_resent_if_any_process_has_lost_a_lock)
{
    begin();
    T_OK(lock(&w.a, w.ino, F_WRLCK));
    make_file(w.a.v, far, "a");
    lose_request(rival_locks_the_file);
    T_ERRNO(EIO, volume_rename(w.a.v, far, "a", far, "b", 0, &root));
    assert_string_equal(names_in(w.b.v, far), "a");
    end();
}

TEST(nor_does_a_rename_go_on_then_after_the_late_success_of_its_flush)
{
    begin();
    T_OK(lock(&w.a, w.ino, F_WRLCK));
    lose_answer(rival_locks_the_file);
    T_ERRNO(EIO, volume_rename(w.a.v, FS_ROOT, "bystander", FS_ROOT, "b", 0, &root));
    assert_int_equal(find(w.b.v, FS_ROOT, "b"), 0);
    end();
}

TEST(nor_are_the_times_set_of_a_file_whose_lock_a_rival_has)
{
    struct volume_attr a = {.mtime_ns = 5};

    begin();
    T_OK(lock(&w.a, w.ino, F_WRLCK));
    fake_refuse_session(w.a.client, true);
    fake_time_out(w.a.client);
    rival_locks_the_file(NULL);
    fake_refuse_session(w.a.client, false);
    T_ERRNO(EIO, volume_file_setattr(w.f, &root, VOLUME_MTIME, &a, &a));
    end();
}

static void rival_unlinks(void *arg UNUSED)
{
    T_OK(volume_unlink(w.b.v, dir, "f", &root));
}

TEST(a_source_is_not_removed_if_its_buffered_copy_is_lost)
{
    begin();
    make_file(w.a.v, far, "source");
    put(w.f, "copy", 0);
    lose_request(rival_unlinks);
    T_ERRNO(EIO, volume_unlink(w.a.v, far, "source", &root));
    end();
}

static void rival_appends(void *arg UNUSED)
{
    struct volume_file *log = open_file(w.b.v, w.ino, O_WRONLY | O_APPEND);

    put(log, " rival", 0);
    volume_file_close(log);
}

TEST(a_shared_log_gets_each_append_once)
{
    for (int executed = 0; executed < 2; executed++) {
        begin();
        struct volume_file *log = open_file(w.a.v, w.ino, O_WRONLY | O_APPEND);
        put(log, " 1", 0);
        (executed ? lose_answer : lose_request)(rival_appends);
        put(log, " 2", 0);
        T_OK(volume_fsync(log));
        volume_file_close(log);
        assert_string_equal(text_of(w.b.v, w.ino), executed ? "old 1 2 rival" : "old 1 rival 2");
        end();
    }
}

TEST(a_write_back_mount_with_an_empty_log_learns_outcomes_too)
{
    mounts_recover = true;
    mounts_writeback = WRITEBACK_FIRST;
    for (int executed = 0; executed < 2; executed++) {
        w = patient_pair();
        make_file(w.a.v, FS_ROOT, "a");
        (executed ? lose_answer : lose_request)(NULL);
        T_OK(volume_rename(w.a.v, FS_ROOT, "a", FS_ROOT, "b", 0, &root));
        assert_true(fake_cut_off(w.a.client, (struct fake_outage){0}));
        assert_string_equal(names_in(w.b.v, FS_ROOT), "b");
        pair_end(&w);
    }
    mounts_writeback = WRITEBACK_NONE;
}

static void rival_renames(void *arg UNUSED)
{
    T_OK(volume_rename(w.b.v, dir, "f.new", dir, "f", 0, &root));
}

TEST(a_pending_unlink_spares_a_file_that_has_replaced_its_own)
{
    begin();
    const fs_ino newer = save_in(w.b.v, dir, "f.new", "new");
    lose_request(rival_renames);
    T_ERRNO(EIO, volume_unlink(w.a.v, dir, "f", &root));
    assert_int_equal(find(w.b.v, dir, "f"), newer);
    end();
}

TEST(of_two_equal_renames_only_one_succeeds)
{
    struct rename_attempt attempt = {0};

    begin();
    (void)save_in(w.b.v, dir, "f.new", "new");
    lose_request(rival_renames);
    T_ERRNO(EIO, rename_recorded(w.a.v, dir, "f.new", dir, "f", 0, &root, &attempt));
    end();
}

TEST(an_old_unlink_is_not_resent)
{
    begin();
    w.a.v->core->resend_ns = 1;
    lose_request(NULL);
    T_ERRNO(EIO, volume_unlink(w.a.v, dir, "f", &root));
    assert_int_equal(find(w.b.v, dir, "f"), w.ino);
    end();
}

static void rival_removes_and_we_list(void *arg UNUSED)
{
    T_OK(volume_unlink(w.b.v, far, "short-lived", &root));
    notice();
    assert_string_equal(names_in(w.a.v, far), "");
}

TEST(a_late_success_leaves_nothing_stale_in_the_cache)
{
    begin();
    lose_answer(rival_removes_and_we_list);
    make_file(w.a.v, far, "short-lived");
    assert_string_equal(names_in(w.a.v, far), "");
    assert_int_equal(find(w.a.v, far, "short-lived"), 0);
    end();
}

static const char *rival_name;

static void rival_saves_in_place(void *arg UNUSED)
{
    struct volume_file *f = open_file(w.b.v, find(w.b.v, dir, rival_name), O_WRONLY | O_TRUNC);

    put(f, "rival", 0);
    volume_file_close(f);
}

TEST(a_late_success_does_not_pass_off_a_rivals_text_as_an_empty_file)
{
    for (unsigned i = 0; i < 4; i++) {
        struct volume_file *f;
        struct volume_attr a = {0};
        begin();
        rival_name = i < 2 ? "f" : "new";
        lose_answer(rival_saves_in_place);
        if (i == 0)
            T_ERRNO(EIO, volume_file_open(w.a.v, w.ino, O_WRONLY | O_TRUNC, &root, &f));
        else if (i == 1)
            T_ERRNO(EIO, volume_file_setattr(w.f, &root, VOLUME_SIZE, &a, &a));
        else
            T_ERRNO(EIO, volume_create(w.a.v, dir, "new", &root, 0644,
                                       O_WRONLY | (i == 2 ? O_TRUNC : O_EXCL), &f, &a));
        assert_string_equal(text_of(w.b.v, find(w.b.v, dir, rival_name)), "rival");
        assert_bystander_is_unharmed();
        end();
    }
}

TEST(a_plain_create_or_one_for_appending_needs_no_empty_file)
{
    for (unsigned i = 0; i < 2; i++) {
        struct volume_file *f;
        struct volume_attr a;
        begin();
        rival_name = "new";
        lose_answer(rival_saves_in_place);
        T_OK(volume_create(w.a.v, dir, "new", &root, 0644, O_WRONLY | (i ? O_TRUNC | O_APPEND : 0),
                           &f, &a));
        volume_file_close(f);
        end();
    }
}

T_MAIN()
