/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Validates requests. Everything that a guest sends passes this table first, so a handler can rely
 * on a complete fixed part, terminated strings, and names that are one path component. Handlers
 * check the meaning of numbers themselves.
 */
#include <linux/limits.h>
#include "fs/guest/impl.h"

#define FIXED(member) sizeof(((union op_args *)NULL)->member)
#define KINDS         64

static_assert(sizeof(union op_args) <= UINT8_MAX, "op_kind.fixed");

static const struct op_kind kinds[KINDS] = {
    [FUSE_LOOKUP] = {0, "n", false, 0, op_lookup},
    [FUSE_FORGET] = {FIXED(forget), "", false, OP_NO_INODE | OP_SILENT, op_forget},
    [FUSE_BATCH_FORGET] = {FIXED(forgets), "", true, OP_NO_INODE | OP_SILENT, op_forget_many},
    [FUSE_MKNOD] = {FIXED(mknod), "n", false, OP_CHANGES, op_mknod},
    [FUSE_MKDIR] = {FIXED(mkdir), "n", false, OP_CHANGES, op_mkdir},
    [FUSE_SYMLINK] = {0, "nt", false, OP_CHANGES, op_symlink},
    [FUSE_UNLINK] = {0, "n", false, OP_CHANGES, op_unlink},
    [FUSE_RMDIR] = {0, "n", false, OP_CHANGES, op_rmdir},
    [FUSE_RENAME] = {FIXED(rename), "nn", false, OP_CHANGES, op_rename},
    [FUSE_RENAME2] = {FIXED(rename2), "nn", false, OP_CHANGES, op_rename2},
    [FUSE_LINK] = {FIXED(link), "n", false, OP_CHANGES, op_link},
    [FUSE_OPENDIR] = {FIXED(open), "", false, 0, op_opendir},
    [FUSE_READDIR] = {FIXED(read), "", false, 0, op_readdir},
    [FUSE_RELEASEDIR] = {FIXED(release), "", false, OP_NO_INODE, op_release},
    /* Every acknowledged change of a directory is durable already. */
    [FUSE_FSYNCDIR] = {FIXED(fsync), "", false, 0, op_nothing},

    [FUSE_GETATTR] = {FIXED(getattr), "", false, 0, op_getattr},
    [STATX_OPCODE] = {FIXED(statx), "", false, 0, op_statx},
    [FUSE_SETATTR] = {FIXED(setattr), "", false, OP_CHANGES, op_setattr},
    [FUSE_READLINK] = {0, "", false, 0, op_readlink},
    [FUSE_ACCESS] = {FIXED(access), "", false, 0, op_access},
    [FUSE_STATFS] = {0, "", false, OP_NO_INODE, op_statfs},
    [FUSE_SETXATTR] = {FUSE_COMPAT_SETXATTR_IN_SIZE, "x", true, OP_CHANGES, op_setxattr},
    [FUSE_GETXATTR] = {FIXED(getxattr), "x", false, 0, op_getxattr},
    [FUSE_LISTXATTR] = {FIXED(getxattr), "", false, 0, op_listxattr},
    [FUSE_REMOVEXATTR] = {0, "x", false, OP_CHANGES, op_removexattr},

    [FUSE_OPEN] = {FIXED(open), "", false, 0, op_open},
    [FUSE_CREATE] = {FIXED(create), "n", false, OP_CHANGES, op_create},
    [FUSE_TMPFILE] = {FIXED(create), "t", false, OP_CHANGES, op_tmpfile},
    [FUSE_READ] = {FIXED(read), "", false, OP_HANDLE, op_read},
    [FUSE_WRITE] = {FIXED(write), "", true, OP_CHANGES | OP_HANDLE, op_write},
    [FUSE_FLUSH] = {FIXED(flush), "", false, OP_FLUSHES, op_flush},
    [FUSE_RELEASE] = {FIXED(release), "", false, OP_NO_INODE, op_release},
    [FUSE_FSYNC] = {FIXED(fsync), "", false, OP_FLUSHES, op_fsync},
    [FUSE_FALLOCATE] = {FIXED(fallocate), "", false, OP_CHANGES | OP_HANDLE, op_fallocate},
    [FUSE_LSEEK] = {FIXED(lseek), "", false, OP_HANDLE, op_lseek},

    [FUSE_GETLK] = {FIXED(lk), "", false, OP_HANDLE, op_getlk},
    [FUSE_SETLK] = {FIXED(lk), "", false, OP_HANDLE, op_setlk},
    [FUSE_SETLKW] = {FIXED(lk), "", false, OP_HANDLE, op_setlkw},
    [FUSE_INTERRUPT] = {FIXED(interrupt), "", false, OP_NO_INODE | OP_SILENT, op_interrupt},
    [FUSE_DESTROY] = {0, "", false, OP_NO_INODE, op_destroy},
};

