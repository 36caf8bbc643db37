/* SPDX-License-Identifier: Apache-2.0 */
/* Usage stays exact: under races, while a tree is counted, after a crash and after a salvage. */
#include <stdio.h>
#include "fs/orphan/reclaim.h"
#include "fs/salvage/salvage.h"
#include "tests/unit/fs/quota/quota_t.h"

#define DIRS  10
#define NAMES 6

/* --- the tree --------------------------------------------------------------------------------- */

static bool add_ino(void *inos, const char *name UNUSED, fs_ino ino, uint32_t type UNUSED,
                    uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    g_array_append_val(inos, ino);
    return true;
}

/* All below dir counts for its quota, or for one that was set further down. A file that has had links in several
 * trees may count for any of them, so `linked` (or NULL) lists those. */
static void check_tree(struct volume *v, fs_ino dir, GHashTable *linked)
{
    g_autoptr(GArray) inos = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    struct inode parent = row_of(v, dir);
    assert_false(parent.flags & INODE_QUOTA_PENDING);
    T_OK(volume_readdir(v, dir, 0, false, add_ino, inos));
    for (guint i = 0; i < inos->len; i++) {
        struct inode n = row_of(v, g_array_index(inos, fs_ino, i));
        if (!(n.flags & INODE_QUOTA_ROOT) && !(linked && g_hash_table_contains(linked, &n.ino)))
            assert_int_equal(n.quota, parent.quota);
        if (n.quota && !n.xattrs)
            assert_int_equal(volume_listxattr(v, n.ino, NULL, 0), 0);
        if (S_ISDIR(n.mode))
            check_tree(v, n.ino, linked);
    }
}

/* "d", with 3 directories of 20 files of 4 KiB. */
#define TREE_FILES (1 + 3 + 3 * 20)
#define TREE_BYTES (3 * 20 * KIB(4))
static fs_ino make_tree(struct volume *v)
{
    fs_ino top = make_dir(v, FS_ROOT, "d"), dir = top;
    for (unsigned i = 0; i < 3; i++) {
        dir = make_dir(v, i < 2 ? top : dir, numbered(100 + i));
        for (unsigned j = 0; j < 20; j++)
            (void)save_in(v, dir, numbered(j), "text");
    }
    return top;
}

static void check_whole(struct pair *p, fs_ino top)
{
    check_tree(p->b.v, FS_ROOT, NULL);
    assert_int_equal(used_by(p->b.v, top).files, TREE_FILES);
    assert_int_equal(used_by(p->b.v, top).bytes, TREE_BYTES);
    audit(p->k);
}

static void *walker_main(void *v)
{
    walker_run(v);
    return NULL;
}

/* In a thread of its own: it becomes a background thread, whose changes write-back does not log. */
static void run_walker(struct volume *v)
{
    pthread_t thread;
    T_OK(pthread_create(&thread, NULL, walker_main, v));
    T_OK(pthread_join(thread, NULL));
}

/* --- counting --------------------------------------------------------------------------------- */

TEST(an_existing_tree_is_counted_without_a_change_of_its_times_or_data_versions)
{
    struct pair p = pair_begin();
    fs_ino top = make_tree(p.a.v), file = find(p.a.v, find(p.a.v, top, "100"), "0");
    struct volume_attr before = attr_of(p.a.v, file);
    T_OK(set_limit(p.b.v, top, BYTES, "0"));
    await_walks(p.b.v);
    check_whole(&p, top);
    assert_int_equal(attr_of(p.a.v, file).ctime_ns, before.ctime_ns);
    assert_int_equal(attr_of(p.a.v, file).data_version, before.data_version);
    pair_end(&p);
}

static void expire(void *client)
{
    fake_expire(client);
}

TEST(a_file_with_several_names_in_one_directory_is_counted_once)
{
    struct pair p = pair_begin();
    struct volume_attr a;
    fs_ino top = make_dir(p.a.v, FS_ROOT, "d"), file = save_in(p.a.v, top, "f", "text");
    for (unsigned i = 0; i < 20; i++) /* more than one transaction takes */
        T_OK(volume_link(p.a.v, file, top, numbered(i), &root, &a));
    T_OK(set_limit(p.a.v, top, BYTES, "0"));
    await_walks(p.a.v);
    assert_int_equal(used_by(p.b.v, top).files, 2);
    assert_int_equal(used_by(p.b.v, top).bytes, KIB(4));
    pair_end(&p);
}

