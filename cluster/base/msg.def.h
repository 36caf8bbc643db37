/* SPDX-License-Identifier: Apache-2.0 */
/*
 * msg.def.h - one field list per message: msg.h and msg.c make struct, encoder, decoder and printer
 * from it (and the fuzz target walks it).
 *
 * F(kind, name): kind is U8 U16 U32 U64 or BYTES (u32 length + bytes; decoded borrowed).
 * L(type, name, max): a counted list of a struct of msg_parts.def.h (`n_name` and `name`).
 * Fields are encoded in order, little-endian, without padding. A decoder refuses trailing bytes, a
 * count above max and a length beyond the input. Message type numbers are never reused.
 *
 * Released programs know these lists as they are. So no list that is released changes: what is to be
 * said in addition is a new message, which is sent only where the feature level has it. level.h has
 * the rule and the recipe.
 */
#pragma once

#include "cluster/base/msg_parts.def.h"

/* Lists of fields are laid out by hand: */
/* clang-format off */

/* First frame of each side. node 0: a client. incarnation: random, written at init; peers refuse
 * another one under a known id. started: the wall time then, which tells two processes of one node
 * apart: a copy of a data directory must not run beside the first. cluster 0: a client that was not
 * told. purpose: what the dialer opened the connection for; bulk keeps snapshot chunks from delaying
 * heartbeats; of a client, read anywhere: a node that follows is to serve a TXN without writes
 * itself, at a read point that its leader confirms, where else it would answer NOT_LEADER.
 * Monitor: a client whose requests are not counted as load. Older nodes take it for any other client.
 * software: also which feature levels it speaks (level.h). */
enum hello_purpose { HELLO_MAIN = 0, HELLO_BULK = 1, HELLO_READ_ANYWHERE = 2, HELLO_MONITOR = 3 };
/* Stays so: released programs refuse any other, and what changes goes by levels. FRAME_VERSION is the
 * framing's. */
#define HELLO_PROTOCOL 9
#define HELLO_FIELDS(F, L)                                                                         \
    F(U32, protocol) F(U64, cluster) F(U32, node) F(U64, incarnation) F(U64, started)              \
    F(U8, purpose) F(BYTES, software)

/* Any request may be answered by this: status is an ERR_ number (0 = done), leader a node id to try
 * (0 unknown), which leads group gid; detail a text for a person. */
#define STATUS_FIELDS(F, L) F(U16, status) F(U32, leader) F(U32, gid) F(BYTES, detail)

/* client 0: allowed without writes only. seq names the request within the client. All below
 * acked_below whose results lie in the same shard have been answered. Without writes, acked_below is 0
 * or READ_SPECULATIVE: nobody needs the data yet, so it is not worth a recall (delegation.h). */
#define READ_SPECULATIVE 1
#define TXN_FIELDS(F, L)                                                                           \
    F(U64, client) F(U64, seq) F(U64, acked_below)                                                 \
    L(kv_compare, compares, TXN_COMPARES_MAX)                                                      \
    L(kv_read, reads, TXN_READS_MAX) L(kv_write, writes, TXN_WRITES_MAX)
/* status 0 or ERR_FAILED are results. failed: index of the first compare (then of the writes,
 * counted on) that did not hold. time: the entry's timestamp, 0 for a read. */
#define TXN_REPLY_FIELDS(F, L)                                                                     \
    F(U16, status) F(U32, failed) F(U64, time)                                                     \
    L(kv_result, reads, TXN_READS_MAX) L(kv_version, versions, 16)                                 \
    L(counter, deleted, 16) /* per DELETE_RANGE: name empty, value = keys deleted */
/* Answers (TXN_REPLY with one GET result) when the version of key differs from `version`, or with
 * status ERR_TIMEOUT after timeout_ms; NOT_LEADER or WRONG_GROUP when leadership or shard goes. */
#define WAIT_FIELDS(F, L) F(BYTES, key) F(U64, version) F(U32, timeout_ms)

/* Sessions, group 0 only. OPEN answers SESSION_REPLY with a client id never used before; the
 * log index of its entry. KEEPALIVE: it lives for another SESSION_TIMEOUT_MS at least. */
#define SESSION_OPEN_FIELDS(F, L)  F(U64, nonce) F(BYTES, name)
#define SESSION_CLOSE_FIELDS(F, L) F(U64, client)
#define KEEPALIVE_FIELDS(F, L)     F(U64, client)
/* The live client ids (linearizable), for the reclaim of orphans and locks. */
#define SESSION_LIST_FIELDS(F, L)  F(U8, unused)
#define SESSION_REPLY_FIELDS(F, L) F(U16, status) F(U64, client) L(counter, live, SESSIONS_MAX)

/* An administrator ends it, whoever has it; answered as CLOSE. STATES: what this node knows of the live
 * sessions, at once: opened: the time of day; from: the address of the last KEEPALIVE, if this node
 * leads group 0; listens: to how many groups that it leads; slow: changes wait for it there. */
#define SESSION_EVICT_FIELDS(F, L)        F(U64, client)
#define SESSION_STATES_FIELDS(F, L)       F(U8, unused)
#define SESSION_STATES_REPLY_FIELDS(F, L) F(U16, status) L(session_state, all, SESSIONS_MAX)

/* Both linearizable (kv_timed_out). END: is this session in SESSION_LIST, and is it
 * recorded as timed out? TIMED_OUT_LIST: all that are so recorded. */
#define SESSION_END_FIELDS(F, L)          F(U64, client)
#define SESSION_END_REPLY_FIELDS(F, L)    F(U16, status) F(U8, listed) F(U8, timed_out)
#define TIMED_OUT_LIST_FIELDS(F, L)       F(U8, unused)
#define TIMED_OUT_LIST_REPLY_FIELDS(F, L) F(U16, status) L(session_event, all, SESSIONS_MAX)

/* From LEVEL_11 on (kv_evicted). EVICTION is also a KV_CMD_EVICTION's body, and is answered by STATUS once it is
 * committed. EVICTED_LIST: the live sessions that have a record, as far as this node has applied them. */
