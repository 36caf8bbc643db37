/* SPDX-License-Identifier: Apache-2.0 */
/*
 * same_values.h - tells whether a damaged value of a received state is unchanged since an earlier state
 * of the same group, so that the earlier copy can repair it without a checksum (store/pages/arrival.h).
 * It waits for the disk; one thread at a time.
 */
#pragma once

#include "cluster/store/state/store.h"

struct same_values {
    /* The caller sets these, and the rest to 0. */
    struct store *store, *earlier;
    const _Atomic bool *cancel;
    bool is_paged[SHARDS_MAX]; /* the earlier state has bodies and pages in that shard */
    /* In both states. While a shard moves, a body may change apart from its key. */
    bool is_served[SHARDS_MAX];

    unsigned shard;     /* that was last searched */
    GHashTable *bodies; /* GBytes: the keys of its unchanged damaged bodies; NULL: none was */
};

int same_values_has(void *same_values, struct bytes key, size_t size); /* a same_value_fn */
void same_values_finish(struct same_values *s);