TEST(another_mount_finishes_the_count_wherever_the_first_has_died)
{
    SKIP_WITH_WRITEBACK("a hook ends write-back");
    for (unsigned step = 2; step <= 12; step += 2) {
        struct pair p = pair_begin();
        fs_ino top = make_tree(p.a.v);
        let_walk(p.a.v, false);
        let_walk(p.b.v, false);
        T_OK(set_limit(p.a.v, top, BYTES, "0"));
        fake_before_write(p.a.client, step, expire, p.a.client);
        run_walker(p.a.v);
        assert_true(has_key(p.b.v, key_walker()));
        audit(p.k);
        await_walks(p.b.v);
        check_whole(&p, top);
        pair_end(&p);
    }
}

/* One transaction of a count is held up until the others have counted `files` inodes. */
struct held_count {
    struct volume *v;
    fs_ino top;
    uint64_t files;
    bool was_pending;
};

static void await_others(void *arg)
{
    struct held_count *h = arg;
    T_EVENTUALLY(used_by(h->v, h->top).files >= h->files);
    h->was_pending = row_of(h->v, h->top).flags & INODE_QUOTA_PENDING;
}

static void count_with_one_write_held(unsigned dirs, unsigned files_each, unsigned held_write)
{
    const unsigned inodes = 1 + dirs * (1 + files_each), behind_one_write = 32;
    struct pair p = pair_begin();
    struct held_count h = {p.b.v, make_dir(p.a.v, FS_ROOT, "d"), inodes - behind_one_write};
    for (unsigned i = 0; i < dirs; i++) {
        fs_ino dir = make_dir(p.a.v, h.top, numbered(i));
        for (unsigned j = 0; j < files_each; j++)
            (void)make_file(p.a.v, dir, numbered(j));
    }
    let_walk(p.a.v, false);
    let_walk(p.b.v, false);
    T_OK(set_limit(p.a.v, h.top, BYTES, "0"));
    fake_before_write(p.a.client, held_write, await_others, &h);
    run_walker(p.a.v);
    assert_true(h.was_pending);
    assert_int_equal(used_by(p.b.v, h.top).files, inodes);
    check_tree(p.b.v, FS_ROOT, NULL);
    audit(p.k);
    pair_end(&p);
}

TEST(the_count_of_a_directory_goes_on_while_one_of_its_writes_waits)
{
    SKIP_WITH_WRITEBACK("a hook ends write-back");
    count_with_one_write_held(1, 200, 3);
}

TEST(other_directories_are_counted_while_the_write_of_one_waits)
{
    SKIP_WITH_WRITEBACK("a hook ends write-back");
    count_with_one_write_held(60, 1, 20);
}

TEST(a_directory_with_more_entries_than_one_scan_returns_is_counted)
{
    struct pair p = pair_begin();
    fs_ino top = make_dir(p.a.v, FS_ROOT, "d");
    for (unsigned i = 0; i < SCAN_ENTRIES_MAX + 10; i++)
        (void)(i % 100 ? make_file : make_dir)(p.a.v, top, numbered(i));
    T_OK(set_limit(p.b.v, top, BYTES, "0"));
    await_walks(p.b.v);
    assert_int_equal(used_by(p.b.v, top).files, 1 + SCAN_ENTRIES_MAX + 10);
    assert_false(row_of(p.b.v, top).flags & INODE_QUOTA_PENDING);
    pair_end(&p);
}

TEST(a_count_that_has_failed_anywhere_is_finished_by_the_next)
{
    SKIP_WITH_WRITEBACK("a hook ends write-back");
    for (unsigned step = 2; step <= 12; step++) {
        struct pair p = pair_begin();
        fs_ino top = make_tree(p.a.v);
        let_walk(p.a.v, false);
        let_walk(p.b.v, false);
        T_OK(set_limit(p.a.v, top, BYTES, "0"));
        fake_fail_write(p.a.client, step, -ERR_NO_SPACE);
        run_walker(p.a.v);
        assert_true(row_of(p.b.v, top).flags & INODE_QUOTA_PENDING);
        run_walker(p.a.v);
        check_whole(&p, top);
        pair_end(&p);
    }
}

