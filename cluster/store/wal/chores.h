/* SPDX-License-Identifier: Apache-2.0 */
/*
 * chores.h - the slow operations on side files, which the log does not wait for.
 *
 * Chores run one at a time and in order, on another thread if the disk has one (disk_ops.run).
 * Adding only queues; chores_run starts them, and may end them before it returns. A chore that
 * fails leaves at most a file that the next start finds. The exception is a failed sync of the
 * directory, which also holds the segments: it sets `failed`, and no chore runs after it.
 */
#pragma once

#include "cluster/store/wal/side_file.h"

enum chore_kind {
    CHORE_MAKE,    /* creates the file, with `bytes` reserved and a durable name; sets `file` */
    CHORE_CLOSE,   /* gives the unused room of `file` back, and closes it */
    CHORE_ARCHIVE, /* renames the file, and then looks */
    CHORE_LOOK,    /* sets `sole` for an archived file */
    CHORE_REMOVE,
};

struct chore {
    enum chore_kind kind;
    uint64_t id;
    uint32_t gid;
    struct disk_file *file; /* owned */
    uint64_t bytes, leave;  /* it is made only if `leave` bytes of the disk stay free */
    bool sole;              /* the file has no other link */
    /* On the log's thread. It may take `file` and add chores. May be NULL. */
    void (*done)(void *ctx, struct chore *c, int err);
    void *ctx;
};

struct chores {
    struct disk *disk;
    const char *dir;       /* borrowed */
    GQueue waiting;        /* struct chore */
    struct chore *running; /* belongs to the other thread, as does dir_err */
    int dir_err;
    bool starting; /* inside chores_run */
    int failed;    /* 0, or an error that is final for the log */
};

void chores_init(struct chores *q, struct disk *disk, const char *dir);
/* Drops them all. None may be on another thread. */
void chores_finish(struct chores *q);
void chores_add(struct chores *q, const struct chore *c);
void chores_run(struct chores *q);
bool chores_idle(const struct chores *q);
