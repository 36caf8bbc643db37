/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cert_list.h - keeps group 0's list of clients' certificates (cluster/kv/meta/certs.h), and this node's
 * HELD_KEYS_RECORD.
 *
 * A node registers each certificate that connects to it, and those whose keys its machine holds. No client waits
 * for that. Without a leader, up to CERTS_MAX wait in memory.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

void cert_list_seen(struct node *n, const struct client_cert *cert); /* ignores a node's */
void cert_list_house(struct node *n);
void cert_list_finish(struct node *n);

/* For the table of serve.c. */
int serve_cert_register(struct conn *c, uint64_t id, struct bytes body);
int serve_cert_list(struct conn *c, uint64_t id, struct bytes body);
void read_cert_list(struct group *g, struct request *r, const struct raft_read *read);
