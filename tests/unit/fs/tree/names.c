/* SPDX-License-Identifier: Apache-2.0 */
/* Names: create, lookup, link, unlink, directories, readdir. */
#include <stdio.h>
#include "tests/unit/fs/volume_t.h"

TEST(a_new_volume_has_an_empty_root)
{
    struct pair w = pair_begin();
    struct volume_attr r = attr_of(w.a.v, FS_ROOT);
    assert_true(S_ISDIR(r.mode));
    assert_int_equal(r.nlink, 2);
    assert_int_equal(r.entries, 0);
    assert_string_equal(names_in(w.b.v, FS_ROOT), "");
    pair_end(&w);
}

TEST(a_file_made_here_is_found_there)
{
    struct pair w = pair_begin();
    fs_ino f = make_file(w.a.v, FS_ROOT, "f");
    assert_int_equal(find(w.b.v, FS_ROOT, "f"), f);
    struct volume_attr a = attr_of(w.b.v, f);
    assert_int_equal(a.mode, S_IFREG | 0644);
    assert_int_equal(a.nlink, 1);
    assert_int_equal(a.mtime_ns, a.ctime_ns);
    pair_end(&w);
}

TEST(a_create_costs_one_request_once_its_directory_is_known)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = pair_begin();
    make_file(w.a.v, FS_ROOT, "first");
    unsigned reads = fake_reads(w.a.client), writes = fake_writes(w.a.client);
    make_file(w.a.v, FS_ROOT, "second");
    assert_int_equal(fake_reads(w.a.client), reads);
    assert_int_equal(fake_writes(w.a.client), writes + 1);
    pair_end(&w);
}

static bool is_near(fs_ino file, fs_ino dir)
{
    return ino_shard(file) == ino_shard(dir);
}

TEST(files_lie_with_their_directory_until_it_has_4096_entries)
{
    struct pair w = pair_begin();
    fs_ino dir = make_dir(w.a.v, FS_ROOT, "d");
    char name[8];
    unsigned near = 0;
    for (unsigned i = 0; i < LARGE_DIRECTORY; i++) {
        g_snprintf(name, sizeof(name), "%u", i);
        assert_true(is_near(make_file(w.a.v, dir, name), dir));
    }
    for (char c = 'a'; c <= 't'; c++)
        near += is_near(make_file(c % 2 ? w.a.v : w.b.v, dir, (char[]){c, '\0'}), dir);
    /* A write-back mount uses one shard at a time, which may be the directory's. */
    if (mounts_writeback == WRITEBACK_NONE)
        assert_in_range(near, 0, 10); /* of 20 in 16 shards */
    pair_end(&w);
}

TEST(a_directory_whose_files_come_and_go_is_not_taken_for_a_large_one)
{
    struct pair w = pair_begin();
    fs_ino dir = make_dir(w.a.v, FS_ROOT, "d");
    for (unsigned i = 0; i < LARGE_DIRECTORY; i++) {
        make_file(w.a.v, dir, "new");
        if (i % 2)
            T_OK(volume_rename(w.a.v, dir, "new", FS_ROOT, "moved", 0, &root));
        else
            T_OK(volume_unlink(w.a.v, dir, "new", &root));
    }
    for (unsigned i = 0; i < 10; i++) {
        assert_true(is_near(make_file(w.a.v, dir, "new"), dir));
        T_OK(volume_unlink(w.a.v, dir, "new", &root));
    }
    pair_end(&w);
}

TEST(a_name_is_made_once)
{
    struct pair w = pair_begin();
    struct volume_attr a;
    make_file(w.a.v, FS_ROOT, "f");
    T_ERRNO(EEXIST, volume_mknod(w.b.v, FS_ROOT, "f", &root, S_IFREG | 0644, 0, NULL, &a));
    T_ERRNO(EEXIST, volume_mkdir(w.b.v, FS_ROOT, "f", &root, 0755, &a));
    pair_end(&w);
}

