/* SPDX-License-Identifier: Apache-2.0 */
/* What a mount with write-back takes, and when it gives that back. */
#include "fs/core/turn.h"
#include "cluster/base/proto/delegation.h"
#include "tests/unit/fs/writeback/writeback_t.h"

TEST(another_mount_sees_logged_changes_even_if_it_had_cached_the_old_state)
{
    struct pair p = writeback_pair();
    assert_string_equal(names_in(p.b.v, p.ino), "");
    make_file(p.a.v, p.ino, "f");
    assert_int_equal(stats_of(&p.a).log_changes, 1);
    assert_string_equal(names_in(p.b.v, p.ino), "f");
    assert_int_equal(stats_of(&p.a).recalls, 1);
    pair_end(&p);
}

TEST(a_new_inode_is_recalled_by_its_number_alone)
{
    struct pair p = writeback_pair();
    fs_ino file = save_in(p.a.v, make_dir(p.a.v, p.ino, "sub"), "f", "contents");
    assert_string_equal(text_of(p.b.v, file), "contents");
    T_OK(try_chmod(p.b.v, file, 0600));
    assert_int_equal(attr_of(p.a.v, file).mode & 0777, 0600);
    pair_end(&p);
}

TEST(an_unused_delegation_is_returned_and_leaves_nothing_in_the_cache)
{
    struct pair p = writeback_pair();
    fs_ino sub = make_dir(p.a.v, p.ino, "sub");
    TUNE(&p.a, return_ns, 0);
    T_EVENTUALLY(fake_delegations(p.k, false) == 0 && stats_of(&p.a).delegations == 0);
    make_file(p.b.v, sub, "f");
    assert_string_equal(names_in(p.a.v, sub), "f");
    assert_int_equal(attr_of(p.a.v, sub).entries, 1);
    pair_end(&p);
}

TEST(a_delegation_is_dirty_exactly_while_it_may_have_changes_in_the_log)
{
    struct pair p = writeback_pair();
    make_file(p.a.v, p.ino, "f");
    TUNE(&p.a, clean_ns, 0);
    assert_int_equal(fake_delegations(p.k, true), 1);
    T_OK(volume_sync(p.a.v));
    T_EVENTUALLY(fake_delegations(p.k, true) == 0);
    assert_int_equal(fake_delegations(p.k, false), 1);

    TUNE(&p.a, clean_ns, AN_HOUR);
    make_file(p.a.v, p.ino, "g");
    assert_int_equal(stats_of(&p.a).log_changes, 1);
    assert_int_equal(fake_delegations(p.k, true), 1);
    pair_end(&p);
}

static uint64_t clean_delay_after(struct writeback *wb, unsigned writes, uint64_t round_trip_ms)
{
    while (writes--)
        workers_note_round_trip(wb, MILLISECONDS(round_trip_ms));
    return workers_clean_delay_ns(wb);
}

TEST(a_delegation_is_marked_clean_after_100_ms_or_ten_round_trips_up_to_a_second)
{
    mounts_writeback = WRITEBACK_FIRST;
    struct pair p = patient_pair();
    struct writeback wb = {.tuning.clean_ns = writeback_of(&p.a)->tuning.clean_ns};
    assert_int_equal(clean_delay_after(&wb, 1, 1), MILLISECONDS(100));
    assert_int_equal(clean_delay_after(&wb, 1, 60000), MILLISECONDS(100)); /* an outage */
    assert_int_equal(clean_delay_after(&wb, 50, 40), MILLISECONDS(400));
    assert_int_equal(clean_delay_after(&wb, 50, 500), MILLISECONDS(1000));
    assert_int_equal(clean_delay_after(&wb, 1, 1), MILLISECONDS(100));
    pair_end(&p);
}

TEST(new_leaders_lose_nothing_and_write_back_goes_on)
{
    struct pair p = writeback_pair();
    make_file(p.a.v, p.ino, "before");
    fake_elect(p.k);
    make_file(p.a.v, p.ino, "after");
    assert_int_equal(stats_of(&p.a).returns, 1);
    assert_int_equal(stats_of(&p.a).log_changes, 1);
    assert_string_equal(names_in(p.b.v, p.ino), "after before");
    pair_end(&p);
}

TEST(nothing_is_logged_without_a_valid_lease)
{
    struct pair p = writeback_pair();
    struct txn t CLEANUP(txn_finish) = {0};
    fs_ino file = make_file(p.a.v, p.ino, "f");
    TUNE(&p.a, take_ns, MILLISECONDS(5));
    for (uint32_t gid = 1; gid <= 2; gid++)
        cache_lease(p.a.cache, (struct promise){gid, 1}, 1);
    txn_put(&t, KEY(key_xattr(file, "user.a")), BYTES_NONE); /* it needs nothing from the cache */
    T_OK(volume_run(p.a.v, &t));
    assert_int_equal(stats_of(&p.a).logged, 1);
    assert_int_equal(stats_of(&p.a).direct[DIRECT_REFUSED], 1);
    pair_end(&p);
}

