/* SPDX-License-Identifier: Apache-2.0 */
/*
 * successors.h - the results of a renamed input stay until the item of its new name, its *successor*, has succeeded.
 *
 * Until then the old name is carried over like a deleted input (carry_over.h). The successor may fail, or the job be
 * killed, and the next resume would not find it among the new files. So the pairs are stored, as a log of changes in the
 * rows key_carried(SUCCESSORS_TRY, n). Each plan adds at least one row. A row has whole records, each of them:
 *
 *   struct item_key         of the old name
 *   u32 length, splits      its successor; or none, which ends the pair
 * Errors are the codes of err.h.
 */
#pragma once

#include "mr/finished_files.h"
#include "mr/service/coord/coord_impl.h"

#define SUCCESSORS_TRY UINT32_MAX

struct successors {
    GHashTable *by_key; /* struct item_key -> struct split_record; borrowed */
    uint32_t rows;      /* that are stored */
};

void successors_init(struct successors *s);
void successors_finish(struct successors *s); /* accepts {0} */
/* Copies the key to the arena, and borrows the successor. NULL notes that there is none. */
void successors_set(struct successors *s, struct arena *a, const struct split_record *old,
                    const struct split_record *successor);
/* False: nothing was set. *ret may be NULL otherwise. */
bool successors_get(const struct successors *s, const struct split_record *old,
                    const struct split_record **ret);
/* The set of the successors' paths, as borrowed struct bytes. */
GHashTable *successors_paths(const struct successors *s);

NODISCARD int successors_load(const struct batch_run *r, struct successors *to);
/* Must precede any change of the tasks. Each write compares the job's version. */
NODISCARD int successors_store(struct coord *c, const struct coord_job *j,
                               const struct successors *stored, const struct successors *now);

/* Called when all tasks are done. Takes the old names whose successors have succeeded out of their tasks, and restarts
 * these, so that they take over all their other output. -ERR_FAILED: records have changed, so read them again. */
NODISCARD int successors_take_over(struct coord *c, struct coord_job *j);
