/* SPDX-License-Identifier: Apache-2.0 */
/* history.h - how much clients asked of a cluster in the last hour, in steps of ten seconds. Pure. */
#pragma once

#include "cluster/base/codec.h"
#include "cluster/survey/status_groups.h"

#define HISTORY_STEP_MS 10000u
#define HISTORY_STEPS   360

struct history;
struct history *history_create(void);
void history_destroy(struct history *h);
DEFINE_CLEANUP(struct history *, history_destroy)

/* What the nodes say at this time. Does nothing, and returns false, before a step has passed since the
 * last one. A node counts if it answered both times and did not restart in between. */
bool history_add(struct history *h, uint64_t now_ms, const struct status_node *nodes, unsigned n);

/* Carry the steps over a restart of this process; wall_ms is the time of day. `e` must be empty, and the
 * history that is loaded into must be new. The downtime becomes a gap. Damaged input is ignored. */
void history_save(const struct history *h, uint64_t wall_ms, struct enc *e);
void history_load(struct history *h, uint64_t wall_ms, struct bytes saved);

/* An object of lists, the oldest value first; null: nobody was asked, or no node answered. */
void history_json(const struct history *h, struct json *j);
