/* SPDX-License-Identifier: Apache-2.0 */
/*
 * chain.h - decides when a leader replicates through a chain: leader, middle follower, last follower.
 *
 * A leader that sends each byte to two followers gives a writer half of its link. In a chain each machine
 * sends it once (raft_relay). But then every commit depends on the middle follower. So a group is chained
 * only while that pays and all is well:
 *
 * - It has three voters and no learner, all directly linked and up to date.
 * - The middle follower has no slow disk or link. The last one may, since no commit waits for it. Then
 *   the middle one's rate is not judged, for the leader has no better follower.
 * - They are in one zone, or in three.
 * - One or two sessions write in bulk. More of them keep all leaders' links busy anyway.
 * - Both of the leader's links have lately been busy at once, at about 14 Mbit/s or more. Until that is seen,
 *   each byte costs the writer twice, so on fast links a single tick suffices.
 *
 * The chain ends in order if a follower falls behind, or if the middle one takes less than it did without
 * the chain. It is aborted, which may repeat entries, if a follower fails or the middle one takes far less.
 * A fault so delays a commit by about an election timeout at most. The pause before the next chain doubles
 * each time, unless the cause is a follower that is known to be slow.
 */
#pragma once

#include "cluster/node/replica/group.h"

extern const struct replica_part chain_part;

/* A large write of this session is about to be proposed or queued. machine: see net_peer. */
void chain_note_writer(struct group *g, uint64_t session, uint64_t machine);
