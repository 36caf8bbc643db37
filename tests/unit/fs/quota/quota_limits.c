/* SPDX-License-Identifier: Apache-2.0 */
/* Quotas as users see them: limits, EDQUOT, borders, df and the list. */
#include <linux/falloc.h>
#include <stdio.h>
#include <sys/xattr.h>
#include "tests/unit/fs/quota/quota_t.h"

static const char zeros[KIB(64)];

static const char *limit_text(struct volume *v, fs_ino dir, const char *name)
{
    static char text[32];
    int64_t n = volume_getxattr(v, dir, name, text, sizeof(text) - 1);
    text[MAX(n, 0)] = '\0';
    return n == -ENODATA ? "none" : text;
}

/* Writes `step` bytes at a time until that is refused. Returns how many were written. */
static uint64_t fill(struct volume_file *f, size_t step)
{
    uint64_t done = 0;
    int64_t n;
    while ((n = volume_write(f, zeros, step, done, &user)) > 0 && done < MIB(512))
        done += (uint64_t)n;
    assert_int_equal(n, -EDQUOT);
    return done;
}

static unsigned fill_with_files(struct volume *v, fs_ino dir)
{
    unsigned made = 0;
    int rc;
    while ((rc = try_mknod(v, dir, numbered(made))) == 0 && made < 5000)
        made++;
    assert_int_equal(rc, -EDQUOT);
    return made;
}

static int try_resize(struct volume *v, fs_ino ino, uint64_t size)
{
    struct volume_attr a = {.size = size};
    return volume_setattr(v, ino, &user, VOLUME_SIZE, &a, &a);
}

static int move(struct volume *v, fs_ino from, const char *name, fs_ino to)
{
    return volume_rename(v, from, name, to, name, 0, &root);
}

static int try_link(struct volume *v, fs_ino ino, fs_ino dir, const char *name)
{
    struct volume_attr a;
    return volume_link(v, ino, dir, name, &root, &a);
}

/* --- the attributes --------------------------------------------------------------------------- */

TEST(a_limit_is_set_read_changed_and_removed_and_never_listed)
{
    struct pair p = pair_begin();
    fs_ino dir = limited_dir(p.a.v, FS_ROOT, "d", BYTES, "50G");
    assert_string_equal(limit_text(p.b.v, dir, BYTES), "53687091200");
    assert_string_equal(limit_text(p.b.v, dir, FILES), "none");
    assert_string_equal(limit_text(p.b.v, make_dir(p.a.v, dir, "below"), BYTES), "none");
    assert_int_equal(volume_listxattr(p.b.v, dir, NULL, 0), 0);
    T_OK(set_limit(p.b.v, dir, FILES, "7\n"));
    T_OK(set_limit(p.b.v, dir, BYTES, "0"));
    assert_string_equal(limit_text(p.a.v, dir, BYTES), "0");
    T_OK(volume_removexattr(p.a.v, dir, BYTES, &root));
    assert_string_equal(limit_text(p.b.v, dir, FILES), "7");
    T_OK(volume_removexattr(p.a.v, dir, FILES, &root));
    T_ERRNO(ENODATA, volume_removexattr(p.a.v, dir, FILES, &root));
    await_walks(p.a.v);
    assert_int_equal(row_of(p.b.v, find(p.b.v, dir, "below")).quota, 0);
    assert_int_equal(fake_count_keys(p.k, 'Q'), 0);
    pair_end(&p);
}

TEST(a_limit_on_bytes_may_have_a_decimal_or_binary_unit)
{
    struct pair p = pair_begin();
    fs_ino dir = limited_dir(p.a.v, FS_ROOT, "d", BYTES, "10GB");
    assert_string_equal(limit_text(p.a.v, dir, BYTES), "10000000000");
    T_OK(set_limit(p.a.v, dir, BYTES, "10Gi"));
    assert_string_equal(limit_text(p.a.v, dir, BYTES), "10737418240");
    pair_end(&p);
}

