/* SPDX-License-Identifier: Apache-2.0 */
/*
 * impl.h - what the files of the client share. Not for others.
 *
 *   conf.c          reads the conf
 *   pool.c          which connection a call goes on
 *   pool_conn.c     dials, parks and closes one connection (pool_conn.h)
 *   reroute.c       detours to nodes that cannot be reached directly (reroute.h)
 *   mux.c           calls on one connection (mux.h)
 *   wire.c          one connection's bytes (wire.h)
 *   cancel.c        what ends a wait
 *   call.c          one request until it is answered: targets, retries, back-off
 *   pipeline.c      the calls that one thread has started (pipeline.h)
 *   leader.c        which group has a shard, which nodes lead it and have replicas, as the nodes say
 *   leader_search.c a small read looks for the leader in place of a large write
 *   closest_node.c  which node is asked for a read, where any will do
 *   local_node.c    a mount reads file data on its own machine (local_node.h)
 *   blank.c         a write that waits for long does not hold up the shard of its result
 *   snapshot_read.c         a snapshot's read of several shards
 *   cluster_time.c          the newest time that any group told
 *   session.c       the session, request numbers, the keeper thread
 *   session_adopt.c         the journal, by which another process adopts the session
 *   eviction.c      whether the mount was evicted
 *   release.c       what nodes keep for retries, and need not any more
 *   listen.c        what groups promise to tell, and a thread for each that did
 *   client.c        the contract of client.h
 *
 * Locks: `lock` guards everything that is marked. A mux has one for its tickets and queues, a wire
 * one for its TLS. None is taken while another is held, and none is held while a thread waits for
 * the network; a wire's is held while it reads or writes what can be without waiting.
 */
#pragma once

#include <pthread.h>
#include "cluster/base/clock.h"
#include "cluster/base/net/slowness.h"
#include "cluster/client/admission.h"
#include "cluster/client/session_adopt.h"
#include "cluster/client/client.h"
#include "cluster/client/locality.h"
#include "cluster/client/mux.h"
#include "cluster/client/reroute.h"

#define WIRES_MAX                                                                                  \
    1 /* per node, before small calls share them; more were slower, also for 4 threads */
#define IDLE_WIRES_MAX 48   /* per node; beyond it a connection is closed after use */
#define CONNECT_MS     1000 /* that a call waits for TCP, TLS and hello of one node */
#define COUNTED_COPIES 8    /* of a large write, whose bytes count as progress */
#define ATTEMPT_MS     3000 /* without an answer the request is sent again under the same name */
#define OVERTAKEN_MS   60000 /* for so long the bytes of later calls extend a large one's attempt */
#define BACKOFF_MIN_MS 10
#define BACKOFF_MAX_MS 200
#define WAIT_GRACE_MS  500   /* for the way of the answer that a wait's time is over */
#define UNASKED_MS     10000 /* for what has no deadline of the caller's: sessions */

/* A node that hangs keeps its connections open, so silence is all there is to see. After so long
 * the others are asked who leads, and again after each half of it. An election takes 0.6 to 1.2 s
 * and more than the first is rare under load. A wait is silent by nature: there the time is longer.
 */
#define PATIENCE_MS      500
#define WAIT_PATIENCE_MS 2000
#define HEARSAY_MS       250 /* for asking them all; one thread of the client and group at a time */

/* By what they do to others on the same connection. */
enum call_kind {
    CALL_SMALL,  /* goes and comes in small frames, soon */
    CALL_WAIT,   /* is answered at any time */
    CALL_LARGE,  /* the wire is busy with it for a while */
    CALL_STREAM, /* a large read over TCP, of which many follow each other */
    CALL_KINDS
};
#define CLOCK_SEEN_FRAME (FRAME_HEAD + 8) /* its length */
#define LARGE_FRAME      KIB(64) /* a file's block is large; what inodes and names need is not */

/* Places in a holder's window that only its batches, TAKEs, CLEANs and RETURNs may take. */
#define WINDOW_RESERVED 12
#define STREAM_BYTES    KIB(256) /* the least that such a read asks for */

