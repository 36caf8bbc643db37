/* SPDX-License-Identifier: Apache-2.0 */
/*
 * local_node.h - sends a mount's large reads of file data to a follower on its own machine.
 *
 * The follower gets a read index from the leader, so such a read is linearizable like any other. It has
 * one attempt. After any failure the caller starts an ordinary read, so only a leader's errors reach programs.
 *
 * Private to the client. Any thread.
 */
#pragma once

#include "cluster/client/impl.h"

/* Sets c->local. Without that, no call is aimed. */
void local_node_init(struct client *c);
/* After the keeper has stopped, and before the pool is finished. */
void local_node_finish(struct client *c);

/* For each transaction, between call_aim and its encoding. If a local follower should serve it, sets
 * call->local and call->node. Never waits. */
void local_node_aim(struct client *c, struct client_call *call);
/* Replaces call_send for such a call. */
void local_node_send(struct client *c, struct client_call *call, uint64_t deadline_ns,
                     struct client_cancel *cancel);
/* Replaces call_run. 0: it has succeeded; 1: ask the leader; -ERR_TIMEOUT, -ERR_CANCELED. */
NODISCARD int local_node_wait(struct client *c, struct client_call *call, uint64_t deadline_ns,
                              struct client_cancel *cancel);
