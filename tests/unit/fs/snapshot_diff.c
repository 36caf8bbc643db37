/* SPDX-License-Identifier: Apache-2.0 */
/* The paths that differ between two snapshots. */
#include "fs/snapshot_diff.h"

#include <stdio.h>
#include "cluster/base/proto/snapshot.h"
#include "tests/unit/fs/volume_t.h"

static uint64_t take(struct volume *v)
{
    g_autofree char *name = g_uuid_string_random();
    struct snapshot_info s;
    T_OK(volume_take_snapshot(v, name, SNAPSHOT_MANUAL, &s));
    return s.number;
}

static int add_path(void *out, enum diff_kind kind, const char *path)
{
    g_string_append_printf(out, "%s%c%s", ((GString *)out)->len ? " " : "", (char)kind, path);
    return 0;
}

static void assert_diff(struct volume *v, fs_ino dir, uint64_t from, uint64_t to,
                        const struct volume_caller *who, const char *expected)
{
    g_autoptr(GString) out = g_string_new(NULL);
    T_OK(snapshot_diff(v, dir, from, to, who, add_path, out));
    assert_string_equal(out->str, expected);
}

static void set_mode(struct volume *v, fs_ino ino, uint32_t mode)
{
    struct volume_attr a = {.mode = mode};
    T_OK(volume_setattr(v, ino, &root, VOLUME_MODE, &a, &a));
}

TEST(it_lists_new_removed_and_changed_paths_in_either_direction)
{
    struct pair p = pair_begin();
    struct volume *v = p.a.v;
    fs_ino dir = make_dir(v, FS_ROOT, "d"), deep = make_dir(v, dir, "deep");
    fs_ino changed = make_file(v, deep, "changed");
    (void)make_file(v, deep, "same");
    (void)make_file(v, dir, "gone");
    uint64_t first = take(v);
    resize(v, changed, 1);
    T_OK(volume_unlink(v, dir, "gone", &root));
    (void)make_file(v, make_dir(v, dir, "new"), "f");
    uint64_t second = take(v);
    (void)make_file(v, dir, "later");
    assert_diff(p.b.v, dir, first, second, &root, "Mdeep/changed -gone +new/ +new/f");
    assert_diff(p.b.v, dir, second, first, &root, "Mdeep/changed +gone -new/ -new/f");
    assert_diff(p.b.v, deep, first, second, &root, "Mchanged");
    assert_diff(p.b.v, dir, first, first, &root, "");
    pair_end(&p);
}

TEST(a_file_that_changed_shows_under_each_of_its_links)
{
    struct pair p = pair_begin();
    struct volume_attr a;
    fs_ino ino = make_file(p.a.v, FS_ROOT, "f");
    T_OK(volume_link(p.a.v, ino, make_dir(p.a.v, FS_ROOT, "d"), "link", &root, &a));
    uint64_t first = take(p.a.v);
    set_mode(p.a.v, ino, 0600);
    assert_diff(p.a.v, FS_ROOT, first, take(p.a.v), &root, "Md/link Mf");
    pair_end(&p);
}

TEST(names_that_lead_to_other_inodes_are_compared_by_path)
{
    struct pair p = pair_begin();
    struct volume *v = p.a.v;
    (void)make_file(v, make_dir(v, FS_ROOT, "a"), "f");
    (void)make_file(v, make_dir(v, FS_ROOT, "b"), "f");
    (void)make_file(v, make_dir(v, FS_ROOT, "dir"), "f");
    (void)make_file(v, FS_ROOT, "file");
    uint64_t first = take(v);
    T_OK(volume_rename(v, FS_ROOT, "a", FS_ROOT, "b", RENAME_EXCHANGE, &root));
    T_OK(volume_rename(v, FS_ROOT, "dir", FS_ROOT, "file", RENAME_EXCHANGE, &root));
    assert_diff(v, FS_ROOT, first, take(v), &root,
                "Ma/f Mb/f -dir/ -dir/f +dir -file +file/ +file/f");
    pair_end(&p);
}