enum eviction_op {
    /* By an administrator: ends `client` as CLOSE does, and records that. ERR_NO_SESSION: it is recorded, but had
     * ended before. ERR_NOT_FOUND: the cluster does not know it, and records nothing. */
    EVICTION_RECORD = 1,
    /* A mount's new session `client` gets the record of `previous`. ERR_NOT_FOUND: neither has one. */
    EVICTION_INHERIT = 2,
    /* Deletes the record of `client`, if it has one. ERR_NO_SESSION: it has ended, so that stays. */
    EVICTION_LIFT = 3,
};
#define EVICTION_FIELDS(F, L)           F(U8, op) F(U64, client) F(U64, previous)
#define EVICTED_LIST_FIELDS(F, L)       F(U8, unused)
#define EVICTED_LIST_REPLY_FIELDS(F, L) F(U16, status) L(session_event, all, SESSIONS_MAX)

/* Both linearizable (cluster/kv/retained.h). RESULT_GET asks the owner of `shard` for the
 * stored result of a write of an ended session. It is answered by that TXN_REPLY, or by a STATUS:
 * ERR_NOT_FOUND if there is none, and another error if it cannot tell. SESSION_RETAINED asks group 0,
 * and is answered by a STATUS: 0, or ERR_NO_SESSION if results of the session may have been dropped. */
#define RESULT_GET_FIELDS(F, L)       F(U64, client) F(U64, seq) F(U16, shard)
#define SESSION_RETAINED_FIELDS(F, L) F(U64, client)

/* Mounts without a session (cluster/node/read_only_mounts.h). ANNOUNCE: a read-only mount, named by a random
 * number, is there or gone; answered by STATUS. LIST: those that this node knows, guests included. */
#define MOUNT_ANNOUNCE_FIELDS(F, L)   F(U64, mount) F(U8, gone) F(BYTES, name)
#define MOUNT_LIST_FIELDS(F, L)       F(U8, unused)
#define MOUNT_LIST_REPLY_FIELDS(F, L) F(U16, status) L(mount_state, all, SESSIONLESS_MAX)
/* To a node: the names of the mounts that it knows to be older than itself, each with the
 * newest level that it supports. Any further ones are left out. */
#define OLDER_MOUNTS_MAX                1000
#define OLDER_MOUNTS_FIELDS(F, L)       F(U8, unused)
#define OLDER_MOUNTS_REPLY_FIELDS(F, L) F(U16, status) L(counter, all, OLDER_MOUNTS_MAX)
/* To a node that supports LEVEL_11. REFUSED_LIST: the programs that it has turned away (cluster/node/member/too_old.h).
 * LEVEL_FLOOR, to the leader of group 0: wait for them no longer (level_floor.h there); answered by STATUS. */
#define REFUSED_PROGRAMS_MAX            256
#define REFUSED_LIST_FIELDS(F, L)       F(U8, unused)
#define REFUSED_LIST_REPLY_FIELDS(F, L) F(U16, status) L(refused_program, all, REFUSED_PROGRAMS_MAX)
#define LEVEL_FLOOR_FIELDS(F, L)        F(U8, unused)

/* The client has the answers to all its requests below acked_below: the group that has `shard` keeps
 * their results no longer, in none of its shards. Answered with those that the client wrote to. */
#define SESSION_RELEASE_FIELDS(F, L)  F(U64, client) F(U64, acked_below) F(U16, shard)
#define SESSION_RELEASED_FIELDS(F, L) F(U16, status) L(shard_id, shards, SHARDS_MAX)

/* Who has a shard, and who leads there: answered by any node at once from what it knows. A shard that
 * moves lies with gid, and perhaps already with `next` (else the same). leader: of gid, 0 unknown;
 * members: of gid, as of its making. Shard LOCATE_GROUP_0: group 0 itself, which has the sessions. */
#define LOCATE_GROUP_0 0xffff
#define LOCATE_FIELDS(F, L) F(U16, shard)
#define LOCATE_REPLY_FIELDS(F, L)                                                                  \
    F(U16, status) F(U32, gid) F(U32, next) F(U32, leader) F(U16, shards)                          \
    L(group_member, members, VOTERS_MAX) L(node_address, nodes, NODES_MAX)

#define NODE_STATUS_FIELDS(F, L) F(U8, unused)
#define NODE_STATUS_REPLY_FIELDS(F, L)                                                             \
    F(U16, status) F(U32, node) F(U64, uptime_ms) F(BYTES, note) F(U64, disk_free)                 \
    L(group_status, groups, GROUPS_MAX + 1) L(counter, counters, 256)
/* NODE_STATUS and more, as of one moment. node_status: the body of a
 * NODE_STATUS_REPLY. unlinked: the members to which this node has no direct connection. */
#define READINESS_FIELDS(F, L) F(U8, unused)
#define READINESS_REPLY_FIELDS(F, L)                                                               \
    F(U16, status) F(BYTES, node_status) L(group_readiness, groups, GROUPS_MAX + 1)                \
    L(group_member, unlinked, NODES_MAX)

/* Answered by STATUS when the group is led by that node, or it is known that it will not be. */
#define LEADER_MOVE_FIELDS(F, L) F(U32, gid) F(U32, node)

/* Raft between nodes: what the groups of one say to those of the other in a round, in one frame
 * (cluster/node/link/outbox.h). */
#define RAFT_BATCH_FIELDS(F, L) L(raft_wire, messages, RAFT_MESSAGES_MAX)
/* DELTA: a chunk of the stream of a state transfer (cluster/store/state/delta.h). ACK answers it with the offset
 * that the receiver has taken, which is also how a transfer resumes. Once the receiver has the list of files, a
 * NEED comes before its next ACK, and again on each new connection. files: the bitmap; other: another node, of
 * whose files the receiver has other_bytes, or 0. */
#define SNAP_DELTA_FIELDS(F, L)                                                                    \
    F(U32, gid) F(U64, term) F(U64, index) F(U64, index_term) F(U64, index_time) F(U64, id)        \
    F(U64, offset) F(U8, last) F(BYTES, conf) F(BYTES, data) F(U32, crc)
#define SNAP_ACK_FIELDS(F, L)   F(U32, gid) F(U64, term) F(U64, id) F(U64, offset) F(U16, status)
#define SNAP_NEED_FIELDS(F, L)  F(U32, gid) F(U64, id) F(U32, other) F(U64, other_bytes) F(BYTES, files)
/* A SNAP_NEED that leaves out parts of the files (delta_plan.gaps). */
#define SNAP_NEED_PARTS_FIELDS(F, L) SNAP_NEED_FIELDS(F, L) F(BYTES, gaps)
/* Room (cluster/node/replica/transfer_room.h): a follower tells its leader whether it `waits` for room
 * for a state. room: the bytes that it would have without its store; 0: it does not offer to remove that. The
 * reply repeats `ticket`. */
