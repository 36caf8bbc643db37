/* SPDX-License-Identifier: Apache-2.0 */
/*
 * task.h - the inside of raftfs-task: one attempt of one map or reduce task (taskio.h says how it
 * talks to its worker). One thread.
 */
#pragma once

#include "mr/base/remarks.h"
#include "mr/task/sort/collect.h"
#include "mr/task/builtin/headings.h"
#include "mr/task/io/lines.h"
#include "mr/task/sort/merge.h"
#include "mr/task/io/outbuf.h"
#include "mr/spec/spec.h"
#include "mr/task/taskio.h"

#define PLACE_UNKNOWN UINT64_MAX

struct task {
    struct spec *spec;
    struct headings headings;
    struct remarks remarks; /* task_report sends them */
    struct enc map_header; /* in a reduce: the frame TASK_HEADER */
    bool has_first_row;    /* a piped command has printed one (piped_header.h) */
    uint32_t partitions; /* 0: map-only */
    size_t budget;       /* bytes for collecting */
    int in, out;         /* TASK_IN and TASK_OUT, unless functions have these (native_proxy.h) */
    uint8_t frames[KIB(32)]; /* what was last read from `in` */
    struct bytes unread;     /* of that */
    uint8_t *shm;        /* shared with the worker (taskio.h); NULL: there is none */
    bool raw;            /* fd 0 is plain text, not frames: for trying things by hand */
    bool local;          /* no other machine reads the map output */
    bool sample;         /* the output is only to show what keys there are */
    bool candidates, ranks; /* the two steps of @top (mr/service/ranking.h) */
    uint64_t header_bytes; /* that task_write_header has written */
    uint64_t told_ms;    /* when progress was last reported */
    uint64_t records_in, records_out;
    /* Where records come from: the path of a file, and where in it the text begins that we get. */
    const char *place;
    uint64_t first;       /* or PLACE_UNKNOWN */
    struct format format; /* of what comes in */
    bool one_record;      /* the file is given to a command as it is */
    unsigned skipped;     /* records left out; skip.h */
    GString *skipped_at;  /* places of the first ones; NULL: none */
    struct native_position
        *note; /* of the functions of a library (native_proxy.h); NULL: it calls none */
    struct errmsg msg;
    /* Filled when a command failed: */
    int exit_code, signal; /* -1, 0 */
    bool fatal; /* another try would fail the same way: give up after the usual caution */
    uint64_t digest;
};

/* Does a map task call the function `combine` of the library that reduces? */
static inline bool task_combines(const struct task *t)
{
    return t->spec->reduce.library && t->spec->combine && t->partitions && !t->sample;
}

/* 0, or an error with t->msg (and exit_code, signal) set. */
NODISCARD int task_map(struct task *t);
NODISCARD int task_reduce(struct task *t);
NODISCARD int task_check(struct task *t);

/* task_headings.c. A map with --headings; the frame TASK_HEADINGS; the header row of the output. */
NODISCARD int task_find_headings(struct task *t);
NODISCARD int task_read_headings(struct task *t);
NODISCARD int task_write_header(struct task *t);
/* After the result was flushed. */
void task_warn_of_guards(struct task *t, const struct outbuf *result);

/* Is it the first task of its phase? */
static inline bool task_is_first(void)
{
    const char *name = g_getenv("MR_TASK");
    return !name || g_str_has_suffix(name, "-00000");
}

/* Frames. -ERR_CLOSED: the worker went away. */
NODISCARD int task_read_head(struct task *t, enum task_frame *ret_type, size_t *ret_len);
NODISCARD int task_read_body(struct task *t, void *p, size_t n);
void task_send(enum task_frame type, struct bytes payload);
void task_send_pieces(enum task_frame type, struct bytes all); /* the worker joins them */
void task_progress(struct task *t, bool force);
void task_counter(const char *name, uint64_t value);
/* The last frame: how it went, with the task's msg if rc is an error. */
void task_report(struct task *t, int rc);

/* Checks how a command ended; sets msg, exit_code, signal when that is a failure. input: the file
 * that it was given, or NULL. */
NODISCARD int task_judge(struct task *t, const char *command, const char *input, int status);
/* Fails if something has looked for a hidden path that the spec names (confine/tripwires.h). */
NODISCARD int task_check_tripwires(struct task *t);
/* Our environment plus the given NAME=value strings (NULL-terminated); free with g_strfreev. */
char **task_env(const struct task *t, char *const *more);