TEST(a_mount_that_has_lost_its_write_back_log_leaves_the_count_to_others)
{
    enum writeback_mounts before = mounts_writeback;
    struct pair p = writeback_pair();
    let_walk(p.a.v, false);
    let_walk(p.b.v, false);
    make_file(p.a.v, p.ino, "stored");
    T_OK(volume_sync(p.a.v));
    make_file(p.a.v, p.ino, "lost");
    fake_expire(p.a.client);
    T_ERRNO(EIO, volume_sync(p.a.v));
    T_EVENTUALLY(volume_live_session(p.a.v) == client_session(p.a.client));
    T_OK(set_limit(p.b.v, p.ino, BYTES, "0"));
    run_walker(p.a.v);
    await_walks(p.b.v);
    assert_int_equal(used_by(p.b.v, p.ino).files, 2);
    pair_end(&p);
    mounts_writeback = before;
}

TEST(a_new_mount_takes_up_an_unfinished_count_by_itself)
{
    struct pair p = pair_begin();
    fs_ino top = make_tree(p.a.v);
    let_walk(p.a.v, false);
    let_walk(p.b.v, false);
    T_OK(set_limit(p.a.v, top, BYTES, "0"));
    struct mount c = mount_on(p.k);
    T_EVENTUALLY(!has_key(p.b.v, key_walker()));
    mount_end(&c);
    check_whole(&p, top);
    pair_end(&p);
}

TEST(a_file_that_is_renamed_before_the_walk_reaches_it_is_counted_at_once)
{
    struct pair p = pair_begin();
    fs_ino top = make_dir(p.a.v, FS_ROOT, "d"), file = save_in(p.a.v, top, "f", "1");
    (void)make_dir(p.a.v, top, "sub");
    let_walk(p.a.v, false);
    let_walk(p.b.v, false);
    T_OK(set_limit(p.b.v, top, BYTES, "0"));
    T_OK(volume_rename(p.a.v, top, "f", top, "g", 0, &root));
    assert_int_equal(row_of(p.b.v, file).quota, row_of(p.b.v, top).quota);
    T_ERRNO(EXDEV, volume_rename(p.a.v, top, "sub", top, "other", 0, &root));
    await_walks(p.b.v);
    T_OK(volume_rename(p.a.v, top, "sub", top, "other", 0, &root));
    pair_end(&p);
}

TEST(a_file_can_be_renamed_between_directories_that_the_walk_has_and_has_not_reached)
{
    struct pair p = pair_begin();
    fs_ino top = make_dir(p.a.v, FS_ROOT, "d"), sub = make_dir(p.a.v, top, "sub");
    fs_ino file = save_in(p.a.v, sub, "f", "1");
    let_walk(p.a.v, false);
    let_walk(p.b.v, false);
    T_OK(set_limit(p.b.v, top, BYTES, "0"));
    T_OK(volume_rename(p.a.v, sub, "f", top, "f", 0, &root));
    T_OK(volume_rename(p.a.v, top, "f", sub, "f", 0, &root));
    await_walks(p.b.v);
    assert_int_equal(row_of(p.b.v, file).quota, row_of(p.b.v, top).quota);
    audit(p.k);
    pair_end(&p);
}

/* --- what another mount has changed ----------------------------------------------------------- */

TEST(a_flush_charges_the_quota_that_the_file_has_by_then)
{
    struct pair p = patient_pair();
    fs_ino dir = make_dir(p.a.v, FS_ROOT, "d");
    p.f = create_in(p.a.v, dir, "f", 0);
    put(p.f, "text", 0);
    T_OK(set_limit(p.b.v, dir, BYTES, "1"));
    await_walks(p.b.v);
    T_OK(volume_flush(p.f));
    assert_int_equal(used_by(p.a.v, dir).bytes, KIB(4));
    audit(p.k);
    pair_end(&p);
}

TEST(a_create_and_an_rmdir_use_the_quota_that_the_directory_has_by_then)
{
    struct pair p = pair_begin();
    fs_ino top = make_dir(p.a.v, FS_ROOT, "d"), dir = make_dir(p.a.v, top, "e");
    (void)make_dir(p.a.v, dir, "gone");
    T_OK(set_limit(p.b.v, top, FILES, "0"));
    await_walks(p.b.v);
    (void)make_file(p.a.v, dir, "f");
    T_OK(volume_rmdir(p.a.v, dir, "gone", &root));
    assert_int_equal(used_by(p.a.v, top).files, 3);
    audit(p.k);
    pair_end(&p);
}

struct race {
    struct volume *v;
    fs_ino ino;
};

