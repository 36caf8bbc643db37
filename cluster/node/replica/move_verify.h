/* SPDX-License-Identifier: Apache-2.0 */
/*
 * move_verify.h - a replica that leaves its group (../member/replica_move.h) may have the last sound copy
 * of a page, and nobody may know that. So it stays until a member that remains has *verified* its store
 * since the move was ordered, and has fetched what it lacks (page_repair.h).
 *
 * A new member has verified its store by receiving it, and tells the leader (STORE_VERIFIED). Without
 * one, the leader reads its own store. A member that cannot be reached is not waited for.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/part.h"

extern const struct replica_part move_verify_part;

/* May this leader, which is in `to`, change to that configuration? It must keep asking. */
bool move_verify_is_safe(struct group *g, const struct raft_conf *to);
/* The replica has just read all of its store, or that is empty. */
void move_verify_done(struct group *g);
int serve_store_verified(struct conn *c, uint64_t id, struct bytes body);