TEST(a_bad_limit_is_refused_and_changes_nothing)
{
    static const char *const bad[] = {"",   "-1",  "1.5G", "G",    "5 G",
                                      "5X", "5GG", " 5",   "0x10", "\n"};
    struct pair p = pair_begin();
    fs_ino dir = limited_dir(p.a.v, FS_ROOT, "d", BYTES, "1k");
    for (unsigned i = 0; i < ARRAY_LEN(bad); i++)
        T_ERRNO(EINVAL, set_limit(p.a.v, dir, BYTES, bad[i]));
    T_ERRNO(EINVAL, set_limit(p.a.v, dir, FILES, "5K"));
    T_ERRNO(ERANGE, set_limit(p.a.v, dir, BYTES, "18446744073709551617"));
    T_ERRNO(ERANGE, set_limit(p.a.v, dir, BYTES, "16385P"));
    T_ERRNO(EPERM, volume_setxattr(p.a.v, dir, BYTES, "5", 1, 0, &user));
    T_ERRNO(EPERM, volume_removexattr(p.a.v, dir, BYTES, &user));
    T_ERRNO(EEXIST, volume_setxattr(p.a.v, dir, BYTES, "5", 1, XATTR_CREATE, &root));
    T_ERRNO(ENODATA, volume_setxattr(p.a.v, dir, FILES, "5", 1, XATTR_REPLACE, &root));
    T_ERRNO(EOPNOTSUPP, set_limit(p.a.v, dir, "raftfs.quota.other", "5"));
    T_ERRNO(ENOTDIR, set_limit(p.a.v, make_file(p.a.v, FS_ROOT, "f"), BYTES, "5"));
    assert_string_equal(limit_text(p.b.v, dir, BYTES), "1024");
    assert_string_equal(limit_text(p.b.v, dir, FILES), "none");
    pair_end(&p);
}

TEST(removing_the_directory_ends_its_quota)
{
    struct pair p = pair_begin();
    uint32_t quota = row_of(p.a.v, limited_dir(p.a.v, FS_ROOT, "d", FILES, "9")).quota;
    T_OK(volume_rmdir(p.b.v, FS_ROOT, "d", &root));
    await_walks(p.b.v);
    assert_false(has_key(p.a.v, key_quota(quota)));
    assert_int_equal(fake_count_keys(p.k, 'Q'), 0);
    pair_end(&p);
}

/* --- EDQUOT ----------------------------------------------------------------------------------- */

TEST(one_mount_writes_or_appends_exactly_up_to_the_limit_and_close_succeeds)
{
    struct pair p = pair_begin();
    for (unsigned i = 0; i < 2; i++) {
        fs_ino dir = limited_dir(p.a.v, FS_ROOT, numbered(i), BYTES, "6M");
        struct volume_file *f = create_in(p.a.v, dir, "f", i ? O_APPEND : 0);
        assert_int_equal(fill(f, KIB(6)), MIB(6));
        T_OK(volume_fsync(f));
        assert_int_equal(attr_of(p.b.v, volume_file_ino(f)).size, MIB(6));
        volume_file_close(f);
    }
    audit(p.k);
    pair_end(&p);
}

TEST(a_full_quota_still_allows_overwriting_and_shrinking_but_no_growth_of_any_kind)
{
    struct pair p = pair_begin();
    fs_ino dir = limited_dir(p.a.v, FS_ROOT, "d", BYTES, "64K");
    struct volume_file *f = create_in(p.a.v, dir, "f", 0);
    fs_ino ino = volume_file_ino(f);
    T_OK(try_resize(p.a.v, ino, KIB(64) - 1));
    put(f, "ab", KIB(64) - 2);
    T_ERRNO(EDQUOT, try_resize(p.a.v, ino, KIB(64) + 1));
    T_ERRNO(EDQUOT, volume_fallocate(f, 0, 0, KIB(65), &user));
    T_OK(volume_fallocate(f, FALLOC_FL_KEEP_SIZE, 0, KIB(65), &user));
    T_ERRNO(EDQUOT, try_resize(p.b.v, make_file(p.b.v, dir, "empty"), 1));
    T_OK(try_resize(p.a.v, ino, KIB(60)));
    T_OK(volume_sync(p.a.v));
    T_OK(try_resize(p.b.v, find(p.b.v, dir, "empty"), 1));
    volume_file_close(f);
    pair_end(&p);
}