enum room_verdict {
    ROOM_TOO_SMALL = 0, /* the state would not fit even then */
    ROOM_NO_MAJORITY = 1,
    ROOM_UNVERIFIED = 2, /* the leader's store has not passed a verification yet */
    ROOM_REMOVE = 3,
};
#define ROOM_ASK_FIELDS(F, L)   F(U32, gid) F(U64, ticket) F(U8, waits) F(U64, room)
#define ROOM_REPLY_FIELDS(F, L) F(U32, gid) F(U64, ticket) F(U8, verdict)
/* Refills (cluster/node/replica/refill.h): the asker's state store is damaged or gone. Its log begins
 * after the entry (index, index_term), which is committed. sender: the only member whose state it
 * takes; 0: any. A member that would send its state answers REFILL_OFFER; verified: it has just read
 * all of its store. */
enum refill_request {
    REFILL_NOT_NOW = 0,
    REFILL_WORKING = 1, /* it wants offers, and votes and applies until it takes one */
    REFILL_HALTED = 2,  /* it wants offers, and is silent */
    REFILL_SEND = 3,    /* it has taken the offer of `sender` */
};
#define REFILL_ASK_FIELDS(F, L)                                                                    \
    F(U32, gid) F(U64, term) F(U64, index) F(U64, index_term) F(U8, request) F(U32, sender)
#define REFILL_OFFER_FIELDS(F, L) F(U32, gid) F(U8, verified)

/* Level 11, between members. LIFE: how far the sender has got (cluster/node/member/lives.h). LOG_END answers
 * LOG_END_ASK (cluster/node/replica/rewound.h), with zeroes if there is no replica. electable: it could lead.
 * conf: the configuration in force; empty: not known. */
#define LIFE_FIELDS(F, L)        F(U64, life) F(U64, count)
#define LOG_END_ASK_FIELDS(F, L) F(U32, gid)
#define LOG_END_FIELDS(F, L)                                                                       \
    F(U32, gid) F(U64, term) F(U64, last_term) F(U64, last) F(U8, electable) F(BYTES, conf)

/* Repair of pages (cluster/node/replica/page_repair.h). key: an internal one. pages: a struct page_set,
 * the wanted ones, or those in `bytes`; none: the whole value. index: the sender's applied index.
 * ticket: a random number, which the copy repeats. A member that cannot say yet does not answer. */
#define PAGE_ASK_FIELDS(F, L)  F(U32, gid) F(U64, ticket) F(U64, index) F(BYTES, key) F(BYTES, pages)
#define PAGE_COPY_FIELDS(F, L) F(U32, gid) F(U64, ticket) F(U64, index) F(BYTES, pages) F(BYTES, bytes)
/* To the leader of a group that moves (cluster/node/replica/move_verify.h). */
#define STORE_VERIFIED_FIELDS(F, L) F(U32, gid) F(U64, applied) F(U8, is_repaired)
/* Reads that hang (cluster/node/replica/read_hang.h): READ_PROBE, and its answer READS_WORK. */
#define READ_PROBE_FIELDS(F, L) F(U32, gid)
/* cluster/node/link/report.h explains the fields. */
#define NODE_REPORT_FIELDS(F, L)                                                                   \
    F(U8, unfit) F(U32, log_us) F(U32, log_bytes) F(U64, log_rate) F(U32, longest_log_us)          \
    F(U32, sync_us) F(U32, read_us) F(U8, wants_read_time) F(U8, link_is_full) F(U16, link_loss)   \
    F(U32, log_jitter_us) L(slow_verdict, verdicts, 16)
/* The speed of links (cluster/node/slow/sampler.h). LINK_SAMPLE answers LINK_MEASURE; PADDING is ignored. */
#define LINK_MEASURE_FIELDS(F, L) F(U32, to) F(U32, ms) F(U32, tick_bytes)
#define LINK_SAMPLE_FIELDS(F, L)  F(U64, rate) F(U8, was_full) F(U32, segments) F(U32, lost)
#define PADDING_FIELDS(F, L)      F(BYTES, zeros)
/* In the log (cluster/kv/lost/lost_inline.h). key: a client's. counter: its shard's, as the leader saw it. */
#define ABANDON_FIELDS(F, L) F(BYTES, key) F(U64, counter)

/* Shuffle (mr/): a byte range of a map attempt's spill; answered by FETCH_REPLY. */
#define FETCH_FIELDS(F, L)                                                                         \
    F(BYTES, job) F(U64, epoch) F(U32, task) F(U32, attempt) F(U32, partition) F(U64, off) F(U32, len)
#define FETCH_REPLY_FIELDS(F, L) F(U16, status) F(U64, size) F(BYTES, data) F(BYTES, detail)

/* A request of a guest's kernel, whole (fs/guest/protocol.h); mount: a random number that names the
 * mount. An empty request only says that the mount is still there. Answered by FILES_REPLY; the answer
 * is empty where the kernel wants none. Only a guest sends FILES, except that a node forwards
 * GUEST_SETTLE to the node that made the binding. */
#define FILES_FIELDS(F, L)       F(U64, mount) F(BYTES, request)
#define FILES_REPLY_FIELDS(F, L) F(U16, status) F(BYTES, answer)

/* Comparing replicas (cluster/node/check.h). CHECK goes to the leader: an entry is logged, each
 * replica keeps a view of its state as of it; CHECK_STARTED names it. CHECK_ASK goes to every node:
 * hashes of [lo, hi) of that state (both empty: by shard; every > 0: cut each so many rows; else at
 * bounds; kv/digest.h). CHECK_PIECES: status BUSY: not ready yet, ask again; NOT_FOUND: that state is
 * not kept here (any more, or not yet: see applied). hashed: rows so far. */
#define CHECK_FIELDS(F, L)         F(U32, gid)
#define CHECK_STARTED_FIELDS(F, L) F(U16, status) F(U64, index)
#define CHECK_ASK_FIELDS(F, L)                                                                     \
    F(U32, gid) F(U64, index) F(BYTES, lo) F(BYTES, hi) F(U64, every) L(check_bound, bounds, 64)
