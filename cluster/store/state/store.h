/* SPDX-License-Identifier: Apache-2.0 */
/*
 * store.h - the state store of one group replica: an ordered map of byte strings with atomic
 * batches, consistent snapshots and checkpoints.
 *
 * Two implementations: RocksDB (store_rocks.c; its own WAL is off, because the Raft log is its
 * WAL), and memory with a crash model for the simulator and unit tests (tests/lib/store_mem.h).
 * Both order keys by memcmp. Each is a *table store* with a page store on top (../pages/pages.h),
 * which has the same interface and keeps edited values in page files.
 *
 * A batch is applied atomically and is readable at once, but survives a crash only once a flush
 * that began after it has completed; a crash leaves a state that is a prefix of the batches, never
 * less than the last flush. So the caller stores its applied index in every batch and replays its
 * log from there. Errors: -ERR_IO, -ERR_CORRUPT, -ERR_NO_SPACE; after one of these from write or
 * flush the store refuses everything (it is unknown what is on disk), but -ERR_NO_SPACE lets reads
 * pass: the batch was refused as a whole, and what is shown is what was there before. Closed and
 * opened again, when there is room, the store is as after a crash. A table that the disk cannot read
 * gives -ERR_CORRUPT like one with a wrong checksum, so that error may pass.
 *
 * Threads: one thread, the owner's, writes, flushes and polls. What may take long (a checkpoint, an
 * opening, files written or removed) it gives away as a store_job. RocksDB's flushes and those jobs
 * run on two threads of the maker when that has `wake`. The owner can also try a read without
 * waiting for the disk, and leave one that misses the caches to the maker's reader threads.
 */
#pragma once

#include "cluster/base/arena.h"
#include "cluster/base/bytes.h"
#include "cluster/base/err.h"
#include "cluster/store/state/page_set.h"

struct pages;
struct store;
struct store_files;
struct store_iter;
struct store_view; /* a consistent snapshot of all keys */
typedef void store_done_fn(void *arg, int err);

/* Long work on stores, given away with store_maker.submit. Jobs of one maker run one after another,
 * in the order in which they were submitted. */
struct store_job {
    /* On a thread of the maker: touches only what the job owns or shares with other jobs, and the
     * stores by what is marked (job) below. */
    void (*work)(struct store_job *j);
    /* On the owner's thread, from a poll or drain, once; may free the job. */
    void (*done)(struct store_job *j);
    bool given_up; /* told to done: it was drained before the work began */
};

/* In place of an error, from try_get and try_open: the read would have to wait for the disk. It
 * never leaves the process. */
#define STORE_MISS (-1001)

/* In place of an error, from reads: a large value is damaged, and the rest of the store is not
 * (../pages/damage.h). DAMAGED: it may be repaired soon. LOST: it cannot be, for now; or the view
 * shows contents that were replaced since. They never leave the process either. */
#define STORE_DAMAGED (-1002)
#define STORE_LOST    (-1003)

static inline bool store_is_value_damage(int err)
{
    return err == STORE_DAMAGED || err == STORE_LOST;
}

/* A value of this size lies apart from the tables, and can be damaged alone. */
#define STORE_LARGE KIB(16)

/* Keys from this one on are the store's own. */
#define STORE_KEYS_END "\xff\xff\xff\xff\xff\xff\xff\xff"

/* Only values with such a key can be edited, and no other key may begin with one. */
#define STORE_EDITABLE_TAG  0x14
#define STORE_EDITABLE_SIZE 15
static inline bool store_is_editable(struct bytes key)
{
    return key.n == STORE_EDITABLE_SIZE && key.p[2] == STORE_EDITABLE_TAG;
}

/* A value that ends before `off` grows by zeros. */
struct store_patch {
    struct store_patch *next;
    enum {
        PATCH_WRITE,    /* `data` at `off` */
        PATCH_TRUNCATE, /* at `off` */
        PATCH_LOSE,     /* the page that has `off`, which lies within the value, becomes bad */
    } op;
    uint32_t off;
    struct bytes data;
};

