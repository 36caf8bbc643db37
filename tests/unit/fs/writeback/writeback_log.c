/* SPDX-License-Identifier: Apache-2.0 */
/* The write-back log: order, durability, bounds and loss. */
#include <sys/xattr.h>
#include "cluster/base/progress.h"
#include "tests/unit/fs/writeback/writeback_t.h"

/* What has reached the cluster, without "d". Asking a mount would recall the delegations. */
static unsigned stored_names(const struct pair *p)
{
    return fake_count_keys(p->k, 'E') - 1;
}

TEST(changes_return_before_they_are_sent_and_leave_in_one_batch)
{
    struct pair p = writeback_pair();
    fs_ino sub = make_dir(p.a.v, p.ino, "sub"), file = save_in(p.a.v, sub, "tmp", "contents");
    T_OK(volume_rename(p.a.v, sub, "tmp", p.ino, "f", 0, &root));
    T_OK(volume_rmdir(p.a.v, p.ino, "sub", &root));
    T_ERRNO(EEXIST, try_mknod(p.a.v, p.ino, "f"));
    assert_string_equal(text_of(p.a.v, file), "contents");
    assert_int_equal(stored_names(&p), 0);

    T_OK(volume_sync(p.a.v));
    assert_int_equal(stored_names(&p), 1);
    assert_int_equal(stats_of(&p.a).batches, 1);
    assert_string_equal(text_of(p.b.v, find(p.b.v, p.ino, "f")), "contents");
    pair_end(&p);
}

TEST(a_batch_that_nobody_waits_for_is_sent_when_it_is_old_enough)
{
    struct pair p = writeback_pair();
    TUNE(&p.a, batch_ns, MILLISECONDS(1));
    make_file(p.a.v, p.ino, "f");
    T_EVENTUALLY(stored_names(&p) == 1);
    pair_end(&p);
}

/* --- durability ------------------------------------------------------------------------------- */

TEST(fsync_of_any_file_makes_all_earlier_changes_durable)
{
    struct pair p = writeback_pair();
    p.f = open_file(p.a.v, make_file(p.b.v, FS_ROOT, "other"), O_RDONLY);
    make_file(p.a.v, p.ino, "f");
    T_OK(volume_fsync(p.f));
    assert_int_equal(stored_names(&p), 2);
    pair_end(&p);
}

TEST(fsync_of_a_directory_includes_the_buffered_writes_of_open_files)
{
    struct pair p = writeback_pair();
    p.f = create_in(p.a.v, p.ino, "f", 0);
    put(p.f, "buffered", 0);
    T_OK(data_sync(p.a.v));
    assert_int_equal(fake_count_keys(p.k, 'C'), 1);
    pair_end(&p);
}

TEST(a_synchronous_write_or_append_is_durable_when_it_returns)
{
    static const int flags[] = {O_SYNC, O_DSYNC, O_DIRECT, O_SYNC | O_APPEND};
    struct pair p = writeback_pair();
    for (unsigned i = 0; i < ARRAY_LEN(flags); i++) {
        struct volume_file *f = create_in(p.a.v, p.ino, numbered(i), flags[i]);
        put(f, "x", 0);
        assert_int_equal(fake_count_keys(p.k, 'C'), i + 1);
        volume_file_close(f);
    }
    pair_end(&p);
}

TEST(changes_under_a_lock_are_durable_when_it_is_released_even_if_that_needs_no_request)
{
    struct pair p = writeback_pair();
    p.f = create_in(p.a.v, p.ino, "db", 0);
    struct volume_lock lock = {.owner = 1, .end = UINT64_MAX};
    for (unsigned i = 0; i < 20; i++) {
        lock.type = F_WRLCK;
        T_OK(volume_setlk(p.a.v, volume_file_ino(p.f), &lock, false));
        make_file(p.a.v, p.ino, numbered(i));
        lock.type = i % 2 ? F_UNLCK : F_RDLCK;
        T_OK(volume_setlk(p.a.v, volume_file_ino(p.f), &lock, false));
        assert_int_equal(stored_names(&p), i + 2);
    }
    pair_end(&p);
}