struct conn; /* pool_conn.h */
struct client_node {
    uint32_t id;
    const char *address;            /* atomic; interned, as others may read the one before still */
    const char *told;               /* lock; another one that was told, or NULL (leader.c) */
    GQueue idle;                    /* lock; struct conn; the last used is the first */
    GQueue parked;                  /* lock; struct conn: silent ones, the last used first */
    GQueue busy[CALL_KINDS];        /* lock; struct conn: those that a call may join */
    unsigned n_opening[CALL_KINDS]; /* lock; threads that are opening one */
    GQueue waiting;                 /* lock; struct client_call: until one is open */
    uint64_t generation;            /* lock; a failure makes older connections useless */
    uint32_t read_us;               /* atomic, see closest_node.c; 0: not measured yet */
    uint64_t avoid_ns;              /* atomic, see closest_node.c: until then */
    uint64_t seen;                  /* atomic, see cluster_time.c: the newest time that it told */
    enum locality locality;         /* atomic: as of the last connection that was opened */
    GQueue all;                     /* lock; struct conn: every open one */
    struct client_reroute path;
    struct slowness slowness;
    uint64_t suspected_ns; /* atomic: when mere silence last started a search for a detour */
    _Atomic uint64_t transfer_ns; /* when a large call that takes long was last seen to move */
};

struct listen_thread; /* listen.c */
struct client_group {
    uint32_t gid;
    uint32_t leader;     /* atomic: node id, 0 unknown */
    uint64_t hearsay_ns; /* atomic: when the nodes were last asked who leads */
    uint64_t voters;     /* atomic: as last heard then, a bit for each of client.nodes; 0 unknown */
    uint64_t without; /* atomic, see closest_node.c: nodes that have no replica, a bit for each */
    uint64_t without_ns; /* atomic: until then */
    struct listen_thread *listen_thread; /* atomic; NULL: it was not asked for promises */
    uint64_t asked_ns;   /* atomic: when it was last asked for one */
};

/* Who has replicas of a shard: what client_shard_nodes was told. */
struct client_holders {
    uint64_t nodes;   /* atomic: a bit for each of client.nodes */
    uint64_t told_ns; /* atomic */
};
_Static_assert(NODES_MAX <= 64, "a node is a bit of 64");

/* A write without an answer. */
struct client_write {
    uint64_t seq;
    uint16_t shard; /* that keeps its result */
    bool spans;     /* it may have to wait for other groups */
    unsigned later; /* so many writes there were named after it */
};

struct client {
    struct client_options options;
    const struct client_source *source; /* source.h; NULL: it is a cluster's client */
    char *name;
    uint64_t cluster;
    struct tls_ctx *tls; /* NULL: Unix sockets only */
    bool read_any;       /* reads may be asked of any node (closest_node.c) */
    unsigned first_node; /* of those; each client's own */
    struct local_nodes *local; /* local_node.h; or NULL */
    /* Those of the conf, then members that others told of. Only added to: who reads n_nodes may
     * read so many ids and addresses. */
    struct client_node nodes[NODES_MAX];
    unsigned n_nodes; /* atomic, see client_known; written under lock */
    uint16_t shards;  /* atomic; 0 until known */
    struct wire_levels levels;
    uint64_t map_asked_ns; /* atomic, see leader_learn_shards */
    bool map_is_current;   /* the same */
    bool level_awaited;    /* atomic, see client_probe */
    uint32_t
        gids[SHARDS_MAX]; /* atomic each, by shard: the group that has it, as far as is known */
    struct client_holders holders[SHARDS_MAX];
    /* Those that were heard of; the first is group 0. Only added to, as nodes. */
    struct client_group groups[GROUPS_MAX + 1];
    unsigned n_groups;         /* atomic; written under lock */
    uint64_t seen;             /* atomic, see cluster_time.c */
    uint64_t next_request;     /* atomic: frame ids */
    uint64_t reads_any;        /* atomic: so many were asked of any node */
    struct client_stats stats; /* atomic each */
    struct busy_poll polling;  /* for small answers, if options.polls */
    uint64_t announced_as;     /* announce.c: the mount's random number */
    uint32_t announced_to;     /* .. the node that was told last; 0: none */