#define CHECK_PIECES_FIELDS(F, L)                                                                  \
    F(U16, status) F(U64, applied) F(U64, hashed) L(check_piece, pieces, SHARDS_MAX + 1)
/* Membership. CHANGE: what an administrator asks the leader of group 0; answered by STATUS once it
 * is committed and applied, or why not. address: of a node that is added. */
enum member_op { MEMBER_ADD = 1, MEMBER_PROMOTE = 2, MEMBER_REMOVE = 3 };
#define MEMBER_CHANGE_FIELDS(F, L) F(U8, op) F(U32, node) F(BYTES, address)
/* Who belongs to it and as what: answered by any node at once from what it knows. index: of the
 * newest configuration; match, heard_ms and caught_up of each member as the leader sees them. */
#define MEMBERS_FIELDS(F, L) F(U8, unused)
#define MEMBERS_REPLY_FIELDS(F, L)                                                                 \
    F(U16, status) F(U32, leader) F(U16, shards) F(U64, index) F(U64, last) F(U8, joint)           \
    L(member, members, NODES_MAX)
/* A KV_CMD_NODE's (cluster/kv/meta/nodes.h); never sent by itself. */
#define NODE_RECORD_FIELDS(F, L) F(U32, node) F(U8, state) F(BYTES, address)
/* A KV_CMD_MET's (cluster/kv/meta/met.h); never sent by itself. */
#define NODE_MET_FIELDS(F, L) F(U32, node) F(U64, incarnation)

/* A new group with these first members; what an administrator asks the leader of group 0, and a
 * KV_CMD_GROUP's body (cluster/kv/meta/groups.h). Answered by STATUS once it is committed, or why not; the
 * same again is done already. */
#define GROUP_CREATE_FIELDS(F, L) F(U32, gid) L(group_member, members, VOTERS_MAX)
/* Where the replicas of a group shall live: what an administrator asks the leader of group 0; also a
 * KV_CMD_HOME's body, and that of a KV_CMD_HELD, by which a group's leader says where they do. */
#define GROUP_HOME_FIELDS(F, L) F(U32, gid) L(group_member, members, VOTERS_MAX)
/* The groups that were made, by gid, with their first members (group 0 is not among them): answered
 * by any node from what it has applied. */
#define GROUPS_FIELDS(F, L)       F(U8, unused)
#define GROUPS_REPLY_FIELDS(F, L) F(U16, status) L(group_place, groups, GROUPS_MAX)
/* Healing (cluster/node/member/heal.h). REPORT: of a node to group 0's leader, not
 * answered; space: bytes that new replicas may take there. RECORD: the value of "heal/state"; never
 * sent by itself. */
#define HEAL_REPORT_FIELDS(F, L) F(U64, space) F(U8, full) L(heal_led_group, groups, GROUPS_MAX)
#define HEAL_RECORD_FIELDS(F, L)                                                                   \
    F(U8, pause) L(heal_node, nodes, NODES_MAX) L(heal_group, groups, GROUPS_MAX + 1)

/* Which group owns which shard (cluster/kv/meta/config.h). CHANGE: the next configuration, made from
 * number `num`; gids of JOIN, LEAVE and RECALL; shard and gids[0] of MOVE. MOVED: these shards'
 * moves to configuration `num` are done; or, as the command KEPT, they were taken back. All are
 * commands of group 0's log. */
enum config_op {
    CONFIG_JOIN = 1,
    CONFIG_LEAVE = 2,
    CONFIG_MOVE = 3,
    CONFIG_REBALANCE = 4,
    CONFIG_RECALL = 5,
};
#define CONFIG_CHANGE_FIELDS(F, L)                                                                 \
    F(U8, op) F(U64, num) F(U16, shard) L(group_id, gids, GROUPS_MAX)
#define CONFIG_MOVED_FIELDS(F, L) F(U64, num) L(shard_id, shards, SHARDS_MAX)

/* Automatic placement (cluster/node/balance/README.md). DISK_REPORT: of a node to group
 * 0's leader, not answered. CAPACITY asks that leader; hurry: start the planner now. In the REPLY,
 * owns_config: the shards that move are the planner's; measured: every shard's size is known;
 * moving_bytes: what the planner's running moves copy; rate: bytes a second, or 0; the rest is a struct
 * capacity. MOVES_RECORD is a record's value, and CONFIG_ASSIGN a KV_CMD_ASSIGN's body. */
enum balance_phase {
    BALANCE_IDLE = 0,
    BALANCE_MOVING = 1,
    BALANCE_NO_GROUPS = 2, /* group 0 owns shards */
    BALANCE_AWAITS_SIZES = 3,
    BALANCE_AWAITS_CALM = 4,
    BALANCE_AWAITS_MOVES = 5, /* of healing, or of a command */
    BALANCE_AWAITS_NODE = 6,  /* `subject` is down or drained */
    BALANCE_AWAITS_SPACE = 7, /* on node `subject` */
    BALANCE_AWAITS_GROUP = 8, /* `subject` lacks a leader, or a replica is behind */
};
#define DISK_REPORT_FIELDS(F, L)                                                                   \
    F(U64, total) F(U64, size) F(U64, room) L(shard_size, shards, SHARDS_MAX)
#define CAPACITY_FIELDS(F, L) F(U8, hurry)
#define CAPACITY_REPLY_FIELDS(F, L)                                                                \
    F(U16, status) F(U8, automatic) F(U8, phase) F(U32, subject) F(U8, owns_config)                \
    F(U8, measured) F(U64, moving_bytes) F(U64, rate) F(U32, next_gid) F(U8, started)              \
    L(disk_size, disks, NODES_MAX) L(group_place, groups, GROUPS_MAX)                              \
    L(shard_size, shards, SHARDS_MAX)
#define MOVES_RECORD_FIELDS(F, L) F(U64, config) L(replica_step, replicas, NODES_MAX)
#define CONFIG_ASSIGN_FIELDS(F, L)                                                                 \
    F(U64, num) L(group_id, joins, GROUPS_MAX) L(shard_from, owners, SHARDS_MAX)

