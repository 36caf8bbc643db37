/* SPDX-License-Identifier: Apache-2.0 */
/*
 * copy_queue.h - holds a shard's copies (moment.h) back until a restore has written all their sources,
 * and combines them into clones of ranges. Errors are the sorter's (sorter.h).
 */
#pragma once

#include "cluster/backup/chain.h"

/* The arguments of a txn_clone, and the number of keys that it must find. */
struct clone_range {
    struct bytes lo, hi, source;
    uint64_t keys;
};

struct copy_queue;

struct copy_queue *copy_queue_create(struct chain *chain); /* borrowed */
void copy_queue_destroy(struct copy_queue *q);
/* Takes every row of the chain, copy or not, and NULL at its end. */
NODISCARD int copy_queue_add(struct copy_queue *q, const struct moment_row *row,
                             struct errmsg *msg);
/* Call it until it returns 1 whenever the last row was the first of a shard, or the end. It yields the
 * copies before that row; each range lives until the next call. Copies whose source is lost are left out,
 * and are added to the chain's gaps. */
NODISCARD int copy_queue_next(struct copy_queue *q, struct clone_range *ret, struct errmsg *msg);
