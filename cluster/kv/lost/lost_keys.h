/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lost_keys.h - which clients' keys have the values that this replica has lost (store/pages/damage.h).
 *
 * A body does not know its keys, so the data and history of each shard with a lost body are searched,
 * in pieces of a bounded cost. Writes may go on between the pieces.
 */
#pragma once

#include "cluster/kv/kv.h"
#include "cluster/kv/prefetch.h"

/* The piece at `cursor` (empty: the first), in the arena. A value that a key has now is listed once, and
 * an old one for each snapshot that sees it. With `p` it may give STORE_MISS (nowait.h); NULL: it waits for
 * the disk. -ERR_INVALID, -ERR_IO, -ERR_CORRUPT. */
NODISCARD int kv_lost_keys(struct kv *kv, struct prefetch *p, struct bytes cursor, struct arena *a,
                           struct msg_lost_keys *ret);
