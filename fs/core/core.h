/* SPDX-License-Identifier: Apache-2.0 */
/*
 * core.h - what every operation on a volume needs: the session, transactions that keep the cache
 * coherent, inode rows and inode numbers.
 *
 * Threads: any thread runs an operation from top to bottom. volume.lock is a leaf lock that all
 * layers share for their small tables and counters: nothing blocks and no other lock is taken under
 * it.
 *
 * Errors: 0 or a negative errno. Functions that run a transaction also return 1 if a compare failed;
 * the caller then reads again and retries.
 */
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include "cluster/client/scanner.h"
#include "fs/cache/cache.h"
#include "fs/core/turn.h"
#include "fs/schema/schema.h"

#define TXNS_IN_FLIGHT 8
#define FS_CAPABILITY  "security.capability"

/* Groups of the cluster, by client_group. */
struct group_set {
    uint64_t bits[GROUPS_MAX / 64 + 1];
};
static inline void group_set_add(struct group_set *s, unsigned group)
{
    s->bits[group / 64] |= UINT64_C(1) << group % 64;
}
static inline bool group_set_has(const struct group_set *s, unsigned group)
{
    return s->bits[group / 64] >> group % 64 & 1;
}

/* The cluster's space in bytes, counting one copy of everything. */
struct space {
    uint64_t used;
    uint64_t available; /* what fits until the first disk is full, if it spreads over all shards */
    uint64_t left;      /* what fits wherever it lands: the room on the fullest disk */
};

/* Unlinked inodes that this mount is to reclaim. Any layer adds to it, and the keeper thread
 * (fs/orphan) drains it. Guarded by volume.lock. */
struct orphan_queue {
    GHashTable *inos;    /* a set of fs_ino */
    bool released;       /* one of them fell out of use here since the keeper last looked */
    bool scan;           /* the cluster may have orphans that no mount knows of */
    pthread_cond_t wake; /* wakes the keeper */
};

struct volume {
    /* Constant once the volume is open. */
    struct client *client;
    unsigned shards;
    struct siphash_key name_key;
    struct cache *cache;
    bool read_only;             /* it has no session and no mount number */
    bool immutable;             /* it reads a snapshot or a backup */
    bool recovers;              /* as in volume_options */
    uint64_t snapshot;          /* at which it reads (volume_at); 0: it is the live volume */
    struct local_reader *near;  /* or NULL */
    struct change_bus *changes; /* the cache's */
    struct saved *saved;        /* or NULL */

    pthread_mutex_t lock;
    uint64_t session; /* lock: buffers and locks belong to it */
    bool registered;  /* lock: other mounts ask this session before they reclaim an orphan */
    bool stopping;    /* lock: the volume's threads are to exit */
    bool removed;     /* atomic: its snapshot is known to be removed */
    struct orphan_queue orphans;

    /* The private state of each layer. volume.c creates and destroys it. */
    struct core_state *core;
    struct data_state *data;
    struct orphan_state *orphan;
    struct delegations *delegations; /* fs/lock; NULL if read-only */
    struct lock_waits *waiting;      /* fs/lock */
    struct prefetcher *prefetcher;
    struct quota_state *quota;
    struct session_recovery *recovery;
    struct snapshot_pool *snapshots; /* the live volume's */
};

/* --- core.c --- */
/* Called once for each session that ends, before the next one is opened, to drop or suspend what belonged to it.
 * The only call from this layer into those above. It must not run transactions. */
typedef void session_end_fn(struct volume *v, uint64_t session);
/* A volume without the state of the upper layers. It sends no request. */
struct volume *core_create(const struct volume_options *o, session_end_fn *on_session_end);
void core_destroy(struct volume *v);
/* Takes a mount number, and opens and registers a session. */
NODISCARD int core_join(struct volume *v, const struct volume_options *o, struct errmsg *msg);
/* After that, when the upper layers have restored their saved state: tells them what was lost with the earlier
 * process, which is its write-back log and perhaps its session. */
