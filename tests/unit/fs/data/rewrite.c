/* SPDX-License-Identifier: Apache-2.0 */
/* O_TRUNC and ftruncate(2) are committed before they return. */
#include "tests/unit/fs/volume_t.h"

static void ftruncate_to_0(struct volume_file *f)
{
    struct volume_attr a = {0};
    T_OK(volume_file_setattr(f, &root, VOLUME_SIZE, &a, &a));
    assert_int_equal(a.size, 0);
}

TEST(every_mount_sees_the_empty_file_when_open_returns)
{
    struct pair w = patient_pair();
    w.ino = saved(&w.a, "old");
    struct volume_attr before = attr_of(w.b.v, w.ino);
    w.f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    assert_string_equal(text_of(w.a.v, w.ino), "");
    assert_string_equal(text_of(w.b.v, w.ino), "");
    assert_true(attr_of(w.b.v, w.ino).mtime_ns > before.mtime_ns);
    pair_end(&w);
}

TEST(ftruncate_removes_what_both_mounts_wrote_before)
{
    struct pair w = patient_pair();
    w.ino = saved(&w.a, "old");
    w.f = open_file(w.a.v, w.ino, O_RDWR);
    struct volume_file *log = open_file(w.b.v, w.ino, O_WRONLY | O_APPEND);
    put(log, "line", 0);
    put(w.f, "buffered", 0);
    ftruncate_to_0(w.f);
    assert_string_equal(text_of(w.b.v, w.ino), "");
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "");
    volume_file_close(log);
    pair_end(&w);
}

/* Parallel programs share an output file so: one truncates it, then each writes its own part. */
TEST(what_another_mount_syncs_after_a_truncation_stays)
{
    struct pair w = emptied("the old contents");
    struct volume_file *f = open_file(w.b.v, w.ino, O_WRONLY);
    put(w.f, "one ", 0);
    put(f, "two", 4);
    T_OK(volume_fsync(f));
    volume_file_close(f);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "one two");
    pair_end(&w);
}

TEST(it_stays_if_the_first_mount_writes_nothing)
{
    struct pair w = emptied("the old contents");
    struct volume_file *f = open_file(w.b.v, w.ino, O_WRONLY);
    put(f, "theirs", 0);
    T_OK(volume_fsync(f));
    volume_file_close(f);
    T_OK(volume_flush(w.f));
    volume_file_close(TAKE(w.f));
    assert_string_equal(text_of(w.a.v, w.ino), "theirs");
    pair_end(&w);
}

TEST(what_another_mount_appends_after_a_truncation_begins_the_file)
{
    struct pair w = emptied("old");
    struct volume_file *log = open_file(w.b.v, w.ino, O_WRONLY | O_APPEND);
    put(log, "line", 0);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.a.v, w.ino), "line");
    volume_file_close(log);
    pair_end(&w);
}

TEST(a_small_file_is_rewritten_with_two_transactions)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = patient_pair();
    w.ino = saved(&w.a, "the old contents");
    unsigned writes = fake_writes(w.a.client);
    w.f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    T_OK(volume_flush(w.f)); /* the shell's dup2 */
    put(w.f, "new", 0);
    T_OK(volume_flush(w.f));
    volume_file_close(TAKE(w.f));
    assert_int_equal(fake_writes(w.a.client), writes + 2);
    assert_string_equal(text_of(w.b.v, w.ino), "new");
    pair_end(&w);
}

TEST(a_file_is_emptied_on_a_full_disk_and_its_space_is_freed)
{
    struct pair w = patient_pair();
    w.ino = saved_large(&w.a, MIB(1), 'o');
    w.f = open_file(w.a.v, w.ino, O_WRONLY);
    fake_full(w.k, true);
    put_many(w.f, 'n', MIB(1), MIB(1)); /* which fails, and is not in the way */
    ftruncate_to_0(w.f);
    volume_file_close(TAKE(w.f));
    T_EVENTUALLY(fake_count_keys(w.k, 'C') == 0);
    pair_end(&w);
}

TEST(an_open_that_truncates_does_not_inherit_the_error_of_another_handle)
{
    struct pair w = pair_with_file(O_WRONLY);
    put(w.f, "lost", 0);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    struct volume_file *f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    put(f, "new", 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
    pair_end(&w);
}

TEST(ftruncate_saves_the_old_contents_too_and_a_second_one_keeps_them)
{
    struct pair w = patient_pair();
    w.ino = saved(&w.a, "old");
    w.f = open_file(w.a.v, w.ino, O_RDWR);
    ftruncate_to_0(w.f);
    ftruncate_to_0(w.f);
    fake_full(w.k, true);
    put_many(w.f, 'n', KIB(100), 0);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "old");
    pair_end(&w);
}

TEST(setuid_goes_with_the_old_contents)
{
    struct pair w = patient_pair();
    struct volume_attr a = {.mode = 06755};
    struct volume_file *f;
    fs_ino ino = saved(&w.a, "old");
    T_OK(volume_setattr(w.b.v, ino, &root, VOLUME_MODE, &a, &a));
    T_OK(volume_file_open(w.a.v, ino, O_WRONLY | O_TRUNC, &user, &f));
    assert_int_equal(attr_of(w.b.v, ino).mode & 07777, 0755);
    volume_file_close(f);
    pair_end(&w);
}

TEST(what_is_written_far_behind_shows_no_old_bytes)
{
    static const uint64_t offs[] = {100, KIB(70), KIB(200), MIB(1), MIB(17), GIB(1)};
    for (unsigned i = 0; i < ARRAY_LEN(offs); i++) {
        struct pair w = emptied_large(MIB(2), 'o');
        put(w.f, "a", 0);
        put(w.f, "b", offs[i]);
        T_OK(volume_flush(w.f));
        assert_int_equal(attr_of(w.b.v, w.ino).size, offs[i] + 1);
        assert_int_equal(byte_at(w.b.v, w.ino, 0), 'a');
        assert_int_equal(byte_at(w.b.v, w.ino, offs[i]), 'b');
        for (uint64_t off = 1; off < MIN(offs[i], MIB(2)); off += KIB(32))
            assert_int_equal(byte_at(w.b.v, w.ino, off), 0);
        pair_end(&w);
    }
}

TEST(a_mount_whose_session_ends_leaves_the_file_empty_and_nothing_else)
{
    struct pair w = emptied("old");
    put(w.f, "new", 0);
    fake_expire(w.a.client);
    T_ERRNO(EIO, volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "");
    T_EVENTUALLY(fake_count_keys(w.k, 'C') == 0);
    pair_end(&w);
}

T_MAIN()
