/* SPDX-License-Identifier: Apache-2.0 */
/* core_impl.h - the private state of fs/core, and the calls between its files. */
#pragma once

#include "fs/core/core.h"
#include "fs/writeback/writeback.h"

/* A snapshot never changes, so what is read from it is cached under a lease that never expires. */
#define SNAPSHOT_PROMISE ((struct promise){.term = 1})

#define SPACE_MARGIN    MIB(64) /* twice what a mount buffers */
#define REFRESH_WAIT_NS UINT64_C(50000000)

/* The file data that this mount has written to one group (affinity.c). */
struct group_load {
    _Atomic uint64_t excess;     /* bytes beyond its share */
    _Atomic uint64_t drained_at; /* core_state.written_bytes when the share was last subtracted */
};

struct core_state {
    bool own_cache;
    session_end_fn *on_session_end;
    struct writeback *writeback;  /* or NULL; constant while threads run */
    struct volume_requests asked; /* atomic each */

    pthread_mutex_t session_lock; /* one thread at a time opens a session; before volume.lock */
    uint64_t ended;               /* session_lock: the last session that ended */

    GPtrArray *in_doubt; /* volume.lock; struct write_through: abandoned, but may be applied */
    unsigned n_in_doubt; /* atomic: those, even while a thread has taken them out to check them */
    struct saved_number *saved_session; /* volume.lock: that of the saved locks; or NULL */
    bool recovering;                    /* volume.lock */
    /* volume.lock: the last session whose end has cost a lock, a buffer or the log */
    uint64_t lossy_session;
    GQueue pending;              /* volume.lock; struct pending_write, oldest first */
    uint64_t resend_ns;          /* an older write is not resent */
    pthread_mutex_t refill_lock; /* one thread at a time takes inode numbers; before session_lock */
    struct ino_range inos; /* volume.lock: for new inodes, except those that write-back numbers */
    /* volume.lock: the directories made here, less those removed; in all, and by shard */
    uint64_t dirs, shard_dirs[SHARDS_MAX];
    _Atomic uint64_t written_bytes;           /* of file data */
    _Atomic unsigned unfilled;                /* files that affinity_shard has moved, less fills */
    _Atomic uint64_t dirs_since_fill;         /* calls of affinity_dir_shard */
    struct group_load groups[GROUPS_MAX + 1]; /* by client_group */

    struct disks *disks;    /* volume.lock: NULL until the first use, then constant */
    struct space space;     /* volume.lock */
    uint64_t space_ns;      /* volume.lock: when it was fetched */
    uint64_t freed_ns;      /* atomic: when this mount last deleted file data; 0: never */
    uint64_t space_wait_ns; /* how long after that a write waits for space */
    uint64_t delayed_ns;    /* atomic: of the last volume_freeing_delayed; 0: never */
    struct {
        uint64_t first_ns, last_ns;
    } elsewhere; /* the keeper's: the present series of volume_freeing_delayed_elsewhere */

    uint64_t space_margin;   /* atomic: with fewer bytes left, space is tight; 0: never */
    uint64_t room;           /* atomic: see volume_space_left */
    uint64_t refresh_due_ns; /* atomic; UINT64_MAX while `refresher` runs */
    bool has_refresher;      /* volume.lock: it has yet to be joined */
    pthread_t refresher;
    uint64_t refresh_wait_ns; /* how long the first write after a pause waits for it */
    uint64_t refresh_took_ns; /* volume.lock: the last one */
    pthread_cond_t refreshed;
};

/* --- session.c --- */
void session_save(struct volume *v);                      /* with volume.lock held */
struct writeback_caller session_caller(struct volume *v); /* the calling thread's settings */
/* For a lock that another thread may hold for as long as the cluster is unreachable. 0; -EINTR; or -ETIMEDOUT
 * for a thread with a timeout. */
NODISCARD int session_lock_patiently(pthread_mutex_t *lock);

/* --- outcome.c --- */
/* A write whose thread asks for the outcome if the session ends. The recovery waits from begin to end. */
struct pending_write {
    uint64_t session; /* it is sent under this one, or a later one */
    GList link;
};
void pending_write_begin(struct volume *v, struct pending_write *p);
void pending_write_end(struct volume *v, struct pending_write *p);
/* The result of a resent write whose compare has failed: 1 if the caller may try again, else -EIO. */
NODISCARD int resend_failed(const struct txn *t);

/* --- route.c --- */
NODISCARD int route_start(struct volume *v);
void route_restore(struct volume *v);
void route_log_eviction(struct volume *v); /* if the mount is evicted */
/* ROUTE_SEND: send it to the cluster, then call route_end with the client's result. Anything else is the result,
 * as the client would give it. pipelined: the thread may have other transactions in flight. */
#define ROUTE_SEND 1
NODISCARD int route_begin(struct volume *v, struct txn *t, bool pipelined);
void route_end(struct volume *v, const struct txn *t, int rc);
void route_settle(struct volume *v);
/* *ret 0: an ordinary number will do. ROUTE_NO_INOS: call route_refill_inos first. */
#define ROUTE_NO_INOS WRITEBACK_NO_INOS
NODISCARD int route_new_ino(struct volume *v, fs_ino parent, bool near, fs_ino *ret);
NODISCARD int route_refill_inos(struct volume *v); /* refill_lock is held */

/* --- ino.c --- */
/* Refills it with so many mount numbers, which are never given out again. Unchanged on failure. */
NODISCARD int volume_take_inos(struct volume *v, unsigned mounts, struct ino_range *inos);

/* --- write_through.c --- */
/* The inodes and directory entries that a transaction writes. Their cache entries are invalid from
 * begin to end. rc: the client's result. */
struct write_through {
    struct write_through_key *keys;
    unsigned n;
    struct arena arena;
    uint64_t session, seq; /* identify the request once it is in doubt */
};
void write_through_begin(struct volume *v, const struct txn *t, struct write_through *ret);
void write_through_end(struct volume *v, const struct txn *t, int rc, struct write_through *w);
void write_through_cancel(struct volume *v, struct write_through *w); /* nothing was written */
bool txn_writes_cached(const struct txn *t); /* any inode or directory entry */
void write_through_finish(struct volume *v);
