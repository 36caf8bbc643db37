/* SPDX-License-Identifier: Apache-2.0 */
/* data_impl.h - the private state of fs/data, and the calls between its files. */
#pragma once

#include "fs/data/content_cache.h"
#include "fs/data/data.h"
#include "fs/quota/quota.h"
#include "fs/saved/losses.h"

#define BLOCKS_PER_TXN 8 /* 512 KiB: half the limit, so that a node overlaps log and network */
#define FLUSHERS_MAX   16
#define EXTENTS_MAX    192 /* of one buffer: below the 256 blocks that one transaction rewrites */
#define DELETE_STEP    256
#define READ_TRIES     4 /* against flushes; then the reader keeps them away */

struct flusher {
    struct volume *v;
    pthread_t thread;
    uint64_t since_ns;       /* volume.lock: when it took its vnode; 0: it has none */
    const struct vnode *vn;  /* volume.lock: that one */
    struct group_set groups; /* volume.lock: that this flush may wait for */
    GQueue aside; /* volume.lock: vnodes, each with a reference, that would wait as it does */
};

struct data_state {
    uint64_t buffer_inode_max, buffer_total_max, flush_after_ns;
    GHashTable *nodes;    /* volume.lock: ino -> vnode, every one with refs > 0 */
    struct losses losses; /* volume.lock: of vnodes that ended with `unsynced` set */
    struct marks *marks;
    bool no_marks;         /* as in volume_options */
    GHashTable *inherited; /* handle -> struct volume_file, until file_inherit; or NULL */
    struct content_cache *content_cache;
    struct write_window *write_window;
    uint64_t revalidate_alone_ns; /* until then volume_revalidate reads shard by shard */
    bool lease_alone;             /* atomic: the next large block lease asks each shard by itself */

    GQueue dirty;         /* volume.lock: vnodes, each with a reference, by dirty_since */
    uint64_t dirty_bytes; /* atomic: of all buffers */
    uint64_t aside_bytes; /* atomic: of the files that are set aside (flusher.c) */
    struct flusher flushers[FLUSHERS_MAX];
    unsigned n_flushers;         /* volume.lock */
    pthread_cond_t flusher_wake; /* with volume.lock */

    GHashTable *recalled; /* volume.lock: files that other mounts wait for (append_order.c) */
    struct task_pool *recall_pool; /* by inode: stores their appends */

    _Atomic fs_ino pending_ino;     /* the file whose buffers have attributes; or 0 */
    _Atomic uint64_t joins_from_ns; /* none joins a buffer earlier (pending_attrs.c) */

    unsigned rollbacks;   /* atomic: vnodes whose old contents are saved */
    uint64_t rollback_ns; /* atomic: for so long at the most */
};

/* Where the file's blocks are stored, as far as is known. */
static inline struct content vnode_content(const struct vnode *vn)
{
    return vn->known ? inode_content(&vn->last) : content_default(vn->ino);
}

/* Deferred contents get a larger buffer: they can reuse the old space only when they are complete. */
static inline uint64_t deferred_bytes_max(const struct volume *v)
{
    return v->data->buffer_total_max / 2;
}

/* Whether writes are stored at once, because a buffer may not fit or its loss could not be recorded. */
static inline bool data_writes_through(struct volume *v)
{
    return volume_space_is_tight(v) || marks_are_full(v->data->marks);
}

/* --- vnode.c --- */

/* A new vnode that takes over the record, with one reference. NULL: its inode has one already. */
struct vnode *vnode_inherit(struct volume *v, struct saved_vnode *record);
/* With vnode.lock held. If no handle is left, the next open starts afresh, even while a flusher has it queued. */
void vnode_retire_if_lost(struct vnode *vn);
/* Takes the flush slot, in turn. -EINTR; -EIO if the file is lost. */
NODISCARD int vnode_claim(struct vnode *vn);
NODISCARD int vnode_claim_until(struct vnode *vn, uint64_t until_ns); /* or -ETIMEDOUT */
/* The same; -EBUSY as soon as a write waits for room. Unless the file has finishers, the time-out is postponed
 * while its flush advances. */
