/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_fence.h - which requests fail for a process that has lost a write lock. Any thread.
 *
 * A lock on one file may guard others: SQLite would empty or remove a journal that is its rival's by now. So the
 * process is *fenced* until it closes the locked file. It may still append, so that it can log the error.
 */
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <signal.h>
#include <stdbool.h>

/* in: the request's arguments, aligned. */
static inline bool lock_fence_covers(uint32_t opcode, const void *in)
{
    const struct fuse_open_in *open = in; /* a CREATE begins with the flags, too */
    const struct fuse_write_in *write = in;
    const struct fuse_setattr_in *setattr = in;

    switch (opcode) {
    case FUSE_OPEN:
        return open->flags & O_TRUNC;
    case FUSE_CREATE:
        return (open->flags & O_TRUNC) || !(open->flags & O_APPEND);
    case FUSE_WRITE: /* the page of a mapping names no process */
        return !(write->flags & O_APPEND) && !(write->write_flags & FUSE_WRITE_CACHE);
    case FUSE_SETATTR:
        return setattr->valid & FATTR_SIZE;
    case FUSE_FALLOCATE:
    case FUSE_COPY_FILE_RANGE:
    case FUSE_UNLINK:
    case FUSE_RMDIR:
    case FUSE_RENAME:
    case FUSE_RENAME2:
    case FUSE_LINK:
        return true;
    default:
        return false;
    }
}

/* Signal 0 is not sent, and works where /proc hides the process. All callers outside the mount's PID namespace have
 * the number 0, and count as one process. */
static inline bool thread_is_of_process(uint32_t thread, uint32_t process)
{
    return thread == process || tgkill((pid_t)process, (pid_t)thread, 0) == 0 || errno == EPERM;
}
