/* SPDX-License-Identifier: Apache-2.0 */
/* O_APPEND: small appends are gathered while no other mount changes the file. */
#include "tests/unit/fs/volume_t.h"

/* A log that the first mount has begun: from here on it gathers. Nothing else is written before the
 * test says so. */
static struct pair log_begun(void)
{
    mounts_flush_after_ns = UINT64_C(3600000000000);
    struct pair w = pair_with_file(O_RDWR | O_APPEND);
    mounts_flush_after_ns = 0;
    put(w.f, "begun ", 0);
    return w;
}

static void append_there(struct pair *w, const char *text)
{
    struct volume_file *f = open_file(w->b.v, w->ino, O_WRONLY | O_APPEND);
    put(f, text, 0);
    volume_file_close(f);
}

TEST(a_thousand_small_appends_are_one_write)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = log_begun();
    unsigned reads = fake_reads(w.a.client), writes = fake_writes(w.a.client);
    for (unsigned i = 0; i < 1000; i++)
        put(w.f, "line", 0);
    T_OK(volume_flush(w.f));
    assert_int_equal(fake_writes(w.a.client), writes + 1);
    assert_int_equal(fake_reads(w.a.client), reads);
    assert_int_equal(attr_of(w.b.v, w.ino).size, 4006);
    pair_end(&w);
}

TEST(they_arrive_elsewhere_soon)
{
    struct pair w = pair_with_file(O_WRONLY | O_APPEND);
    put(w.f, "one ", 0);
    put(w.f, "two", 0);
    T_EVENTUALLY(attr_of(w.b.v, w.ino).size == 7);
    pair_end(&w);
}

TEST(they_are_seen_here_at_once)
{
    struct pair w = log_begun();
    put(w.f, "on", 0);
    assert_int_equal(attr_of(w.a.v, w.ino).size, 8);
    assert_string_equal(text_of(w.a.v, w.ino), "begun on");
    pair_end(&w);
}

/* What was seen here stays where it was. */
TEST(what_another_mount_appends_comes_before_or_after_what_was_seen)
{
    struct pair w = log_begun();
    put(w.f, "seen ", 0);
    assert_string_equal(text_of(w.a.v, w.ino), "begun seen ");
    put(w.f, "unseen ", 0);
    append_there(&w, "other ");
    assert_string_equal(text_of(w.a.v, w.ino), "begun seen other unseen ");
    assert_string_equal(text_of(w.b.v, w.ino), "begun seen other unseen ");
    pair_end(&w);
}

TEST(nothing_is_gathered_while_another_mount_appends_too)
{
    struct pair w = log_begun();
    append_there(&w, "other ");
    put(w.f, "late ", 0); /* it is not known yet */
    T_OK(volume_flush(w.f));
    put(w.f, "now", 0);
    assert_string_equal(text_of(w.b.v, w.ino), "begun other late now");
    pair_end(&w);
}

TEST(a_synchronous_append_is_durable_when_the_write_returns)
{
    struct pair w = log_begun();
    struct volume_file *f = open_file(w.a.v, w.ino, O_WRONLY | O_APPEND | O_DSYNC);
    put(w.f, "gathered ", 0);
    put(f, "durable", 0);
    assert_string_equal(text_of(w.b.v, w.ino), "begun gathered durable");
    volume_file_close(f);
    pair_end(&w);
}

TEST(a_write_within_the_file_finds_the_appends_there)
{
    struct pair w = log_begun();
    struct volume_file *f = open_file(w.a.v, w.ino, O_WRONLY);
    put(w.f, "on", 0);
    put(f, "ON and on", 6);
    T_OK(volume_flush(f));
    assert_string_equal(text_of(w.b.v, w.ino), "begun ON and on");
    volume_file_close(f);
    pair_end(&w);
}

TEST(an_append_after_such_a_write_follows_it)
{
    struct pair w = log_begun();
    struct volume_file *f = open_file(w.a.v, w.ino, O_WRONLY);
    put(f, "again", 6);
    put(w.f, " and again", 0);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "begun again and again");
    volume_file_close(f);
    pair_end(&w);
}