/* Transactions over several groups (cluster/kv/README.md): commands of the logs. gid, term, n: the
 * attempt's txid; below_: every txid of that gid under this one is over, as far as the one who is
 * told has to do with it (0 0: nothing is said).
 * PREPARE: part is a txn. DECIDE: of the coordinator, which is its gid; txn is the whole, with the
 * values that only other groups need left out; each vote is the txn_reply to a PREPARE of those
 * shards. DECIDED: the answer; reply is the txn_reply for the client, commit: there is a decision
 * that the participants must be told. OUTCOME: COMMIT (with the decision's time) or ABORT. FORGET:
 * to the coordinator (its gid): every participant has logged the outcome of `ended`; to a
 * participant: below_. */
#define PREPARE_FIELDS(F, L)                                                                       \
    F(U32, gid) F(U64, term) F(U64, n) F(U64, below_term) F(U64, below_n) F(BYTES, part)
#define DECIDE_FIELDS(F, L)                                                                        \
    F(U64, term) F(U64, n) F(BYTES, txn) L(decide_vote, votes, GROUPS_MAX)
#define DECIDED_FIELDS(F, L) F(U8, commit) F(BYTES, reply)
#define OUTCOME_FIELDS(F, L)                                                                       \
    F(U32, gid) F(U64, term) F(U64, n) F(U64, below_term) F(U64, below_n) F(U8, commit) F(U64, time)
#define FORGET_FIELDS(F, L)                                                                        \
    F(U32, gid) F(U64, below_term) F(U64, below_n) L(txid, ended, TXIDS_ENDED_MAX)
/* Between members. COMMAND: the leader of group gid logs this command (kv.h) and answers as it does,
 * or says who leads. Of a PREPARE that meets a lock, wait: enum prepare_wait; age: when its transaction
 * was tried first. TXN_ASK:
 * the leader of the coordinator group tells what became of an attempt (fate: enum txn_fate, PREPARED
 * while it is under way), and which txids of it are over. */
enum prepare_wait {
    PREPARE_WAITS_NOT = 0,
    PREPARE_WAITS = 1,             /* it holds no locks elsewhere: for anybody */
    PREPARE_WAITS_FOR_YOUNGER = 2, /* it does */
};
#define PREPARE_OF_BATCH 0x80 /* added to `wait`: a part of a batch (delegation.h) */
#define GROUP_COMMAND_FIELDS(F, L) F(U32, gid) F(U8, cmd) F(U8, wait) F(U64, age) F(BYTES, body)
#define TXN_ASK_FIELDS(F, L)       F(U32, gid) F(U64, term) F(U64, n)
#define TXN_FATE_FIELDS(F, L)                                                                      \
    F(U16, status) F(U8, fate) F(U64, time) F(U64, below_term) F(U64, below_n)
/* The configuration of this number, CONFIG_LATEST: the newest; or (PREVIEW) the one that a change
 * would make, which is not made. owners: the gid of each shard; pending: shards that are on their way
 * to it, and the group each comes from. Asked of the leader of group 0. */
#define CONFIG_LATEST UINT64_MAX
#define CONFIG_GET_FIELDS(F, L)    F(U64, num)
#define CONFIG_REPLY_FIELDS(F, L)                                                                  \
    F(U16, status) F(U64, num) L(group_id, groups, GROUPS_MAX + 1)                                 \
    L(group_id, owners, SHARDS_MAX) L(shard_from, pending, SHARDS_MAX)
/* A shard that moves to configuration `num` (cluster/kv/shard/shards.h, export.h). MOVE: a step of the
 * group that gives it to `peer`. STAGE: of the one that takes it from `peer`, piece number seq; next:
 * the cursor behind it, empty: there is no more. INSTALL: with time and as_of of the last piece, or a
 * later as_of. PIECE, never sent by itself, is the part of a shard at a cursor;
 * as_of: whose session had ended by that entry of group 0 has no results in it; ends_pass: with it the
 * pages, or a pass over what was touched meanwhile, are complete; frozen: nobody serves the shard any
 * more; before: about so much of the pages lies before the cursor, of UINT16_MAX. A row: key is its
 * table and what follows; the value's bytes from `at` on (at > 0: behind those of the piece before);
 * gone: it was deleted. */
#define SHARD_MOVE_FIELDS(F, L) F(U16, shard) F(U64, num) F(U32, peer)
#define SHARD_STAGE_FIELDS(F, L)                                                                   \
    F(U16, shard) F(U64, num) F(U32, peer) F(U64, seq) F(BYTES, next)                              \
    L(shard_row, rows, SHARD_ROWS_MAX)
#define SHARD_INSTALL_FIELDS(F, L) F(U16, shard) F(U64, num) F(U64, time) F(U64, as_of)
#define SHARD_PIECE_FIELDS(F, L)                                                                   \
    F(U16, status) F(U64, time) F(U64, as_of) F(U8, ends_pass) F(U8, frozen) F(U16, before)        \
    F(BYTES, next) L(shard_row, rows, SHARD_ROWS_MAX)
/* Asks the giving group for a piece of about so many bytes; several such pulls may be in flight.
 * follows: the cursor is not given, but is the one behind the piece that was sent last; STALE if there
 * is none. The reply is the cursor that was used, and then the fields of a PIECE. */
#define SHARD_STREAM_FIELDS(F, L)                                                                  \
    F(U32, gid) F(U16, shard) F(U64, num) F(BYTES, cursor) F(U32, bytes) F(U8, follows)
#define SHARD_STREAM_REPLY_FIELDS(F, L) F(BYTES, cursor) SHARD_PIECE_FIELDS(F, L)
/* Unanswered: the part of the time that the sender's clients leave to moves
 * (cluster/node/replica/pace.h). */
#define PACE_FIELDS(F, L) F(U8, percent)
/* The live sessions as of entry as_of of group 0, ascending: a command of every other group. FENCED:
 * of group 0: all other groups have logged a set as of this entry, or a later one. */
/* SILENT: of group 0: it was not heard for so many parts of the time-out, one after the other; 0: it
 * was heard again. */
#define SESSION_SILENT_FIELDS(F, L)  F(U64, client) F(U8, times)
#define SESSION_SET_FIELDS(F, L)     F(U64, as_of) L(client_id, live, SESSIONS_MAX)
#define SESSIONS_FENCED_FIELDS(F, L) F(U64, as_of)
/* In place of SESSION_SET while any session is retained. */
#define SESSION_SETS_FIELDS(F, L) SESSION_SET_FIELDS(F, L) L(client_id, retained, RETAINED_MAX)

