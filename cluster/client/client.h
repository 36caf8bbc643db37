/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client.h - the only door of fs/ and mr/ into the cluster: a blocking client for many threads.
 *
 * A client is one mount's (or one daemon's) identity: a session with the cluster, a pool of
 * connections to the nodes, and what it knows of shards and leaders. A thread runs a transaction
 * top to bottom: takes an idle connection, sends, waits in poll for the answer; no other thread is
 * involved, for a hand-over costs more than the work. Only when more requests are under way than
 * there are connections do they share them: then one thread's read or write may serve others, too.
 * A thread may have several under way at once with txn_start/txn_wait.
 *
 * Retries: an unanswered or refused request (NOT_LEADER, WRONG_GROUP, BUSY, lost connection, no
 * answer) is sent again under the same (client, seq), to another node if need be, with back-off,
 * until it is answered, its deadline passes or it is cancelled. So a transaction that returned 0 or
 * -ERR_FAILED was executed exactly once; after -ERR_TIMEOUT or -ERR_CANCELED it may still be
 * executed, once, and its seq stays outstanding until the client hears an answer in the background.
 * -ERR_FORMAT: this program is too old for the cluster (base/level.h), until it is upgraded.
 * After other errors it may have been executed, once, if an attempt before the one that was refused
 * got no answer (say, a leader died and the next one has no space).
 *
 * Reads (transactions without writes) are linearizable wherever they are served. They are asked of
 * the leader, or with `read-from any` of the node that answers fastest, and of the leader if that
 * one does not. Reads of much data go to the node `near`, if one is named and has a replica.
 *
 * Sessions: opened at the first write, kept alive by one background thread, closed by
 * client_destroy. When the cluster says NO_SESSION the session is lost: `on_session_lost` is called
 * once (on some client thread), every later write fails with -ERR_NO_SESSION until
 * client_new_session.
 *
 * Threads: everything here may be called from any thread, except that one txn belongs to one thread
 * at a time, and who starts one waits for it. Of a client's writes whose lowest shard is the same
 * at most SESSION_WINDOW are under way; a thread that needs a place waits for one, after taking the
 * answers of those it has started itself. So threads never wait for each other here, unless one
 * that has started a txn blocks on something that a thread inside txn_run holds: do not. Writes to
 * a group that is out of reach hold up none to others. The client's own thread blocks all signals.
 * Errors: negative codes of err.h.
 */
#pragma once

#include "cluster/base/buf.h"
#include "cluster/base/msg.h"

struct client;
struct receipt;

/*
 * Promises: a client with a listener may keep what it read. A group promises to tell it before that
 * changes, and the client may count on that for as long as it has the group's lease. For each group
 * that it asked for a promise a thread of the client listens to the leader. Nothing is promised
 * before its first lease has come, or by an answer to a request that had to be sent again.
 *
 * An answer may be older than what the listener was told while it was under way: see fs/cache/cache.h for
 * what may be kept.
 */
struct promise {
    uint32_t gid;
    uint64_t term; /* names the leadership; 0: nothing is promised */
};

/* Called for a group on the thread that listens to it, in the order in which things happen. The
 * next lease comes only after they have returned, so they must not wait for the cluster. */
struct client_listener {
    void (*forget)(void *ctx, uint32_t gid);     /* all that the group promised */
    void (*recall)(void *ctx, struct bytes key); /* a key; a unit (11 bytes); a shard (2) */
    void (*lease)(void *ctx, struct promise p, uint64_t until_ns); /* by clock_boot_ns */
    void *ctx;
};

struct client_options {
    const char *conf; /* raftfs.conf(5): cluster, ca, cert, key, peer, read-from */
    const char *name; /* shown in the session list, e.g. "raftfs host:/mnt/kv" */
    void (*on_session_lost)(void *ctx);
    void *ctx;
    /* For a mount: which writes an eviction forbids (eviction.h). NULL: the client ignores evictions. */
    bool (*is_change)(const struct msg_txn *m);
    uint32_t near;                          /* a node on the same machine; 0: none */
    const struct client_listener *listener; /* it outlives the client; NULL: keeps nothing */
    bool reads_locally; /* looks for nodes on this machine, for txn.bulk; unless read-from is set */
    bool monitors;      /* the nodes do not count its requests as load; it ignores read-from */
    bool
        polls; /* for small answers, before it sleeps (base/net/busy_poll.h): somebody waits for each */
};

