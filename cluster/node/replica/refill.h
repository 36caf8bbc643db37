/* SPDX-License-Identifier: Apache-2.0 */
/*
 * refill.h - a replica whose state store is damaged or gone (damage.h) gets the state of a sound
 * member, with or without a leader.
 *
 * Any state will do that reaches the start of the replica's log, since what is applied is committed,
 * and the log has the rest. The replica has then forgotten nothing, so it is no suspect.
 *
 *   damaged replica (refill.c)                  member (refill_offer.c)
 *   REFILL_ASK to all nodes, again and again -> commits up to the start of the asker's log
 *                                            <- REFILL_OFFER, if it has applied that much
 *   halts (rebuild.h); its asks name the
 *   member as its sender                     -> sends its state (snapshot.h), and goes on offering
 *   verifies all of it, and begins anew
 *
 * So a store is replaced only by one whose new files were read. If the offers cease, the replica
 * begins anew with its old store. If the state fails to verify, its sender verifies its own store.
 *
 * The asks also tell who is damaged. Such a replica campaigns late, and a leader hands over to a
 * sound voter if there is one. A member offers
 *   - to one replica at a time;
 *   - as a leader, to a replica that still works only if the group has a majority without it, or
 *     never could have one;
 *   - as a follower, not while it hears a sound leader: its state may be the wrong one;
 *   - if a scrub found that it differs, only to a halted replica, and only as the leader or as the
 *     other one of two voters.
 *
 * No member is needed if the log begins at the first entry.
 *
 * While nobody offers, the replica verifies its store from time to time. The error may have passed, or
 * the data may have been deleted. For the same reason, one that has halted opens its store again.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/part.h"

#define REFILL_ASK_MS    300
#define REFILL_FORGET_MS 3000 /* an ask or an offer holds for so long */

/* --- the damaged replica --- */

extern const struct replica_part refill_part;

void refill_tick(struct group *g); /* also while it is paused */
/* A read error has kept the store from opening. That may pass, whereas a refill would read all page
 * files. So for 30 s from the first such failure, the replica only tries its own store, every 5 s. */
void refill_await_disk(struct group *g);
/* `g` takes the place of `old`, and remembers what was tried. */
void refill_inherit(struct group *g, const struct group *old);
/* Is this leader in contact with a sound voter, to which it can hand over sooner or later? */
bool refill_expects_transferee(const struct group *g);
/* The member whose state the replica waits for; RAFT_NONE: none. */
raft_id refill_sender(const struct group *g);
/* That state failed to verify. The transfer is over. */
void refill_rejected(struct group *g);
bool refill_has_rejected(const struct group *g); /* any state, since it was found damaged */
/* It is `missing` bytes too large for the disk; 0: other transfers have the room. True: the next attempt
 * may do better by itself. */
bool refill_lacks_room(struct group *g, uint64_t missing);
int serve_refill_offer(struct conn *c, uint64_t id, struct bytes body);

/* --- any replica --- */

/* Verifies the own store, unless that is under way. The result sets or clears `damaged`. */
void refill_verify_own(struct group *g);
bool refill_is_verifying(const struct group *g);
bool refill_is_verified(const struct group *g); /* it passed a moment ago */

extern const struct replica_part refill_offer_part;

/* Has that member said lately that its store is damaged? */
bool refill_is_asking(const struct group *g, raft_id id);
int serve_refill_ask(struct conn *c, uint64_t id, struct bytes body);