TEST(names_have_limits)
{
    struct pair w = pair_begin();
    struct volume_attr a;
    char name[258] = {0};
    memset(name, 'x', 255);
    make_file(w.a.v, FS_ROOT, name);
    assert_int_not_equal(find(w.b.v, FS_ROOT, name), 0);
    name[255] = 'x';
    T_ERRNO(ENAMETOOLONG, volume_mknod(w.a.v, FS_ROOT, name, &root, S_IFREG | 0644, 0, NULL, &a));
    T_ERRNO(ENAMETOOLONG, volume_lookup(w.a.v, FS_ROOT, name, &a));
    T_ERRNO(EINVAL, volume_mkdir(w.a.v, FS_ROOT, "..", &root, 0755, &a));
    pair_end(&w);
}

TEST(directories_count_their_subdirectories_and_entries)
{
    struct pair w = pair_begin();
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d");
    make_dir(w.a.v, d, "sub");
    make_file(w.b.v, d, "f");
    struct volume_attr a = attr_of(w.b.v, d);
    assert_int_equal(a.nlink, 3);
    assert_int_equal(a.entries, 2);
    assert_int_equal(a.parent, FS_ROOT);
    T_OK(volume_rmdir(w.b.v, d, "sub", &root));
    assert_int_equal(attr_of(w.a.v, d).nlink, 2);
    assert_int_equal(attr_of(w.a.v, d).entries, 1);
    pair_end(&w);
}

TEST(a_directory_with_entries_is_not_removed)
{
    struct pair w = pair_begin();
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d");
    make_file(w.b.v, d, "f");
    T_ERRNO(ENOTEMPTY, volume_rmdir(w.a.v, FS_ROOT, "d", &root));
    T_OK(volume_unlink(w.a.v, d, "f", &root));
    T_OK(volume_rmdir(w.b.v, FS_ROOT, "d", &root));
    assert_int_equal(find(w.a.v, FS_ROOT, "d"), 0);
    pair_end(&w);
}

TEST(nothing_is_made_in_a_removed_directory)
{
    struct pair w = pair_begin();
    struct volume_attr a;
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d");
    make_file(w.a.v, d, "f");
    T_OK(volume_unlink(w.b.v, d, "f", &root));
    T_OK(volume_rmdir(w.b.v, FS_ROOT, "d", &root));
    T_ERRNO(ENOENT, volume_mknod(w.a.v, d, "g", &root, S_IFREG | 0644, 0, NULL, &a));
    pair_end(&w);
}

/* By a kernel: it is open there, say, or a process is in it. */
TEST(a_removed_directory_that_is_kept_has_no_links_and_no_entries)
{
    struct pair w = pair_begin();
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d");
    struct volume_attr a = attr_of(w.a.v, d), in = {.mode = 0700};
    struct volume *mounts[] = {w.a.v, w.b.v};
    for (unsigned i = 0; i < 2; i++) {
        assert_true(volume_ref(mounts[i], (struct volume_ticket){0}, &a));
        assert_true(volume_ref(mounts[i], (struct volume_ticket){0}, &a));
    }
    T_OK(volume_rmdir(w.a.v, FS_ROOT, "d", &root));
    for (unsigned i = 0; i < 2; i++) {
        struct volume *v = mounts[i];
        volume_unref(v, d, 1);
        assert_int_equal(attr_of(v, d).nlink, 0);
        assert_int_equal(attr_of(v, d).mode, S_IFDIR | 0755);
        assert_string_equal(names_in(v, d), "");
        T_OK(volume_setattr(v, d, &root, VOLUME_MODE, &in, &a));
        assert_int_equal(attr_of(v, d).mode, S_IFDIR | 0700);
        T_ERRNO(ENOENT, volume_mkdir(v, d, "x", &root, 0755, &a));
        volume_unref(v, d, 1);
        T_ERRNO(ESTALE, volume_getattr(v, d, &a));
    }
    pair_end(&w);
}

