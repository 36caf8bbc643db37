/* SPDX-License-Identifier: Apache-2.0 */
/* What walks of a cold tree cost, and what they leave alone. */
#include "cluster/base/clock.h"
#include "fs/prefetch/prefetch_impl.h"
#include "fs/snapshot_pool.h"
#include "tests/unit/fs/writeback/writeback_t.h"

enum { FANOUT = 6, FILES_EACH = 12, FILES = FANOUT * FANOUT * FILES_EACH };
enum { CONTENTS = 1, XATTRS = 2 }; /* what a walk reads besides names and attributes */

static void fill(struct volume *v, fs_ino dir, unsigned levels)
{
    for (unsigned i = 0; i < (levels ? FANOUT : FILES_EACH); i++) {
        if (levels)
            fill(v, make_dir(v, dir, numbered(i)), levels - 1);
        else
            save_in(v, dir, numbered(i), "text");
    }
}

/* b has written the tree `ino`, of which a knows nothing. */
static struct pair cold_tree(enum writeback_mounts writeback)
{
    mounts_writeback = writeback;
    struct pair p = patient_pair();
    if (writeback)
        stop_timers(&p.a);
    p.ino = make_dir(p.b.v, FS_ROOT, "tree");
    fill(p.b.v, p.ino, 2);
    return p;
}

/* In the order of the names, which is not that of readdir. Returns the number of files. */
static unsigned walk(struct volume *v, fs_ino dir, unsigned reads)
{
    g_auto(GStrv) names = g_strsplit(names_in(v, dir), " ", -1);
    unsigned files = 0;
    for (char **name = names; *name; name++) {
        const struct volume_attr a = attr_of(v, find(v, dir, *name));
        if (reads & XATTRS)
            assert_int_equal(volume_listxattr(v, a.ino, NULL, 0), 0);
        if ((reads & CONTENTS) && S_ISREG(a.mode))
            assert_string_equal(text_of(v, a.ino), "text");
        files += S_ISDIR(a.mode) ? walk(v, a.ino, reads) : 1;
    }
    return files;
}

/* How often a's walk through v waits for the cluster. */
static unsigned waits_of_walk(const struct pair *p, struct volume *v, unsigned reads)
{
    const unsigned before = fake_rounds(p->a.client);
    assert_int_equal(walk(v, p->ino, reads), FILES);
    return fake_rounds(p->a.client) - before;
}

static struct volume *new_snapshot(struct volume *v)
{
    struct snapshot_info s;
    struct volume *snapshot;
    T_OK(volume_take_snapshot(v, "s", SNAPSHOT_MANUAL, &s));
    T_OK(volume_at(v, s.number, &snapshot));
    return snapshot;
}

TEST(du_rarely_waits_and_fetches_no_contents)
{
    struct pair p = cold_tree(WRITEBACK_NONE);
    assert_in_range(waits_of_walk(&p, p.a.v, 0), 1, FILES / 12);
    assert_int_equal(contents_bytes(p.a.v), 0);
    pair_end(&p);
}

TEST(a_backup_rarely_waits_with_or_without_writeback)
{
    for (enum writeback_mounts w = WRITEBACK_NONE; w <= WRITEBACK_FIRST; w++) {
        struct pair p = cold_tree(w);
        assert_in_range(waits_of_walk(&p, p.a.v, CONTENTS | XATTRS), 1, FILES / 4);
        pair_end(&p);
    }
}

TEST(a_backup_of_a_snapshot_rarely_waits)
{
    struct pair p = cold_tree(WRITEBACK_NONE);
    struct volume *snapshot = new_snapshot(p.a.v);
    assert_in_range(waits_of_walk(&p, snapshot, CONTENTS | XATTRS), 1, FILES / 4);
    volume_release(snapshot);
    pair_end(&p);
}

/* b changes all directories in the tree's top, and a looks them up. Whether the first lookup has fetched others. */
static bool prefetches_after_changes(const struct pair *p)
{
    static unsigned files;
    fs_ino dirs[FANOUT];
    bool prefetches = false;
    struct inode n;
    for (unsigned i = 0; i < FANOUT; i++) {
        dirs[i] = find(p->b.v, p->ino, numbered(i));
        make_file(p->b.v, dirs[i], numbered(FANOUT + files++));
    }
    find(p->a.v, p->ino, numbered(0));
    for (unsigned i = 1; i < FANOUT; i++)
        prefetches |= cache_inode(p->a.cache, clock_boot_ns(), dirs[i], NULL, &n) == CACHED_VALID;
    for (unsigned i = 1; i < FANOUT; i++)
        find(p->a.v, p->ino, numbered(i));
    return prefetches;
}

