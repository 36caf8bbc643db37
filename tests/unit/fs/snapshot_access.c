/* SPDX-License-Identifier: Apache-2.0 */
/* Who could reach /outer/home/inner/project when a snapshot was taken. */
#include "cluster/base/proto/snapshot.h"
#include "fs/acl/acl.h"
#include "tests/unit/fs/volume_t.h"

#define ANN  1001
#define BOB  1002
#define TEAM 2000

static const struct volume_caller ann = {.uid = ANN, .gid = ANN};
static const struct volume_caller bob = {
    .uid = BOB, .gid = BOB, .groups = (const uint32_t[]){TEAM}, .n_groups = 1};

static struct pair p;
static fs_ino outer, home, inner, project;
static struct volume *snapshot;

static void set(fs_ino ino, uint32_t uid, uint32_t mode)
{
    struct volume_attr a = {.uid = uid, .gid = TEAM, .mode = mode};
    T_OK(volume_setattr(p.a.v, ino, &root, VOLUME_UID | VOLUME_GID | VOLUME_MODE, &a, &a));
}

static void set_acl(fs_ino ino, uint16_t of_bob, uint16_t of_others)
{
    const struct acl acl = {.n = 5,
                            .entries = {{ACL_USER_OBJ, 7, UINT32_MAX},
                                        {ACL_USER, of_bob, BOB},
                                        {ACL_GROUP_OBJ, of_others, UINT32_MAX},
                                        {ACL_MASK, 7, UINT32_MAX},
                                        {ACL_OTHER, of_others, UINT32_MAX}}};
    uint8_t value[ACL_XATTR_MAX];
    size_t n = acl_to_xattr(&acl, value);
    T_OK(volume_setxattr(p.a.v, ino, ACL_XATTR_ACCESS, value, n, 0, &root));
}

static void begin(uint32_t home_mode)
{
    p = pair_begin();
    outer = make_dir(p.a.v, FS_ROOT, "outer");
    home = make_dir(p.a.v, outer, "home");
    inner = make_dir(p.a.v, home, "inner");
    project = make_dir(p.a.v, inner, "project");
    set(home, ANN, home_mode);
}

static void take(void)
{
    struct snapshot_info s;
    T_OK(volume_take_snapshot(p.a.v, "s", SNAPSHOT_MANUAL, &s));
    T_OK(volume_at(p.b.v, s.number, &snapshot));
}

static void end(void)
{
    volume_release(snapshot);
    pair_end(&p);
}

static void move(fs_ino from, const char *name, fs_ino to)
{
    T_OK(volume_rename(p.a.v, from, name, to, name, 0, &root));
}

static bool reaches_without_groups(const struct volume_caller *who)
{
    struct volume_caller bare = *who;
    bare.n_groups = 0;
    return volume_ancestors_access(snapshot, project, &bare, false) == 0;
}

/* It also checks that unknown groups allow no more. */
static bool reaches(const struct volume_caller *who)
{
    int rc = volume_ancestors_access(snapshot, project, who, true);
    assert_true(rc == 0 || (rc == -EACCES && !reaches_without_groups(who)));
    return rc == 0;
}

TEST(a_directory_that_has_left_an_open_home_is_open_to_all)
{
    begin(0711);
    take();
    move(inner, "project", FS_ROOT);
    set(home, ANN, 0700);
    assert_true(reaches(&bob));
    T_OK(volume_ancestors_access(snapshot, project, NULL, false));
    end();
}

TEST(a_directory_that_has_left_a_closed_home_stays_closed)
{
    begin(0700);
    take();
    move(home, "inner", FS_ROOT);
    assert_false(reaches(&bob));
    assert_true(reaches(&ann) && reaches(&root));
    T_ERRNO(EACCES, volume_ancestors_access(snapshot, project, NULL, false));
    T_OK(volume_rmdir(p.a.v, outer, "home", &root));
    assert_false(reaches(&bob));
    end();
}

TEST(a_capability_opens_a_closed_home_and_uid_0_does_not)
{
    const struct volume_caller backup = {
        .uid = BOB, .gid = BOB, .granted = CAP_BIT(CAP_DAC_READ_SEARCH)};
    begin(0700);
    take();
    move(home, "inner", FS_ROOT);
    assert_true(reaches(&backup) && reaches_without_groups(&backup));
    assert_false(reaches(&(struct volume_caller){.uid = 0}));
    end();
}

TEST(opening_a_home_does_not_open_its_past)
{
    begin(0700);
    set(outer, 0, 0700);
    take();
    set(home, ANN, 0750);
    assert_false(reaches(&bob));
    end();
}

TEST(a_new_owner_cannot_open_the_past_by_closing_the_home)
{
    begin(0700);
    take();
    set(home, BOB, 0);
    assert_false(reaches(&bob));
    end();
}

TEST(the_groups_of_then_count)
{
    begin(0750);
    take();
    move(inner, "project", FS_ROOT);
    assert_true(reaches(&bob));
    assert_false(reaches(&(struct volume_caller){.uid = BOB, .gid = BOB}));
    end();
}

TEST(an_acl_that_closed_the_home_then_counts)
{
    begin(0755);
    set_acl(home, 0, 5);
    take();
    assert_true(reaches_without_groups(&bob));
    set_acl(home, 5, 5);
    assert_false(reaches(&bob));
    end();
}

TEST(an_acl_that_opened_the_home_then_counts)
{
    begin(0700);
    set_acl(home, 1, 0);
    take();
    move(inner, "project", FS_ROOT);
    assert_true(reaches(&bob));
    end();
}

TEST(a_subtree_below_a_directory_that_is_still_closed_keeps_its_past)
{
    begin(0700);
    set(outer, 0, 0700);
    take();
    assert_true(reaches(&bob) && reaches_without_groups(&bob));
    set(home, 0, 0740);
    set(outer, 0, 0755);
    move(outer, "home", FS_ROOT);
    assert_true(reaches(&bob));
    end();
}

TEST(a_directory_that_has_moved_to_another_subtree_there_does_not)
{
    begin(0700);
    take();
    move(inner, "project", make_dir(p.a.v, home, "other"));
    assert_false(reaches(&bob));
    end();
}

T_MAIN()
