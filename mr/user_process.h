/* SPDX-License-Identifier: Apache-2.0 */
/* user_process.h - starts raftfs-task outside of any attempt, so that no daemon decompresses or parses a user's file. */
#pragma once

#include <sys/types.h>
#include "fs/volume.h"

#define USER_PROCESS_FDS 4

/* If we are root, it runs as `who`, or as nobody for root. It leads a session of its own. option: or NULL. fds become
 * its only descriptors, as in spawn.h. False: it was not started. */
bool user_process_start(const char *program, const char *mode, const char *option,
                        const struct volume_caller *who, const int fds[USER_PROCESS_FDS],
                        pid_t *ret);
