/* SPDX-License-Identifier: Apache-2.0 */
/* Root on a guest's machine leaves nothing that gives privileges on another one. */
#include <stdio.h>
#include <sys/sysmacros.h>
#include "tests/unit/fs/guest/guest_t.h"

#define TOP        FUSE_ROOT_ID
#define CAPABILITY "security.capability"

static int k_mknod(struct kernel *k, const char *name, uint32_t mode, uint32_t rdev)
{
    const struct fuse_mknod_in in = {.mode = mode, .rdev = rdev};
    return ASK(k, FUSE_MKNOD, TOP, &in, name);
}

static int k_setxattr(struct kernel *k, uint64_t node, const char *name)
{
    const uint32_t in[] = {1, 0};
    return ask(k, FUSE_SETXATTR, node, in, sizeof(in), (struct texts){name, NULL, bytes_str("x")});
}

static void set_mode(struct volume *v, fs_ino ino, uint32_t mode)
{
    struct volume_attr a = {.mode = mode};
    T_OK(volume_setattr(v, ino, &root, VOLUME_MODE, &a, &a));
}

enum kind { SETUID, SETGID, CAPABLE, DEVICE, KINDS };

static void give_privilege(struct volume *v, fs_ino ino, enum kind kind)
{
    if (kind == CAPABLE)
        T_OK(volume_setxattr(v, ino, CAPABILITY, "x", 1, 0, &root));
    else
        set_mode(v, ino, kind == SETUID ? 04750 : 02750);
}

/* "p" in the guest's directory, made by somebody else. */
static fs_ino make_privileged(struct node *n, enum kind kind)
{
    struct volume_attr a;
    if (kind == DEVICE)
        T_OK(volume_mknod(n->m.v, n->home, "p", &root, S_IFBLK | 0600, (uint32_t)makedev(8, 0),
                          NULL, &a));
    else
        give_privilege(n->m.v, make_file(n->m.v, n->home, "p"), kind);
    return (fs_ino)T_COUNT(k_lookup(&n->lab, TOP, "p"));
}

static bool is_privileged(struct volume *v, fs_ino ino)
{
    return (attr_of(v, ino).mode & 06000) || volume_getxattr(v, ino, CAPABILITY, NULL, 0) >= 0;
}

TEST(it_makes_no_setuid_or_setgid_file)
{
    static const uint32_t modes[] = {04755, 02755, 02644};
    struct node n = node_begin();
    uint64_t fh, f = (uint64_t)T_COUNT(k_create(&n.lab, TOP, "f", 0755, &fh));
    for (size_t i = 0; i < ARRAY_LEN(modes); i++) {
        const struct fuse_create_in in = {.flags = O_RDWR, .mode = S_IFREG | modes[i]};
        T_ERRNO(EPERM, ASK(&n.lab, FUSE_CREATE, TOP, &in, "g"));
        T_ERRNO(EPERM, ASK(&n.lab, FUSE_TMPFILE, TOP, &in, "/"));
        T_ERRNO(EPERM, k_mknod(&n.lab, "g", modes[i], 0));
        T_ERRNO(EPERM, k_chmod(&n.lab, f, modes[i]));
        T_ERRNO(EPERM, k_chmod(&n.lab, f, S_IFDIR | modes[i]));
        T_ERRNO(EPERM, ASK(&n.ann, FUSE_CREATE, TOP, &in, "g"));
    }
    node_end(&n);
}

TEST(a_directory_may_be_setgid)
{
    struct node n = node_begin();
    uint64_t d = (uint64_t)T_COUNT(k_mkdir(&n.lab, TOP, "d", 0755));
    T_OK(k_chmod(&n.lab, d, 02775));
    assert_int_equal(attr_of(n.m.v, d).mode, S_IFDIR | 02775);
    node_end(&n);
}

TEST(it_makes_no_device_but_a_whiteout)
{
    struct node n = node_begin();
    T_ERRNO(EPERM, k_mknod(&n.lab, "mem", S_IFCHR | 0666, (uint32_t)makedev(1, 1)));
    T_ERRNO(EPERM, k_mknod(&n.lab, "disk", S_IFBLK | 0666, (uint32_t)makedev(8, 0)));
    T_OK(k_mknod(&n.lab, "whiteout", S_IFCHR, 0));
    T_OK(k_mknod(&n.lab, "fifo", S_IFIFO | 0666, 0));
    node_end(&n);
}

TEST(it_changes_no_security_or_trusted_attribute)
{
    struct node n = node_begin();
    uint64_t fh, f = (uint64_t)T_COUNT(k_create(&n.lab, TOP, "f", 0755, &fh));
    T_ERRNO(EPERM, k_setxattr(&n.lab, f, CAPABILITY));
    T_ERRNO(EPERM, k_setxattr(&n.lab, f, "security.selinux"));
    T_ERRNO(EPERM, k_setxattr(&n.lab, f, "trusted.overlay.redirect"));
    T_OK(volume_setxattr(n.m.v, f, "security.selinux", "x", 1, 0, &root));
    T_ERRNO(EPERM, ASK_OF(&n.lab, FUSE_REMOVEXATTR, f, "security.selinux"));
    T_OK(k_setxattr(&n.lab, f, "user.note"));
    node_end(&n);
}