NODISCARD int vnode_claim_for_stat(struct vnode *vn, uint64_t until_ns);
/* 1: w has its result, so the slot was not taken. */
NODISCARD int vnode_claim_for(struct vnode *vn, const struct write_waiter *w);
void vnode_release(struct vnode *vn);
/* vnode_refresh for the holder of the flush slot, whose next request is to write the inode. After a success the
 * thread may have its turn, and must end that (fs/core/turn.h). */
NODISCARD int vnode_refresh_in_turn(struct vnode *vn, struct inode *ret);
/* With vnode.lock held, before data is buffered or the flush slot is taken: sets base_version. */
void vnode_begin_change(struct vnode *vn);
/* With vnode.lock held: empties one of its buffers. error: for the waiting writes; 0: it is stored. */
void vnode_end_buffer(struct vnode *vn, struct buffer *b, int error);
void vnode_drop_dirty(struct vnode *vn); /* with vnode.lock held */

/* --- suspension.c --- */
/* For the holder of the flush slot, after a change of the data under *session has returned rc. True: the change
 * has failed only because that session timed out. *session is then the next one, and the thread is bound to it. */
bool vnode_may_repeat(struct vnode *vn, int rc, uint64_t *session);

/* --- loss.c: vnode.lock is held --- */
enum {
    UNSTORED_FLUSHING = 1,
    UNSTORED_DIRTY = 2,
    UNSTORED_IN_DOUBT = 4, /* a transaction that is in flight may commit without an answer */
};
/* The acknowledged writes in these buffers. */
struct saved_writes vnode_unstored(const struct vnode *vn, unsigned which);
/* Before written data is dropped: the next fsync gives `error`, and the file is marked unless `lost` is
 * empty. The caller counts the error for the open files, and saves the vnode. */
void vnode_lose_writes(struct vnode *vn, int error, struct saved_writes lost);
void vnode_lose_rewrite(struct vnode *vn, int error); /* the same after a rollback */

/* --- restart.c --- */

/* With vnode.lock held, after a change of what their records have (fs/saved/records.h). */
void vnode_save(const struct vnode *vn);
void vnode_save_rollback(struct vnode *vn);
void file_save(const struct volume_file *f);

/* --- quota_check.c --- */
void vnode_trim_hold(struct vnode *vn); /* with vnode.lock held, when buffers have shrunk */

/* --- setattr.c --- */
/* Appends "truncated to 0" to a transaction that compares n's data version and increments it. */
void txn_emptied(struct txn *t, const struct inode *n);
/* Appends the change, except for the size, and a compare of n's head. */
void txn_setattr(struct txn *t, const struct inode *n, const struct setattr *s,
                 uint64_t size /* of n after t */);
/* Applies to n what that transaction did at this time. */
void inode_take_setattr(struct inode *n, const struct setattr *s, uint64_t time);

/* --- pending_attrs.c --- */
/* For the holder of the flush slot: adds s to the dirty buffer. False: it must be stored now. */
bool vnode_buffer_setattr(struct vnode *vn, const struct setattr *s);
/* With vnode.lock held, when the buffer that has p ends. error: it is lost. */
void vnode_end_pending_attrs(struct vnode *vn, const struct pending_attrs *p, int error);
/* With vnode.lock held: VOLUME_UID and VOLUME_GID, if a change of them is buffered or lost. */
unsigned vnode_unstored_owners(const struct vnode *vn);
/* After a setattr has set these fields, or after the last close: the loss of an earlier chown no longer counts. */
void vnode_forget_lost_owners(struct vnode *vn, unsigned which);
/* For the holder of the flush slot: whether s sets a mode that was meant for owners whose chown is lost. */
bool vnode_misses_chown(struct vnode *vn, const struct setattr *s);
/* Whether another mount may have buffered a chown of the file that is stored as n. */
bool vnode_may_have_chown_elsewhere(const struct vnode *vn, const struct inode *n);
/* With vnode.lock held. *n is `stored` with the size and times of the buffered writes. */
void vnode_overlay_pending_attrs(const struct vnode *vn, const struct inode *stored,
                                 struct inode *n);
/* What is left of p for a file that is stored as n, followed by `later`, which may be NULL. The result points to
 * *values. A transaction that applies it must compare n's head and times. */
struct setattr pending_attrs_resolve(const struct pending_attrs *p, const struct inode *n,
                                     const struct setattr *later, struct volume_attr *values);
void txn_same_times(struct txn *t, const struct inode *n); /* compares n's atime, mtime and ctime */

