/* SPDX-License-Identifier: Apache-2.0 */
/*
 * nowait.h - the calls of a state machine that read its store, for a thread that must not wait for
 * the disk.
 *
 * Each does what its namesake does, or gives STORE_MISS. Then it has changed nothing, and `p` has
 * collected all the reads that it needs, as far as they can be foreseen (prefetch.h). The caller
 * starts them, and calls again with the same `p` when they are ready; or it clears `p`. No call may
 * be made with a `p` that has fetches pending.
 */
#pragma once

#include "cluster/kv/kv.h"
#include "cluster/kv/prefetch.h"
#include "cluster/kv/view.h"

NODISCARD int kv_try_read(struct kv *kv, struct prefetch *p, const struct msg_txn *t,
                          struct arena *a, struct msg_txn_reply *ret);
/* 1: there is a kept result; 0: there is none. */
NODISCARD int kv_try_result(struct kv *kv, struct prefetch *p, const struct msg_txn *t,
                            struct arena *a, struct bytes *ret_body);
/* For a leader, which must not log what perhaps no replica can apply: reads what applying `t` would read
 * now, and gives the first error. `t` has passed kv_check. Unless it is `thorough`, it does nothing
 * where `t` can need no large value. */
NODISCARD int kv_try_inputs(struct kv *kv, struct prefetch *p, const struct msg_txn *t,
                            bool thorough);
/* Estimates what `t`, which has passed kv_check, does to the free space. *ret_frees is the bytes of
 * values that its writes would remove or replace, each taken alone, except values that a snapshot or a
 * clone still refers to. *ret_copies is the bytes that it would store besides those in its message,
 * because these need the old values. The cost grows with the number of keys. 0 or STORE_MISS. */
NODISCARD int kv_try_space(struct kv *kv, struct prefetch *p, const struct msg_txn *t,
                           uint64_t *ret_frees, uint64_t *ret_copies);
/* As kv_try_inputs, for the next SWEEP of a shard that needs one. */
NODISCARD int kv_try_sweep_inputs(struct kv *kv, struct prefetch *p, unsigned shard);
NODISCARD int kv_try_export(struct kv *kv, struct prefetch *p, unsigned shard, uint64_t num,
                            struct bytes cursor, size_t bytes, struct arena *a,
                            struct msg_shard_piece *ret);
/* A row of the state by its internal key, for a replica that lacks it. As store_read; with a `part`
 * the key must be a body's. After STORE_MISS it may be called for further parts. */
NODISCARD int kv_try_row(struct kv *kv, struct prefetch *p, struct bytes key,
                         const struct store_part *part, struct arena *a, struct bytes *ret);
/* With STORE_MISS the entries before the one that missed are applied and answered (kv_applied), and
 * `p` has also collected what the entries behind it will read. It also stops like that, with no fetch
 * pending, once the call has written several MiB; and with STORE_DAMAGED before an entry that needs a
 * damaged value. */
NODISCARD int kv_try_apply(struct kv *kv, struct prefetch *p, const struct kv_entry *entries,
                           size_t n, const struct kv_sink *sink);

/* view_rows, of a view of kv's store. */
NODISCARD int kv_try_view_rows(struct kv *kv, struct prefetch *p, struct store_view *view,
                               const struct view_range *range, struct arena *a,
                               struct kv_pair **ret, uint32_t *ret_n, bool *ret_end);
/* Fills in the write counters of these shards; 0: nobody ever wrote to it. */
NODISCARD int kv_try_view_counters(struct kv *kv, struct prefetch *p, struct store_view *view,
                                   struct kv_version *shards, unsigned n);
/* Closes a view that those two may have been given. */
void kv_close_view(struct kv *kv, struct store_view *view);