TEST(closing_the_volume_sends_the_log_and_returns_the_delegations)
{
    struct pair p = writeback_pair();
    make_file(p.a.v, p.ino, "f");
    volume_close(TAKE(p.a.v));
    assert_int_equal(stored_names(&p), 1);
    assert_int_equal(fake_delegations(p.k, false), 0);
    pair_end(&p);
}

/* --- order ------------------------------------------------------------------------------------ */

TEST(a_direct_write_lands_after_all_that_was_logged_and_is_dated_later)
{
    struct pair p = writeback_pair();
    struct writeback *wb = writeback_of(&p.a);
    make_file(p.a.v, p.ino, "first");
    pthread_mutex_lock(&wb->lock);
    wb->time.offset_ns += MILLISECONDS(5000); /* the mount's clock runs fast */
    pthread_mutex_unlock(&wb->lock);
    uint64_t logged_ns = attr_of(p.a.v, make_file(p.a.v, p.ino, "second")).ctime_ns;
    fs_ino direct = make_file(p.a.v, FS_ROOT, "direct");
    assert_int_equal(stats_of(&p.a).direct[DIRECT_ROOT], 1);
    assert_int_equal(stored_names(&p), 3);
    assert_true(attr_of(p.a.v, direct).ctime_ns > logged_ns);
    pair_end(&p);
}

TEST(times_are_the_same_before_and_after_a_change_has_landed)
{
    struct pair p = writeback_pair();
    struct volume_attr before = attr_of(p.a.v, save_in(p.a.v, p.ino, "f", "x"));
    struct volume_attr after = attr_of(p.b.v, before.ino);
    assert_int_equal(after.btime_ns, before.btime_ns);
    assert_int_equal(after.mtime_ns, before.mtime_ns);
    assert_int_equal(after.ctime_ns, before.ctime_ns);
    assert_true(before.mtime_ns > before.btime_ns);
    pair_end(&p);
}

TEST(what_the_cache_has_evicted_is_read_after_the_log_has_landed)
{
    struct pair p = writeback_pair();
    fs_ino file = make_file(p.a.v, p.ino, "f");
    cache_drop_inode(p.a.cache, p.ino);
    assert_int_equal(find(p.a.v, p.ino, "f"), file);

    make_file(p.a.v, p.ino, "g");
    cache_recall_shard(p.a.cache, ino_shard(p.ino)); /* only hints are left */
    T_ERRNO(EEXIST, try_mknod(p.a.v, p.ino, "g"));
    make_file(p.a.v, p.ino, "h");
    assert_int_equal(stats_of(&p.a).direct[DIRECT_UNKNOWN], 0);
    assert_int_equal(attr_of(p.b.v, p.ino).entries, 3);
    pair_end(&p);
}

TEST(background_reads_see_logged_changes_too)
{
    struct pair p = writeback_pair();
    struct txn t CLEANUP(txn_finish) = {0};
    fs_ino file = make_file(p.a.v, p.ino, "f");
    cache_drop_inode(p.a.cache, file);
    txn_get(&t, KEY(key_inode(file)));
    T_OK(volume_probe(p.a.v, &t, 20000));
    assert_int_equal(t.reply.reads[0].size, INODE_SIZE);
    pair_end(&p);
}

struct reclaim {
    struct volume *v;
    fs_ino ino;
    int rc;
};

/* What the keeper does once it has found the file unused. */
static void *reclaim_main(void *arg)
{
    struct reclaim *r = arg;
    struct txn t CLEANUP(txn_finish) = {0};
    volume_thread_background();
    txn_delete(&t, KEY(key_inode(r->ino)));
    txn_delete(&t, KEY(key_lock(r->ino)));
    struct patience before = patience_begin(50);
    r->rc = volume_run(r->v, &t);
    patience_end(before);
    return NULL;
}

TEST(a_file_is_not_reclaimed_before_its_unlink_has_landed)
{
    struct pair p = writeback_pair();
    struct reclaim r = {p.a.v, save_in(p.a.v, p.ino, "f", "kept")};
    pthread_t keeper;
    T_OK(volume_sync(p.a.v));
    fake_hold_batches(p.a.client, true);
    T_OK(volume_unlink(p.a.v, p.ino, "f", &root));
    assert_int_equal(pthread_create(&keeper, NULL, reclaim_main, &r), 0);
    assert_int_equal(pthread_join(keeper, NULL), 0);
    fake_expire(p.a.client);
    fake_hold_batches(p.a.client, false);
    assert_int_equal(r.rc, -ETIMEDOUT);
    assert_int_equal(find(p.b.v, p.ino, "f"), r.ino);
    assert_string_equal(text_of(p.b.v, r.ino), "kept");
    pair_end(&p);
}

