/* SPDX-License-Identifier: Apache-2.0 */
/* Extended attributes count against a quota with their names and values. */
#include <sys/xattr.h>
#include "fs/salvage/salvage.h"
#include "fs/link.h"
#include "tests/unit/fs/acl/acl_t.h"
#include "tests/unit/fs/quota/quota_t.h"

/* Gives the inode the attribute user.LETTER, which takes `size` bytes with its name. */
static int try_set(struct volume *v, fs_ino ino, char letter, size_t size, int flags)
{
    static const char zeros[KIB(64)];
    char name[] = "user.?";
    name[5] = letter;
    return volume_setxattr(v, ino, name, zeros, size - strlen(name), flags, &root);
}

static void set(struct volume *v, fs_ino ino, char letter, size_t size)
{
    T_OK(try_set(v, ino, letter, size, 0));
}

/* Stores an attribute as releases before 0.4.0 did: neither the inode nor its quota counts it. */
static void plant_uncounted(struct pair *p, fs_ino ino, char letter, size_t size)
{
    g_autofree char *name = g_strdup_printf("user.%c", letter), *zeros = g_malloc0(size);
    struct txn t CLEANUP(txn_finish) = {0};
    txn_put(&t, KEY(key_xattr(ino, name)), bytes_of(zeros, size - strlen(name)));
    txn_time64(&t, KEY(key_inode(ino)), INODE_CTIME);
    T_OK(volume_run(p->a.v, &t));
}

static uint64_t bytes_in(struct pair *p, fs_ino dir)
{
    T_OK(volume_sync(p->a.v));
    T_OK(volume_sync(p->b.v));
    audit(p->k);
    return used_by(p->b.v, dir).bytes;
}

/* p.ino is an empty directory with this limit. */
static struct pair limited_pair(const char *bytes)
{
    struct pair p = pair_begin();
    p.ino = limited_dir(p.a.v, FS_ROOT, "d", BYTES, bytes);
    return p;
}

/* --- changes ---------------------------------------------------------------------------------- */

TEST(usage_follows_each_set_replacement_and_removal_on_any_kind_of_inode)
{
    static const uint32_t types[] = {S_IFREG, S_IFDIR, S_IFIFO, S_IFCHR};
    struct pair p = limited_pair("0");
    for (unsigned i = 0; i < ARRAY_LEN(types); i++) {
        struct volume_attr a;
        T_OK(S_ISDIR(types[i])
                 ? volume_mkdir(p.a.v, p.ino, numbered(i), &root, 0755, &a)
                 : volume_mknod(p.a.v, p.ino, numbered(i), &root, types[i] | 0644, 7, NULL, &a));
        set(p.a.v, a.ino, 'a', 100);
        set(p.b.v, a.ino, 'b', 20);
        assert_int_equal(bytes_in(&p, p.ino), 120);
        set(p.a.v, a.ino, 'b', 6);
        assert_int_equal(bytes_in(&p, p.ino), 106);
        assert_int_equal(attr_of(p.b.v, a.ino).nlink, a.nlink);
        T_OK(volume_removexattr(p.b.v, a.ino, "user.a", &root));
        T_OK(volume_removexattr(p.a.v, a.ino, "user.b", &root));
        assert_int_equal(bytes_in(&p, p.ino), 0);
    }
    pair_end(&p);
}

TEST(at_the_limit_an_attribute_cannot_be_added_or_grow_but_can_be_replaced)
{
    struct pair p = limited_pair("1000");
    fs_ino file = make_file(p.a.v, p.ino, "f");
    set(p.a.v, file, 'a', 1000);
    T_ERRNO(EDQUOT, try_set(p.a.v, file, 'b', 6, 0));
    T_ERRNO(EDQUOT, try_set(p.a.v, file, 'a', 1001, 0));
    T_ERRNO(EEXIST, try_set(p.a.v, file, 'a', 1001, XATTR_CREATE));
    T_ERRNO(ENODATA, try_set(p.a.v, file, 'b', 6, XATTR_REPLACE));
    set(p.a.v, file, 'a', 1000);
    assert_int_equal(bytes_in(&p, p.ino), 1000);
    pair_end(&p);
}