/* The scrub (cluster/node/scrub/README.md). PIECE is a KV_CMD_SCRUB's body: each replica
 * reads the unit (scrub.h) from the internal key `from` on, until it has read so many bytes or rows.
 * REPORT: a replica's result, to the leader; index and term name the entry; next: where the next piece
 * begins, empty at the unit's end; ticket: a random number. Answered by STATUS. REPAIR is a
 * KV_CMD_SCRUB_REPAIR's body: the replica that has just reported this ticket discards its store.
 * PROGRESS and STATE are values of records, described in scrub.h. */
#define SCRUB_PIECE_FIELDS(F, L) F(U16, unit) F(BYTES, from) F(U32, bytes) F(U32, rows)
#define SCRUB_REPORT_FIELDS(F, L)                                                                  \
    F(U32, gid) F(U64, index) F(U64, term) F(U16, status) F(U64, hash) F(U64, bytes)               \
    F(BYTES, next) F(U64, ticket)
#define SCRUB_REPAIR_FIELDS(F, L) F(U32, node) F(U64, ticket)
#define SCRUB_PROGRESS_FIELDS(F, L)                                                                \
    F(U64, pass) F(U64, bytes) F(BYTES, done) F(U16, unit) F(BYTES, cursor) F(U8, rechecking)      \
    F(U8, repairs) L(scrub_issue, issues, NODES_MAX)
#define SCRUB_STATE_FIELDS(F, L)                                                                   \
    F(U64, pass) F(U8, running) F(U8, requested) F(U64, request) F(U64, since) F(U64, started)     \
    F(U64, last_started) F(U64, last_ended) F(U64, last_bytes) F(U64, good_ended)                  \
    L(scrub_issue, issues, 2 * NODES_MAX)

/* The cluster's feature level (level.h): a KV_CMD_LEVEL's, and what a node says by itself to each
 * client when it has risen. Between members: the newest that all clients of this node speak. */
#define LEVEL_FIELDS(F, L) F(U32, level)

/* Time (cluster/node/member/clocks.h). CLOCK: between members; asked: the asker's own time;
 * wall: the other's clock, 0: that is the question. CLOCK_SEEN: of a client, before a request: the
 * newest time that it was told by any group. CLOCK_AHEAD: a KV_CMD_CLOCK's (cluster/kv/timestamps.c). */
#define CLOCK_FIELDS(F, L)       F(U64, asked) F(U64, wall)
#define CLOCK_SEEN_FIELDS(F, L)  F(U64, time)
#define CLOCK_AHEAD_FIELDS(F, L) F(U64, ahead)

/* Callbacks (cluster/node/callback/callbacks.h). A mount has a LISTEN parked at the
 * leader of each group that has promised it something: it is told before that changes. term: names
 * the leadership under which the group promised all that the mount keeps of it; 0: it keeps
 * nothing. done: all recalls up to this number are carried out, but for those in late.
 *
 * RECALLS answers: first the mount forgets all of the group (all), or these keys; then it counts on
 * the lease, from when it sent the LISTEN. last: the number of the newest; those in keys end with
 * it. By a key's length it is a shard (2 bytes), a unit (11: an inode, a directory), or one key of a
 * unit, whose rest stays promised.
 *
 * PROMISED answers a TXN in place of a TXN_REPLY, which is in reply: all units of which it read or
 * wrote a key are promised to its client by group gid under this term, but for rows that it deleted
 * and ranges. A read without writes asks for that by seq LISTENER_SEQ and its client. term 0: nothing
 * is promised, for the client does not listen to this group, which has the keys. */
enum listen_want {
    LISTEN_IDLE = 0,  /* it only wants to be told: nobody has to wait for it */
    LISTEN_LEASE = 1, /* and a lease */
    LISTEN_LEAVE = 2, /* it keeps nothing, and will not listen again; answered by STATUS */
};
#define LISTENER_SEQ 1
#define LISTEN_FIELDS(F, L)                                                                        \
    F(U64, client) F(U32, gid) F(U64, term) F(U64, done)                                           \
    L(recall_number, late, CALLBACK_LATE) F(U8, want)
#define RECALLS_FIELDS(F, L)                                                                       \
    F(U16, status) F(U32, gid) F(U64, term) F(U64, last) F(U8, all)                                \
    L(recalled_key, keys, CALLBACK_RECALLS)
#define PROMISED_FIELDS(F, L) F(U32, gid) F(U64, term) F(BYTES, reply)
/* txn is a TXN without writes, and is answered as one. After the read began, its client
 * still had the lease of group gid under this term (cluster/node/leased_read.h). */
#define LEASED_READ_FIELDS(F, L) F(U32, gid) F(U64, term) F(BYTES, txn)
/* Turns (cluster/node/write/turn.h). READ: txn is a TXN without writes, and is answered as one. It asks for
 * the turn of its first read's key, under a number that the client chooses. END gives that turn up, and is
 * answered by a STATUS. */
#define TURN_READ_FIELDS(F, L) F(U64, client) F(U64, number) F(U8, paced) F(BYTES, txn)
#define TURN_END_FIELDS(F, L)  F(U64, client) F(U64, number) F(BYTES, key)
/* Users' snapshots (cluster/kv/snapshot/marks.h). READ: txn is a TXN without writes, and is
 * answered as one, from the keys as they were at that snapshot; NOT_FOUND: a shard has no such mark. Of a
 * scan's result, `version` is the shard's counter at the mark, and with `more` a non-empty `value` is the
 * key at which to continue. The others are the bodies and answers of commands, never sent by themselves.
 * MARK_SET: shards that came later than entry `until` are not marked. MARKED: those that are, with their
 * counters. */