TEST(one_mount_creates_exactly_up_to_the_limit_and_the_directory_is_one_of_the_files)
{
    struct pair p = pair_begin();
    fs_ino dir = limited_dir(p.a.v, FS_ROOT, "d", FILES, "600");
    struct volume_file *f;
    struct volume_attr a;
    assert_int_equal(fill_with_files(p.a.v, dir), 599);
    T_ERRNO(EDQUOT, volume_mkdir(p.a.v, dir, "x", &root, 0755, &a));
    T_ERRNO(EDQUOT, volume_tmpfile(p.a.v, dir, &root, 0644, O_RDWR, &f, &a));
    T_ERRNO(EDQUOT, volume_rename(p.a.v, dir, "0", dir, "x", RENAME_WHITEOUT, &root));
    T_ERRNO(EEXIST, volume_mkdir(p.a.v, dir, "0", &root, 0755, &a));
    T_OK(try_link(p.a.v, find(p.a.v, dir, "0"), dir, "link"));
    T_OK(volume_rename(p.a.v, dir, "1", dir, "x", 0, &root));
    T_OK(set_limit(p.b.v, dir, FILES, "601"));
    T_OK(try_mknod(p.a.v, dir, "more"));
    audit(p.k);
    pair_end(&p);
}

TEST(removing_or_rewriting_a_file_frees_its_quota_for_the_very_next_write)
{
    struct pair p = pair_begin();
    fs_ino dir = limited_dir(p.a.v, FS_ROOT, "d", BYTES, "4K");
    (void)save_in(p.a.v, dir, "first", "1");
    T_OK(volume_unlink(p.a.v, dir, "first", &root));
    struct volume_file *f = open_file(p.a.v, save_in(p.a.v, dir, "second", "2"), O_RDWR | O_TRUNC);
    assert_int_equal(used_by(p.a.v, dir).bytes, 0);
    put(f, "3", 0);
    volume_file_close(f);
    audit(p.k);
    pair_end(&p);
}

static void assert_is_old(struct volume *v, fs_ino ino, uint64_t size)
{
    struct volume_file *f = open_file(v, ino, O_RDONLY);
    char start[3];
    assert_int_equal(attr_of(v, ino).size, size);
    assert_int_equal(volume_read(f, start, sizeof(start), 0), sizeof(start));
    assert_memory_equal(start, "old", sizeof(start));
    volume_file_close(f);
}

/* The new contents are all buffered, or partly stored; the old ones are shorter or longer than those. */
TEST(a_rewritten_file_gets_its_old_contents_back_if_a_write_exceeds_the_quota)
{
    struct pair p = pair_begin();
    for (unsigned i = 0; i < 4; i++) {
        fs_ino dir = limited_dir(p.a.v, FS_ROOT, numbered(i), BYTES, "1M");
        fs_ino ino = save_in(p.a.v, dir, "f", "old");
        uint64_t size = i & 1 ? KIB(512) : KIB(4);
        resize(p.a.v, ino, size);
        struct volume_file *f = open_file(p.a.v, ino, O_RDWR | O_TRUNC);
        put(f, "new", KIB(256));
        if (i & 2)
            T_OK(data_sync_all(p.a.v));
        assert_int_equal(volume_write(f, "x", 1, MIB(1), &user), -EDQUOT);
        assert_int_equal(volume_write(f, "x", 1, 0, &user), -EDQUOT);
        T_OK(volume_flush(f));
        volume_file_close(f);
        assert_is_old(p.b.v, ino, size);
        assert_int_equal(used_by(p.b.v, dir).bytes, size);
        f = open_file(p.a.v, ino, O_RDWR | O_TRUNC);
        put(f, "fits", MIB(1) - 4);
        volume_file_close(f);
    }
    audit(p.k);
    pair_end(&p);
}

