/* SPDX-License-Identifier: Apache-2.0 */
/*
 * layout.h - how the state machine lays its records into the state store.
 *
 *   internal key = [shard be16][table u8][rest]
 *
 * Everything of a shard lies under its two bytes, so that a move of the shard is a copy of one
 * range and memcmp order within the data table is the order of client keys.
 *
 *   table                 rest                     value
 *   TABLE_META     0x01   -                        le64: the shard's write counter
 *                         'b'                      there if large values are bodies (shard_marks.h)
 *   TABLE_MARK     0x02   snapshot be64            le64: the counter at that moment
 *   TABLE_DATA     0x10   client key after shard   a stored value (value.h)
 *   TABLE_HISTORY  0x12   client key after shard   its old values, oldest first (value.h)
 *   TABLE_BODY     0x14   version be64, n be32     the bytes of a large value
 *   TABLE_SHARED   0x15   as TABLE_BODY            le64: references beyond the first, if any
 *   TABLE_RESULT   0x20   client be64              kept results (result.h)
 *   TABLE_TOUCHED  0x41   table u8, its rest       le64: entry that last changed that row, since
 *                                                  the shard's move began; does not move with it
 *
 * Shard 0xffff (never a client's: SHARDS_MAX) holds the group's own records:
 *
 *   TABLE_META     0x01   'f'                      le32 format, le32 gid, le16 shards
 *                         'a'                      le64 applied index, le64 its term, le64 its time
 *                         'c'                      le64 index, data of the newest CONF entry
 *                         'p'                      moves to the latest configuration (configs.c)
 *                         's'                      le64 entry of group 0 its sessions are as of
 *                         't'                      le64 time that has passed, if beyond applied
 *                         'd'                      le64 by which entry times are ahead of dates
 *                         'e'                      le64 1: bodies are edited (KV_CMD_PAGES)
 *                         'l'                      le64 index, le32 feature level; of group 0
 *   TABLE_SESSION  0x50   client be64              le64 nonce, le64 time opened, name
 *   TABLE_TRACE    0x51   client be64, shard be16  empty: the client has a result row in the shard
 *   TABLE_NODE     0x52   node id be32             u8 state (nodes.h), le64 index, address
 *   TABLE_GROUP    0x53   gid be32                 le64 index, u8 n, n le32 node ids (groups.h)
 *   TABLE_CONFIG   0x54   number be64              a configuration (config.h); of group 0
 *   TABLE_SHARD    0x55   shard be16               its owner, and as of when (shards.h)
 *   TABLE_PREPARED 0x56                            transactions over several groups (prepared.h)
 *   TABLE_DECISION 0x57
 *   TABLE_FENCE    0x58
 *   TABLE_FENCING  0x59   client be64              le64 index of the close; other groups may still
 *                                                  know the session; of group 0
 *   TABLE_MET      0x5a   node id be32             le64 index, le64 incarnation (met.h)
 *   TABLE_HOME     0x5b   gid be32                 le64 index, u8 n, u8 m, n and m le32 node ids
 *                                                  (groups.h)
 *   TABLE_SILENT   0x5c   client be64              u8 times (SESSION_SILENT), if not 0; of group 0
 *   TABLE_LISTENER 0x5d   client be64              empty: the session listens here (listeners.c)
 *   TABLE_REVOKED  0x5e   key be64                 le64 index, name of a certificate (revoked.h); of group 0
 *   TABLE_RECORD   0x5f   name                     le64 index, value (records.h); of group 0
 *   TABLE_DELEGATION 0x60 shard be16, client be64  le64 epoch, u8 dirty, claim (base/proto/delegation.h)
 *   TABLE_LOSS     0x61   client be64              le64 time, name of the session (session_events.h)
 *   TABLE_TIMED_OUT 0x62  client be64              the same; of group 0
 *   TABLE_RETAINED 0x63   client be64              the same, without a name (retained.h)
 *   TABLE_CERT     0x64   key be64                 a msg_cert_register of one (certs.h); of group 0
 *   TABLE_EVICTED  0x65   client be64              as TABLE_LOSS; of group 0
 *
 * Format 2 has the tables from TABLE_CONFIG on, but for TABLE_MET, and 'p', 's' and 't'. A store
 * becomes one of format 2 with the first such row: until then an older program can open it, from
 * then on it would serve what has moved away. Format 3 is that of group 0 once the cluster has a
 * feature level above 1 (base/level.h): all that came later, in any group, is told by the level,
 * and an older program does not get beyond group 0.
 */
#pragma once

#include "cluster/base/arena.h"
#include "cluster/base/codec.h"
#include "cluster/base/limits.h"

#define LAYOUT_FORMAT        3
#define LAYOUT_FORMAT_FIRST  1
#define LAYOUT_FORMAT_GROUPS 2
#define LAYOUT_FORMAT_LEVEL  3
#define GROUP_SHARD          0xffffu

enum kv_table {
    TABLE_META = 0x01,
    TABLE_MARK = 0x02,
    TABLE_DATA = 0x10,
    TABLE_HISTORY = 0x12,
    TABLE_BODY = 0x14,
    TABLE_SHARED = 0x15,
    TABLE_RESULT = 0x20,
    TABLE_TOUCHED = 0x41,
    TABLE_SESSION = 0x50,
    TABLE_TRACE = 0x51,
    TABLE_NODE = 0x52,
    TABLE_GROUP = 0x53,
    TABLE_CONFIG = 0x54,
    TABLE_SHARD = 0x55,
    TABLE_PREPARED = 0x56,
    TABLE_DECISION = 0x57,
    TABLE_FENCE = 0x58,
    TABLE_FENCING = 0x59,
    TABLE_MET = 0x5a,
    TABLE_HOME = 0x5b,
    TABLE_SILENT = 0x5c,
    TABLE_LISTENER = 0x5d,
    TABLE_REVOKED = 0x5e,
    TABLE_RECORD = 0x5f,
    TABLE_DELEGATION = 0x60,
    TABLE_LOSS = 0x61,
    TABLE_TIMED_OUT = 0x62,
    TABLE_RETAINED = 0x63,
    TABLE_CERT = 0x64,
    TABLE_EVICTED = 0x65,
};