struct race {
    struct volume *v;
    fs_ino dir;
};

static void make_in_between(void *arg)
{
    struct race *r = arg;
    make_file(r->v, r->dir, "late");
}

TEST(rmdir_and_create_are_decided_by_one_transaction)
{
    struct pair w = pair_begin();
    struct race r = {w.b.v, make_dir(w.a.v, FS_ROOT, "d")};
    fake_before_write(w.a.client, 1, make_in_between, &r);
    T_ERRNO(ENOTEMPTY, volume_rmdir(w.a.v, FS_ROOT, "d", &root));
    assert_string_equal(names_in(w.a.v, r.dir), "late");
    pair_end(&w);
}

TEST(unlink_and_rmdir_know_what_they_remove)
{
    struct pair w = pair_begin();
    make_file(w.a.v, FS_ROOT, "f");
    make_dir(w.a.v, FS_ROOT, "d");
    T_ERRNO(EISDIR, volume_unlink(w.a.v, FS_ROOT, "d", &root));
    T_ERRNO(ENOTDIR, volume_rmdir(w.a.v, FS_ROOT, "f", &root));
    T_ERRNO(ENOENT, volume_unlink(w.a.v, FS_ROOT, "none", &root));
    pair_end(&w);
}

TEST(a_second_link_keeps_the_file)
{
    struct pair w = pair_begin();
    struct volume_attr a;
    fs_ino f = make_file(w.a.v, FS_ROOT, "f");
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d");
    T_OK(volume_link(w.b.v, f, d, "g", &root, &a));
    assert_int_equal(a.nlink, 2);
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    assert_int_equal(attr_of(w.a.v, f).nlink, 1);
    assert_int_equal(find(w.b.v, d, "g"), f);
    T_ERRNO(EPERM, volume_link(w.a.v, d, FS_ROOT, "h", &root, &a));
    T_ERRNO(EEXIST, volume_link(w.a.v, f, d, "g", &root, &a));
    pair_end(&w);
}

TEST(the_sticky_bit_protects_the_files_of_others)
{
    struct pair w = pair_begin();
    struct volume_attr a = {.mode = 01777}, got;
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d");
    T_OK(volume_setattr(w.a.v, d, &root, VOLUME_MODE, &a, &got));
    T_OK(volume_mknod(w.a.v, d, "mine", &user, S_IFREG | 0644, 0, NULL, &got));
    T_ERRNO(EPERM, volume_unlink(w.b.v, d, "mine", &other));
    T_ERRNO(EPERM, volume_rename(w.b.v, d, "mine", FS_ROOT, "x", 0, &other));
    T_OK(volume_unlink(w.b.v, d, "mine", &user));
    pair_end(&w);
}

TEST(a_setgid_directory_gives_its_group)
{
    struct pair w = pair_begin();
    struct volume_attr a = {.mode = 02775, .gid = 77}, got;
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d");
    T_OK(volume_setattr(w.b.v, d, &root, VOLUME_GID | VOLUME_MODE, &a, &got));
    T_OK(volume_mknod(w.a.v, d, "f", &user, S_IFREG | 02755, 0, NULL, &got));
    assert_int_equal(got.gid, 77);
    assert_int_equal(got.mode & 07777, 0755); /* not a member: no setgid program */
    T_OK(volume_mkdir(w.a.v, d, "s", &user, 0755, &got));
    assert_int_equal(got.gid, 77);
    assert_int_equal(got.mode & 07777, 02755);
    pair_end(&w);
}

