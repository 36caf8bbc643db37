/* SPDX-License-Identifier: Apache-2.0 */
/* state.h - struct kv: its life is open.c, reads kv.c, entries apply.c. Private. */
#pragma once

#include "cluster/kv/meta/certs.h"
#include "cluster/kv/meta/groups.h"
#include "cluster/kv/meta/configs.h"
#include "cluster/kv/delegations.h"
#include "cluster/kv/snapshot/copy_on_write.h"
#include "cluster/kv/kv.h"
#include "cluster/kv/layout.h"
#include "cluster/kv/meta/met.h"
#include "cluster/kv/meta/revoked.h"
#include "cluster/kv/meta/nodes.h"
#include "cluster/kv/two_phase/locks.h"
#include "cluster/kv/overlay.h"
#include "cluster/kv/two_phase/part.h"
#include "cluster/kv/two_phase/prepared.h"
#include "cluster/kv/result.h"
#include "cluster/kv/round.h"
#include "cluster/kv/session.h"
#include "cluster/kv/shard/shards.h"
#include "cluster/kv/txn.h"

#define COUNTER_UNKNOWN UINT64_MAX

/* A session that has ended here, and which other groups may still know (apply_session.c). */
struct kv_fencing {
    uint64_t client, index; /* of the close */
};

struct kv {
    struct store *store; /* borrowed */
    uint32_t gid;
    uint16_t shards;
    unsigned format;               /* of the store's format record; 0: it has none yet */
    uint64_t index, term, time_ns; /* applied */

    struct sessions sessions;
    struct session_events timed_out, evicted;
    struct session_events retained; /* retained.h */
    struct nodes nodes;
    struct groups groups;
    struct met met;
    struct revoked revoked;
    struct certs certs;
    struct records records;
    struct configs *configs; /* group 0's */
    struct shards owned;
    struct prepared prepared;
    struct locks locks;
    struct kv_delegations delegations;
    uint64_t time_floor;     /* later than the applied date only when clocks differ; see apply.h */
    uint64_t ahead;          /* timestamps.c: entry times are so much later than dates */
    uint64_t entry_time;     /* of the entry that is being applied */
    uint64_t sessions_as_of; /* entry of group 0; of other groups */
    GArray *fencing;         /* struct kv_fencing; of group 0 */
    unsigned level;          /* 0: none was logged */
    uint64_t level_index;
    GArray *listeners; /* uint64_t clients, ascending */
    struct enc conf;   /* of the newest configuration entry */
    uint64_t conf_index;
    struct results results;
    struct counter_state *counters; /* by shard */
    struct shard_marks *marks;      /* by shard; up to date for those that are served */
    uint64_t copied;                /* kv_take_copied; not part of the state */
    GHashTable *watches;            /* struct watch by its key */

    struct round round; /* what the store does not have yet */
    struct round_place applied_at;
    GArray *notices;            /* struct notice, for the sink before kv_apply returns */
    struct arena notices_arena; /* their bytes */
    size_t notices_bytes;
    int broken; /* the error that ended it: memory may be ahead of the store */

    /* Scratch of one entry. */
    struct arena arena;
    struct overlay overlay;
    struct cow cow;
    struct enc reply, row;
    const struct kv_sink *sink;
    int forecast_err; /* read_set.c */

    /* Reads have their own: a sink's callback may read. */
    struct overlay read_overlay;
    GArray *range; /* of DELETE_RANGE, see txn.h */
};

struct counter_state {
    uint64_t value; /* COUNTER_UNKNOWN: not read yet */
    struct round_place at;
};

struct notice {
    enum { NOTICE_REPLY, NOTICE_CHANGED, NOTICE_RELEASED, NOTICE_SHARD } kind;
    uint64_t index;     /* REPLY: of the entry */
    uint64_t version;   /* CHANGED: of the key */
    unsigned msg_type;  /* REPLY */
    bool kept;          /* REPLY */
    unsigned shard;     /* SHARD */
    struct txid txid;   /* RELEASED */
    struct bytes bytes; /* REPLY: body; CHANGED: key */
};

struct watch {
    struct bytes key; /* owned */
    unsigned count;
};

static inline uint64_t date_of(const struct kv *kv, uint64_t entry_time)
{
    return entry_time - MIN(kv->ahead, entry_time);
}

/* level.c. -ERR_FORMAT, with text: the cluster is beyond this program. */
NODISCARD int level_load(struct kv *kv, struct errmsg *msg);
/* listeners.c. -ERR_IO, -ERR_CORRUPT. */
NODISCARD int listeners_load(struct kv *kv);

/* Does t meet a lock, or another client's delegation? */
static inline bool kv_blocks(const struct kv *kv, const struct msg_txn *t)
{
    struct bytes key;

    return locks_conflict(&kv->locks, t, &key) ||
           kv_delegations_meet(&kv->delegations, t, NULL, NULL);
}

static inline bool kv_watched(struct kv *kv, struct bytes key)
{
    struct watch probe = {.key = key};

    return g_hash_table_contains(kv->watches, &probe);
}
