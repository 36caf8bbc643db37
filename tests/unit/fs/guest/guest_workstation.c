/* SPDX-License-Identifier: Apache-2.0 */
/* A workstation with the users 1000-1999 and the groups 100 and 1000-1999 gets no more than these, whomever it names. */
#include <stdio.h>
#include <unistd.h>
#include "tests/unit/fs/acl/acl_t.h"
#include "tests/unit/fs/guest/failover_t.h"

#define ANN  1000
#define BOB  1001
#define TEAM 1500
#define BOSS 2000 /* a user and a group outside the ranges */

static const uint32_t outsiders[] = {0, 999, BOSS, ID_NOBODY, GUEST_ANY_USER};

static struct kernel desk; /* of /home, which all may write to */
static struct volume *v;

static void set(fs_ino ino, uint32_t mode, uint32_t uid, uint32_t gid)
{
    const struct volume_attr to = {.mode = mode, .uid = uid, .gid = gid};
    struct volume_attr a;

    T_OK(volume_setattr(v, ino, &root, VOLUME_UID | VOLUME_GID | VOLUME_MODE, &to, &a));
}

static void make_workstation(struct kernel *k)
{
    k->rights = (struct guest_rights){.directory = "/home",
                                      .one_user = true,
                                      .uid = ID_NOBODY,
                                      .gid = ID_NOBODY,
                                      .uids = {1, {{1000, 1999}}},
                                      .gids = {2, {{100, 100}, {1000, 1999}}}};
}

static int begin(void **state)
{
    (void)set_up(state);
    v = observer.m.v;
    set(observer.home, 0777, 0, 0);
    desk = kernel_of(&observer, "/home", 9);
    make_workstation(&desk);
    make_workstation(&program);
    return 0;
}

static int end(void **state)
{
    kernel_end(&desk);
    return tear_down(state);
}

#define DESK(name) TEST_WITH(name, begin, end)

static struct kernel *as_in(struct kernel *k, uint32_t uid, uint32_t gid)
{
    k->uid = uid;
    k->gid = gid;
    return k;
}

static struct kernel *as(uint32_t uid)
{
    return as_in(&desk, uid, uid);
}

static const char *new_name(void)
{
    static char name[16];
    static unsigned n;

    g_snprintf(name, sizeof(name), "n%u", n++);
    return name;
}

static fs_ino file_in(fs_ino parent, uint32_t mode, uint32_t uid, uint32_t gid)
{
    const fs_ino ino = make_file(v, parent, new_name());

    set(ino, mode, uid, gid);
    return ino;
}

static fs_ino file(uint32_t mode, uint32_t uid, uint32_t gid)
{
    return file_in(observer.home, mode, uid, gid);
}

static fs_ino dir(uint32_t mode, uint32_t uid, uint32_t gid)
{
    const fs_ino ino = make_dir(v, observer.home, new_name());

    set(ino, mode, uid, gid);
    return ino;
}

static int opens(struct kernel *k, fs_ino ino, int flags)
{
    uint64_t handle;

    return k_open(k, ino, flags, &handle);
}

static int64_t create(struct kernel *k, uint64_t parent)
{
    uint64_t handle;

    return k_create(k, parent, new_name(), 0644, &handle);
}

static int change_group(struct kernel *k, fs_ino ino, uint32_t gid)
{
    const struct fuse_setattr_in in = {.valid = FATTR_GID, .gid = gid};

    return ASK(k, FUSE_SETATTR, ino, &in, NULL);
}

/* --- users --- */

DESK(a_user_of_the_range_acts_as_itself)
{
    const fs_ino made = (fs_ino)T_COUNT(create(as_in(&desk, ANN, 100), TOP));

    assert_int_equal(attr_of(v, made).uid, ANN);
    assert_int_equal(attr_of(v, made).gid, 100);
    T_OK(k_chmod(as(ANN), made, 0600));
    T_ERRNO(EACCES, opens(as(BOB), made, O_RDONLY));
    T_ERRNO(EPERM, k_chmod(as(BOB), made, 0666));
}

