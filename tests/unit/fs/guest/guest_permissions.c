/* SPDX-License-Identifier: Apache-2.0 */
/* A guest that acts as uid 1000 may do what Linux lets that user do, whatever its machine says. */
#include <stdio.h>
#include <unistd.h>
#include "fs/guest/permissions.h"
#include "tests/unit/fs/acl/acl_t.h"
#include "tests/unit/fs/guest/guest_t.h"

#define TOP FUSE_ROOT_ID
#define ME  1000
#define BOB 1001

/* /home, which all may write to, as uid 1000. */
struct view {
    struct node n;
    struct kernel k;
};

static void set(struct view *w, fs_ino ino, uint32_t mode, uint32_t uid, uint32_t gid)
{
    const struct volume_attr to = {.mode = mode, .uid = uid, .gid = gid};
    struct volume_attr a;
    T_OK(volume_setattr(w->n.m.v, ino, &root, VOLUME_UID | VOLUME_GID, &to, &a));
    T_OK(volume_setattr(w->n.m.v, ino, &root, VOLUME_MODE, &to, &a));
}

static struct view begin(void)
{
    struct view w = {.n = node_begin()};
    w.k = kernel_of(&w.n, "/home", 9);
    w.k.rights.one_user = true;
    w.k.rights.uid = w.k.rights.gid = ME;
    set(&w, w.n.home, 0777, 0, 0);
    return w;
}

static void end(struct view *w)
{
    kernel_end(&w->k);
    node_end(&w->n);
}

/* One in /home that was looked up. */
static uint64_t file(struct view *w, const char *name, uint32_t mode, uint32_t uid)
{
    set(w, make_file(w->n.m.v, w->n.home, name), mode, uid, uid);
    return (uint64_t)T_COUNT(k_lookup(&w->k, TOP, name));
}

static uint64_t dir(struct view *w, const char *name, uint32_t mode, uint32_t uid)
{
    set(w, make_dir(w->n.m.v, w->n.home, name), mode, uid, uid);
    return (uint64_t)T_COUNT(k_lookup(&w->k, TOP, name));
}

static uint32_t mode_of(struct view *w, uint64_t node)
{
    return attr_of(w->n.m.v, node).mode & 07777;
}

TEST(a_name_is_found_in_a_directory_that_it_may_search)
{
    struct view w = begin();
    uint64_t d = dir(&w, "d", 0744, BOB), x = dir(&w, "x", 0711, BOB), fh;
    T_ERRNO(EACCES, (int)k_lookup(&w.k, d, "f"));
    T_ERRNO(ENOENT, (int)k_lookup(&w.k, x, "f"));
    T_OK(k_open(&w.k, d, O_DIRECTORY, &fh));
    T_ERRNO(EACCES, k_open(&w.k, x, O_DIRECTORY, &fh));
    end(&w);
}

TEST(names_change_in_a_directory_that_it_may_write_to)
{
    struct view w = begin();
    uint64_t d = dir(&w, "d", 0755, BOB), f = file(&w, "f", 0644, ME), fh;
    const struct fuse_mknod_in fifo = {.mode = S_IFIFO | 0644};
    const struct fuse_link_in link = {.oldnodeid = f};
    const struct fuse_rename_in in = {.newdir = d}, out = {.newdir = TOP};
    make_file(w.n.m.v, d, "g");
    T_ERRNO(EACCES, (int)k_create(&w.k, d, "n", 0644, &fh));
    T_ERRNO(EACCES, (int)k_mkdir(&w.k, d, "n", 0755));
    T_ERRNO(EACCES, ASK(&w.k, FUSE_MKNOD, d, &fifo, "n"));
    T_ERRNO(EACCES, ASK_OF(&w.k, FUSE_SYMLINK, d, "n", "to"));
    T_ERRNO(EACCES, ASK(&w.k, FUSE_LINK, d, &link, "n"));
    T_ERRNO(EACCES, ASK_OF(&w.k, FUSE_UNLINK, d, "g"));
    T_ERRNO(EACCES, ASK_OF(&w.k, FUSE_RMDIR, d, "g"));
    T_ERRNO(EACCES, ASK(&w.k, FUSE_RENAME, TOP, &in, "f", "f"));
    T_ERRNO(EACCES, ASK(&w.k, FUSE_RENAME, d, &out, "g", "g"));
    const struct fuse_create_in unnamed = {.flags = O_RDWR, .mode = S_IFREG | 0600};
    T_ERRNO(EACCES, ASK(&w.k, FUSE_TMPFILE, d, &unnamed, "/"));
    T_OK(ASK(&w.k, FUSE_TMPFILE, TOP, &unnamed, "/"));
    end(&w);
}

