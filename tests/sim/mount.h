/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mount.h - a simulated mount: the rules of fs/writeback and fs/cache, as simply as possible, against
 * the real nodes. An inode is one key (mount_history.h). Transactions are evaluated and batched by the
 * product's own code. A mount's threads are state machines that run whenever its caller does.
 *
 *   mount.c           life; leases, recalls and the cache
 *   mount_log.c       delegations, the log and its batches
 *   mount_thread.c    the programs: reads, writes and fsync
 *   mounts.c          the mounts of a run, their inodes and their faults
 *   check_mounts.c    invariants, bounds on waiting, and the final checks
 */
#pragma once

#include "cluster/base/proto/delegation.h"
#include "tests/sim/caller.h"
#include "tests/sim/mount_history.h"

#define MOUNT_THREADS 3
#define MOUNT_SLOTS   4 /* so many mounts run at a time */
#define FIRST_INODES  6 /* that every mount knows from the start */
#define INODE_TAG     'I'

#define INODE_BIT(inode) (UINT32_C(1) << (inode))

enum mount_mode {
    MOUNT_WRITEBACK,
    MOUNT_DEFAULT, /* it caches, and all its writes are direct */
    MOUNT_READER,  /* it has no session, and reads at any node */
};

struct cached_inode {
    GBytes *value; /* NULL: not cached; empty: it does not exist */
    struct promise promise;
    uint64_t changes;    /* counts invalidations: a read that overlaps one is not cached */
    unsigned direct;     /* direct writes that name it and have no result yet */
    uint64_t last_batch; /* that writes it */
    uint64_t cool_until; /* it is not taken before */
};

/* Of one group. */
struct lease {
    bool needed;
    struct call *listen;
    uint64_t term, done, until;
};

/* A delegation as its holder knows it. All zero: there is none. */
struct hold {
    uint64_t epoch;
    uint32_t inodes;
    uint64_t first_id; /* of its range, which ends with the mount's numbers */
    struct promise promise;
    bool dirty, closing;
    uint64_t last_batch; /* that RETURN waits for */
    struct call *call;   /* the one TAKE, CLEAN or RETURN in flight */
    uint32_t taking;     /* the inodes that this TAKE claims */
    struct call *held_up;
    bool overtaken; /* a group was forgotten while it was in flight */
};

enum thread_step {
    STEP_PAUSE,
    STEP_TAKE,
    STEP_READ,
    STEP_WRITE,
    STEP_DIRECT,
    STEP_FSYNC,
    STEP_END
};

struct mount_thread {
    enum thread_step step;
    uint64_t resume_at;
    unsigned last_ops;                  /* left, once the faults are over */
    const struct mount_thread *follows; /* until its next rest, it uses this one's inodes */
    unsigned home[2];                   /* the inodes that it mostly uses */

    /* A write first takes and reads each of its inodes, and then compares what it read. */
    bool writes, may_log;
    bool took; /* it waits for the answer to a TAKE, and will not send another */
    unsigned inodes[OP_INODES], n_inodes, at;
    GBytes *values[OP_INODES];
    struct mount_op *op;
    struct call *call;
    uint64_t batch;   /* that it waits for */
    uint64_t changes; /* of the inode that it reads, when the read began */
    uint32_t blocked; /* inodes that count it as a direct write */
    uint64_t since;   /* the present step began */
};

struct sim_mount {
    struct caller caller;
    struct sim_mounts *all;
    unsigned number; /* its index in all->mounts; ids of its new inodes begin with number + 1 */
    unsigned slot;
    enum mount_mode mode;
    uint64_t session; /* to which leases, holds and the log belong */

    /* Drawn. Shares are per million operations. */
    uint64_t lease_time, cool_time, clean_after, batch_delay, think;
    unsigned batch_ops, direct_share, fsync_share;

    struct cached_inode cache[MOUNT_INODES];
    struct lease leases[SIM_GROUPS];
    uint64_t used_at;
    uint32_t known; /* inodes that it has heard of */

    struct hold holds[MOUNT_SHARDS];
    GQueue log;                  /* struct logged_batch, oldest first */
    uint64_t last_batch, landed; /* numbers: the newest; all up to this one are answered */
    uint64_t sent;               /* the newest that was sent */
    uint64_t active_at;          /* it last logged or took something */
    uint64_t reported_at;        /* it last sent HELD_UP */
    uint32_t counter;            /* of its next new inode */

    struct mount_thread threads[MOUNT_THREADS];
    unsigned n_threads;

    uint64_t stuck_until; /* a fault: it sends no batch, while all else works */
    bool unmounts;        /* its threads begin nothing more */
    struct call *close;
    struct mount_fate fate;
};

