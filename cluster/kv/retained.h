/* SPDX-License-Identifier: Apache-2.0 */
/*
 * retained.h - the stored results of sessions that have timed out.
 *
 * A client that was cut off must learn what became of its unanswered writes. So group 0 *retains* the last
 * RETAINED_MAX sessions that timed out, and tells the other groups with each session set. Their writes
 * are refused like those of any ended session, but their results stay, and move with the shards.
 *
 * A session leaves the list when that is full, or by SESSION_CLOSE, and never returns. Group 0 knows
 * it first. So if group 0 still retains a session, no earlier read has missed one of its results.
 *
 * The thread of the state machine.
 */
#pragma once

#include "cluster/kv/nowait.h"
#include "cluster/kv/session_events.h"

const struct session_events *kv_retained(const struct kv *kv);
bool kv_retains(const struct kv *kv, uint64_t client);

/* The stored TXN_REPLY of a write, in `a`. m->shard exists. -ERR_NOT_FOUND: there is none. -ERR_STALE: the
 * client has released it. -ERR_NO_SESSION: this group does not retain the session. -ERR_WRONG_GROUP,
 * STORE_MISS as in nowait.h, and errors of the store. */
NODISCARD int kv_try_retained_result(struct kv *kv, struct prefetch *p,
                                     const struct msg_result_get *m, struct arena *a,
                                     struct bytes *ret_body);