TEST(in_a_sticky_directory_others_files_stay)
{
    struct view w = begin();
    const struct fuse_rename_in in = {.newdir = TOP};
    set(&w, w.n.home, 01777, 0, 0);
    (void)file(&w, "his", 0666, BOB);
    (void)file(&w, "mine", 0666, ME);
    T_ERRNO(EPERM, ASK_OF(&w.k, FUSE_UNLINK, TOP, "his"));
    T_ERRNO(EPERM, ASK(&w.k, FUSE_RENAME, TOP, &in, "his", "x"));
    T_ERRNO(EPERM, ASK(&w.k, FUSE_RENAME, TOP, &in, "mine", "his"));
    T_OK(ASK_OF(&w.k, FUSE_UNLINK, TOP, "mine"));
    end(&w);
}

TEST(a_directory_gets_another_parent_by_who_may_write_to_it)
{
    struct view w = begin();
    uint64_t d = dir(&w, "d", 0777, ME);
    struct fuse_rename2_in in = {.newdir = d};
    (void)dir(&w, "his", 0755, BOB);
    T_ERRNO(EACCES, ASK(&w.k, FUSE_RENAME2, TOP, &in, "his", "x"));
    (void)file(&w, "f", 0644, ME);
    make_dir(w.n.m.v, d, "his");
    in.flags = RENAME_EXCHANGE;
    T_ERRNO(EACCES, ASK(&w.k, FUSE_RENAME2, TOP, &in, "f", "his"));
    in = (struct fuse_rename2_in){.newdir = TOP};
    T_OK(ASK(&w.k, FUSE_RENAME2, TOP, &in, "his", "x"));
    end(&w);
}

TEST(a_file_opens_as_its_mode_says)
{
    struct view w = begin();
    uint64_t none = file(&w, "none", 0600, BOB), reads = file(&w, "reads", 0604, BOB), fh;
    uint64_t writes = file(&w, "writes", 0602, BOB), own = file(&w, "own", 0077, ME);
    T_ERRNO(EACCES, k_open(&w.k, none, O_RDONLY, &fh));
    T_OK(k_open(&w.k, reads, O_RDONLY, &fh));
    T_ERRNO(EACCES, k_open(&w.k, reads, O_WRONLY, &fh));
    T_ERRNO(EACCES, k_open(&w.k, reads, O_RDWR, &fh));
    T_ERRNO(EACCES, k_open(&w.k, reads, O_RDONLY | O_TRUNC, &fh));
    T_ERRNO(EPERM, k_open(&w.k, reads, O_RDONLY | O_NOATIME, &fh));
    T_OK(k_open(&w.k, writes, O_WRONLY | O_TRUNC, &fh));
    T_ERRNO(EACCES, k_open(&w.k, writes, O_RDONLY, &fh));
    T_ERRNO(EACCES, k_open(&w.k, own, O_RDONLY, &fh)); /* the owner's bits count alone */
    set(&w, reads, 0604, BOB, ME);
    T_ERRNO(EACCES, k_open(&w.k, reads, O_RDONLY, &fh)); /* and the group's */
    end(&w);
}

TEST(a_program_runs_though_it_cannot_be_read)
{
    struct view w = begin();
    uint64_t x = file(&w, "x", 0711, BOB), plain = file(&w, "plain", 0644, BOB), fh;
    T_ERRNO(EACCES, k_open(&w.k, x, O_RDONLY, &fh));
    T_OK(k_open(&w.k, x, O_RDONLY | GUEST_O_EXEC, &fh));
    T_ERRNO(EACCES, k_open(&w.k, plain, O_RDONLY | GUEST_O_EXEC, &fh));
    T_ERRNO(EACCES, k_open(&w.k, x, O_WRONLY | GUEST_O_EXEC, &fh));
    end(&w);
}

