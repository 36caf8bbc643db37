/* SPDX-License-Identifier: Apache-2.0 */
/* A program reads what it wrote, or gets an error. */
#include <linux/falloc.h>
#include <stdio.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "tests/unit/fs/volume_t.h"

enum cause { FULL_DISK, EVICTION, REFUSED_PAGE, CAUSES };

static void lose(struct pair *w, enum cause cause, uint64_t off)
{
    if (cause != REFUSED_PAGE)
        put(w->f, "written", off);
    if (cause == EVICTION)
        fake_expire(w->a.client);
    else
        fake_fail_write(w->a.client, 1, -ERR_NO_SPACE);
    if (cause == REFUSED_PAGE)
        T_ERRNO(ENOSPC, (int)volume_write(w->f, "written", 7, off, NULL));
    else
        (void)!inode_flush(w->a.v, w->ino, FLUSH_TIMER);
}

/* "f" has "stored", and has lost seven bytes at offset 2. "g" exists, too. */
static struct pair after_loss(int flags, enum cause cause)
{
    mounts_writeback = WRITEBACK_NONE;
    struct pair w = patient_pair();
    w.ino = saved(&w.a, "stored");
    make_file(w.a.v, FS_ROOT, "g");
    w.f = open_file(w.a.v, w.ino, flags);
    if (flags & O_APPEND) /* the first one is not buffered */
        put(w.f, "+", 0);
    lose(&w, cause, 2);
    return w;
}

static int sync_file(struct pair *w)
{
    struct volume_file *f = open_file(w->a.v, w->ino, O_RDONLY);
    const int rc = volume_fsync(f);
    volume_file_close(f);
    return rc;
}

static int move_to(struct pair *w, const char *name, unsigned flags)
{
    return volume_rename(w->a.v, FS_ROOT, "f", FS_ROOT, name, flags, &root);
}

static bool is_unreadable(struct pair *w)
{
    return byte_at(w->a.v, w->ino, 8) == -2;
}

TEST(no_call_shows_a_lost_write_as_old_data_or_as_the_end_of_the_file)
{
    for (enum cause cause = 0; cause < CAUSES; cause++) {
        struct pair w = after_loss(O_RDWR, cause);
        struct volume_file *reader = open_file(w.a.v, w.ino, O_RDONLY);
        struct volume_attr a;
        char text[8];
        assert_int_equal(volume_read(reader, text, 2, 0), 2);
        T_ERRNO(EIO, (int)volume_read(reader, text, 3, 0));
        T_ERRNO(EIO, (int)volume_read(reader, text, 1, 7));
        T_ERRNO(EIO, (int)volume_seek(reader, 7, SEEK_DATA));
        volume_file_close(reader);
        volume_file_close(TAKE(w.f));
        T_OK(volume_lookup(w.a.v, FS_ROOT, "f", &a));
        assert_int_equal(a.size, 9);
        assert_int_equal(attr_of(w.a.v, w.ino).size, 9);
        assert_string_equal(text_of(w.b.v, w.ino), "stored");
        pair_end(&w);
    }
}

TEST(a_file_gets_no_new_name_until_its_loss_is_reported)
{
    for (enum cause cause = 0; cause < CAUSES; cause++) {
        struct pair w = after_loss(O_RDWR, cause);
        struct volume_attr a;
        assert_true(volume_flush(w.f) < 0);
        volume_file_close(TAKE(w.f));
        T_ERRNO(EIO, move_to(&w, "g", 0));
        T_ERRNO(EIO, move_to(&w, "new", 0));
        T_ERRNO(EIO, volume_rename(w.a.v, FS_ROOT, "g", FS_ROOT, "f", RENAME_EXCHANGE, &root));
        T_ERRNO(EIO, volume_link(w.a.v, w.ino, FS_ROOT, "new", &root, &a));
        assert_true(sync_file(&w) < 0);
        T_OK(move_to(&w, "g", 0));
        pair_end(&w);
    }
}

TEST(a_clone_does_not_copy_the_old_data)
{
    struct pair w = patient_pair();
    w.ino = saved_large(&w.a, MIB(2), 'o');
    w.f = open_file(w.a.v, w.ino, O_RDWR);
    struct volume_file *copy = create_file(w.a.v, "copy", O_WRONLY);
    lose(&w, FULL_DISK, 0);
    T_ERRNO(EOPNOTSUPP, (int)volume_clone(copy, w.f, 0, MIB(2)));
    volume_file_close(copy);
    pair_end(&w);
}