/* --- data.c --- */
/* Reads [off, off + n) from the cluster. 0; 1: some blocks were absent and read as zeros; or an errno.
 * *near: as for data_read_small. */
NODISCARD int data_read(struct volume *v, struct content c, void *p, size_t n, uint64_t off,
                        uint64_t *near);
/* Appends a get of a block's size and version. It asks for none of the bytes, so it succeeds even if they are
 * damaged. Returns its index. */
unsigned txn_block_size(struct txn *t, struct bytes key);
/* Writes blocks, several requests at a time. It belongs to one thread, and its waits cannot be interrupted. The holes
 * that it fills are added to *y. Unless `written` is NULL, it appends a struct found for each extent that it stores. */
struct block_count;
struct block_writer *block_writer_create(struct volume *v, struct content c, struct block_count *y,
                                         GArray *written);
/* Sends b's extents from `first` on that lie outside the inode's shard, and counts them in *y. They must stay until they
 * are stored. 0: those of all earlier calls are stored. */
NODISCARD int block_writer_send(struct block_writer *w, const struct buffer *b, unsigned first,
                                struct block_count *y);
bool block_writer_is_busy(const struct block_writer *w);
NODISCARD int block_writer_wait(struct block_writer *w); /* for the oldest request of a busy one */
void block_writer_destroy(struct block_writer *w); /* waits for all, and ignores their results */
/* Whether it is certain that nobody has changed the blocks in `written`, at most TXN_COMPARES_MAX, since then. */
bool blocks_are_unchanged(struct volume *v, struct content c, const GArray *written);
/* Makes the blocks of each struct block_range a copy of those under `source`, as they are in `snapshot` (0: now).
 * It uses the ranges up. *blocks grows by the number of blocks in them. */
NODISCARD int data_clone(struct volume *v, fs_ino content_id, fs_ino source, uint64_t snapshot,
                         GArray *ranges, uint64_t *blocks);
/* What one scan found of a range. */
struct surveyed {
    struct block_range rest; /* the part that it did not reach */
    uint32_t blocks;
};
/* Scans each struct block_range for up to `most` blocks, many at a time, and appends a struct surveyed
 * for each to the empty array `ret`. After an error that has those before the range that failed. */
NODISCARD int survey_ranges(struct volume *v, fs_ino content_id, const GArray *ranges,
                            unsigned most, GArray *ret);
/* Appends the write of one extent. False: it makes a hole. */
bool data_put_extent(struct volume *v, struct txn *t, struct content c, const struct extent *e);

/* --- block_count.c --- */
/* The blocks that one change of a file adds. The caller has the flush slot. */
struct block_count {
    struct volume *v;
    bool on;        /* they are counted */
    bool from_zero; /* the file was empty and had no count */
    bool holes;     /* there may be some below `end` */
    uint64_t end;   /* no block from this one on existed */
    uint64_t last;  /* the block that was written last */
    int64_t delta;
};
/* n: the state that the change compares. */
void block_count_begin(struct block_count *y, struct volume *v, const struct inode *n);
/* data_put_extent, and a read that shows whether the block existed, if that is not known. */
void block_count_put(struct block_count *y, struct txn *t, struct content c,
                     const struct extent *e);
/* How many of these reads, from index `first` on, found holes. */
int64_t block_count_holes(const struct txn *t, unsigned first);
/* Appends the sum to the transaction that changes the inode. */
void block_count_write(const struct block_count *y, struct txn *t, fs_ino ino);
/* After that has run: corrects the sum by its reads, and updates n->counted; 0 means unknown. */
void block_count_end(struct block_count *y, const struct txn *t, unsigned first, struct inode *n);
/* inode.counted after a change of the size. */
uint64_t block_count_after_truncate(const struct inode *n, uint64_t size);
/* Counts the blocks again if that is due. version_before: the data version before the last change. */
void block_recount(struct vnode *vn, struct inode *n, uint64_t version_before);

/* --- append.c --- */
/* Writes what b holds to the file's end, in one transaction; its offsets begin with 0. The caller has
 * the flush slot. */
NODISCARD int append_claimed(struct vnode *vn, const struct buffer *b);

/* --- append_order.c --- */
/* With vnode.lock held. True: an append or a change of attributes may be buffered now. No later change of another
 * mount overtakes it, unless that overtakes earlier ones, too. */
