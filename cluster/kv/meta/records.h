/* SPDX-License-Identifier: Apache-2.0 */
/*
 * records.h - small facts about the cluster that must outlive leaders and restarts, such as a node's
 * zone or the time of the last backup: named values in group 0's state.
 *
 * The state machine does not interpret them. Each feature has a prefix of its own ("backup/"), and
 * checks a value when it reads it. All records are in memory, sorted by name, and in the store under
 * TABLE_RECORD. Their number and size are bounded (limits.h), so one frame holds them all.
 *
 * Pointers into the table are valid until the next entry is applied. Threads: one.
 */
#pragma once

#include "cluster/base/err.h"
#include "cluster/base/msg.h"
#include "cluster/store/state/store.h"

struct records {
    GArray *all; /* struct kv_record (msg.def.h); it owns names and values */
};

void records_init(struct records *r);
void records_finish(struct records *r);
/* Reads them all from the store. -ERR_IO, -ERR_CORRUPT. */
NODISCARD int records_load(struct records *r, struct store *store, struct arena *a);

const struct kv_record *records_find(const struct records *r, struct bytes name); /* NULL: absent */
/* Those whose names begin with `prefix`: returns their number, and *ret_first if there are any. */
unsigned records_with_prefix(const struct records *r, struct bytes prefix,
                             const struct kv_record **ret_first);

/* What a command would do. 1: it changes the record. 0: the record has that value already, whatever
 * `expect` says, so a command may be repeated. -ERR_FAILED: `expect` does not hold. -ERR_INVALID: the
 * name is empty, or name or value are too long. -ERR_TOO_BIG: RECORDS_MAX. */
int records_judge(const struct records *r, const struct msg_record_set *m);
/* Copies name and value. An empty value removes the record. */
void records_set(struct records *r, const struct kv_record *record);

/* The stored form. */
struct bytes record_value(struct arena *a, const struct kv_record *record);
