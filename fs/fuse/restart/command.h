/* SPDX-License-Identifier: Apache-2.0 */
/*
 * command.h - `raftfs --restart DIR`, and the socket on which a holder hears it.
 *
 * The command never enters the mount, which may hang or keep root out. It finds the holder as umount(8) does, by its
 * lock on /dev/fuse, whose offset also names an abstract socket. A connection is the request. Both sides check who
 * the other is.
 */
#pragma once

#include <sys/types.h>

int restart_command(const char *mount_point); /* returns the exit status */

/* For the holder. -1: it has failed, and logged that. */
int restart_listen(off_t lock_offset);
/* A connection of root or of the mount's owner; or -1. Does not block. */
int restart_accept(int listener);
