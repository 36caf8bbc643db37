/* SPDX-License-Identifier: Apache-2.0 */
/* Limits for each user of a tree. */
#include "tests/unit/fs/quota/quota_t.h"

static const struct volume_caller ann = {.uid = 1001}, bob = {.uid = 1002};

static struct quota_usage used_of(struct volume *v, fs_ino dir, uint32_t uid)
{
    struct quota_record r;
    struct quota_usage used;
    T_OK(account_read(v, usage_of_user(row_of(v, dir).quota, uid), &r, &used));
    return used;
}

static int try_save(struct volume *v, fs_ino dir, const char *name, const struct volume_caller *who,
                    size_t n)
{
    static const char zeros[KIB(64)];
    struct volume_file *f;
    struct volume_attr a;
    int rc = volume_create(v, dir, name, who, 0644, O_WRONLY, &f, &a);
    if (rc)
        return rc;
    int64_t written = n ? volume_write(f, zeros, n, 0, who) : 0;
    T_OK(volume_flush(f));
    volume_file_close(f);
    return (int)MIN(written, 0);
}

static void give(struct volume *v, fs_ino ino, uint32_t uid)
{
    struct volume_attr a = {.uid = uid};
    T_OK(volume_setattr(v, ino, &root, VOLUME_UID, &a, &a));
}

static uint32_t uid_of(void *who)
{
    return ((const struct volume_caller *)who)->uid;
}

static struct statvfs df(struct volume *v, fs_ino ino, struct volume_caller who)
{
    struct statvfs s;
    T_OK(quota_statfs(v, ino, uid_of, &who, &s));
    return s;
}

TEST(df_shows_the_owner_what_is_left_of_both_limits)
{
    struct pair p = pair_begin();
    fake_disk(p.k, MIB(100), MIB(10), MIB(10));
    fs_ino top = limited_dir(p.a.v, FS_ROOT, "d", USER_BYTES, "32K");
    fs_ino home = make_dir(p.a.v, top, "ann");
    give(p.a.v, home, ann.uid);
    T_OK(set_limit(p.a.v, top, BYTES, "48K"));
    T_OK(set_limit(p.a.v, top, USER_FILES, "5"));
    T_OK(try_save(p.a.v, home, "a", &ann, KIB(8)));
    T_OK(try_save(p.a.v, top, "b", &bob, KIB(28)));
    T_OK(volume_sync(p.a.v)); /* with write-back, the other mount counts only what was sent */
    const struct statvfs s = df(p.b.v, home, ann);
    assert_int_equal(s.f_blocks * s.f_frsize, KIB(32));
    assert_int_equal(s.f_bfree * s.f_frsize, KIB(24));
    assert_int_equal(s.f_bavail * s.f_frsize, KIB(12));
    assert_int_equal(s.f_files, 5);
    assert_int_equal(s.f_ffree, 3);
    pair_end(&p);
}

TEST(df_shows_the_tree_while_a_group_with_the_owners_files_is_silent)
{
    SKIP_WITH_WRITEBACK("it takes seconds, and silencing a group ends write-back");
    struct pair p = pair_begin();
    fs_ino far = 0;
    fake_disk(p.k, MIB(100), MIB(10), MIB(10));
    T_OK(set_limit(p.a.v, FS_ROOT, USER_BYTES, "32K"));
    T_OK(set_limit(p.a.v, FS_ROOT, BYTES, "48K"));
    for (unsigned i = 0; ino_shard(far) < FAKE_SHARDS / 2; i++)
        far = make_dir(p.a.v, FS_ROOT, numbered(i));
    T_OK(try_save(p.a.v, far, "f", &ann, KIB(8)));
    give(p.a.v, FS_ROOT, ann.uid);
    (void)df(p.b.v, FS_ROOT, bob);
    fake_silence(p.k, true);
    const struct statvfs s = df(p.b.v, FS_ROOT, ann);
    fake_silence(p.k, false);
    assert_int_equal(s.f_blocks * s.f_frsize, KIB(48));
    assert_int_equal(s.f_bfree * s.f_frsize, KIB(40));
    pair_end(&p);
}