TEST(old_contents_do_not_come_back_if_other_files_have_taken_their_quota)
{
    struct pair p = pair_begin();
    fs_ino dir = limited_dir(p.a.v, FS_ROOT, "d", BYTES, "4K");
    struct volume_file *f = open_file(p.a.v, save_in(p.a.v, dir, "f", "old"), O_RDWR | O_TRUNC);
    (void)save_in(p.a.v, dir, "other", "1");
    assert_int_equal(volume_write(f, "x", 1, 0, &user), -EDQUOT);
    volume_file_close(f);
    assert_int_equal(used_by(p.a.v, dir).bytes, KIB(4));
    audit(p.k);
    pair_end(&p);
}

TEST(a_directory_with_its_own_quota_does_not_count_for_the_one_above)
{
    struct pair p = pair_begin();
    fs_ino outer = limited_dir(p.a.v, FS_ROOT, "d", FILES, "2"),
           inner = make_dir(p.a.v, outer, "e");
    T_ERRNO(EDQUOT, try_mknod(p.b.v, inner, "f"));
    T_OK(set_limit(p.a.v, inner, FILES, "0"));
    (void)save_in(p.b.v, inner, "f", "text");
    assert_int_equal(used_by(p.b.v, outer).files, 1);
    assert_int_equal(used_by(p.b.v, inner).files, 2);
    T_OK(volume_removexattr(p.a.v, inner, FILES, &root));
    await_walks(p.a.v);
    assert_int_equal(used_by(p.a.v, outer).files, 3);
    assert_int_equal(used_by(p.a.v, outer).bytes, KIB(4));
    pair_end(&p);
}

struct writer {
    struct mount m;
    fs_ino dir;
    pthread_t thread;
};

/* A byte into each 64 KiB, so that little is stored. */
static void *write_until_refused(void *arg)
{
    struct writer *w = arg;
    g_autofree char *name = g_strdup_printf("%p", arg);
    struct volume_file *f = create_in(w->m.v, w->dir, name, 0);
    for (uint64_t off = 0; off < MIB(256) && volume_write(f, "", 1, off, &user) == 1;)
        off += FS_BLOCK;
    volume_file_close(f);
    return NULL;
}

TEST(four_writers_on_four_mounts_pass_the_limit_by_three_shares_at_most)
{
    struct pair p = pair_begin();
    struct writer w[4];
    fs_ino dir = limited_dir(p.a.v, FS_ROOT, "d", BYTES, "100M");
    for (unsigned i = 0; i < ARRAY_LEN(w); i++)
        w[i] = (struct writer){mount_on(p.k), dir};
    for (unsigned i = 0; i < ARRAY_LEN(w); i++)
        T_OK(pthread_create(&w[i].thread, NULL, write_until_refused, &w[i]));
    for (unsigned i = 0; i < ARRAY_LEN(w); i++)
        T_OK(pthread_join(w[i].thread, NULL));
    for (unsigned i = 0; i < ARRAY_LEN(w); i++)
        mount_end(&w[i].m);
    assert_in_range(used_by(p.a.v, dir).bytes, MIB(99), MIB(100) + 3 * MIB(32));
    audit(p.k);
    pair_end(&p);
}

