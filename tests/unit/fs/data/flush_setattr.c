/* SPDX-License-Identifier: Apache-2.0 */
/* Written data and a change of attributes go in one transaction. */
#include <pthread.h>
#include "tests/unit/fs/volume_t.h"

#define THEN UINT64_C(1234567890)

static void change(struct volume *v, fs_ino ino, unsigned which)
{
    struct volume_attr a = {.mode = 0640, .uid = 7, .gid = 8, .mtime_ns = THEN, .atime_ns = THEN};
    T_OK(volume_setattr(v, ino, &root, which, &a, &a));
}

TEST(a_file_out_of_an_archive_costs_four_transactions)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = pair_begin();
    make_file(w.a.v, FS_ROOT, "warm");
    unsigned reads = fake_reads(w.a.client), writes = fake_writes(w.a.client);
    struct volume_file *f = create_file(w.a.v, "f", O_WRONLY);
    fs_ino ino = volume_file_ino(f);
    put(f, "hello", 0);
    change(w.a.v, ino, VOLUME_MTIME | VOLUME_ATIME);
    change(w.a.v, ino, VOLUME_UID | VOLUME_GID);
    change(w.a.v, ino, VOLUME_MODE);
    T_OK(volume_flush(f));
    volume_file_close(f);
    assert_int_equal(fake_writes(w.a.client), writes + 4);
    assert_int_equal(fake_reads(w.a.client), reads);

    struct volume_attr a = attr_of(w.b.v, ino);
    assert_string_equal(text_of(w.b.v, ino), "hello");
    assert_int_equal(a.mode & 07777, 0640);
    assert_int_equal(a.uid, 7);
    assert_int_equal(a.gid, 8);
    assert_int_equal(a.mtime_ns, THEN);
    assert_int_equal(a.atime_ns, THEN);
    assert_true(a.ctime_ns > a.btime_ns);
    pair_end(&w);
}

/* tar(1) gives a file to the one who has it already. */
TEST(a_chown_that_changes_nothing_costs_none_if_another_change_follows)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_WRONLY);
    fs_ino ino = volume_file_ino(f);
    struct volume_attr before = attr_of(w.a.v, ino), a = before;
    unsigned writes = fake_writes(w.a.client);
    T_OK(volume_setattr(w.a.v, ino, &root, VOLUME_UID | VOLUME_GID, &a, &a));
    assert_true(a.ctime_ns > before.ctime_ns);
    assert_int_equal(a.mtime_ns, before.mtime_ns);
    assert_int_equal(fake_writes(w.a.client), writes);
    change(w.a.v, ino, VOLUME_MODE);
    T_OK(volume_flush(f));
    assert_int_equal(fake_writes(w.a.client), writes + 1);
    assert_true(attr_of(w.b.v, ino).ctime_ns > before.ctime_ns);
    assert_int_equal(attr_of(w.b.v, ino).mtime_ns, before.mtime_ns);
    volume_file_close(f);
    pair_end(&w);
}

TEST(it_is_seen_elsewhere_when_the_file_is_closed)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_WRONLY);
    fs_ino ino = volume_file_ino(f);
    struct volume_attr before = attr_of(w.b.v, ino), a = before;
    T_OK(volume_setattr(w.a.v, ino, &root, VOLUME_MODE, &a, &a));
    T_OK(volume_flush(f));
    volume_file_close(f);
    assert_true(attr_of(w.b.v, ino).ctime_ns > before.ctime_ns);
    assert_int_equal(attr_of(w.b.v, ino).mtime_ns, before.mtime_ns);
    pair_end(&w);
}

TEST(a_chmod_after_a_write_leaves_the_time_of_the_write)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_WRONLY);
    fs_ino ino = volume_file_ino(f);
    change(w.a.v, ino, VOLUME_MTIME);
    put(f, "hello", 0);
    struct volume_attr a = {.mode = 0600}, there;
    T_OK(volume_setattr(w.a.v, ino, &root, VOLUME_MODE, &a, &a));
    there = attr_of(w.b.v, ino);
    assert_true(there.mtime_ns > there.btime_ns);
    assert_int_equal(there.mtime_ns, a.mtime_ns);
    assert_int_equal(there.ctime_ns, a.ctime_ns);
    assert_int_equal(there.mode & 07777, 0600);
    volume_file_close(f);
    pair_end(&w);
}

