/* SPDX-License-Identifier: Apache-2.0 */
/*
 * claim.h - short words for write delegations, in tests of cluster/kv and cluster/node. The claims
 * have the tags 'I' and 'E'. Everything lives in the arena.
 *
 *   take(a, 1, CLAIM(IDS(5, 7), .first = 100, .end = 200))
 */
#pragma once

#include "cluster/base/proto/delegation.h"

#define IDS(...)                                                                                   \
    .ids = (const uint64_t[]){__VA_ARGS__}, .n_ids = ARRAY_LEN(((const uint64_t[]){__VA_ARGS__}))
#define CLAIM(...) ((struct delegation_claim){.tags = bytes_str("IE"), __VA_ARGS__})
#define NO_CLAIM   ((struct delegation_claim){.n_ids = 0})

static inline struct bytes unit_key(struct arena *a, unsigned shard, char tag, uint64_t id)
{
    return delegation_key(arena_alloc(a, DELEGATION_KEY), (uint16_t)shard, (uint8_t)tag, id);
}

static inline struct bytes shard_key(struct arena *a, unsigned shard)
{
    return bytes_of(unit_key(a, shard, 0, 0).p, 2);
}

static inline struct kv_compare delegated(struct arena *a, unsigned shard, uint64_t epoch)
{
    return (struct kv_compare){.op = KV_DELEGATED, .key = shard_key(a, shard), .arg = epoch};
}

static inline struct kv_write take(struct arena *a, unsigned shard, struct delegation_claim claim)
{
    return (struct kv_write){
        .op = KV_TAKE, .key = shard_key(a, shard), .value = delegation_claim_encode(&claim, a)};
}

static inline struct kv_write clean(struct arena *a, unsigned shard, uint64_t epoch)
{
    return (struct kv_write){.op = KV_CLEAN, .key = shard_key(a, shard), .arg = epoch};
}

static inline struct kv_write give_back(struct arena *a, unsigned shard, uint64_t epoch)
{
    return (struct kv_write){.op = KV_RETURN, .key = shard_key(a, shard), .arg = epoch};
}
