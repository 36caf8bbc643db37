/* SPDX-License-Identifier: Apache-2.0 */
/*
 * group.h - one replica: drives its raft core, applies, and holds the requests that wait for it.
 *
 * A round calls, in this order: group_collect (take what the core wants: send, queue log records,
 * remember what to apply), the node's log write, group_apply (apply, serve reads, answer), and
 * group_persisted for its ticket. Between collect and apply nobody else may call the core: the
 * entries to apply are borrowed from it.
 *
 * Start: the state store says what is applied, the log says the rest (group_open). Legal states on
 * disk, in whatever order a crash left them:
 *   - the store is ahead of the log's end, or has another entry where the log has one, because a
 *     replica may apply entries before its own log has them: the log starts anew behind the applied
 *     index;
 *   - the store is behind the log's end: the entries between are applied again;
 *   - the store is behind the log's start, or the log does not know a group that has applied
 *     something, or one of both is damaged: something was lost. damage.h says what happens then.
 */
#pragma once

#include "cluster/kv/kv.h"
#include "cluster/node/impl.h"
#include "cluster/node/replica/cold_apply.h"
#include "cluster/node/replica/state.h"
#include "cluster/node/replica/thrift_trial.h"

struct wait_table;
struct snap_recv;
struct checkpoint;
struct bootstrap;
struct heal;
struct balancer;
struct disk_reports;
struct shard_sizes;
struct coordinator;
struct imports;
struct exports;
struct repair_throttle;
struct replica_move;
struct listening;
struct recalls;
struct session_clock;
struct checks;
struct scrub;
struct scrub_replica;
struct hold;
struct snapshot_server;
struct reclaim;
struct member_change;
struct log_poll;
struct move_verify;
struct page_repair;
struct readiness;
struct rebuild;
struct refill;
struct refill_offers;
struct transfer_room;

/* A read point that several reads share. */
struct read_batch {
    struct raft_read read; /* ctx; the rest once it is confirmed */
    bool confirmed;
    raft_term term; /* in which it was asked */
    bool leading;   /* this replica asked as the leader */
    GPtrArray *requests;
};

/* A proposal that waits for its entry. */
struct proposal {
    raft_index index;
    raft_term term;
    struct request *request;
    uint64_t made_ns;
    bool thrifty; /* the leader, then */
};

/* A point that the applied log had reached: the log in memory can be cut there. */
struct log_mark {
    raft_index index;
    uint64_t bytes; /* applied since start, in all */
};

/* An unfit leader's attempts to hand over (member/fitness.c). */
struct succession {
    unsigned rank, attempts;
    uint64_t again_at;   /* tick */
    uint64_t hold_until; /* tick up to which it waits for the successor to reach `goal`; 0: it does not */
    raft_index goal;
};

struct group {
    struct node *node;
    uint32_t gid;
    char *dir;
    struct store *store;
    struct kv *kv;
    struct raft *raft;

    /* As of the last ready. */
    raft_term term;
    enum raft_role role;
    raft_id leader;
    uint64_t leader_at; /* tick since which it is known to lead in this term */
    uint64_t heard_at;  /* tick of the last message of a leader */
    raft_id heard_from; /* that leader */
    uint64_t spread_at; /* tick: leader_spread.c does not ask to lead before */
    bool leading;       /* told to env.on_lead */
    bool leaving;       /* handed over by node_leave */
    bool touched;       /* on the ready list (table.h) */
    bool starting;      /* made while the node runs, and its first log record is not durable yet */

    bool clocked;         /* the core goes by a clock: it has a lease or a promise */
    uint64_t clock_base;  /* node_clock when it was made */
    bool leader_seen;     /* since the start */
    uint64_t campaign_at; /* tick; 0: not due yet */
    raft_id heir; /* leads, or is being handed the leadership; during an election, the last such */
    struct succession succession;
    bool leader_reads_faster; /* than this node's slow disk (slow/slow_disk.h) */

    uint64_t requests, requests_seen; /* since the start; at the last look */
    uint32_t load; /* requests a second, times 1000: an average, the last seconds count most */

    struct request *move; /* leader_move.c: NULL, or waits for move_to to lead */
    raft_id move_to;
    uint64_t move_until; /* tick */