TEST(a_directory_that_others_keep_changing_is_read_alone)
{
    struct pair p = cold_tree(WRITEBACK_NONE);
    walk(p.a.v, p.ino, 0);
    T_EVENTUALLY(!prefetches_after_changes(&p) && !prefetches_after_changes(&p));
    pair_end(&p);
}

TEST(a_walk_after_an_election_is_prefetched_again)
{
    struct pair p = cold_tree(WRITEBACK_NONE);
    walk(p.a.v, p.ino, XATTRS);
    fake_elect(p.k);
    assert_in_range(waits_of_walk(&p, p.a.v, XATTRS), 1, FILES / 4);
    pair_end(&p);
}

TEST(contents_and_history_count_for_the_limit_of_snapshots)
{
    struct pair p = cold_tree(WRITEBACK_NONE);
    struct volume *snapshot = new_snapshot(p.a.v);
    walk(snapshot, p.ino, CONTENTS);
    const size_t bytes = cache_bytes(snapshot->cache) + contents_bytes(snapshot) +
                         prefetcher_bytes(snapshot->prefetcher);
    const uint64_t number = volume_snapshot(snapshot);
    volume_release(snapshot);
    assert_int_equal(p.a.v->snapshots->bytes, bytes);
    snapshot_pool_drop(p.a.v->snapshots, number);
    assert_int_equal(p.a.v->snapshots->bytes, 0);
    pair_end(&p);
}

TEST(a_mount_without_promises_prefetches_nothing)
{
    mounts_promises = PROMISE_NONE;
    struct pair p = cold_tree(WRITEBACK_NONE);
    mounts_promises = PROMISE_ALL;
    const unsigned before = fake_reads(p.a.client);
    const unsigned waits = waits_of_walk(&p, p.a.v, CONTENTS);
    assert_int_equal(fake_reads(p.a.client) - before, waits);
    assert_int_equal(contents_bytes(p.a.v), 0);
    pair_end(&p);
}

TEST(lookups_alone_fetch_the_listing_of_a_large_directory)
{
    enum { NAMES = 600 };
    mounts_writeback = WRITEBACK_NONE;
    struct pair p = pair_begin();
    for (unsigned i = 0; i < NAMES; i++)
        make_file(p.b.v, FS_ROOT, numbered(i));
    (void)attr_of(p.a.v, FS_ROOT);
    const unsigned before = fake_reads(p.a.client);
    for (unsigned i = 0; i < NAMES; i++)
        assert_int_not_equal(find(p.a.v, FS_ROOT, numbered(i)), 0);
    assert_in_range(fake_reads(p.a.client) - before, 1, NAMES / 8);
    pair_end(&p);
}

TEST(the_check_for_capabilities_before_a_chown_asks_nothing)
{
    mounts_writeback = WRITEBACK_NONE;
    struct pair p = pair_begin();
    const fs_ino ino = make_file(p.b.v, FS_ROOT, "f");
    (void)attr_of(p.a.v, ino);
    const unsigned before = fake_reads(p.a.client);
    T_ERRNO(ENODATA, (int)volume_getxattr(p.a.v, ino, FS_CAPABILITY, NULL, 0));
    assert_int_equal(fake_reads(p.a.client), before);
    T_OK(volume_setxattr(p.b.v, ino, FS_CAPABILITY, "c", 1, 0, &root));
    assert_int_equal(volume_getxattr(p.a.v, ino, FS_CAPABILITY, NULL, 0), 1);
    pair_end(&p);
}

TEST(a_walk_beside_a_delegation_is_prefetched_and_recalls_nothing)
{
    struct pair p = writeback_pair();
    const fs_ino tree = make_dir(p.b.v, FS_ROOT, "tree");
    fill(p.b.v, tree, 2);
    save_in(p.a.v, p.ino, "hers", "text");
    struct mount walker = mount_on(p.k);
    (void)names_in(walker.v, FS_ROOT);
    const unsigned before = fake_rounds(walker.client);
    assert_int_equal(walk(walker.v, find(walker.v, FS_ROOT, "tree"), 0), FILES);
    assert_in_range(fake_rounds(walker.client) - before, 1, FILES / 6);
    assert_int_equal(stats_of(&p.a).recalls, 0);
    mount_end(&walker);
    pair_end(&p);
}