TEST(a_group_that_does_not_answer_counts_with_its_last_usage)
{
    SKIP_WITH_WRITEBACK("it takes seconds, and silencing a group ends write-back");
    struct pair p = pair_begin();
    fs_ino far = 0;
    T_OK(set_limit(p.a.v, FS_ROOT, BYTES, "8K"));
    for (unsigned i = 0; ino_shard(far) < FAKE_SHARDS / 2; i++)
        far = make_dir(p.a.v, FS_ROOT, numbered(i));
    (void)save_in(p.a.v, far, "f", "1");
    assert_int_equal(used_by(p.a.v, FS_ROOT).bytes, KIB(4));
    struct volume_file *f = create_file(p.a.v, "near", O_RDWR);
    account_invalidate(p.a.v, row_of(p.a.v, FS_ROOT).quota);
    fake_silence(p.k, true);
    assert_int_equal(fill(f, KIB(4)), KIB(4));
    fake_silence(p.k, false);
    volume_file_close(f);
    pair_end(&p);
}

/* --- costs ------------------------------------------------------------------------------------ */

TEST(a_tree_without_a_quota_has_no_usage_rows_and_starts_no_thread)
{
    struct pair p = pair_begin();
    (void)save_in(p.a.v, make_dir(p.a.v, FS_ROOT, "d"), "f", "text");
    assert_int_equal(fake_count_keys(p.k, 'Q'), 0);
    assert_false(p.a.v->quota->refresher.thread.started || p.a.v->quota->walker.thread.started);
    pair_end(&p);
}

TEST(with_write_back_creates_under_a_quota_are_logged_and_merged_into_one_batch)
{
    enum writeback_mounts before = mounts_writeback;
    struct pair p = writeback_pair();
    p.a.v->quota->valid_ns = AN_HOUR;
    T_OK(set_limit(p.b.v, p.ino, BYTES, "1G"));
    T_OK(set_limit(p.b.v, p.ino, FILES, "100000"));
    (void)save_in(p.a.v, p.ino, "first", "text");
    T_OK(volume_sync(p.a.v));
    struct writeback_stats was = stats_of(&p.a);
    unsigned requests = fake_reads(p.a.client) + fake_writes(p.a.client);
    for (unsigned i = 0; i < 100; i++)
        (void)save_in(p.a.v, p.ino, numbered(i), "text");
    assert_int_equal(fake_reads(p.a.client) + fake_writes(p.a.client), requests);
    T_OK(volume_sync(p.a.v));
    assert_int_equal(stats_of(&p.a).logged, was.logged + 200);
    assert_int_equal(stats_of(&p.a).batches, was.batches + 1);
    assert_int_equal(used_by(p.b.v, p.ino).bytes, 101 * KIB(4));
    pair_end(&p);
    mounts_writeback = before;
}

TEST(with_write_back_a_limit_that_is_lowered_fails_no_batch)
{
    enum writeback_mounts before = mounts_writeback;
    struct pair p = writeback_pair();
    T_OK(set_limit(p.b.v, p.ino, FILES, "3"));
    assert_int_equal(fill_with_files(p.a.v, p.ino), 2);
    T_OK(set_limit(p.b.v, p.ino, FILES, "100"));
    for (unsigned i = 10; i < 20; i++)
        T_OK(try_mknod(p.a.v, p.ino, numbered(i)));
    T_OK(set_limit(p.b.v, p.ino, FILES, "1"));
    T_OK(volume_sync(p.a.v));
    assert_int_equal(used_by(p.b.v, p.ino).files, 13);
    pair_end(&p);
    mounts_writeback = before;
}

/* --- borders ---------------------------------------------------------------------------------- */

