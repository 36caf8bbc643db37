/* SPDX-License-Identifier: Apache-2.0 */
/* A file is rewritten: its old contents are saved until the new ones are complete. */
#include <linux/falloc.h>
#include "fs/orphan/reclaim.h"
#include "tests/unit/fs/volume_t.h"

/* Writes so many bytes as long as there is space; how many there were. */
static size_t write_on(struct volume_file *f, char c, size_t n)
{
    char *data = g_malloc(MIB(1));
    size_t off = 0;
    memset(data, c, MIB(1));
    while (off < n && volume_write(f, data, MIB(1), off, &root) == MIB(1))
        off += MIB(1);
    g_free(data);
    return off;
}

/* The same as emptied_large, before the truncation. */
static struct pair with_old_contents(void)
{
    struct pair w = patient_pair();
    w.ino = saved_large(&w.a, MIB(2), 'o');
    w.a.v->core->space_wait_ns = 0;
    return w;
}

static void truncate_it(struct pair *w)
{
    w->f = open_file(w->a.v, w->ino, O_WRONLY | O_TRUNC);
}

/* 2 MiB of 'o', and 8 of 'n' that may not be complete. */
static struct pair half_written(void)
{
    struct pair w = emptied_large(MIB(2), 'o');
    assert_int_equal(write_on(w.f, 'n', MIB(8)), MIB(8));
    struct volume_attr a;
    T_OK(volume_stat(w.a.v, w.ino, &a)); /* nothing of them is left to flush */
    return w;
}

/* On a full disk, writes more than any contents here free: a write or the flush must fail. */
static void overflow(struct volume_file *f, uint64_t off)
{
    char *data = memset(g_malloc(MIB(1)), 'm', MIB(1));
    int64_t rc = 0;
    for (unsigned i = 0; i < 10 && rc >= 0; i++)
        rc = volume_write(f, data, MIB(1), off + i * MIB(1), &root);
    g_free(data);
    T_ERRNO(ENOSPC, rc < 0 ? (int)rc : volume_flush(f));
}

static void expect_nothing_left(struct pair *w, unsigned blocks)
{
    T_EVENTUALLY(fake_count_keys(w->k, 'O') == 0);
    assert_int_equal(fake_count_keys(w->k, 'C'), blocks);
}

TEST(contents_that_outgrow_the_disk_leave_the_old_ones)
{
    struct pair w = emptied_large(MIB(2), 'o');
    fake_nearly_full(w.k, MIB(40));
    size_t n = write_on(w.f, 'n', MIB(60));
    assert_in_range(n, MIB(30), MIB(50));
    (void)!volume_flush(w.f);
    volume_file_close(TAKE(w.f));
    assert_true(holds(w.a.v, w.ino, MIB(2), 'o'));
    assert_true(holds(w.b.v, w.ino, MIB(2), 'o'));
    assert_int_equal(attr_of(w.b.v, w.ino).blocks, MIB(2) / 512);
    expect_nothing_left(&w, MIB(2) / FS_BLOCK);
    pair_end(&w);
}

TEST(their_space_is_free_when_the_new_ones_are_complete)
{
    struct pair w = half_written();
    assert_int_equal(fake_count_keys(w.k, 'O'), 1);
    T_OK(volume_flush(w.f));
    expect_nothing_left(&w, MIB(8) / FS_BLOCK);
    assert_true(holds(w.b.v, w.ino, MIB(8), 'n'));
    pair_end(&w);
}

/* Two mounts may have found the same inode without a name. The first one has reclaimed it, and its
 * number is that of the new contents. */
TEST(what_was_reclaimed_already_takes_nothing_of_the_new_contents_along)
{
    struct pair w = half_written();
    struct inode n;
    T_OK(volume_flush(w.f));
    expect_nothing_left(&w, MIB(8) / FS_BLOCK);
    T_OK(inode_read(w.b.v, w.ino, NULL, &n));
    assert_int_not_equal(inode_content_id(&n), w.ino);
    orphan_add(w.b.v, inode_content_id(&n));
    T_EVENTUALLY(g_hash_table_size(w.b.v->orphans.inos) == 0);
    assert_true(holds(w.b.v, w.ino, MIB(8), 'n'));
    pair_end(&w);
}

TEST(so_it_is_when_the_file_was_only_emptied)
{
    struct pair w = emptied_large(MIB(2), 'o');
    struct volume_file *reader = open_file(w.a.v, w.ino, O_RDONLY);
    T_OK(volume_flush(w.f)); /* and the program may write yet */
    assert_int_equal(attr_of(w.b.v, w.ino).size, 0);
    assert_int_equal(fake_count_keys(w.k, 'C'), MIB(2) / FS_BLOCK);
    volume_file_close(TAKE(w.f));
    expect_nothing_left(&w, 0);
    volume_file_close(reader);
    pair_end(&w);
}