    pthread_mutex_t lock;
    pthread_cond_t changed;             /* the window moved, a session was opened or lost */
    unsigned n_waiting;                 /* lock; threads that wait for `changed` */
    pthread_cond_t keeper_work;         /* only the keeper waits for it */
    uint64_t session;                   /* lock; 0 none */
    bool session_lost, session_opening; /* lock */
    uint64_t unconfirmed; /* the opening thread's: the next session, until it has inherited; or 0 */
    uint64_t skipped;     /* .. the last such one that had ended before it could be used; or 0 */
    _Atomic bool evicted; /* changes under the lock */
    uint64_t holder;                    /* atomic: the session, if it has sent a TAKE; else 0 */
    uint64_t awake_ns;                  /* atomic, clock_boot_ns: the keeper was at work */
    uint64_t next_seq;                  /* lock */
    GArray *outstanding;                /* lock; struct client_write, by seq */
    uint64_t kept[SHARDS_MAX];     /* lock; the last seq whose result the shard keeps; 0: none */
    uint64_t looked_at;            /* lock; next_seq at the last release_quiet */
    unsigned release_at;           /* lock; the shard that it asked for last */
    GQueue abandoned;              /* lock; struct client_call: cancelled, not yet answered */
    bool keeper_running, stopping; /* lock */
    pthread_t keeper;
    struct client_cancel keeper_cancel;
    volatile struct client_journal *journal; /* or NULL */
    volatile struct batch_receipts *batches; /* with the journal */

    client_admission_fn *on_admission; /* or NULL */
    void *admission_ctx;
    uint64_t admitted_by; /* lock; a bit for each of `nodes` whose last dial has succeeded */
};

/* One request, from its encoding to its answer. */
struct client_call {
    struct client *owner;
    struct enc frame; /* sent as it is, as often as needed; */
    size_t ahead;     /* but for its first bytes, which are room for another small frame */
    enum call_kind kind;
    size_t answer_max;    /* the most its answer can be */
    unsigned expect;      /* type of its answer; MSG_status may always come, 0: any */
    uint64_t client, seq; /* seq 0: not a write; of a read that asks for a promise: client alone */
    uint64_t acked_below;
    uint32_t n_reads;
    bool spans;       /* a write with keys in several shards, see blank.c */
    bool blanked;     /* a blank was sent under its name */
    bool delegates;   /* a batch, TAKE, CLEAN or RETURN (base/proto/delegation.h) */
    bool speculative; /* a read for which ERR_DELEGATED is final */
    bool once;        /* call_ask: it must not be executed twice, and has no name */
    bool patient;     /* call_ask: no other node will do, so it waits for the search for a detour */
    bool queues;      /* call_ask: see client_once */
    bool searches;    /* the read of leader_search */
    bool timeout_is_answer;
    bool anywhere;  /* a read that is asked of the closest node; not any more if that fails */
    bool local;     /* a read at a follower on this machine (local_node.h) */
    bool of_leader; /* nobody else can answer it */
    uint16_t shard; /* that decides which group it goes to; LOCATE_GROUP_0: group 0 itself */
    struct client_group *only;  /* not NULL: it goes to this one, wherever shards lie */
    struct client_group *group; /* that it was last aimed at */
    unsigned attempt_ms, patience_ms;
    unsigned silence_ms; /* call_ask waits at least so long after its bytes last moved; or 0 */
    struct slowness slowness; /* of this request: a node may be quick to answer all others */
    bool urgent;              /* its attempts do not get longer */

    unsigned node;   /* index of the node asked */
    unsigned tried;  /* nodes tried since the last back-off */
    uint64_t failed; /* bit i: node i did not answer once; no hint leads there again */
    unsigned backoff_ms, backoff_max_ms;
    uint64_t answered; /* bit i: node i has had the request, and its answer was not final */
    unsigned copies;   /* attempts whose bytes were seen to move */
    bool advanced;     /* the present one is among them */
    bool stale_tried;  /* since the last back-off, see call_run */
    bool went_by_word; /* to a node that others said leads; once only */
    unsigned refused;  /* nodes in a row that do not talk to this program at all */