DESK(root_and_other_users_are_nobody_without_groups)
{
    for (size_t i = 0; i < ARRAY_LEN(outsiders); i++) {
        struct kernel *k = as_in(&desk, outsiders[i], TEAM);
        const struct volume_attr made = attr_of(v, (fs_ino)T_COUNT(create(k, TOP)));
        assert_true(made.uid == ID_NOBODY && made.gid == ID_NOBODY);
        T_ERRNO(EACCES, opens(k, file(0660, ANN, TEAM), O_RDONLY));
        T_ERRNO(EACCES, opens(k, file(0600, 0, 0), O_RDONLY));
        T_ERRNO(EACCES, opens(k, file(0600, BOSS, BOSS), O_RDONLY));
        T_OK(opens(k, file(0604, ANN, TEAM), O_RDONLY));
    }
}

DESK(nobody_gives_a_file_away)
{
    const struct fuse_setattr_in in = {.valid = FATTR_UID, .uid = BOB};

    T_ERRNO(EPERM, ASK(as(0), FUSE_SETATTR, file(0666, ID_NOBODY, ID_NOBODY), &in, NULL));
    T_ERRNO(EPERM, ASK(as(ANN), FUSE_SETATTR, file(0666, ANN, ANN), &in, NULL));
}

DESK(a_sticky_directory_keeps_the_users_apart)
{
    const fs_ino drop = dir(01777, 0, 0);

    set(make_file(v, drop, "x"), 0666, ANN, TEAM);
    T_ERRNO(EPERM, ASK_OF(as(BOB), FUSE_UNLINK, drop, "x"));
    T_ERRNO(EPERM, ASK_OF(as(0), FUSE_UNLINK, drop, "x"));
    T_OK(ASK_OF(as(ANN), FUSE_UNLINK, drop, "x"));
}

DESK(root_changes_no_quota)
{
    const struct fuse_setxattr_in in = {.size = 1};

    T_ERRNO(EPERM, ask(as(0), FUSE_SETXATTR, dir(0777, ID_NOBODY, ID_NOBODY), &in,
                       FUSE_COMPAT_SETXATTR_IN_SIZE,
                       (struct texts){"raftfs.quota.files", NULL, bytes_str("9")}));
}

static void note_uid(void *uid, const struct activity_row *add)
{
    *(uint32_t *)uid = add->uid;
}

DESK(a_mapped_page_is_not_counted_for_nobody)
{
    const fs_ino ino = file(0600, ANN, ANN);
    uint32_t uid = 0;
    const struct guest_observer counter = {.count = note_uid, .ctx = &uid};
    struct {
        struct fuse_in_header head;
        struct fuse_write_in in;
    } page = {{.len = sizeof(page), .opcode = FUSE_WRITE, .nodeid = ino},
              {.write_flags = FUSE_WRITE_CACHE}};

    T_OK(k_open(as(ANN), ino, O_RDWR, &page.in.fh));
    guests_serve_observed(desk.guests, desk.key, desk.mount, &desk.rights,
                          bytes_of(&page, sizeof(page)), &counter, &desk.out);
    assert_int_equal(uid, ACTIVITY_NO_UID);
}

/* --- groups --- */

DESK(a_user_may_be_in_any_group_of_the_range_or_in_none)
{
    T_OK(opens(as(BOB), file(0060, ANN, TEAM), O_RDWR));
    T_OK(opens(as_in(&desk, BOB, TEAM), file(0606, ANN, TEAM), O_RDWR));
    T_ERRNO(EACCES, opens(as(BOB), file(0642, ANN, TEAM), O_RDWR));
}

