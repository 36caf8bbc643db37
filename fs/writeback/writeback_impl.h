/* SPDX-License-Identifier: Apache-2.0 */
/*
 * writeback_impl.h - the private state of fs/writeback, and the calls between its files.
 *
 * Two mutexes. `order` makes evaluating a change, appending it and updating the cache one step; its holder
 * may sleep for the kernel's caches, but never waits for the cluster. `lock` guards all state. It is also
 * taken by the threads that listen for recalls, so only the cache's lock is taken under it, and the client
 * is never called. Functions marked "locked" are called with `lock` held.
 * Errors are the codes of err.h.
 */
#pragma once

#include <pthread.h>
#include "cluster/base/clock.h"
#include "cluster/base/rng.h"
#include "cluster/base/progress.h"
#include "fs/writeback/writeback.h"

#define MILLISECONDS(n) ((n) * UINT64_C(1000000))

#define KEY_INODE_END   11 /* shard, tag, inode number */
#define WORKERS_AT_ONCE 64
/* No TAKE of a shard is wanted for so long after a failure that no single inode explains. */
#define NO_TAKE_NS MILLISECONDS(2000)

enum inode_use {
    USE_ROW = 1 << 0,
    USE_NAMES = 1 << 1,   /* the entries of this directory */
    USE_WRITTEN = 1 << 2, /* any of its keys */
    USE_CREATED = 1 << 3, /* its row is put */
    USE_SETS_XATTR = 1 << 4,
    USE_FAR = 1 << 5,  /* blocks that need not lie in its shard */
    USE_BULK = 1 << 6, /* such blocks beyond the first MiB */
};

struct named_inode {
    fs_ino ino; /* for blocks, the content id */
    unsigned uses;
};

/* What is known of a delegated inode beyond the cache. */
struct delegated_inode {
    fs_ino ino;
    bool created; /* by a logged change under this delegation, so no other mount has seen it */
    bool no_xattrs;
};

/* An inode for the next TAKE. */
struct wanted_inode {
    fs_ino ino;
    bool is_dir;
    bool ahead; /* no change needs it yet */
};

enum delegation_state {
    DELEGATION_NONE,
    DELEGATION_CLEAN,   /* serves reads; a TAKE must precede the next change */
    DELEGATION_DIRTY,   /* changes may be logged */
    DELEGATION_CLOSING, /* to be returned when its changes have landed */
};

/* The mount's delegation of one shard. */
struct write_delegation {
    uint16_t shard;
    enum delegation_state state;
    uint64_t session, epoch; /* epoch 0: the cluster has granted none */
    struct promise promise;  /* the lease under which it counts, */
    struct cache_ask since;  /* as known from this moment on */
    fs_ino first, end;       /* numbers for new inodes */
    GHashTable *inodes; /* struct delegated_inode: all that are listed, and some of the range */
    unsigned n_listed;
    uint64_t last_batch, used_ns; /* of its last change */

    bool busy;         /* a worker sends its TAKE, CLEAN or RETURN */
    uint64_t asked_ns; /* since when that has waited for the cluster; 0: it does not */
    GArray *wanted;    /* struct wanted_inode; NULL: no TAKE is wanted */
    uint64_t no_take_until_ns, no_ahead_until_ns;
    uint64_t ahead_hash; /* where take_ahead goes on in a large directory */
};

/* Tests change these before the first operation, so that they do not depend on time. */
struct writeback_tuning {
    uint64_t batch_ns;     /* a batch that nobody waits for is sent at this age */
    uint64_t log_age_ns;   /* no change is logged while the oldest is this old */
    uint64_t clean_ns;     /* without a change, a delegation is marked clean no sooner, */
    uint64_t return_ns;    /* and returned after so long */
    uint64_t take_ns;      /* the longest wait for delegations and leases */
    uint64_t burst_ns;     /* three changes within this time start write-back; 0: any change does */
    uint64_t contended_ns; /* a recalled inode is not taken for so long, at first */
    uint64_t held_up_ns;   /* the mount reports a request that has waited so long, and so often */
    bool takes_root, takes_nothing;
};

struct writeback {
    struct writeback_options o;
    struct writeback_tuning tuning;
    struct client_cancel stop; /* ends the workers' requests */

    pthread_mutex_t order, lock;
    pthread_cond_t changed; /* a batch, a worker's request or a direct write has ended */
    bool stopping;
    struct writeback_stats stats; /* the counters */

    struct {
        GQueue batches;                 /* struct log_batch, the oldest first */
        bool sending;                   /* the oldest is in flight */
        uint64_t last, landed, awaited; /* numbers of batches */
        uint64_t asked_ns; /* since when the oldest has waited for the cluster; 0: it does not */
        _Atomic bool lost;
        uint64_t resumptions;
        struct saved *saved; /* or NULL */
        struct saved_log *record;
        struct client_cancel give_up; /* the session of the batch in flight has ended */
        pthread_t sender;
        progress_counter progress; /* the sender's */
        pthread_cond_t wake;
    } log;