    struct ticket ticket;         /* its id is the frame's */
    struct conn *conn;            /* not NULL: the ticket is there, the frame was sent or will be */
    uint64_t generation;          /* of the connection, or of the node when none could be had */
    bool reused;                  /* the connection was there before */
    uint32_t *opening;            /* lock; not NULL: sleeps on this word until one is open */
    int opened;                   /* lock; how that ended */
    uint64_t sent_ns, hearsay_ns; /* when it was sent; when to ask who leads */
    uint64_t moved_ns;            /* sent_ns, or when its bytes were last seen to move */
    bool overdue;                 /* this attempt has been silent for attempt_ms */
    bool ever_sent;               /* it may have been executed */
    bool sent_again;              /* that may be by an attempt before the one that was answered */

    unsigned reply_type;
    struct buf *reply;      /* not NULL: answered */
    struct promise promise; /* that came with it */
    struct txn *txn;
    GQueue *started_by; /* not NULL: in this list of its thread's, between start and wait */
    GList started_link;
    uint64_t collected_ns; /* when pipeline_collect last tried its shard; or 0 */
};

/* client.c: a client that knows no node yet. */
NODISCARD int client_create_empty(const struct client_options *o, struct client **ret);
/* The shard whose group gets the transaction, and stores the result of a write. */
uint16_t shard_of_txn(const struct msg_txn *m);

/* source.c: answers a transaction that was started. */
NODISCARD int source_answer(struct client *c, struct txn *t);

/* conf.c */
NODISCARD int client_conf_load(struct client *c, const char *path, struct errmsg *msg);

/* pool.c: all of the call's node. */
/* call->conn becomes one that is open now. */
NODISCARD int pool_take(struct client *c, struct client_call *call, uint64_t deadline_ns,
                        struct client_cancel *cancel, struct errmsg *msg);
NODISCARD int pool_send(struct client_call *call, uint64_t deadline_ns,
                        struct client_cancel *cancel);      /* as mux_send */
void pool_give(struct client *c, struct client_call *call); /* after mux_recv gave the answer */
/* Gives the answer up, if the call is on a connection. silent: nor shall others wait there. */
void pool_quit(struct client *c, struct client_call *call, bool silent);
/* Breaks call->conn, if any, and gives up those that were opened before it or with it. */
void pool_failed(struct client *c, struct client_call *call);
/* The call's connection has been silent for a while: checks whether the network is the cause. */
void pool_check_silence(struct client *c, const struct client_call *call);
bool pool_is_stalled(const struct client_call *call); /* its connection, see tcp_stall.h */
/* When repeated calls of this last saw TCP work off a backlog on that connection; or 0. */
uint64_t pool_advanced_ns(const struct client_call *call);
/* Of any node: new connections go through `via` (0: directly), and the present ones take no more calls.
 * With `broken` their calls fail at once. */
void pool_reroute(struct client *c, struct client_node *n, uint32_t via, bool broken);
void pool_expire(struct client *c); /* closes connections that have been parked for too long */
void pool_finish(struct client *c);
int pool_find(struct client *c, uint32_t id); /* index or -1 */

/* The node has ended the call's connection, maybe while that lay idle: what is sent now is lost. */
bool pool_ended(const struct client_call *call);

/* call.c */
struct client_call *call_create(struct client *c, unsigned expect);
void call_destroy(struct client_call *call);
DEFINE_CLEANUP(struct client_call *, call_destroy)
void call_aim(struct client *c, struct client_call *call); /* at the node thought to lead now */
/* Its answer is: else it is taken to be large. */
static inline void call_is_small(struct client_call *call)
{
    call->kind = CALL_SMALL;
    call->answer_max = LARGE_FRAME;
}
/* Sends once; failure only means that call_run has more to do. */
void call_send(struct client *c, struct client_call *call, uint64_t deadline_ns,
               struct client_cancel *cancel);
/* Waits for the answer to that, on call->conn, whatever it says. Errors as mux_recv. */
NODISCARD int call_receive(struct client *c, struct client_call *call, uint64_t deadline_ns,
                           struct client_cancel *cancel);
/* Until answered with something final: 0 and call->reply, or -ERR_TIMEOUT, -ERR_CANCELED; then it
 * may be called again. */
NODISCARD int call_run(struct client *c, struct client_call *call, uint64_t deadline_ns,
                       struct client_cancel *cancel);
/* One answer from this very node, whatever it says. */
NODISCARD int call_ask(struct client *c, struct client_call *call, unsigned node,
                       uint64_t deadline_ns, struct client_cancel *cancel, struct errmsg *msg);