TEST(a_symlink_keeps_its_target)
{
    struct pair w = pair_begin();
    struct volume_attr a;
    char long_target[FS_SYMLINK_MAX + 2] = {0}, got[FS_SYMLINK_MAX + 1];
    memset(long_target, 'y', FS_SYMLINK_MAX);
    T_OK(volume_mknod(w.a.v, FS_ROOT, "l", &user, S_IFLNK | 0777, 0, long_target, &a));
    assert_int_equal(a.size, FS_SYMLINK_MAX);
    T_OK(volume_readlink(w.b.v, a.ino, got));
    assert_string_equal(got, long_target);
    long_target[FS_SYMLINK_MAX] = 'y';
    T_ERRNO(ENAMETOOLONG, volume_mknod(w.a.v, FS_ROOT, "m", &user, S_IFLNK, 0, long_target, &a));
    pair_end(&w);
}

TEST(paths_follow_symlinks_and_dots)
{
    struct pair w = pair_begin();
    struct volume_attr a;
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d");
    fs_ino f = make_file(w.a.v, d, "f");
    T_OK(volume_mknod(w.a.v, FS_ROOT, "abs", &root, S_IFLNK, 0, "/d/../d", &a));
    T_OK(volume_mknod(w.a.v, d, "rel", &root, S_IFLNK, 0, "../abs/f", &a));
    T_OK(volume_mknod(w.a.v, d, "loop", &root, S_IFLNK, 0, "loop", &a));
    T_OK(volume_resolve(w.b.v, NULL, "/d/rel", false, &a));
    assert_int_equal(a.ino, f);
    T_OK(volume_resolve(w.b.v, NULL, "d//./rel", true, &a));
    assert_true(S_ISLNK(a.mode));
    T_ERRNO(ELOOP, volume_resolve(w.b.v, NULL, "/d/loop", false, &a));
    T_ERRNO(ENOTDIR, volume_resolve(w.b.v, NULL, "/d/f/", false, &a));
    T_ERRNO(ENOENT, volume_resolve(w.b.v, NULL, "/d/none/x", false, &a));
    pair_end(&w);
}

TEST(a_symlink_leads_nobody_into_a_directory_that_he_may_not_search)
{
    struct pair w = pair_begin();
    struct volume_attr a;
    T_OK(volume_mkdir(w.a.v, FS_ROOT, "private", &root, 0700, &a));
    fs_ino f = make_file(w.a.v, a.ino, "f");
    T_OK(volume_mknod(w.a.v, FS_ROOT, "l", &user, S_IFLNK | 0777, 0, "/private/f", &a));
    T_OK(volume_resolve(w.b.v, &root, "/l", false, &a));
    assert_int_equal(a.ino, f);
    T_ERRNO(EACCES, volume_resolve(w.b.v, &user, "/l", false, &a));
    T_OK(volume_resolve(w.b.v, &user, "/l", true, &a));
    pair_end(&w);
}

/* --- readdir ---------------------------------------------------------------------------------- */

struct listing {
    GHashTable *seen;
    unsigned stop_after;
    uint64_t cookie;
    bool attrs;
};

static bool list_one(void *arg, const char *name, fs_ino ino, uint32_t type, uint64_t cookie,
                     const struct volume_attr *attr)
{
    struct listing *l = arg;
    assert_false(g_hash_table_contains(l->seen, name));
    assert_true(cookie > l->cookie);
    assert_int_equal(attr != NULL, l->attrs);
    if (attr) {
        assert_int_equal(attr->ino, ino);
        assert_int_equal(attr->mode & S_IFMT, type);
    }
    g_hash_table_add(l->seen, g_strdup(name));
    l->cookie = cookie;
    return --l->stop_after > 0;
}

TEST(readdir_gives_each_entry_once_from_any_cookie)
{
    struct pair w = pair_begin();
    char name[16];
    for (unsigned i = 0; i < 300; i++) {
        snprintf(name, sizeof(name), "n%u", i);
        if (i % 10)
            make_file(w.a.v, FS_ROOT, name);
        else
            make_dir(w.a.v, FS_ROOT, name);
    }
    for (unsigned attrs = 0; attrs < 2; attrs++) {
        struct listing l = {.seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL),
                            .attrs = attrs};
        for (uint64_t before = 1; l.cookie != before;) {
            before = l.cookie;
            l.stop_after = 7;
            T_OK(volume_readdir(w.b.v, FS_ROOT, l.cookie, attrs, list_one, &l));
        }
        assert_int_equal(g_hash_table_size(l.seen), 300);
        g_hash_table_destroy(l.seen);
    }
    pair_end(&w);
}

