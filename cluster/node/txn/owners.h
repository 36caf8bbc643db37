/* SPDX-License-Identifier: Apache-2.0 */
/*
 * owners.h - which other groups a transaction needs, and for which of its shards. Pure but for the routes
 * that the node knows.
 */
#pragma once

#include "cluster/kv/two_phase/part.h"
#include "cluster/node/replica/group.h"

struct owners {
    part_map map; /* by shard: 0: g, or it is not named; i + 1: gids[i] */
    unsigned n;
    uint32_t gids[GROUPS_MAX];
};

/* Those of all shards that t names and g does not serve. A shard that moves may be at its old owner or at
 * its new one, so the tries of an attempt (from 1) get different answers. -ERR_WRONG_GROUP: a shard is on
 * its way to g, or has just left it; *ret is undefined after an error. */
NODISCARD int owners_find(struct group *g, const struct msg_txn *t, unsigned tries,
                          struct owners *ret);
/* Whether g has the lowest shard that t writes. */
bool owners_keep_result(const struct owners *o, const struct msg_txn *t);