static void reap_first(void *arg)
{
    const struct race *r = arg;
    struct txn t CLEANUP(txn_finish) = {0};
    struct inode n = row_of(r->v, r->ino);
    txn_delete(&t, KEY(key_inode(n.ino)));
    txn_count_inode(&t, &n, -1);
    T_OK(volume_run(r->v, &t));
}

TEST(two_mounts_that_reclaim_one_file_take_it_off_once)
{
    SKIP_WITH_WRITEBACK("a hook ends write-back");
    struct pair p = pair_begin();
    fs_ino dir = limited_dir(p.a.v, FS_ROOT, "d", BYTES, "0");
    struct race r = {p.b.v, save_in(p.a.v, dir, "f", "text")};
    g_autoptr(GArray) inos = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    struct keeper k = {.v = p.a.v, .asked = inos};
    struct txn t CLEANUP(txn_finish) = {0};
    txn_set64(&t, KEY(key_inode(r.ino)), INODE_NLINK, 0); /* so that no keeper knows of it */
    T_OK(volume_run(p.b.v, &t));
    g_array_append_val(inos, r.ino);
    cache_drop_inode(p.a.cache, r.ino);
    fake_before_write_by(p.a.client, pthread_self(), reap_first, &r);
    reap(&k);
    audit(p.k);
    assert_int_equal(used_by(p.a.v, dir).files, 1);
    pair_end(&p);
}

static void remove_quota(void *arg)
{
    const struct race *r = arg;
    T_OK(volume_removexattr(r->v, r->ino, BYTES, &root));
    await_walks(r->v);
}

TEST(a_removed_quota_leaves_no_row_for_an_unlinked_file_that_is_still_open)
{
    struct pair p = patient_pair();
    fs_ino dir = limited_dir(p.a.v, FS_ROOT, "d", BYTES, "0");
    const struct key row = key_usage(ino_shard(dir), row_of(p.a.v, dir).quota);
    p.f = create_in(p.a.v, dir, "f", 0);
    T_OK(volume_unlink(p.a.v, dir, "f", &root));
    remove_quota(&(struct race){p.b.v, dir});
    put(p.f, "text", 0);
    T_OK(volume_fsync(p.f));
    assert_false(has_key(p.b.v, row));
    audit(p.k);
    pair_end(&p);
}

static void set_quota(void *arg)
{
    const struct race *r = arg;
    T_OK(set_limit(r->v, r->ino, BYTES, "0"));
}

TEST(a_removed_quota_leaves_no_row_if_another_is_set_during_the_walk)
{
    SKIP_WITH_WRITEBACK("a hook ends write-back");
    for (unsigned step = 2; step <= 8; step += 2) {
        struct pair p = pair_begin();
        struct race r = {p.b.v, make_tree(p.a.v)};
        let_walk(p.a.v, false);
        let_walk(p.b.v, false);
        set_quota(&r);
        run_walker(p.b.v);
        const uint32_t removed = row_of(p.a.v, r.ino).quota;
        T_OK(volume_removexattr(p.a.v, r.ino, BYTES, &root));
        fake_before_write(p.a.client, step, set_quota, &r);
        run_walker(p.a.v);
        await_walks(p.a.v);
        check_whole(&p, r.ino);
        for (unsigned shard = 0; shard < FAKE_SHARDS; shard++)
            assert_false(has_key(p.b.v, key_usage(shard, removed)));
        pair_end(&p);
    }
}

TEST(a_file_that_is_reclaimed_while_its_quota_is_removed_is_taken_off_once)
{
    SKIP_WITH_WRITEBACK("a hook ends write-back");
    struct pair p = pair_begin();
    struct race r = {p.b.v, limited_dir(p.a.v, FS_ROOT, "d", BYTES, "0")};
    fs_ino ino = save_in(p.a.v, r.ino, "f", "text");
    g_autoptr(GArray) inos = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    struct keeper k = {.v = p.a.v, .asked = inos};
    struct txn t CLEANUP(txn_finish) = {0};
    txn_set64(&t, KEY(key_inode(ino)), INODE_NLINK, 0); /* so that no keeper knows of it */
    T_OK(volume_run(p.b.v, &t));
    g_array_append_val(inos, ino);
    cache_drop_inode(p.a.cache, ino);
    fake_before_write_by(p.a.client, pthread_self(), remove_quota, &r);
    reap(&k);
    audit(p.k);
    pair_end(&p);
}

