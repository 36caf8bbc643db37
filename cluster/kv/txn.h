/* SPDX-License-Identifier: Apache-2.0 */
/*
 * txn.h - evaluates one mini-transaction without changing the store.
 *
 * Compares and reads see the state before the writes. Writes are carried out in order in the
 * overlay, each seeing the ones before it; only if all succeed does the caller turn the overlay's
 * dirty slots into a batch. The outcome depends on the store's content, the message and `time`
 * only.
 *
 * A value an operation needs but which is not there (a compare; ADD64, MAX64 or TIME64 on an absent
 * key or beyond the value's end) makes the outcome ERR_FAILED. A reply over the limit, or more than
 * TXN_WORK_MAX bytes of values to be rewritten or TXN_KEPT_MAX to be kept, makes it ERR_TOO_BIG. Both
 * leave nothing dirty that counts: the caller drops the overlay.
 */
#pragma once

#include "cluster/base/msg.h"
#include "cluster/kv/delegations.h"
#include "cluster/kv/overlay.h"
#include "cluster/kv/round.h"
#include "cluster/kv/snapshot/shard_marks.h"
#include "cluster/store/state/store.h"

/* A reply's place for all that is not reads: status, versions, delete counts, heads. */
#define REPLY_ROOM KIB(4)
/* Of a transaction without writes: must fit a frame with its head. */
#define READ_BYTES_MAX (FRAME_BODY_MAX - KIB(64))
/* A small request may ask for much work (one byte at the end of a 1 MiB value): values rewritten by
 * one entry are bounded, so that one entry cannot hold up a group. */
#define TXN_WORK_MAX MIB(16)
/* The same for the inline values that its DELETE_RANGEs remove in shards with marks, which may have to
 * be copied to history. That is 1,024 blocks, or SCAN_ENTRIES_MAX values below BODY_MIN. */
#define TXN_KEPT_MAX MIB(64)

struct txn_run {
    struct round *round;     /* the state */
    struct arena *arena;     /* where the reply lives, and values that are not the round's */
    struct overlay *overlay; /* empty at the start */
    const struct kv_delegations *delegations; /* for KV_DELEGATED */
    const struct shard_marks *marks;          /* by shard */
    uint64_t snapshot; /* not 0: reads at this mark, which all its shards have */
    const struct msg_txn *txn;
    bool part; /* of a transaction with writes, which may lie elsewhere */
    /* Its vote was OK, so TXN_WORK_MAX is not checked again: PAGES, or a clone that has made a body
     * of an inline value, may have changed how its writes count. */
    bool is_voted;
    uint64_t time;
    /* Private. */
    struct msg_txn_reply *reply;
    size_t reply_left, work_left, kept_left;
    GArray *range; /* of DELETE_RANGE: slots in the range */
};

/* `txn` has passed kv_check, and has no TAKE, CLEAN or RETURN. Fills `ret`: status, failed, time,
 * reads and deleted; versions are the caller's, and so is the work of a KV_CLONE (clone.h). Errors are the store's: -ERR_IO, -ERR_CORRUPT. */
NODISCARD int kv_txn_run(struct txn_run *r, struct msg_txn_reply *ret);

/* What a KV_GET returns of this value. */
static inline struct store_part txn_part_read(const struct kv_read *read, const struct value *v)
{
    return value_part(v, read->off, read->len ? read->len : VALUE_MAX);
}

/* This WRITE or TRUNCATE leaves no byte of the slot's value. */
bool txn_covers(const struct kv_write *w, const struct overlay_slot *slot);
/* Adds a WRITE or TRUNCATE to the edit of the slot, whose value is a body. */
void txn_edit(struct overlay_slot *slot, const struct kv_write *w, struct arena *a);

/* The slot's key has this row, as round_names_open gives it: saves cow_write a get, if it can. */
void txn_note_old(struct overlay_slot *slot, const struct shard_marks *marks, struct bytes row,
                  struct arena *a);

/* What the removal of that row counts against TXN_KEPT_MAX. */
size_t txn_kept_bytes(const struct shard_marks *marks, struct bytes row);

/* What kv_check does, for a cluster of `shards` shards. */
NODISCARD int txn_check(const struct msg_txn *t, unsigned shards);
/* The same for a read at a mark. */
NODISCARD int txn_check_at(const struct msg_txn *t, unsigned shards);

/* The distinct shards it writes to, ascending. At most VERSIONS_MAX after txn_check. */
#define VERSIONS_MAX 16
unsigned txn_shards_written(const struct msg_txn *t, uint16_t ret_shards[VERSIONS_MAX + 1]);