void core_restore(struct volume *v);
/* Makes a new read-only volume, which has its own cache, read `live` at a snapshot. */
void core_read_at(struct volume *v, const struct volume *live, uint64_t snapshot);

/* A thread of the volume, and the cancel that ends its waits for the cluster. Zero: not started. */
struct core_thread {
    bool started;
    pthread_t id;
    struct client_cancel cancel;
};
NODISCARD int core_thread_start(struct core_thread *t, void *(*run)(void *), void *arg);
void core_thread_stop(struct core_thread *t); /* fires the cancel and joins it, if it was started */

/* --- session.c: sessions --- */
uint64_t volume_session(struct volume *v);
/* The same, but opens a new session if that one has ended. What belongs to a session (a buffer, a
 * lock, a write by a lock owner) is written under the session that this returned before errors were
 * checked. A thread that is interrupted meanwhile may still get the old one. */
uint64_t volume_live_session(struct volume *v); /* a pinned thread gets that of its pin */
/* True: *session has ended, and becomes the live one, under which a volume that recovers may repeat a request. */
bool volume_next_session(struct volume *v, uint64_t *session);
/* Makes sure that a session is alive and registered, before something is held open under it.
 * *ret_session (may be NULL) is that session. There may be a newer, unregistered one by now. */
NODISCARD int volume_need_session(struct volume *v, uint64_t *ret_session);
/* The set of all live sessions of the cluster (uint64_t). The caller destroys it. */
NODISCARD int live_sessions(struct volume *v, GHashTable **ret);

/* --- session.c: transactions --- */
/* Runs a transaction: 0, 1 (t->reply.failed is the compare) or an errno. If the session had ended, it
 * runs under the next one, unless the thread is bound to a session. A read at a snapshot, that of the
 * volume or t->snapshot, gives -ESTALE if that was removed.
 *
 * If the session times out while a write is in flight, a volume that recovers asks for the outcome, unless
 * the thread has a timeout or is the keeper. So a success may return after its session has ended. A write that
 * has changed nothing is resent if it is unbound and outcome.c allows it. Otherwise, or if its names have
 * changed, the result is -EIO with t->undone set. */
NODISCARD int volume_run(struct volume *v, struct txn *t);
/* The same, bound to this session. */
NODISCARD int volume_run_under(struct volume *v, struct txn *t, uint64_t session);
/* For a thread that is bound to a session. If that has ended, and the write has changed nothing, it is resent
 * under the conditions of outcome.c. */
NODISCARD int volume_run_or_resend(struct volume *v, struct txn *t);
/* volume_run for a transaction without compares, whose reads the caller wants: 0 if t->reply has a result
 * for each of them, or an errno. */
NODISCARD int volume_run_reads(struct volume *v, struct txn *t);
struct scanner volume_scanner(struct volume *v); /* runs its pages with volume_run_reads */
/* volume_run in two steps, for transactions that write no inode and no directory entry.
 * session: volume_session() before the start. */
NODISCARD int volume_start(struct volume *v, struct txn *t, uint64_t session);
NODISCARD int volume_wait(struct volume *v, struct txn *t, uint64_t session);
/* volume_wait that ignores the thread's cancel and patience. */
NODISCARD int volume_wait_to_end(struct volume *v, struct txn *t, uint64_t session);
/* For a read that no operation has asked for, so that it does not count in volume_requests. It fails after
 * `ms`. Returns the client's result. */
NODISCARD int volume_probe(struct volume *v, struct txn *t, unsigned ms);
/* Converts the result of a direct call to the client, and handles a lost session. */
NODISCARD int volume_outcome(struct volume *v, int rc, uint64_t session);
/* Whether an abandoned transaction may still change an inode or a name. */
bool volume_is_in_doubt(struct volume *v);
NODISCARD int volume_await_abandoned(struct volume *v); /* until none may; 0 or -EINTR */
/* Sleeps briefly after the n-th lost race. 0 or -EINTR. */
NODISCARD int volume_backoff(unsigned n);