    raft_index applied;
    raft_term applied_term;
    uint64_t applied_time;
    const struct raft_entry *to_apply; /* borrowed between collect and apply */
    unsigned n_to_apply;
    struct cold_apply cold_apply;
    GQueue large_entries; /* write_once.c; by index */
    raft_index refused; /* the last entry that the store had no room for; 0: none */

    bool store_unopened; /* its files are in place, but did not open; `store` is NULL (damage.h) */
    bool had_no_store;   /* see struct group_origin */
    enum replica_phase phase;
    enum store_condition condition;
    raft_index log_start;    /* of a halted one: its log on disk must hold all after this entry */
    struct rebuild *rebuild; /* NULL unless that is under way; `store` may be NULL then */
    struct page_repair *page_repair;
    struct move_verify *move_verify;
    struct log_poll *log_poll; /* rewound.c; NULL: none */
    struct refill *refill;
    struct refill_offers *refill_offers;
    struct transfer_room *transfer_room;

    GQueue proposals;     /* struct proposal, by index */
    GPtrArray *new_reads; /* struct request; the next batch */
    GQueue read_batches;  /* struct read_batch, in the order of their ctx */
    uint64_t last_read_ctx;
    struct thrift_trial trial;
    bool is_thrifty; /* in this tick */
    struct stages *stages; /* write/stage.h */
    struct wait_table *waits;
    struct session_clock *sessions;
    struct coordinator *coordinator;
    struct imports *imports;
    struct chain *chain;
    struct exports *exports;
    struct repair_throttle *repair_throttle;
    struct replica_move *replica_move;
    struct bootstrap *bootstrap;
    struct heal *heal; /* these three: NULL unless this replica leads group 0 */
    struct balancer *balancer;
    struct disk_reports *disk_reports;
    struct shard_sizes *shard_sizes;
    struct listening *listening;
    struct recalls *recalls;
    struct checks *checks;
    struct readiness *readiness;
    struct scrub *scrub;
    struct scrub_replica *scrub_replica;
    raft_index scrub_asked; /* scrub/pass.c: this leadership's newest entry; 0: none */
    raft_id scrub_damaged[VOTERS_MAX]; /* scrub/walk.c: members with damage that is not repaired */
    unsigned n_scrub_damaged;
    struct hold *hold;  /* moment.h; NULL: none */
    uint64_t last_hold; /* so many began */
    struct snapshot_server *snapshots; /* NULL unless this replica leads group 0 */
    struct reclaim *reclaim;           /* NULL unless this replica leads */
    GPtrArray *pinned_views; /* struct pinned_view; or NULL (pinned_view.h) */
    GQueue loans;       /* struct loan (loan.h) */

    /* Flush and compaction. */
    bool flushing, flush_done, flush_wanted;
    int flush_err;
    raft_index flushed;     /* by the last flush that completed */
    raft_index flush_index; /* of the flush under way */
    raft_term flush_term;
    uint64_t flush_time;
    uint64_t busy_at;                      /* tick of the last second that was not idle */
    uint64_t bytes_housed;                 /* bytes_applied a second ago */
    uint64_t bytes_peak;                   /* of the busiest second since the last flush */
    uint64_t bytes_applied, bytes_flushed; /* payload since start; when the last flush began */
    GQueue marks;                          /* struct log_mark, oldest first */
    uint64_t state_bytes, state_bytes_until; /* catchup.c: the store's size; good until this tick */

    /* Membership (membership.h); of group 0. */
    uint64_t nodes_seen, met_seen, conf_seen; /* entries that it has followed */
    bool was_member;                          /* of an applied configuration, or of the first */
    struct member_change *change;             /* asked of this leader; NULL: none */
    raft_index met_asked;   /* newest entry of this leadership on nodes that were met; 0: none */
    raft_index group_asked; /* newest entry of this leadership that makes a group; 0: none */

    struct snap_recv *recv;        /* a snapshot that is coming in */
    GPtrArray *sends;              /* struct snap_send *: snapshots that go out */
    struct checkpoint *checkpoint; /* the newest; NULL: nobody uses it */
    uint32_t checkpoint_slots;     /* bits: names in use */
    unsigned checkpoints_making;
    bool has_partial;        /* files of an unfinished transfer may lie on the disk */
    raft_index partial_last; /* the end of the log when that transfer stopped */
    uint64_t return_again;   /* tick: transfer_policy.c does not hand over before */
};