/* Reads the conf; does not connect yet. -ERR_CONFIG and others with text. */
NODISCARD int client_create(const struct client_options *o, struct client **ret,
                            struct errmsg *msg);
/* Ends the session if it can within a second. No thread may be inside. */
void client_destroy(struct client *c);
/* Tries to reach a leader within timeout_ms: 0, or -ERR_UNREACHABLE with the reason per node in
 * msg. What waiting does not cure and all nodes say (-ERR_TLS, -ERR_WRONG_CLUSTER, -ERR_FORMAT) is
 * answered at once. For mains that want to say what is wrong before they go to the background. */
NODISCARD int client_probe(struct client *c, unsigned timeout_ms, struct errmsg *msg);
/* The same, but also content with a leader that serves nothing yet, because it waits below LEVEL_OLDEST. */
NODISCARD int client_find_leader(struct client *c, unsigned timeout_ms, struct errmsg *msg);

/* Its certificate is a read-only one. Then no node gives it a session or promises it anything: every
 * write fails, and a listener hears nothing. */
bool client_reads_only(const struct client *c);
/* For a mount with such a certificate, after each client_probe and at least every few seconds: tells the
 * leader that it is there, for the session list, until client_destroy. Errors are ignored. One thread at a
 * time. */
void client_announce(struct client *c);
const char *client_name(const struct client *c);
/* Its certificates (base/net/tls.h), as the files have them now; borrowed. NULL: it uses no TLS. */
struct tls_ctx *client_tls(struct client *c);
/* Its certificate is a guest's (base/net.h): nodes answer nothing but FILES and client_learn_nodes.
 * What it may use; the directory is borrowed. */
struct guest_rights;
bool client_guest(const struct client *c, struct guest_rights *ret);

uint64_t client_session(struct client *c); /* 0: none open */
/* The same. But if the machine slept, or the process stood still, for so long that the session may
 * have ended, the cluster is asked first, for 10 s at most: the next write would find out too late.
 */
uint64_t client_awake_session(struct client *c);
/* Opens one (again); -ERR_TIMEOUT after 10 s. */
NODISCARD int client_new_session(struct client *c);
/* Whether a write that was given up can change nothing any more: its answer came, or there is
 * another session. Its name is in txn.m. */
bool client_settled(struct client *c, uint64_t session, uint64_t seq);
uint16_t client_shards(struct client *c); /* of the cluster; known after client_probe */
/* Live sessions as (id in value, name in name), linearizable; array and names live in `a`.
 * -ERR_TIMEOUT after 10 s. */
NODISCARD int client_sessions(struct client *c, struct arena *a, struct counter **ret,
                              size_t *ret_n);

/*
 * Cancellation: a thread that may be interrupted passes its own client_cancel; another thread's
 * client_cancel_fire makes the waiting call return -ERR_CANCELED. Reset before each use.
 */
struct client_cancel {
    int fd;          /* eventfd, readable from fire to reset: for a thread that polls */
    uint32_t fired;  /* atomic; the same */
    uint32_t events; /* atomic; steps at each event: for a thread that sleeps on it */
};
NODISCARD int client_cancel_init(struct client_cancel *x);
void client_cancel_finish(struct client_cancel *x);
void client_cancel_fire(struct client_cancel *x);
void client_cancel_reset(struct client_cancel *x);

/* A read may ask for the turn of its first key (cluster/node/write/turn.h). */
struct txn_turn {
    uint64_t session; /* that will write the key; 0: it does not ask */
    uint64_t number;  /* unique within the session */
    bool paced;
};
/* Gives up a turn that no write has ended, also if its read was interrupted. It waits for half a second
 * at most, and ignores errors: the turn expires anyway. */
