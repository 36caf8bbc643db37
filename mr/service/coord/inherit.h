/* SPDX-License-Identifier: Apache-2.0 */
/*
 * inherit.h - when a job of items is planned again, passes the journals of the tasks that are restarted to the tasks
 * that now have these items (mr/journal_rows.h).
 *
 * A file is recognized by its path and version, and a line by its path and text. So the lines of a list stay
 * finished when the list is edited. Each entry goes to at most one task.
 * Errors are the codes of err.h.
 */
#pragma once

#include "mr/service/coord/coord_impl.h"

/* A task that is about to be restarted or created. */
struct target_task {
    const struct task_record *old;     /* as it is stored; empty but for its index, if it is new */
    const struct split_record *splits; /* its new input */
    uint32_t n_splits;
};

struct inheritance {
    struct coord *c;
    const struct coord_job *j;
    struct volume *volume; /* the base volume of the input (mr/source.h) */
    const struct volume_caller *who;
    bool retries;          /* Skipped items are not passed on, so they run again. */
    const GArray *carried; /* carry_over.items, which take precedence; or NULL */
};

/* Must precede the change of the tasks' records, and may be repeated. Each write compares the job's version. */
NODISCARD int inherit_items(const struct inheritance *x, const struct target_task *targets,
                            size_t n);
/* Restarts a finished task in memory, after passing its items on to itself. dropped: a set of inodes, the files that
 * the items lose; or NULL. */
NODISCARD int inherit_and_restart(struct coord *c, const struct coord_job *j, struct state_task *t,
                                  GHashTable *dropped);