TEST(a_write_back_batch_that_is_sent_again_counts_once)
{
    enum writeback_mounts before = mounts_writeback;
    struct pair p = writeback_pair();
    T_OK(set_limit(p.b.v, p.ino, BYTES, "0"));
    (void)save_in(p.a.v, p.ino, "f", "text");
    fake_fail_answer(p.a.client, 1, -ERR_IO);
    T_OK(volume_sync(p.a.v));
    assert_int_equal(used_by(p.b.v, p.ino).files, 2);
    audit(p.k);
    pair_end(&p);
    mounts_writeback = before;
}

TEST(old_contents_that_come_back_on_a_full_disk_count_again)
{
    SKIP_WITH_WRITEBACK("a batch is never refused for space");
    struct pair p = patient_pair();
    T_OK(set_limit(p.a.v, FS_ROOT, BYTES, "0"));
    p.f = open_file(p.a.v, saved(&p.a, "old"), O_RDWR | O_TRUNC);
    p.a.v->core->space_wait_ns = 0;
    fake_full(p.k, true);
    put_many(p.f, 'n', KIB(100), 0);
    T_ERRNO(ENOSPC, volume_flush(p.f));
    assert_int_equal(used_by(p.a.v, FS_ROOT).bytes, KIB(4));
    audit(p.k);
    pair_end(&p);
}

/* --- random operations ------------------------------------------------------------------------ */

struct actor {
    struct mount *m;
    struct rng rng;
    _Atomic fs_ino *dirs;
    GHashTable *linked;
    pthread_t thread;
};

static void write_some(struct actor *a, fs_ino ino)
{
    static const int flags[] = {O_RDWR, O_RDWR | O_APPEND, O_RDWR | O_TRUNC};
    struct volume_file *f;
    if (volume_file_open(a->m->v, ino, flags[rng_below(&a->rng, 3)], &root, &f))
        return;
    (void)!volume_write(f, "text", 4, rng_below(&a->rng, KIB(200)), &root);
    volume_file_close(f);
}

/* Any of them may fail: the other mount works on the same names. */
static int act(struct actor *a)
{
    struct volume *v = a->m->v;
    fs_ino dir = a->dirs[rng_below(&a->rng, DIRS)], to = a->dirs[rng_below(&a->rng, DIRS)];
    const char name[] = {(char)('a' + rng_below(&a->rng, NAMES)), 0};
    const char new_name[] = {(char)('a' + rng_below(&a->rng, NAMES)), 0};
    struct volume_attr attr = {0};
    unsigned choice = (unsigned)rng_below(&a->rng, 100);
    if (volume_lookup(v, dir, name, &attr) && choice < 70)
        return volume_mknod(v, dir, name, &root, S_IFREG | 0644, 0, NULL, &attr);
    if (!attr.ino) {
        int rc = volume_mkdir(v, dir, name, &root, 0755, &attr);
        if (rc == 0)
            a->dirs[1 + rng_below(&a->rng, DIRS - 1)] = attr.ino;
        return rc;
    }
    if (choice < 4)
        return volume_removexattr(v, attr.ino, choice % 2 ? "user.a" : "user.b", &root);
    if (choice < 14)
        return volume_setxattr(v, attr.ino, choice % 2 ? "user.a" : "user.b", "0123456789abcd",
                               choice, 0, &root);
    if (choice < 25) {
        write_some(a, attr.ino);
        return 0;
    }
    if (choice < 30) {
        attr.size = rng_below(&a->rng, MIB(1));
        return volume_setattr(v, attr.ino, &root, VOLUME_SIZE, &attr, &attr);
    }
    if (choice < 35) {
        attr.uid = (uint32_t)rng_below(&a->rng, 3);
        return volume_setattr(v, attr.ino, &root, VOLUME_UID | (choice % 2 ? VOLUME_SIZE : 0),
                              &attr, &attr);
    }
    if (choice < 65)
        return volume_rename(v, dir, name, to, new_name, choice < 42 ? RENAME_EXCHANGE : 0, &root);
    if (choice < 68) {
        g_hash_table_add(a->linked, g_memdup2(&attr.ino, sizeof(attr.ino)));
        return S_ISDIR(attr.mode) ? 0 : volume_link(v, attr.ino, to, new_name, &root, &attr);
    }
    if (choice < 82)
        return S_ISDIR(attr.mode) ? volume_rmdir(v, dir, name, &root)
                                  : volume_unlink(v, dir, name, &root);
    const char *limit = rng_below(&a->rng, 2) ? BYTES : USER_BYTES;
    if (choice < 90)
        return set_limit(v, to, limit, choice % 2 ? "0" : "1G");
    if (choice < 99)
        return volume_removexattr(v, to, limit, &root);
    if (!volume_has_log(v)) /* a mount that loses its log stays failed */
        fake_expire(a->m->client);
    return 0;
}

