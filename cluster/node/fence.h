/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fence.h - sessions in a cluster of several groups: how the other groups hear of new ones, and how
 * group 0 makes sure that all have forgotten those that ended.
 *
 * Every node has a replica of group 0, and the live set as of any entry of group 0 is the same on
 * all. A group's leader may meet a client that it cannot know yet. Then the request waits until the
 * replica of group 0 here has come as far as that client's session, and the leader logs the set
 * (SESSION_SET): no other node is asked, and many new sessions need one entry.
 *
 * Sessions that ended: each second group 0's leader tells the set to every other group that may
 * have shards and has not logged one since the newest end (kv_fencing). As far as all groups have,
 * it logs SESSIONS_FENCED. A group that cannot be reached is told again, and costs the others
 * nothing.
 *
 * Nobody waits for a group without shards, for it may be dead for good. So such a group may take
 * ended sessions for live ones. It hears the truth before it serves its first shard (import.c;
 * ../kv/README.md says why that is enough).
 */
#pragma once

#include "cluster/node/write/stage.h"

extern const struct replica_part fence_part;

/* Parks the request if g leads and has not heard of its client yet. */
stage_fn fence_admit;
/* Has the group logged the live set as of that entry of group 0, or a later one? If not, it will:
 * ask again. */
bool fence_reaches(struct group *g, uint64_t as_of);
