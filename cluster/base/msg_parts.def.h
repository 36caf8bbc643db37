/* SPDX-License-Identifier: Apache-2.0 */
/* msg_parts.def.h - the structs that messages have in lists. msg.def.h has the notation and the rules. */
#pragma once

/* Lists of fields are laid out by hand: */
/* clang-format off */

/* Keys are as the client sees them: two bytes of shard, then the rest. */
enum kv_compare_op {
    KV_ABSENT = 1,      /* key does not exist */
    KV_EXISTS = 2,      /* key exists */
    KV_VERSION = 3,     /* key's version == arg (0: absent) */
    KV_BYTES = 4,       /* the value holds `value` at offset arg */
    KV_EMPTY_RANGE = 5, /* no key in [key, hi) */
    KV_DELEGATED = 6,   /* the session's delegation of shard `key` has epoch arg (delegation.h) */
};
enum kv_read_op {
    KV_GET = 1,  /* value bytes [off, off+len), len 0 = all; size is the whole length */
    KV_SCAN = 2, /* pairs of [key, hi) in order, at most len of them; `more` if cut short. off says
                    what of them (enum kv_scan_off) */
    /* Only in a SNAPSHOT_READ: */
    KV_SCAN_CHANGED = 3, /* the keys that had a value in the older snapshot `off`, and have been
                            written or deleted between the two; with their old versions, no values */
    KV_SCAN_SINCE = 4,   /* as KV_SCAN_ALL, but values of versions up to `off` are left out */
    KV_SCAN_BODIES = 5,  /* keys and versions; in place of a value the name of its body, or nothing. Keys
                            with the same name share their value. May find no keys at all in a shard
                            that shares no body */
};
enum kv_scan_off {
    KV_SCAN_ALL = 0,
    KV_SCAN_VERSIONS = 1, /* keys and versions; a version lies with its value, which is read */
    KV_SCAN_KEYS = 2,     /* keys alone, with version 0 */
};
enum kv_write_op {
    KV_PUT = 1,          /* key := value */
    KV_DELETE = 2,       /* absent afterwards; no error if it was */
    KV_DELETE_RANGE = 3, /* at most arg keys of [key, hi), in order; the result's size counts them */
    KV_WRITE = 4,        /* value into the key's value at offset arg; grows with zeros, creates */
    KV_TRUNCATE = 5,     /* cut or grow with zeros to length arg; no-op on an absent key */
    KV_ADD64 = 6,        /* le64 at offset arg += le64 in value (mod 2^64); absent key: FAILED */
    KV_MAX64 = 7,        /* le64 at offset arg = max(it, le64 in value); absent key: FAILED */
    KV_TIME64 = 8,       /* le64 at offset arg = the entry's timestamp (ns); absent key: FAILED */
    /* ADD64 and the like on a key created earlier in the same transaction are fine. */
    /* Of the session's delegation of shard `key` (delegation.h): */
    KV_TAKE = 9,    /* creates or extends it by the claim in value, and sets dirty */
    KV_CLEAN = 10,  /* clears dirty, if its epoch is arg */
    KV_RETURN = 11, /* deletes it, if its epoch is arg */
    /* Makes [key, hi) a copy of the range whose keys begin with `value` instead, as that is in
     * snapshot arg (0: now). See txn_clone in cluster/client/client.h. */
    KV_CLONE = 12,
};

#define KV_COMPARE_FIELDS(F, L) F(U8, op) F(BYTES, key) F(BYTES, hi) F(U64, arg) F(BYTES, value)
#define KV_READ_FIELDS(F, L)    F(U8, op) F(BYTES, key) F(BYTES, hi) F(U64, off) F(U64, len)
#define KV_WRITE_FIELDS(F, L)   F(U8, op) F(BYTES, key) F(BYTES, hi) F(U64, arg) F(BYTES, value)
#define KV_PAIR_FIELDS(F, L)    F(BYTES, key) F(U64, version) F(BYTES, value)
/* One per read, in order. GET: version 0 = absent. */
#define KV_RESULT_FIELDS(F, L)                                                                     \
    F(U8, more) F(U64, version) F(U64, size) F(BYTES, value) L(kv_pair, pairs, SCAN_ENTRIES_MAX)
