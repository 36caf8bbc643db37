/* SPDX-License-Identifier: Apache-2.0 */
/*
 * damaged_inputs.h - the large values that an entry reads, where one of them may be damaged.
 *
 * A committed entry must be applied, and with the same result everywhere. So:
 *
 *   - A leader logs a transaction only after it has read its inputs. Then one replica has them.
 *   - A replica whose copy is damaged stops before the entry until that is repaired (cold_apply.h).
 *   - The other members have gone on by then, and may have replaced the value. So each node remembers
 *     the newest inputs for a while, and answers a PAGE_ASK from them.
 */
#pragma once

#include "cluster/node/replica/group.h"

/* May this leader log `t`, which has passed kv_check? 0; STORE_MISS, as in cold_read.h; or the error to
 * answer with. A lost inline value that `t` writes is given up. */
NODISCARD int inputs_check(struct group *g, const struct msg_txn *t);
/* False: inputs_check has no reason to read inline values. */
bool inputs_checks_inline(const struct group *g);
/* A lost value stands in this leader's way. Gives up the inline ones among the client keys [lo, hi)
 * (kv/lost/lost_inline.h), once the loss is confirmed. True: there are some, so it is worth trying again. */
bool inputs_abandon(struct group *g, struct bytes lo, struct bytes hi);

/* The row of this internal key as of entry `index`; both are copied. */
void inputs_remember(struct group *g, raft_index index, struct bytes key, struct bytes row);
/* Borrowed until the next round. Empty: it is not remembered. */
struct bytes inputs_find(const struct group *g, raft_index index, struct bytes key);
void inputs_house(struct node *n);
void inputs_finish(struct node *n);