TEST(what_was_gathered_goes_when_the_file_is_emptied)
{
    struct pair w = log_begun();
    struct volume_attr a = {0};
    put(w.f, "old", 0);
    T_OK(volume_file_setattr(w.f, &root, VOLUME_SIZE, &a, &a));
    put(w.f, "new", 0);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "new");
    pair_end(&w);
}

TEST(appends_that_find_no_space_are_an_error_once)
{
    struct pair w = log_begun();
    put(w.f, "lost", 0);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    put(w.f, "on", 0);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "begun on");
    pair_end(&w);
}

TEST(appends_that_went_with_the_session_are_an_error_once)
{
    struct pair w = log_begun();
    put(w.f, "lost", 0);
    fake_expire(w.a.client);
    T_ERRNO(EIO, volume_fsync(w.f));
    put(w.f, "on", 0);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "begun on");
    pair_end(&w);
}

TEST(more_than_a_transaction_takes_is_divided_between_appends)
{
    struct pair w = log_begun();
    enum { N = 20, BYTES = KIB(100) };
    for (unsigned i = 0; i < N; i++)
        put_many(w.f, (char)('a' + i), BYTES, 0);
    T_OK(volume_flush(w.f));
    assert_int_equal(attr_of(w.b.v, w.ino).size, 6 + N * BYTES);
    for (unsigned i = 0; i < N; i++) {
        assert_int_equal(byte_at(w.b.v, w.ino, 6 + i * BYTES), 'a' + i);
        assert_int_equal(byte_at(w.b.v, w.ino, 5 + (i + 1) * BYTES), 'a' + i);
    }
    pair_end(&w);
}

/* Whether the other mount can prove that the file still begins with what it held at `since`. */
static bool only_appended(struct pair *w, uint64_t since)
{
    T_OK(volume_fsync(w->f));
    return attr_of(w->b.v, w->ino).appended_since <= since;
}

static uint64_t version_of(struct pair *w)
{
    T_OK(volume_fsync(w->f));
    return attr_of(w->b.v, w->ino).data_version;
}

TEST(the_inode_proves_that_a_file_has_only_grown)
{
    struct pair w = pair_with_file(O_RDWR);
    put(w.f, "one\n", 0);
    uint64_t first = version_of(&w);
    put(w.f, "two\n", 4);
    assert_true(only_appended(&w, first));
    put_many(w.f, 'x', MIB(1), 8);
    assert_true(only_appended(&w, first));
    append_there(&w, "three\n");
    assert_true(only_appended(&w, first));
    pair_end(&w);
}

TEST(any_change_of_old_bytes_ends_that_proof)
{
    for (int how = 0; how < 5; how++) {
        struct pair w = pair_with_file(O_RDWR);
        put(w.f, "one\n", 0);
        uint64_t first = version_of(&w);
        append_there(&w, "two\n");
        if (how == 0)
            put(w.f, "O", 0);
        else if (how == 1)
            put(w.f, "overlaps the end\n", 7);
        else if (how == 2) /* at what this mount last knew as the end */
            put(w.f, "overlaps the other's\n", 4);
        else if (how == 3)
            resize(w.a.v, w.ino, 2);
        else
            T_OK(volume_fallocate(w.f, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 2, &root));
        uint64_t changed = version_of(&w);
        append_there(&w, "more than there was\n");
        assert_false(only_appended(&w, first));
        assert_int_equal(attr_of(w.b.v, w.ino).appended_since, changed);
        pair_end(&w);
    }
}

TEST(nothing_is_proved_of_appends_by_an_earlier_release)
{
    struct pair w = pair_with_file(O_RDWR);
    put(w.f, "one\n", 0);
    uint64_t first = version_of(&w);
    append_there(&w, "two\n");
    plant_inode_field(w.b.v, w.ino, INODE_ENTRIES,
                      0); /* as releases before 0.4.0 may have left it */
    append_there(&w, "three\n");
    assert_false(only_appended(&w, first));
    pair_end(&w);
}

T_MAIN()