#define SNAPSHOT_READ_FIELDS(F, L) F(U64, snapshot) F(BYTES, txn)
#define MARK_SET_FIELDS(F, L)      F(U64, snapshot) F(U64, until)
#define MARKED_FIELDS(F, L)        F(U16, status) L(kv_version, shards, SHARDS_MAX)
#define MARK_DROP_FIELDS(F, L)     L(mark_id, marks, MARKS_MAX)
#define SWEEP_FIELDS(F, L)         F(U16, shard)
/* A KV_CMD_LISTENER's (cluster/kv/listeners.c); never sent by itself. */
#define LISTENER_FIELDS(F, L) F(U64, client) F(U8, gone)
/* The certificate with this key (tls.h) opens nothing any more; the name is for people.
 * Also a KV_CMD_REVOKE's body. Answered by STATUS once it is committed. */
#define CERT_REVOKE_FIELDS(F, L) F(U64, key) F(BYTES, name)
/* The list of clients' certificates (cluster/kv/meta/certs.h); to the leader of group 0.
 * REGISTER: also a KV_CMD_CERTS's body; answered by STATUS once it is committed. LIST is linearizable, and
 * gives a page of those with keys above `after`, ascending; a short page is the last. */
#define CERTS_PAGE  256
#define REVOKED_MAX 4096
#define CERT_REGISTER_FIELDS(F, L)   L(client_cert, certs, CERTS_PAGE)
#define CERT_LIST_FIELDS(F, L)       F(U64, after)
#define CERT_LIST_REPLY_FIELDS(F, L)                                                               \
    F(U16, status) L(client_cert, certs, CERTS_PAGE) L(cert_key, revoked, REVOKED_MAX)
/* The value of a node's HELD_KEYS_RECORD (proto/client_cert.h); never sent by itself. */
#define HELD_KEYS_FIELDS(F, L)                                                                     \
    F(U64, used) F(U8, has_ca) F(U8, has_more) L(client_cert, certs, CERTS_PAGE)

/* Records (cluster/kv/meta/records.h). SET: to the leader of group 0, and a KV_CMD_RECORD's
 * body; answered by STATUS once it is committed. expect: the record's index (0: it is absent), or
 * RECORD_ANY. An empty value removes it. LIST: answered by any node from what it has applied. */
#define RECORD_ANY UINT64_MAX
#define RECORD_SET_FIELDS(F, L)        F(BYTES, name) F(U64, expect) F(BYTES, value)
#define RECORD_LIST_FIELDS(F, L)       F(BYTES, prefix)
#define RECORD_LIST_REPLY_FIELDS(F, L) F(U16, status) L(kv_record, records, RECORDS_MAX)

/* Write delegations (delegation.h). REVOKE: a KV_CMD_DELEGATION_REVOKE's body, never
 * sent by itself; name: the session's, for the record of a loss. LIST: answered by any node at once;
 * losses: those that its replicas have recorded. */
enum revoke_reason { REVOKE_CLEAN = 1, REVOKE_SESSION_ENDED = 2 };
#define DELEGATION_REVOKE_FIELDS(F, L)                                                             \
    F(U64, client) F(U16, shard) F(U64, epoch) F(U8, reason) F(BYTES, name)
#define DELEGATION_LIST_FIELDS(F, L) F(U8, unused)
#define DELEGATION_LIST_REPLY_FIELDS(F, L)                                                         \
    F(U16, status) L(delegation_holder, holders, SESSIONS_MAX)                                     \
    L(session_event, losses, (GROUPS_MAX + 1) * DELEGATION_LOSSES_MAX)
/* HELD_UP: of a holder, to the leader of the group that has `shard`: its requests to the
 * shards `awaited` get no result. Answered by STATUS. LIST: answered by any node at once, for the groups
 * that it leads. */
#define HELD_UP_FIELDS(F, L)            F(U64, client) F(U16, shard) L(shard_id, awaited, SHARDS_MAX)
#define HELD_UP_LIST_FIELDS(F, L)       F(U8, unused)
#define HELD_UP_LIST_REPLY_FIELDS(F, L) F(U16, status) L(awaited_group, all, SESSIONS_MAX)
/* To the leader of group 0: the mount of this live session has lost changes that it had not
 * sent. Answered by STATUS once that is recorded. */
#define LOSS_REPORT_FIELDS(F, L) F(U64, client)

/* The catalog of snapshots (snapshot.h). Clients ask group 0's leader. TAKE: nonce is a
 * random number, the same in each retry; answered by TAKEN, whose record is a SNAPSHOT_RECORD. LIST:
 * answered by a linearizable RECORD_LIST_REPLY. REMOVE and RENEW: answered by STATUS. CHANGE: a
 * KV_CMD_SNAPSHOT's body (cluster/kv/meta/snapshot_catalog.h). */
enum snapshot_op {
    SNAPSHOT_OP_BEGIN = 1,
    SNAPSHOT_OP_COMPLETE = 2,
    SNAPSHOT_OP_REMOVE = 3,
    SNAPSHOT_OP_SKIP = 4,
};
#define SNAPSHOT_TAKE_FIELDS(F, L)   F(U64, nonce) F(U8, kind) F(BYTES, name)
#define SNAPSHOT_TAKEN_FIELDS(F, L)  F(U16, status) F(BYTES, record)
#define SNAPSHOT_LIST_FIELDS(F, L)   F(U8, unused)
#define SNAPSHOT_REMOVE_FIELDS(F, L) F(U64, number)
#define SNAPSHOT_RENEW_FIELDS(F, L)  F(U64, number)
#define SNAPSHOT_RECORD_FIELDS(F, L)                                                               \
    F(U64, number) F(U64, time) F(U64, nonce) F(U8, kind) F(BYTES, name)
#define SNAPSHOT_CHANGE_FIELDS(F, L) F(U8, op) F(U64, number) F(BYTES, record)
/* Taking one (cluster/node/snapshot/take.h): group 0's leader asks the leader of group gid. PROBE: could it
 * take part? READY says how many shards it serves. HOLD: answered by MOMENT_HELD once the group is quiet;
 * with `release` it ends the hold, and STATUS answers. MARK: logs the marks and ends the hold, which
 * term and hold name. */
#define SNAPSHOT_PROBE_FIELDS(F, L) F(U32, gid)
#define SNAPSHOT_READY_FIELDS(F, L) F(U16, status) F(U16, shards)
#define SNAPSHOT_HOLD_FIELDS(F, L)  F(U32, gid) F(U64, number) F(U8, release)
#define SNAPSHOT_MARK_FIELDS(F, L)  F(U32, gid) F(U64, number) F(U64, term) F(U64, hold)
/* How many bytes of a shard's history only these snapshots hold. numbers: le64 each. The leader answers
 * for one piece, from `cursor` on (empty: the first); `next` is empty after the last piece. */