static const struct op_kind own_kinds[] = {
    [GUEST_LEAVE - GUEST_WATCH] = {FIXED(leave), "", false, OP_NO_INODE, op_leave},
    [GUEST_REOPEN - GUEST_WATCH] = {0, "", true, OP_NO_INODE, op_reopen},
    [GUEST_STAMPS - GUEST_WATCH] = {0, "", true, OP_NO_INODE, op_stamps},
    [GUEST_RELINK - GUEST_WATCH] = {FIXED(link), "n", false, OP_CHANGES, op_relink},
    [GUEST_BIND - GUEST_WATCH] = {FIXED(bind), "", false, OP_NO_INODE, op_bind},
    [GUEST_SETTLE -
        GUEST_WATCH] = {FIXED(settle), "", false, OP_NO_INODE | OP_FORWARDED, op_settle},
    [GUEST_PROGRESS - GUEST_WATCH] = {0, "", true, OP_NO_INODE, op_progress},
    [GUEST_LEASE - GUEST_WATCH] = {FIXED(lease), "", true, OP_NO_INODE, op_lease},
    [GUEST_RENAMED - GUEST_WATCH] = {FIXED(renamed), "", false, OP_NO_INODE, op_renamed},
    [GUEST_PARK - GUEST_WATCH] = {FIXED(leave), "", false, OP_NO_INODE, op_park},
    [GUEST_RESUME - GUEST_WATCH] = {FIXED(parking), "", true, OP_NO_INODE, op_resume},
    [GUEST_UNPARK - GUEST_WATCH] = {FIXED(parking), "", false, OP_NO_INODE, op_nothing},
    [GUEST_FETCH - GUEST_WATCH] = {FIXED(move), "", false, OP_FORWARDED | OP_NODES_ONLY, op_fetch},
    [GUEST_CONFIRM -
        GUEST_WATCH] = {FIXED(move), "", true, OP_FORWARDED | OP_NODES_ONLY, op_confirm},
    [GUEST_WALK - GUEST_WATCH] = {FIXED(walk), "", true, OP_NO_INODE, op_walk},
};

static const struct op_kind *find_kind(uint32_t opcode)
{
    const struct op_kind *kind = NULL;

    if (opcode < KINDS)
        kind = &kinds[opcode];
    else if (opcode >= GUEST_WATCH && opcode - GUEST_WATCH < ARRAY_LEN(own_kinds))
        kind = &own_kinds[opcode - GUEST_WATCH];
    return kind && kind->run ? kind : NULL;
}

int name_check(const char *s)
{
    if (strlen(s) > FS_NAME_MAX)
        return -ENAMETOOLONG;
    if (s[0] == '\0' || strchr(s, '/') || strcmp(s, ".") == 0 || strcmp(s, "..") == 0)
        return -EINVAL;
    return 0;
}

int op_take_string(struct dec *d, char what, const char **ret)
{
    const uint8_t *end = d->n ? memchr(d->p, '\0', d->n) : NULL;

    if (!end)
        return -EINVAL;
    const char *s = (const char *)dec_take(d, (size_t)(end - d->p) + 1);
    int rc = what == 'n' ? name_check(s) : 0;
    if (what == 'x' && strlen(s) > XATTR_NAME_MAX)
        rc = -ERANGE;
    if (rc == 0)
        *ret = s;
    return rc;
}

int op_parse(struct op *r, struct bytes request)
{
    struct dec d = dec_of(request);
    const uint8_t *head = dec_take(&d, sizeof(r->head));

    if (!head)
        return -EINVAL;
    memcpy(&r->head, head, sizeof(r->head));
    if (r->head.len != request.n)
        return -EINVAL;
    r->kind = find_kind(r->head.opcode);
    if (!r->kind)
        return -ENOSYS;
    const uint8_t *fixed = dec_take(&d, r->kind->fixed);
    if (!fixed)
        return -EINVAL;
    memcpy(&r->in, fixed, r->kind->fixed);
    const char **strings[] = {&r->name, &r->other};
    for (unsigned i = 0; r->kind->strings[i]; i++) {
        ASSERT(i < ARRAY_LEN(strings));
        int rc = op_take_string(&d, r->kind->strings[i], strings[i]);
        if (rc)
            return rc;
    }
    r->data = dec_raw(&d, d.n);
    return r->data.n == 0 || r->kind->data ? 0 : -EINVAL;
}