TEST(prefetching_does_not_send_the_writeback_log)
{
    struct pair p = writeback_pair();
    fill(p.b.v, p.ino, 0);
    T_OK(try_chmod(p.a.v, find(p.a.v, p.ino, "0"), 0600));
    (void)names_in(p.a.v, p.ino);
    for (unsigned i = 1; i < FILES_EACH; i++)
        assert_string_equal(text_of(p.a.v, find(p.a.v, p.ino, numbered(i))), "text");
    assert_int_equal(stats_of(&p.a).log_changes, 1);
    pair_end(&p);
}

TEST(a_silent_group_rests_while_the_other_is_still_prefetched)
{
    enum { DIRS = 4 * MANY_SUBDIRECTORIES };
    mounts_writeback = WRITEBACK_NONE;
    struct pair p = pair_begin();
    fs_ino dirs[DIRS];
    for (unsigned i = 0; i < DIRS; i++)
        dirs[i] = make_dir(p.b.v, FS_ROOT, numbered(i));
    (void)names_in(p.a.v, FS_ROOT);
    fake_silence(p.k, true);
    const unsigned before = fake_reads(p.a.client);
    for (unsigned i = 0; i < DIRS; i++)
        if (client_group(p.a.client, (uint16_t)ino_shard(dirs[i])) == 0)
            assert_int_equal(find(p.a.v, FS_ROOT, numbered(i)), dirs[i]);
    assert_in_range(fake_reads(p.a.client) - before, 1, 4);
    assert_true(p.a.v->prefetcher->groups[1].slow_until_ns > 0);
    fake_silence(p.k, false);
    pair_end(&p);
}

TEST(prefetched_contents_do_not_hide_a_lost_write)
{
    mounts_writeback = WRITEBACK_NONE;
    struct pair p = patient_pair();
    fill(p.b.v, FS_ROOT, 0);
    p.a.v->prefetcher->credit[ITEM_CONTENTS] = ROUND_ITEMS;
    walk(p.a.v, FS_ROOT, CONTENTS);
    const struct volume_attr a = attr_of(p.a.v, find(p.a.v, FS_ROOT, "5"));
    assert_true(content_cache_has(p.a.v->data->content_cache, a.ino, a.data_version));
    p.f = open_file(p.a.v, a.ino, O_RDWR);
    put(p.f, "lost", 0);
    fake_fail_write(p.a.client, 1, -ERR_NO_SPACE);
    (void)!inode_flush(p.a.v, a.ino, FLUSH_TIMER);
    assert_int_equal(byte_at(p.a.v, a.ino, 0), -2);
    pair_end(&p);
}

enum { LARGE = 200 };

/* b has filled the root directory, whose size a knows. */
static struct pair large_directory(void)
{
    mounts_writeback = WRITEBACK_NONE;
    struct pair p = pair_begin();
    for (unsigned i = 0; i < LARGE; i++)
        make_file(p.b.v, FS_ROOT, numbered(i));
    (void)attr_of(p.a.v, FS_ROOT);
    return p;
}

/* As when others keep changing the directory, or the leader finds this mount slow. */
TEST(a_listing_that_cannot_be_cached_is_not_fetched_at_every_lookup)
{
    struct pair p = large_directory();
    struct volume_attr a;
    cache_forget_group(p.a.cache, 1);
    const unsigned before = fake_reads(p.a.client);
    for (unsigned i = 0; i < LARGE; i++)
        T_ERRNO(ENOENT, volume_lookup(p.a.v, FS_ROOT, numbered(LARGE + i), &a));
    assert_in_range(fake_reads(p.a.client) - before, LARGE, LARGE + LARGE / 8);
    pair_end(&p);
}

/* As when a row is locked or a shard is moving. Each further round could wait for a second. */
TEST(the_group_of_a_miss_rests_briefly_if_any_of_its_requests_is_late)
{
    struct pair p = large_directory();
    struct cache_name names[LARGE];
    (void)names_in(p.a.v, FS_ROOT);
    assert_int_equal(cache_known_names(p.a.cache, FS_ROOT, 0, names, LARGE), LARGE);
    const struct key locked = key_inode(names[LARGE - 1].ino);
    fake_mute(p.a.client, key_view(&locked));
    p.a.v->prefetcher->credit[ITEM_INODE] = ROUND_ITEMS;
    prefetch_for_inode(p.a.v, FS_ROOT, names[0].hash, names[0].ino);
    assert_in_range(p.a.v->prefetcher->groups[0].silent_until_ns, 1,
                    clock_boot_ns() + REST_NS / 10);
    fake_mute(p.a.client, BYTES_NONE);
    pair_end(&p);
}

T_MAIN()