/* The shard's write counter after the transaction: the version of every value it wrote there. */
#define KV_VERSION_FIELDS(F, L) F(U16, shard) F(U64, version)
#define RAFT_WIRE_ENTRY_FIELDS(F, L) F(U64, term) F(U64, index) F(U64, time) F(U8, type) F(BYTES, data)
/* A message of raft's (raft.h) in group gid, from the node at one end of the link to that at the other.
 * flags: bit 0 reject, bit 1 a VOTE's transfer, bit 3 an answer's suspect, bit 4 a heartbeat's or its
 * answer's urgent. hint_term: of a HEARTBEAT_RESP its promise, in ticks. */
#define RAFT_WIRE_FIELDS(F, L)                                                                     \
    F(U32, gid) F(U8, type) F(U64, term) F(U64, index) F(U64, log_term) F(U64, commit)             \
    F(U8, flags) F(U64, hint) F(U64, hint_term) F(U64, read_round)                                 \
    L(raft_wire_entry, entries, APPEND_ENTRIES_MAX)
#define NODE_ADDRESS_FIELDS(F, L) F(U32, node) F(BYTES, address)
#define MEMBER_STATUS_FIELDS(F, L)                                                                 \
    F(U32, node) F(U64, match) F(U64, next) F(U8, state) F(U64, heard_ms) F(U8, suspect)           \
    F(U8, voter)
/* A shard that the group takes over (cluster/node/shard/import.h). bytes: copied so far, by
 * this leader or about; expected: so many will they be, 0: not known yet. */
enum take_phase { TAKE_COPIES = 0, TAKE_HANDS_OVER = 1, TAKE_DELETES_OLD = 2 };
#define SHARD_TAKE_FIELDS(F, L) F(U16, shard) F(U32, from) F(U8, phase) F(U64, bytes) F(U64, expected)
/* lease: of a leader, enum lease_state; shards: so many are served by the group, as applied here;
 * bytes: about so many does the replica take; requests: since the node was started, and load: a
 * second, in the last ten or so; takes: of a leader. */
enum lease_state { LEASE_OFF = 0, LEASE_ENDED = 1, LEASE_HOLDS = 2 };
#define GROUP_STATUS_FIELDS(F, L)                                                                  \
    F(U32, gid) F(U8, role) F(U32, leader) F(U64, term) F(U64, first) F(U64, last)                 \
    F(U64, persisted) F(U64, commit) F(U64, applied) F(U64, sessions) F(U16, shards)               \
    F(U32, n_voters) F(U8, lease) F(U8, suspect) F(U64, repair_goal)                               \
    F(U64, bytes) F(U64, requests) F(U32, load)                                                    \
    L(member_status, members, 2 * VOTERS_MAX) L(shard_take, takes, 16)
#define COUNTER_FIELDS(F, L) F(BYTES, name) F(U64, value)
#define CHECK_BOUND_FIELDS(F, L) F(BYTES, at)
#define CHECK_PIECE_FIELDS(F, L) F(BYTES, at) F(U64, hash) F(U64, rows) F(U64, keys) F(U64, bytes)
/* What a scrub has found about one replica (scrub.h). */
#define SCRUB_ISSUE_FIELDS(F, L)                                                                   \
    F(U16, gid) F(U32, node) F(U8, absent) F(U8, damage) F(U16, unit) F(U8, outcome)
/* roles: a sum of MEMBER_VOTER (of the newer half), MEMBER_LEAVING (a voter of the older half of a
 * joint configuration) and MEMBER_LEARNER; 0: known, but not in the configuration. */
enum member_roles { MEMBER_VOTER = 1, MEMBER_LEAVING = 2, MEMBER_LEARNER = 4 };
#define MEMBER_FIELDS(F, L)                                                                        \
    F(U32, node) F(U8, roles) F(U8, caught_up) F(U64, match) F(U64, heard_ms) F(BYTES, address)

/* Whether a replica could acknowledge a new entry now, and if not why
 * (cluster/node/replica/readiness.h). A reader takes an unknown value as "not ready". */
