/* SPDX-License-Identifier: Apache-2.0 */
/*
 * proc.h - under which numbers /proc shows processes.
 *
 * It shows those of the PID namespace in which it was mounted. After `unshare --pid` without a new /proc, that is not
 * ours, and /proc/PID is a stranger for every PID that a system call or a FUSE request gives us. Any thread.
 */
#pragma once

#include <sys/types.h>

/* Does /proc number processes as our PID namespace does? */
bool proc_is_ours(void);
/* The name of that process's directory in /proc; numbers in its files are those of /proc, too. 0, which names no
 * directory, if that cannot be told, as for a thread other than the main one in a foreign /proc. */
pid_t proc_number(pid_t process);
