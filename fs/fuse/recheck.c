/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recheck.c - a second check of the rights to a file that is open on this mount.
 *
 * The kernel asks for a file's attributes before it checks a right. But it throws the answer away if a process
 * writes to the file meanwhile, and goes by what it had. Beside a busy writer it never learns that another mount
 * has taken a right. Nothing can make it take attributes, so raftfs refuses what the kernel should have.
 *
 * The kernel knows more of a caller than /proc tells. Where that is not enough, the kernel's verdict stands.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <unistd.h>
#include "fs/fuse/caller.h"
#include "fs/fuse/daemon.h"

#define OPEN_EXEC 0x20 /* of OPEN's flags: for execve(2) */

/* False: the kernel has checked the attributes that the file has now, or nobody can tell them. */
static bool in_doubt(const struct request *r, fs_ino ino, struct volume_attr *ret)
{
    return r->who.uid != 0 && volume_is_open(r->d->volume, ino) && !told_has(r->d->told, ino) &&
           volume_getattr(r->d->volume, ino, ret) == 0;
}

static bool surely_lacks(const struct request *r, int capability)
{
    return caller_acts_as((pid_t)r->who.pid, r->who.uid) && !request_capable(r, capability);
}

static int check_access(struct request *r, fs_ino ino, int mask)
{
    struct volume_attr a;

    if (!in_doubt(r, ino, &a))
        return 0;
    struct volume_caller who = {.uid = r->who.uid, .gid = r->who.gid};
    if (who.uid != a.uid && who.gid != a.gid && ((a.mode >> 3 ^ a.mode) & (unsigned)mask)) {
        request_groups(r); /* they decide */
        who.groups = r->who.groups;
        who.n_groups = r->who.n_groups;
    }
    bool refused = !volume_access(&a, &who, mask) && surely_lacks(r, CAP_DAC_OVERRIDE) &&
                   (mask != R_OK || !request_capable(r, CAP_DAC_READ_SEARCH));
    return refused ? -EACCES : 0;
}

int recheck_open(struct request *r, fs_ino ino, int flags)
{
    int how = flags & O_ACCMODE;

    if (flags & OPEN_EXEC)
        return check_access(r, ino, X_OK);
    return check_access(
        r, ino, (how != O_WRONLY ? R_OK : 0) | (how != O_RDONLY || (flags & O_TRUNC) ? W_OK : 0));
}

int recheck_truncate(struct request *r, fs_ino ino)
{
    return check_access(r, ino, W_OK);
}

int recheck_chmod(struct request *r, fs_ino ino, uint32_t mode)
{
    struct volume_attr a;

    /* Before Linux 5.11 the kernel takes suid and sgid away in the name of anybody who writes. */
    bool refused = in_doubt(r, ino, &a) && a.uid != r->who.uid &&
                   (mode | (a.mode & (S_ISUID | S_ISGID))) != a.mode && surely_lacks(r, CAP_FOWNER);
    return refused ? -EPERM : 0;
}