static inline uint32_t store_patch_size(const struct store_patch *patch, uint32_t before)
{
    return patch->op == PATCH_TRUNCATE ? patch->off
                                       : MAX(before, patch->off + (uint32_t)patch->data.n);
}

/* Makes a value of 1 to VALUE_MAX bytes out of another, at a cost that goes by the patches if it
 * starts from its own key. It succeeds although the other is damaged, and inherits the damage. */
struct store_edit {
    struct bytes from; /* a key that has a value before the batch; empty: starts from no bytes */
    bool is_new;       /* its own key is known to have no value, which saves a lookup */
    struct store_patch *patches;
};

/* A batch names an editable key once at most. */
struct store_write {
    enum { STORE_PUT, STORE_DELETE, STORE_EDIT } op;
    struct bytes key, value;
    const struct store_edit *edit;
};

/* Of a value: as much of these bytes as it has. */
struct store_part {
    uint32_t off, len;
};

static inline struct bytes store_part_of(struct bytes value, struct store_part part)
{
    const size_t off = MIN(part.off, value.n);
    return bytes_of(off > 0 ? value.p + off : value.p, MIN(part.len, value.n - off));
}

struct store_ops {
    /* -ERR_NOT_FOUND; else the value copied into the arena. view NULL: the newest state. Any
     * thread. */
    int (*get)(struct store *s, struct store_view *view, struct bytes key, struct arena *a,
               struct bytes *ret);
    /* The same for a part of the value of an editable key, and with no_wait as try_get. An empty
     * part only brings into the caches what a write of the key will read besides its bytes. */
    int (*get_part)(struct store *s, struct store_view *view, struct bytes key,
                    struct store_part part, bool no_wait, struct arena *a, struct bytes *ret);
    int (*write)(struct store *s, const struct store_write *w, size_t n);
    struct store_view *(*view_open)(struct store *s);
    void (*view_close)(struct store *s, struct store_view *v);
    /* Iterates [lo, hi) in order; hi empty: to the end. key and value are borrowed until next.
     * One over a view may be used by any thread, as long as the view is open. One without may
     * miss or repeat an editable key that is written meanwhile. */
    struct store_iter *(*iter_open)(struct store *s, struct store_view *view, struct bytes lo,
                                    struct bytes hi);
    bool (*iter_next)(struct store_iter *it, struct bytes *ret_key, struct bytes *ret_value);
    /* After iter_next gave false. True: that was STORE_LOST, or with `any` also STORE_DAMAGED, for
     * the value of this key, of this size, and the iterator goes on behind it. The key is borrowed
     * until the next call. */
    bool (*iter_skip)(struct store_iter *it, bool any, struct bytes *ret_key, size_t *ret_size);
    int (*iter_close)(struct store_iter *it); /* the error that ended it early, or 0 */
    /* The same over the newest state for callers that want keys only: costs by their number,
     * whatever the values hold. Of a value only its length is told, and p may be NULL. Nothing may
     * be written before its end. NULL: iter_open is as good. */
    struct store_iter *(*names_open)(struct store *s, struct bytes lo, struct bytes hi);
    /* As get and iter_open, or names_open if `names` (view is NULL then), but they do not wait for
     * the disk: try_get and iter_close give STORE_MISS instead, also in place of an error. NULL: no
     * read of this store waits. */
    int (*try_get)(struct store *s, struct store_view *view, struct bytes key, struct arena *a,
                   struct bytes *ret);
    struct store_iter *(*try_open)(struct store *s, struct store_view *view, struct bytes lo,
                                   struct bytes hi, bool names);
    /* Makes everything written so far durable. One at a time. done comes before this returns, or
     * later, from the maker's poll; never after close, which waits for a flush under way, or gives
     * up one that has not begun. */
    void (*flush)(struct store *s, store_done_fn *done, void *arg);
    /* Asked once a second: would a flush free deleted keys, and fit collect's room? NULL: never. */
    bool (*wants_flush)(struct store *s);
    /* Asked once a second: begins to give back what deleted and overwritten values take, and uses
     * at most `room` bytes of the disk for that. If the maker has no threads, it is done when this
     * returns. NULL: nothing to do. */
    void (*collect)(struct store *s, uint64_t room);
    /* Flushes or compactions lag so far that a write may soon have to wait: take no new work for
     * this store. Cheap enough for each request. NULL: never. */
    bool (*is_behind)(struct store *s);
    /* (job) A crash-safe copy in a new directory (hard links where possible) of the state as of
     * some batch not older than the call; writes may go on meanwhile. */
    int (*checkpoint)(struct store *s, const char *dir, struct errmsg *msg);
    /* (job) Verifies the checksums of whole table files, bypassing all caches: also of indexes,
     * filters and old versions, which no iterator reads. Goes by each file's first key, from `from`
     * on, until it has read about bytes_max. *ret_next, in the arena: where to continue; empty at the
     * end. NULL: the store has no such files. */
    int (*verify_tables)(struct store *s, struct bytes from, uint64_t bytes_max, struct arena *a,
                         struct bytes *ret_next, uint64_t *ret_bytes);
    void (*close)(struct store *s); /* (job) when nobody else uses it any more */
    uint64_t (*approximate_bytes)(struct store *s);
    /* To compare ranges that lie in each other, not to know how large [lo, hi) is: RocksDB counts
     * neither the values in blob files nor what is in memory only. */
    uint64_t (*approximate_range)(struct store *s, struct bytes lo, struct bytes hi);

