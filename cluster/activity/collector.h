/* SPDX-License-Identifier: Apache-2.0 */
/*
 * collector.h - what one node does with reports: it keeps the load of each for a moment, and has a thread of its own
 * write their records to the ring and search that.
 *
 * Any thread may call, and none waits for the disk. A search sees all reports that were added before it.
 */
#pragma once

#include "cluster/activity/report.h"

struct collector;

/* dir: of the ring. Nothing is recorded before collector_set_keep. -ERR_NO_MEMORY: no thread. */
NODISCARD int collector_create(const char *dir, struct collector **ret);
void collector_destroy(struct collector *c); /* finishes what is queued; accepts NULL */

/* Records are kept for so long; 0: not at all. certain: older ones may be erased. */
void collector_set_keep(struct collector *c, uint64_t keep_s, bool certain);

/* Copies a report, and dates its records by this node's clock. from: the sender's address and certificate.
 * -ERR_INVALID. -ERR_BUSY: too many wait for the disk. */
NODISCARD int collector_add(struct collector *c, const struct msg_activity_report *m,
                            const char *from, bool guest);
/* Appends the body of an ACTIVITY_LOADS. */
void collector_top(struct collector *c, struct enc *ret);

/* Gets the body of a REMOVED_FOUND, on the collector's thread. */
typedef void collector_found_fn(void *ctx, struct bytes answer);
/* question: the body of a REMOVED_FIND. `found` is called once, unless this fails as collector_add does. */
NODISCARD int collector_find(struct collector *c, struct bytes question, collector_found_fn *found,
                             void *ctx);