DESK(other_groups_give_nothing_even_as_the_primary_group)
{
    for (size_t i = 0; i < ARRAY_LEN(outsiders) - 1; i++)
        T_ERRNO(EACCES,
                opens(as_in(&desk, BOB, outsiders[i]), file(0660, ANN, outsiders[i]), O_RDONLY));
}

DESK(an_acl_counts_the_same_groups)
{
    const fs_ino ino = file(0600, BOSS, BOSS);

    T_OK(set_acl(v, ino, ACL_XATTR_ACCESS, "u::6 u:1000:0 g::6 g:100:4 g:1500:0 m::6 o::2"));
    T_OK(opens(as(BOB), ino, O_RDONLY));
    T_OK(opens(as(BOB), ino, O_WRONLY));
    T_ERRNO(EACCES, opens(as_in(&desk, BOB, BOSS), ino, O_RDWR));
    T_ERRNO(EACCES, opens(as(ANN), ino, O_RDONLY));
}

DESK(chgrp_works_within_the_range)
{
    const fs_ino ino = file(0644, ANN, ANN);

    T_OK(change_group(as(ANN), ino, TEAM));
    T_ERRNO(EPERM, change_group(as(BOB), ino, BOB));
    for (size_t i = 0; i < ARRAY_LEN(outsiders); i++)
        T_ERRNO(EPERM, change_group(as_in(&desk, ANN, outsiders[i]), ino, outsiders[i]));
}

DESK(with_another_primary_group_a_user_creates_only_in_setgid_directories)
{
    const struct fuse_create_in unnamed = {.flags = O_RDWR, .mode = 0600};
    const struct fuse_rename2_in hide = {.newdir = TOP, .flags = RENAME_WHITEOUT};
    const fs_ino team = dir(02770, 0, TEAM);
    struct kernel *k = as_in(&desk, ANN, BOSS);

    T_ERRNO(EACCES, (int)create(k, TOP));
    T_ERRNO(EACCES, (int)k_mkdir(k, TOP, "d", 0755));
    T_ERRNO(EACCES, ASK_OF(k, FUSE_SYMLINK, TOP, "s", "target"));
    T_ERRNO(EACCES, ASK(k, FUSE_TMPFILE, TOP, &unnamed, "/"));
    const struct fuse_link_in link = {.oldnodeid = (fs_ino)T_COUNT(create(k, team))};
    assert_int_equal(attr_of(v, link.oldnodeid).gid, TEAM);
    T_OK(ASK(k, FUSE_LINK, TOP, &link, "link"));
    T_ERRNO(EACCES, ASK(k, FUSE_RENAME2, TOP, &hide, "link", "moved"));
}

DESK(a_directory_becomes_setgid_only_for_a_group_of_the_range)
{
    const fs_ino ours = dir(0770, ANN, TEAM), theirs = dir(0770, ANN, BOSS);

    T_OK(k_chmod(as(ANN), ours, 02770));
    T_OK(k_chmod(as_in(&desk, ANN, BOSS), theirs, 02770));
    assert_int_equal(attr_of(v, ours).mode & 07777, 02770);
    assert_int_equal(attr_of(v, theirs).mode & 07777, 0770);
}

DESK(an_acl_clears_setgid_if_the_kernel_finds_no_membership)
{
    const struct acl acl = acl_of("u::7 g::7 o::0");
    const fs_ino team = dir(02770, ANN, TEAM);
    uint8_t value[ACL_XATTR_MAX];
    struct fuse_setxattr_in in = {.size = (uint32_t)acl_to_xattr(&acl, value)};
    const struct texts more = {ACL_XATTR_ACCESS, NULL, bytes_of(value, in.size)};

    T_OK(ask(as(ANN), FUSE_SETXATTR, team, &in, FUSE_COMPAT_SETXATTR_IN_SIZE, more));
    assert_true(attr_of(v, team).mode & S_ISGID);
    in.flags = GUEST_XATTR_KILL_SGID;
    T_OK(ask(as(ANN), FUSE_SETXATTR, team, &in, FUSE_COMPAT_SETXATTR_IN_SIZE, more));
    assert_false(attr_of(v, team).mode & S_ISGID);
}