/* --- rename ----------------------------------------------------------------------------------- */

TEST(a_rename_replaces_at_once)
{
    struct pair w = pair_begin();
    fs_ino f = make_file(w.a.v, FS_ROOT, "f"), g = make_file(w.a.v, FS_ROOT, "g");
    T_OK(volume_rename(w.b.v, FS_ROOT, "f", FS_ROOT, "g", 0, &root));
    assert_string_equal(names_in(w.a.v, FS_ROOT), "g");
    assert_int_equal(find(w.a.v, FS_ROOT, "g"), f);
    assert_int_equal(attr_of(w.a.v, FS_ROOT).entries, 1);
    struct volume_attr a;
    T_EVENTUALLY(volume_getattr(w.a.v, g, &a) == -ESTALE);
    pair_end(&w);
}

TEST(a_rename_keeps_the_rules_of_types)
{
    struct pair w = pair_begin();
    make_file(w.a.v, FS_ROOT, "f");
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d"), e = make_dir(w.a.v, FS_ROOT, "e");
    make_file(w.a.v, e, "x");
    T_ERRNO(EISDIR, volume_rename(w.a.v, FS_ROOT, "f", FS_ROOT, "d", 0, &root));
    T_ERRNO(ENOTDIR, volume_rename(w.a.v, FS_ROOT, "d", FS_ROOT, "f", 0, &root));
    T_ERRNO(ENOTEMPTY, volume_rename(w.a.v, FS_ROOT, "d", FS_ROOT, "e", 0, &root));
    T_ERRNO(EEXIST, volume_rename(w.a.v, FS_ROOT, "f", FS_ROOT, "d", 1, &root));
    T_ERRNO(ENOENT, volume_rename(w.a.v, FS_ROOT, "f", FS_ROOT, "none", 2, &root));
    T_ERRNO(EINVAL, volume_rename(w.a.v, FS_ROOT, "f", FS_ROOT, "none", 8, &root));
    T_OK(volume_rename(w.a.v, FS_ROOT, "e", FS_ROOT, "d", 0, &root));
    assert_int_equal(find(w.b.v, FS_ROOT, "d"), e);
    assert_int_equal(attr_of(w.b.v, FS_ROOT).nlink, 3);
    struct volume_attr a;
    T_ERRNO(ESTALE, volume_getattr(w.b.v, d, &a));
    pair_end(&w);
}

TEST(two_names_of_one_file_rename_to_nothing)
{
    struct pair w = pair_begin();
    struct volume_attr a;
    fs_ino f = make_file(w.a.v, FS_ROOT, "f");
    T_OK(volume_link(w.a.v, f, FS_ROOT, "g", &root, &a));
    T_OK(volume_rename(w.a.v, FS_ROOT, "f", FS_ROOT, "g", 0, &root));
    assert_string_equal(names_in(w.b.v, FS_ROOT), "f g");
    pair_end(&w);
}

/* The other mount moves the file between this one's reads of the old and the new name. */
static void claim_in_between(void *arg)
{
    struct race *r = arg;
    T_OK(volume_rename(r->v, FS_ROOT, "new", r->dir, "cur", 0, &root));
}