    struct write_delegation *delegations; /* by shard */
    size_t n_delegated_inodes;
    struct {
        pthread_t threads[WORKERS_AT_ONCE];
        unsigned n, idle;
        pthread_cond_t wake;
        uint64_t renewed_ns;                   /* when leases were last asked for */
        uint64_t round_trip_ns;                /* of a write, lately; 0: unknown */
        struct promise leases[GROUPS_MAX + 1]; /* the last one seen of each client_group */
    } workers;

    struct {
        pthread_t thread;
        bool started;
        bool rests; /* it sleeps until a request is sent */
        pthread_cond_t wake;
    } held_up;

    GQueue direct;          /* struct direct_write: in flight, or abandoned */
    uint64_t xattr_changes; /* that have taken effect, or may have */

    struct {
        GHashTable *contended;        /* ino -> struct contended_inode */
        uint64_t changed_ns[2];       /* the last two changes, the newer first */
        fs_ino last_dir, last_parent; /* that last needed a TAKE, and its parent */
        unsigned ahead_debt;          /* files taken ahead that no change has paid for, */
        uint64_t ahead_logged;        /* as of this value of stats.logged */
    } policy;

    struct {
        struct ino_range inos;
        fs_ino run_start;     /* the mount's ranges from this number on have no gap between them */
        unsigned shard, next; /* UINT_MAX: none is chosen */
        unsigned placed;      /* inodes in `shard` */
        struct rng rng;
    } placement;

    struct {
        uint64_t offset_ns; /* of the nodes' time from clock_boot_ns */
        uint64_t last_ns;   /* the latest that was given out or heard */
    } time;
};

/* --- writeback.c --- */
/* Locked. Waits for `changed`, until until_ns at most (0: no limit). 0 also if that time has come. */
NODISCARD int writeback_wait(struct writeback *wb, const struct writeback_caller *caller,
                             uint64_t until_ns);
void writeback_sleep(struct writeback *wb, pthread_cond_t *wake, uint64_t until_ns); /* locked */
uint64_t writeback_time(struct writeback *wb);                  /* locked: for the next change */
void writeback_learn_time(struct writeback *wb, uint64_t time); /* locked: from a reply */

/* --- footprint.c --- */
struct footprint footprint_of(const struct msg_txn *m, struct arena *a);

/* --- log.c --- */
NODISCARD int log_start(struct writeback *wb);
void log_stop(struct writeback *wb); /* when it is empty; `stopping` is set */
/* Gives up a batch whose session has ended: an unreachable group would never say so. */
void log_check_session(struct writeback *wb);
/* The rest is locked. */
bool log_has_space(const struct writeback *wb, uint64_t session);
/* Returns the number of the batch. */
uint64_t log_append(struct writeback *wb, const struct writeback_change *change);
/* The last batch that may change what a read finds; 0: none does. */
uint64_t log_last_batch_of(const struct writeback *wb, const struct msg_txn *read);
void log_hurry(struct writeback *wb, uint64_t batch);
/* Until this batch has landed, or is lost. */
NODISCARD int log_await(struct writeback *wb, const struct writeback_caller *caller,
                        uint64_t batch);
/* Until all that was logged has landed. 0; 1: it is lost, or was lost before; or an error. */
NODISCARD int log_drain(struct writeback *wb, const struct writeback_caller *caller);
void log_get_stats(const struct writeback *wb, struct writeback_stats *s);
/* Sets those that the oldest batch names. The log is not empty. */
void log_mark_oldest_shards(const struct writeback *wb, bool shards[SHARDS_MAX]);

/* --- delegation_table.c: all locked, except for delegation_on_recall --- */
static inline struct write_delegation *delegation_of(struct writeback *wb, fs_ino ino)
{
    return &wb->delegations[ino_shard(ino)];
}
static inline bool delegation_is_open(const struct write_delegation *d)
{
    return d->state == DELEGATION_CLEAN || d->state == DELEGATION_DIRTY;
}
bool delegation_covers(const struct write_delegation *d, fs_ino ino); /* if it is open */
bool delegation_has_lease(struct writeback *wb, const struct write_delegation *d);
struct delegated_inode *delegation_find_inode(const struct write_delegation *d,
                                              fs_ino ino); /* or NULL */
struct delegated_inode *delegation_add_inode(struct writeback *wb, struct write_delegation *d,
                                             fs_ino ino); /* or finds it */
/* Asks for a TAKE under this session, with this inode; ino 0: only to log under the delegation. */
void delegation_want(struct writeback *wb, struct write_delegation *d, uint64_t session,
                     struct wanted_inode what);
