/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cold_read.h - requests that wait for the disk, while the node goes on.
 *
 * A handler gives cold_read_prefetch to a function of kv/nowait.h. If that returns STORE_MISS, the
 * handler must park the request. When the reader threads are done, the request is served again from
 * the start, on the state as it is then, and cold_read_prefetch has what they fetched.
 *
 * A read keeps its read point meanwhile: any later state is as good, and a lease is checked after
 * the attempt that is answered. Parked requests fail with the replica's others, and go with their
 * connection.
 */
#pragma once

#include "cluster/kv/nowait.h"
#include "cluster/node/write/stage.h"

/* With so many fetches of the node under way, a request that needs another is BUSY. One spinning
 * disk takes some seconds for them. */
#define COLD_READS_MAX 512

extern const struct replica_part cold_read_part;

/* Of the request that is being served. */
struct prefetch *cold_read_prefetch(struct group *g);
/* The same for `r`, whose reads are `t`. If they are large, its first attempt is a bulk read
 * (prefetch.h). The reply is valid until the handler returns. */
struct prefetch *cold_read_prefetch_for(struct group *g, struct request *r,
                                        const struct msg_txn *t);
/* Takes over a request whose read point is there; node.on_read gets it again, or it is BUSY. */
void cold_read_park(struct group *g, struct request *r, const struct raft_read *read);
/* The same for a frame that has just come; its handler gets it again. 0 or -ERR_BUSY. */
NODISCARD int cold_read_park_frame(struct group *g, struct conn *c, uint64_t id, unsigned type,
                                   struct bytes body);
/* The same for a write. STAGE_TAKEN or -ERR_BUSY. */
NODISCARD int cold_read_park_write(struct group *g, const struct write_request *w);
