/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pass.h - the leader of group 0 begins a pass of the scrub when one is due or requested, and ends it
 * when every shard and every group is done. It alone writes SCRUB_STATE_RECORD (cluster/base/proto/scrub.h).
 */
#pragma once

#include "cluster/base/proto/scrub.h"
#include "cluster/node/replica/group.h"

extern const struct replica_part scrub_pass_part;

/* These go by group 0 as it is applied here. What they return is valid until it applies more. */

void scrub_summary_of(struct node *n, struct arena *a, struct scrub_summary *ret);
struct bytes scrub_group_record_name(uint32_t gid, char name[RECORD_NAME_MAX]);
const struct kv_record *scrub_group_record(struct node *n, uint32_t gid); /* NULL: absent */
/* Groups without shards are left out: they hold no data, and may be dead for good. */
bool scrub_includes(struct node *n, uint32_t gid);
