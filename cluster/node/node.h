/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node.h - one process's share of the cluster: drives Raft groups over one log, their state stores
 * and the network. The same code runs in raftfsd and in the simulator.
 *
 * The host (cluster/raftfsd/host_uv.c, or tests/sim in the simulator) calls: node_tick each
 * TICK_MS; the net handler's callbacks as input comes; and node_round after it has delivered all
 * input that was there. A round: send the appends; write and sync the log once for all groups; send
 * what waited for it; apply; reply. What arrives meanwhile is the next round's batch.
 *
 * All entropy and I/O goes through node_env. One thread. A failed log write or sync, or a store
 * error, ends in env.fatal, which must not return to the node (the daemon exits, the simulator
 * marks the node dead).
 */
#pragma once

#include "cluster/base/disk.h"
#include "cluster/base/err.h"
#include "cluster/base/histogram.h"
#include "cluster/base/limits.h"
#include "cluster/base/net.h"
#include "cluster/base/rng.h"
#include "cluster/store/state/store.h"

struct node_peer_config {
    uint32_t id;
    const char *address; /* "host:port" or "unix:/path" */
};

/* Settings override some of these; read those with node_setting (member/settings.h). */
struct node_config {
    uint64_t cluster;
    uint32_t id;
    uint64_t incarnation; /* of this data directory */
    const char *data_dir; /* holds identity, wal/, groups/<gid>/ */
    uint16_t shards;
    unsigned
        groups; /* besides group 0, of a new cluster (bootstrap.h); at most GROUPS_MANUAL_MAX */
    bool balance_auto; /* a new cluster begins with automatic placement (balance/balancer.h) */
    const struct node_peer_config *peers; /* the members when the node was made, itself included */
    unsigned n_peers;
    bool join;        /* the node is none of the first voters: log or snapshot tell it its place */
    const char *zone; /* base/proto/zones.h; NULL: none */
    unsigned heal_after_s; /* member/heal.h; 0: never; at most HEAL_AFTER_MAX_S */
    unsigned election_ticks, heartbeat_ticks; /* 0: limits.h */
    uint64_t flush_log_bytes; /* flush the store and cut the log each so many bytes; 0: 16 MiB */
    uint64_t segment_bytes;   /* of the WAL; 0: 64 MiB */
    unsigned rows_held;       /* by each state machine, see kv.h; 0: its default */
    /* A leader keeps so much of the flushed log in memory, so that a follower that was away for a
     * moment needs no snapshot; 0: 8 MiB, 4096 entries. While a follower answers and lags, it keeps
     * up to 16 times as many bytes. */
    uint64_t log_keep_bytes;
    unsigned log_keep_entries;
    /* Old log segments that a member still needs may take log_share percent of the disk, or
     * log_share_bytes if that is more. Both 0: members are sent entries from memory only. */
    unsigned log_share;
    uint64_t log_share_bytes;
    /* A member that lacks at most so many bytes gets them from the log, however small the state is.
     * A leader without space for old segments holds as many in memory while it sends a snapshot, and
     * up to four times as many for a large state. 0: 128 MiB. */
    uint64_t log_hold_bytes;
    /* Snapshots go in chunks of so many bytes, up to so many a tick; 0: SNAPSHOT_CHUNK,
     * as many as clients leave free (replica/pace.h). */
    unsigned snapshot_chunk, snapshot_tick_bytes;
    /* An entry with so many bytes of pages is written once (replica/write_once.h); 0: none is. */
    uint64_t write_once_bytes;
    /* The scrub (scrub/README.md) starts every so many seconds, 0: on request only, and reads so many
     * bytes a second, 0: the default. */
    uint64_t scrub_period_s, scrub_rate;
    uint64_t scrub_max_age_s, backup_max_age_s; /* only reported, for health checks; 0: no limit */
    const char *job_access; /* valid (base/job_access.h), and borrowed for the node's life; NULL: none */
    /* Reads by leader lease (raft.h): by how many ticks the clocks of two nodes may differ over an
     * election time-out. */
    bool lease;
    unsigned lease_drift_ticks;
    /* If it has gone back in time, it does not wait for these nodes (replica/rewound.h). */
    uint32_t vote_without[NODES_MAX];
    unsigned n_vote_without;
    /* The newest feature level that it speaks; 0: LEVEL_NEWEST. For tests: a node of an older
     * release. */
    unsigned level_max;
    bool fixed_groups; /* for the simulator: the planner creates none */
};

struct counter_list;

