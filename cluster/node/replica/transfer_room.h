/* SPDX-License-Identifier: Apache-2.0 */
/*
 * transfer_room.h - what a replica does if a state (snapshot.h) does not fit beside its store.
 *
 * The transfers of a node share its disk: each claims what it has left to write. A replica that finds
 * no room refuses its transfer, and waits. Meanwhile the node collects all garbage. The replica tries
 * again when there is room, and now and then in any case, since the state may have shrunk.
 *
 *   follower, each second                 leader
 *   ROOM_ASK                           -> takes no checkpoint for it, and judges its offer
 *                                      <- ROOM_REPLY
 *   removes its store, if told so
 *
 * The follower offers its store once no other replica of its node receives a state, and the free space
 * has stopped growing. The leader accepts if its state would then fit, a majority serves without the
 * follower, and its own store has just passed a verification. The follower keeps its log and its vote,
 * and is refilled like a replica that has lost its store (refill.h). So a crash or another leader
 * changes nothing from then on, and before then only a reply that is seconds old can be acted on.
 *
 * A verification reads a whole store, and one removal may make room for all. So the replicas of a node offer
 * in the order of their gids, each only while those before it are refused or get no reply.
 *
 * A member that needs a state is no part of that majority, so several may remove their stores at once.
 * One of two voters never does.
 *
 * On the node's thread.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/part.h"

extern const struct replica_part transfer_room_part;

/* May a transfer to this replica begin, or take another chunk? If not, the replica waits for room. */
bool transfer_room_admits(struct group *g);
/* Do so many bytes fit, beside what the node's other transfers have claimed? */
bool transfer_room_fits(const struct group *g, uint64_t bytes);

struct room_lack {
    uint64_t written, rest; /* bytes of the transfer; the rest may be unknown */
    uint64_t ticks;         /* that it has taken */
};
/* The replica's transfer has just ended for lack of room. */
void transfer_room_lacks(struct group *g, struct room_lack lack);

bool transfer_room_waits(const struct group *g);
/* It has removed its store since the node started, and has no state yet. */
bool transfer_room_has_removed(const struct group *g);
/* For readiness.h; REPLICA_READY if neither is the case. */
enum replica_state transfer_room_state(const struct group *g);
/* The free bytes that all waiting replicas of the node need together; 0: none waits. */
uint64_t transfer_room_needed(const struct node *n);
/* `g` takes the place of `old` (rebuild.h). */
void transfer_room_inherit(struct group *g, const struct group *old);

int serve_room_ask(struct conn *c, uint64_t id, struct bytes body);
int serve_room_reply(struct conn *c, uint64_t id, struct bytes body);