TEST(a_file_that_two_mounts_rename_alike_is_moved_by_one_of_them)
{
    struct pair w = pair_unpromised();
    struct race r = {w.b.v, make_dir(w.a.v, FS_ROOT, "d")};
    struct volume_attr a;
    for (unsigned links = 1; links <= 2; links++) {
        fs_ino f = make_file(w.a.v, FS_ROOT, "new"); /* a knows all that it needs but the names */
        if (links == 2)
            T_OK(volume_link(w.a.v, f, FS_ROOT, "elsewhere", &root, &a));
        fake_after_read(w.a.client, claim_in_between, &r);
        T_ERRNO(ENOENT, volume_rename(w.a.v, FS_ROOT, "new", r.dir, "cur", 0, &root));
        assert_int_equal(find(w.a.v, r.dir, "cur"), f);
        T_OK(volume_unlink(w.a.v, r.dir, "cur", &root));
    }
    pair_end(&w);
}

TEST(a_whiteout_takes_the_old_name_in_the_same_moment)
{
    struct pair w = pair_begin();
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d"), f = make_file(w.a.v, FS_ROOT, "f");
    make_file(w.a.v, d, "old");
    T_OK(volume_rename(w.a.v, FS_ROOT, "f", d, "old", RENAME_WHITEOUT, &root));
    assert_int_equal(find(w.b.v, d, "old"), f);
    struct volume_attr a = attr_of(w.b.v, find(w.b.v, FS_ROOT, "f"));
    assert_int_equal(a.mode, S_IFCHR);
    assert_int_equal(a.rdev, 0);
    assert_int_equal(a.nlink, 1);
    assert_int_equal(attr_of(w.b.v, FS_ROOT).entries, 2);
    assert_int_equal(attr_of(w.b.v, d).entries, 1);
    T_ERRNO(EEXIST, volume_rename(w.a.v, d, "old", FS_ROOT, "f", RENAME_WHITEOUT | RENAME_NOREPLACE,
                                  &root));
    T_ERRNO(EINVAL,
            volume_rename(w.a.v, d, "old", FS_ROOT, "f", RENAME_WHITEOUT | RENAME_EXCHANGE, &root));
    pair_end(&w);
}

TEST(an_exchange_swaps_a_file_and_a_directory)
{
    struct pair w = pair_begin();
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d"), sub = make_dir(w.a.v, d, "sub");
    fs_ino f = make_file(w.a.v, FS_ROOT, "f");
    T_OK(volume_rename(w.b.v, FS_ROOT, "f", d, "sub", 2, &root));
    assert_int_equal(find(w.a.v, FS_ROOT, "f"), sub);
    assert_int_equal(find(w.a.v, d, "sub"), f);
    assert_int_equal(attr_of(w.a.v, d).nlink, 2);
    assert_int_equal(attr_of(w.a.v, FS_ROOT).nlink, 4);
    assert_int_equal(attr_of(w.a.v, sub).parent, FS_ROOT);
    pair_end(&w);
}

TEST(a_directory_does_not_move_into_itself)
{
    struct pair w = pair_begin();
    fs_ino d = make_dir(w.a.v, FS_ROOT, "d"), e = make_dir(w.a.v, d, "e");
    T_ERRNO(EINVAL, volume_rename(w.b.v, FS_ROOT, "d", e, "x", 0, &root));
    T_ERRNO(EINVAL, volume_rename(w.b.v, FS_ROOT, "d", d, "x", 0, &root));
    T_ERRNO(ENOTEMPTY, volume_rename(w.b.v, d, "e", FS_ROOT, "d", 0, &root));
    T_ERRNO(EINVAL, volume_rename(w.b.v, d, "e", FS_ROOT, "d", 2, &root));
    pair_end(&w);
}

TEST(no_directory_moves_into_a_removed_one)
{
    struct pair w = pair_begin();
    fs_ino from = make_dir(w.a.v, FS_ROOT, "from"), to = make_dir(w.a.v, FS_ROOT, "to");
    make_dir(w.a.v, from, "d");
    assert_int_equal(find(w.b.v, FS_ROOT, "to"), to); /* b has seen it */
    T_OK(volume_rmdir(w.a.v, FS_ROOT, "to", &root));
    T_ERRNO(ENOENT, volume_rename(w.b.v, from, "d", to, "d", 0, &root));
    pair_end(&w);
}