static int ask_access(struct view *w, uint64_t node, uint32_t mask)
{
    const struct fuse_access_in in = {.mask = mask};
    return ASK(&w->k, FUSE_ACCESS, node, &in, NULL);
}

TEST(access_tells_the_same)
{
    struct view w = begin();
    uint64_t f = file(&w, "f", 0604, BOB);
    T_OK(ask_access(&w, f, R_OK));
    T_ERRNO(EACCES, ask_access(&w, f, W_OK));
    T_ERRNO(EACCES, ask_access(&w, f, R_OK | X_OK));
    w.k.rights.read_only = true;
    T_ERRNO(EROFS, ask_access(&w, f, W_OK));
    end(&w);
}

static int change(struct view *w, uint64_t node, struct fuse_setattr_in in)
{
    return ASK(&w->k, FUSE_SETATTR, node, &in, NULL);
}

TEST(mode_and_owner_are_the_owners_to_change)
{
    struct view w = begin();
    uint64_t his = file(&w, "his", 0666, BOB), mine = file(&w, "mine", 0644, ME);
    T_ERRNO(EPERM, k_chmod(&w.k, his, 0777));
    T_OK(k_chmod(&w.k, mine, 0600));
    T_ERRNO(EPERM, change(&w, mine, (struct fuse_setattr_in){.valid = FATTR_UID, .uid = BOB}));
    T_ERRNO(EPERM, change(&w, his, (struct fuse_setattr_in){.valid = FATTR_UID, .uid = ME}));
    T_ERRNO(EPERM, change(&w, mine, (struct fuse_setattr_in){.valid = FATTR_GID, .gid = BOB}));
    T_ERRNO(EPERM, change(&w, his, (struct fuse_setattr_in){.valid = FATTR_GID, .gid = ME}));
    set(&w, mine, 0644, ME, BOB);
    T_OK(change(&w, mine, (struct fuse_setattr_in){.valid = FATTR_GID, .gid = ME}));
    assert_int_equal(attr_of(w.n.m.v, mine).gid, ME);
    end(&w);
}

TEST(setgid_is_for_its_own_group)
{
    struct view w = begin();
    w.k.rights.privileged = true;
    uint64_t f = file(&w, "f", 0755, ME), d = dir(&w, "d", 0755, ME);
    set(&w, f, 0755, ME, BOB);
    set(&w, d, 0755, ME, BOB);
    T_OK(k_chmod(&w.k, f, 06755));
    T_OK(k_chmod(&w.k, d, 02755));
    assert_int_equal(mode_of(&w, f), 04755);
    assert_int_equal(mode_of(&w, d), 0755);
    set(&w, f, 0755, ME, ME);
    T_OK(k_chmod(&w.k, f, 02755));
    assert_int_equal(mode_of(&w, f), 02755);
    end(&w);
}

TEST(truncating_a_file_needs_write_permission)
{
    struct view w = begin();
    uint64_t his = file(&w, "his", 0644, BOB), mine = file(&w, "mine", 0644, ME), fh;
    T_ERRNO(EACCES, change(&w, his, (struct fuse_setattr_in){.valid = FATTR_SIZE}));
    T_OK(k_open(&w.k, mine, O_RDWR, &fh));
    set(&w, mine, 0444, ME, ME);
    struct fuse_setattr_in in = {.valid = FATTR_SIZE | FATTR_FH, .fh = fh, .size = 5};
    T_OK(change(&w, mine, in)); /* it was opened for that before */
    assert_int_equal(attr_of(w.n.m.v, mine).size, 5);
    T_OK(k_open(&w.k, mine, O_RDONLY, &in.fh));
    T_ERRNO(EBADF, change(&w, mine, in));
    T_ERRNO(EIO, change(&w, his, in));
    end(&w);
}

TEST(who_may_write_sets_the_present_time_and_the_owner_any)
{
    struct view w = begin();
    uint64_t none = file(&w, "none", 0644, BOB), writes = file(&w, "writes", 0666, BOB);
    uint64_t mine = file(&w, "mine", 0444, ME);
    const struct fuse_setattr_in touch = {.valid = FATTR_ATIME | FATTR_MTIME | FATTR_ATIME_NOW |
                                                   FATTR_MTIME_NOW};
    const struct fuse_setattr_in old = {.valid = FATTR_MTIME, .mtime = 1000};
    const struct fuse_setattr_in one = {.valid = FATTR_ATIME | FATTR_ATIME_NOW};
    T_ERRNO(EACCES, change(&w, none, touch));
    T_OK(change(&w, writes, touch));
    T_ERRNO(EPERM, change(&w, writes, old));
    T_ERRNO(EPERM, change(&w, writes, one));
    T_OK(change(&w, mine, old));
    assert_int_equal(attr_of(w.n.m.v, mine).mtime_ns, UINT64_C(1000000000000));
    end(&w);
}

