/* SPDX-License-Identifier: Apache-2.0 */
/* Who may enter DIR/.snap, by the volume's rule and by a kernel's. */
#include <unistd.h>
#include "fs/acl/acl.h"
#include "tests/unit/fs/volume_t.h"

#define OWNER 10
#define GROUP 20
#define NAMED 30 /* a user and a group */

static const struct volume_caller owner = {.uid = OWNER, .gid = 1};
static const struct volume_caller member = {.uid = 1, .gid = GROUP};
static const struct volume_caller named = {.uid = NAMED, .gid = 1};
static const struct volume_caller stranger = {.uid = 1, .gid = 1};
static const struct volume_caller in_both = {
    .uid = 1, .gid = GROUP, .groups = (const uint32_t[]){NAMED}, .n_groups = 1};

static fs_ino owned_dir(struct volume *v)
{
    struct volume_attr a = {.uid = OWNER, .gid = GROUP};
    fs_ino dir = make_dir(v, FS_ROOT, "d");
    T_OK(volume_setattr(v, dir, &root, VOLUME_UID | VOLUME_GID, &a, &a));
    return dir;
}

static void set_mode(struct volume *v, fs_ino ino, uint32_t mode)
{
    struct volume_attr a = {.mode = mode};
    T_OK(volume_setattr(v, ino, &root, VOLUME_MODE, &a, &a));
}

/* It also checks that a kernel would decide the same. */
static bool may_enter(struct volume *v, fs_ino dir, const struct volume_caller *who)
{
    struct volume_attr a = attr_of(v, dir), snapdir;
    uint8_t value[ACL_XATTR_MAX];
    struct acl acl;
    int64_t n = volume_snapdir_getxattr(v, dir, ACL_XATTR_ACCESS, value, sizeof(value));
    assert_true(n > 0);
    T_OK(acl_from_xattr(bytes_of(value, (size_t)n), &acl));
    volume_snapdir_attr(&a, &snapdir);
    bool may = volume_snapdir_access(v, &a, who) == 0;
    assert_int_equal(acl_permits(&acl, &snapdir, who, X_OK), may);
    assert_int_equal(acl_permits(&acl, &snapdir, who, R_OK), may);
    return may;
}

TEST(the_owner_enters_whatever_the_mode)
{
    struct pair p = pair_begin();
    fs_ino dir = owned_dir(p.a.v);
    set_mode(p.a.v, dir, 01500);
    assert_true(may_enter(p.a.v, dir, &owner));
    assert_true(may_enter(p.a.v, dir, &root));
    pair_end(&p);
}

TEST(others_enter_if_they_may_change_the_directory_and_it_is_not_sticky)
{
    struct pair p = pair_begin();
    fs_ino dir = owned_dir(p.a.v);
    set_mode(p.a.v, dir, 0775);
    assert_true(may_enter(p.a.v, dir, &member));
    assert_false(may_enter(p.a.v, dir, &stranger));
    set_mode(p.a.v, dir, 0757);
    assert_false(may_enter(p.a.v, dir, &member));
    assert_true(may_enter(p.a.v, dir, &stranger));
    set_mode(p.a.v, dir, 01777);
    assert_false(may_enter(p.a.v, dir, &member));
    assert_false(may_enter(p.a.v, dir, &stranger));
    pair_end(&p);
}

TEST(the_kernel_agrees_for_each_acl)
{
    static const uint16_t perms[] = {0, R_OK | X_OK, R_OK | W_OK, W_OK | X_OK};
    struct pair p = pair_begin();
    fs_ino dir = owned_dir(p.a.v);
    unsigned entered = 0;
    for (unsigned i = 0; i < 1024; i++) {
        const struct acl acl = {.n = 6,
                                .entries = {{ACL_USER_OBJ, 7, UINT32_MAX},
                                            {ACL_USER, perms[i & 3], NAMED},
                                            {ACL_GROUP_OBJ, perms[i >> 2 & 3], UINT32_MAX},
                                            {ACL_GROUP, perms[i >> 4 & 3], NAMED},
                                            {ACL_MASK, perms[i >> 6 & 3], UINT32_MAX},
                                            {ACL_OTHER, perms[i >> 8], UINT32_MAX}}};
        uint8_t value[ACL_XATTR_MAX];
        size_t n = acl_to_xattr(&acl, value);
        T_OK(volume_setxattr(p.a.v, dir, ACL_XATTR_ACCESS, value, n, 0, &root));
        entered += may_enter(p.a.v, dir, &named);
        (void)may_enter(p.a.v, dir, &member);
        (void)may_enter(p.a.v, dir, &in_both);
        (void)may_enter(p.a.v, dir, &stranger);
    }
    assert_in_range(entered, 1, 1023);
    pair_end(&p);
}

T_MAIN()