TEST(a_read_does_not_wait_for_changes_of_other_keys)
{
    struct pair p = writeback_pair();
    struct txn t CLEANUP(txn_finish) = {0};
    make_file(p.a.v, p.ino, "f");
    cache_recall_shard(p.a.cache, ino_shard(p.ino));
    txn_get(&t, KEY(name_key(p.a.v, p.ino, "g")));
    T_OK(volume_run(p.a.v, &t));
    assert_int_equal(stats_of(&p.a).batches, 0);
    pair_end(&p);
}

TEST(nothing_is_logged_on_an_inode_that_an_abandoned_write_compares)
{
    struct pair p = writeback_pair();
    struct txn t CLEANUP(txn_finish) = {0};
    fs_ino file = make_file(p.a.v, p.ino, "f");
    T_OK(volume_sync(p.a.v));
    txn_exists(&t, KEY(key_inode(file)));
    txn_delete(&t, KEY(key_asked()));
    fake_fail_write(p.a.client, 1, -ERR_TIMEOUT);
    T_ERRNO(ETIMEDOUT, volume_run(p.a.v, &t));
    T_OK(try_chmod(p.a.v, file, 0600));
    assert_int_equal(stats_of(&p.a).log_changes, 0);

    fake_finish_write(p.a.client);
    T_OK(try_chmod(p.a.v, file, 0640));
    assert_int_equal(stats_of(&p.a).log_changes, 1);
    pair_end(&p);
}

TEST(a_batch_that_is_refused_for_damage_is_sent_again)
{
    struct pair p = writeback_pair();
    T_OK(volume_sync(p.a.v));
    const fs_ino file = make_file(p.a.v, p.ino, "f");
    fake_fail_write(p.a.client, 1, -ERR_CORRUPT);
    T_OK(volume_sync(p.a.v));
    assert_int_equal(find(p.b.v, p.ino, "f"), file);
    pair_end(&p);
}

TEST(blocks_in_other_shards_are_logged_only_for_a_new_file)
{
    struct pair p = writeback_pair();
    make_file(p.b.v, p.ino, "old");
    p.f = open_file(p.a.v, find(p.a.v, p.ino, "old"), O_RDWR);
    struct volume_file *new = create_in(p.a.v, p.ino, "new", 0);
    T_OK(try_chmod(p.a.v, volume_file_ino(p.f), 0600));
    put_many(new, 'n', KIB(900), 0);
    T_OK(volume_flush(new));
    assert_int_equal(stats_of(&p.a).direct[DIRECT_LARGE], 0);

    put(p.f, "x", KIB(200));
    T_OK(volume_flush(p.f));
    assert_int_equal(stats_of(&p.a).direct[DIRECT_LARGE], 1);
    assert_true(holds(p.b.v, volume_file_ino(new), KIB(900), 'n'));
    volume_file_close(new);
    pair_end(&p);
}

TEST(a_file_that_is_part_logged_and_part_direct_is_whole)
{
    struct pair p = writeback_pair();
    p.f = create_in(p.a.v, p.ino, "f", 0);
    put_many(p.f, 'x', MIB(1), 0);
    put_many(p.f, 'x', KIB(700), MIB(1));
    T_OK(volume_flush(p.f));
    assert_true(stats_of(&p.a).direct[DIRECT_LARGE] > 0);
    assert_true(holds(p.b.v, volume_file_ino(p.f), MIB(1) + KIB(700), 'x'));
    pair_end(&p);
}

