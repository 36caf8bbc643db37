/* SPDX-License-Identifier: Apache-2.0 */
/*
 * overrun.h - finds out whether any process of a command has exceeded `cpu` or `disk`.
 *
 * The exit status does not tell: a script goes on after one of its commands was killed. Linux reports
 * the signals of other processes only to their tracer, so a thread traces them; they stop at signals and
 * forks, not at system calls. A process can have only one tracer, so that is done only for limits that
 * the spec sets. For the default of `disk`, the kernel's limit lies so far beyond ours that we find the
 * file before it is truncated.
 *
 * Without a tracer, or if a program blocks SIGXFSZ, only a scan of the task's directory finds an
 * overrun. It misses a file that has no name there or is removed between two scans, and a single
 * truncate or seek beyond the kernel's limit, which fails and leaves no large file.
 */
#pragma once

#include <pthread.h>
#include <sys/types.h>
#include <time.h>
#include "mr/task/process/command.h"

struct overrun_tracer {
    const struct command_limits *limits;
    pid_t command; /* our child, and the leader of a process group */
    int gate;      /* closed when the command is traced, or cannot be; it must not fork before */
    pthread_t thread;
    int signal;
};

static inline bool overrun_needs_tracer(const struct command_limits *l)
{
    return l->cpu_s || (l->disk && !l->default_disk);
}

/* The caller sets the first three members. Until the join, the tracer reaps all our other children, and
 * no other thread may wait for any. It kills the command at the limit of `cpu`. 0 or an errno. */
NODISCARD int overrun_tracer_start(struct overrun_tracer *t);
/* Waits for the command's end, without reaping it. Returns SIGXCPU, SIGXFSZ or 0. */
int overrun_tracer_join(struct overrun_tracer *t);

/* The value for RLIMIT_FSIZE; 0: none. */
uint64_t overrun_file_limit(const struct command_limits *l);
/* Removes the files below the current directory that have grown beyond `disk` since that time, so that
 * they do not count against the next command. True if there were any. */
bool overrun_remove_files(const struct command_limits *l, time_t since);
