/* SPDX-License-Identifier: Apache-2.0 */
/* history.h - finds the values that keys had at a mark. Keys are internal keys of the data table. */
#pragma once

#include "cluster/kv/round.h"
#include "cluster/kv/value.h"

/* In place of a mark's counter: the live values. */
#define HISTORY_NOW UINT64_MAX
/* An iterator stops when it has passed over so many keys, or read so many bytes in all. Part of the
 * format, for they decide how far a clone gets. */
#define HISTORY_PASSED_MAX 4096
#define HISTORY_BYTES_MAX  MIB(2)

/* *ret is borrowed from the arena. -ERR_NOT_FOUND; errors of the store. */
NODISCARD int history_get(struct round *r, struct bytes key, uint64_t counter, struct arena *a,
                          struct value *ret);
/* The bytes of a value, from its body if it has one. Errors of the store. */
NODISCARD int history_contents(struct round *r, unsigned shard, const struct value *v,
                               struct arena *a, struct bytes *ret);
/* The same for a value_part of them. An empty one reads nothing. */
NODISCARD int history_part(struct round *r, unsigned shard, const struct value *v,
                           struct store_part part, struct arena *a, struct bytes *ret);

struct history_iter {
    struct history_side {
        struct round_iter *it; /* NULL: not used */
        struct bytes key, row;
        bool more, used;
    } live, old;
    uint64_t counter, died_by;
    unsigned passed;
    size_t bytes;
    int err;
    /* Not empty once it has stopped at a limit: the first key that it has not looked at, of the data
     * or the history table. Borrowed until the close. */
    struct bytes stop;
};

/* The keys of [lo, hi) that existed at this counter. */
void history_iter_open(struct history_iter *it, struct round *r, struct bytes lo, struct bytes hi,
                       uint64_t counter, struct arena *a);
/* Only those whose value of that time was replaced or deleted by counter `until`. */
void history_changes_open(struct history_iter *it, struct round *r, struct bytes lo,
                          struct bytes hi, uint64_t counter, uint64_t until, struct arena *a);
/* The key is of the data or the history table. Both results are borrowed until the next call. */
bool history_iter_next(struct history_iter *it, struct bytes *ret_key, struct value *ret);
/* After an error all that it has returned may be wrong. */
NODISCARD int history_iter_close(struct history_iter *it);