enum replica_state {
    REPLICA_READY = 0,
    REPLICA_DOWN = 1,       /* the leader has no connection to it, or does not hear it */
    REPLICA_CONNECTING = 2, /* it starts, or it and the leader have only just met */
    REPLICA_SUSPECT = 3,    /* damaged, and not repaired yet */
    REPLICA_QUEUED = 4,     /* needs a snapshot, and waits for other transfers */
    REPLICA_SNAPSHOT = 5,   /* receives or installs one */
    REPLICA_BEHIND = 6,     /* lacks entries that were committed an election time-out ago */
    REPLICA_APPLYING = 7,   /* has these entries, but has not applied them */
    REPLICA_DISK_FULL = 8,
    REPLICA_DISK_HUNG = 9,
    /* Its state store is damaged or gone (cluster/node/replica/refill.h), and */
    REPLICA_DAMAGED = 10,   /* it still votes and applies */
    REPLICA_HALTED = 11,    /* it is silent, and no member has offered a state */
    REPLICA_REFILLING = 12, /* it is silent, and receives or verifies a state */
    /* It needs a snapshot that does not fit its disk (cluster/node/replica/transfer_room.h), and */
    REPLICA_NO_ROOM = 13,          /* only more space helps */
    REPLICA_ROOM_NO_MAJORITY = 14, /* it keeps its store until a majority serves without it */
    REPLICA_ROOM_UNVERIFIED = 15,  /* it keeps its store until the leader has verified its own */
    REPLICA_STORE_REMOVED = 16,    /* it has removed its store, and is silent until it is refilled */
};
/* A member as its leader sees it. roles: enum member_roles. bytes_done: of a snapshot; bytes_left:
 * of the snapshot or the log, about; rate: by so many bytes a second bytes_left shrinks, 0: it does
 * not, or that is not known yet. */
#define MEMBER_READINESS_FIELDS(F, L)                                                              \
    F(U32, node) F(U8, roles) F(U8, state) F(U64, silent_ms) F(U64, bytes_done)                    \
    F(U64, bytes_left) F(U64, rate)
/* state: of the answering node's own replica. members: of a leader, itself included. */
#define GROUP_READINESS_FIELDS(F, L)                                                               \
    F(U32, gid) F(U8, state) L(member_readiness, members, NODES_MAX)

/* A part of a node is slow (proto/slow_part.h): its figure, that of other nodes, and the age of both. */
#define SLOW_VERDICT_FIELDS(F, L) F(U8, part) F(U64, own) F(U64, others) F(U32, age_s)

#define GROUP_MEMBER_FIELDS(F, L) F(U32, node)
/* Where a group's replicas were at first, shall be, and are; shall be nowhere: all who held it were
 * removed, it is gone. */
#define GROUP_PLACE_FIELDS(F, L)                                                                   \
    F(U32, gid) L(group_member, members, VOTERS_MAX) L(group_member, home, VOTERS_MAX)             \
    L(group_member, held, VOTERS_MAX)
/* Of healing (cluster/base/proto/heal_state.h). NODE: down_ms counts up to heal-after; substitute: the
 * learner that took its vote in group 0, or 0. LED_GROUP: a group as its leader sees it. */
#define HEAL_NODE_FIELDS(F, L)                                                                     \
    F(U32, node) F(U8, phase) F(U32, down_ms) F(U8, demoted) F(U32, substitute)
#define HEAL_GROUP_FIELDS(F, L) F(U32, gid) F(U8, status) F(U32, from) F(U32, to)
#define HEAL_VOTER_FIELDS(F, L) F(U32, node) F(U8, caught_up)
#define HEAL_LED_GROUP_FIELDS(F, L)                                                                \
    F(U32, gid) F(U64, term) F(U64, bytes) L(heal_voter, voters, VOTERS_MAX)
/* Of automatic placement (capacity.h). REPLICA_STEP: from 0: the group gets one more. */
#define DISK_SIZE_FIELDS(F, L)                                                                     \
    F(U32, node) F(U8, usable) F(U64, size) F(U64, room) F(U64, kept) F(U64, too_large)         \
    F(BYTES, zone)
#define SHARD_SIZE_FIELDS(F, L)   F(U16, shard) F(U32, gid) F(U64, bytes)
#define REPLICA_STEP_FIELDS(F, L) F(U32, gid) F(U32, from) F(U32, to)
/* shard_row.gone. DAMAGED: a body with lost pages (cluster/kv/lost/lost_body.h). */
enum { ROW_THERE = 0, ROW_GONE = 1, ROW_DAMAGED = 2 };
#define GROUP_ID_FIELDS(F, L)     F(U32, gid)
#define SHARD_ID_FIELDS(F, L)     F(U16, shard)
#define SHARD_FROM_FIELDS(F, L)   F(U16, shard) F(U32, gid)
#define SHARD_ROW_FIELDS(F, L)    F(U8, gone) F(U32, at) F(BYTES, key) F(BYTES, value)
#define CLIENT_ID_FIELDS(F, L)    F(U64, client)
#define MARK_ID_FIELDS(F, L)      F(U64, snapshot)
#define SESSION_STATE_FIELDS(F, L)                                                                 \
    F(U64, client) F(U64, opened) F(U32, listens) F(U8, slow) F(BYTES, from)
