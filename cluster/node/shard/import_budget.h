/* SPDX-License-Identifier: Apache-2.0 */
/*
 * import_budget.h - large shards that come to a node (import.h) leave time for its clients.
 *
 * They come one after another, whatever their groups: several at once would be no faster, and all
 * clients would feel them. While clients write to this node, in whichever group, copying gets a
 * third of each tick, or one piece if that takes longer: the cost of a piece also shows in the
 * log's next syncs. Copying goes as fast as it can if nobody writes here, or if it is at the passes
 * that catch up with writes to the shard itself.
 */
#pragma once

#include "cluster/node/impl.h"

bool budget_has_clients(const struct node *n); /* do clients write to this node? */
/* May k ask for its next piece? If not, it tries again in the next tick. The piece before, if any,
 * must have come. */
bool budget_may_go(struct node *n, const struct import *k, bool catches_up);
void budget_end(struct node *n, const struct import *k); /* ends k's turn, if it has the turn */
