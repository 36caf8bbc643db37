/* SPDX-License-Identifier: Apache-2.0 */
/* Free space: df(1), and posix_fallocate(3) that asks for some. */
#include <linux/falloc.h>
#include "fs/core/disks.h"
#include "tests/unit/fs/volume_t.h"

static void forget_space(struct mount *m)
{
    m->v->core->space_ns = 0; /* a second passes */
}

TEST(df_tells_what_is_used_and_that_a_disk_is_full)
{
    struct pair w = pair_begin();
    struct statvfs s;
    fake_disk(w.k, GIB(100), GIB(40), GIB(39));
    T_OK(volume_statfs(w.a.v, &s));
    assert_int_equal(s.f_blocks * s.f_frsize, GIB(99));
    assert_int_equal((s.f_blocks - s.f_bfree) * s.f_frsize, GIB(60));
    assert_int_equal(s.f_bavail * s.f_frsize, GIB(39));
    fake_disk(w.k, GIB(100), MIB(200), 0); /* writes are refused */
    forget_space(&w.a);
    T_OK(volume_statfs(w.a.v, &s));
    assert_int_equal(s.f_bavail, 0);
    pair_end(&w);
}

TEST(what_does_not_fit_cannot_be_reserved)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    fs_ino ino = volume_file_ino(f);
    T_OK(volume_fallocate(f, 0, 0, MIB(1), &root)); /* nobody tells */
    resize(w.a.v, ino, 0);
    fake_disk(w.k, GIB(10), GIB(1), MIB(900));
    forget_space(&w.a);
    T_ERRNO(ENOSPC, volume_fallocate(f, 0, 0, GIB(1), &root));
    T_ERRNO(ENOSPC, volume_fallocate(f, FALLOC_FL_KEEP_SIZE, GIB(5), GIB(1), &root));
    assert_int_equal(attr_of(w.a.v, ino).size, 0);
    T_OK(volume_fallocate(f, 0, 0, MIB(800), &root));
    assert_int_equal(attr_of(w.a.v, ino).size, MIB(800));
    volume_file_close(f);
    pair_end(&w);
}

TEST(existing_blocks_need_no_space)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    char *data = g_malloc(MIB(2));
    memset(data, 'd', MIB(2));
    assert_int_equal(volume_write(f, data, MIB(2), 0, &root), MIB(2));
    fake_disk(w.k, GIB(10), MIB(100), 0);
    T_OK(volume_fallocate(f, 0, 0, MIB(2), &root));
    T_ERRNO(ENOSPC, volume_fallocate(f, 0, 0, MIB(2) + 1, &root));
    T_OK(volume_fallocate(f, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, MIB(1), &root));
    T_ERRNO(ENOSPC, volume_fallocate(f, 0, 0, MIB(2), &root));
    volume_file_close(f);
    g_free(data);
    pair_end(&w);
}

TEST(a_write_waits_for_the_space_of_a_file_that_was_just_removed)
{
    struct pair w = pair_begin();
    char *data = g_malloc(MIB(3));
    memset(data, 'd', MIB(3));
    for (unsigned n = 1; n <= 8; n++) { /* of its transactions one finds none */
        struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
        assert_int_equal(volume_write(f, data, MIB(3), 0, &root), MIB(3));
        (void)make_file(w.a.v, FS_ROOT, "gone");
        T_OK(volume_unlink(w.a.v, FS_ROOT, "gone", &root));
        fake_fail_write(w.a.client, n, -ERR_NO_SPACE);
        T_OK(volume_flush(f));
        volume_file_close(f);
        fake_fail_write(w.a.client, 0, 0);
        T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    }
    g_free(data);
    pair_end(&w);
}

struct refusing {
    struct mount *m;
    pthread_t writer;
};

/* Somebody goes on removing files, and it does not help. */
static void refuse_again(void *arg)
{
    struct refusing *r = arg;
    volume_freed(r->m->v);
    fake_fail_write(r->m->client, 1, -ERR_NO_SPACE);
    fake_before_write_by(r->m->client, r->writer, refuse_again, r);
}

TEST(a_full_disk_is_reported_though_others_go_on_removing_files)
{
    mounts_flush_after_ns = UINT64_C(3600000000000); /* this thread flushes, nobody else */
    struct pair w = pair_begin();
    mounts_flush_after_ns = 0;
    struct refusing r = {&w.a, pthread_self()};
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    put(f, "text", 0);
    w.a.v->core->space_wait_ns = 50000000;
    fake_before_write_by(w.a.client, r.writer, refuse_again, &r);
    T_ERRNO(ENOSPC, volume_flush(f));
    fake_before_write(w.a.client, 0, NULL, NULL);
    volume_file_close(f);
    pair_end(&w);
}

/* Of a cluster with 8 shards. */
static const struct disk_report reports[] = {
    {1, 10, 1, {{.gid = 1, .shards = 2, .applied = 5, .bytes = 900}}},
    {2, 30, 2, {{1, 2, 6, 100}, {2, 6, 1, 300}}},
    {2, 0, 1, {{.gid = 0}}},
};

TEST(the_node_that_fills_first_limits_what_is_available)
{
    struct space s;
    assert_true(disks_combine(reports, 1, 8, 2, &s));
    assert_int_equal(s.available, 40);
    assert_true(disks_combine(reports, 3, 8, 2, &s));
    assert_int_equal(s.available, 30);
    assert_int_equal(s.left, 10);
}

TEST(each_group_counts_once_with_its_most_advanced_replica)
{
    struct space s;
    assert_true(disks_combine(reports, 3, 8, 2, &s));
    assert_int_equal(s.used, 400);
}

TEST(the_last_answer_of_a_silent_node_expires)
{
    struct space s;
    assert_true(disks_combine(reports, 3, 8, DISK_REPORT_LIFE_NS + 2, &s));
    assert_int_equal(s.left, 30);
    assert_false(disks_combine(reports, 3, 8, DISK_REPORT_LIFE_NS + 3, &s));
}

T_MAIN()