TEST(df_does_not_ask_for_the_caller_once_the_limit_for_each_user_is_gone)
{
    struct pair p = pair_begin();
    struct statvfs s;
    fs_ino top = limited_dir(p.a.v, FS_ROOT, "d", USER_BYTES, "32K");
    give(p.a.v, top, ann.uid);
    T_OK(set_limit(p.a.v, top, BYTES, "48K"));
    T_OK(volume_removexattr(p.a.v, top, USER_BYTES, &root));
    T_OK(quota_statfs(p.a.v, top, NULL, NULL, &s));
    assert_int_equal(s.f_blocks * s.f_frsize, KIB(48));
    pair_end(&p);
}

TEST(a_user_at_the_limit_is_refused_in_the_whole_tree_and_others_are_not)
{
    struct pair p = pair_begin();
    fs_ino top = limited_dir(p.a.v, FS_ROOT, "d", USER_BYTES, "8K"),
           sub = make_dir(p.a.v, top, "s");
    T_OK(set_limit(p.a.v, top, USER_FILES, "2"));
    T_OK(try_save(p.a.v, top, "a", &ann, KIB(8)));
    T_ERRNO(EDQUOT, try_save(p.a.v, sub, "b", &ann, 1));
    T_ERRNO(EDQUOT, try_save(p.a.v, sub, "c", &ann, 0));
    T_OK(try_save(p.a.v, sub, "d", &bob, KIB(8)));
    T_ERRNO(EPERM, volume_removexattr(p.a.v, top, USER_BYTES, &ann));
    audit(p.k);
    pair_end(&p);
}

TEST(the_limit_of_the_tree_applies_too)
{
    struct pair p = pair_begin();
    fs_ino top = limited_dir(p.a.v, FS_ROOT, "d", USER_BYTES, "8K");
    T_OK(set_limit(p.a.v, top, BYTES, "12K"));
    T_OK(try_save(p.a.v, top, "a", &ann, KIB(8)));
    T_ERRNO(EDQUOT, try_save(p.a.v, top, "b", &bob, KIB(8)));
    T_OK(try_save(p.a.v, top, "c", &bob, KIB(4)));
    assert_int_equal(used_of(p.a.v, top, bob.uid).bytes, KIB(4));
    pair_end(&p);
}

TEST(a_quota_that_gets_a_limit_for_users_keeps_its_own_and_is_counted_by_owner)
{
    g_autoptr(GArray) list = NULL;
    bool partial;
    struct pair p = pair_begin();
    fs_ino top = limited_dir(p.a.v, FS_ROOT, "d", FILES, "100"), sub = make_dir(p.a.v, top, "s");
    for (unsigned i = 0; i < 30; i++)
        T_OK(try_save(p.a.v, sub, numbered(i), i < 20 ? &bob : &ann, 1));
    T_OK(set_limit(p.b.v, top, USER_BYTES, "1M"));
    await_walks(p.b.v);
    T_OK(quota_list(p.b.v, NULL, &list, &partial));
    assert_int_equal(list->len, 1);
    const struct quota_report *r = &g_array_index(list, struct quota_report, 0);
    assert_int_equal(r->record.limit[LIMIT_FILES], 100);
    assert_int_equal(r->used.files, 32);
    assert_int_equal(r->users->len, 3);
    const struct quota_user *last = &g_array_index(r->users, struct quota_user, 2);
    assert_true(last->uid == bob.uid && last->used.bytes == 20 * KIB(4));
    audit(p.k);
    pair_end(&p);
}