struct sim_inode {
    unsigned shard; /* an index of MOUNT_SHARDS */
    uint64_t id;
};

struct seen_delegation {
    unsigned shard;
    uint64_t session, epoch;
    bool dirty;
    uint64_t first, end;
    uint32_t inodes;
};

/* Of one group, as the replica that has applied the most has them. */
struct seen_delegations {
    uint64_t applied;
    unsigned n;
    struct seen_delegation all[32];
};

struct sim_mounts {
    struct sim *sim;
    struct rng rng;
    GPtrArray *mounts; /* all that ever ran */
    struct sim_mount *slots[MOUNT_SLOTS];
    struct caller admin; /* it evicts sessions */
    GArray *evicted;     /* uint64_t: sessions that it has, or will have */
    GArray *fenced;      /* uint64_t: those of them for which it was told that there is a record */
    GArray *closed;      /* uint64_t: sessions that ended with an unmount */
    GArray *reported;    /* uint64_t: sessions of which some group has recorded a loss */
    struct seen_delegations seen[SIM_GROUPS];
    struct mount_history history;

    struct sim_inode inodes[MOUNT_INODES];
    unsigned n_inodes;
    unsigned sharing; /* per million: an operation leaves its mount's own inodes */
    uint32_t wanted;  /* the mounts of other slots than `wanted_of` mostly use these */
    unsigned wanted_of;

    unsigned faults_pending; /* events that are still to come */
    /* At most one mount of a run stays in trouble for as long as another needs it. */
    struct sim_mount *victim;
    bool victim_may_block; /* it may have a dirty delegation */
    bool victim_released;
    uint64_t trouble_until; /* any other trouble, of the cluster or a mount, as far as is known */
};

static inline bool mount_has_bug(const struct sim_mount *m, enum mount_bug bug)
{
    return m->caller.sim->options.bug == bug;
}

static inline uint64_t mount_new_id(const struct sim_mount *m, uint32_t counter)
{
    return (uint64_t)(m->number + 1) << 32 | counter;
}

/* --- mount.c --- */

struct sim_mount *mount_create(struct sim_mounts *all, unsigned slot, enum mount_mode mode);
void mount_destroy(struct sim_mount *m);
void mount_use(struct sim_mount *m, unsigned inode); /* it wants a lease of that inode's group */
bool mount_has_lease(const struct sim_mount *m, struct promise p);
bool mount_is_sure(const struct sim_mount *m, unsigned inode); /* the cache may answer */
void mount_cache(struct sim_mount *m, unsigned inode, struct bytes value, struct promise p);
void mount_invalidate(struct sim_mount *m, unsigned inode);
void mount_invalidate_shard(struct sim_mount *m, unsigned shard);

/* --- mount_log.c --- */

void mount_log_run(struct sim_mount *m);
/* Takes the inode if it is missing and may be taken. False: wait, a request is in flight. */
bool mount_take(struct sim_mount *m, unsigned inode);
bool mount_holds(const struct sim_mount *m, unsigned inode); /* it may log changes of it now */
void mount_close_hold(struct sim_mount *m, unsigned shard);
bool mount_log_is_full(const struct sim_mount *m);
bool mount_refuses_changes(const struct sim_mount *m);
/* Evaluates the transaction of `op`, which names `inodes`; of those, `created` are new. Logs it if
 * its compares hold. False: it must go to the cluster. *ret lives in `a`. */
bool mount_log(struct sim_mount *m, const struct msg_txn *t, uint32_t inodes, uint32_t created,
               struct arena *a, struct msg_txn_reply *ret);
void mount_log_session_ended(struct sim_mount *m);
void mount_log_finish(struct sim_mount *m);

/* --- mount_thread.c --- */

void mount_thread_init(struct sim_mount *m, struct mount_thread *t);
void mount_thread_finish(struct mount_thread *t);
void mount_thread_run(struct sim_mount *m, struct mount_thread *t);

/* --- mounts.c --- */

struct bytes mounts_key(const struct sim_mounts *all, unsigned inode, struct arena *a);
unsigned mounts_inode_of(const struct sim_mounts *all, struct bytes key); /* MOUNT_INODES: none */
unsigned mounts_draw_inode(struct sim_mounts *all, uint32_t set);         /* which is not empty */

/* --- check_mounts.c --- */

void check_mounts_holds(const struct sim_mount *m); /* after each of its runs */
void check_mounts_logged(const struct sim_mount *m, unsigned inode);
void check_mounts_session_ended(const struct sim_mount *m);
void check_mounts_waits(struct sim_mounts *all); /* every 100 ms */
bool check_mounts_no_delegations(const struct sim_mounts *all);