static void move_other_way(void *arg)
{
    struct race *r = arg; /* mv b/d a/c, while mv a b/d/e is under way */
    fs_ino b = find(r->v, FS_ROOT, "b"), c = find(r->v, find(r->v, FS_ROOT, "a"), "c");
    T_OK(volume_rename(r->v, b, "d", c, "d", 0, &root));
}

TEST(two_moves_never_make_a_loop)
{
    struct pair w = pair_begin();
    fs_ino a = make_dir(w.a.v, FS_ROOT, "a"), b = make_dir(w.a.v, FS_ROOT, "b");
    make_dir(w.a.v, a, "c");
    fs_ino e = make_dir(w.a.v, make_dir(w.a.v, b, "d"), "e");
    struct race r = {.v = w.b.v};
    fake_before_write(w.a.client, 1, move_other_way, &r);
    T_ERRNO(EINVAL, volume_rename(w.a.v, FS_ROOT, "a", e, "a", 0, &root));
    assert_string_equal(names_in(w.a.v, FS_ROOT), "a b");
    pair_end(&w);
}

TEST(answers_from_the_cache_keep_the_leases_of_their_groups)
{
    struct pair w = pair_begin();
    const fs_ino dir = make_dir(w.a.v, FS_ROOT, "d");
    const unsigned of_root = 1U << ino_shard(FS_ROOT), of_dir = 1U << ino_shard(dir);
    (void)find(w.b.v, FS_ROOT, "d");
    (void)fake_take_kept_leases(w.b.client);
    (void)find(w.b.v, FS_ROOT, "d");
    assert_int_equal(fake_take_kept_leases(w.b.client), of_root | of_dir);
    (void)find(w.b.v, FS_ROOT, "missing");
    assert_int_equal(fake_take_kept_leases(w.b.client), of_root);
    (void)attr_of(w.b.v, dir);
    assert_int_equal(fake_take_kept_leases(w.b.client), of_dir);
    pair_end(&w);
}

T_MAIN(T(a_new_volume_has_an_empty_root), T(a_file_made_here_is_found_there),
       T(a_create_costs_one_request_once_its_directory_is_known),
       T(files_lie_with_their_directory_until_it_has_4096_entries),
       T(a_directory_whose_files_come_and_go_is_not_taken_for_a_large_one), T(a_name_is_made_once),
       T(names_have_limits), T(directories_count_their_subdirectories_and_entries),
       T(a_directory_with_entries_is_not_removed), T(nothing_is_made_in_a_removed_directory),
       T(a_removed_directory_that_is_kept_has_no_links_and_no_entries),
       T(rmdir_and_create_are_decided_by_one_transaction),
       T(unlink_and_rmdir_know_what_they_remove), T(a_second_link_keeps_the_file),
       T(the_sticky_bit_protects_the_files_of_others), T(a_setgid_directory_gives_its_group),
       T(a_symlink_keeps_its_target), T(paths_follow_symlinks_and_dots),
       T(a_symlink_leads_nobody_into_a_directory_that_he_may_not_search),
       T(readdir_gives_each_entry_once_from_any_cookie), T(a_rename_replaces_at_once),
       T(a_rename_keeps_the_rules_of_types), T(two_names_of_one_file_rename_to_nothing),
       T(a_file_that_two_mounts_rename_alike_is_moved_by_one_of_them),
       T(a_whiteout_takes_the_old_name_in_the_same_moment),
       T(an_exchange_swaps_a_file_and_a_directory), T(a_directory_does_not_move_into_itself),
       T(no_directory_moves_into_a_removed_one), T(two_moves_never_make_a_loop),
       T(answers_from_the_cache_keep_the_leases_of_their_groups))