static void chmod_elsewhere(void *arg)
{
    struct mount *m = arg;
    struct volume_attr a = {.mode = 04755};
    T_OK(volume_setattr(m->v, find(m->v, FS_ROOT, "f"), &root, VOLUME_MODE, &a, &a));
}

TEST(a_chown_drops_the_setuid_bit_that_another_mount_sets_meanwhile)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_WRONLY);
    fs_ino ino = volume_file_ino(f);
    put(f, "hello", 0);
    fake_before_write(w.a.client, 1, chmod_elsewhere, &w.b);
    change(w.a.v, ino, VOLUME_UID);
    assert_int_equal(attr_of(w.b.v, ino).mode & 07777, 0755);
    assert_int_equal(attr_of(w.b.v, ino).uid, 7);
    assert_string_equal(text_of(w.b.v, ino), "hello");
    volume_file_close(f);
    pair_end(&w);
}

TEST(a_change_that_finds_no_space_is_reported_and_so_is_the_loss_of_the_data)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_WRONLY);
    fs_ino ino = volume_file_ino(f);
    struct volume_attr a = {.mode = 0600};
    put(f, "hello", 0);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, volume_setattr(w.a.v, ino, &root, VOLUME_MODE, &a, &a));
    a = attr_of(w.b.v, ino);
    assert_int_equal(a.size, 0);
    assert_int_equal(a.mode & 07777, 0644);
    T_ERRNO(ENOSPC, volume_fsync(f));
    T_OK(volume_flush(f));
    volume_file_close(f);
    pair_end(&w);
}

/* Whichever step fails: a file that has its date has its data, or its handle hears of the loss. */
TEST(what_has_its_date_has_all_of_its_data)
{
    static const size_t sizes[] = {5, KIB(300), MIB(3)};
    for (unsigned i = 0; i < ARRAY_LEN(sizes); i++) {
        int rc = -1;
        for (unsigned n = 1; rc; n++) {
            struct pair w = pair_begin();
            struct volume_file *f = create_file(w.a.v, "f", O_WRONLY);
            fs_ino ino = volume_file_ino(f);
            struct volume_attr a = {.mtime_ns = THEN};
            char *data = g_malloc(sizes[i]);
            memset(data, 'd', sizes[i]);
            fake_fail_write(w.a.client, n, -ERR_IO);
            int64_t got = volume_write(f, data, sizes[i], 0, &root);
            rc = volume_setattr(w.a.v, ino, &root, VOLUME_MTIME, &a, &a);
            a = attr_of(w.b.v, ino);
            if (got < 0 || volume_flush(f))
                rc = -1; /* it was told */
            else if (a.mtime_ns == THEN)
                assert_int_equal(byte_at(w.b.v, ino, sizes[i] - 1), 'd');
            volume_file_close(f);
            g_free(data);
            pair_end(&w);
        }
    }
}

/* --- sessions --------------------------------------------------------------------------------- */

struct changer {
    struct volume *v;
    fs_ino ino;
    int rc;
};

static void *chmod_main(void *arg)
{
    struct changer *c = arg;
    struct volume_attr a = {.mode = 0600};
    c->rc = volume_setattr(c->v, c->ino, &root, VOLUME_MODE, &a, &a);
    return NULL;
}

static bool is_waited_for(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    bool waited = vn->claimants > 0;
    pthread_mutex_unlock(&vn->lock);
    return waited;
}

/* Its caller may have held a lock, which went with the session. */
TEST(a_change_that_was_begun_before_the_session_ended_fails_and_newer_data_does_not)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_WRONLY);
    struct vnode *vn = vnode_find(w.a.v, volume_file_ino(f));
    struct changer c = {.v = w.a.v, .ino = vn->ino};
    pthread_t thread;
    T_OK(vnode_claim(vn));
    assert_int_equal(pthread_create(&thread, NULL, chmod_main, &c), 0);
    T_EVENTUALLY(is_waited_for(vn));
    fake_expire(w.a.client);
    make_dir(w.a.v, FS_ROOT, "d"); /* hears of it */
    put(f, "hello", 0);
    vnode_release(vn);
    pthread_join(thread, NULL);
    assert_int_equal(c.rc, -EIO);
    T_OK(volume_flush(f));
    assert_string_equal(text_of(w.b.v, vn->ino), "hello");
    assert_int_equal(attr_of(w.b.v, vn->ino).mode & 07777, 0644);
    vnode_put(vn);
    volume_file_close(f);
    pair_end(&w);
}

T_MAIN()
