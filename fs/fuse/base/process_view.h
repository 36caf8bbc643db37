/* SPDX-License-Identifier: Apache-2.0 */
/*
 * process_view.h - what /proc shows of any process of the machine: its relatives, its age and its open files.
 *
 * Any process may be in execve(2), and wait there for this mount. Linux then makes a reader of its `stat`, and of the
 * links in its `fd`, wait too. It does not do so for `status`, `fdinfo` and `mountinfo`. So only the functions that
 * say so can wait. Any thread.
 */
#pragma once

#include <glib.h>
#include <stdint.h>
#include <sys/types.h>

/* That of this mount, before any request. Without it, or with 0, the files of all raftfs mounts count as ours. */
void process_view_set_device(dev_t device);

GArray *process_list(void); /* pid_t; the caller frees it */
/* Changes whenever a process is created. 0: the kernel does not tell. */
uint64_t process_last_created(void);
/* Two processes with one ID never have the same, but that of a process may change. 0: it is gone or hidden. */
uint64_t process_identity(pid_t process);

struct process_kin {
    pid_t session;
    /* Its nearest ancestor that can still be told. For an orphan that is the leader of its process group or session,
     * if that lives. 0: there is none, or it is PID 1. */
    pid_t elder;
    char name[64]; /* with control characters escaped */
};
bool process_kin(pid_t process, struct process_kin *ret); /* false: it is gone or hidden */

/* These may wait for a second. If they cannot tell, the first is true and the second false. boot_ns: as of clock_boot_ns. */
bool process_had_started(pid_t process, uint64_t boot_ns);
bool process_has_terminal(pid_t process);

/* Finds the file of this mount that `matches` accepts, and that has the highest descriptor; one with O_PATH does not
 * count. *ret_ino is 0 if there is none. False: no descriptor is shown, as after the exit of its main thread. */
typedef bool process_file_fn(const void *ctx, uint64_t ino, bool is_writable);
bool process_find_file(pid_t process, process_file_fn *matches, const void *ctx, uint64_t *ret_ino);
bool process_has_as_stderr(pid_t thread, uint64_t ino); /* a file of this mount */
/* A duplicate of one of the process's descriptors of a file of this mount, or a negative errno. That takes no path, no
 * permission for the file and no request, but the right to trace the process. If the process has just replaced that
 * descriptor, the duplicate is of another file. It may wait without a limit. may_reopen: without that right it
 * opens the file again, for reading. waiter: a thread of the process that waits in a call on such a descriptor, which
 * saves a search of all of them; or 0. */
int process_duplicate_fd(pid_t process, pid_t waiter, uint64_t ino, bool may_reopen);