/* A reader's close says nothing of what others write. */
TEST(it_comes_back_though_a_reader_has_closed_the_file_meanwhile)
{
    struct pair w = half_written();
    struct volume_file *reader = open_file(w.a.v, w.ino, O_RDONLY);
    put_many(w.f, 'n', KIB(64), MIB(8));
    T_OK(volume_flush(reader));
    volume_file_close(reader);
    fake_full(w.k, true);
    put_many(w.f, 'm', KIB(64), MIB(9));
    T_ERRNO(ENOSPC, volume_flush(w.f));
    assert_true(holds(w.b.v, w.ino, MIB(2), 'o'));
    pair_end(&w);
}

TEST(what_was_synced_stays_though_there_is_no_space_for_more)
{
    struct pair w = half_written();
    T_OK(volume_fsync(w.f));
    expect_nothing_left(&w, MIB(8) / FS_BLOCK);
    fake_full(w.k, true);
    put_many(w.f, 'm', KIB(64), MIB(8));
    T_ERRNO(ENOSPC, volume_flush(w.f));
    assert_true(holds(w.b.v, w.ino, MIB(8), 'n'));
    pair_end(&w);
}

TEST(what_another_mount_wrote_meanwhile_stays)
{
    struct pair w = half_written();
    struct volume_file *f = open_file(w.b.v, w.ino, O_WRONLY);
    put(f, "theirs", 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
    (void)attr_of(w.a.v, w.ino); /* the writer's mount knows the file as it is now */
    fake_full(w.k, true);
    overflow(w.f, MIB(8));
    assert_int_equal(byte_at(w.b.v, w.ino, 0), 't');
    assert_int_equal(byte_at(w.b.v, w.ino, MIB(1)), 'n');
    pair_end(&w);
}

/* A few bytes within the file are written without a look at what else was. */
TEST(it_stays_though_the_first_one_wrote_a_little_after_that)
{
    struct pair w = half_written();
    struct volume_file *f = open_file(w.b.v, w.ino, O_WRONLY);
    struct volume_attr a;
    put(f, "theirs", 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
    put(w.f, "m", MIB(1));
    T_OK(volume_stat(w.a.v, w.ino, &a));
    fake_full(w.k, true);
    overflow(w.f, MIB(8));
    assert_int_equal(byte_at(w.b.v, w.ino, 0), 't');
    pair_end(&w);
}

TEST(a_log_that_was_written_for_long_stays)
{
    struct pair w = half_written();
    __atomic_store_n(&w.a.v->data->rollback_ns, 0, __ATOMIC_RELAXED);
    __atomic_store_n(&w.a.v->orphan->keeper_ns, 1000000, __ATOMIC_RELAXED);
    T_EVENTUALLY(fake_count_keys(w.k, 'O') == 0);
    fake_full(w.k, true);
    put_many(w.f, 'm', KIB(64), MIB(8));
    T_ERRNO(ENOSPC, volume_flush(w.f));
    assert_true(attr_of(w.b.v, w.ino).size > MIB(2));
    assert_int_equal(byte_at(w.b.v, w.ino, 0), 'n');
    pair_end(&w);
}

TEST(a_program_that_goes_on_after_that_writes_into_an_empty_file)
{
    struct pair w = half_written();
    fake_full(w.k, true);
    put_many(w.f, 'm', KIB(64), MIB(8));
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    assert_true(holds(w.b.v, w.ino, MIB(2), 'o'));
    fake_full(w.k, false);
    put(w.f, "two", 0);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "two");
    pair_end(&w);
}

/* Others may have reclaimed the old contents. */
TEST(it_does_not_come_back_under_another_session)
{
    SKIP_WITH_WRITEBACK("it needs a flush that fails directly");
    struct pair w = half_written();
    fake_expire(w.a.client);
    while (volume_flush(w.f) == 0) /* until it has heard of that */
        (void)!volume_write(w.f, "x", 1, 0, &root);
    T_EVENTUALLY(fake_count_keys(w.k, 'O') == 0);
    resize(w.b.v, w.ino, MIB(9)); /* what was left behind the end goes */
    struct volume_file *f = open_file(w.a.v, w.ino, O_WRONLY);
    fake_full(w.k, true);
    put_many(f, 'm', KIB(64), MIB(9));
    T_ERRNO(ENOSPC, volume_flush(f));
    assert_int_equal(byte_at(w.b.v, w.ino, MIB(1)), 'n');
    volume_file_close(f);
    pair_end(&w);
}

TEST(a_mount_that_reads_while_the_contents_are_exchanged_reads_one_of_them)
{
    struct pair w = with_old_contents();
    struct volume_file *f = open_file(w.b.v, w.ino, O_RDONLY);
    char c;
    assert_int_equal(volume_read(f, &c, 1, 0), 1);
    assert_int_equal(c, 'o');
    truncate_it(&w);
    assert_int_equal(write_on(w.f, 'n', MIB(8)), MIB(8));
    T_OK(volume_stat(w.a.v, w.ino, &(struct volume_attr){0})); /* which flushes them */
    for (uint64_t off = 0; off < MIB(4); off += MIB(1)) {
        assert_int_equal(volume_read(f, &c, 1, off), 1);
        assert_int_equal(c, 'n');
    }
    fake_full(w.k, true);
    put_many(w.f, 'm', KIB(64), MIB(8));
    T_ERRNO(ENOSPC, volume_flush(w.f));
    for (uint64_t off = 0; off < MIB(2); off += MIB(1)) {
        assert_int_equal(volume_read(f, &c, 1, off), 1);
        assert_int_equal(c, 'o');
    }
    assert_int_equal(volume_read(f, &c, 1, MIB(2)), 0);
    volume_file_close(f);
    pair_end(&w);
}

/* The second one gets back what the file held when it truncated that. */
TEST(of_two_mounts_that_rewrite_a_file_only_the_second_one_rolls_back)
{
    struct pair w = half_written();
    struct volume_file *f = open_file(w.b.v, w.ino, O_WRONLY | O_TRUNC);
    fake_full(w.k, true);
    overflow(f, 0);
    volume_file_close(f);
    assert_true(holds(w.b.v, w.ino, MIB(8), 'n'));
    overflow(w.f, MIB(8));
    assert_int_equal(byte_at(w.b.v, w.ino, 0), 'n');
    pair_end(&w);
}

static void run_out_of_space(struct pair *w)
{
    fake_full(w->k, true);
    put_many(w->f, 'm', KIB(64), MIB(8));
    T_ERRNO(ENOSPC, volume_fsync(w->f));
}

TEST(a_program_that_goes_on_does_not_truncate_what_another_mount_has_synced_since)
{
    struct pair w = half_written();
    run_out_of_space(&w);
    fake_full(w.k, false);
    struct volume_file *f = open_file(w.b.v, w.ino, O_WRONLY);
    put(f, "theirs", KIB(1));
    T_OK(volume_fsync(f));
    volume_file_close(f);
    put(w.f, "mine", 0);
    T_OK(volume_flush(w.f));
    assert_int_equal(byte_at(w.b.v, w.ino, 0), 'm');
    assert_int_equal(byte_at(w.b.v, w.ino, KIB(1)), 't');
    pair_end(&w);
}

TEST(a_program_that_opens_the_restored_file_writes_into_the_old_contents)
{
    struct pair w = half_written();
    run_out_of_space(&w);
    struct volume_file *f = open_file(w.a.v, w.ino, O_WRONLY);
    put(f, "o", 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
    assert_true(holds(w.b.v, w.ino, MIB(2), 'o'));
    pair_end(&w);
}

/* A job takes a file that is longer and was not emptied for a log that has grown. */
TEST(a_rollback_counts_as_a_truncation)
{
    struct pair w = half_written();
    uint64_t version = attr_of(w.b.v, w.ino).data_version;
    run_out_of_space(&w);
    assert_true(attr_of(w.b.v, w.ino).emptied > version);
    pair_end(&w);
}

/* The other mount has written blocks into the old contents, and looks whether these are still in use. */
TEST(old_contents_that_come_back_are_not_taken_for_stray_blocks)
{
    struct pair w = emptied("the first");
    struct inode old, n;
    put_many(w.f, 'o', MIB(2), 0);
    T_OK(volume_flush(w.f));
    volume_file_close(TAKE(w.f));
    expect_nothing_left(&w, MIB(2) / FS_BLOCK);
    T_OK(inode_read(w.b.v, w.ino, NULL, &old));
    w.f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    assert_int_equal(write_on(w.f, 'n', MIB(8)), MIB(8));
    T_OK(volume_stat(w.a.v, w.ino, &(struct volume_attr){0}));
    T_OK(inode_read(w.b.v, w.ino, NULL, &n));
    run_out_of_space(&w);
    rollback_delete_strays(w.b.v, inode_content(&old), &n, MIB(1), MIB(1) + 1);
    assert_true(holds(w.b.v, w.ino, MIB(2), 'o'));
    pair_end(&w);
}

static void exchange_meanwhile(void *arg)
{
    struct pair *w = arg;
    truncate_it(w);
    assert_int_equal(write_on(w->f, 'n', MIB(8)), MIB(8));
    resize(w->a.v, w->ino, MIB(2));
}

/* Its blocks went to the old contents, and the file has the same size again. */
TEST(what_is_written_while_the_contents_are_exchanged_is_not_lost)
{
    struct pair w = with_old_contents();
    struct volume_file *f = open_file(w.b.v, w.ino, O_WRONLY);
    put_many(f, 'w', KIB(300), KIB(1200));
    fake_before_write(w.b.client, 2, exchange_meanwhile, &w); /* the one after the blocks */
    T_OK(volume_flush(f));
    volume_file_close(f);
    assert_int_equal(byte_at(w.a.v, w.ino, KIB(1200)), 'w');
    assert_int_equal(byte_at(w.a.v, w.ino, KIB(1499)), 'w');
    assert_int_equal(byte_at(w.a.v, w.ino, KIB(1500)), 'n');
    pair_end(&w);
}

static void find_no_space(void *arg)
{
    run_out_of_space(arg);
}

TEST(a_hole_that_is_made_while_the_contents_are_exchanged_is_there)
{
    struct pair w = half_written();
    struct volume_file *f = open_file(w.b.v, w.ino, O_WRONLY);
    fake_before_write(w.b.client, 1, find_no_space, &w);
    T_OK(
        volume_fallocate(f, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, KIB(100), KIB(500), &root));
    volume_file_close(f);
    assert_int_equal(byte_at(w.b.v, w.ino, KIB(99)), 'o');
    assert_int_equal(byte_at(w.b.v, w.ino, KIB(100)), 0);
    assert_int_equal(byte_at(w.b.v, w.ino, KIB(599)), 0);
    pair_end(&w);
}

/* A kernel that keeps pages of the new contents would take them for the old ones. */
TEST(restored_contents_have_a_time_of_their_own)
{
    struct pair w = emptied_large(MIB(2), 'o');
    uint64_t old = attr_of(w.b.v, w.ino).mtime_ns, new;
    struct volume_attr a;
    put_many(w.f, 'n', MIB(3), 0);
    T_OK(volume_stat(w.a.v, w.ino, &a));
    new = attr_of(w.b.v, w.ino).mtime_ns;
    fake_full(w.k, true);
    put_many(w.f, 'm', KIB(64), MIB(8));
    T_ERRNO(ENOSPC, volume_flush(w.f));
    assert_true(holds(w.b.v, w.ino, MIB(2), 'o'));
    assert_true(attr_of(w.b.v, w.ino).mtime_ns > MAX(old, new));
    pair_end(&w);
}

static void expect_open(void *arg, const struct change *change)
{
    struct pair *w = arg;
    fs_ino ino = change->ino;
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(w->a.v, ino);
    assert_true(ino != w->ino || vnode_opens(vn) == 1);
}

/* Else a flusher takes the empty file for the complete new contents. */
TEST(a_file_is_open_before_it_is_emptied)
{
    struct pair w = patient_pair();
    w.ino = saved(&w.a, "old");
    change_subscribe(cache_changes(w.a.cache), CHANGE_INODE, expect_open, &w);
    w.f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    change_unsubscribe(cache_changes(w.a.cache), expect_open, &w);
    pair_end(&w);
}

static void save_meanwhile(void *arg)
{
    struct pair *w = arg;
    truncate_it(w);
    assert_int_equal(write_on(w->f, 'n', MIB(8)), MIB(8));
    T_OK(volume_flush(w->f));
    T_EVENTUALLY(fake_count_keys(w->k, 'O') == 0);
}

TEST(what_comes_after_the_holder_was_reclaimed_leaves_nothing_behind)
{
    struct pair w = with_old_contents();
    struct volume_file *f = open_file(w.b.v, w.ino, O_WRONLY);
    put_many(f, 'w', KIB(300), KIB(1200));
    fake_before_write(w.b.client, 1, save_meanwhile, &w); /* that of the blocks */
    T_OK(volume_flush(f));
    volume_file_close(f);
    assert_int_equal(byte_at(w.a.v, w.ino, KIB(1300)), 'w');
    expect_nothing_left(&w, MIB(8) / FS_BLOCK);
    pair_end(&w);
}

TEST(a_file_that_is_removed_takes_old_and_new_contents_along)
{
    struct pair w = half_written();
    T_OK(volume_unlink(w.b.v, FS_ROOT, "f", &root));
    volume_file_close(TAKE(w.f));
    w.a.v->data->flush_after_ns = 0; /* the flusher lets go of it, too */
    (void)flushers_hurry(w.a.v);
    expect_nothing_left(&w, 0);
    pair_end(&w);
}

T_MAIN()
