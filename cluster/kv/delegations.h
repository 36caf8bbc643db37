/* SPDX-License-Identifier: Apache-2.0 */
/*
 * delegations.h - the write delegations of one group's shards, and the sessions that may have lost
 * changes under one. cluster/base/proto/delegation.h has the rules; apply_delegation.c applies
 * the commands.
 *
 * Both tables are rows of the group's own (layout.h), and are kept whole in memory.
 *
 * Invariants: no id of a shard is in two delegations. Each holder has a LISTENER row, so that a new
 * leader waits for its lease. A shard that is closed for a move has no delegation.
 *
 * One thread. Pointers into the tables are borrowed until the next change.
 */
#pragma once

#include "cluster/base/proto/delegation.h"
#include "cluster/kv/session_events.h"

struct kv_delegation {
    uint16_t shard;
    uint64_t client, epoch;
    bool dirty;
    struct delegation_claim claim; /* ids ascend */
};

struct kv_delegations {
    GArray *all;      /* struct kv_delegation, by shard and client; they own their claims */
    size_t n_ids;     /* listed in all of them */
    uint64_t changes; /* steps when one is created or deleted; not part of the state */
    struct session_events losses;
};

void kv_delegations_init(struct kv_delegations *s);
void kv_delegations_finish(struct kv_delegations *s);
/* -ERR_IO, -ERR_CORRUPT. */
NODISCARD int kv_delegations_load(struct kv_delegations *s, unsigned shards, struct store *store,
                                  struct arena *a);

static inline unsigned kv_delegations_count(const struct kv_delegations *s)
{
    return s->all->len;
}

static inline const struct kv_delegation *kv_delegation_at(const struct kv_delegations *s,
                                                           unsigned i)
{
    return &g_array_index(s->all, struct kv_delegation, i);
}

/* NULL: the session has none. */
const struct kv_delegation *kv_delegation_find(const struct kv_delegations *s, unsigned shard,
                                               uint64_t client);
/* The shard's delegations are those from the result up to *ret_end. */
unsigned kv_delegations_of_shard(const struct kv_delegations *s, unsigned shard, unsigned *ret_end);

/* Does t, which kv_check has accepted, meet a delegation of another client than its own? `each`, if
 * not NULL, gets every one that it meets, perhaps several times, with an id that both name. */
typedef void kv_delegation_met(void *arg, const struct kv_delegation *d, uint64_t id);
bool kv_delegations_meet(const struct kv_delegations *s, const struct msg_txn *t,
                         kv_delegation_met *each, void *arg);

/* Changes, with their rows. Put copies d, and replaces the one of the same shard and client. */
void kv_delegation_put(struct kv_delegations *s, const struct kv_delegation *d, struct round *round,
                       struct arena *a);
void kv_delegation_delete(struct kv_delegations *s, const struct kv_delegation *d,
                          struct round *round, struct arena *a);

/* A row, by its internal key. The result points into `value` and `a`. -ERR_CORRUPT. */
NODISCARD int kv_delegation_decode(struct bytes key, struct bytes value, struct arena *a,
                                   struct kv_delegation *ret);
