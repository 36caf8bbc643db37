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

/* Each takes the request over, and answers it now or later; g is `leading`. The transaction t, which
 * kv_check has accepted and `body` holds, is for g, or for several groups that g coordinates. */
void invalidate_txn(struct group *g, struct request *r, const struct msg_txn *t, struct bytes body);
/* A GROUP_COMMAND (the request's body) with a PREPARE of this part, which kv_check has accepted. */
void invalidate_prepare(struct group *g, struct request *r, const struct msg_txn *part);
/* One with a MOVE_FREEZE: its shard is served here no longer, and changes elsewhere. */
void invalidate_freeze(struct group *g, struct request *r, const struct msg_group_command *m);

/* The mounts know, or err (callbacks_ops.go). */
void invalidate_done(struct group *g, struct request *r, int err);
/* For node.on_unchanged: the request ends, and no entry has its change. */
void invalidate_cancel(struct request *r);

/* The unit in which all keys of [lo, hi) lie, else their shard. Borrowed from lo. */
struct bytes invalidate_unit(struct bytes lo, struct bytes hi);
