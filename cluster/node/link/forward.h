/* SPDX-License-Identifier: Apache-2.0 */
/*
 * forward.h - this node as the third node of others' detours (base/net/detour.h).
 *
 * It forwards for nodes, clients and administrators with a valid certificate; a guest changes nodes
 * instead. It forwards only to the address of a member with which it has a working direct link, so a
 * detour has one hop. The two ends run TLS between them: the target checks the dialer as always, and
 * this node can neither read nor forge anything. A forwarded connection takes two sockets and no buffer.
 */
#pragma once

#include "cluster/node/link/conn.h"

#define FORWARDS_MAX                 1024
#define FORWARDS_OF_CLIENTS_MAX      768 /* the rest is kept for nodes */
#define FORWARDS_PER_CERTIFICATE_MAX 512 /* many mounts may share one */

int serve_detour_ask(struct conn *c, uint64_t id, struct bytes body);
/* Serves a DETOUR_OPEN or DETOUR_PROBE on a connection that is not greeted. False: it is neither. */
bool forward_first_frame(struct conn *c, unsigned type, struct bytes body);
/* Ends what is forwarded from or to a node that was removed. */
void forward_end_node(struct node *n, uint32_t id, const char *why);
unsigned forward_count(const struct node *n);