TEST(devices_are_roots_to_make)
{
    struct view w = begin();
    struct fuse_mknod_in in = {.mode = S_IFBLK | 0666, .rdev = 0x801};
    T_ERRNO(EPERM, ASK(&w.k, FUSE_MKNOD, TOP, &in, "sda1"));
    in = (struct fuse_mknod_in){.mode = S_IFCHR | 0666, .rdev = 0x103};
    T_ERRNO(EPERM, ASK(&w.k, FUSE_MKNOD, TOP, &in, "null"));
    in.rdev = 0; /* a union file system's mark */
    T_OK(ASK(&w.k, FUSE_MKNOD, TOP, &in, "whiteout"));
    in.mode = S_IFMT | 0666;
    T_ERRNO(EINVAL, ASK(&w.k, FUSE_MKNOD, TOP, &in, "odd"));
    end(&w);
}

TEST(another_name_is_given_to_what_it_may_read_and_write)
{
    struct view w = begin();
    struct fuse_link_in in = {.oldnodeid = file(&w, "reads", 0644, BOB)};
    T_ERRNO(EPERM, ASK(&w.k, FUSE_LINK, TOP, &in, "a"));
    in.oldnodeid = file(&w, "setuid", 04777, BOB);
    T_ERRNO(EPERM, ASK(&w.k, FUSE_LINK, TOP, &in, "b"));
    in.oldnodeid = file(&w, "writes", 0666, BOB);
    T_OK(ASK(&w.k, FUSE_LINK, TOP, &in, "c"));
    in.oldnodeid = file(&w, "mine", 0, ME);
    T_OK(ASK(&w.k, FUSE_LINK, TOP, &in, "d"));
    end(&w);
}

static int set_xattr(struct view *w, uint64_t node, const char *name)
{
    const struct {
        uint32_t size, flags;
    } in = {.size = 1};
    return ASK(&w->k, FUSE_SETXATTR, node, &in, name, NULL, bytes_str("x"));
}

static int get_xattr(struct view *w, uint64_t node, const char *name)
{
    const struct fuse_getxattr_in in = {.size = 16};
    return ASK(&w->k, FUSE_GETXATTR, node, &in, name);
}

TEST(attributes_of_each_kind_have_their_rule)
{
    struct view w = begin();
    uint64_t none = file(&w, "none", 0600, BOB), reads = file(&w, "reads", 0644, BOB);
    uint64_t mine = file(&w, "mine", 0600, ME), sticky = dir(&w, "sticky", 01777, BOB);
    T_ERRNO(EACCES, set_xattr(&w, reads, "user.a"));
    T_ERRNO(ENODATA, get_xattr(&w, reads, "user.a"));
    T_ERRNO(EACCES, get_xattr(&w, none, "user.a"));
    T_ERRNO(EPERM, set_xattr(&w, sticky, "user.a"));
    T_ERRNO(EPERM, set_xattr(&w, mine, "security.capability"));
    T_ERRNO(EPERM, set_xattr(&w, mine, "trusted.a"));
    T_ERRNO(EPERM, ASK_OF(&w.k, FUSE_REMOVEXATTR, mine, "trusted.a"));
    T_OK(set_xattr(&w, mine, "user.a"));
    T_OK(get_xattr(&w, mine, "user.a"));
    T_OK(ASK_OF(&w.k, FUSE_SYMLINK, TOP, "link", "to"));
    T_ERRNO(EPERM, set_xattr(&w, (uint64_t)k_lookup(&w.k, TOP, "link"), "user.a"));
    end(&w);
}

