/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rescue.h - sets shard ownership directly, bypassing the steps of a shard move.
 *
 * No log command does this: a running cluster never loses the state that those steps need. It is
 * for disaster recovery (cluster/ctl/rescue/rescue.h), which rebuilds a cluster from the replicas of one
 * node. These may have stopped at different steps of a move.
 */
#pragma once

#include "cluster/kv/kv.h"

/* num and peer as in shards.h. */
void kv_rescue_shard(struct kv *kv, unsigned shard, enum shard_state state, uint64_t num,
                     uint32_t peer);
/* Group 0 only: installs a new latest configuration with no moves pending. num must be higher than
 * any earlier number. owners is indexed by shard; an owner that was not a member becomes one. */
void kv_rescue_config(struct kv *kv, uint64_t num, const uint32_t *owners);
/* For a shard of which only some rows may be here. Deletes its marks and history, the keys whose body
 * is missing and the bodies without a key; counts the references again, and raises the counter above
 * every version. Reads the whole shard. -ERR_IO, -ERR_CORRUPT, -ERR_NO_SPACE. */
NODISCARD int kv_rescue_lost_shard(struct kv *kv, unsigned shard);
