/* SPDX-License-Identifier: Apache-2.0 */
/*
 * page_repair.h - a replica gets the bad pages of its store (store/pages/damage.h) from the other
 * members, while it goes on serving, leading and voting. It needs no leader.
 *
 *   asker (page_repair.c)                          any member (page_copy.c)
 *   PAGE_ASK to all, with its applied index     -> once it has applied as much, reads the pages
 *                                               <- PAGE_COPY: those that it has, and its applied index
 *   once it has applied as much, repairs
 *
 * So the copy is of a state that the asker has had since the pages went bad. That is what lets it
 * repair a page that was written in part meanwhile, of which it has no checksum.
 *
 * A value is *lost* when all members have answered and it is still damaged, or when those that have
 * not were waited for for PAGE_WAIT_MS. Reads of its bad pages then fail. Lost values are read and
 * asked for again when a member returns, and from time to time: an error may pass. If a member is too
 * old to be asked, the whole store counts as damaged instead (damage.h).
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/part.h"

#define PAGE_WAIT_MS 10000

extern const struct replica_part page_repair_part;

/* Has every member said of each lost value that it lacks it, too? Only then may a shard move go on
 * without those pages, for it deletes all copies of them. */
bool page_repair_is_exhausted(const struct group *g);
/* Were all lost values read and asked for once more, some seconds after the last was lost? */
bool page_repair_is_confirmed(const struct group *g);
/* Does the replica lack nothing that a member which it reaches could give it, as far as it knows? */
bool page_repair_is_idle(const struct group *g);
/* Asks for all damaged values again, as of the present entry. */
void page_repair_restart(struct group *g);

int serve_page_ask(struct conn *c, uint64_t id, struct bytes body);
int serve_page_copy(struct conn *c, uint64_t id, struct bytes body);