TEST(trusted_attributes_are_not_there_for_users)
{
    struct view w = begin();
    uint64_t mine = file(&w, "mine", 0600, ME);
    const struct fuse_getxattr_in in = {.size = 100};
    T_OK(volume_setxattr(w.n.m.v, mine, "trusted.a", "x", 1, 0, &root));
    T_OK(volume_setxattr(w.n.m.v, mine, "user.b", "x", 1, 0, &root));
    T_ERRNO(ENODATA, get_xattr(&w, mine, "trusted.a"));
    T_OK(ASK(&w.k, FUSE_LISTXATTR, mine, &in, NULL));
    assert_int_equal(answer_of(&w.k).n, sizeof("user.b"));
    w.k.rights.uid = 0;
    T_OK(get_xattr(&w, mine, "trusted.a"));
    T_OK(ASK(&w.k, FUSE_LISTXATTR, mine, &in, NULL));
    assert_int_equal(answer_of(&w.k).n, sizeof("user.b") + sizeof("trusted.a"));
    end(&w);
}

TEST(what_it_writes_to_does_not_run_as_its_owner)
{
    struct view w = begin();
    uint64_t f = file(&w, "f", 04777, BOB), g = file(&w, "g", 04777, BOB), fh;
    T_OK(k_open(&w.k, f, O_WRONLY, &fh));
    T_OK(k_write(&w.k, f, fh, "x"));
    T_OK(k_flush(&w.k, f, fh, 1));
    assert_int_equal(mode_of(&w, f), 0777);
    T_OK(k_open(&w.k, g, O_WRONLY | O_TRUNC, &fh));
    T_OK(k_flush(&w.k, g, fh, 1));
    assert_int_equal(mode_of(&w, g), 0777);
    end(&w);
}

TEST(its_machine_cannot_say_that_it_is_somebody_else)
{
    struct view w = begin();
    uint64_t none = file(&w, "none", 0600, BOB), fh;
    w.k.uid = 0;
    T_ERRNO(EACCES, k_open(&w.k, none, O_RDONLY, &fh));
    w.k.uid = BOB;
    T_ERRNO(EACCES, k_open(&w.k, none, O_RDONLY, &fh));
    int64_t f = T_COUNT(k_create(&w.k, TOP, "new", 0644, &fh));
    assert_int_equal(attr_of(w.n.m.v, (fs_ino)f).uid, ME);
    assert_int_equal(attr_of(w.n.m.v, (fs_ino)f).gid, ME);
    end(&w);
}

TEST(uid_0_is_root_in_its_directory)
{
    struct view w = begin();
    uint64_t none = file(&w, "none", 0, BOB), fh;
    w.k.rights.uid = w.k.rights.gid = 0;
    w.k.uid = BOB;
    T_OK(k_open(&w.k, none, O_RDWR, &fh));
    T_ERRNO(EACCES, k_open(&w.k, none, O_RDONLY | GUEST_O_EXEC, &fh));
    T_OK(change(&w, none, (struct fuse_setattr_in){.valid = FATTR_UID, .uid = ME}));
    end(&w);
}

TEST(else_the_machines_word_counts)
{
    struct node n = node_begin();
    fs_ino f = make_file(n.m.v, n.home, "f");
    uint64_t fh;
    n.lab.uid = BOB;
    n.lab.gid = 77;
    assert_int_equal(k_lookup(&n.lab, TOP, "f"), f);
    T_OK(k_open(&n.lab, f, O_RDWR, &fh)); /* its kernel has looked at the mode */
    int64_t g = T_COUNT(k_create(&n.lab, TOP, "g", 0644, &fh));
    assert_int_equal(attr_of(n.m.v, (fs_ino)g).uid, BOB);
    assert_int_equal(attr_of(n.m.v, (fs_ino)g).gid, 77);
    node_end(&n);
}

/* In a group that the request does not tell of. */
TEST(a_setgid_bit_that_its_kernel_lets_pass_stays)
{
    struct node n = node_begin();
    const struct volume_attr to = {.uid = BOB, .gid = 77};
    struct volume_attr a;
    fs_ino f = make_file(n.m.v, n.home, "f");
    T_OK(volume_setattr(n.m.v, f, &root, VOLUME_UID | VOLUME_GID, &to, &a));
    n.lab.uid = n.lab.gid = BOB;
    n.lab.rights.privileged = true;
    assert_int_equal(k_lookup(&n.lab, TOP, "f"), f);
    T_OK(k_chmod(&n.lab, f, 02755));
    assert_int_equal(attr_of(n.m.v, f).mode & 07777, 02755);
    node_end(&n);
}