#define RECALL_NUMBER_FIELDS(F, L) F(U64, number)
#define RECALLED_KEY_FIELDS(F, L) F(BYTES, key)
/* Names one attempt of a transaction over several groups: coordinator, its term, a number. */
#define TXID_FIELDS(F, L)         F(U32, gid) F(U64, term) F(U64, n)
#define DECIDE_VOTE_FIELDS(F, L)                                                                   \
    F(U32, gid) L(shard_id, shards, SHARDS_MAX) F(BYTES, reply)

/* A state that a node keeps of a moment; status: NO_SPACE: it gave it up. Versions are the shards'
 * write counters. */
#define MOMENT_VIEW_FIELDS(F, L)                                                                   \
    F(U32, gid) F(U16, status) F(U64, time) L(kv_version, shards, SHARDS_MAX)
/* A mount without a session. since: the time of day; directory: of a guest, else empty. */
#define MOUNT_STATE_FIELDS(F, L)                                                                   \
    F(U64, mount) F(U64, since) F(BYTES, name) F(BYTES, from) F(BYTES, directory)
/* key: of its certificate; machine: a hash of its address; node: 0 for a client; role: enum role; level: the newest
 * that it speaks, or that at which a node still is; from: its address and the name of its certificate; version: empty if it names none. */
#define REFUSED_PROGRAM_FIELDS(F, L)                                                               \
    F(U64, key) F(U64, machine) F(U32, node) F(U8, role) F(U32, level) F(U64, silent_ms)           \
    F(BYTES, from) F(BYTES, version)
/* A named value of group 0 (cluster/kv/meta/records.h). index: of the entry that last changed it. */
#define RECORD_FIELDS(F, L) F(BYTES, name) F(U64, index) F(BYTES, value)
/* What the certificate of a client, guest or administrator says (proto/client_cert.h). */
#define CLIENT_CERT_FIELDS(F, L)                                                                   \
    F(U64, key) F(U64, ends) F(U8, role) F(U8, flags) F(U32, uid) F(U32, gid) F(BYTES, name)       \
    F(BYTES, directory)
#define CERT_KEY_FIELDS(F, L) F(U64, key)
/* A session's write delegations in the groups that a node leads. recalled: so many of them; waited_ms:
 * the age of the oldest recall for which a request or a move waits, 0: there is none. */
#define DELEGATION_HOLDER_FIELDS(F, L)                                                             \
    F(U64, client) F(BYTES, name) F(U32, delegations) F(U32, dirty) F(U32, recalled)               \
    F(U32, waited_ms)
/* This session has timed out, or may have lost changes. time: of day; name: empty if it is not known. */
#define SESSION_EVENT_FIELDS(F, L) F(U64, client) F(BYTES, name) F(U64, time)
/* This holder has said lately that it is held up, and may be waiting for this group. */
#define AWAITED_GROUP_FIELDS(F, L) F(U64, client) F(U32, gid)
/* snapshot: the number of one that has the lost value under this key; 0: the key has it now. */
#define LOST_KEY_FIELDS(F, L) F(BYTES, key) F(U64, snapshot)
/* The old values of the keys that begin with `prefix`, for which `snapshot` is the newest that has them. */
#define HISTORY_SUM_FIELDS(F, L) F(BYTES, prefix) F(U64, snapshot) F(U64, bytes)

/* Who reaches a node only through `via`: another node, or (node 0) the client with this name. */
#define DETOUR_REPORT_FIELDS(F, L) F(U32, node) F(U32, via) F(BYTES, name)

/* cluster/activity/report.h describes these. reporter: a random number of one mount's process; name: what the mount
 * calls itself; from: its address and certificate, as the node sees them. */
#define ACTIVITY_ROWS_MAX 33
#define ACTIVITY_ORIGIN_FIELDS(F, L) F(U64, reporter) F(BYTES, name) F(BYTES, from) F(U8, guest)
#define ACTIVITY_ROW_FIELDS(F, L)                                                                  \
    F(U32, uid) F(U32, pid) F(BYTES, command) F(U64, calls) F(U64, read) F(U64, written)
#define ACTIVITY_LOAD_FIELDS(F, L)                                                                 \
    ACTIVITY_ORIGIN_FIELDS(F, L) F(U32, age_ms) F(U32, interval_ms)                                \
    L(activity_row, rows, ACTIVITY_ROWS_MAX)
#define REMOVED_NAME_FIELDS(F, L)                                                                  \
    F(U64, time) F(U32, serial) F(U8, kind) F(U32, uid) F(U32, pid) F(BYTES, command)              \
    F(U64, count) F(U64, dir) F(BYTES, path) F(U64, to_dir) F(BYTES, to)
