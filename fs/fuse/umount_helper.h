/* SPDX-License-Identifier: Apache-2.0 */
/*
 * umount_helper.h - umount.fuse.raftfs, which makes umount(8) wait for the daemon and its private store.
 *
 * The kernel does not wait for a FUSE daemon when it unmounts. The helper is raftfs under another
 * name: it unmounts by `umount -i`, and then waits until the daemon's process has ended.
 *
 * It finds the daemon by an advisory lock on /dev/fuse, whose offset names the mount: the file system may
 * hang, and keeps root out if a user has mounted it. Only a mount with `-o writeback` is asked, by an fsync
 * before the unmount, so that lost changes are reported.
 * Errors are the codes of err.h, unless stated otherwise.
 */
#pragma once

#include <sys/types.h>
#include "cluster/base/err.h"

#define UMOUNT_HELPER_NAME "umount.fuse.raftfs"

/* The arguments are those of umount(8), "EXTERNAL HELPERS". Returns the exit status. */
int umount_helper_main(int argc, char **argv);

/* Lets umount(8) find the helper, and the helper this process, which has just mounted `mount_point`
 * through `device`. The lock is a POSIX one: it goes when the process closes any descriptor of
 * /dev/fuse. A failure is logged; the mount works all the same. Returns the lock's offset, or -1. */
off_t umount_helper_register(const char *mount_point, int device, bool writeback);

/* The process that has registered a mount. */
struct mount_holder {
    pid_t pid;
    off_t lock_offset;
};
NODISCARD int umount_helper_find(const char *absolute_path, struct mount_holder *ret,
                                 struct errmsg *msg);