TEST(extended_attributes_are_known_to_be_absent_only_until_one_is_set)
{
    struct pair p = writeback_pair();
    fs_ino sub = make_dir(p.a.v, p.ino, "sub");
    T_ERRNO(ENODATA, (int)volume_getxattr(p.a.v, sub, "user.a", NULL, 0));
    T_OK(volume_setxattr(p.a.v, sub, "user.a", "abc", 3, XATTR_CREATE, &root));
    assert_int_equal(stats_of(&p.a).batches, 0);
    assert_int_equal(volume_getxattr(p.a.v, sub, "user.a", NULL, 0), 3);
    T_ERRNO(EEXIST, volume_setxattr(p.a.v, sub, "user.a", "", 0, XATTR_CREATE, &root));

    TUNE(&p.a, batch_ns, 0);
    T_OK(volume_rmdir(p.a.v, p.ino, "sub", &root));
    T_EVENTUALLY(fake_count_keys(p.k, 'X') == 0);
    pair_end(&p);
}

/* --- bounds ----------------------------------------------------------------------------------- */

static int mknod_impatiently(struct volume *v, fs_ino dir, const char *name)
{
    struct patience before = patience_begin(50);
    int rc = try_mknod(v, dir, name);
    patience_end(before);
    return rc;
}

TEST(no_change_is_logged_while_the_oldest_is_too_old)
{
    struct pair p = writeback_pair();
    fake_hold_batches(p.a.client, true);
    make_file(p.a.v, p.ino, "f");
    TUNE(&p.a, log_age_ns, 1);
    T_ERRNO(ETIMEDOUT, mknod_impatiently(p.a.v, p.ino, "g"));
    fake_hold_batches(p.a.client, false);
    make_file(p.a.v, p.ino, "h");
    assert_string_equal(names_in(p.b.v, p.ino), "f h");
    pair_end(&p);
}

TEST(a_change_waits_for_a_full_log_and_can_be_interrupted)
{
    struct pair p = writeback_pair();
    struct client_cancel cancel;
    unsigned n = 0;
    int rc;
    fake_hold_batches(p.a.client, true);
    make_file(p.a.v, p.ino, "first");
    T_OK(client_cancel_init(&cancel));
    client_cancel_fire(&cancel);
    volume_thread_cancel(&cancel);
    while ((rc = try_mknod(p.a.v, p.ino, numbered(n))) == 0 && n < 8 * TXN_WRITES_MAX / 2)
        n++;
    volume_thread_cancel(NULL);
    client_cancel_finish(&cancel);
    assert_int_equal(rc, -EINTR);
    fake_hold_batches(p.a.client, false);
    assert_true(n > TXN_WRITES_MAX);
    assert_int_equal(attr_of(p.b.v, p.ino).entries, n + 1);
    pair_end(&p);
}

static void count_change(void *count)
{
    ++*(unsigned *)count;
}

/* A synchronous write goes on to wait for another thread, and EINTR would then be a lie. */
TEST(a_logged_or_buffered_change_cannot_be_withdrawn)
{
    struct pair p = writeback_pair();
    struct volume_file *f;
    struct volume_attr a;
    unsigned changes = 0;
    progress_on_change(count_change, &changes);
    T_OK(volume_create(p.a.v, p.ino, "f", &root, 0644, O_RDWR, &f, &a));
    assert_int_equal(changes, 1);
    progress_on_change(count_change, &changes);
    assert_int_equal(volume_write(f, "x", 1, 0, &root), 1);
    assert_int_equal(changes, 2);
    volume_file_close(f);
    pair_end(&p);
}

/* --- loss ------------------------------------------------------------------------------------- */

static void expire(void *client)
{
    fake_expire(client);
}

TEST(a_lost_log_leaves_a_prefix_of_whole_changes)
{
    struct pair p = writeback_pair();
    const unsigned made = TXN_WRITES_MAX;
    make_file(p.a.v, p.ino, numbered(0));
    fake_hold_batches(p.a.client, true);
    fake_before_write(p.a.client, 2, expire, p.a.client);
    for (unsigned i = 1; i < made; i++)
        make_file(p.a.v, p.ino, numbered(i));
    fake_hold_batches(p.a.client, false);
    T_ERRNO(EIO, volume_sync(p.a.v));

    uint64_t kept = attr_of(p.b.v, p.ino).entries;
    assert_true(kept > 0 && kept < made);
    assert_int_equal(stats_of(&p.a).lost_changes, made - kept);
    assert_int_equal(fake_count_keys(p.k, 'I'), kept + 2);
    for (unsigned i = 0; i < made; i++)
        assert_int_equal(find(p.b.v, p.ino, numbered(i)) != 0, i < kept);
    pair_end(&p);
}

