/* SPDX-License-Identifier: Apache-2.0 */
/*
 * read_set.h - looks up all that a transaction or an entry will read, so that everything that misses
 * the caches is fetched at once. Between round_try_begin and round_try_end; changes no state.
 * Private.
 *
 * It is a forecast. A read that it leaves out makes the thread wait, and one too many costs a fetch;
 * no result depends on it. A new command that reads the store gets a case here.
 */
#pragma once

#include "cluster/kv/state.h"

/* `t` has passed kv_check. */
void read_set_of_txn(struct kv *kv, const struct msg_txn *t);
void read_set_of_entry(struct kv *kv, const struct kv_entry *e);
/* As read_set_of_txn, and also what only the attempt itself would collect. Returns the first error. */
NODISCARD int read_set_verify(struct kv *kv, const struct msg_txn *t);
/* False: `t` needs no bytes of a body. Reads nothing. */
bool read_set_may_have_body(const struct kv *kv, const struct msg_txn *t);
/* As read_set_of_txn, for a read at a mark that all its shards have. */
void read_set_at_mark(struct kv *kv, uint64_t snapshot, const struct msg_txn *t);

/* The history rows that one step of a sweep reads from this cursor on. Collects nothing. */
struct fetch_range read_set_of_sweep(struct arena *a, unsigned shard, struct bytes cursor);
