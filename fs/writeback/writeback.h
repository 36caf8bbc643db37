/* SPDX-License-Identifier: Apache-2.0 */
/*
 * writeback.h - answers changes from a log in memory, under write delegations, and sends the log to the
 * cluster in order. README.md has the rules. Only fs/core calls this layer.
 *
 * Any thread. Errors are the client's (err.h): -ERR_CANCELED or -ERR_TIMEOUT if the caller gave up before
 * anything was done, and -ERR_IO for every change from the loss of the log until writeback_resume.
 */
#pragma once

#include "fs/cache/cache.h"
#include "fs/schema/schema.h"
#include "fs/writeback/batch.h"
#include "fs/writeback/evaluate.h"

struct writeback;

struct writeback_options {
    struct client *client; /* borrowed, like the cache, whose listener it has */
    struct cache *cache;
    unsigned shards;
    struct siphash_key name_key;
    struct ino_range inos; /* the first range; nothing else uses it */
};

NODISCARD int writeback_create(const struct writeback_options *o, struct writeback **ret);
/* These three in their order, before the first change of a file. From now on `saved` shows what a crash would lose. */
struct saved;
void writeback_attach(struct writeback *wb, struct saved *saved);
void writeback_count_lost_buffer(struct writeback *wb); /* any fsync would have covered it */
/* If an earlier process had such a buffer, or its log was not empty, the log counts as lost. */
void writeback_restore(struct writeback *wb);
/* Before an exit, when all changes of programs are durable. What background threads still log is no loss. */
void writeback_stop_saving(struct writeback *wb);
/* Sends the log, however long that takes, and returns the delegations. No thread may be inside. */
void writeback_destroy(struct writeback *wb); /* accepts NULL */

/* The calling thread. */
struct writeback_caller {
    uint64_t session;             /* under which it writes */
    struct client_cancel *cancel; /* or NULL */
    uint64_t deadline_ns;         /* by clock_mono_ns; 0: none */
    bool background;              /* no program waits for it, so no batch is sent early */
    bool pipelined; /* it has other transactions in flight, and must not wait for them */
};

/* --- transactions ----------------------------------------------------------------------------- */

/* The inodes whose keys a transaction names. */
struct footprint {
    struct named_inode *inodes;
    unsigned n;
    bool changes_files; /* it writes more than locks and the volume's own keys */
    bool fits_log;      /* by its kinds of operations and keys */
    uint64_t name_hash; /* of a directory entry that it names; or 0 */
};

/* A transaction on its way into the log. Private to this layer. */
struct writeback_change {
    struct txn *t;
    uint64_t session;
    struct footprint footprint;
    struct evaluation evaluation;
    struct batch_fence fences[BATCH_SHARDS_MAX];
    unsigned n_fences;
};

enum writeback_route {
    /* t->reply is its result: it only reads, or a compare has failed. */
    WRITEBACK_ANSWERED,
    /* Invalidate what it writes in the cache, call writeback_append, update the cache, and call
     * writeback_end. Until then all other changes of the mount wait. */
    WRITEBACK_LOG,
    /* Send it to the cluster, which has all that must precede it. Then update the cache, and call
     * writeback_sent. */
    WRITEBACK_SEND,
};

/* An enum writeback_route, or an error. May take delegations, and wait for the log. */
NODISCARD int writeback_route(struct writeback *wb, struct txn *t,
                              const struct writeback_caller *caller, struct writeback_change *ret);
/* True: it has taken effect, and t->reply is its result. False: a delegation has ended meanwhile, so route it
 * again after writeback_end. */
NODISCARD bool writeback_append(struct writeback *wb, struct writeback_change *change);
void writeback_end(struct writeback *wb, const struct writeback_change *logged); /* or NULL */
/* rc: the client's result. */
void writeback_sent(struct writeback *wb, const struct txn *t, int rc);
/* Forgets abandoned writes that can no longer be applied, and loses the log if its session has ended. Call it
 * periodically. */
void writeback_settle(struct writeback *wb);

/* A delegated number for a new inode that is created together with a change of `parent`; 0 if that change
 * will not be logged. near: it must lie in the parent's shard. Returns 0, WRITEBACK_NO_INOS or an error. */
#define WRITEBACK_NO_INOS 1
NODISCARD int writeback_new_ino(struct writeback *wb, const struct writeback_caller *caller,
                                fs_ino parent, bool near, fs_ino *ret);
struct ino_range writeback_get_inos(struct writeback *wb);
/* Replaces the range, which is used up, by a higher one. */
void writeback_set_inos(struct writeback *wb, struct ino_range inos);

/* Waits until all that was logged so far is durable. */
NODISCARD int writeback_sync(struct writeback *wb, const struct writeback_caller *caller);
bool writeback_is_lost(struct writeback *wb);
/* Whether the log has a change of the inode's row, so that a read of it would wait. */
bool writeback_has_logged(struct writeback *wb, fs_ino ino);
/* Accepts changes again. Calls that waited for the lost log still fail. Does nothing without a loss. */
NODISCARD int writeback_resume(struct writeback *wb, const struct writeback_caller *caller);

/* --- for status output ------------------------------------------------------------------------ */

/* Why a write was sent directly. */
enum direct_reason {
    DIRECT_KIND,    /* locks, versions, range deletions, reads of blocks */
    DIRECT_LARGE,   /* too much data, or blocks outside the shard of a file that is not new */
    DIRECT_ROOT,    /* the root directory and its files */
    DIRECT_JOBS,    /* /jobs and all below it */
    DIRECT_SHARED,  /* another mount has used the inode lately */
    DIRECT_SPARSE,  /* changes are too rare to be worth a delegation */
    DIRECT_REFUSED, /* no delegation or lease came in time */
    DIRECT_UNKNOWN, /* the mount does not know a value, or the file's directory */
    DIRECT_BUSY,    /* another direct write of the same inode is in flight */
    DIRECT_REASONS
};
const char *direct_reason_name(enum direct_reason reason);

#define LOST_NAMES_MAX 256

struct writeback_stats {
    uint64_t delegations, dirty, inodes;            /* now */
    uint64_t log_changes, log_bytes, log_age_ns;    /* not durable yet */
    uint64_t logged, batches, takes, refused_takes; /* since the start, like the rest */
    uint64_t recalls, returns, direct[DIRECT_REASONS];
    uint64_t lost_changes;           /* 0 again after writeback_resume */
    char lost_names[LOST_NAMES_MAX]; /* the first ones, printable and separated by commas */
};
void writeback_get_stats(struct writeback *wb, struct writeback_stats *ret);