TEST(after_a_loss_all_changes_fail_and_reads_show_the_cluster)
{
    struct pair p = writeback_pair();
    fs_ino kept = save_in(p.a.v, p.ino, "kept", "old");
    T_OK(volume_sync(p.a.v));
    struct volume_file *untouched = open_file(p.a.v, kept, O_RDWR);
    p.f = create_in(p.a.v, p.ino, "gone", 0);
    fake_expire(p.a.client);

    T_ERRNO(EIO, volume_sync(p.a.v));
    g_autofree char *names =
        g_strdup_printf("gone (in the directory with inode number %" G_GUINT64_FORMAT ")", p.ino);
    assert_string_equal(stats_of(&p.a).lost_names, names);
    T_ERRNO(EIO, volume_flush(p.f));
    T_ERRNO(EIO, try_mknod(p.a.v, p.ino, "later"));
    T_ERRNO(EIO, try_mknod(p.a.v, FS_ROOT, "later"));
    T_ERRNO(EIO, (int)volume_write(untouched, "x", 1, 0, &root));
    T_ERRNO(EIO, volume_fsync(untouched));
    assert_string_equal(names_in(p.a.v, p.ino), "kept");
    assert_string_equal(text_of(p.a.v, kept), "old");
    volume_file_close(untouched);
    pair_end(&p);
}

static void overwrite_file(struct volume *v, fs_ino ino, const char *contents)
{
    struct volume_file *f = open_file(v, ino, O_WRONLY);
    put(f, contents, 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
}

TEST(lost_contents_are_not_taken_for_those_that_another_mount_writes_next)
{
    struct pair p = writeback_pair();
    fs_ino file = save_in(p.a.v, p.ino, "f", "old");
    T_OK(volume_sync(p.a.v));
    overwrite_file(p.a.v, file, "lost");
    fake_expire(p.a.client);
    T_ERRNO(EIO, volume_sync(p.a.v));
    overwrite_file(p.b.v, file, "next");
    T_EVENTUALLY(volume_live_session(p.a.v) == client_session(p.a.client));
    assert_string_equal(text_of(p.a.v, file), "next");
    pair_end(&p);
}

TEST(a_session_that_ends_with_an_empty_log_loses_nothing)
{
    struct pair p = writeback_pair();
    make_file(p.a.v, p.ino, "before");
    T_OK(volume_sync(p.a.v));
    fake_expire(p.a.client);
    make_file(p.a.v, p.ino, "after");
    T_EVENTUALLY(try_chmod(p.a.v, p.ino, 0700) == 0 && stats_of(&p.a).log_changes > 0);
    make_file(p.a.v, p.ino, "logged");
    T_OK(volume_sync(p.a.v));
    assert_string_equal(names_in(p.b.v, p.ino), "after before logged");
    pair_end(&p);
}

TEST(a_batch_under_a_delegation_that_is_gone_overwrites_nothing)
{
    struct pair p = writeback_pair();
    struct txn t CLEANUP(txn_finish) = {0};
    struct writeback *wb = writeback_of(&p.a);
    make_file(p.a.v, p.ino, "lost");
    pthread_mutex_lock(&wb->lock);
    txn_return(&t, (uint16_t)ino_shard(p.ino), delegation_of(wb, p.ino)->epoch);
    pthread_mutex_unlock(&wb->lock);
    T_OK(txn_run(p.a.client, &t, 0, NULL));
    make_file(p.b.v, p.ino, "other");
    T_ERRNO(EIO, volume_sync(p.a.v));
    assert_string_equal(names_in(p.a.v, p.ino), "other");
    pair_end(&p);
}

TEST(a_batch_that_fails_for_a_passing_reason_is_sent_again)
{
    struct pair p = writeback_pair();
    fs_ino file = save_in(p.a.v, p.ino, "f", "contents");
    fake_fail_answer(p.a.client, 1, -ERR_IO);
    T_OK(volume_sync(p.a.v));
    assert_int_equal(attr_of(p.b.v, p.ino).entries, 1);
    assert_string_equal(text_of(p.b.v, file), "contents");
    pair_end(&p);
}

T_MAIN()
