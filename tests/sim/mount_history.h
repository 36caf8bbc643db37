/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mount_history.h - what the programs on simulated mounts did and saw, and whether that is allowed.
 *
 * An inode's value lists the operations that wrote it: le64 numbers, preceded by a copy of the last
 * one, which a write compares. An operation that has returned but is in no final value is *lost*.
 * The history must be linearizable without the lost operations (serial.h). For each mount:
 *
 *   - only logged operations are lost, and only if it crashed or has noticed the loss;
 *   - they span at most a second, and no later change or fsync has succeeded;
 *   - until it noticed, it saw them itself.
 */
#pragma once

#include "tests/sim/sim.h"

#define MOUNT_INODES 32 /* of a run, numbered from 0; a set of them is a bit mask */
#define OP_INODES    3
#define LIST_START   8 /* bytes before the list */
#define LOG_AGE_MAX  SEC(1)

enum op_kind { OP_READ, OP_WRITE, OP_FSYNC };

struct mount_op {
    uint64_t number; /* from 1 on */
    unsigned mount;
    enum op_kind kind;
    uint32_t writes;
    struct {
        unsigned inode;
        GBytes *value;
    } seen[OP_INODES];
    unsigned n_seen;
    uint64_t began, ended; /* stamps; ended 0: it has failed, or never returned */
    uint64_t began_at, ended_at;
    bool applied;     /* a write whose compares held */
    uint64_t session; /* in which it was logged; 0: it was not */
    bool after_loss;  /* it returned after its mount had noticed a loss */
};

/* How a mount ended. */
struct mount_fate {
    bool crashed, noticed_loss;
    uint64_t lost_session; /* set by the check: of its lost operations; 0: it has none */
};

struct mount_history {
    struct sim *sim;
    GPtrArray *ops; /* struct mount_op, by number - 1 */
    uint64_t stamp;
};

void mount_history_init(struct mount_history *h, struct sim *s);
void mount_history_finish(struct mount_history *h);
struct mount_op *mount_op_begin(struct mount_history *h, unsigned mount, enum op_kind kind);
void mount_op_saw(struct mount_op *op, unsigned inode, struct bytes value); /* copies it */
void mount_op_end(struct mount_history *h, struct mount_op *op);
/* Fails the run on a violation. `fates` is indexed by mount. */
void mount_history_check(struct mount_history *h, const struct bytes final[MOUNT_INODES],
                         struct mount_fate *fates);
/* The same for the inodes' values in a snapshot that was taken between these two times. It must have
 * a prefix of each mount's operations, with all that was durable or visible to others when it began.
 * Call mount_history_check first. */
void mount_history_check_snapshot(struct mount_history *h, const struct bytes final[MOUNT_INODES],
                                  const struct bytes values[MOUNT_INODES], uint64_t asked_at,
                                  uint64_t answered_at);

static inline struct bytes bytes_in(GBytes *b)
{
    return bytes_of(g_bytes_get_data(b, NULL), g_bytes_get_size(b));
}