TEST(a_write_that_fails_in_its_own_call_marks_nothing)
{
    struct pair w = pair_with_file(O_RDWR | O_DIRECT);
    put(w.f, "stored", 0);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, (int)volume_write(w.f, "x", 1, 0, &root));
    assert_string_equal(text_of(w.a.v, w.ino), "stored");
    pair_end(&w);
}

TEST(an_updater_keeps_the_mark_and_each_of_its_fsyncs_fails)
{
    struct pair w = after_loss(O_RDWR, FULL_DISK);
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    assert_true(is_unreadable(&w));
    T_ERRNO(EIO, volume_fsync(w.f));
    volume_file_close(TAKE(w.f));
    assert_string_equal(text_of(w.a.v, w.ino), "stored");
    pair_end(&w);
}

TEST(an_updater_overwrites_until_its_fsync_has_failed_and_then_only_extends)
{
    struct pair w = after_loss(O_RDWR, FULL_DISK);
    T_ERRNO(ENOSPC, (int)volume_write(w.f, "S", 1, 0, &root));
    put(w.f, "S", 0);
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    T_ERRNO(EIO, (int)volume_write(w.f, "T", 1, 1, &root));
    put(w.f, "!", 6);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "Stored!");
    pair_end(&w);
}

TEST(neither_the_failed_write_of_an_updater_nor_its_later_ones_are_a_report)
{
    struct pair w = after_loss(O_RDWR, FULL_DISK);
    T_ERRNO(ENOSPC, (int)volume_write(w.f, "S", 1, 0, &root));
    put(w.f, "S", 0);
    volume_file_close(TAKE(w.f));
    assert_true(is_unreadable(&w));
    pair_end(&w);
}

TEST(a_log_is_written_read_and_rotated_after_one_error_beside_a_reader)
{
    struct pair w = after_loss(O_WRONLY | O_APPEND, FULL_DISK);
    struct volume_file *tail = open_file(w.a.v, w.ino, O_RDONLY);
    assert_int_equal(attr_of(w.a.v, w.ino).size, strlen("stored+written"));
    T_ERRNO(ENOSPC, (int)volume_write(w.f, "x", 1, 0, &root));
    put(w.f, "more", 0);
    T_OK(move_to(&w, "g", 0));
    assert_string_equal(text_of(w.a.v, w.ino), "stored+more");
    volume_file_close(tail);
    pair_end(&w);
}

/* A shell goes on after a failed echo, however long the rest takes. */
TEST(output_with_a_failed_write_replaces_no_file_even_after_its_mark_has_ended)
{
    struct pair w = after_loss(O_WRONLY, FULL_DISK);
    T_ERRNO(ENOSPC, (int)volume_write(w.f, "x", 1, 9, &root));
    assert_string_equal(text_of(w.a.v, w.ino), "stored");
    T_ERRNO(EIO, move_to(&w, "g", 0));
    T_OK(move_to(&w, "new", 0));
    pair_end(&w);
}

static int punch(struct pair *w)
{
    return volume_fallocate(w->f, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 1, &root);
}

TEST(a_hole_that_this_mount_punches_is_no_report)
{
    struct pair w = after_loss(O_RDWR, FULL_DISK);
    struct volume_attr a = {.ctime_ns = clock_wall_ns()};
    T_ERRNO(ENOSPC, punch(&w));
    T_OK(punch(&w));
    T_OK(volume_setattr(w.a.v, w.ino, &root, VOLUME_CTIME, &a, &a));
    volume_file_close(TAKE(w.f));
    assert_true(is_unreadable(&w));
    pair_end(&w);
}

TEST(an_updater_whose_fsync_has_failed_punches_no_hole)
{
    struct pair w = after_loss(O_RDWR, FULL_DISK);
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    T_ERRNO(EIO, punch(&w));
    pair_end(&w);
}

TEST(a_marked_log_grows_with_the_appends_of_a_later_open)
{
    struct pair w = after_loss(O_WRONLY | O_APPEND, FULL_DISK);
    volume_file_close(w.f);
    w.f = open_file(w.a.v, w.ino, O_WRONLY | O_APPEND);
    put(w.f, "more", 0);
    assert_int_equal(attr_of(w.a.v, w.ino).size, strlen("stored+writtenmore"));
    pair_end(&w);
}