/* Or mv(1) of a tree, which tries to rename each entry, would split it when the target is full. */
TEST(nothing_is_renamed_or_linked_across_a_border)
{
    struct pair p = pair_begin();
    fs_ino x = limited_dir(p.a.v, FS_ROOT, "x", BYTES, "0"), file = make_file(p.a.v, x, "f");
    fs_ino y = limited_dir(p.a.v, FS_ROOT, "y", BYTES, "0"), dir = make_dir(p.a.v, x, "d");
    (void)make_file(p.a.v, FS_ROOT, "outside");
    T_ERRNO(EXDEV, move(p.b.v, x, "f", FS_ROOT));
    T_ERRNO(EXDEV, move(p.b.v, x, "f", y));
    T_ERRNO(EXDEV, move(p.b.v, FS_ROOT, "outside", dir));
    T_ERRNO(EXDEV, volume_rename(p.b.v, x, "f", FS_ROOT, "outside", RENAME_EXCHANGE, &root));
    T_ERRNO(EXDEV, try_link(p.b.v, file, FS_ROOT, "f"));
    T_OK(try_link(p.b.v, file, x, "g"));
    T_ERRNO(EXDEV, move(p.b.v, x, "f", FS_ROOT));
    T_ERRNO(EXDEV, move(p.b.v, x, "d", FS_ROOT));
    T_OK(set_limit(p.a.v, dir, FILES, "5"));
    T_ERRNO(EXDEV, move(p.b.v, x, "d", FS_ROOT));
    audit(p.k);
    pair_end(&p);
}

TEST(a_directory_keeps_its_own_quota_when_it_is_renamed)
{
    struct pair p = pair_begin();
    fs_ino x = limited_dir(p.a.v, FS_ROOT, "x", BYTES, "0");
    fs_ino dir = limited_dir(p.a.v, x, "d", FILES, "5");
    T_OK(move(p.b.v, x, "d", make_dir(p.b.v, x, "below")));
    assert_string_equal(limit_text(p.a.v, dir, FILES), "5");
    audit(p.k);
    pair_end(&p);
}

TEST(an_unnamed_file_counts_where_it_gets_its_name)
{
    struct pair p = pair_begin();
    fs_ino x = limited_dir(p.a.v, FS_ROOT, "x", BYTES, "0");
    struct volume_attr a;
    T_OK(volume_tmpfile(p.a.v, FS_ROOT, &root, 0644, O_RDWR, &p.f, &a));
    put(p.f, "1", 0);
    T_OK(try_link(p.a.v, a.ino, x, "f"));
    assert_int_equal(used_by(p.a.v, x).bytes, KIB(4));
    pair_end(&p);
}

TEST(a_file_with_older_links_on_both_sides_counts_once_and_can_be_renamed_on_each)
{
    struct pair p = pair_begin();
    fs_ino x = make_dir(p.a.v, FS_ROOT, "x"), file = save_in(p.a.v, x, "f", "1");
    T_OK(try_link(p.a.v, file, FS_ROOT, "f"));
    T_OK(set_limit(p.a.v, x, BYTES, "0"));
    await_walks(p.a.v);
    T_OK(volume_rename(p.b.v, x, "f", x, "g", 0, &root));
    T_OK(volume_rename(p.b.v, FS_ROOT, "f", FS_ROOT, "g", 0, &root));
    assert_int_equal(used_by(p.b.v, x).bytes, KIB(4));
    pair_end(&p);
}

/* --- reports ---------------------------------------------------------------------------------- */

TEST(df_shows_the_quota_but_no_more_space_than_the_disks_have)
{
    struct pair p = pair_begin();
    struct statvfs s;
    fake_disk(p.k, MIB(100), MIB(10), MIB(10));
    fs_ino dir = limited_dir(p.a.v, FS_ROOT, "d", BYTES, "1M");
    T_OK(set_limit(p.a.v, dir, FILES, "10"));
    fs_ino file = save_in(p.a.v, dir, "f", "1");
    T_OK(quota_statfs(p.a.v, file, NULL, NULL, &s));
    assert_int_equal(s.f_blocks * s.f_frsize, MIB(1));
    assert_int_equal(s.f_bavail * s.f_frsize, MIB(1) - KIB(4));
    assert_int_equal(s.f_ffree, 8);
    T_OK(set_limit(p.a.v, dir, BYTES, "1T"));
    T_OK(quota_statfs(p.b.v, dir, NULL, NULL, &s));
    assert_int_equal((s.f_blocks - s.f_bfree) * s.f_frsize, KIB(4));
    assert_int_equal(s.f_bavail * s.f_frsize, MIB(10));
    T_OK(quota_statfs(p.b.v, FS_ROOT, NULL, NULL, &s));
    assert_int_equal(s.f_blocks * s.f_frsize, MIB(100));
    pair_end(&p);
}

