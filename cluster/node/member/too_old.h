/* SPDX-License-Identifier: Apache-2.0 */
/*
 * too_old.h - the programs that this node has turned away as too old, for its log and for administrators.
 *
 * A program is known by its certificate and its machine. It is logged when it first calls, and is forgotten after
 * a day without a call. The list is in memory only. If it is full, the program that was heard longest ago goes.
 */
#pragma once

#include "cluster/node/link/conn.h"

/* `why` is what it was told. */
void too_old_add(const struct conn *c, const struct msg_hello *hello, const char *why);
/* A program was accepted. A node or guest that was refused on that machine with that certificate has been upgraded. */
void too_old_forget(const struct conn *c, const struct msg_hello *hello);
void too_old_finish(struct node *n);

unsigned too_old_count(struct node *n);
bool too_old_has_node(struct node *n);
/* Names the node, or the client that may write, that has called last. The text is in n->scratch. */
const char *too_old_latest_writer(struct node *n);

int serve_refused_list(struct conn *c, uint64_t id, struct bytes body);
