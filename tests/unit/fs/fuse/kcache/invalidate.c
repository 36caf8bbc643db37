/* SPDX-License-Identifier: Apache-2.0 */
/* When the pages of an open file are dropped; the volume is real. */
#include "tests/unit/fs/fuse/kcache/fake_kernel.h"

static bool drops_pages(const struct pair *w)
{
    unsigned before = kernel.drops;
    invalidate_stale_pages(kernel.k, w->ino);
    return kernel.drops > before;
}

/* After the GETATTR of a read(2). */
static bool read_drops_pages(const struct pair *w)
{
    (void)attr_of(w->a.v, w->ino);
    return drops_pages(w);
}

TEST(this_mounts_writes_leave_the_pages)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    put(w.f, "text", 0);
    T_OK(volume_flush(w.f));
    assert_false(read_drops_pages(&w));
    put_many(w.f, 'x', MIB(2), 0);
    T_OK(volume_flush(w.f));
    assert_false(read_drops_pages(&w));
    put(w.f, "page", MIB(1));
    T_OK(volume_flush(w.f));
    assert_false(read_drops_pages(&w));
    resize(w.a.v, w.ino, 10);
    assert_false(read_drops_pages(&w));
    struct volume_file *f = open_file(w.a.v, w.ino, O_WRONLY | O_APPEND);
    put(f, "more", 0);
    volume_file_close(f);
    assert_false(read_drops_pages(&w));
    f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    put(f, "anew", 0);
    volume_file_close(f);
    assert_false(read_drops_pages(&w));
    kernel_end(&w);
}

TEST(another_mounts_write_is_invalidated_once_with_the_new_size)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    write_elsewhere(&w, w.ino, "theirs");
    assert_true(read_drops_pages(&w));
    assert_int_equal(kernel.size, 6);
    assert_false(read_drops_pages(&w));
    kernel_end(&w);
}

static void answer_truncation(void)
{
    invalidate_before_size_is_set(kernel.k, kernel.file.entry->ino, 0);
}

/* After another mount has written six bytes. */
static struct pair drop_during_truncation(void)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    write_elsewhere(&w, w.ino, "theirs");
    kernel.on_drop = answer_truncation;
    assert_true(read_drops_pages(&w));
    return w;
}

TEST(a_drop_does_not_undo_a_truncation)
{
    struct pair w = drop_during_truncation();
    assert_int_equal(kernel.size, 0);
    kernel_end(&w);
}

/* The other mount has written between the truncation and its reply. */
TEST(a_size_that_was_ignored_for_a_truncation_is_raised_the_next_time)
{
    struct pair w = drop_during_truncation();
    assert_true(drops_pages(&w));
    assert_int_equal(kernel.size, 6);
    kernel_end(&w);
}

TEST(a_later_write_of_this_mount_does_not_hide_another_mounts)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    write_elsewhere(&w, w.ino, "theirs");
    put(w.f, "ours", 100);
    T_OK(volume_flush(w.f));
    assert_true(read_drops_pages(&w));
    kernel_end(&w);
}

TEST(taking_a_lock_finds_another_mounts_write)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    const struct volume_lock lock = {.owner = 1, .end = UINT64_MAX, .type = F_RDLCK};
    write_elsewhere(&w, w.ino, "theirs");
    T_OK(volume_setlk(w.a.v, w.ino, &lock, true));
    assert_true(drops_pages(&w));
    kernel_end(&w);
}

static void read_pages(unsigned thread, uint64_t off, uint64_t n)
{
    struct eof_io io;
    page_cache_read_begin(&kernel.file, &io, thread, off, n);
    page_cache_read_end(&kernel.file, &io, (int64_t)n);
}

/* A read by one thread, then a write by another one: whether the pages may be older than the write. */
static bool races(struct pair *w, unsigned reader, uint64_t read, unsigned writer, uint64_t written)
{
    read_pages(reader, read, MIB(1));
    bool raced = page_cache_wrote(&kernel.file, writer, written, 1);
    assert_int_equal(drops_pages(w), raced);
    assert_false(read_drops_pages(w));
    assert_false(page_cache_wrote(&kernel.file, writer, written, 1));
    assert_false(read_drops_pages(w));
    return raced;
}

TEST(a_write_races_with_other_threads_reads_of_its_range_since_the_last_write)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    assert_true(races(&w, 1, 0, 2, 0));
    assert_true(races(&w, 1, MIB(63) + KIB(512), 2, MIB(64) + KIB(500)));
    assert_false(races(&w, 1, 0, 1, 0));
    assert_false(races(&w, 1, 0, 2, MIB(1)));
    assert_true(races(&w, 0, 0, 0, 0)); /* unknown threads */
    read_pages(1, 0, 1);
    assert_true(races(&w, 2, 0, 2, 0));
    read_pages(1, 0, 1);
    read_pages(2, 0, 1);
    assert_true(races(&w, 1, 0, 1, 0));
    kernel_end(&w);
}