void client_end_turn(struct client *c, struct bytes key, struct txn_turn turn);

/*
 * A transaction: build, run, read the answer. Keys are copied into the txn; values are borrowed
 * until the run has ended. Zero is a valid empty txn: `struct txn t = {0};`.
 */
struct txn {
    uint64_t session; /* run its writes only under this one, else -ERR_NO_SESSION; 0: whichever is
                         open */
    uint64_t snapshot; /* reads the keys as they were in this snapshot (see below); 0: as they are */
    struct arena arena;
    struct msg_txn m; /* arrays grow in the arena */
    uint32_t cap_compares, cap_reads, cap_writes;
    struct msg_txn_reply reply; /* valid after 0 or -ERR_FAILED; points into reply_buf and arena */
    struct buf *reply_buf;
    /* After -ERR_NO_SESSION or -ERR_NO_SPACE: it surely was not executed, so it may run again. */
    bool undone;
    bool near;                /* the reply came from client_options.near */
    bool keep;                /* for a read: asks for a promise; a write always does */
    bool speculative;         /* for a read: -ERR_BUSY in place of recalling a delegation */
    bool leased;              /* for a read: it may rely on the lease, to save a round trip */
    struct txn_turn turn;     /* for a read */
    bool bulk;                /* for a read: a local follower may serve it; cleared if that fails */
    unsigned start_ms;        /* txn_start leaves the sending to txn_wait after so long; 0: 3 s */
    struct promise promise;   /* of all units that were read, and of all rows that were put */
    struct receipt *receipt;  /* for a write (receipt.h); or NULL */
    uint64_t batch;           /* for a write: its number among batch_receipts; or 0 */
    struct client_call *call; /* between start and wait */
    struct txn_parts *parts;  /* in its place, for a snapshot's read of several shards */
};
void txn_reset(struct txn *t); /* empty again; keeps memory */
void txn_finish(struct txn *t);
static inline UNUSED void txn_finish_p(struct txn *t)
{
    txn_finish(t);
}

/* Each returns the item's index: of compares for reply.failed, of reads for reply.reads[i]. */
unsigned txn_absent(struct txn *t, struct bytes key);
unsigned txn_exists(struct txn *t, struct bytes key);
unsigned txn_version(struct txn *t, struct bytes key, uint64_t version);
unsigned txn_bytes_at(struct txn *t, struct bytes key, uint64_t off, struct bytes value);
unsigned txn_empty_range(struct txn *t, struct bytes lo, struct bytes hi);
unsigned txn_get(struct txn *t, struct bytes key);
unsigned txn_get_part(struct txn *t, struct bytes key, uint64_t off, uint64_t len);
unsigned txn_scan(struct txn *t, struct bytes lo, struct bytes hi, uint64_t limit, bool keys_only);
/* Keys alone, not even their versions. The cost goes by the number of keys, not by the size of
 * their values. */
unsigned txn_keys(struct txn *t, struct bytes lo, struct bytes hi, uint64_t limit);
void txn_put(struct txn *t, struct bytes key, struct bytes value);
void txn_delete(struct txn *t, struct bytes key);
unsigned txn_delete_range(struct txn *t, struct bytes lo, struct bytes hi, uint64_t limit);
void txn_write(struct txn *t, struct bytes key, uint64_t off, struct bytes value);
void txn_truncate(struct txn *t, struct bytes key, uint64_t len);
void txn_add64(struct txn *t, struct bytes key, uint64_t off, int64_t delta);
void txn_max64(struct txn *t, struct bytes key, uint64_t off, uint64_t value);
void txn_time64(struct txn *t, struct bytes key, uint64_t off);

/*
 * Snapshots. A transaction with `snapshot` set has no writes. Its compares, gets
 * and scans may be in any shards; each shard costs one request. It needs no session, never waits for
 * a lock or a delegation, and gets no promise. -ERR_NOT_FOUND: there is no such snapshot (any more).
 * The `version` of a scan's result is the shard's write counter at the snapshot. txn_reset clears
 * `snapshot`, and a run may advance the `lo` of a scan over keys that are not in the snapshot.
 * -ERR_TOO_BIG also for a txn_empty_range that would have to pass over thousands of such keys.
 */