static void *actor_main(void *arg)
{
    for (unsigned i = 0; i < 500; i++)
        (void)act(arg);
    return NULL;
}

TEST(usage_is_exact_and_every_file_is_counted_while_two_mounts_change_trees_and_quotas)
{
    struct pair p = pair_begin();
    struct rng rng = t_rng();
    struct actor actors[2] = {{&p.a}, {&p.b}};
    _Atomic fs_ino dirs[DIRS] = {FS_ROOT};
    for (unsigned i = 1; i < DIRS; i++)
        dirs[i] = make_dir(p.a.v, dirs[rng_below(&rng, i)], numbered(i));
    fake_shuffle(p.k, true);
    for (unsigned i = 0; i < 2; i++) {
        rng_seed(&actors[i].rng, rng_below(&rng, UINT64_MAX));
        actors[i].dirs = dirs;
        actors[i].linked = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
        T_OK(pthread_create(&actors[i].thread, NULL, actor_main, &actors[i]));
    }
    for (unsigned i = 0; i < 2; i++)
        T_OK(pthread_join(actors[i].thread, NULL));
    GHashTableIter it;
    void *ino;
    g_hash_table_iter_init(&it, actors[1].linked);
    while (g_hash_table_iter_next(&it, &ino, NULL))
        g_hash_table_add(actors[0].linked, g_memdup2(ino, sizeof(fs_ino)));
    await_walks(p.a.v);
    check_tree(p.a.v, FS_ROOT, actors[0].linked);
    audit(p.k);
    for (unsigned i = 0; i < 2; i++)
        g_hash_table_destroy(actors[i].linked);
    pair_end(&p);
}

/* --- salvage ---------------------------------------------------------------------------------- */

static void ignore(void *ctx UNUSED, const char *kind UNUSED, const char *path UNUSED,
                   const char *detail UNUSED)
{
}

enum loss { A_FILE, A_DIRECTORY, THE_TOP, A_USAGE_ROW, THE_RECORD, LOSSES };

TEST(after_a_salvage_the_usage_is_that_of_the_files_that_are_left)
{
    for (enum loss loss = 0; loss < LOSSES; loss++) {
        struct pair p = pair_begin();
        struct txn t CLEANUP(txn_finish) = {0};
        struct errmsg msg;
        char text[16];
        fs_ino top = make_tree(p.a.v), dir = find(p.a.v, top, "101");
        T_OK(set_limit(p.a.v, top, FILES, "100"));
        if (loss == A_FILE)
            T_OK(set_limit(p.a.v, top, USER_FILES, "100"));
        await_walks(p.a.v);
        const struct key lost[] = {[A_FILE] = key_inode(find(p.a.v, dir, "0")),
                                   [A_DIRECTORY] = key_inode(dir),
                                   [THE_TOP] = key_inode(top),
                                   [A_USAGE_ROW] =
                                       key_usage(ino_shard(dir), row_of(p.a.v, top).quota),
                                   [THE_RECORD] = key_quota(row_of(p.a.v, top).quota)};
        mount_end(&p.a);
        mount_end(&p.b);
        struct client *c = fake_client_create(p.k);
        txn_delete(&t, key_view(&lost[loss]));
        T_OK(txn_run(c, &t, 0, NULL));
        T_OK_MSG(salvage_volume(&(struct salvage_options){c, .report = ignore}, &msg), &msg);
        client_destroy(c);
        p.a = mount_on(p.k);
        p.b = mount_on(p.k);
        audit(p.k);
        await_walks(p.b.v);
        check_tree(p.b.v, FS_ROOT, NULL);
        assert_int_equal(used_by(p.b.v, top).files, TREE_FILES - (loss == A_FILE));
        assert_int_equal(volume_getxattr(p.b.v, top, FILES, text, sizeof(text)),
                         loss == THE_RECORD ? -ENODATA : 3);
        audit(p.k);
        pair_end(&p);
    }
}

T_MAIN()