TEST(a_delegation_that_comes_without_a_promise_is_returned_unused)
{
    mounts_promises = PROMISE_READS;
    struct pair p = writeback_pair();
    mounts_promises = PROMISE_ALL;
    make_file(p.a.v, p.ino, "f");
    assert_int_equal(stats_of(&p.a).logged, 0);
    T_EVENTUALLY(fake_delegations(p.k, false) == 0);
    pair_end(&p);
}

TEST(a_recalled_delegation_is_kept_until_its_changes_have_landed)
{
    struct pair p = writeback_pair();
    struct volume_attr a;
    make_file(p.a.v, p.ino, "f");
    fake_hold_batches(p.a.client, true);
    struct patience before = patience_begin(200);
    int rc = volume_lookup(p.b.v, p.ino, "f", &a);
    patience_end(before);
    fake_hold_batches(p.a.client, false);
    assert_int_equal(rc, -ETIMEDOUT);
    assert_string_equal(names_in(p.b.v, p.ino), "f");
    pair_end(&p);
}

TEST(a_recall_is_met_while_a_batch_of_another_shard_is_stuck)
{
    struct pair p = writeback_pair();
    fs_ino elsewhere = p.ino;
    for (unsigned i = 0; ino_shard(elsewhere) == ino_shard(p.ino); i++)
        elsewhere = make_dir(p.b.v, FS_ROOT, numbered(i));
    make_file(p.a.v, p.ino, "f");
    T_OK(volume_sync(p.a.v));
    fake_hold_batches(p.a.client, true);
    make_file(p.a.v, elsewhere, "stuck");
    assert_string_equal(names_in(p.b.v, p.ino), "f");
    fake_hold_batches(p.a.client, false);
    pair_end(&p);
}

TEST(on_a_full_disk_the_log_lands_and_the_next_change_gets_the_error)
{
    struct pair p = writeback_pair();
    fs_ino file = save_in(p.a.v, p.ino, "f", "contents");
    fake_full(p.k, true);
    T_ERRNO(ENOSPC, try_mknod(p.a.v, p.ino, "g"));
    T_OK(volume_sync(p.a.v));
    assert_string_equal(text_of(p.b.v, file), "contents");
    fake_full(p.k, false);
    pair_end(&p);
}

/* --- the policy ------------------------------------------------------------------------------- */

TEST(write_back_begins_with_the_third_change_of_a_burst)
{
    struct pair p = writeback_pair();
    TUNE(&p.a, burst_ns, AN_HOUR);
    make_file(p.a.v, p.ino, "1");
    make_file(p.a.v, p.ino, "2");
    assert_int_equal(fake_delegations(p.k, false), 0);
    make_file(p.a.v, p.ino, "3");
    assert_int_equal(stats_of(&p.a).logged, 1);
    pair_end(&p);
}

TEST(the_root_its_files_and_all_below_jobs_are_never_delegated)
{
    struct pair p = writeback_pair();
    fs_ino jobs = make_dir(p.a.v, FS_ROOT, "jobs");
    save_in(p.a.v, FS_ROOT, "f", "x");
    T_OK(try_chmod(p.a.v, FS_ROOT, 0700));
    save_in(p.a.v, jobs, "spec", "x");
    save_in(p.a.v, make_dir(p.a.v, make_dir(p.a.v, jobs, "job"), "out"), "part", "x");
    assert_int_equal(stats_of(&p.a).takes, 0);
    pair_end(&p);
}

TEST(what_is_moved_into_jobs_is_given_back)
{
    struct pair p = writeback_pair();
    fs_ino jobs = make_dir(p.a.v, FS_ROOT, "jobs");
    save_in(p.a.v, p.ino, "spec", "x");
    T_OK(volume_rename(p.a.v, p.ino, "spec", jobs, "spec", 0, &root));
    T_EVENTUALLY(fake_delegations(p.k, false) == 0);
    pair_end(&p);
}

TEST(a_shared_directory_is_recalled_once_and_then_left_alone_with_its_files)
{
    struct pair p = writeback_pair();
    for (unsigned i = 0; i < 10; i += 2) {
        save_in(p.a.v, p.ino, numbered(i), "a");
        save_in(p.b.v, p.ino, numbered(i + 1), "b");
    }
    assert_int_equal(stats_of(&p.a).takes, 1);
    assert_int_equal(stats_of(&p.a).recalls, 1);
    assert_int_equal(attr_of(p.a.v, p.ino).entries, 10);
    pair_end(&p);
}