#define SNAPSHOT_USAGE_FIELDS(F, L)       F(U16, shard) F(BYTES, numbers) F(BYTES, cursor)
#define SNAPSHOT_USAGE_REPLY_FIELDS(F, L) F(U16, status) F(U64, bytes) F(BYTES, next)
/* Likewise, from LEVEL_11 on: all that these snapshots hold, added up by the first `prefix` bytes of the keys. */
#define HISTORY_LIST_FIELDS(F, L) F(U16, shard) F(BYTES, numbers) F(BYTES, cursor) F(U8, prefix)
#define HISTORY_SUMS_FIELDS(F, L)                                                                  \
    F(U16, status) F(BYTES, next) L(history_sum, sums, SCAN_ENTRIES_MAX)

/* A moment of all groups (cluster/node/moment.h); `name` is the moment's. HOLD: the
 * group's leader logs no new change of keys from now on, or again (let_go, answered by STATUS). HELD:
 * term and number name this very hold; quiet: what was under way has ended. MARK: of that hold; the
 * leader logs a KV_CMD_MOMENT with ENTRY (until: shards that came later do not count), and the hold
 * ends. KEEP: of any node: somebody still wants what it kept, or no longer (let_go). READ: rows of a
 * shard behind key `after`, values of versions up to `since` left out. BODIES: as READ, but the
 * rows are those of a KV_SCAN_BODIES. */
#define MOMENT_HOLD_FIELDS(F, L)  F(U32, gid) F(U64, name) F(U8, let_go)
#define MOMENT_HELD_FIELDS(F, L)  F(U64, term) F(U64, number) F(U8, quiet)
#define MOMENT_MARK_FIELDS(F, L)  F(U32, gid) F(U64, name) F(U64, term) F(U64, number)
#define MOMENT_ENTRY_FIELDS(F, L) F(U64, name) F(U64, until)
#define MOMENT_KEEP_FIELDS(F, L)  F(U64, name) F(U8, let_go)
#define MOMENT_VIEWS_FIELDS(F, L) F(U16, status) L(moment_view, views, GROUPS_MAX + 1)
#define MOMENT_READ_FIELDS(F, L)                                                                   \
    F(U32, gid) F(U64, name) F(U16, shard) F(U64, since) F(BYTES, after)
#define MOMENT_ROWS_FIELDS(F, L) F(U16, status) F(U8, end) L(kv_pair, rows, SCAN_ENTRIES_MAX)
/* In place of ROWS: the next row's value is lost on this replica. version: 0 if that is lost, too. */
#define MOMENT_LOST_FIELDS(F, L) F(U16, status) F(BYTES, key) F(U64, version)

/* The keys whose values a replica has lost (cluster/kv/lost/lost_keys.h). Any member answers
 * for one piece, from `cursor` on (empty: the first); `next` is empty after the last piece. */
#define LOST_LIST_FIELDS(F, L) F(U32, gid) F(BYTES, cursor)
#define LOST_KEYS_FIELDS(F, L) F(U16, status) F(BYTES, next) L(lost_key, keys, SCAN_ENTRIES_MAX)

/* Connections through a third node (detour.h). ASK: would you forward to `node`? OFFER
 * answers; started: as in that node's hello. OPEN and PROBE come in place of a hello. OPEN: forward this
 * connection (net.h), if that process still runs there; started 0: any. PROBE is sent back once. PING: the
 * dialer tells the target that this connection goes through `via`, and gets a STATUS. LIST: the detours
 * that end at the node that is asked. */
#define DETOUR_ASK_FIELDS(F, L)        F(U32, node)
#define DETOUR_OFFER_FIELDS(F, L)      F(U16, status) F(U32, node) F(U64, started)
#define DETOUR_OPEN_FIELDS(F, L)       F(U32, node) F(U64, started)
#define DETOUR_PROBE_FIELDS(F, L)      F(BYTES, padding)
#define DETOUR_PING_FIELDS(F, L)       F(U32, via) F(BYTES, name)
#define DETOUR_LIST_FIELDS(F, L)       F(U8, unused)
#define DETOUR_LIST_REPLY_FIELDS(F, L) F(U16, status) L(detour_report, all, CONNECTIONS_MAX)

/* Who makes the load, and who removed a name (cluster/activity/README.md). REPORT: of a mount to
 * group 0's leader, answered by STATUS; now: by the clock that dates its records. TOP: the recent reports that a
 * node has. ENTRY: in a node's ring; dropped: records that could not be stored before it. FIND and FOUND:
 * cluster/activity/search.h. FILES_FROM: a FILES that names the calling process. */
#define ACTIVITY_LOADS_MAX  512
#define REMOVED_NAMES_MAX   512
#define REMOVED_MATCHES_MAX 1000
#define ACTIVITY_REPORT_FIELDS(F, L)                                                               \
    F(U64, reporter) F(BYTES, name) F(U64, now) F(U32, interval_ms)                                \
    L(activity_row, rows, ACTIVITY_ROWS_MAX) L(removed_name, removed, REMOVED_NAMES_MAX)
#define ACTIVITY_TOP_FIELDS(F, L)   F(U8, unused)
#define ACTIVITY_LOADS_FIELDS(F, L) F(U16, status) L(activity_load, all, ACTIVITY_LOADS_MAX)
#define REMOVED_ENTRY_FIELDS(F, L)                                                                 \
    ACTIVITY_ORIGIN_FIELDS(F, L) F(U64, time) F(U64, dropped)                                      \
    L(removed_name, removed, REMOVED_NAMES_MAX)
#define REMOVED_FIND_FIELDS(F, L)                                                                  \
    F(BYTES, path) F(BYTES, inodes) F(U8, below) F(U64, older_s) F(U32, limit)
#define REMOVED_FOUND_FIELDS(F, L)                                                                 \
    F(U16, status) F(U64, keep_s) F(U64, since) F(U8, full) F(U64, dropped) F(U32, damaged)        \
    F(U8, more) L(removed_match, all, REMOVED_MATCHES_MAX)
#define FILES_FROM_FIELDS(F, L) FILES_FIELDS(F, L) F(U32, pid) F(BYTES, command)