TEST(the_list_has_each_quota_with_its_present_path)
{
    struct pair p = pair_begin();
    struct volume_attr closed;
    g_autoptr(GArray) all = NULL;
    bool partial;
    T_OK(volume_mkdir(p.a.v, FS_ROOT, "closed", &root, 0700, &closed));
    (void)save_in(p.a.v, limited_dir(p.a.v, FS_ROOT, "x", BYTES, "1M"), "f", "1");
    (void)limited_dir(p.a.v, FS_ROOT, "y", FILES, "3");
    T_OK(move(p.a.v, FS_ROOT, "y", closed.ino));
    T_OK(quota_list(p.b.v, NULL, &all, &partial));
    const struct quota_report *r = &g_array_index(all, struct quota_report, 0);
    assert_int_equal(all->len, 2);
    assert_false(partial);
    assert_string_equal(r[0].path, "/closed/y");
    assert_false(r[0].public_path);
    assert_string_equal(r[1].path, "/x");
    assert_true(r[1].public_path);
    assert_int_equal(r[1].used.bytes, KIB(4));
    assert_int_equal(r[1].used.files, 2);
    pair_end(&p);
}

static void answer_again(void *client)
{
    fake_mute(client, BYTES_NONE);
}

TEST(every_mount_waits_for_quota_whose_release_a_silent_mount_delays)
{
    struct pair p = pair_begin();
    struct mount silent = mount_on(p.k);
    const fs_ino dir = limited_dir(p.a.v, FS_ROOT, "d", BYTES, "4K");
    (void)save_in(p.a.v, dir, "old", "1");
    struct volume_file *f = create_in(p.b.v, dir, "new", 0);
    struct key questions, end;
    /* Once they have answered, the others are past the scan in which a new mount adopts removed files. */
    (void)make_file(p.a.v, FS_ROOT, "first");
    T_OK(volume_unlink(p.a.v, FS_ROOT, "first", &root));
    T_EVENTUALLY(fake_count_keys(p.k, 'O') == 0);
    range_questions(&questions, &end);
    fake_mute(silent.client, key_view(&questions));
    T_OK(volume_unlink(p.a.v, dir, "old", &root));
    T_EVENTUALLY(__atomic_load_n(&p.b.v->core->delayed_ns, __ATOMIC_RELAXED));
    fake_after_read(p.b.client, answer_again, silent.client);
    put(f, "2", 0);
    volume_file_close(f);
    mount_end(&silent);
    pair_end(&p);
}

static bool delay_is_older_than(struct volume *v, uint64_t ns)
{
    const uint64_t delayed_ns = __atomic_load_n(&v->core->delayed_ns, __ATOMIC_RELAXED);
    return clock_mono_ns() - delayed_ns > ns;
}

TEST(others_stop_waiting_if_a_mount_is_always_late)
{
    struct pair p = pair_begin();
    struct mount late = mount_on(p.k);
    struct key questions, end;
    p.b.v->core->space_wait_ns = 300000000;
    (void)make_file(p.a.v, FS_ROOT, "first");
    (void)make_file(p.a.v, FS_ROOT, "second");
    T_OK(volume_unlink(p.a.v, FS_ROOT, "first", &root));
    T_EVENTUALLY(fake_count_keys(p.k, 'O') == 0);
    range_questions(&questions, &end);
    fake_mute(late.client, key_view(&questions));
    T_OK(volume_unlink(p.a.v, FS_ROOT, "second", &root));
    T_EVENTUALLY(volume_freeing_is_delayed(p.b.v));
    T_EVENTUALLY(delay_is_older_than(p.b.v, 2000000000));
    answer_again(late.client);
    mount_end(&late);
    pair_end(&p);
}

T_MAIN()