TEST(prefetching_by_another_mount_recalls_nothing)
{
    struct pair p = writeback_pair();
    for (unsigned i = 0; i < 20; i++)
        make_file(p.b.v, p.ino, numbered(i));
    fs_ino taken = find(p.a.v, p.ino, "0");
    cache_drop_inode(p.a.cache, p.ino); /* so that it takes no other file along */
    T_OK(try_chmod(p.a.v, taken, 0600));
    assert_int_equal(stats_of(&p.a).inodes, 1);
    for (unsigned shard = 0; shard < FAKE_SHARDS; shard++)
        cache_recall_shard(p.b.cache, shard);
    (void)names_in(p.b.v, p.ino);
    for (unsigned i = 1; i < 20; i++)
        assert_int_not_equal(find(p.b.v, p.ino, numbered(i)), 0);
    assert_int_equal(stats_of(&p.a).recalls, 0);
    pair_end(&p);
}

static void remove_files(struct volume *v, fs_ino dir, unsigned n)
{
    (void)names_in(v, dir);
    for (unsigned i = 0; i < n; i++)
        T_OK(volume_unlink(v, dir, numbered(i), &root));
}

TEST(the_files_of_an_old_directory_are_taken_with_it)
{
    struct pair p = writeback_pair();
    for (unsigned i = 0; i < 50; i++)
        make_file(p.b.v, p.ino, numbered(i));
    remove_files(p.a.v, p.ino, 50);
    assert_int_equal(stats_of(&p.a).takes, 1);
    assert_int_equal(stats_of(&p.a).logged, 50);
    pair_end(&p);
}

static void add_file_in_shard(struct volume *v, fs_ino dir, const char *name, unsigned shard)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct inode n = {.mode = S_IFREG | 0644, .nlink = 1};
    uint8_t dentry[DENTRY_SIZE];
    T_OK(volume_new_ino(v, dir, ino_shard(dir), &n.ino));
    n.ino += ino_make(shard, 0, 0) - ino_make(ino_shard(dir), 0, 0);
    dentry_encode(n.ino, n.mode, dentry);
    txn_put_inode(&t, &n);
    txn_put(&t, KEY(key_dentry(dir, schema_name_hash(&v->name_key, name), name)),
            bytes_of(dentry, sizeof(dentry)));
    txn_add64(&t, KEY(key_inode(dir)), INODE_ENTRIES, 1);
    T_OK(volume_run(v, &t));
}

static bool note_cookie(void *last, const char *name UNUSED, fs_ino ino UNUSED,
                        uint32_t type UNUSED, uint64_t cookie,
                        const struct volume_attr *attr UNUSED)
{
    *(uint64_t *)last = cookie;
    return true;
}

static void list_whole(struct volume *v, fs_ino dir)
{
    for (uint64_t from = UINT64_MAX, last = 0; from != last;)
        T_OK(volume_readdir(v, dir, from = last, false, note_cookie, &last));
}

/* Changes the mode of some files of a directory that b fills. */
static struct writeback_stats chmod_some(unsigned changed, unsigned files, unsigned shards,
                                         bool in_order_of_readdir)
{
    struct pair p = writeback_pair();
    struct arena a CLEANUP(arena_finish) = {0};
    struct cache_name *names;
    size_t n;
    bool more;
    for (unsigned i = 0; i < files; i++)
        add_file_in_shard(p.b.v, p.ino, numbered(i), i % shards);
    (void)attr_of(p.a.v, p.ino);
    list_whole(p.a.v, p.ino);
    assert_true(cache_list(p.a.cache, 0, p.ino, 0, files, &a, &names, &n, &more));
    for (unsigned i = 0; i < changed; i++) {
        struct volume_attr attr = {.mode = 0600};
        const fs_ino ino = find(p.a.v, p.ino, in_order_of_readdir ? names[i].name : numbered(i));
        T_OK(volume_setattr(p.a.v, ino, &root, VOLUME_MODE, &attr, &attr));
    }
    const struct writeback_stats stats = stats_of(&p.a);
    assert_int_equal(stats.logged, changed);
    pair_end(&p);
    return stats;
}

static uint64_t takes_for_chmod(unsigned files, unsigned shards, bool in_order_of_readdir)
{
    return chmod_some(files, files, shards, in_order_of_readdir).takes;
}

TEST(the_files_of_a_large_directory_are_taken_a_thousand_at_a_time_in_the_order_of_readdir)
{
    assert_in_range(takes_for_chmod(3000, 1, true), 1, 4);
}

TEST(most_files_of_a_large_directory_need_no_take_in_whatever_order_they_change)
{
    assert_in_range(takes_for_chmod(3000, 1, false), 1, 3000 / 8);
}

TEST(a_few_changes_in_a_large_directory_take_only_a_few_files_beyond_the_first_thousand)
{
    assert_in_range(chmod_some(100, 3000, 1, false).inodes, 1024, 1024 + 4 * 100);
}

