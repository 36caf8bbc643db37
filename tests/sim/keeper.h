/* SPDX-License-Identifier: Apache-2.0 */
/*
 * keeper.h - what a client keeps of its reads and writes, as a mount's cache does, and answers later
 * reads from: these enter the history like any others. It listens to each group's leader on a
 * connection of its own, which the net delays and breaks as it likes.
 *
 * It follows the rules for mounts, as simply as possible:
 *
 * - Recalls are carried out before the lease counts that came with them. The lease begins when the
 *   LISTEN was sent. Its clock runs up to 20 % apart from the nodes'.
 * - A promise counts only if the leadership that gave it was known when the request was sent, and
 *   nothing of the key was recalled, and no other write of its own began or ended since then.
 * - While a write of its own is under way, nothing is kept that it changes.
 * - A read names the lease that is valid when it is first sent (cluster/node/leased_read.h).
 */
#pragma once

#include "tests/sim/client.h"

/* Draws the lease that a mount counts on, by its clock. Some nodes' clocks are worse than anybody
 * promises; then the client counts on less. */
uint64_t keeper_lease(struct sim *s);

/* NULL if the run's clients keep nothing, as the functions below take it. */
struct sim_keeper *keeper_create(struct sim_client *k);
void keeper_destroy(struct sim_keeper *p);

void keeper_run(struct sim_keeper *p);    /* each time its client does something */
void keeper_leaves(struct sim_keeper *p); /* its session is about to be closed */

/* A request begins. */
void keeper_begins(struct sim_keeper *p, const struct client_request *r);
/* True: it can be answered without the cluster. */
bool keeper_answers(struct sim_keeper *p, const struct client_request *r, struct model_reply *ret);
/* It is sent. True: a read shall ask for a promise. */
bool keeper_sends(struct sim_keeper *p, struct client_request *r);
/* Its answer is a promise. */
void keeper_hears(struct sim_keeper *p, struct client_request *r, const struct msg_promised *m);
/* It is over, and no longer among the client's; reply NULL: nobody knows how. */
void keeper_ends(struct sim_keeper *p, const struct client_request *r,
                 const struct model_reply *reply);
