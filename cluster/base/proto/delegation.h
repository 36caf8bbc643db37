/* SPDX-License-Identifier: Apache-2.0 */
/*
 * delegation.h - write delegations: what the holder and the cluster agree on.
 *
 * A delegation gives one session exclusive use of some keys of one shard, so that its mount can
 * change them in memory and send the changes later. It is replicated state of the shard's group:
 *
 *   (shard, session) -> epoch, dirty, tags, up to DELEGATION_IDS_MAX ids, one range of ids
 *
 * It *covers* each key that begins [shard be16][tag][id be64] with one of its tags and one of its
 * ids. The epoch names it, and is never used again in that shard.
 *
 * Operations (msg.def.h). The key of each is the two bytes of the shard.
 *
 *   KV_DELEGATED  compare: the session's delegation has epoch `arg`; 0: it has none. Locks nothing.
 *   KV_TAKE       creates or extends it by the claim in `value`, and sets dirty. An empty claim only
 *                 sets dirty. The epoch of a new one is reply.versions[0].version.
 *   KV_CLEAN      clears dirty. Succeeds and does nothing unless the epoch is `arg`.
 *   KV_RETURN     deletes it. The same.
 *
 * TAKE, CLEAN and RETURN are each the only write of their transaction. It may have one KV_DELEGATED
 * compare and reads, all of that shard. Anything else is ERR_INVALID. A *batch* is any other
 * transaction with writes and a KV_DELEGATED compare.
 *
 * Exclusion. A compare, read, write or WAIT of another client that meets a covered key waits, and
 * starts a recall. After DELEGATION_PATIENCE_MS it is answered ERR_DELEGATED, and is sent again like
 * one that was BUSY. A follower answers NOT_LEADER. A read with READ_SPECULATIVE gets ERR_DELEGATED
 * at once and recalls nothing. The holder must name its session in its reads; a WAIT cannot.
 *
 * TAKE never waits for a delegation. It is refused with the result ERR_FAILED and reply.failed ==
 * n_compares, perhaps without the results of its reads, if:
 *
 *   - a claimed id is delegated to another session, or one of its reads meets such an id;
 *   - a prepared transaction keeps one of these keys locked for DELEGATION_PATIENCE_MS;
 *   - the session does not listen to the group (LISTEN), the shard is moving, or space is short;
 *   - its tags differ from the delegation's, or the two ranges neither touch nor overlap;
 *   - a limit below would be exceeded, or the claim is empty and there is no delegation.
 *
 * Before a TAKE is logged, other mounts drop what they cache of the listed ids. They are not told
 * about the range: the caller guarantees that nobody has seen those ids. The answer comes as
 * PROMISED, whose term is 0 if nothing could be promised. The answer to a batch promises nothing.
 *
 * Recall. The leader sends the holder the key [shard be16]['W'][id be64] among its other recalls.
 * The holder stops logging, drops its cache of the shard, sends its batches and then RETURN.
 *
 *   - A clean delegation is revoked when the lease ends that the holder had at the recall.
 *   - A dirty one is revoked only when session and lease have both ended, or when the mount stops
 *     listening for good (LISTEN_LEAVE). The group records that as a possible loss.
 *   - A recall that is unmet for DELEGATION_RECALL_MS ends the holder's session. A new leader counts
 *     from the beginning, and so does one that gets HELD_UP.
 *   - A shard's delegations are recalled when it starts to move, and it moves only without them.
 *   - A leader that is short of space recalls all, but neither revokes nor ends a session for that.
 *     A batch may use the disk's reserve, and after that it waits.
 *
 * So the holder logs changes only while the delegation is dirty and it has the group's lease.
 *
 * Outages. The holder's log is ordered, so a batch for a group that is down, or has no
 * space, delays RETURNs in all groups. That must not cost it its session. A holder is *held up* while a
 * batch, TAKE, CLEAN or RETURN has had no answer, or only ERR_CORRUPT, for DELEGATION_HELD_UP_MS. It then
 * sends HELD_UP at that interval to each group in which it has a delegation. Others wait for as long.
 */
#pragma once

#include "cluster/base/msg.h"

#define DELEGATION_TAGS_MAX 8
#define DELEGATION_IDS_MAX  4096
/* In one group: delegations, and their listed ids in all. */
#define DELEGATIONS_MAX     4096
#define DELEGATIONS_IDS_MAX (1u << 20)

/* Short, because a waiting write occupies its session's window (cluster/client/blank.c). */
#define DELEGATION_PATIENCE_MS 250
#define DELEGATION_RECALL_MS   SESSION_TIMEOUT_MS
#define DELEGATION_HELD_UP_MS  5000

/* The `arg` of a TAKE that must fail. A leader logs it in place of 0 when space is short. */
#define DELEGATION_TAKE_REFUSED 1

/* Ids: those listed, and [first, end). All zero is the empty claim. */
struct delegation_claim {
    struct bytes tags; /* 1 to DELEGATION_TAGS_MAX, unless it names no id */
    const uint64_t *ids;
    size_t n_ids;
    uint64_t first, end;
};

/* The ids may come in any order and repeat. The result lives in `a`:
 * u8 n, n tags, le64 first, le64 end, ascending le64 ids; nothing for a claim without ids. */
struct bytes delegation_claim_encode(const struct delegation_claim *c, struct arena *a);
/* -ERR_INVALID, or -ERR_TOO_BIG for too many ids. */
NODISCARD int delegation_claim_check(struct bytes in);
/* Errors as above. The tags are borrowed from `in`; the ids ascend and live in `a`. */
NODISCARD int delegation_claim_decode(struct bytes in, struct arena *a,
                                      struct delegation_claim *ret);

/* For a claim whose ids ascend: the lowest id in [lo, hi] that it names. False: there is none. */
bool delegation_claim_find(const struct delegation_claim *c, uint64_t lo, uint64_t hi,
                           uint64_t *ret_id);
/* The same: an id by which it covers `key`, or if hi is not empty a key of [key, hi). The caller has
 * checked that the claim is of key's shard. */
bool delegation_claim_covers(const struct delegation_claim *c, struct bytes key, struct bytes hi,
                             uint64_t *ret_id);

static inline bool delegation_is_op(unsigned write_op)
{
    return write_op >= KV_TAKE && write_op <= KV_RETURN;
}

/* The transaction's TAKE, CLEAN or RETURN; NULL: it is another kind. */
static inline const struct kv_write *delegation_write(const struct msg_txn *t)
{
    return t->n_writes == 1 && delegation_is_op(t->writes[0].op) ? &t->writes[0] : NULL;
}

static inline bool delegation_is_take(const struct msg_txn *t)
{
    return t->n_writes == 1 && t->writes[0].op == KV_TAKE;
}

/* Is it a batch, a TAKE, a CLEAN or a RETURN? */
bool delegation_is_used(const struct msg_txn *t);

#define DELEGATION_KEY        11 /* bytes: shard, tag, id */
#define DELEGATION_RECALL_TAG 'W'
/* The id in a recall for which no request waits: the shard moves, or space is short. */
#define DELEGATION_NO_ID 0

/* Both fill `space` and return it. */
struct bytes delegation_key(uint8_t space[DELEGATION_KEY], uint16_t shard, uint8_t tag,
                            uint64_t id);
struct bytes delegation_recall_key(uint8_t space[DELEGATION_KEY], uint16_t shard, uint64_t id);
/* False: the key is an ordinary recall. */
bool delegation_recall_parse(struct bytes key, uint16_t *ret_shard, uint64_t *ret_id);
