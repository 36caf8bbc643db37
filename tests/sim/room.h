/* SPDX-License-Identifier: Apache-2.0 */
/*
 * room.h - disks without room for a state beside the old one (cluster/node/replica/transfer_room.h).
 *
 * The stores of a cramped node seem to fill its disk. It has room for a flush and no more, except
 * while one of its replicas has no store. No write fails.
 */
#pragma once

#include "cluster/base/defs.h"

struct sim;
struct sim_node;

#define ROOM_STORE_BYTES GIB(1) /* that each store of a cramped node seems to have more */
/* If a write fails on a disk that seemed to have room, the replica waits so long for its next transfer. */
#define ROOM_RETRY_AFTER SEC(60)

struct room {
    uint64_t cramped_until;
    unsigned lines; /* of the node's log that tell of a transfer */
};

bool room_is_awaited(const struct sim *s); /* by any replica */
bool room_is_cramped(const struct sim_node *sn);
uint64_t room_free_bytes(const struct sim_node *sn, uint64_t otherwise);
/* Sees each line of a node's log. In runs with damaged stores, a transfer may find the disk cramped. */
void room_logged(struct sim_node *sn, const char *text);