static int guest_sets_acl(struct view *w, uint64_t node, const char *name, const char *text)
{
    const struct acl acl = acl_of(text);
    uint8_t value[ACL_XATTR_MAX];
    const struct fuse_getxattr_in in = {.size = (uint32_t)acl_to_xattr(&acl, value)}; /* as long */
    return ASK(&w->k, FUSE_SETXATTR, node, &in, name, NULL, bytes_of(value, in.size));
}

TEST(an_acl_gives_access_and_takes_it_away)
{
    struct view w = begin();
    uint64_t f = file(&w, "f", 0600, BOB), d = dir(&w, "d", 0777, BOB), fh;
    T_OK(set_acl(w.n.m.v, f, ACL_XATTR_ACCESS, "u::6 u:1000:4 g::0 m::6 o::0"));
    T_OK(k_open(&w.k, f, O_RDONLY, &fh));
    T_ERRNO(EACCES, k_open(&w.k, f, O_WRONLY, &fh));
    T_OK(set_acl(w.n.m.v, d, ACL_XATTR_ACCESS, "u::7 g::7 g:1000:0 m::7 o::7"));
    T_ERRNO(EACCES, (int)k_lookup(&w.k, d, "f"));
    end(&w);
}

TEST(only_the_owner_changes_an_acl_and_not_that_of_a_setuid_program)
{
    const char *const acl = "u::7 u:5:7 g::0 m::7 o::0";
    struct view w = begin();
    uint64_t his = dir(&w, "his", 0777, BOB), mine = file(&w, "mine", 0600, ME);
    T_ERRNO(EPERM, guest_sets_acl(&w, his, ACL_XATTR_ACCESS, acl));
    T_ERRNO(EPERM, guest_sets_acl(&w, his, ACL_XATTR_DEFAULT, acl));
    T_ERRNO(EPERM, ASK_OF(&w.k, FUSE_REMOVEXATTR, his, ACL_XATTR_ACCESS));
    T_ERRNO(EPERM, guest_sets_acl(&w, file(&w, "program", 04700, ME), ACL_XATTR_ACCESS, acl));
    T_OK(guest_sets_acl(&w, mine, ACL_XATTR_ACCESS, acl));
    assert_string_equal(get_acl(w.n.m.v, mine, ACL_XATTR_ACCESS), acl);
    end(&w);
}

/* For a certificate without a user. */
static struct view begin_as(uint32_t uid, uint32_t gid)
{
    struct view w = begin();
    w.k.rights.one_user = false;
    w.k.uid = uid;
    w.k.gid = gid;
    return w;
}

TEST(a_node_that_is_asked_to_check_the_owner_names_it_in_its_refusal)
{
    struct view w = begin_as(ME, GUEST_CHECK_OWNER);
    const uint64_t his = file(&w, "his", 0666, BOB);
    const struct guest_owner bob = {BOB, BOB};
    T_ERRNO(GUEST_NOT_OWNER, k_chmod(&w.k, his, 0600));
    assert_true(bytes_eq(answer_of(&w.k), bytes_of(&bob, sizeof(bob))));
    assert_int_equal(mode_of(&w, his), 0666);
    end(&w);
}

TEST(what_the_callers_groups_may_allow_passes_the_check_of_the_owner)
{
    struct view w = begin_as(ME, GUEST_CHECK_OWNER);
    const struct fuse_setattr_in chgrp = {.valid = FATTR_GID, .gid = BOB};
    const struct fuse_setattr_in touch = {.valid = FATTR_ATIME | FATTR_ATIME_NOW | FATTR_MTIME |
                                                   FATTR_MTIME_NOW};
    T_OK(ASK(&w.k, FUSE_SETATTR, file(&w, "mine", 0600, ME), &chgrp, NULL));
    T_OK(ASK(&w.k, FUSE_SETATTR, file(&w, "his", 0660, BOB), &touch, NULL));
    end(&w);
}

TEST(a_node_checks_no_owner_unless_it_is_asked_to)
{
    struct view w = begin_as(ME, ME);
    T_OK(k_chmod(&w.k, file(&w, "his", 0666, BOB), 0600));
    end(&w);
}

T_MAIN()