/* The keys that had a value in the older snapshot `since`, and were written or deleted between that
 * and this one; no values. Keys that were absent in `since` are not listed. Paged like a scan. */
unsigned txn_changed(struct txn *t, struct bytes lo, struct bytes hi, uint64_t since,
                     uint64_t limit);
/* As txn_scan, but the values of versions up to `version` are left out: for incremental backups. */
unsigned txn_scan_since(struct txn *t, struct bytes lo, struct bytes hi, uint64_t version,
                        uint64_t limit);
/* Finds the keys that share a value (KV_SCAN_BODIES). Paged like a scan. */
unsigned txn_scan_bodies(struct txn *t, struct bytes lo, struct bytes hi, uint64_t limit);
/* For implementations of txn_wait: advances each scan that has found nothing yet and names where to
 * continue. True: there was one, so the transaction must run again. */
bool txn_resume_scans(struct txn *t);

/*
 * Clones. Makes [lo, hi) a copy of another range of the same shard, as that is in
 * `snapshot` (0: now). Large values are shared, not copied. lo and hi have their first source.n
 * bytes in common; the source range has `source` in place of these. Keys that the source lacks are
 * deleted. The copies get the transaction's version.
 *
 * It is the only write of its transaction, whose compares and reads are of the same shard; t->snapshot
 * stays 0. -ERR_FAILED with reply.failed == m.n_compares: there is no such snapshot.
 */
void txn_clone(struct txn *t, struct bytes lo, struct bytes hi, struct bytes source,
               uint64_t snapshot);
/* One transaction does a bounded part of the range, and at least one key. */
struct txn_cloned {
    struct bytes next; /* the `lo` of the next transaction; empty: all is done. Points into the reply */
    uint64_t keys;     /* that the part has now */
    uint64_t old_keys; /* that it had before */
};
/* After a run that returned 0. -ERR_INVALID: the reply is not that of a clone. */
NODISCARD int txn_cloned(const struct txn *t, struct txn_cloned *ret);

/*
 * Write delegations; base/proto/delegation.h has the rules. Only with a listener, whose
 * `recall` gets the recalls. Set txn.session. Once a session has sent a TAKE, the client names it in
 * all reads, and keeps places in its window free for batches, TAKE, CLEAN and RETURN. These four
 * never fail with -ERR_NO_SPACE: they wait. So does any request that meets another's delegation.
 */
struct delegation_claim;
unsigned txn_delegated(struct txn *t, uint16_t shard, uint64_t epoch);
void txn_take(struct txn *t, uint16_t shard, const struct delegation_claim *claim); /* copied */
void txn_clean(struct txn *t, uint16_t shard, uint64_t epoch);
void txn_return(struct txn *t, uint16_t shard, uint64_t epoch);
/* Listens to the shard's group, and renews its lease for the next 5 s, as a request for a promise
 * would. Does not wait. */
void client_keep_lease(struct client *c, uint16_t shard);
/* The holder has dated a change itself: the client's next write gets a later time. */
void client_note_time(struct client *c, uint64_t time);
/* Sends HELD_UP to the leader of m->shard's group. It needs no place in the window, so no
 * write delays it. -ERR_TIMEOUT, -ERR_CANCELED, or the leader's refusal. */
NODISCARD int client_report_held_up(struct client *c, const struct msg_held_up *m,
                                    unsigned deadline_ms, struct client_cancel *cancel);

/* deadline_ms 0: no deadline. cancel may be NULL. 0, -ERR_FAILED (reply.failed tells which), or an
 * error without a reply. */
NODISCARD int txn_run(struct client *c, struct txn *t, unsigned deadline_ms,
                      struct client_cancel *cancel);
/* The same in two halves, for several at once; every started txn must be waited for, by the same
 * thread. The first half does not wait for the session or the window: a write that cannot go out at
 * once does so in the second. */