    /* A table store has these for the page store, which calls them on any thread, and also `write`,
     * one call at a time. It lacks get_part and iter_skip, and takes no STORE_EDIT. */

    /* Makes everything written so far durable, and waits for that. */
    int (*flush_now)(struct store *s);
    /* The first key from `lo` on, in the arena, and the size of its value, which is not read.
     * False: there is none, or the tables are unreadable. Without a view, nothing may be written
     * meanwhile. */
    bool (*first_key)(struct store *s, struct store_view *view, struct bytes lo, struct arena *a,
                      struct bytes *ret_key, size_t *ret_size);
    /* From now on, programs that know no page files refuse the store and its checkpoints. */
    int (*require_pages)(struct store *s);
    /* Reads the file of this name, if it is one with large values. NULL: the store has none. */
    bool (*is_damaged_blob_file)(struct store *s, const char *name);
};

/* What must be durable before the batches that refer to it. A table store calls `sync`, on any
 * thread, before any batch can survive a crash. An error fails that flush. */
struct store_barrier {
    int (*sync)(struct store_barrier *b);
};

/* Bytes, set by the store on any thread; all 0 in one that does not collect. */
struct store_usage {
    _Atomic uint64_t bytes, garbage; /* on disk; the part of that known to be dead */
    _Atomic uint64_t claimed;        /* of the free space, which collection needs to go on */
    _Atomic uint64_t expected;       /* the same for deletions that it has not seen yet */
    _Atomic uint64_t copied, freed;  /* by collection, since the owner last set them to 0 */
    _Atomic uint64_t flush_bytes;    /* a large store wants no flush before so much is written */
};
struct store {
    const struct store_ops *ops;
    /* Set by the owner: a flush gives back also the little that would wait for more otherwise. */
    _Atomic bool short_of_room;
    struct store_usage usage; /* without that of `tables` */

