/* SPDX-License-Identifier: Apache-2.0 */
/* load_table.h - reads one of the group's own tables when the state is opened. */
#pragma once

#include "cluster/kv/layout.h"
#include "cluster/store/state/store.h"

/* key and value are borrowed. A result other than 0 ends the reading. */
typedef int load_row_fn(void *arg, struct bytes key, struct bytes value);

/* Calls `each` for every row, in order. Returns 0, the result of `each`, or an error of the store. */
NODISCARD int load_table(struct store *store, struct arena *a, enum kv_table table,
                         load_row_fn *each, void *arg);
