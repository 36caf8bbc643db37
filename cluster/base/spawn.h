/* SPDX-License-Identifier: Apache-2.0 */
/*
 * spawn.h - starts a program with the descriptors, signals and session that it needs. Any thread.
 *
 * It rests on posix_spawn. GLib sets a signal mask or a session only in a callback after fork(2), and until its exec
 * such a child runs our signal handlers: a signal meant for it would reach raftfsd through the pipe that both write to.
 *
 * A program that must notice our death gets one end of a pipe or socket whose other end only we have.
 * PR_SET_PDEATHSIG would fire when the calling thread ends.
 */
#pragma once

#include <limits.h>
#include <sys/types.h>
#include "cluster/base/defs.h"

#define SPAWN_DEV_NULL INT_MIN /* in `fds`; no failed call returns it */

enum spawn_signals : uint8_t {
    SPAWN_SIGNALS_INHERITED,
    SPAWN_SIGNALS_UNBLOCKED, /* and SIGPIPE, which our programs ignore, has its default action */
    SPAWN_SIGNALS_BLOCKED,   /* and all have their default action, for when it unblocks them */
};

/* What is left zero is inherited. */
struct spawn {
    const char *program; /* without a slash, it is searched in PATH */
    const char *const *argv;
    const char *const *env;
    const char *dir;
    const int *fds; /* become its first descriptors, whatever their numbers are here */
    int n_fds;
    bool closes_other_fds; /* also those that we have inherited without FD_CLOEXEC */
    bool has_own_session;  /* so signals from the terminal, or to our process group, miss it */
    enum spawn_signals signals;
};

/* Returns the child's process ID, or a negative errno, which is no code of err.h. */
NODISCARD pid_t spawn_start(const struct spawn *s);
/* Waits for a child's end. Returns the status of waitpid(2), or a negative errno. SIGCHLD must not be ignored. */
int spawn_wait(pid_t pid);