TEST(attributes_count_until_the_last_name_of_their_inode_is_gone)
{
    struct pair p = limited_pair("0");
    struct volume_attr a;
    fs_ino file = make_file(p.a.v, p.ino, "f");
    set(p.b.v, file, 'a', 1000);
    set(p.b.v, make_dir(p.a.v, p.ino, "removed"), 'a', 100);
    set(p.b.v, make_dir(p.a.v, p.ino, "replaced"), 'a', 10);
    (void)make_dir(p.a.v, p.ino, "plain");
    T_OK(volume_link(p.a.v, file, p.ino, "g", &root, &a));
    T_OK(volume_unlink(p.a.v, p.ino, "f", &root));
    T_OK(volume_rmdir(p.a.v, p.ino, "removed", &root));
    T_OK(volume_rename(p.a.v, p.ino, "plain", p.ino, "replaced", 0, &root));
    assert_int_equal(bytes_in(&p, p.ino), 1000);
    T_OK(volume_unlink(p.a.v, p.ino, "g", &root));
    T_EVENTUALLY(bytes_in(&p, p.ino) == 0);
    pair_end(&p);
}

TEST(a_rewrite_keeps_the_charge_and_a_clone_takes_none_along)
{
    struct pair p = limited_pair("0");
    fs_ino file = save_in(p.a.v, p.ino, "f", "old");
    set(p.a.v, file, 'a', 100);
    p.f = open_file(p.a.v, file, O_RDWR | O_TRUNC);
    put_many(p.f, 'n', MIB(2), 0);
    struct volume_file *copy = create_in(p.a.v, p.ino, "g", 0);
    assert_int_equal(volume_clone(copy, p.f, 0, MIB(2)), MIB(2));
    volume_file_close(copy);
    assert_int_equal(bytes_in(&p, p.ino), MIB(4) + 100);
    pair_end(&p);
}

TEST(acls_and_file_capabilities_are_part_of_the_inode_and_take_no_bytes)
{
    struct pair p = limited_pair("10");
    set(p.a.v, p.ino, 'a', 10);
    T_OK(set_acl_as(p.a.v, p.ino, ACL_XATTR_DEFAULT, "u::7 u:5:7 g::5 m::7 o::0", &root));
    fs_ino heir = make_file(p.a.v, make_dir(p.a.v, p.ino, "sub"), "f");
    assert_true(attr_of(p.a.v, heir).has_acl);
    T_OK(volume_setxattr(p.a.v, heir, FS_CAPABILITY, "cap", 3, 0, &root));
    T_OK(volume_removexattr(p.a.v, p.ino, "user.a", &root));
    set(p.a.v, heir, 'a', 10);
    T_OK(volume_drop_privilege(p.a.v, heir));
    assert_int_equal(bytes_in(&p, p.ino), 10);
    pair_end(&p);
}

TEST(without_a_quota_a_change_is_one_request)
{
    SKIP_WITH_WRITEBACK("it is logged");
    struct pair p = pair_begin();
    fs_ino file = make_file(p.a.v, FS_ROOT, "f");
    const unsigned before = fake_reads(p.b.client) + fake_writes(p.b.client);
    set(p.b.v, file, 'a', 10);
    set(p.b.v, file, 'a', 20);
    assert_int_equal(fake_reads(p.b.client) + fake_writes(p.b.client), before + 2);
    pair_end(&p);
}

TEST(a_write_back_batch_that_only_sets_an_attribute_counts_once_when_it_is_sent_again)
{
    enum writeback_mounts before = mounts_writeback;
    struct pair p = writeback_pair();
    T_OK(set_limit(p.b.v, p.ino, BYTES, "0"));
    fs_ino file = make_file(p.a.v, p.ino, "f");
    T_OK(volume_sync(p.a.v));
    set(p.a.v, file, 'a', 100);
    assert_int_equal(stats_of(&p.a).log_changes, 1);
    fake_fail_answer(p.a.client, 1, -ERR_IO);
    assert_int_equal(bytes_in(&p, p.ino), 100);
    pair_end(&p);
    mounts_writeback = before;
}

