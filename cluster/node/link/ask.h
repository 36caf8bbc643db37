/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ask.h - this node asks the leader of a group, here or elsewhere: one request, one answer.
 *
 * The request is sent again until an answer comes or its time is over: after a lost link, and after
 * 1 to 4 s without an answer, unless it is still queued on its link. NODE_STATUS counts such copies
 * in `asks_resent`. It goes to the known leader, or to one member after the other while no leader is
 * known. So a leader may execute a request twice, and only requests that allow this may be sent
 * here. All commands of cluster/kv that members send each other do.
 *
 * If this node itself leads the group, the request goes through a connection of the node with
 * itself, so the code that serves it sees no difference. Neither that request nor its answer is
 * handled inside a call: both wait for asks_deliver, at the beginning of a round, when cores may be
 * called.
 *
 * At most ASKS_MAX requests wait for an answer. One more ends with -ERR_BUSY at the next tick.
 */
#pragma once

#include "cluster/kv/kv.h"
#include "cluster/node/link/conn.h"

#define ASKS_MAX 8192

/* err 0: type and body are the answer. Otherwise err is the error status that came as the answer,
 * -ERR_INVALID (the status does not decode), -ERR_TIMEOUT or -ERR_BUSY. body is borrowed. The
 * function may ask again. */
typedef void ask_done(void *ctx, int err, unsigned type, struct bytes body);

void asks_init(struct node *n);
void asks_finish(struct node *n); /* calls no ask_done */

/* Asks the group's leader. Returns a name for ask_drop. The body is copied. */
uint64_t ask_group(struct node *n, uint32_t gid, unsigned type, struct bytes body,
                   unsigned timeout_ms, ask_done *done, void *ctx);
/* The same for a large answer. While the link brings bulk data, the answer may be among it: for up to
 * 12 s the request is not repeated, and its time does not run. */
uint64_t ask_pull(struct node *n, uint32_t gid, unsigned type, struct bytes body,
                  unsigned timeout_ms, ask_done *done, void *ctx);
/* As ask_group, for a command of cluster/kv, which the leader logs. */
uint64_t ask_command(struct node *n, uint32_t gid, enum kv_command cmd, struct bytes body,
                     unsigned timeout_ms, ask_done *done, void *ctx);
/* For a PREPARE; wait and age: see GROUP_COMMAND. */
uint64_t ask_prepare(struct node *n, uint32_t gid, unsigned wait, uint64_t age,
                     struct bytes body, unsigned timeout_ms, ask_done *done, void *ctx);
/* Makes a request of the node's own. Its holder answers it like any other request, and `done` gets
 * the answer. It is neither repeated nor bounded in time. NULL: too many requests wait. */
struct request *ask_self(struct node *n, ask_done *done, void *ctx);
/* `done` will not be called. Nothing happens if the ask is 0 or already over. */
void ask_drop(struct node *n, uint64_t ask);

/* For conn.c: queues a frame for the node itself. For serve.c: takes an answer that came over a
 * member's link; false: this node asked nothing that it answers. For peer.c: a member's link is
 * gone. */
void asks_to_self(struct node *n, struct bytes frame);
bool asks_answer(struct conn *c, unsigned type, uint64_t id, struct bytes body);
void asks_link_down(struct node *n, uint32_t node);
void asks_control_down(struct node *n, uint32_t node); /* congestion.h */
/* Handles the frames that this node has sent to itself. Not between collect and apply. */
void asks_deliver(struct node *n);
bool asks_have_work(const struct node *n);
void asks_tick(struct node *n);