TEST(a_large_directory_that_is_spread_out_needs_a_few_takes_for_each_shard)
{
    assert_in_range(takes_for_chmod(3000, FAKE_SHARDS, true), FAKE_SHARDS, 10 * FAKE_SHARDS);
}

TEST(files_that_are_taken_ahead_do_not_fill_a_delegation_again_and_again)
{
    const unsigned files = DELEGATION_IDS_MAX + 200;
    assert_in_range(chmod_some(files, files, 1, false).returns, 0, 2);
}

TEST(from_the_second_directory_of_a_tree_on_the_next_ones_are_taken_ahead)
{
    struct pair p = writeback_pair();
    struct cache_name *dirs;
    struct arena a CLEANUP(arena_finish) = {0};
    size_t n;
    bool more;
    for (unsigned i = 0; i < 6; i++)
        make_file(p.b.v, make_dir(p.b.v, p.ino, numbered(i)), "0");
    (void)names_in(p.a.v, p.ino);
    assert_true(cache_list(p.a.cache, 0, p.ino, 0, 6, &a, &dirs, &n, &more));
    for (size_t i = 0; i < n; i++)
        (void)names_in(p.a.v, dirs[i].ino);
    remove_files(p.a.v, dirs[0].ino, 1);
    remove_files(p.a.v, dirs[1].ino, 1);
    T_EVENTUALLY(stats_of(&p.a).inodes == 2 * n);
    pair_end(&p);
}

TEST(sibling_directories_that_get_new_files_are_taken_together)
{
    struct pair p = writeback_pair();
    fs_ino dirs[40];
    for (unsigned i = 0; i < ARRAY_LEN(dirs); i++)
        dirs[i] = make_dir(p.a.v, p.ino, numbered(i));
    fake_elect(p.k);
    T_EVENTUALLY(stats_of(&p.a).inodes == 0);
    uint64_t before = stats_of(&p.a).takes;
    for (unsigned i = 0; i < ARRAY_LEN(dirs); i++) {
        assert_int_equal(find(p.a.v, p.ino, numbered(i)), dirs[i]);
        make_file(p.a.v, dirs[i], "f");
    }
    assert_true(stats_of(&p.a).takes - before < ARRAY_LEN(dirs) / 4);
    pair_end(&p);
}

TEST(new_directories_gather_in_one_shard_which_changes_when_it_has_enough)
{
    struct pair p = writeback_pair();
    struct writeback *wb = writeback_of(&p.a);
    bool used[FAKE_SHARDS] = {0};
    unsigned shards = 0, i = 0;
    while (i < 40) {
        unsigned shard = ino_shard(make_dir(p.a.v, p.ino, numbered(i++)));
        shards += !used[shard];
        used[shard] = true;
    }
    assert_true(shards <= 2); /* the first ones go to their parent's */

    unsigned shard;
    do {
        pthread_mutex_lock(&wb->lock);
        wb->placement.placed = UINT_MAX / 2;
        pthread_mutex_unlock(&wb->lock);
        shard = ino_shard(make_dir(p.a.v, p.ino, numbered(i++)));
    } while (used[shard] && i < 100000);
    assert_false(used[shard]);
    pair_end(&p);
}

TEST(a_full_delegation_is_returned_and_taken_again)
{
    struct pair p = writeback_pair();
    struct writeback *wb = writeback_of(&p.a);
    make_file(p.b.v, p.ino, "old");
    make_file(p.a.v, p.ino, "new");
    pthread_mutex_lock(&wb->lock);
    delegation_of(wb, p.ino)->n_listed = DELEGATION_IDS_MAX;
    pthread_mutex_unlock(&wb->lock);
    T_OK(try_chmod(p.a.v, find(p.a.v, p.ino, "old"), 0600));
    assert_int_equal(stats_of(&p.a).returns, 1);
    assert_int_equal(stats_of(&p.a).logged, 2);
    pair_end(&p);
}

/* A truncation needs one for the old contents. */
TEST(a_new_inode_number_waits_for_no_delegation_while_other_mounts_wait_for_a_turn)
{
    struct pair p = writeback_pair();
    struct inode row;
    fs_ino number;
    const fs_ino file = save_in(p.b.v, p.ino, "f", "old");
    assert_int_equal(find(p.a.v, p.ino, "f"), file);
    T_OK(volume_new_ino(p.a.v, FS_ROOT, 0, &number)); /* the mount has numbers from now on */
    T_OK(inode_read_in_turn(p.a.v, file, &row));
    T_OK(volume_new_ino(p.a.v, file, ino_shard(file), &number));
    assert_int_equal(stats_of(&p.a).takes, 0);
    assert_int_equal(fake_turns(p.a.client).given_up, 0);
    turn_give_up();
    pair_end(&p);
}

T_MAIN()
