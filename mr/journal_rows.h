/* SPDX-License-Identifier: Apache-2.0 */
/*
 * journal_rows.h - the journals of a task's items (mr/base/journal.h), as rows of the cluster.
 *
 * Each attempt stores one before it reports its end, behind its checkpoints.
 * When the coordinator restarts a task, it stores one with the
 * entries that the task inherits. Their *generations* give the order. Entries name inodes, so they must not be in
 * files that the job's user could write. The output itself is in the work directory.
 * Errors are the codes of err.h.
 */
#pragma once

#include "mr/base/journal.h"
#include "mr/state.h"

#define JOURNAL_ROW_BYTES KIB(128)

static inline uint32_t generation_of_attempt(uint32_t attempt)
{
    return 2 * attempt;
}

/* started: the number of the task's attempts before the restart. */
static inline uint32_t generation_of_restart(uint32_t started)
{
    return 2 * started + 1;
}

/* For `each: file`. */
static inline struct item_key item_key_of_file(const struct split_record *s)
{
    uint8_t pin[32];
    put_le64(pin, s->ino);
    put_le64(pin + 8, s->data_version);
    put_le64(pin + 16, s->size);
    put_le64(pin + 24, s->snapshot);
    return item_key_of(s->path, bytes_of(pin, sizeof pin));
}

/* Earlier journals of the task are obsolete. */
uint32_t journal_first_generation(const struct task_record *t);
/* Adds what the task has saved since its last restart. The text of the entries is in the arena. */
NODISCARD int journal_rows_load(struct state *s, struct arena *a, struct bytes name, uint64_t epoch,
                                const struct task_record *t, struct journal *to);
/* The same, but without what a finished task has inherited for a restart that did not happen. */
NODISCARD int journal_rows_load_current(struct state *s, struct arena *a, struct bytes name,
                                        uint64_t epoch, const struct task_record *t,
                                        struct journal *to);
/* Adds to *sum the finished items that journal_rows_load would find. tasks: one or more, with consecutive indexes. All
 * their rows are in memory at once. */
NODISCARD int journal_rows_count_done(struct state *s, struct bytes name, uint64_t epoch,
                                      const struct state_task *tasks, size_t n_tasks,
                                      uint64_t *sum);