#define VALUE_INLINE 0
#define VALUE_APART  1
#define VALUE_HEAD   9
#define BODY_NAME    12 /* bytes */

_Static_assert(SHARDS_MAX < GROUP_SHARD, "no client key lies in the group's own shard");

/* Keys are made in the arena, for they lie in a batch until it is written. */
struct bytes layout_counter_key(struct arena *a, unsigned shard);
struct bytes layout_bodies_key(struct arena *a, unsigned shard);
struct bytes layout_mark_key(struct arena *a, unsigned shard, uint64_t snapshot);
struct bytes layout_body_key(struct arena *a, unsigned shard, struct bytes name);
struct bytes layout_shared_key(struct arena *a, unsigned shard, struct bytes name);
struct bytes layout_result_key(struct arena *a, unsigned shard, uint64_t client);
struct bytes layout_format_key(struct arena *a);
struct bytes layout_applied_key(struct arena *a);
struct bytes layout_conf_key(struct arena *a);
struct bytes layout_node_key(struct arena *a, uint32_t id);
struct bytes layout_group_key(struct arena *a, uint32_t gid);
struct bytes layout_home_key(struct arena *a, uint32_t gid);
struct bytes layout_met_key(struct arena *a, uint32_t id);
struct bytes layout_prepared_key(struct arena *a, uint32_t gid, uint64_t term, uint64_t n);
struct bytes layout_decision_key(struct arena *a, uint64_t term, uint64_t n);
struct bytes layout_fence_key(struct arena *a, uint32_t gid);
struct bytes layout_fencing_key(struct arena *a, uint64_t client);
struct bytes layout_silent_key(struct arena *a, uint64_t client);
struct bytes layout_listener_key(struct arena *a, uint64_t client);
struct bytes layout_delegation_key(struct arena *a, unsigned shard, uint64_t client);
struct bytes layout_session_event_key(struct arena *a, enum kv_table table, uint64_t client);
struct bytes layout_revoked_key(struct arena *a, uint64_t key);
struct bytes layout_cert_key(struct arena *a, uint64_t key);
struct bytes layout_record_key(struct arena *a, struct bytes name);
struct bytes layout_sessions_as_of_key(struct arena *a);
struct bytes layout_time_key(struct arena *a);
struct bytes layout_ahead_key(struct arena *a);
struct bytes layout_pages_key(struct arena *a);
struct bytes layout_level_key(struct arena *a);
struct bytes layout_session_key(struct arena *a, uint64_t client);
struct bytes layout_trace_key(struct arena *a, uint64_t client, unsigned shard);
struct bytes layout_pending_key(struct arena *a);
struct bytes layout_config_key(struct arena *a, uint64_t num);
struct bytes layout_shard_key(struct arena *a, unsigned shard);
/* A row of a shard from [table][rest], and the record that it was touched. */
struct bytes layout_row_key(struct arena *a, unsigned shard, struct bytes row);
struct bytes layout_touched_key(struct arena *a, unsigned shard, struct bytes row);
/* Where a shard's rows of this table begin: [shard][table]. */
void layout_shard_bounds(struct arena *a, unsigned shard, unsigned table, struct bytes *ret);
/* Bounds of a table of the group's own: [lo, hi). */
void layout_table_range(struct arena *a, enum kv_table table, struct bytes *ret_lo,
                        struct bytes *ret_hi);
/* Bounds of one client's traces: [lo, hi). */
void layout_trace_range(struct arena *a, uint64_t client, struct bytes *ret_lo,
                        struct bytes *ret_hi);

/* A client key (two bytes of shard, then the rest) to and from its place in the data table. */
struct bytes layout_data_key(struct arena *a, struct bytes key);
struct bytes layout_client_key(struct arena *a, struct bytes internal);
/* The same key or bound of the data table in the history table, for which layout_client_key works, too. */
struct bytes layout_history_key(struct arena *a, struct bytes data_key);
/* Both bounds of a range of client keys; hi may be the next shard's two bytes: the shard's end. */
void layout_data_range(struct arena *a, struct bytes lo, struct bytes hi, struct bytes *ret_lo,
                       struct bytes *ret_hi);

static inline unsigned layout_shard(struct bytes key)
{
    return get_be16(key.p);
}

/* The ids in a key, which the caller has from the range of its table. The first two are for keys with one id. */
NODISCARD int layout_id64(struct bytes internal, uint64_t *ret_id);
NODISCARD int layout_id32(struct bytes internal, uint32_t *ret_id);
NODISCARD int layout_trace_shard(struct bytes internal, unsigned *ret_shard);
NODISCARD int layout_shard_shard(struct bytes internal, unsigned *ret_shard);

uint64_t layout_trace_client(struct bytes internal);
NODISCARD int layout_prepared_id(struct bytes internal, uint32_t *ret_gid, uint64_t *ret_term,
                                 uint64_t *ret_n);
NODISCARD int layout_decision_id(struct bytes internal, uint64_t *ret_term, uint64_t *ret_n);
NODISCARD int layout_delegation_id(struct bytes internal, uint16_t *ret_shard, uint64_t *ret_client);

/* Fills the VALUE_HEAD bytes in front of an inline value's bytes. */
static inline void layout_value_head(uint8_t *p, uint64_t version)
{
    p[0] = VALUE_INLINE;
    put_le64(p + 1, version);
}