bool delegation_is_pending(
    const struct write_delegation *d); /* a TAKE or RETURN is due or in flight */
void delegation_stop(struct writeback *wb, struct write_delegation *d);
void delegation_stop_all(struct writeback *wb);
void delegation_reset(struct writeback *wb,
                      struct write_delegation *d); /* the cluster no longer has it */
void delegation_note_xattrs(struct writeback *wb, const struct footprint *f); /* that it sets */
change_fn delegation_on_recall; /* for CHANGE_RECALL; ctx is the writeback */

/* --- worker.c --- */
NODISCARD int workers_add(struct writeback *wb); /* locked */
void workers_wake(struct writeback *wb);         /* locked */
void workers_finish(struct writeback *wb);       /* `stopping` is set */
/* Locked, and unlocks meanwhile. Runs d's TAKE, CLEAN or RETURN; returns the client's result. */
NODISCARD int worker_request(struct writeback *wb, struct write_delegation *d, struct txn *t);
/* Both locked. How long a write took; and so, how long after its last change a delegation is marked clean. */
void workers_note_round_trip(struct writeback *wb, uint64_t ns);
uint64_t workers_clean_delay_ns(const struct writeback *wb);

/* --- held_up.c --- */
NODISCARD int held_up_start(struct writeback *wb);
void held_up_stop(struct writeback *wb);  /* `stopping` is set, and `stop` has fired */
void held_up_watch(struct writeback *wb); /* locked: an asked_ns was set */

/* --- take.c --- */
/* Locked, and unlocks meanwhile. Sends the TAKE that d wants. */
void take_run(struct writeback *wb, struct write_delegation *d);

/* --- route.c --- */
/* Gets dirty delegations with a lease for all inodes of f, if the policy allows. 0; 1: it does not, or they
 * did not come by until_ns, and *ret_reason says so; or an error. */
NODISCARD int route_acquire(struct writeback *wb, const struct writeback_caller *caller,
                            const struct footprint *f, uint64_t until_ns,
                            enum direct_reason *ret_reason);

/* --- direct.c --- */
/* Locked. Whether a direct write that names one of these inodes may still be applied. */
bool direct_conflicts(const struct writeback *wb, const struct footprint *f);
/* Stops logging on f's inodes until writeback_sent, and waits for the log. */
NODISCARD int direct_begin(struct writeback *wb, const struct writeback_caller *caller,
                           const struct txn *t, const struct footprint *f,
                           enum direct_reason reason);
void direct_finish(struct writeback *wb);

/* --- cache_source.c --- */
/* A key or range that an evaluation has asked for in vain. */
struct missing {
    struct bytes key, hi; /* key empty: there is none */
};
/* Evaluates from the cache. `order` is held, and t's inodes are delegated. */
NODISCARD bool cache_source_evaluate(struct writeback *wb, struct txn *t, uint64_t time,
                                     struct evaluation *ret, struct missing *ret_missing);
/* After a change was logged and the cache updated, still under `order`: caches what that has left out. */
void cache_source_complete(struct writeback *wb, const struct writeback_change *c);
/* Reads it from the cluster. 0: it should be known now; 1: it cannot be cached; or an error. */
NODISCARD int cache_source_fetch(struct writeback *wb, const struct writeback_caller *caller,
                                 struct missing what);
/* Runs a read after the logged changes of its keys. */
NODISCARD int cache_source_read(struct writeback *wb, const struct writeback_caller *caller,
                                struct txn *t);

/* --- policy.c --- */
void policy_init(struct writeback *wb);
void policy_finish(struct writeback *wb);
void policy_note_change(struct writeback *wb);                 /* locked */
void policy_note_contention(struct writeback *wb, fs_ino ino); /* locked */
bool policy_is_contended(struct writeback *wb, fs_ino ino);    /* locked */
/* Whether f's inodes should be taken. 0, and *ret_dir is a directory that it changes, or that of its file,
 * or 0; 1, and *ret_reason says why not; or an error. May read directories. */
NODISCARD int policy_check(struct writeback *wb, const struct writeback_caller *caller,
                           const struct footprint *f, fs_ino *ret_dir,
                           enum direct_reason *ret_reason);

/* --- take_ahead.c --- */
/* Locked. After the wants of a change in dir: adds the inodes that the next changes are likely to need. */
void take_ahead(struct writeback *wb, uint64_t session, const struct footprint *f, fs_ino dir);

/* --- placement.c --- */
void placement_init(struct writeback *wb);
/* Locked. Whether d's range ends before the mount's, with only this mount's numbers in between. No inode of d's shard
 * has one of them. */
bool placement_can_extend(const struct writeback *wb, const struct write_delegation *d);
