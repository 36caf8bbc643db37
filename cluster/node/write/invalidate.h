/* SPDX-License-Identifier: Apache-2.0 */
/*
 * invalidate.h - requests that change clients' keys, on their way to the log.
 *
 * First the mounts that were promised to be told must know (callback/callbacks.h). Then come the
 * locks of other transactions (txn/lock_queue.h), then the log. This order has no circle: a request
 * that waits for a mount holds no lock here.
 *
 * From the moment it comes such a request names its change (request.change), and nothing that it
 * changes is promised to anybody. group_propose gives the change to the entry, and the change ends
 * when the entry is applied, even if the connection has gone. A request that ends without an entry
 * ends its change, too, whatever the reason (request_destroy).
 *
 * A leader knows the mounts that listen only when its first entry is applied. Until then writes
 * wait here, and so do the mounts that listen: the sooner they are heard, the sooner these writes
 * go on.
 */
#pragma once

#include "cluster/node/write/stage.h"

extern const struct replica_part invalidate_part;

/* g is led here, but not `leading` yet: the request waits, and is served as if it came then. */
NODISCARD int invalidate_defer(struct group *g, struct conn *c, uint64_t id, unsigned type,
                               struct bytes body);

/* g is `leading`, and kv_check has accepted the transaction. listen.c resumes or cancels what is parked. */
stage_fn invalidate_admit;
/* For node.on_unchanged: the request ends, and no entry has its change. */
void invalidate_cancel(struct request *r);

/* The unit in which all keys of [lo, hi) lie, else their shard. Borrowed from lo. */
struct bytes invalidate_unit(struct bytes lo, struct bytes hi);