TEST(resume_reports_all_losses)
{
    struct pair w = after_loss(O_RDWR, FULL_DISK);
    volume_file_close(TAKE(w.f));
    T_OK(data_resume(w.a.v));
    assert_string_equal(text_of(w.a.v, w.ino), "stored");
    T_OK(sync_file(&w));
    pair_end(&w);
}

TEST(a_later_change_by_another_mount_is_a_report)
{
    struct pair w = after_loss(O_WRONLY, FULL_DISK);
    struct volume_attr a = {.size = 5, .ctime_ns = clock_wall_ns()};
    T_OK(volume_setattr(w.b.v, w.ino, &root, VOLUME_SIZE | VOLUME_CTIME, &a, &a));
    assert_string_equal(text_of(w.a.v, w.ino), "store");
    pair_end(&w);
}

TEST(a_truncation_ends_the_mark_only_if_it_cuts_off_all_that_was_lost)
{
    struct pair w = after_loss(O_RDWR, FULL_DISK);
    resize(w.a.v, w.ino, 3);
    assert_int_equal(attr_of(w.a.v, w.ino).size, 3);
    assert_int_equal(byte_at(w.a.v, w.ino, 2), -2);
    resize(w.a.v, w.ino, 2);
    assert_string_equal(text_of(w.a.v, w.ino), "st");
    pair_end(&w);
}

TEST(sqlite_can_reset_an_index_that_has_lost_a_mapped_page)
{
    static const char page[KIB(4)] = "index";
    struct pair w = pair_with_file(O_RDWR);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, (int)volume_write(w.f, page, sizeof(page), 0, NULL));
    resize(w.a.v, w.ino, 3);
    resize(w.a.v, w.ino, sizeof(page));
    assert_false(is_unreadable(&w));
    pair_end(&w);
}

/* SQLite would go on as if it had the lock. */
TEST(an_unlock_that_leaves_other_locks_does_not_fail_for_its_flush)
{
    struct pair w = after_loss(O_RDWR, REFUSED_PAGE);
    struct volume_lock l = {.owner = 1, .end = 1, .type = F_WRLCK};
    T_OK(volume_setlk(w.a.v, w.ino, &l, false));
    l.type = F_UNLCK;
    for (l.end = 0; l.end < 2; l.end++) {
        (void)!volume_file_usable(w.f);
        put(w.f, "x", 0);
        fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
        assert_int_equal(volume_setlk(w.a.v, w.ino, &l, false), l.end ? -ENOSPC : 0);
    }
    pair_end(&w);
}

TEST(a_rewrite_ends_the_mark_unless_it_is_rolled_back)
{
    for (int fits = 0; fits < 2; fits++) {
        struct pair w = after_loss(O_RDWR, FULL_DISK);
        volume_file_close(w.f);
        w.f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
        assert_int_equal(attr_of(w.a.v, w.ino).size, 0);
        put_many(w.f, 'n', MIB(1), 0);
        fake_full(w.k, !fits);
        assert_int_equal(volume_flush(w.f), fits ? 0 : -ENOSPC);
        fake_full(w.k, false);
        assert_int_equal(is_unreadable(&w), !fits);
        assert_int_equal(byte_at(w.b.v, w.ino, 0), fits ? 'n' : 's');
        pair_end(&w);
    }
}

TEST(a_deleted_file_keeps_its_mark_until_it_is_closed)
{
    struct pair w = after_loss(O_RDWR, FULL_DISK);
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    g_array_unref(data_list_marks(w.a.v, UINT64_MAX));
    assert_true(is_unreadable(&w));
    volume_file_close(TAKE(w.f));
    g_autoptr(GArray) left = data_list_marks(w.a.v, UINT64_MAX);
    assert_int_equal(left->len, 0);
    pair_end(&w);
}

TEST(with_too_many_marks_none_is_forgotten_and_no_write_is_buffered)
{
    struct pair w = after_loss(O_RDWR, FULL_DISK);
    for (uint64_t i = 1; i < MARKED_FILES_MAX; i++)
        marks_add(volume_marks(w.a.v), UINT64_MAX - i, &(struct saved_writes){.size = 1});
    struct volume_file *f = create_file(w.a.v, "new", O_WRONLY);
    put(f, "text", 0);
    assert_string_equal(text_of(w.b.v, volume_file_ino(f)), "text");
    assert_true(is_unreadable(&w));
    volume_file_close(f);
    pair_end(&w);
}

T_MAIN()