/* What a job has prepared for a replica that is rebuilt (rebuild.h) or new (member/new_store.h). */
struct group_origin {
    struct store *store; /* open already, and taken over; or NULL */
    struct kv *kv;
    bool damaged;
    const char *unopened; /* why the store did not open just now; or NULL */
    bool had_no_store;    /* before the attempt to open it, so its files hold no applied entry */
};

/* w NULL: the log does not know the group (a new node). origin NULL: it opens the store itself.
 * Queues what must be logged at once. */
NODISCARD int group_open(struct node *n, uint32_t gid, const struct wal_group *w,
                         const struct group_origin *origin, struct group **ret, struct errmsg *msg);
void group_destroy(struct group *g);

void group_tick(struct group *g);
void group_house(struct group *g); /* each HOUSE_TICKS */
void group_collect(struct group *g);
void group_apply(struct group *g);
void group_persisted(struct group *g, uint64_t ticket); /* 0: its first log record */
bool group_has_work(const struct group *g);
void group_step(struct group *g, const struct raft_msg *m);
/* Tells the core what time it is (raft_clock). */
void group_clock(struct group *g);

raft_index group_last_index(const struct group *g); /* in its log */
bool group_is_leader(const struct group *g);  /* of the present term, as the core sees it */
bool group_hands_over(const struct group *g); /* is handing over just now */
raft_id group_hint(const struct group *g);    /* the node to ask instead; 0: unknown */

/* group_propose and group_read take the request over, and it is answered now or later. An error of
 * group_propose: the request was answered with it, and nothing was logged. */
int group_propose(struct group *g, enum kv_command cmd, struct bytes body, struct request *r);
/* The request waits for a read point and is then served (node.on_read). A follower takes it, too,
 * if r->anywhere is set. */
void group_read(struct group *g, struct request *r);
/* A drained node leaves the reads of clients and jobs to the leader, and so may one with a slow disk. */
bool group_offers_reads(const struct group *g);
/* True: the result that was just read under `read` may be answered. False: the lease ended
 * meanwhile, and the request, which is taken over, waits for another read point. */
bool group_read_holds(struct group *g, const struct raft_read *read, struct request *r);

/* The same for a message that came over a connection. -ERR_BUSY: too much waits already. */
NODISCARD int group_propose_for(struct group *g, struct conn *c, uint64_t id, enum kv_command cmd,
                                struct bytes body);
NODISCARD int group_read_for(struct group *g, struct conn *c, uint64_t id, unsigned type,
                             struct bytes body);
/* The replica of a group that a message names. NULL: there is none here, and that was answered. */
struct group *group_asked(struct conn *c, uint64_t id, uint32_t gid);
/* Answers that this replica does not lead, and names the leader. */
void group_refuse(const struct group *g, struct conn *c, uint64_t id);

/* Answers everything that waits with -err. */
void group_fail_requests(struct group *g, int err);

/* Flush the store and cut the log as soon as possible. */
void group_want_flush(struct group *g);

struct wal_entry group_log_entry(const struct raft_entry *e); /* borrows its data */
/* Queues entries for the log, as the core has them. */
void group_log_entries(struct group *g, const struct raft_entry *e, unsigned n);

/* Ends this replica's leadership for requests and transfers; the core is not touched. */
void group_yield(struct group *g);

/* Applies entries that follow g->applied to the state machine and moves it on; sink may be NULL.
 * Waits for the disk where they read. */
NODISCARD int group_apply_to_state(struct group *g, const struct raft_entry *e, unsigned n,
                                   const struct kv_sink *sink, uint64_t *ret_payload);

/* Opens a store and a state machine of this group. A job may call it, too: it reads
 * only fields that never change. */
NODISCARD int group_open_store(const struct node *n, uint32_t gid, const char *dir,
                               struct store **ret_store, struct kv **ret_kv, struct errmsg *msg);
/* Gives g, which has none, this store and state machine; g->applied follows. */
void group_take_state(struct group *g, struct store *store, struct kv *kv);
void group_close_state(struct group *g);
/* Takes the store away, to be closed. What the state machine has in memory can still be read. */
struct store *group_detach_store(struct group *g);