TEST(a_change_from_before_the_open_is_not_invalidated)
{
    struct pair w = pair_with_file(O_RDWR);
    write_elsewhere(&w, w.ino, "theirs");
    (void)attr_of(w.a.v, w.ino);
    w = kernel_begin(w);
    assert_false(read_drops_pages(&w));
    kernel_end(&w);
}

TEST(a_second_open_does_not_hide_a_change_from_the_first)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    struct page_handle second;
    write_elsewhere(&w, w.ino, "theirs");
    (void)attr_of(w.a.v, w.ino);
    page_cache_open(kernel.k, w.ino, true, &second);
    page_cache_close(&second);
    assert_true(drops_pages(&w));
    kernel_end(&w);
}

/* An invalidation would discard the reply. */
TEST(a_smaller_size_is_left_to_the_reply_which_gets_a_new_mtime)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    put(w.f, "contents", 0);
    T_OK(volume_flush(w.f));
    resize(w.b.v, w.ino, 2);
    struct volume_attr a = attr_of(w.a.v, w.ino);
    a.mtime_ns = 0;
    assert_false(invalidate_before_read(kernel.k, &a));
    assert_int_not_equal(a.mtime_ns, 0);
    assert_int_equal(kernel.drops, 0);
    assert_true(invalidate_before_read(kernel.k, &a));
    kernel_end(&w);
}

TEST(only_a_file_that_shrank_elsewhere_and_is_written_here_bypasses_the_page_cache)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    write_elsewhere(&w, w.ino, "theirs");
    (void)attr_of(w.a.v, w.ino);
    resize(w.b.v, w.ino, 2);
    (void)attr_of(w.a.v, w.ino);
    assert_false(page_cache_must_bypass(&kernel.file));
    put(w.f, "ours", 0);
    assert_true(page_cache_must_bypass(&kernel.file));
    kernel_end(&w);
}

TEST(a_rollback_makes_the_pages_stale)
{
    struct pair w = kernel_begin(emptied("old contents"));
    put_many(w.f, 'n', MIB(1), 0);
    fake_full(w.k, true);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    assert_true(drops_pages(&w));
    assert_int_equal(kernel.size, strlen("old contents"));
    kernel_end(&w);
}

static void read_to_end(int64_t size)
{
    struct eof_io io;
    page_cache_read_begin(&kernel.file, &io, 1, 0, KIB(64));
    page_cache_read_end(&kernel.file, &io, size);
}

/* Of ten bytes: whether pages are dropped before its reply. */
static bool direct_write_drops(uint64_t off, bool appends)
{
    unsigned before = kernel.drops;
    struct eof_io io;
    page_cache_direct_begin(&kernel.file, &io, off, 10);
    page_cache_direct_end(&kernel.file, &io, 10, appends);
    return kernel.drops > before;
}

TEST(an_append_drops_nothing_unless_the_end_was_read)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    read_pages(1, 0, KIB(4));
    assert_false(direct_write_drops(5000, true));
    assert_false(read_drops_pages(&w));
    kernel_end(&w);
}

TEST(an_append_drops_the_padded_page_once_before_its_reply)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    read_to_end(5000);
    assert_true(direct_write_drops(5000, true));
    assert_int_equal(kernel.from, 5000);
    assert_false(direct_write_drops(5010, true));
    kernel_end(&w);
}

TEST(an_append_drops_a_page_that_is_still_being_read)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    struct eof_io io;
    page_cache_read_begin(&kernel.file, &io, 1, KIB(4), KIB(4));
    assert_true(direct_write_drops(5000, true));
    page_cache_read_end(&kernel.file, &io, 904);
    kernel_end(&w);
}

TEST(a_page_that_an_append_could_not_drop_stays_stale)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    read_to_end(5000);
    kernel.refuses = true;
    assert_false(direct_write_drops(5000, true));
    kernel.refuses = false;
    assert_true(direct_write_drops(5010, true));
    assert_int_equal(kernel.from, 5000);
    assert_true(read_drops_pages(&w));
    kernel_end(&w);
}

/* Raising the size could undo a truncation. */
TEST(a_direct_overwrite_makes_cached_pages_stale_but_not_the_size)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    put_many(w.f, 'x', KIB(8), 0);
    assert_false(direct_write_drops(0, false) || read_drops_pages(&w));
    read_pages(1, 0, KIB(4));
    assert_false(direct_write_drops(0, false));
    assert_true(read_drops_pages(&w));
    assert_int_equal(kernel.size, 0);
    kernel_end(&w);
}

TEST(a_stat_that_shows_another_mounts_append_drops_only_padded_pages)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    write_elsewhere(&w, w.ino, "theirs");
    const struct volume_attr a = attr_of(w.a.v, w.ino);
    invalidate_before_growth(kernel.k, &a);
    assert_int_equal(kernel.drops, 0);
    read_to_end(3);
    invalidate_before_growth(kernel.k, &a);
    assert_int_equal(kernel.size, 6);
    kernel_end(&w);
}

T_MAIN()
