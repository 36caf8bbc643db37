/* SPDX-License-Identifier: Apache-2.0 */
/*
 * native.h - calls the functions of a job's library (mapreduce.h) with the records of a task. All of it runs
 * behind a proxy (native_proxy.h).
 */
#pragma once

#include "mr/task/process/skipper.h"
#include "mr/task/task.h"

enum native_role { NATIVE_MAP, NATIVE_COMBINE, NATIVE_REDUCE };

struct native_io {
    /* Takes what is emitted. An error has the task's msg. */
    int (*put)(void *ctx, const struct record *r, struct errmsg *msg);
    /* Gives the next of the merged records: 1, 0 or an error. Not for a map. */
    int (*next)(void *ctx, struct record *ret);
    void *ctx;
    struct skipper skipper; /* of a map */
};

struct native;
/* Loads the library of the command, which must have the function; for a combine *ret is NULL if it has none.
 * Errors are in the task's msg. */
NODISCARD int native_create(struct task *t, const struct spec_command *c, enum native_role role,
                            const struct native_io *io, struct native **ret);
void native_destroy(struct native *n);

/* A map: the path is borrowed until the next one. */
void native_begin_file(struct native *n, const char *path);
/* Whole records, which are changed in place for the moment; the byte behind them is, too. at: where they are
 * in the text. */
NODISCARD int native_map(struct native *n, struct bytes whole, uint64_t at);
/* A combine or a reduce: calls the function for each key. */
NODISCARD int native_groups(struct native *n, uint64_t *ret_records, uint64_t *ret_groups);
/* After all records. */
NODISCARD int native_end(struct native *n);
