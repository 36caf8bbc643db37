/* SPDX-License-Identifier: Apache-2.0 */
/*
 * serve.h - one table says which roles may send a message type, and which function answers it.
 *
 * A request of a role that is not in the table's row is answered ERR_DENIED; a body that does not
 * decode ERR_INVALID, once, and the connection is closed. Types without a function there go to
 * env.on_other.
 */
#pragma once

#include "cluster/node/link/request.h"
#include "cluster/node/replica/group.h"

void serve_frame(struct conn *c, unsigned type, uint64_t id, struct bytes body);

/* Runs a request that waited for a read point, which is there now; takes it over. */
void serve_read(struct group *g, struct request *r, const struct raft_read *read);

/* For the table: each answers, parks the request, or returns an error (request.h). Other headers
 * declare the rest of the table's functions. */

/* serve_txn.c */
int serve_txn(struct conn *c, uint64_t id, struct bytes body);
void read_txn(struct group *g, struct request *r, const struct raft_read *read);
int serve_result_get(struct conn *c, uint64_t id, struct bytes body);
void read_result_get(struct group *g, struct request *r, const struct raft_read *read);
int serve_snapshot_read(struct conn *c, uint64_t id, struct bytes body);
void read_snapshot(struct group *g, struct request *r, const struct raft_read *read);
int serve_wait(struct conn *c, uint64_t id, struct bytes body);
/* serve_session.c */
int serve_session_open(struct conn *c, uint64_t id, struct bytes body);
int serve_session_close(struct conn *c, uint64_t id, struct bytes body);
int serve_session_evict(struct conn *c, uint64_t id, struct bytes body);
int serve_eviction(struct conn *c, uint64_t id, struct bytes body);
int serve_evicted_list(struct conn *c, uint64_t id, struct bytes body);
int serve_session_states(struct conn *c, uint64_t id, struct bytes body);
int serve_session_release(struct conn *c, uint64_t id, struct bytes body);
int serve_session_list(struct conn *c, uint64_t id, struct bytes body);
void read_session_list(struct group *g, struct request *r, const struct raft_read *read);
int serve_session_end(struct conn *c, uint64_t id, struct bytes body);
void read_session_end(struct group *g, struct request *r, const struct raft_read *read);
int serve_session_retained(struct conn *c, uint64_t id, struct bytes body);
void read_session_retained(struct group *g, struct request *r, const struct raft_read *read);
int serve_timed_out_list(struct conn *c, uint64_t id, struct bytes body);
void read_timed_out_list(struct group *g, struct request *r, const struct raft_read *read);
int serve_loss_report(struct conn *c, uint64_t id, struct bytes body);
int serve_keepalive(struct conn *c, uint64_t id, struct bytes body);
void read_keepalive(struct group *g, struct request *r, const struct raft_read *read);
/* status.c */
int serve_locate(struct conn *c, uint64_t id, struct bytes body);
int serve_node_status(struct conn *c, uint64_t id, struct bytes body);
int serve_readiness(struct conn *c, uint64_t id, struct bytes body);