DESK(a_create_that_meets_an_acl_is_left_to_the_kernel)
{
    const fs_ino ino = make_file(v, observer.home, "raced");
    const struct fuse_create_in in = {.flags = O_CREAT | O_RDWR, .mode = 0644};

    T_OK(set_acl(v, ino, ACL_XATTR_ACCESS, "u::6 g::6 g:1500:0 m::6 o::6"));
    T_ERRNO(ESTALE, ASK(as(BOB), FUSE_CREATE, TOP, &in, "raced"));
}

/* --- what can be reached --- */

static int reaches(fs_ino parent)
{
    struct fuse_attr attr;

    return k_getattr(as(0), file_in(parent, 0644, 0, 0), &attr);
}

DESK(an_inode_is_found_by_its_number_if_some_user_could_have_reached_it)
{
    const fs_ino named = dir(0700, 0, 0), barred = dir(0700, 0, 0);

    T_OK(reaches(dir(0700, 1999, 0)));
    T_OK(reaches(dir(0070, 1000, TEAM)));
    T_ERRNO(ESTALE, reaches(dir(0770, BOSS, BOSS)));
    T_OK(set_acl(v, named, ACL_XATTR_ACCESS, "u::7 u:1900:5 g::0 m::5 o::0"));
    T_OK(reaches(named));
    desk.rights.uids.at[0].last = BOB;
    T_OK(set_acl(v, barred, ACL_XATTR_ACCESS, "u::7 u:1000:0 u:1001:0 g::0 g:1500:5 m::5 o::0"));
    T_ERRNO(ESTALE, reaches(barred));
}

DESK(a_lookup_for_any_user_stays_within_the_certificate)
{
    const fs_ino ours = dir(0700, ANN, ANN), theirs = dir(0770, BOSS, BOSS);

    (void)make_file(v, ours, "x");
    (void)make_file(v, theirs, "x");
    T_ERRNO(EACCES, (int)k_lookup(as(0), ours, "x"));
    T_COUNT(k_lookup(as(GUEST_ANY_USER), ours, "x"));
    T_ERRNO(EACCES, (int)k_lookup(as(GUEST_ANY_USER), theirs, "x"));
}

DESK(the_mount_does_not_show_root_a_name_that_it_has_cached_for_a_user)
{
    const fs_ino home = dir(0700, ANN, ANN), inside = make_dir(v, home, "x");
    uint64_t before = 0;

    for (unsigned i = 0; i < 3; i++) {
        before = messages;
        assert_int_equal(k_lookup(as_in(&program, ANN, ANN), home, "x"), inside);
    }
    assert_int_equal(messages, before);
    T_ERRNO(EACCES, (int)k_lookup(as_in(&program, 0, 0), home, "x"));
}

/* --- another node --- */

static int claim(fs_ino ino, struct guest_user opener, uint32_t len)
{
    static uint64_t handle = 70;
    const struct guest_open_file was = {++handle, ino, 0, O_RDONLY | GUEST_HAS_OPENER, len};
    const struct fuse_read_in in = {.fh = handle, .size = 1};
    const int rc = ASK(as(0), GUEST_REOPEN, TOP, &was, NULL, NULL, bytes_of(&opener, len));

    return rc ? rc : ASK(as(0), FUSE_READ, ino, &in, NULL);
}

DESK(the_next_node_maps_an_opener_like_any_caller)
{
    const uint32_t len = sizeof(struct guest_user);

    T_OK(claim(file(0040, BOSS, TEAM), (struct guest_user){BOB, BOB}, len));
    T_ERRNO(EIO, claim(file(0440, BOSS, BOSS), (struct guest_user){BOB, BOSS}, len));
    T_ERRNO(EIO, claim(file(0440, BOSS, TEAM), (struct guest_user){BOSS, TEAM}, len));
    T_ERRNO(EIO, claim(file(0400, ANN, ANN), (struct guest_user){0, 0}, len));
    T_ERRNO(EINVAL, claim(file(0444, ANN, ANN), (struct guest_user){ANN, ANN}, len - 1));
}