    /* Of a page store: */
    struct pages *pages;
    struct store *tables;
    /* Of a table store, set by its page store: */
    struct store_barrier *_Atomic barrier;
    _Atomic uint64_t page_bytes; /* count towards its size for tuning.h */
    /* Of a table store, set by itself: */
    _Atomic bool lacks_blobs; /* it had flushed no large value when it last collected */
    /* It was last closed after a compaction had met damage. So it runs none until it is opened again,
     * and gets slower with each flush. */
    bool skips_compactions;
};
static inline bool store_is_behind(struct store *s)
{
    return s->ops->is_behind && s->ops->is_behind(s);
}
/* As get_part, for which `part` may be NULL: the whole value of any key. */
static inline int store_read(struct store *s, struct store_view *view, struct bytes key,
                             const struct store_part *part, bool no_wait, struct arena *a,
                             struct bytes *ret)
{
    if (part)
        return s->ops->get_part(s, view, key, *part, no_wait, a, ret);
    return (no_wait ? s->ops->try_get : s->ops->get)(s, view, key, a, ret);
}
static inline struct store_iter *store_names_open(struct store *s, struct bytes lo, struct bytes hi)
{
    return s->ops->names_open ? s->ops->names_open(s, lo, hi) : s->ops->iter_open(s, NULL, lo, hi);
}

/* Opens or creates the store in `dir`. -ERR_FORMAT for a newer format, -ERR_CORRUPT ... with text.
 */
int store_rocks_open(const char *dir, struct store **ret, struct errmsg *msg);
/* Opens one that exists, to look at it: nothing on the disk is made or changed, writes fail, and no
 * lock is taken (see to it that nobody has it open). Shows what was flushed. -ERR_NOT_FOUND: no
 * store of ours. */
int store_rocks_open_read(const char *dir, struct store **ret, struct errmsg *msg);

/* The block cache that all stores of the process share. 0, as at first: it follows their size. */
void store_rocks_set_cache(uint64_t bytes);

/* How a node makes, lists, removes and replaces stores: real directories or those of a mem disk.
 * (job): all up to peek, on different directories than the owner's thread. */
struct store_maker {
    int (*open)(struct store_maker *m, const char *dir, struct store **ret, struct errmsg *msg);
    int (*destroy)(struct store_maker *m, const char *dir); /* removes it; absent is fine */
    /* Atomic, durable. What `to` was, if anything, is `from` now; but after a crash it may be gone,
     * or still be `to`. */
    int (*replace)(struct store_maker *m, const char *from, const char *to);
    /* One value of a store that nobody has open: as store_ops.get, but not of an editable key. */
    int (*peek)(struct store_maker *m, const char *dir, struct bytes key, struct arena *a,
                struct bytes *ret);
    /* The file system that the directories are on, for state transfers (delta.h). */
    struct store_files *files;
    void (*submit)(struct store_maker *m, struct store_job *j);
    /* A job that only reads open stores. Several run at once, beside the other jobs, and end in any
     * order; urgent ones begin first. Its iterators need no view if it only fills the caches. */
    void (*submit_read)(struct store_maker *m, struct store_job *j, bool urgent);
    /* Waits until such a job does not run; its `done` is not called. Drain leaves them alone: each
     * must have ended or be forgotten before its store is closed. */
    void (*forget_read)(struct store_maker *m, struct store_job *j);
    /* Identifies the oldest read of a file that waits for the disk; 0: none does. NULL: none ever does. */
    uint64_t (*oldest_read)(struct store_maker *m);
    /* How many reads have ended that had to wait for the disk. May be NULL. */
    uint64_t (*reads_ended)(struct store_maker *m);
    /* (job) Reads a little of the store in `dir` from the disk, past the caches. NULL: that works. */
    int (*probe)(struct store_maker *m, const char *dir);
    /* Calls what is done: jobs, reads and flushes. */
    void (*poll)(struct store_maker *m);
    /* Before the owner ends: waits for the work under way, gives up what has not begun, calls all
     * that is done. */
    void (*drain)(struct store_maker *m);
    void (*free)(struct store_maker *m); /* of the implementation: call store_maker_destroy */
    /* Set by the owner before the first open and job: called on any thread when a poll is due.
     * NULL: no threads; every flush completes before it returns, every work inside submit. */
    void (*wake)(void *arg);
    void *wake_arg;
};
struct store_maker *store_rocks_maker_create(void);
static inline void store_maker_destroy(struct store_maker *m)
{
    if (m)
        m->free(m);
}
