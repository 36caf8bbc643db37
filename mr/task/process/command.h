/* SPDX-License-Identifier: Apache-2.0 */
/*
 * command.h - a user's command run by /bin/sh -c inside raftfs-task: fed, drained, awaited, killed.
 *
 * When its first process ends, all others are killed: what it left in the background does not
 * outlive it, in whatever group or session that is. A command that stops reading early (head) is
 * fine; the rest of its input is not offered to it.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/err.h"
#include "mr/task/process/pipe_guard.h"

struct command_io {
    /* More input: 1 and bytes borrowed until the next call, 0 at the end, or an error. */
    int (*next)(void *ctx, struct bytes *ret);
    /* What it wrote. NULL: its stdout is ours. */
    int (*take)(void *ctx, struct bytes b);
    void *ctx;
    /* The rest is optional. An error of a function ends the command. */
    char *args[2]; /* $1 and $2 */
    const char *dir; /* its working directory */
    int (*take_errors)(void *ctx, struct bytes b); /* like `take`, which it needs, for stderr */
    int (*on_start)(void *ctx); /* work to do while the command runs; nothing is drained meanwhile */
    int (*check)(void *ctx);    /* called several times a second */
};

struct command_limits {
    uint64_t memory, cpu_s, disk; /* 0: none */
    bool default_disk;            /* the spec does not set it */
    const struct spec *guarded;   /* for pipe_guard_init; borrowed */
};

/* If not, pipeline.h or bash judges its pipelines. */
static inline bool pipe_guard_applies(const struct spec *s)
{
    return !s->old_rules && !s->own_pipefail;
}

static inline struct command_limits command_limits_of(const struct spec *s)
{
    return (struct command_limits){s->memory, s->cpu_s, s->disk, !s->own_disk, pipe_guard_applies(s) ? s : NULL};
}

/* Limits this process. */
void command_limit(const struct command_limits *l);

/* Runs it to its end. 0: it ended, *ret_status is wait(2)'s, or death by SIGXCPU or SIGXFSZ if any
 * of its processes exceeded a limit (overrun.h), or that of a command before a pipe (pipe_guard.h).
 * Otherwise an error of io or of starting it (msg), and the command is killed. env: NULL-terminated, replaces ours. */
NODISCARD int command_run(const char *text, char **env, const struct command_limits *limits,
                          const struct command_io *io, int *ret_status, struct errmsg *msg);
/* The same with the file `in` as its standard input; io->next is not used. */
NODISCARD int command_run_from(int in, const char *text, char **env,
                               const struct command_limits *limits, const struct command_io *io,
                               int *ret_status, struct errmsg *msg);