TEST(a_directory_changes_with_its_permissions_and_not_with_its_entries)
{
    struct pair p = pair_begin();
    fs_ino busy = make_dir(p.a.v, FS_ROOT, "busy"), closed = make_dir(p.a.v, FS_ROOT, "closed");
    uint64_t first = take(p.a.v);
    (void)make_file(p.a.v, busy, "temporary");
    T_OK(volume_unlink(p.a.v, busy, "temporary", &root));
    set_mode(p.a.v, closed, 0700);
    uint64_t second = take(p.a.v);
    assert_diff(p.a.v, FS_ROOT, first, second, &root, "Mclosed/");
    assert_diff(p.a.v, closed, first, second, &root, "M./");
    pair_end(&p);
}

TEST(it_shows_no_name_of_a_directory_that_is_unreadable_in_either_snapshot)
{
    struct pair p = pair_begin();
    fs_ino opened = make_dir(p.a.v, FS_ROOT, "opened"), closed = make_dir(p.a.v, FS_ROOT, "closed");
    set_mode(p.a.v, opened, 0711);
    uint64_t first = take(p.a.v);
    set_mode(p.a.v, opened, 0755);
    set_mode(p.a.v, closed, 0744);
    (void)make_file(p.a.v, opened, "f");
    (void)make_file(p.a.v, closed, "f");
    assert_diff(p.a.v, FS_ROOT, first, take(p.a.v), &user, "Mclosed/ ?closed/ Mopened/ ?opened/");
    pair_end(&p);
}

TEST(a_snapshot_without_the_directory_counts_as_empty)
{
    struct pair p = pair_begin();
    uint64_t first = take(p.a.v);
    fs_ino dir = make_dir(p.a.v, FS_ROOT, "d");
    (void)make_file(p.a.v, dir, "f");
    assert_diff(p.a.v, dir, first, take(p.a.v), &root, "+f");
    pair_end(&p);
}

TEST(a_removed_snapshot_is_stale_and_not_empty)
{
    struct pair p = pair_begin();
    struct snapshot_info s;
    g_autoptr(GString) out = g_string_new(NULL);
    (void)make_file(p.a.v, FS_ROOT, "f");
    T_OK(volume_take_snapshot(p.a.v, "s", SNAPSHOT_MANUAL, &s));
    uint64_t second = take(p.a.v);
    T_OK(volume_remove_snapshot(p.a.v, "s"));
    T_ERRNO(ESTALE, snapshot_diff(p.b.v, FS_ROOT, s.number, second, &root, add_path, out));
    assert_string_equal(out->str, "");
    pair_end(&p);
}

TEST(unchanged_files_cost_no_requests)
{
    enum { FILES = 1000 };
    struct pair p = pair_begin();
    fs_ino dir = make_dir(p.a.v, FS_ROOT, "d");
    for (unsigned i = 0; i < FILES; i++) {
        g_autofree char *name = g_strdup_printf("%u", i);
        (void)make_file(p.a.v, dir, name);
    }
    uint64_t first = take(p.a.v), second = take(p.a.v);
    unsigned before = fake_reads(p.b.client);
    assert_diff(p.b.v, dir, first, second, &root, "");
    assert_in_range(fake_reads(p.b.client) - before, 1, FILES / 100);
    pair_end(&p);
}

TEST(it_finds_more_changed_inodes_than_one_reply_lists)
{
    enum { FILES = SCAN_ENTRIES_MAX };
    struct pair p = pair_begin();
    fs_ino dir = make_dir(p.a.v, FS_ROOT, "d"), files[FILES];
    g_autoptr(GString) expected = g_string_new(NULL);
    for (unsigned i = 0; i < FILES; i++) {
        g_autofree char *name = g_strdup_printf("%05u", i);
        files[i] = make_file(p.a.v, dir, name);
        T_OK(add_path(expected, DIFF_MODIFIED, name));
    }
    uint64_t first = take(p.a.v);
    set_mode(p.a.v, dir, attr_of(p.a.v, dir).mode); /* one more row in their shard */
    for (unsigned i = 0; i < FILES; i++)
        set_mode(p.a.v, files[i], 0600);
    assert_diff(p.a.v, dir, first, take(p.a.v), &root, expected->str);
    pair_end(&p);
}

T_MAIN()