/* --- entering a quota ------------------------------------------------------------------------- */

TEST(a_new_quota_counts_the_attributes_of_its_tree_and_gives_them_back_when_it_ends)
{
    struct pair p = pair_begin();
    fs_ino top = make_dir(p.a.v, FS_ROOT, "d"), sub = make_dir(p.a.v, top, "sub");
    fs_ino empty = make_dir(p.a.v, FS_ROOT, "empty");
    set(p.a.v, empty, 'a', 7);
    set(p.a.v, top, 'a', 10);
    set(p.a.v, sub, 'a', 100);
    for (unsigned i = 0; i < 30; i++)
        set(p.a.v, make_file(p.a.v, sub, numbered(i)), 'a', 1000);
    T_OK(set_limit(p.b.v, empty, BYTES, "1"));
    assert_int_equal(bytes_in(&p, empty), 7);
    T_OK(set_limit(p.b.v, top, BYTES, "1"));
    await_walks(p.b.v);
    assert_int_equal(bytes_in(&p, top), 30110);
    T_OK(set_limit(p.b.v, FS_ROOT, BYTES, "0"));
    T_OK(volume_removexattr(p.b.v, top, BYTES, &root));
    await_walks(p.b.v);
    assert_int_equal(bytes_in(&p, FS_ROOT), 30110);
    pair_end(&p);
}

TEST(a_file_that_is_renamed_or_linked_ahead_of_the_walk_brings_its_attributes)
{
    struct pair p = pair_begin();
    struct volume_attr a;
    fs_ino top = make_dir(p.a.v, FS_ROOT, "d"), linked = make_file(p.a.v, top, "linked");
    set(p.a.v, make_file(p.a.v, top, "f"), 'a', 100);
    set(p.a.v, linked, 'a', 10);
    let_walk(p.a.v, false);
    let_walk(p.b.v, false);
    T_OK(set_limit(p.a.v, top, BYTES, "0"));
    T_OK(volume_rename(p.a.v, top, "f", top, "g", 0, &root));
    T_OK(volume_link_within_quota(p.a.v, linked, top, "link", &root, &a));
    assert_int_equal(bytes_in(&p, top), 110);
    pair_end(&p);
}

TEST(an_unnamed_file_is_linked_into_a_quota_only_if_its_attributes_fit)
{
    struct pair p = limited_pair("100");
    struct volume_attr a;
    T_OK(volume_tmpfile(p.a.v, FS_ROOT, &root, 0644, O_RDWR, &p.f, &a));
    set(p.a.v, a.ino, 'a', 101);
    T_ERRNO(EDQUOT, volume_link(p.a.v, a.ino, p.ino, "f", &root, &a));
    set(p.a.v, a.ino, 'a', 100);
    T_OK(volume_link(p.a.v, a.ino, p.ino, "f", &root, &a));
    assert_int_equal(bytes_in(&p, p.ino), 100);
    pair_end(&p);
}

/* --- races ------------------------------------------------------------------------------------ */

struct rival {
    struct volume *v;
    fs_ino ino;
    char letter;
    struct client *client; /* of the mount that it races with */
    pthread_t thread;
};

static void set_500(void *arg)
{
    const struct rival *r = arg;
    set(r->v, r->ino, r->letter, 500);
}

/* The first try of an rmdir only finds out that there are attributes. */
static void set_500_before_second_try(void *arg)
{
    const struct rival *r = arg;
    fake_before_write_by(r->client, r->thread, set_500, arg);
}

