/* SPDX-License-Identifier: Apache-2.0 */
/*
 * upkeep.h - the node's side of a state store's background work: garbage collection, the sizes that a
 * large store asks for, and back-pressure. Nothing here waits for the disk.
 */
#pragma once

#include "cluster/node/replica/group.h"

/* Each housekeeping, for a group with a store: lets it collect garbage within `room` bytes. */
void upkeep_house(struct group *g, uint64_t room);

/* Bytes, over all stores of the node. */
uint64_t upkeep_garbage(const struct node *n);
uint64_t upkeep_claimed(const struct node *n); /* free space that collection needs to go on */
uint64_t upkeep_reserve(struct node *n);       /* to keep free for large stores; 0: none is large */

uint64_t upkeep_flush_bytes(const struct group *g); /* of log between two flushes */
/* The store is behind, and more writes would make RocksDB hold up the loop, or pile up garbage. So a
 * leader answers BUSY, and a follower takes no entries. Counts each true result. */
bool upkeep_must_wait(const struct group *g);

/* Why a leader puts off a write. */
enum backpressure : uint8_t {
    BACKPRESSURE_NONE,
    /* The page collector has a debt. Only file data waits for it, so that other writes and the followers seldom have
     * to wait for the store. */
    BACKPRESSURE_GC,
    BACKPRESSURE_STORE,  /* upkeep_must_wait */
    BACKPRESSURE_REPAIR, /* repair_throttle.h */
};
/* The first reason against a write of so many bytes. If there is none, the repair throttle has counted the bytes. */
enum backpressure upkeep_backpressure(const struct group *g, uint64_t bytes);
