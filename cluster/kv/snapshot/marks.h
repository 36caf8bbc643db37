/* SPDX-License-Identifier: Apache-2.0 */
/*
 * marks.h - users' snapshots in the state machine: what a leader and a reader ask of it.
 *
 * A *mark* is a shard's write counter at the moment of a snapshot. While a shard has marks, a value
 * that one of them sees goes to the shard's *history* when it is replaced or deleted. Large values are
 * stored as reference-counted *bodies*, so that this copies no data. README.md has the rules.
 *
 * The commands (kv.h), all idempotent, all for the shards that the group serves when it applies them:
 *
 *   BODIES     from now on large values become bodies. MARK and KV_CLONE imply it for their shards.
 *   MARK       marks each shard that has been served since entry `until` or earlier, has nothing
 *              prepared and has fewer than MARKS_MAX marks. The group must be held (node/moment.h).
 *   MARK_DROP  deletes marks; a shard that has history then needs a sweep.
 *   SWEEP      releases the next SWEEP_VALUES old values of one shard that no mark sees.
 *              BUSY: there is more. WRONG_GROUP: the shard is not served here.
 *
 * Marks, history and the sweep's progress are rows of the shard, and move with it.
 */
#pragma once

#include "cluster/kv/kv.h"
#include "cluster/kv/prefetch.h"

#define SWEEP_VALUES 1024

struct kv_mark {
    uint64_t snapshot, counter;
};

/* These read only memory, and describe a shard that is served. */
bool kv_stores_bodies(const struct kv *kv, unsigned shard);
bool kv_has_pages(const struct kv *kv); /* KV_CMD_PAGES has taken effect */
/* Ascending by snapshot. Borrowed until the next kv_apply. */
const struct kv_mark *kv_marks(const struct kv *kv, unsigned shard, unsigned *ret_n);
const struct kv_mark *kv_mark(const struct kv *kv, unsigned shard, uint64_t snapshot); /* or NULL */
bool kv_sweep_due(const struct kv *kv, unsigned shard);
/* Of all old values, swept or not; a body that clones share counts each time. 0: no history. */
uint64_t kv_history_bytes(const struct kv *kv, unsigned shard);

/* Bytes of old values that entries have stored a second time since the last call: they take disk space
 * that the size of the log does not show. */
uint64_t kv_take_copied(struct kv *kv);

/* As kv_read, of the keys as they were at the snapshot; also with the scans that need one.
 * Meets no lock or delegation. -ERR_NOT_FOUND: one of its shards lacks the mark. A scan passes over a
 * bounded number of keys that the snapshot does not have (msg.def.h: SNAPSHOT_READ). With `p` it does
 * not wait for the disk, and may give STORE_MISS (nowait.h); NULL: it waits. */
NODISCARD int kv_read_at(struct kv *kv, struct prefetch *p, uint64_t snapshot,
                         const struct msg_txn *t, struct arena *a, struct msg_txn_reply *ret);

/* What some marks hold in a shard. One call looks at about SWEEP_VALUES old values. */
struct kv_held_query {
    unsigned shard;
    const uint64_t *snapshots;
    size_t n;
    struct bytes cursor; /* the first is empty */
    size_t prefix;       /* by so many bytes of the keys kv_held.sums are grouped; 0: no sums */
};
/* Of one call alone, in the arena. Bytes count as in kv_history_bytes. */
struct kv_held {
    uint64_t bytes; /* what dropping the marks would free: one of them sees it, and no other mark */
    struct history_sum *sums; /* all that one of them sees */
    uint32_t n_sums;
    struct bytes next; /* the cursor for the next call; empty: that was all */
};
/* `p` as above. -ERR_WRONG_GROUP, -ERR_INVALID, -ERR_IO, -ERR_CORRUPT. */
NODISCARD int kv_history_held(struct kv *kv, struct prefetch *p, const struct kv_held_query *q,
                              struct arena *a, struct kv_held *ret);

/* Reads the whole shard and checks its references, counts and history; for tests. 0, or -ERR_CORRUPT
 * with what is wrong; -ERR_IO. Unless a sweep is due, each old value must be seen by a mark. */
NODISCARD int kv_audit(struct kv *kv, unsigned shard, struct errmsg *msg);