/* Notes that file data was deleted, so that space will be free soon. */
void volume_freed(struct volume *v);
/* Notes that removed files still wait for the answer of a mount that is slow to give it. */
void volume_freeing_delayed(struct volume *v);
/* The same for files that another mount has removed; only the keeper calls it. It has no effect once such delays have
 * gone on for a minute: their cause is then no failure, which would end, but a mount that is always late. */
void volume_freeing_delayed_elsewhere(struct volume *v);
bool volume_freeing_is_delayed(struct volume *v); /* or was a moment ago */
/* Whether a write that began at began_ns and got ENOSPC is therefore worth a retry. The time is
 * bounded, because files may keep being deleted on nodes where that does not help. */
bool volume_space_expected(struct volume *v, uint64_t began_ns);

/* --- session.c: settings of the calling thread --- */
/* How long each of its requests may take; 0: as long as it takes. */
unsigned volume_timeout_ms(void);
/* Binds its writes to a session. 0: whichever is open. */
void volume_thread_session(uint64_t session);
/* Confines a whole operation to one session, and overrides the above. Once that session has ended in
 * all groups, other machines know that the operation can change nothing more. */
struct session_pin {
    uint64_t session;
    uint64_t writer; /* marks what it buffers, for data_settle */
    bool wrote;      /* result: a transaction may have been applied */
    /* Or NULL. Whether the operation may go on under the next session; it may wait for the recovery.
     * Such a pin does not override volume_thread_session. */
    bool (*may_move)(void *ctx);
    void *ctx;
};

/* The calling thread writes and buffers under this session, or fails with -EIO. pin is borrowed; NULL: none.
 * Returns the previous one. */
struct session_pin *volume_thread_pin(struct session_pin *pin);
/* Whether the thread is pinned to a session that has ended. Check it under the lock of a buffer: if it is false, the
 * end of the session will drop what is added. */
bool volume_pin_has_expired(struct volume *v);
bool volume_pin_renew(struct volume *v); /* true: the pin has moved to a newer session */
uint64_t volume_pin_writer(void);        /* 0 without a pin */
/* While on, its writes do not wait for expected space. */
void volume_thread_fail_fast(bool on);
/* For the keeper: its requests are not counted, and it never waits for space, which it frees itself. */
void volume_thread_background(void);
/* For optional work. Between these two calls a transaction fails after `ms` without an answer, even
 * on a thread that cannot be interrupted. */
struct patience {
    struct client_cancel *x;
    unsigned ms;
};
struct patience patience_begin(unsigned ms);
void patience_end(struct patience before);

/* --- outcome.c: for the recovery of sessions --- */
/* While this is on, no write is resent. The saved state names the session that has ended, so a later process
 * recovers it again. */
void core_set_recovering(struct volume *v, bool on);
/* Whether a thread has yet to take the outcome of a write of this session or an earlier one. Such a thread never
 * waits for the recovery. */
bool core_awaits_outcomes(struct volume *v, uint64_t session);
/* The end of this session has cost a lock, a buffer or the log. Call it before the recovery ends. */
void core_note_session_loss(struct volume *v, uint64_t session);
/* For a change that was begun at sent_ns (clock_boot_ns) under session `first`, which has ended, and was not made.
 * Waits for the recovery. 0: it may be sent under *ret_session. -EIO: it must fail. -EINTR. */
NODISCARD int volume_await_resend(struct volume *v, uint64_t first, uint64_t sent_ns,
                                  uint64_t *ret_session);

/* --- write_through.c --- */
/* The inode's attributes are about to change, or have changed in its buffer. Call it before the
 * operation returns. */
void volume_changes(struct volume *v, fs_ino ino);
/* Lets the cache use keys again whose abandoned writes can no longer be applied. Call it periodically. */
void write_through_settle(struct volume *v);

