/* SPDX-License-Identifier: Apache-2.0 */
/*
 * revoke.h - certificates that open nothing any more (cluster/kv/meta/revoked.h). An administrator tells
 * the leader of group 0; each node refuses them from when it has applied that, and ends the
 * connections that they have opened.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

/* CERT_REVOKE, for the table of serve.c. */
int serve_cert_revoke(struct conn *c, uint64_t id, struct bytes body);
/* Group 0 has applied something. */
void revoke_follow(struct group *g);
