/* SPDX-License-Identifier: Apache-2.0 */
/*
 * invalidate.h - a write waits until the mounts that cache its keys have dropped them (callback/callbacks.h).
 *
 * From the moment it comes such a request names its change (request.change), and nothing that it
 * changes is promised to anybody. group_propose gives the change to the entry, and the change ends
 * when the entry is applied, even if the connection has gone. A request that ends without an entry
 * ends its change, too, whatever the reason (request_destroy).
 */
#pragma once

#include "cluster/node/write/stage.h"

extern const struct replica_part invalidate_part;

/* g is `leading`, and kv_check has accepted the transaction. listen.c resumes or cancels what is parked. */
stage_fn invalidate_admit;
/* For node.on_unchanged: the request ends, and no entry has its change. */
void invalidate_cancel(struct request *r);

/* The unit in which all keys of [lo, hi) lie, else their shard. Borrowed from lo. */
struct bytes invalidate_unit(struct bytes lo, struct bytes hi);
