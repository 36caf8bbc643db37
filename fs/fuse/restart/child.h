/* SPDX-License-Identifier: Apache-2.0 */
/*
 * child.h - the holder's child processes, and the programs that they run.
 *
 * A program is an open descriptor, so it stays the same when its file is replaced. For a process without threads.
 * Errors are the codes of err.h, unless stated otherwise.
 */
#pragma once

#include <sys/types.h>
#include "fs/fuse/restart/ipc.h"

/* The path by which this program was started, with its symbolic links, since an upgrade may switch one. g_free. */
char *program_installed_path(void);
int program_open(const char *path); /* -1 and errno */

struct child {
    pid_t pid;  /* 0: it was reaped, or there is none */
    int socket; /* -1: closed */
    int status; /* of waitpid(2), once it was reaped */
    uint64_t started_ns;
};

/* Runs the program as a server (ipc.h) with the holder's arguments, and sends it the message. It is killed when
 * the holder exits. If the program cannot be executed, the child says IPC_FAILED. */
NODISCARD int child_start(struct child *c, int program, char **argv, const struct ipc_message *m,
                          struct errmsg *msg);
void child_signal(const struct child *c, int signal);
void child_close(struct child *c); /* kills it, too, unless it has ended */
/* Waits for its status, `ms` at most unless that is negative. A server that was killed inside an invalidation has
 * none until the kernel gets its reply. */
void child_await(struct child *c, int ms);
/* Reaps all processes that have ended, and notes it in these two. */
void children_reap(struct child *a, struct child *b);
