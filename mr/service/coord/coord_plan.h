/* SPDX-License-Identifier: Apache-2.0 */
/*
 * coord_plan.h - the records of a run are written in steps, and count only once the job's record says
 * so. Each transaction compares the version of the job's record.
 * Errors are the codes of err.h.
 */
#pragma once

#include "mr/service/coord/coord_impl.h"

#define RECORDS_PER_TXN 16
#define BYTES_PER_TXN   KIB(128) /* with the splits of one more task within TXN_BYTES_MAX */

/* Makes a new version of the job's record, so that what an earlier try has asked for fails from now on. */
NODISCARD int plan_begin_records(struct coord *c, struct coord_job *j);
/* Add a record to the transaction, and return its size. A map task's comes with its splits, and tells
 * what they are and where they lie. snapshot: the one that was taken to find them, or 0. */
size_t plan_put_task(struct txn *t, struct coord *c, struct coord_job *j,
                     const struct task_record *r);
size_t plan_put_map(struct txn *t, struct coord *c, struct coord_job *j, struct task_record *r,
                    const struct split_record *s, uint32_t n, uint64_t snapshot);