TEST(a_new_limit_holds_in_a_subdirectory_only_once_the_count_has_reached_it)
{
    struct pair p = pair_begin();
    fs_ino top = make_dir(p.a.v, FS_ROOT, "home"), home = make_dir(p.a.v, top, "ann");
    let_walk(p.a.v, false);
    let_walk(p.b.v, false);
    T_OK(set_limit(p.a.v, top, USER_BYTES, "32K"));
    T_ERRNO(EDQUOT, try_save(p.a.v, top, "a", &ann, KIB(48)));
    T_OK(try_save(p.a.v, home, "b", &ann, KIB(48)));
    await_walks(p.a.v);
    assert_int_equal(used_of(p.a.v, top, ann.uid).bytes, KIB(48));
    T_ERRNO(EDQUOT, try_save(p.a.v, home, "c", &ann, 1));
    audit(p.k);
    pair_end(&p);
}

TEST(no_row_is_left_of_a_quota_that_is_removed)
{
    struct pair p = pair_begin();
    fs_ino top = limited_dir(p.a.v, FS_ROOT, "d", USER_BYTES, "0");
    T_OK(try_save(p.a.v, top, "a", &ann, 1));
    T_OK(volume_removexattr(p.b.v, top, USER_BYTES, &root));
    await_walks(p.b.v);
    assert_int_equal(fake_count_keys(p.k, 'Q'), 0);
    pair_end(&p);
}

TEST(buffered_data_counts_for_the_new_owner_whichever_mount_changes_it)
{
    for (unsigned elsewhere = 0; elsewhere < 2; elsewhere++) {
        struct pair p = patient_pair();
        fs_ino top = limited_dir(p.a.v, FS_ROOT, "d", USER_BYTES, "1M");
        p.f = create_in(p.a.v, top, "f", 0);
        put(p.f, "text", 0);
        struct volume *v = elsewhere ? p.b.v : p.a.v;
        give(v, find(v, top, "f"), bob.uid);
        T_OK(volume_flush(p.f));
        assert_int_equal(used_of(p.a.v, top, bob.uid).bytes, KIB(4));
        audit(p.k);
        pair_end(&p);
    }
}

TEST(a_change_of_owner_counts_once_in_a_write_back_batch_that_is_sent_again)
{
    enum writeback_mounts before = mounts_writeback;
    struct pair p = writeback_pair();
    T_OK(set_limit(p.b.v, p.ino, USER_BYTES, "0"));
    fs_ino file = save_in(p.a.v, p.ino, "f", "text");
    T_OK(volume_sync(p.a.v));
    give(p.a.v, file, bob.uid);
    fake_fail_answer(p.a.client, 1, -ERR_IO);
    T_OK(volume_sync(p.a.v));
    assert_int_equal(used_of(p.b.v, p.ino, bob.uid).files, 1);
    audit(p.k);
    pair_end(&p);
    mounts_writeback = before;
}

TEST(extended_attributes_count_for_the_owner_and_go_with_a_chown)
{
    struct pair p = pair_begin();
    fs_ino top = limited_dir(p.a.v, FS_ROOT, "d", USER_BYTES, "10");
    p.f = create_in(p.a.v, top, "f", 0);
    fs_ino file = find(p.a.v, top, "f");
    give(p.a.v, file, ann.uid);
    T_OK(volume_setxattr(p.b.v, file, "user.a", "1234", 4, 0, &bob));
    T_ERRNO(EDQUOT, volume_setxattr(p.b.v, file, "user.b", "", 0, 0, &bob));
    give(p.a.v, file, bob.uid);
    assert_int_equal(used_of(p.a.v, top, ann.uid).bytes, 0);
    assert_int_equal(used_of(p.a.v, top, bob.uid).bytes, 10);
    T_OK(set_limit(p.a.v, top, USER_BYTES, "0"));
    put(p.f, "text", 0); /* the next chown goes with its flush */
    T_OK(volume_setxattr(p.a.v, file, "user.b", "", 0, 0, &bob));
    give(p.a.v, file, ann.uid);
    assert_int_equal(used_of(p.a.v, top, ann.uid).bytes, KIB(4) + 16);
    audit(p.k);
    pair_end(&p);
}

T_MAIN()