struct node_env {
    struct disk *disk;
    struct net *net;
    struct store_maker *stores;
    struct rng *rng;
    /* Leases go by it: it must neither jump nor stop, not even while the process or the machine
     * sleeps (CLOCK_BOOTTIME). */
    uint64_t (*mono_ns)(void *ctx);
    uint64_t (*wall_ns)(void *ctx); /* entry timestamps, and which process of two started first */
    NORETURN void (*fatal)(void *ctx, int err, const char *text);
    void (*log)(void *ctx, int level, const char *text); /* log.h levels */
    /* Leadership of a group came (true: own no-op applied, may serve) or went. May be NULL. */
    void (*on_lead)(void *ctx, uint32_t gid, bool leading);
    /* Requests that others than the node serve (mr's FETCH, FILES of guests), from those who may send
     * them: answer later with node_answer. `from` is borrowed. Null: refused. */
    void (*on_other)(void *ctx, struct net_conn *c, const struct net_peer *from, unsigned type,
                     uint64_t id, struct bytes body);
    /* This node was removed from the cluster, or was told so by a member; text is for the operator.
     * The process should end: the node does nothing any more. May be NULL. */
    void (*on_removed)(void *ctx, const char *text);
    /* Of the certificate in use and of its authority, for status: seconds since 1970; left alone if
     * there is none. May be NULL. */
    void (*certificate_ends)(void *ctx, uint64_t *ret_own, uint64_t *ret_authority);
    /* The private keys on this machine (base/proto/client_cert.h), valid until the next call. The function and
     * its result may be NULL. */
    const struct msg_held_keys *(*held_keys)(void *ctx);
    /* Adds to the status the counters of those who run beside the node. May be NULL. */
    void (*more_counters)(void *ctx, struct counter_list *list);
    void *ctx;
};

struct node;

/* Opens log and stores in config.data_dir (config is copied). Errors with text for the operator. */
NODISCARD int node_create(const struct node_config *config, const struct node_env *env,
                          struct node **ret, struct errmsg *msg);
/* Shutdown and crash are one path: nothing is flushed, but a flush under way is waited for. Calls
 * nothing of env.net; the host has ended its connections or will, and lets no callback or
 * completion reach this node any more. */
void node_destroy(struct node *n);

/* The callbacks for the net implementation; ctx is the node. */
const struct net_handler *node_net_handler(struct node *n);

/* For each time-out of the node. After a pause of the process some ticks may be left out, or the
 * node would call elections out of the past: it heard nothing because it did not listen. */
void node_tick(struct node *n);
void node_round(struct node *n);
/* True while a round would do something without new input (e.g. a batch became ready). */
bool node_has_work(const struct node *n);

/* A clean end: hands each group that this node leads over to the voter with the longest log. Calls
 * `left` once others lead them and it has stored what it knows of its peers, or after an election time-out
 * at the latest; perhaps before node_leave returns. The host goes on with input, ticks and rounds until then. */
void node_leave(struct node *n, void (*left)(void *ctx), void *ctx);

/* The cluster's feature level as far as it may be used here: sent to members and clients, logged,
 * stored (base/level.h). Never goes down. */
unsigned node_level(const struct node *n);
/* This node leads group 0, whose level is below LEVEL_NEWEST and is not about to rise. Any thread may ask. */
bool node_level_stays(const struct node *n);

/* Its machine is about to be stopped (member/drain.h). Any thread may ask. */
bool node_drained(const struct node *n);
/* It has no link to any other member. Any thread may ask. */
bool node_is_alone(const struct node *n);
/* The certificate with this key (base/net/tls.h) opens nothing any more (member/revoke.h). Any thread may ask. */
bool node_revoked(const struct node *n, uint64_t key);
/* The node with this id was removed from the cluster. Any thread may ask. */
bool node_knows_removed(const struct node *n, uint32_t id);
/* Who may run jobs, and with what access (base/settings.h). False: the node has just started, and does not
 * know yet. Any thread may ask. */
struct job_policy;
bool node_job_policy(const struct node *n, struct job_policy *ret);

/* Any thread may read them. */
struct node_times {
    struct histogram read, write; /* transactions of clients, from when they came to the answer */
    struct histogram write_queue; /* of the writes that waited there (write/write_queue.h) */
};
const struct node_times *node_times(const struct node *n);
/* What it answers to READINESS, a message's body, behind what is in `ret`. */
struct enc;
void node_tell_status(struct node *n, struct enc *ret);
void node_tell_detours(struct node *n, struct enc *ret); /* the same for DETOUR_LIST */

/* Answers a request of on_other; the conn may be gone (then nothing happens): name it by its token.
 */
uint64_t node_conn_token(struct node *n, struct net_conn *c);
void node_answer(struct node *n, uint64_t conn_token, struct bytes frame);

/* Lends the keys [lo, hi) of one shard to another thread, which reads their values itself (base/local_read.h).
 * The loan shows what a transaction would read now. `lent` is called once, on the node's thread, perhaps
 * before this returns. Its loan is NULL if this node has no replica that serves the shard, if the replica
 * gets no read point, or if a key is locked. */
struct loan;
struct local_read;
typedef void node_lend_fn(void *arg, struct loan *loan);
void node_lend(struct node *n, struct bytes lo, struct bytes hi, node_lend_fn *lent, void *arg);
/* These two on any thread, also after the node's end. -ERR_CLOSED: the node has recalled the loan.
 * -ERR_IO, -ERR_CORRUPT. */
NODISCARD int loan_read(struct loan *l, struct local_read *read);
void loan_end(struct loan *l); /* NULL is fine */

/* For tests and checkers: the raft status and the applied state of a group. */
struct raft_status;
bool node_group_status(struct node *n, uint32_t gid, struct raft_status *ret);
/* All that was applied is written to it first; NULL if that fails. */
struct store *node_group_store(struct node *n, uint32_t gid);
