/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cold_apply.h - committed entries that wait for the disk, while the node goes on.
 *
 * An entry whose reads miss the caches stops its replica's applying. The reader threads fetch what
 * it and the entries behind it will read, and then the rest of the core's batch is applied, in
 * order. Meanwhile the core takes messages and ticks as ever, and hands out no other batch. A batch
 * that writes much stops in the same way, until the next round; and so does a large
 * entry that waits for the log (write_once.h), or one that needs a damaged value (damaged_inputs.h).
 *
 * So a follower with a slow disk can log faster than it applies, and unapplied entries stay in
 * memory. With more than a flush interval of them it keeps its core from hearing that log writes
 * are durable. The core then acknowledges nothing, and the leader sends no more than its window.
 */
#pragma once

#include "cluster/kv/prefetch.h"
#include "cluster/raft/raft.h"

struct group;

struct cold_apply {
    struct prefetch prefetch;
    raft_index upto; /* the end of the batch that was stopped; it is over once that is applied */
    bool backlogged; /* too much is committed and not applied */
    uint64_t ticket; /* durable, which the core has not heard; 0: none */
    raft_index awaits_repair;      /* the last entry that has needed a damaged value */
    uint64_t retry_at, give_up_at; /* ticks, for that entry */
};

void cold_apply_init(struct group *g);
void cold_apply_finish(struct group *g);

/* The batch that ends with `upto` gave STORE_MISS. */
void cold_apply_stop(struct group *g, raft_index upto);
/* The next entry gave STORE_DAMAGED, and is tried again each tick. False: it has waited long enough. */
bool cold_apply_await_repair(struct group *g);
/* True: the rest of a stopped batch can be tried now. */
bool cold_apply_is_ready(const struct group *g);
/* After each step of applying, and in each round of the replica. */
void cold_apply_update(struct group *g);
/* In place of raft_persisted. */
void cold_apply_persisted(struct group *g, uint64_t ticket);