/* Status of an answer: 0 or an ERR_ number (positive). */
unsigned call_status(const struct client_call *call);

/* leader.c */
/* The group that the call goes to, as far as is known. */
struct client_group *leader_group(struct client *c, const struct client_call *call);
/* 0: no other node than the call's is known to lead its group; 1: *ret (an index) leads.
 * -ERR_CANCELED. */
NODISCARD int leader_elsewhere(struct client *c, struct client_call *call, uint64_t deadline_ns,
                               struct client_cancel *cancel, unsigned *ret);
/* Whether the call's node says that nobody leads the group which has the shard. */
bool leader_lacks(struct client *c, const struct client_call *call, uint16_t shard,
                  uint64_t deadline_ns, struct client_cancel *cancel);
/* The group refused the call's shard: asks the call's node where it is. -ERR_CANCELED; another
 * error: it did not tell. */
NODISCARD int leader_of_other_group(struct client *c, struct client_call *call,
                                    uint64_t deadline_ns, struct client_cancel *cancel);
/* The call's node said that the call's shard lies with this group. */
void leader_learn_group(struct client *c, struct client_call *call, uint32_t gid);
/* Asks group 0 for the groups of all shards, unless it has them and none was seen to move since. Without that,
 * the first requests for each shard are redirected, and name the lease of the wrong group. */
void leader_learn_shards(struct client *c, struct client_cancel *cancel);
void leader_learn(struct client_group *g, uint32_t id); /* 0: unknown */
/* The index of a node that `node` says leads, asking it for the address if that is not known yet;
 * -1: it does not tell. */
int leader_named(struct client *c, uint32_t id, unsigned node, uint64_t deadline_ns,
                 struct client_cancel *cancel);
void leader_doubt(struct client_group *g, uint32_t id); /* unknown, if it was this one */

/* leader_search.c */
/* Makes the call a small read of its shard, which any working replica can serve. */
void encode_probe_read(struct client_call *search);
/* If the call, which is on no connection, is a large write: waits until a node serves its shard, and
 * aims it there. The call's node is asked first. 0 also if none is found for some seconds. Errors as
 * call_run. */
NODISCARD int leader_search(struct client *c, struct client_call *call, uint64_t deadline_ns,
                            struct client_cancel *cancel);

/* How many nodes are known by now. */
static inline unsigned client_known(const struct client *c)
{
    return __atomic_load_n(&c->n_nodes, __ATOMIC_ACQUIRE);
}

/* closest_node.c */
/* For a read of what this group has: an index; -1: none is known to be good. */
int closest_node(struct client *c, const struct client_group *g);
/* How long it took to answer a small read; closest_failed: it did not; closest_lacks: it has no
 * replica of the group, or none that serves. */
void closest_answered(struct client *c, unsigned node, uint64_t took_ns);
void closest_failed(struct client *c, unsigned node);
void closest_lacks(struct client *c, struct client_group *g, unsigned node);
/* Whether the call's node may answer though it only follows. Its connection says so. */
bool closest_asks(const struct client *c, const struct client_call *call);

/* cancel.c */
bool cancel_fired(const struct client_cancel *cancel);
/* Sleeps in poll so that a cancel ends it. -ERR_CANCELED, -ERR_TIMEOUT past the deadline. */
NODISCARD int cancel_sleep(struct client_cancel *cancel, unsigned ms, uint64_t deadline_ns);

/* Sleeps unless *word is no longer `seen`, until nap_wake, its cancel or the deadline:
 * -ERR_CANCELED, -ERR_TIMEOUT. May end without cause: look again. With a cancel the word must be
 * its `events`, so that both end it. Who has news steps the word first. */
NODISCARD int nap(uint32_t *word, uint32_t seen, uint64_t deadline_ns,
                  const struct client_cancel *cancel);
void nap_step(uint32_t *word);
void nap_wake(uint32_t *word); /* may be gone already */

/* cluster_time.c */
void cluster_time_learn(struct client *c, const struct client_call *call, uint64_t time);
/* What the call's node should be told before the call; 0: nothing. */
uint64_t cluster_time_to_tell(const struct client_call *call);