TEST(an_attribute_that_another_mount_sets_at_the_last_moment_is_counted_exactly)
{
    SKIP_WITH_WRITEBACK("a hook ends write-back");
    struct pair p = limited_pair("0");
    struct rival r = {p.b.v, make_dir(p.a.v, p.ino, "sub"), 'b', p.a.client, pthread_self()};
    set(p.a.v, r.ino, 'a', 10);
    fake_before_write_by(p.a.client, pthread_self(), set_500, &r);
    set(p.a.v, r.ino, 'a', 20);
    assert_int_equal(bytes_in(&p, p.ino), 520);
    r.letter = 'c';
    fake_before_write_by(p.a.client, pthread_self(), set_500_before_second_try, &r);
    T_OK(volume_rmdir(p.a.v, p.ino, "sub", &root));
    assert_int_equal(bytes_in(&p, p.ino), 0);
    for (unsigned had = 0; had < 2; had++) { /* while a quota is set, with or without a count */
        r.ino = make_dir(p.a.v, FS_ROOT, numbered(had));
        if (had)
            set(p.a.v, r.ino, 'a', 10);
        fake_before_write_by(p.a.client, pthread_self(), set_500, &r);
        T_OK(set_limit(p.a.v, r.ino, BYTES, "0"));
        assert_int_equal(bytes_in(&p, r.ino), 500 + had * 10);
    }
    pair_end(&p);
}

/* --- earlier releases, and damage ------------------------------------------------------------- */

TEST(uncounted_attributes_are_not_taken_off_the_usage)
{
    struct pair p = limited_pair("0");
    fs_ino file = make_file(p.a.v, p.ino, "f");
    set(p.a.v, p.ino, 'a', 10);
    plant_uncounted(&p, file, 'a', 100);
    plant_uncounted(&p, file, 'b', 100);
    plant_uncounted(&p, make_dir(p.a.v, p.ino, "sub"), 'a', 100);
    assert_int_equal(row_of(p.a.v, file).xattrs, 0);
    T_OK(volume_removexattr(p.a.v, file, "user.a", &root));
    T_OK(volume_unlink(p.a.v, p.ino, "f", &root));
    T_OK(volume_rmdir(p.a.v, p.ino, "sub", &root));
    T_EVENTUALLY(used_by(p.a.v, p.ino).files == 1);
    assert_int_equal(bytes_in(&p, p.ino), 10);
    pair_end(&p);
}

TEST(uncounted_attributes_count_once_one_is_set_and_can_be_replaced_beyond_the_limit)
{
    struct pair p = limited_pair("50");
    fs_ino file = make_file(p.a.v, p.ino, "f");
    plant_uncounted(&p, file, 'a', 100);
    plant_uncounted(&p, file, 'b', 1000);
    fs_ino second = make_file(p.a.v, p.ino, "g");
    plant_uncounted(&p, second, 'a', 20);
    set(p.a.v, second, 'b', 10);
    set(p.a.v, file, 'a', 90);
    assert_int_equal(bytes_in(&p, p.ino), 1120);
    pair_end(&p);
}

static void ignore(void *ctx UNUSED, const char *kind UNUSED, const char *path UNUSED,
                   const char *detail UNUSED)
{
}

TEST(after_a_salvage_only_the_attributes_that_are_left_count)
{
    for (unsigned of_top = 0; of_top < 2; of_top++) {
        struct pair p = limited_pair("0");
        struct txn t CLEANUP(txn_finish) = {0};
        struct errmsg msg;
        fs_ino file = make_file(p.a.v, p.ino, "f"), ino = of_top ? p.ino : file;
        set(p.a.v, ino, 'a', 10);
        set(p.a.v, ino, 'b', 100);
        set(p.a.v, ino, 'c', 1000);
        mount_end(&p.a);
        mount_end(&p.b);
        struct client *c = fake_client_create(p.k);
        const struct key_gap gap = {KEY(key_xattr(ino, "user.a")), KEY(key_xattr(ino, "user.c"))};
        const struct salvage_options o = {c, .gaps = &gap, .n_gaps = 1, .report = ignore};
        txn_delete(&t, KEY(key_xattr(ino, "user.b")));
        T_OK(txn_run(c, &t, 0, NULL));
        T_OK_MSG(salvage_volume(&o, &msg), &msg);
        client_destroy(c);
        p.a = mount_on(p.k);
        p.b = mount_on(p.k);
        await_walks(p.b.v);
        assert_int_equal(bytes_in(&p, p.ino), 1010);
        pair_end(&p);
    }
}

T_MAIN()