DESK(the_files_of_several_users_move_together)
{
    const struct guest_leave_in in = {0};
    const fs_ino anns = file_in(dir(0700, ANN, ANN), 0600, ANN, ANN);
    const fs_ino teams = file_in(dir(0770, BOSS, TEAM), 0660, BOSS, TEAM);
    uint64_t of_ann, of_bob, lent;

    T_OK(k_open(as(ANN), anns, O_RDWR, &of_ann));
    T_OK(k_open(as(BOB), teams, O_RDWR, &of_bob));
    T_OK(k_chmod(as(ANN), anns, 0666));
    T_OK(k_open(as(BOB), anns, O_RDWR, &lent));
    T_OK(k_chmod(as(ANN), anns, 0400));
    T_OK(ASK(as(0), GUEST_LEAVE, TOP, &in, NULL));
    desk.guests = servers[2].guests;
    T_OK(ASK_OF(as(0), GUEST_REOPEN, TOP, NULL, NULL, answer_of(&desk)));
    T_OK(k_write(as(ANN), anns, of_ann, "text"));
    T_OK(k_write(as(BOB), teams, of_bob, "text"));
    T_OK(k_write(as(BOB), anns, lent, "text"));
}

DESK(other_certificates_list_no_opener)
{
    const struct guest_leave_in in = {0};
    struct guest_open_file was;
    uint64_t handle;

    T_COUNT(k_create(&observer.ann, TOP, "name", 0644, &handle));
    T_OK(ASK(&observer.ann, GUEST_LEAVE, TOP, &in, NULL));
    assert_int_equal(answer_of(&observer.ann).n, sizeof(was) + strlen("name"));
    memcpy(&was, answer_of(&observer.ann).p, sizeof(was));
    assert_false(was.flags & GUEST_HAS_OPENER);
}

DESK(after_a_failover_a_file_is_reopened_as_its_opener_whichever_user_reads)
{
    const fs_ino ino = file_in(dir(0700, ANN, ANN), 0600, ANN, ANN);
    struct fuse_read_in in = {.size = 1};

    T_OK(k_open(as_in(&program, ANN, ANN), ino, O_RDONLY, &in.fh));
    restart_process();
    servers[1].state = HIDDEN;
    T_OK(ASK(as_in(&program, 0, 0), FUSE_READ, ino, &in, NULL));
}

/* Returns how many it has got. */
static unsigned open_all(struct kernel *k)
{
    const fs_ino ino = file(0444, BOSS, TEAM);
    uint64_t handle;
    unsigned n = 0;
    int rc;

    while ((rc = k_open(k, ino, O_RDONLY, &handle)) == 0)
        n++;
    T_ERRNO(ENFILE, rc);
    return n;
}

DESK(one_user_leaves_open_files_for_the_others)
{
    assert_int_equal(open_all(as(ANN)), HANDLES_OF_USER);
    assert_int_equal(open_all(as(BOB)), HANDLES_MAX - HANDLES_OF_USER);
}

DESK(the_files_of_others_do_not_count_against_a_user)
{
    uint64_t handle;

    T_OK(k_open(as(BOB), file(0444, BOSS, TEAM), O_RDONLY, &handle));
    assert_int_equal(open_all(as(ANN)), HANDLES_OF_USER);
}

DESK(the_guest_of_a_single_user_has_no_reserve)
{
    desk.rights.uids.n = desk.rights.gids.n = 0;
    assert_int_equal(open_all(as(ANN)), HANDLES_MAX);
}

T_MAIN()