/* session.c */
/* Opens the session if none was yet. */
NODISCARD int session_need(struct client *c, uint64_t deadline_ns, struct client_cancel *cancel);
/* Gives the call, a write, the next seq. -ERR_BUSY: no session was opened yet or the window of its
 * shard is full; session_wait_seq waits for a place in it. */
NODISCARD int session_take_seq(struct client *c, struct client_call *call);
NODISCARD int session_wait_seq(struct client *c, struct client_call *call, uint64_t deadline_ns,
                               struct client_cancel *cancel);
/* Whether its shard will soon take no more writes before the call, which has a seq, is answered. */
bool session_held_up(struct client *c, const struct client_call *call);
/* It was never sent; session_answered: the answer was heard. */
void session_release_seq(struct client *c, uint64_t client, uint64_t seq);
void session_answered(struct client *c, const struct client_call *call);
void session_lose(struct client *c, uint64_t client);
void session_abandon(struct client *c, struct client_call *call); /* takes the call */
void session_finish(struct client *c);
/* Uses a session that another process has opened, and asks the cluster whether it is alive. */
NODISCARD int session_adopt(struct client *c, uint64_t session, uint64_t next_seq);

/* eviction.c: whether the mount was evicted under `previous` or `session`; the latter then has the record, too. */
NODISCARD int eviction_inherit(struct client *c, uint64_t session, uint64_t previous,
                               struct client_cancel *cancel, bool *ret_evicted);

/* session_adopt.c: with the lock held, for the client's present session. */
void journal_opened(struct client *c);
void journal_numbered(struct client *c, const struct client_call *call); /* before it is sent */
void journal_answered(struct client *c, const struct client_call *call);
void journal_released(struct client *c, const struct client_write *w); /* after that */

/* blank.c */
/* Uses up the call's name. 0 and the call is answered, with its own result or the blank's; 0 without
 * an answer: go on with it. -ERR_TIMEOUT, -ERR_CANCELED. */
NODISCARD int blank_send(struct client *c, struct client_call *call, uint64_t deadline_ns,
                         struct client_cancel *cancel);
/* The same, but only if the call waits for a group without a leader. */
NODISCARD int blank_run(struct client *c, struct client_call *call, uint64_t deadline_ns,
                        struct client_cancel *cancel);
/* The call is answered. True: by the blank, and so was not executed. */
bool blank_won(const struct client_call *call);

/* snapshot_read.c */
/* Starts one read for each shard that t names. False: it names only one, and nothing was done. */
bool snapshot_read_start(struct client *c, struct txn *t);
NODISCARD int snapshot_read_wait(struct client *c, struct txn *t, uint64_t deadline_ns,
                                 struct client_cancel *cancel);

/* release.c */
/* Tells the groups where shards have results of this client, and got no new one since the last
 * call, which of them it has heard. The keeper calls it each SESSION_KEEPALIVE_MS. */
void release_quiet(struct client *c);

/* listen.c */
/* The session to which the group gives promises now; 0: it gives none. */
uint64_t listen_session(const struct client_group *g);
/* The term under which this client has the group's lease at this moment; 0: it has none. */
uint64_t listen_lease(const struct client_group *g);
/* The group was asked for a promise, or would have been: somebody listens to it from now on. */
void listen_need(struct client *c, struct client_group *g);
void listen_finish(struct client *c);
/* From the sending of a LISTEN. The group counts 20 % more, as clocks run apart. */
#define LISTEN_LEASE_NS (CALLBACK_LEASE_MS * UINT64_C(980000) - UINT64_C(20000000))

/* Absolute times; 0: never. */
static inline uint64_t deadline_in(uint64_t ms)
{
    return ms ? clock_mono_ns() + ms * 1000000u : 0;
}
static inline uint64_t deadline_first(uint64_t a, uint64_t b)
{
    return !a ? b : !b ? a : MIN(a, b);
}
static inline uint64_t ms_since(uint64_t time_ns)
{
    return (clock_mono_ns() - time_ns) / 1000000u;
}
static inline bool deadline_over(uint64_t deadline_ns)
{
    return deadline_ns && clock_mono_ns() >= deadline_ns;
}

/* announce.c: withdraws what client_announce has said. */
void announce_finish(struct client *c);

/* admission.c: takes the result of a dial. The lock is held. */
void admission_note(struct client *c, unsigned node, int result);
