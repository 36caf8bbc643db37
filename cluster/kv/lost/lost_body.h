/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lost_body.h - a body that has lost pages (STORE_LOST), on its way to another group. It arrives with
 * its sound pages, and the others give errors there, too.
 *
 * A shard_row with ROW_DAMAGED has a `struct page_set` before the bytes, which are zeros there.
 */
#pragma once

#include "cluster/kv/round.h"

/* Reads what is left of the body. *ret_lost is in the arena, too. The store's errors, but STORE_LOST. */
NODISCARD int lost_body_read(struct round *r, struct bytes key, struct arena *a,
                             struct bytes *ret_bytes, const struct page_set **ret_lost);
/* Adds the loss of those pages that have bytes in [from, the edit's size). */
void lost_body_edit(struct body_edit *edit, const struct page_set *lost, uint32_t from,
                    struct arena *a);