#define REMOVED_MATCH_FIELDS(F, L) ACTIVITY_ORIGIN_FIELDS(F, L) L(removed_name, what, 1)

#define MSG_PARTS(X)                                                                               \
    X(kv_compare, KV_COMPARE_FIELDS)                                                               \
    X(kv_read, KV_READ_FIELDS)                                                                     \
    X(kv_write, KV_WRITE_FIELDS)                                                                   \
    X(kv_pair, KV_PAIR_FIELDS)                                                                     \
    X(kv_result, KV_RESULT_FIELDS)                                                                 \
    X(kv_version, KV_VERSION_FIELDS)                                                               \
    X(raft_wire_entry, RAFT_WIRE_ENTRY_FIELDS)                                                     \
    X(raft_wire, RAFT_WIRE_FIELDS)                                                                 \
    X(node_address, NODE_ADDRESS_FIELDS)                                                           \
    X(member_status, MEMBER_STATUS_FIELDS)                                                         \
    X(shard_take, SHARD_TAKE_FIELDS)                                                               \
    X(group_status, GROUP_STATUS_FIELDS)                                                           \
    X(counter, COUNTER_FIELDS)                                                                     \
    X(check_bound, CHECK_BOUND_FIELDS)                                                             \
    X(check_piece, CHECK_PIECE_FIELDS)                                                             \
    X(scrub_issue, SCRUB_ISSUE_FIELDS)                                                             \
    X(member, MEMBER_FIELDS)                                                                       \
    X(slow_verdict, SLOW_VERDICT_FIELDS)                                                           \
    X(member_readiness, MEMBER_READINESS_FIELDS)                                                   \
    X(group_readiness, GROUP_READINESS_FIELDS)                                                     \
    X(group_member, GROUP_MEMBER_FIELDS)                                                           \
    X(group_place, GROUP_PLACE_FIELDS)                                                             \
    X(heal_node, HEAL_NODE_FIELDS)                                                                 \
    X(heal_group, HEAL_GROUP_FIELDS)                                                               \
    X(heal_voter, HEAL_VOTER_FIELDS)                                                               \
    X(heal_led_group, HEAL_LED_GROUP_FIELDS)                                                       \
    X(disk_size, DISK_SIZE_FIELDS)                                                                 \
    X(shard_size, SHARD_SIZE_FIELDS)                                                               \
    X(replica_step, REPLICA_STEP_FIELDS)                                                           \
    X(group_id, GROUP_ID_FIELDS)                                                                   \
    X(shard_id, SHARD_ID_FIELDS)                                                                   \
    X(shard_from, SHARD_FROM_FIELDS)                                                               \
    X(mark_id, MARK_ID_FIELDS)                                                                     \
    X(shard_row, SHARD_ROW_FIELDS)                                                                 \
    X(session_state, SESSION_STATE_FIELDS)                                                         \
    X(mount_state, MOUNT_STATE_FIELDS)                                                             \
    X(refused_program, REFUSED_PROGRAM_FIELDS)                                                     \
    X(kv_record, RECORD_FIELDS)                                                                    \
    X(client_cert, CLIENT_CERT_FIELDS)                                                             \
    X(cert_key, CERT_KEY_FIELDS)                                                                   \
    X(delegation_holder, DELEGATION_HOLDER_FIELDS)                                                 \
    X(session_event, SESSION_EVENT_FIELDS)                                                         \
    X(awaited_group, AWAITED_GROUP_FIELDS)                                                         \
    X(detour_report, DETOUR_REPORT_FIELDS)                                                         \
    X(activity_row, ACTIVITY_ROW_FIELDS)                                                           \
    X(activity_load, ACTIVITY_LOAD_FIELDS)                                                         \
    X(removed_name, REMOVED_NAME_FIELDS)                                                           \
    X(removed_match, REMOVED_MATCH_FIELDS)                                                         \
    X(client_id, CLIENT_ID_FIELDS)                                                                 \
    X(recall_number, RECALL_NUMBER_FIELDS)                                                         \
    X(recalled_key, RECALLED_KEY_FIELDS)                                                           \
    X(lost_key, LOST_KEY_FIELDS)                                                                   \
    X(history_sum, HISTORY_SUM_FIELDS)                                                             \
    X(txid, TXID_FIELDS)                                                                           \
    X(decide_vote, DECIDE_VOTE_FIELDS)                                                             \
    X(moment_view, MOMENT_VIEW_FIELDS)