/* --- route.c --- */
/* Sends the write-back log and ends write-back. No other thread uses the volume any more. */
void core_drain(struct volume *v);
void core_note_lost_buffer(struct volume *v); /* of an earlier process; before core_restore */
/* After volume_sync and before an exit without volume_close, when no program changes anything any more. */
void core_leave(struct volume *v);
/* For client_options.is_change: whether it writes files, quotas or jobs. */
bool volume_is_change(const struct msg_txn *m);
/* -EIO once logged changes have been lost, or the mount was evicted. For changes that are only buffered; transactions
 * check it. */
NODISCARD int volume_check_loss(struct volume *v);
/* Ends that state, except for the handles of the files that lost changes. -EAGAIN: the session had ended; call it
 * again after the recovery. */
NODISCARD int volume_resume(struct volume *v);
bool volume_has_log(const struct volume *v);
bool volume_has_logged(struct volume *v, fs_ino ino); /* a change of it is not durable yet */
struct writeback_stats;
bool volume_get_writeback(struct volume *v, struct writeback_stats *ret); /* false: it is off */

/* --- ino.c --- */
/* An inode number that was never used, for a transaction that also changes `parent`. It lies in that one's
 * shard if `shard` says so. Any other is a preference. NO_SHARD: by affinity_shard. For a directory, BESIDE_PARENT
 * prefers the parent's and ANY_SHARD that of affinity_dir_shard; both prefer a shard that
 * is led from this machine. */
#define NO_SHARD      UINT_MAX
#define BESIDE_PARENT (UINT_MAX - 1)
#define ANY_SHARD     (UINT_MAX - 2)
NODISCARD int volume_new_ino(struct volume *v, fs_ino parent, unsigned shard, fs_ino *ret);
void volume_dir_removed(struct volume *v, fs_ino ino); /* another may take its place */

/* --- affinity.c: preferences only; nothing here sends a request or takes volume.lock --- */
/* In one group, as far as the client knows; the answer may change at any time. */
static inline bool shards_are_together(struct volume *v, unsigned a, unsigned b)
{
    return client_group(v->client, (uint16_t)a) == client_group(v->client, (uint16_t)b);
}

/* Counts bytes of file data that are about to be written to a shard. */
void affinity_note_write(struct volume *v, unsigned shard, uint64_t bytes);
/* The beginning of a file is about to be written. */
void affinity_note_fill(struct volume *v);
/* The shard for a new inode that belongs with `dir`: `hashed`, or one of dir's group, chosen evenly by `seed`. */
unsigned affinity_shard(struct volume *v, fs_ino dir, unsigned hashed, uint64_t seed);
/* The same for a subdirectory. */
unsigned affinity_dir_shard(struct volume *v, fs_ino dir, unsigned hashed, uint64_t seed);
/* Whether the first stripe lies in the group of the inode. */
bool affinity_is_home(struct volume *v, struct content c);
/* A place for which that holds. 0: that group is not preferred. */
uint64_t affinity_place(struct volume *v, fs_ino content_id);

/* --- inode.c --- */
/* The inode as the cluster has it now, from the cache if it is valid there. -ESTALE: there is none.
 * ret->tail points into `t`, which the caller finishes; t NULL: the tail is not wanted. */
NODISCARD int inode_get(struct volume *v, fs_ino ino, struct txn *t, struct inode *ret);
/* The same, bypassing the cache: for a change that relies on the inode and cannot compare it. */
NODISCARD int inode_read(struct volume *v, fs_ino ino, struct txn *t, struct inode *ret);
/* The same for a regular file that the next request is to write. On success the thread may have its turn (turn.h). */
NODISCARD int inode_read_in_turn(struct volume *v, fs_ino ino, struct inode *ret);
/* inode_read while another mount is about to write it. It asks for no promise, which would delay that write. */
NODISCARD int inode_poll(struct volume *v, fs_ino ino, struct inode *ret);
/* inode_read where a directory is needed. With `hinted` a hint will do. -ENOENT: it was removed. */
NODISCARD int inode_get_dir(struct volume *v, fs_ino ino, bool hinted, struct inode *ret);

