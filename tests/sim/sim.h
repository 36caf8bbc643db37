/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim.h - a whole cluster in one thread: real nodes (raft, log, state machine, node) on a simulated
 * clock, disk and network, with simulated clients. One seed is one run. What is modelled and what
 * is checked stands in README.md.
 *
 * Files: queue (time), trace (log, failure), disk, inode and damage, net, state (the nodes' state
 * stores), host (starts, stops and drives nodes), client, request, release, keeper and workload,
 * operator and operator_answer (administrators), taker (backups), mount.h (write-back mounts),
 * snapshots.h (users' snapshots), model and linear (histories), check, check_log and
 * check_conf (invariants while running), fault, fault_draw and lost (what goes wrong when, and what may), run (the
 * phases of a run), count (what happened). All but main.c is a library, which tests/course drives by its own scripts.
 */
#pragma once

#include <setjmp.h>
#include "cluster/base/limits.h"
#include "cluster/base/msg.h"
#include "cluster/base/rng.h"
#include "cluster/node/node.h"
#include "cluster/raft/raft.h"
#include "tests/lib/store_mem.h"
#include "tests/sim/archive.h"
#include "tests/sim/room.h"
#include "tests/sim/transfer.h"
#include "tests/sim/count.h"
#include "tests/sim/mount_bug.h"
#include "tests/sim/queue.h"
#include "tests/sim/trace.h"

#define SIM_CLUSTER 0x51u
/* A seed with this bit has several groups; those from before there were any are below it. */
#define SIM_SEED_GROUPS (UINT64_C(1) << 40)
/* Of those with one of these bits, too, many requests go over several groups (wide.h). */
#define SIM_SEED_WIDE (UINT64_C(7) << 37)
/* And with this one the replicas of the groups move over the nodes. */
#define SIM_SEED_HOMES (UINT64_C(1) << 41)
/* And with this one, too, nodes come and go. */
#define SIM_SEED_MEMBERS (UINT64_C(1) << 42)
/* With this one clients let go of what nodes keep for their retries (release.c). */
#define SIM_SEED_RELEASES (UINT64_C(1) << 43)
/* With this one several groups have five nodes, else mostly three. */
#define SIM_SEED_FIVE (UINT64_C(1) << 44)

/* With this one members catch up from the log on disk (archive.c). */
#define SIM_SEED_ARCHIVE (UINT64_C(1) << 50)

/* With this one the first nodes are of the previous release, and are upgraded in some restart. */
#define SIM_SEED_LEVELS (UINT64_C(1) << 45)

/* With this one the nodes scrub all the time, and stores go bad (rot.c). */
#define SIM_SEED_SCRUB (UINT64_C(1) << 49)

/* With this one clients keep what they read, as far as it was promised (keeper.h). */
#define SIM_SEED_KEEPERS (UINT64_C(1) << 46)

/* With this one somebody takes moments of the cluster (taker.h), where there are wide requests. */
#define SIM_SEED_MOMENTS (UINT64_C(1) << 47)

/* With this one reads of the stores miss their caches (cold.c). */
#define SIM_SEED_COLD (UINT64_C(1) << 48)

/* With this one state stores are damaged, on several nodes at once (tables.c). */
#define SIM_SEED_TABLES (UINT64_C(1) << 51)

/* With this one, and several groups, nodes that stay down are healed (healing.h). */
#define SIM_SEED_HEALING (UINT64_C(1) << 52)

/* With this one write-back mounts do the work (mount.h). The bits above then mean nothing: the
 * features are drawn from the seed, so that consecutive seeds have all of them. */
#define SIM_SEED_WRITEBACK (UINT64_C(1) << 53)

/* With this one users' snapshots are taken (snapshots.h), also beside write-back mounts. The other
 * features are drawn, as above. */
#define SIM_SEED_SNAPSHOTS (UINT64_C(1) << 54)

/* With this one, and neither of the last two, writers fill slow links or disks (bulk.h). */
#define SIM_SEED_BULK (UINT64_C(1) << 55)

/* With this one, and without write-back or snapshots, clients contend for rows of two groups. With
 * SIM_SEED_BULK, the writers fill one of these shards while it moves. */
#define SIM_SEED_CONTENTION (UINT64_C(1) << 56)
#define SIM_CONTENDED_SHARD 12 /* the second one of the accounts (workload.c) */

#define SIM_SEED_BITS 53 /* of a fresh seed; some get the higher bits, too */
#define SIM_SHARDS    256
#define SIM_NODES     NODES_MAX /* ever, ids are not used again */
#define SIM_DRAWN     10 /* of them in a run without profile.grow_to */
#define SIM_FIRST     7  /* of them there may be from the beginning */
#define SIM_GROUPS    11 /* gids are 0 to 10 */

struct profile;

struct sim_options {
    uint64_t seed;
    unsigned nodes; /* 0: drawn */
    bool verbose;
    /* NULL: drawn, and faults are too. Else a script decides what goes wrong, unless
     * the profile has a fault_pause. */
    const struct profile *profile;
    const char *replay; /* the command that a failure prints; NULL: sim's */
    enum mount_bug bug;
};

/* Drawn once per run: which things go wrong in it and how often. Chances are per million. */
struct profile {
    unsigned nodes, clients, ops_per_client, window;
    bool fast;                                /* short elections, short faults, many of them */
    unsigned election_ticks, heartbeat_ticks; /* 0: the node's defaults */
    unsigned drift_ppm;                       /* a node's clock may be off by that much */
    uint64_t fault_time;                      /* how long faults happen */
    uint64_t think;                           /* mean pause of a client between operations */
    uint64_t fault_pause;                     /* mean time between faults */
    uint64_t flush_log_bytes, segment_bytes;
    unsigned rows_held;  /* node_config's; 0: drawn for each life */
    uint64_t keep_bytes; /* node_config's log_keep_bytes and so on; 0: its defaults */
    unsigned keep_entries, snap_chunk, snap_tick;
    uint64_t share_bytes, hold_bytes; /* node_config's log_share_bytes and log_hold_bytes */
    unsigned archive_damage;          /* per power loss */
    uint64_t net_delay, net_jitter;
    uint64_t link_rate, disk_rate;              /* bytes a second; 0: no limit */
    unsigned raft_drop, raft_dup, raft_reorder; /* per frame of raft, or per message in it */
    unsigned raft_late;                         /* per answer: it comes 200 .. 2,200 ms late */
    unsigned conn_break;                        /* per frame */
    unsigned client_break;                      /* per frame from or to a client */
    uint64_t sync_time;                         /* mean of one sync; 0: done at once */
    unsigned sync_slow;                         /* a sync that takes 20 times as long */
    uint32_t big_values;                        /* large values of up to so many bytes; 0: none */
    unsigned objects;       /* that clients use; 0: all. One alone gets many reads */
    unsigned histories;     /* objects of a script's own; 0: the workload's */
    unsigned groups;        /* besides group 0; a script makes them itself */
    bool homes;             /* their replicas move */
    unsigned heal_after_s;  /* 0: never */
    unsigned zones;         /* that the nodes are in, in turn; 0: none */
    bool releases;          /* clients let go of their results */
    bool levels;            /* nodes are upgraded */
    bool keepers;           /* clients keep what was promised to them */
    bool contention;        /* they all work on the accounts, often in turns */
    bool scrub;             /* the nodes scrub, and stores go bad */
    bool tables;            /* stores are damaged, also on most nodes at once */
    bool moments;           /* are taken */
    unsigned units;         /* for them; 1 or 2: which objects have several cells in one */
    unsigned wide;          /* per thousand requests: over many shards */
    uint64_t arrange_pause; /* mean, between changes of the configuration */
    bool members;           /* and nodes come and go, as without groups */
    unsigned crash_step;    /* per logged step between groups: its leader crashes soon after */
    unsigned operators;     /* administrators at work */
    uint64_t operator_pause;
    unsigned grow_to; /* they only add nodes, until there are so many; 0: they do anything */
    unsigned crash_change, crash_install; /* soon after a configuration, a snapshot */
    unsigned snap_break;                  /* per chunk: it costs the connection */
    /* Per thousand: lives of nodes with lease reads, clients that ask any node for reads. */
    unsigned lease, anywhere;
    unsigned lease_drift; /* node_config's */
    uint64_t write_once_bytes; /* node_config's */
    uint64_t page_damage_pause; /* mean time between bad pages; 0: none go bad */
    unsigned weight[FAULT_KINDS];
};

/* What a node has told others that it keeps: a restart must not forget it. */
struct promises {
    raft_term vote_term, ack_term; /* of the newest vote; of the newest acknowledgements */
    raft_id vote;
    raft_index ack; /* the highest one of ack_term */
    raft_index flushed; /* up to here entries were committed, and may be in the store alone */
    bool erased;    /* by damage: the leader may still count on earlier ones */
};

/* Of a replica, when it was last looked at. */
struct seen {
    raft_term term;
    raft_id vote;
    raft_index commit, applied, first, last;
    struct raft_conf conf;
};

/* What is wrong with one of a node's stores (rot.c). */
struct rot {
    bool present;
    uint32_t gid;
    unsigned unit; /* of the scrub */
};

/* Of a node's replica of the group sim.tables_gid (tables.c). */
struct bad_tables {
    bool present;    /* it was damaged, and is not repaired yet */
    uint32_t ever;   /* bits: groups in which that has happened */
    unsigned one_in; /* so many rows cannot be read; 0: none */
    uint64_t salt;
    bool copy_is_bad, copy_failed; /* the state that it receives; a read of that has shown it */
};

/* What a node has sent to others, lost or not. */
struct traffic {
    uint64_t asks; /* raft's requests: votes, appends, heartbeats */
    uint64_t frames, bytes;
    uint64_t snap_bytes;
};

struct bank;
struct lists;
struct sim_disk;
struct sim_client;
struct sim_operator;
struct sim_arranger;
struct sim_taker;
struct sim_healing;
struct sim_mounts;
struct sim_snapshots;
struct state_store;

struct sim_node {
    struct sim *sim;
    unsigned id;
    char *address;
    struct node *node; /* NULL: down */
    uint64_t life;     /* counts starts and ends: callbacks of an older one go nowhere */
    bool up_wanted;    /* a restart is posted or it is up */
    jmp_buf dead;      /* where env.fatal goes */
    bool inside;       /* node code is running */
    bool power_failed; /* that is why it died inside */
    bool damaged;      /* its log or state was, and it is not whole again; it may be suspect */
    bool log_was_damaged;     /* ever, the archive included: a read of it may fail */
    uint64_t archived_before; /* the newest archived segment when this life began */
    bool state_bad;    /* its state store cannot be opened */
    bool opens_fail;   /* nor can any other, for a while */
    bool told;         /* that it was removed: it has ended, for good */
    bool leaving;      /* node_leave was called; then it is down for so long */
    uint64_t leave_down;
    uint64_t distance; /* a script's: further delay of each frame from or to its machine */
    char fatal[300];

    /* Its configuration file: the members when it was made. joins: it is not one of the first. */
    bool joins;
    unsigned peers[SIM_NODES], n_peers;
    uint32_t vote_without[SIM_NODES]; /* a script's: node_config's */
    unsigned n_vote_without;
    bool wiped;            /* its data directory was made anew, under its old id */
    bool went_back;        /* its disk was put back in time (image.h): it may be suspect */
    bool upgraded;         /* profile.levels: it runs the present release */
    unsigned level_max;    /* a script's: the feature level of its release; 0: the present one */
    unsigned known_to;     /* bits: who must refuse it since */
    uint64_t unpaused_at;  /* when it last went on after a pause */
    uint64_t installed_at; /* a snapshot; 0: never in this life */
    bool from_snapshot;    /* installed in this life */
    struct transfer_seen transfer[SIM_GROUPS];

    struct sim_disk *disk;
    struct store_mem_disk *mem;
    struct store_maker *mem_stores, *stores;
    struct state_store *open[SIM_GROUPS]; /* by gid */
    bool checking;                        /* a checker reads them, and sees no damage */
    struct bad_tables tables;
    struct room room;
    struct rot rot;
    bool had_rot[SIM_GROUPS];
    bool rebuilt[SIM_GROUPS]; /* the replica was rebuilt, and was not looked at since */
    struct {
        struct rng rng;
        unsigned miss_one_in;
        uint64_t read_time; /* mean */
        GQueue reads;       /* under way */
        uint64_t submitted;
    } cold;
    struct net *net;
    struct rng rng;

    /* Its clock: runs a little fast or slow, and shows some other time of day. */
    int64_t drift_ppm, wall_offset;
    uint64_t booted_at, ticks, ticks_base;
    bool round_posted, paused;
    /* At its stop_in-th look at the clock it is stopped inside its own code; stop_late: after it
     * has looked. */
    unsigned stop_in;
    uint64_t stop_for;
    bool stop_late, stopped;
    GQueue stalled; /* events that came while paused */

    /* check.c */
    bool leading;
    uint64_t snap_asked; /* the transfer that has just asked where to go on */
    struct traffic traffic;
    struct promises promised[SIM_GROUPS];
    struct seen seen[SIM_GROUPS];
    bool forgot[SIM_GROUPS];    /* entries that were in its lost store alone: it may be suspect */
    bool dropped[SIM_GROUPS];   /* the group lived elsewhere for a time: it may be suspect */
    uint64_t state[SIM_GROUPS]; /* hash of the store's rows */
    bool conf_known;            /* what is in force was compared for seen first .. last */
    raft_index conf_index;      /* of what is in force */
};

struct sim {
    struct sim_options options;
    uint64_t features; /* SIM_SEED_ bits */
    uint16_t shards;   /* at most SIM_SHARDS */
    struct profile profile;
    struct rng rng; /* faults and everything else */
    struct rng net_rng, disk_rng, client_rng, pages_rng;
    struct rng rot_rng, tables_rng;
    uint32_t tables_gid;     /* the group whose stores were damaged last */
    uint64_t scrub_period_s; /* of nodes that start */
    struct rng reads_rng; /* of what was added later: older seeds stay as they are */
    uint64_t now;         /* ns */
    struct queue queue;
    struct trace trace;
    struct sim_counters counters;

    unsigned n;
    struct sim_node nodes[SIM_NODES]; /* nodes[0] is node 1 */

    /* net.c */
    GPtrArray *conns;
    struct bandwidth *bandwidth;
    bool blocked[SIM_NODES + 1][SIM_NODES + 1]; /* from, to; 0 is the clients' place */
    uint64_t blocked_since[SIM_NODES + 1][SIM_NODES + 1];
    bool cuts_stay; /* cuts.h */
    bool quiet; /* the faults are over: no more losses */
    /* Even then, all Raft messages of this group are lost until that time. */
    uint32_t outage_gid;
    uint64_t outage_until;
    uint64_t upgrades_until; /* and nodes are restarted to upgrade them until this time */

    /* client.c, history in linear.h */
    GPtrArray *clients;
    GPtrArray *operators;          /* struct sim_operator */
    struct sim_arranger *arranger; /* NULL: there is group 0 alone */
    struct sim_taker *taker;       /* NULL: nobody takes moments */
    struct sim_healing *healing;   /* NULL: nodes do not heal */
    struct sim_mounts *mounts;     /* NULL: there are none */
    struct sim_snapshots *snapshots; /* NULL: users take none */
    GPtrArray *writers;              /* struct bulk_writer */
    struct history *history;
    struct bank *bank; /* wide.h; NULL: profile.wide is 0 */
    struct lists *lists;
    uint64_t last_value, last_nonce;

    /* check.c, check_log.c, check_conf.c */
    struct check *check;
    struct check_log *check_log;
    struct check_conf *check_conf;
    struct check_owner *check_owner;
    unsigned planted; /* a script's: this node's state was changed behind its back */
    /* A script's: bit i: the group has a replica on node i; 0: on all nodes, as group 0. */
    unsigned homes[SIM_GROUPS];

    /* A script's hooks. After each batch of a node's state store: */
    void (*on_batch)(struct sim_node *sn, uint64_t index, const struct store_write *w, size_t n);
    void (*on_message)(struct sim_node *sn, unsigned to, const struct raft_wire *m); /* is sent */
    bool (*loses)(struct sim *s, const struct raft_wire *m); /* does the network lose it? */
    void (*on_log)(struct sim_node *sn, const char *text);
    const char *(*software)(const struct sim_node *sn, unsigned to); /* of a hello; NULL: as it is */
    void *user;
};

static inline struct sim_node *sim_node(struct sim *s, unsigned id)
{
    return &s->nodes[id - 1];
}

static inline bool sim_has_replica(const struct sim *s, unsigned node, uint32_t gid)
{
    return s->homes[gid] == 0 || (s->homes[gid] >> node & 1);
}

/* At the end each group lives where it was sent last, and not on all nodes. */
static inline bool sim_groups_stay(const struct sim *s)
{
    return s->profile.members || s->profile.heal_after_s > 0;
}

static inline void sim_post(struct sim *s, struct event *e, uint64_t delay)
{
    queue_push(&s->queue, e, s->now + delay);
}

static inline void sim_post_node(struct sim_node *sn, struct event *e, uint64_t delay)
{
    e->node = sn;
    e->life = sn->life;
    sim_post(sn->sim, e, delay);
}

/* Around the mean, with a long tail: mostly less, now and then several times as much. */
uint64_t sim_spread(struct rng *r, uint64_t mean);

/* --- run.c --- */

/* A whole run, its counters added to the given ones. */
void sim_run(const struct sim_options *o, uint64_t *ret_hash, struct sim_counters *counters);

/* Its parts: the nodes start within the first 500 ms; time passes; each returns or fails. */
struct sim *sim_create(const struct sim_options *o);
void sim_step(struct sim *s, uint64_t until);
void sim_settle(struct sim *s); /* every node gets to the same state in bounded time */
void sim_judge(struct sim *s);  /* all histories are linearizable */
void sim_destroy(struct sim *s);

/* --- host.c --- */

void host_init(struct sim *s);
void host_finish(struct sim *s);
void host_start(struct sim_node *sn);
/* From inside the node: the power is gone, what runs does not return. */
NORETURN void host_power_fails(struct sim_node *sn);
enum host_end { END_KILLED, END_POWER_LOSS };
void host_stop(struct sim_node *sn, enum host_end how);
void host_restart_later(struct sim_node *sn, uint64_t delay);
void host_pause(struct sim_node *sn, uint64_t duration);
/* A clean end: it hands over what it leads, then ends; restarts after the delay. */
void host_leave(struct sim_node *sn, uint64_t down);
/* One more node, whose file names the given members; it is not started. NULL: there are too many.
 */
struct sim_node *host_add(struct sim *s, const unsigned *members, unsigned n);
/* Its disk is a new one, and its incarnation. It is down. */
void host_wipe(struct sim_node *sn);
/* It will not run again. */
static inline bool host_is_gone(const struct sim_node *sn)
{
    return sn->told;
}
/* Calls fn with node code allowed to end in env.fatal; then a round is due. False: it died. */
bool host_enter(struct sim_node *sn, void (*fn)(struct sim_node *sn, void *arg), void *arg);
unsigned host_leader(struct sim *s); /* that may serve, of the highest term; 0: none */
unsigned host_leader_of(struct sim *s, uint32_t gid);

/* --- net.c --- */

void net_init(struct sim *s);
void net_stop(struct sim *s); /* drops what is unsent, while events can still be posted */
void net_finish(struct sim *s);
/* The node has ended; the other ends learn of it now, or (power loss) maybe much later. */
void net_node_gone(struct sim_node *sn, bool silently);
void net_block(struct sim *s, unsigned from, unsigned to, bool blocked);
void net_break_some(struct sim *s);
void net_break_between(struct sim *s, unsigned a, unsigned b);
void net_break_conn(struct net_conn *nc);
/* This open connection alone loses all packets from now on. Its link must have a byte rate. */
void net_cut_conn(struct net_conn *nc);
/* One direction is enough to stop TCP. */
static inline bool net_is_cut(const struct sim *s, unsigned a, unsigned b)
{
    return s->blocked[a][b] || s->blocked[b][a];
}
/* Two nodes have a direct connection, and both know it. */
bool net_linked(const struct sim *s, unsigned a, unsigned b);
/* When a paused node gets an event that waited for it: the sockets are read in any order. */
uint64_t net_resume_at(struct sim *s, struct event *e);
/* It comes on a connection on which older ones have not been delivered since the last pause. */
bool net_waits(const struct sim *s, const struct event *e);
/* One that is no node, and what happens to its end of a connection. */
struct net_user {
    enum role role;
    void (*on_open)(struct net_user *u, struct net_conn *nc);
    void (*on_frame)(struct net_user *u, struct net_conn *nc, const struct frame *f);
    void (*on_close)(struct net_user *u, struct net_conn *nc);
    uint64_t key;     /* of its certificate */
    unsigned machine; /* whose link it uses (bandwidth.h); for faults it is at place 0 anyway */
};
struct net_conn *net_user_dial(struct sim *s, struct net_user *u, unsigned node); /* never NULL */
/* Through a third node; 0: directly. started: see DETOUR_OPEN. */
struct net_conn *net_user_dial_via(struct sim *s, struct net_user *u, unsigned node, unsigned via,
                                   uint64_t started);
/* From on_open: says hello as somebody who is no node. */
void net_user_hello(struct net_conn *nc, enum hello_purpose purpose);

/* --- state.c --- */

void state_init(struct sim_node *sn);
void state_finish(struct sim_node *sn);
/* The node died inside its own code and will not close its store. */
void state_abandon(struct sim_node *sn);
struct store *state_real(struct sim_node *sn, uint32_t gid); /* NULL: it is not open */

/* --- cold.c --- */

void cold_init(struct sim_node *sn); /* of a new disk */
void cold_miss_always(struct sim_node *sn);
/* As store_maker.submit_read, forget_read, reads_ended and oldest_read. */
void cold_submit(struct sim_node *sn, struct store_job *j, bool urgent);
void cold_forget(struct sim_node *sn, struct store_job *j);
uint64_t cold_ended(struct sim_node *sn);
uint64_t cold_oldest(struct sim_node *sn);
void cold_abandon(struct sim_node *sn); /* as state_abandon */

/* --- check.c --- */

void check_init(struct sim *s);
void check_finish(struct sim *s);
void check_node(struct sim_node *sn);         /* after each call of node code */
void check_node_started(struct sim_node *sn); /* a new life */
void check_sent(struct sim_node *sn, unsigned to, struct bytes frame); /* to another node */
void check_lead(struct sim_node *sn, bool leading);
/* The node's state store took a batch; it was opened, maybe with another node's state. */
void check_batch(struct sim_node *sn, uint32_t gid, const struct store_write *w, size_t n,
                 uint64_t change);
/* The hash of what the store has under the keys of a batch. `change` is after less before. */
uint64_t check_rows(struct sim *s, struct store *real, const struct store_write *w, size_t n);
void check_state(struct sim_node *sn, uint32_t gid);
/* The last configuration expects of it that it has everything. */
bool check_is_replica(const struct sim *s, const struct sim_node *sn);
bool check_replicas_settled(struct sim *s);
void check_say_unsettled(struct sim *s); /* lines that tell why not */
void check_replicas_equal(struct sim *s);
/* It leads, or has led, a term from `since` on. */
bool check_has_led(const struct sim *s, unsigned node, raft_term since);

/* --- damage.c --- */

/* Of a node that has lost its power. False: there is nothing to damage. */
bool damage_log(struct sim_node *sn);
void damage_state(struct sim_node *sn);
void damage_log_sector(struct sim_node *sn); /* a block of some batch becomes unreadable */

/* --- pages.c --- */

static inline bool pages_go_bad(const struct sim *s)
{
    return s->profile.page_damage_pause > 0;
}
void pages_draw(struct sim *s); /* adapts the profile, which is complete otherwise */
void pages_init(struct sim *s);
void pages_logged(struct sim_node *sn, const char *text);
void pages_store_closing(struct sim_node *sn, struct store *real); /* in every run */
void pages_last(struct sim *s); /* all is settled: reads everything until nothing is bad */
void pages_end(struct sim *s);  /* as if the stores that are open were closed */

/* --- rot.c --- */

void rot_init(struct sim *s);
bool rot_hides_row(const struct sim_node *sn, uint32_t gid, struct bytes lo); /* the first from lo */
bool rot_in_tables(const struct sim_node *sn, uint32_t gid);
void rot_store_gone(struct sim_node *sn, const char *dir); /* it was replaced or removed */
void rot_logged(struct sim_node *sn, const char *text);
void rot_last(struct sim *s); /* in peace: the scrub repairs what is left, and is turned off */

/* --- tables.c --- */

void tables_init(struct sim *s);
void tables_disk_init(struct sim_node *sn); /* of a new disk */
bool tables_are_bad(const struct sim_node *sn, uint32_t gid);
void tables_store_gone(struct sim_node *sn, const char *dir); /* it was replaced or removed */
void tables_logged(struct sim_node *sn, const char *text);
void tables_last(struct sim *s); /* in peace: every replica becomes sound in bounded time */

/* --- check_log.c: called by check.c --- */

void check_log_init(struct sim *s);
void check_log_finish(struct sim *s);
void check_log_append(struct sim_node *sn, const struct raft_wire *m); /* sent by a leader */
void check_log_elected(struct sim_node *sn, uint32_t gid, const struct raft_status *st);
/* A leader's commit index has risen. */
void check_log_commit(struct sim_node *sn, uint32_t gid, const struct raft_status *st);
/* What is committed on a node is what was committed there, on others, and in earlier lives. */
void check_log_immutable(struct sim_node *sn, uint32_t gid, const struct raft_status *st);
/* A leader orders a transfer: to one who has all that it has. */
void check_log_order(struct sim_node *sn, uint32_t gid, raft_term term, raft_id to);
/* A node has acknowledged an entry to the term's leader; it has voted. */
void check_log_acked(struct sim_node *sn, uint32_t gid, raft_term term, raft_index index);
void check_log_voted(struct sim_node *sn, uint32_t gid, raft_term term, raft_id candidate);
/* A suspect has sent this answer, which is no refusal. */
void check_log_suspect_answer(struct sim_node *sn, raft_id to, const struct raft_wire *m);
/* A majority of the configuration, of both halves while it is joint, has acknowledged the entry to
 * the term's leader; index 0: has voted for it. */
bool check_log_majority(const struct sim_node *sn, uint32_t gid, const struct raft_status *st,
                        raft_index index, const struct raft_conf *conf);

/* --- check_conf.c --- */

void check_conf_init(struct sim *s);
void check_conf_finish(struct sim *s);
/* An entry that is in the log of a node, maybe seen before. */
void check_conf_entry(struct sim_node *sn, raft_index index, raft_term term,
                      enum raft_entry_type type, struct bytes data);
void check_conf_started(struct sim_node *sn);
/* After each call; appended: before the others look. */
void check_conf_appended(struct sim_node *sn, const struct raft_status *st);
void check_conf_node(struct sim_node *sn, const struct raft_status *st);
/* In check_conf_node's call: it has come to lead; its commit index has risen. */
void check_conf_elected(struct sim_node *sn, const struct raft_status *st);
void check_conf_commit(struct sim_node *sn, const struct raft_status *st);
const struct raft_conf *check_conf_committed(const struct sim *s); /* the newest */
bool check_conf_has(const struct raft_conf *conf, unsigned id);
bool check_conf_is_voter(const struct raft_conf *conf, unsigned id);
/* Each configuration that is in force somewhere or may come into force again. */
void check_conf_each(const struct sim *s, void (*fn)(void *arg, const struct raft_conf *c),
                     void *arg);
bool check_conf_removed(const struct sim *s, unsigned id);  /* its removal is committed */
bool check_conf_recorded(const struct sim *s, unsigned id); /* to the last step */
/* Removed, or recorded as a member before the last configuration, which it may not be in. */
bool check_conf_is_spent(const struct sim *s, unsigned id);
bool check_conf_changed(const struct sim *s); /* since the beginning */
bool check_conf_leads_joint(const struct sim_node *sn);
/* An operator asks for it from now on: nobody else may have changed it. */
void check_conf_asked(struct sim *s, enum member_op op, unsigned id);
/* A removed node serves nothing that was asked after that; no other is told that it was removed. */
void check_conf_served(struct sim *s, unsigned node, uint64_t asked_at);
void check_conf_told(struct sim_node *sn);
/* Peace: the last configuration is not joint, and removed nodes have ended if they can be told. */
bool check_conf_settled(struct sim *s);
/* What a node says of the members: something that was decided; exact: the last that was. */
void check_conf_said(struct sim *s, unsigned node, const struct msg_members_reply *m, bool exact);

/* --- lost.c: how much may be lost for good --- */

/* The others go on whatever configuration comes to be in force. */
bool lost_allows(const struct sim *s, unsigned victim);
bool lost_any(const struct sim *s);
bool lost_allows_removal(const struct sim *s, unsigned id);
/* All others have written down under which incarnation they met it, so they must refuse another.
 * A node that joins later could not know: cluster/node/member/met.h. */
bool lost_is_known(struct sim *s, unsigned id, unsigned *ret_known_to);

/* --- check_owner.c --- */

void check_owner_init(struct sim *s);
void check_owner_finish(struct sim *s);
void check_owner(struct sim_node *sn, uint32_t gid,
                 const struct raft_status *st);               /* as check_node */
uint32_t check_owner_of(const struct sim *s, unsigned shard); /* 0: or nobody, for a moment */
bool check_owner_settled(struct sim *s); /* nothing is under way between groups */
void check_owner_say(struct sim *s);
void check_owner_end(struct sim *s);
/* What the group's leader has applied; NULL: it has none. */
struct kv *check_owner_state(struct sim *s, uint32_t gid);
/* Counts what is logged of transactions over several groups. */
void check_owner_sent(struct sim_node *sn, const struct raft_wire *m);
/* The last configuration of the group expects of it that it has everything. */
bool check_owner_is_replica(struct sim *s, uint32_t gid, const struct sim_node *sn);

/* --- arranger.c --- */

void arranger_init(struct sim *s);
void arranger_spread(struct sim *s); /* for a script: only makes the groups, and lets them join */
void arranger_finish(struct sim *s);
void arranger_last(struct sim *s);         /* the faults are over: no further changes */
bool arranger_idle(const struct sim *s);   /* all shards are where they shall be */
bool arranger_begins(const struct sim *s); /* groups are still to be made */

/* --- taker.c --- */

void taker_init(struct sim *s);
void taker_finish(struct sim *s);
void taker_last(struct sim *s); /* the faults are over: one more moment */
bool taker_idle(const struct sim *s);

/* --- mounts.c, check_mounts.c: they do nothing without SIM_SEED_WRITEBACK --- */

#define MOUNT_SHARDS 3

uint64_t mounts_features(uint64_t seed); /* the SIM_SEED_ bits that count for it */
void mounts_draw(struct sim *s);         /* adapts the profile */
void mounts_init(struct sim *s);
void mounts_finish(struct sim *s);
unsigned mounts_shard(unsigned i); /* where the inodes lie; i < MOUNT_SHARDS */
bool mounts_idle(struct sim *s);   /* all are unmounted, and no delegation is left */
void mounts_say_busy(struct sim *s);
void check_mounts_group(struct sim_node *sn, uint32_t gid); /* as check_node */
void check_mounts_end(struct sim *s);                       /* all is at rest */

/* --- snapshots.c, check_snapshots.c: they do nothing without SIM_SEED_SNAPSHOTS --- */

uint64_t snapshots_features(uint64_t seed); /* as mounts_features, of a seed with that bit */
void snapshots_draw(struct sim *s);         /* adapts the profile */
void snapshots_init(struct sim *s);
void snapshots_finish(struct sim *s);
bool snapshots_idle(const struct sim *s); /* one was taken after the faults, and all are read */
void snapshots_say_busy(struct sim *s);
uint64_t snapshots_delay_mark(struct sim *s); /* a request for marks is sent: its extra delay */
bool snapshots_any_kept(const struct sim *s);
bool snapshots_is_taking(const struct sim_node *sn); /* by its replica of group 0; it must be up */
void snapshots_end(struct sim *s); /* all is at rest: reads all again, removes all, and audits */
void check_snapshots_of_mounts(struct sim *s, const struct bytes *final); /* by inode */

/* --- operator.c --- */

void operators_init(struct sim *s);
void operators_finish(struct sim *s);
bool operators_idle(const struct sim *s);
void operators_say_busy(struct sim *s);
/* The faults are over: ends what was begun, replaces what was lost, compares the replicas. */
void operators_last(struct sim *s);
void operators_audit(struct sim *s); /* all is settled: asks everybody for the members */
/* Changes that may still happen: removed (op MEMBER_REMOVE) or promoted nodes; their number. */
unsigned operators_pending(const struct sim *s, struct msg_member_change *ret, unsigned max);

/* --- fault.c --- */

void fault_draw(struct sim *s); /* the profile */
void fault_slow_heartbeats(struct profile *p, struct rng *r); /* most of a fast run's frames */
void fault_begin(struct sim *s);
void fault_at_change(struct sim_node *leader); /* it has just appended a configuration */
void fault_at_install(struct sim_node *sn);    /* it installs a snapshot */
void fault_in_transfer(struct sim_node *sender, struct sim_node *receiver); /* files begin to go */
void fault_at_target(struct sim_node *sn);     /* healing has just chosen it for a replica */
void fault_at_step(struct sim_node *leader);   /* it has just appended one between groups */
void fault_heal(struct sim *s);                /* everything; no more faults after it */