enum modification { WRITE, MAPPED, TRUNCATE, OPEN_TRUNC, PUNCH, CHOWN, CHANGES };

static int change(struct kernel *k, uint64_t f, uint64_t fh, enum modification how)
{
    const struct fuse_write_in page = {.fh = fh, .size = 1, .write_flags = FUSE_WRITE_CACHE};
    const struct fuse_setattr_in size = {.valid = FATTR_SIZE, .size = 7},
                                 owner = {.valid = FATTR_UID, .uid = 7};
    const struct fuse_fallocate_in hole = {
        .fh = fh, .length = 1, .mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE};
    switch (how) {
    case WRITE:
        return k_write(k, f, fh, "x");
    case MAPPED:
        return ASK(k, FUSE_WRITE, f, &page, NULL, NULL, bytes_str("x"));
    case TRUNCATE:
        return ASK(k, FUSE_SETATTR, f, &size, NULL);
    case OPEN_TRUNC:
        return k_open(k, f, O_WRONLY | O_TRUNC, &fh);
    case PUNCH:
        return ASK(k, FUSE_FALLOCATE, f, &hole, NULL);
    default:
        return ASK(k, FUSE_SETATTR, f, &owner, NULL);
    }
}

/* It gets its privilege on another mount, while the guest has it open. */
TEST(a_file_that_it_changes_loses_its_privilege_at_once)
{
    for (enum kind kind = 0; kind < DEVICE; kind++) {
        for (enum modification how = 0; how < CHANGES; how++) {
            struct node n = node_begin();
            struct mount elsewhere = mount_on(n.cluster);
            uint64_t fh, f = (uint64_t)T_COUNT(k_create(&n.lab, TOP, "f", 0755, &fh));
            give_privilege(elsewhere.v, f, kind);
            T_OK(change(&n.lab, f, fh, how));
            if (is_privileged(elsewhere.v, f))
                fail_msg("kind %d survives change %d", kind, how);
            mount_end(&elsewhere);
            node_end(&n);
        }
    }
}

TEST(a_privileged_file_gets_no_other_name)
{
    for (enum kind kind = 0; kind < KINDS; kind++) {
        struct node n = node_begin();
        const struct fuse_link_in link = {.oldnodeid = make_privileged(&n, kind)};
        const struct fuse_rename2_in move = {.newdir = TOP},
                                     exchange = {.newdir = TOP, .flags = RENAME_EXCHANGE};
        make_file(n.m.v, n.home, "plain");
        T_ERRNO(EPERM, ASK(&n.lab, FUSE_LINK, TOP, &link, "q"));
        T_ERRNO(EPERM, ASK(&n.lab, FUSE_RENAME2, TOP, &move, "p", "q"));
        T_ERRNO(EPERM, ASK(&n.lab, FUSE_RENAME2, TOP, &exchange, "plain", "p"));
        T_OK(ASK_OF(&n.lab, FUSE_UNLINK, TOP, "p"));
        node_end(&n);
    }
}

TEST(a_privileged_file_is_opened_to_no_further_user)
{
    const struct fuse_setattr_in owner = {.valid = FATTR_UID, .uid = 1000};
    for (enum kind kind = 0; kind < KINDS; kind++) {
        struct node n = node_begin();
        fs_ino p = make_privileged(&n, kind);
        T_ERRNO(EPERM, k_chmod(&n.lab, p, attr_of(n.m.v, p).mode | 0777));
        if (kind == DEVICE)
            T_ERRNO(EPERM, ASK(&n.lab, FUSE_SETATTR, p, &owner, NULL));
        node_end(&n);
    }
}

TEST(a_privileged_certificate_allows_all_that)
{
    struct node n = node_begin();
    n.lab.rights.privileged = true;
    uint64_t fh, f = (uint64_t)T_COUNT(k_create(&n.lab, TOP, "f", 04755, &fh));
    const struct fuse_link_in link = {.oldnodeid = f};
    T_OK(k_write(&n.lab, f, fh, "x"));
    T_OK(ASK(&n.lab, FUSE_LINK, TOP, &link, "g"));
    T_OK(k_setxattr(&n.lab, f, CAPABILITY));
    T_OK(k_mknod(&n.lab, "null", S_IFCHR | 0666, (uint32_t)makedev(1, 3)));
    assert_int_equal(attr_of(n.m.v, f).mode, S_IFREG | 04755);
    node_end(&n);
}

T_MAIN()