/* These append to a transaction. */
unsigned txn_head(struct txn *t, const struct inode *n); /* compares n's head; returns the index */
void txn_same_nlink(struct txn *t, const struct inode *n);
void txn_same_data(struct txn *t, const struct inode *n); /* compares n's size and data version */
/* For a transaction that does so, steps the version once and changes no byte below the size: records
 * that (inode_appends). Returns what n->entries is afterwards. */
uint64_t txn_only_appends(struct txn *t, const struct inode *n);
/* A new inode and its tail, with the transaction's time for all its times. It is charged to its quota. */
void txn_put_inode(struct txn *t, const struct inode *n);
void txn_set_flags(struct txn *t, const struct inode *n);
void txn_touch(struct txn *t, struct bytes key); /* sets mtime and ctime */
void txn_set64(struct txn *t, struct bytes key, uint64_t off, uint64_t value);
/* Replaces a small row. It works on a full disk, which refuses transactions that only add. */
void txn_renew(struct txn *t, struct bytes key, struct bytes value);

/* --- quota_usage.c: keeps the usage rows of quotas equal to the inodes (fs/quota/README.md) --- */
/* What a mount has set aside of a quota for a change that is not committed yet. Zero: nothing. */
struct quota_hold {
    uint32_t quota;
    uint64_t bytes, files;
    uint32_t uid; /* the owner of what is changed */
};
void txn_same_quota(struct txn *t, const struct inode *n); /* compares n's quota number, even 0 */
/* The only way to change a size. t also compares n's size. Appends one compare, or two if the
 * quota counts users. */
void txn_set_size(struct txn *t, const struct inode *n, uint64_t size);
void txn_same_xattrs(struct txn *t, const struct inode *n); /* compares n->xattrs */
/* Counts that many bytes for n's extended attributes. Compares n->xattrs, n's quota number, and its owner if
 * that matters. Returns what n->xattrs is afterwards. */
uint32_t txn_set_xattr_bytes(struct txn *t, const struct inode *n, uint64_t bytes);
/* Adds n to the usage of its quota (sign 1), or takes it off (-1): then t also compares what n counts. */
void txn_count_inode(struct txn *t, const struct inode *n, int sign);
/* Makes n count for another quota. Compares n's size, n->xattrs, its quota number, and its owner if that matters. */
void txn_move_quota(struct txn *t, const struct inode *n, uint32_t quota);
/* The only way to change an owner. t compares n's head, and leaves n with `size`. */
void txn_set_owner(struct txn *t, const struct inode *n, uint32_t uid, uint64_t size);

/* --- orphan_queue.c --- */
void orphan_add(struct volume *v, fs_ino ino);
void orphan_remove(struct volume *v, fs_ino ino); /* it is about to get a name */
void orphans_look(struct volume *v);              /* there may be some that no mount knows of */
/* With volume.lock held: this mount has stopped using an inode, which may be an orphan. */
void orphan_released(struct volume *v, fs_ino ino);

/* --- statfs.c --- */
/* Cached for a second. False: no node has answered yet. */
bool volume_space(struct volume *v, struct space *ret);
/* Whether a buffered write may not fit: little space was left when the nodes last told, or one has refused a
 * write since. The figure is refreshed in the background. Only the first call after a pause in which the disk
 * may have filled waits for that, for 50 ms at most. */
bool volume_space_is_tight(struct volume *v);
/* That figure in bytes; 0 after a refusal, UINT64_MAX if unknown. */
uint64_t volume_space_left(struct volume *v);
void volume_space_stop(struct volume *v); /* ends that refresh; volume.stopping is set */