bool append_order_admit(struct vnode *vn);
/* Tries to make that true, which may take a request and the flush slot. False: it has not succeeded. */
bool append_order_seek(struct vnode *vn);
/* Around a transaction that reads or writes the inode, to keep its promise. The second follows success and vnode_learn. */
struct append_ask {
    struct cache_ask since;
    unsigned recalls;
};
struct append_ask append_order_ask(struct vnode *vn);
void append_order_note_reply(struct vnode *vn, struct append_ask ask, const struct txn *t);
void append_order_on_recall(struct volume *v,
                            fs_ino ino); /* for a CHANGE_INODE that is not local */

/* --- flush.c --- */
/* Stores a write without buffering it, after what is buffered. Its failure is no loss, so only the caller learns
 * of it. No old contents are saved. session: the one under which the caller found no error due. */
NODISCARD int vnode_write_through(struct vnode *vn, uint64_t session, const void *p, size_t n,
                                  uint64_t off, bool plain);
/* With vnode.lock held, before the calling thread adds data to vnode.dirty. */
void vnode_note_writer(struct vnode *vn);

/* --- flush_txn.c --- */
/* Store b, which is vnode.flushing; the caller has the flush slot. The second is for a buffer that completes the file. */
NODISCARD int flush_buffer(struct vnode *vn, const struct buffer *b);
NODISCARD int flush_last_buffer(struct vnode *vn, const struct buffer *b);
/* Whether a write spans blocks, and may be one transaction if it is flushed alone. */
bool write_is_indivisible(uint64_t off, size_t n);
/* Whether b is certain to be one transaction, even with such a range added. */
bool flush_stays_small(const struct buffer *b, uint64_t off, size_t n);
/* `hi` of a file with data up to `end`. */
uint64_t hi_step(uint64_t end);
/* Before blocks are written up to `end`. It increments the data version, too: a mount that knows the file's size
 * and version knows its `hi`. 0, and *n is updated; 1: the file has changed; or an errno. */
NODISCARD int raise_hi(struct vnode *vn, struct inode *n, uint64_t end);

/* --- flusher.c --- */
/* For a writer that finds the buffer full: true if a flusher is about to empty it, or just has. */
bool flusher_will_drain(struct vnode *vn);
/* With vnode.lock held, during a flush: whether that may take the dirty buffer, too. Only a flusher's may, and only
 * while nothing waits for its end. */
bool flusher_may_continue(struct vnode *vn);
void vnode_mark_dirty(struct vnode *vn, bool urgent);
uint64_t *
vnode_bytes(const struct vnode *vn); /* atomic: the total that its buffers count towards */
/* Whether it needs groups that have blocked another flush for OUTAGE_NS. */
bool flush_would_wait(struct vnode *vn);
/* The same, but a flush that is slow does not count while it advances. */
bool flush_would_hang(struct vnode *vn);
/* Wakes the flushers when memory is short. False: their queue is empty. */
bool flushers_hurry(struct volume *v);
bool flushers_crowded(const struct volume *v); /* memory is short: all dirty files are due */

/* --- truncate.c --- */
/* Zeroes the bytes of [n->size, end) that `except` does not cover, where a crash or an unfinished
 * truncate may have left data. *n is the inode as read; its data version may be incremented. 0; 1: the
 * file has changed, read it again; or an errno. */
NODISCARD int clean_tail(struct volume *v, struct inode *n, uint64_t end,
                         const struct buffer *except);
/* Whether what this mount did to the blocks below `end` while the file was `then` still stands, so that only the
 * transaction that shows it need be repeated. False if *then is zeroed. */
bool is_undisturbed(const struct inode *then, const struct inode *now, uint64_t end);
/* clean_tail for each try of one change, unless that of an earlier try still stands. Otherwise its scans would end
 * every turn. *cleaned is its memory, zeroed at first. */
NODISCARD int clean_tail_once(struct volume *v, struct inode *n, uint64_t end,
                              const struct buffer *except, struct inode *cleaned);
/* Frees the blocks beyond the end of a truncated file, as far as their groups answer soon. *n is its
 * state, before and after. The result is that of clean_tail; a failure costs only space. */
int free_tail(struct vnode *vn, struct inode *n);
/* The same for what a flush has left after ENOSPC: no writer is to wait for that space. */
int drop_tail(struct vnode *vn, struct inode *n);
