/* SPDX-License-Identifier: Apache-2.0 */
/* load_samples.h - how much clients asked of a cluster in the last hour, in steps of ten seconds. Pure. */
#pragma once

#include "cluster/base/codec.h"
#include "cluster/survey/status_groups.h"

#define LOAD_STEP_MS 10000u
#define LOAD_STEPS   360

struct load_samples;
struct load_samples *load_samples_create(void);
void load_samples_destroy(struct load_samples *h);
DEFINE_CLEANUP(struct load_samples *, load_samples_destroy)

/* What the nodes say at this time. Does nothing, and returns false, before a step has passed since the
 * last one. A node counts if it answered both times and did not restart in between. */
bool load_samples_add(struct load_samples *h, uint64_t now_ms, const struct status_node *nodes,
                      unsigned n);

/* Carry the steps over a restart of this process; wall_ms is the time of day. `e` must be empty, and the
 * history that is loaded into must be new. The downtime becomes a gap. Damaged input is ignored. */
void load_samples_save(const struct load_samples *h, uint64_t wall_ms, struct enc *e);
void load_samples_restore(struct load_samples *h, uint64_t wall_ms, struct bytes saved);

/* An object of lists, the oldest value first; null: nobody was asked, or no node answered. */
void load_samples_json(const struct load_samples *h, struct json *j);