NODISCARD int txn_start(struct client *c, struct txn *t);
NODISCARD int txn_wait(struct client *c, struct txn *t, unsigned deadline_ms,
                       struct client_cancel *cancel);

/* Waits until the version of key differs from `version`: its new value is reply read 0 of `t`. At
 * the end of timeout_ms (half a second later if the node does not say so) -ERR_TIMEOUT. Survives
 * fail-over by asking again. */
NODISCARD int client_wait_key(struct client *c, struct txn *t, struct bytes key, uint64_t version,
                              unsigned timeout_ms, struct client_cancel *cancel);

/* One request to one node by id (mr's FETCH, NODE_STATUS), one answer; no retry, but for an idle
 * connection that turns out closed. The body of the answer is in *ret (unref it); it has at least
 * the two bytes of a status. The time-out starts again whenever a part of the request or the answer
 * gets through. -ERR_UNREACHABLE, -ERR_TIMEOUT, ... */
NODISCARD int client_ask_node(struct client *c, uint32_t node, unsigned type, struct bytes body,
                              unsigned timeout_ms, unsigned *ret_type, struct buf **ret);
/* The same, and msg says why it failed. */
NODISCARD int client_ask_node_msg(struct client *c, uint32_t node, unsigned type, struct bytes body,
                                  unsigned timeout_ms, unsigned *ret_type, struct buf **ret,
                                  struct errmsg *msg);
/*
 * One request to one node that may change something and has no name, so it is never sent again: after
 * an error it was carried out once, or not at all. `sent` tells that it may have been.
 */
struct client_once {
    uint32_t node;
    unsigned type;
    struct bytes body;
    struct bytes tail;            /* the rest of the body, if that is in two pieces */
    bool waits;                   /* its answer may take hours, and is small */
    bool small;                   /* .. is less than 64 KiB, and so is the request */
    /* It may be queued behind the large requests of other threads to that node. While those move, it
     * dials again, and its time-out is postponed by up to a minute. */
    bool queues;
    unsigned timeout_ms;          /* 0: none, not even for a node that hangs */
    struct client_cancel *cancel; /* may be NULL */
    bool sent;                    /* result, also after an error */
};
/* As client_ask_node_msg else. */
NODISCARD int client_ask_once(struct client *c, struct client_once *o, unsigned *ret_type,
                              struct buf **ret, struct errmsg *msg);
/* The nodes of the conf, in its order, then members that were added since and heard of. */
unsigned client_nodes(struct client *c, uint32_t *ret_ids, unsigned max);
/* Asks this node for the members and their addresses. Other requests do so by themselves when they look for
 * a leader; client_ask_once does not. */
NODISCARD int client_learn_nodes(struct client *c, uint32_t node, struct client_cancel *cancel);
const char *client_node_address(struct client *c, uint32_t node);
uint64_t client_cluster(struct client *c);
/* The cluster's feature level (base/level.h), as last heard from a node; at least LEVEL_OLDEST. It
 * never goes down. What an answer shows was written at this level, or one below that has just
 * ended. */
unsigned client_level(const struct client *c);
/* Nodes have named a level below LEVEL_OLDEST, and not that of a new cluster. A guest hears of a rise only when it
 * connects again. */
bool client_meets_old_stores(const struct client *c);
/* Which of the groups has a shard, as far as is known: 0 to GROUPS_MAX, this client's own count and
 * not the gid. For telling what waits for the same group; asks nobody. */
unsigned client_group(struct client *c, uint16_t shard);
/* The nodes that have replicas of a shard, as a node says, some seconds ago perhaps: to place work
 * near its data, nothing else. Within a quarter of a second, or an error. */
NODISCARD int client_shard_nodes(struct client *c, uint16_t shard, uint32_t ret_ids[VOTERS_MAX],
                                 unsigned *ret_n);

/* Counters since creation (for /.raftfs/metrics). */
struct client_stats {
    uint64_t txns, retries, reconnects, bytes_out, bytes_in;
};
void client_get_stats(struct client *c, struct client_stats *ret);
