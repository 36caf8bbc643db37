/* SPDX-License-Identifier: Apache-2.0 */
/*
 * data.h - the inodes that are in use on this mount (vnodes), and their contents: write buffers,
 * flushes, blocks and truncation.
 *
 * Threads: vnode.lock guards one inode's buffers and its last known state. volume.lock may be taken
 * under it; no request is sent under it. A thread that changes an inode's data in the cluster (flush,
 * append, truncate, punch) first takes its flush slot (vnode_claim). That is not a mutex, so it can be
 * held across requests, and the wait for it can be cancelled.
 *
 * Flusher threads write back what nobody flushes, 1 s after the first dirty byte.
 */
#pragma once

#include "fs/core/core.h"
#include "fs/data/buffer.h"
#include "fs/data/rollback.h"
#include "fs/saved/marks.h"
#include "cluster/base/progress.h"

#define DIRTY_NS  UINT64_C(1000000000)
#define OUTAGE_NS UINT64_C(3000000000) /* longer than it takes to replace a leader */

/* Why appends and attributes may be buffered (append_order.c). With vnode.lock; times are those of clock_mono_ns. */
struct append_order {
    bool is_promised;               /* the inode is recalled before another mount changes it */
    bool is_joinable;               /* one was buffered under that promise, and none stored since */
    _Atomic unsigned recalls;       /* that may have been of it */
    unsigned logged;                /* appends in a row that went to the write-back log */
    uint64_t awaited_until_ns;      /* other mounts may wait for the buffered ones */
    uint64_t yields_until_ns;       /* none is buffered, so that their next try succeeds */
    _Atomic uint64_t seeks_from_ns; /* no promise is sought earlier */
    _Atomic uint64_t waits_from_ns; /* no lease is awaited earlier */
};

/* An inode in use here: open, dirty, locked, or just being worked on. Only this layer changes its
 * buffers, its flush slot, its errors and `last`. */
struct vnode {
    struct volume *v;
    fs_ino ino;
    bool unnamed; /* made without a name, so it may get its first link; set before others see it */
    _Atomic bool is_made_here; /* by the call that first opened it; not saved */
    /* VOLUME_UID and VOLUME_GID, if a buffered change of them is lost. Changed with `lock`. */
    _Atomic unsigned lost_owners;
    /* It is `unnamed`, and no link was sent, so no other mount can have taken its locks. Not saved, because
     * 0.7.0 would not clear it. */
    _Atomic bool never_linked;
    unsigned refs, opens;   /* volume.lock */
    _Atomic bool is_marked; /* by vnode_mark_dirty, since a flush last took the buffer */
    bool queued;            /* volume.lock: in the flushers' queue, or set aside */
    uint64_t dirty_since;   /* volume.lock; 0: due at once, or not in the queue */

    progress_counter progress; /* of its flushes */

    pthread_mutex_t lock;
    pthread_cond_t changed; /* the flush slot became free, or an unlock ended */
    bool claimed;           /* a thread has the flush slot */
    bool streams;           /* a flusher has it, and will take what fills the buffer meanwhile */
    unsigned claimants;     /* threads that wait for it */
    _Atomic unsigned finishers; /* threads that flush it for close or fsync */
    unsigned blocked;           /* writes that wait for room in the buffers */
    uint64_t refill_ns; /* until when the writer that last waited is expected to wait again */
    bool known;         /* `last` holds something */
    struct inode last;  /* the newest state seen of the cluster's inode (no target) */
    struct buffer dirty, flushing;
    /* The data version on which they and the holder of the flush slot build. Only this mount's commits
     * advance it meanwhile. */
    uint64_t base_version;
    struct file_users users;
    unsigned writable; /* handles that may write */
    /* While there was one, and after the last setattr without fields (fs/tree/attr.c). */
    bool capability_removed;
    uint64_t writer;       /* session_pin.writer of the last write to them */
    bool mixed;            /* they may also hold data of other writers */
    struct setattr *along; /* flush slot: goes with the flush's last transaction; or NULL */
    struct rollback rollback;
    struct quota_hold hold; /* for the growth that its buffers will cause */
    bool aside;             /* atomic: they count as laid aside; changed with the lock */
    uint64_t appended; /* the file's data version after the last append here; 0: there was none */
    uint64_t own_version; /* the same, advanced by this mount's other changes that follow it */
    uint64_t shared_ns;   /* when it was seen that others change the file, too; 0: never */
    bool alternates;      /* that was seen at the last append */
    struct append_order order;
    uint64_t raced_until_ns; /* flush slot: until then a record is one transaction (flush_txn.c) */
    uint64_t drops;          /* flushes ended: what was read before may miss what they dropped */
    _Atomic uint64_t flushed_ns; /* when the last successful vnode_flush took the buffer */
    uint64_t written_ns;         /* wall time of the last buffered write; */
    uint64_t touched_ns;         /* and of the last buffered touch */
    int error;                   /* of the last failed flush; handle.c says who reports it */
    uint64_t errors;
    bool unsynced;                      /* data was lost, and no fsync has reported that */
    const struct volume_file *rewriter; /* the open file that last truncated it to rewrite it */
    uint64_t session;       /* since which other mounts know that it is in use; 0: not open yet */
    _Atomic bool suspended; /* its session has ended, and calls wait for the recovery */
    bool had_buffers;       /* when it was suspended */
    /* No change that failed under the first of these, or earlier, is repeated. Under the second, the file has changed. */
    uint64_t fenced_session, changed_session;
    bool append_undone; /* flush slot: the append that has just failed has surely changed nothing */
    bool loss_reported; /* the loss of `flushing` is counted in `errors` already */
    bool lost; /* atomic: it may be reclaimed, or its logged changes are lost; -EIO for good */
    _Atomic bool lock_lost;    /* it is `lost` only because a lock is, and until its last close */
    struct vnode_locks *locks; /* fs/lock's; NULL, or one block that is freed with the vnode */

    bool inherited; /* from an earlier process, so it is open although `last` may be unknown */
    struct saved_vnode *record; /* NULL: nothing is saved, or it has left the table */
    struct saved_rollback *rollback_record;
};

/* The last write of a kernel through one open file; see volume_write_piece. */
struct write_trail {
    uint64_t end; /* where it ended, or failed */
    size_t n;     /* 0: it failed, or there was none */
    int error;    /* a loss that it reported, perhaps in vain */
};

struct volume_file {
    struct vnode *vn;
    _Atomic int flags;
    bool updater;           /* it counts in vnode.users.updaters */
    uint64_t errors_seen;   /* vnode.lock */
    uint64_t errors_synced; /* vnode.lock: the same for fsync alone */
    int page_error;         /* vnode.lock: a page of a mapping was lost, and no fsync has said so */
    struct write_trail trail; /* vnode.lock */
    _Atomic bool wrote;
    _Atomic bool truncated;    /* it has truncated the file to rewrite it */
    uint64_t read_near;        /* atomic: bytes */
    struct pinned *pinned;     /* or NULL; of the one thread that calls volume_read_pinned */
    struct saved_file *record; /* vnode.lock; or NULL */
};

/* Whether a write with these flags is durable when write(2) returns. */
static inline bool file_bypasses(int flags)
{
    return flags & (O_SYNC | O_DSYNC | O_DIRECT);
}

/* With vnode.lock held: the size that this mount shows of a file that has this one in the cluster. */
static inline uint64_t vnode_size(const struct vnode *vn, uint64_t size)
{
    uint64_t flushing = vn->flushing.tail ? 0 : buffer_end(&vn->flushing);
    uint64_t dirty = vn->dirty.tail ? 0 : buffer_end(&vn->dirty);
    return MAX(size, MAX(flushing, dirty));
}

/* With vnode.lock held. */
static inline bool vnode_is_buffered(const struct vnode *vn)
{
    return !buffer_empty(&vn->dirty) || !buffer_empty(&vn->flushing);
}

/* --- vnode.c --- */
struct data_state *data_create(const struct volume_options *o);
void data_destroy(struct data_state *d); /* no vnode is left */
change_fn vnodes_on_change; /* for CHANGE_INODE, COMMITTED and LOST; ctx is the volume */

struct vnode *vnode_get(struct volume *v, fs_ino ino);  /* creates it if necessary */
struct vnode *vnode_find(struct volume *v, fs_ino ino); /* NULL if not in use */
void vnode_put(struct vnode *vn);
DEFINE_CLEANUP(struct vnode *, vnode_put)
/* With volume.lock held, and valid only so long: takes no reference. NULL if not in use. */
const struct vnode *vnode_peek(struct volume *v, fs_ino ino);
GPtrArray *vnodes_all(struct volume *v); /* the array holds a reference on each */
unsigned vnode_opens(struct vnode *vn);  /* how many open files it has */

/* With vnode.lock held: waits for `changed`, or for a moment. 0 or -EINTR; check again. */
NODISCARD int vnode_wait(struct vnode *vn);

/* Records a state of the inode that was read from the cluster, unless a newer one is known. */
void vnode_learn(struct vnode *vn, const struct inode *n);
NODISCARD int vnode_refresh(struct vnode *vn, struct inode *ret); /* inode_read + learn */
NODISCARD int vnode_newest(struct vnode *vn, struct inode *ret);  /* inode_get + learn */
/* The last known state; reads the inode if there is none. */
NODISCARD int vnode_known(struct vnode *vn, struct inode *ret);

/* For an open file: makes sure that other mounts learn of its use under this live session. After a
 * session has ended, that reads the link count again. -EIO: the file is lost. */
NODISCARD int vnode_hold(struct vnode *vn, uint64_t session);
/* After a block of an open file was found missing. `now` was read after that. -EIO: another mount may have reclaimed
 * the block. This mount's session has then ended, which it may learn much later. */
NODISCARD int inode_confirm_hole(const struct inode *now);
/* Records that it had links when it was read under this registered session. */
void vnode_held(struct vnode *vn, uint64_t session);

/* --- suspension.c: the end of a session (fs/session_recovery.h) --- */
/* Call it after volume_live_session, and before errors are checked. 0 or -EINTR. */
NODISCARD int vnode_await_recovery(struct vnode *vn);
/* With vnode.lock held. False: it has nothing to recover, or is suspended already. */
bool vnode_suspend(struct vnode *vn, bool has_lockers);
void vnode_end_suspension(struct vnode *vn);
enum buffer_verdict {
    BUFFERS_KEPT,
    BUFFERS_KEPT_IF_UNSENT, /* the file has changed, perhaps by the request that was in flight */
    BUFFERS_CONFLICT,       /* it has changed, and the buffers may overwrite that */
    BUFFERS_LOST,
};
/* For a suspended file, once no old write can land. session: the live one. */
NODISCARD int vnode_judge_buffers(struct vnode *vn, uint64_t session, enum buffer_verdict *ret);
/* session: the last one that has ended. */
void vnode_apply_verdict(struct vnode *vn, uint64_t session, enum buffer_verdict verdict);
/* With vnode.lock held. One error would not do: SQLite would roll its journal back over the commits of the
 * lock's next holder. So the file gives -EIO until its last close, except with volume_options.no_marks. */
void vnode_lose_lock(struct vnode *vn);

/* --- handle.c --- */
struct volume_file *file_create(struct vnode *vn, int flags); /* takes over a reference */
void file_destroy(struct volume_file *f);                     /* after its last flush */
/* What an operation on f returns if its own result was rc: an error that f has not reported yet comes
 * first, and counts as reported. */
int file_report_error(struct volume_file *f, int rc);
/* The same for close, which also repeats a report that the program may not have seen, and counts as none. */
int file_report_close(struct volume_file *f, int rc);
/* The same for fsync and synchronous writes, which report every loss since the last of them. */
int file_report_sync(struct volume_file *f, int rc);
/* A write or clone through f returns `done` to its program. Returns that. */
int64_t file_note_result(struct volume_file *f, int64_t done);
/* The kernel could not write n bytes of a mapping through f. The program has not seen that error. */
void file_note_lost_page(struct volume_file *f, uint64_t off, size_t n, int error);
static inline bool file_is_lost(const struct volume_file *f) /* for good */
{
    return __atomic_load_n(&f->vn->lost, __ATOMIC_RELAXED);
}
/* f truncates the file for good, not to rewrite it. */
void file_end_rewrite(struct volume_file *f);
/* f has emptied the file, so it no longer matters what was lost of it. */
void file_forget_losses(struct volume_file *f);
/* Whether another open file is rewriting the file, so that f's release says nothing of the new contents. */
bool file_is_superseded(const struct volume_file *f);
/* Around a write at `off` that may be a piece of a system call. The first returns an error to report again, or 0, and
 * sets *ret_seen for the second. done: the write's count or errno. */
NODISCARD int file_begin_piece(struct volume_file *f, uint64_t off, uint64_t *ret_seen);
void file_end_piece(struct volume_file *f, uint64_t off, uint64_t seen, int64_t done);

/* --- loss.c: files that have lost writes (fs/saved/marks.h) --- */
struct marks *volume_marks(const struct volume *v);
/* After a read up to `end`, for a flush may fail meanwhile. -EIO: it may have missed a lost write. */
NODISCARD int vnode_check_read(struct vnode *vn, uint64_t end);
/* marks_check_write for a write at `off`. */
NODISCARD int file_check_overwrite(struct volume_file *f, uint64_t off);
/* inode_to_attr for programs, which see at least the size that they have written. */
void inode_show(struct volume *v, const struct inode *n, struct volume_attr *ret);
/* Before a rename or link: stores the file's data. -EIO: it has lost some, and nobody knows yet. */
NODISCARD int inode_prepare_name(struct volume *v, fs_ino ino, bool replaces);
/* Before a stat, and before an open: they wait for errors that are about to end. n: the file's row. 0 or -EINTR. */
NODISCARD int inode_await_grace(struct volume *v, fs_ino ino);
NODISCARD int vnode_await_usable(struct vnode *vn, const struct inode *n, int flags);
/* Increments the data version in a transaction that neither reads nor compares it. No CHANGE_COMMITTED follows, so
 * a mark would take that for another mount's change. */
void txn_step_unread(struct volume *v, struct txn *t, fs_ino ino);
void data_expire_marks(struct volume *v); /* call it periodically; it sends no request */
/* The user accepts all losses, as by an fsync of each file and volume_resume. */
NODISCARD int data_resume(struct volume *v);
/* What has become of a file's buffered writes, for callers that keep their own marks. It sends no request. */
struct buffer_state {
    uint64_t losses; /* rises with each loss; comparable only while the file stays open */
    struct saved_writes unstored;
    bool rolled_back; /* the last rewrite was */
    bool revocable;   /* it was, or still may be */
};
struct buffer_state inode_buffer_state(struct volume *v, fs_ino ino);
/* marks_list, without the files that turn out by until_ns to be deleted. The caller frees it. */
GArray *data_list_marks(struct volume *v, uint64_t until_ns);

/* --- restart.c --- */

/* Before the volume is used: takes over the open files and losses in volume.saved. */
void data_restore(struct volume *v);
/* From now on f is part of the saved state, under this number. */
void file_save_as(struct volume_file *f, uint64_t handle);
/* The file that an earlier process had saved under this number, once; or NULL. Not thread safe, like the next. */
struct volume_file *file_inherit(struct volume *v, uint64_t handle);
void data_close_inherited(struct volume *v); /* those that nobody has asked for */
/* Opens a file of a snapshot again, without a request. */
struct volume_file *file_reopen(struct volume *snapshot, fs_ino ino, int flags);
/* Stores all buffers and the write-back log, so that an exit loses nothing that was written before this call.
 * Returns a file that still has buffered data, or 0. Without writers, that is a rewrite on a full disk. */
fs_ino data_drain(struct volume *v);

/* --- read.c --- */
/* Reads [off, off + n), including buffered writes. A count or an errno. *near: how many bytes came from
 * the client's local node. */
int64_t read_settled(struct vnode *vn, void *p, size_t n, uint64_t off, uint64_t *near);
/* Whether the cache of small files lacks the contents of n, and would take them. */
bool contents_are_wanted(struct volume *v, const struct inode *n);
/* Caches the blocks that one transaction has read from the cluster together with n, if they are wanted. */
void contents_offer(struct volume *v, const struct inode *n,
                    const struct bytes blocks[BLOCKS_WITH_INODE]);
size_t contents_bytes(struct volume *v);
void contents_shrink(struct volume *v, size_t bytes); /* evicts down to that */

/* --- write.c --- */
/* Buffers a write, or stores it at once if it may not fit. session: the one under which the caller found no
 * error due. plain: by an unprivileged user, so the flush clears setuid and setgid. A count, which is short if
 * an error came halfway, or an errno for file_report_error. w: NULL, or for file_end_write, which must follow. */
int64_t file_write(struct volume_file *f, uint64_t session, const void *p, size_t n, uint64_t off,
                   bool plain, struct write_waiter *w);
/* With `waits`: returns when the write's own data is stored or has failed, so that concurrent writes share a flush.
 * 0, the error of that flush, or -EINTR. */
NODISCARD int file_end_write(struct volume_file *f, struct write_waiter *w, bool waits);

/* --- quota_check.c --- */
/* Call these around a change that may make the file `n` bytes long, or with `append` so much longer. -EDQUOT:
 * its quota forbids that. vnode_grown ends the hold, whatever became of the change. */
NODISCARD int vnode_may_grow(struct vnode *vn, uint64_t n, bool append, struct quota_hold *ret);
void vnode_grown(struct vnode *vn, struct quota_hold *hold);
/* After a write or clone through f got -EDQUOT: restores the contents that f has truncated (rollback.h), if they
 * fit. Returns the error for that call. */
NODISCARD int file_exceeds_quota(struct volume_file *f);

/* --- append.c --- */
/* file_write for O_APPEND. */
int64_t file_append(struct volume_file *f, uint64_t session, const void *p, size_t n, bool plain);
/* Before the file is looked at: writes the appends that are gathered. Only -EINTR is an error. */
NODISCARD int vnode_place_appended(struct vnode *vn);

/* --- append_order.c --- */
void append_order_init(struct volume *v);
void append_order_stop(struct volume *v); /* waits for its threads */
void append_order_finish(struct volume *v);

/* --- getattr.c --- */
/* The inode with the size and attributes that its buffers give it. */
NODISCARD int getattr_settled(struct vnode *vn, struct inode *n);
bool inode_has_buffers(struct volume *v, fs_ino ino);
/* Rises while a flush of the file advances, whichever thread runs it. It takes no lock. */
uint64_t file_flush_progress(const struct volume_file *f);
/* Whether a kernel may cache the attributes in its row: no buffer and no loss changes what reads give. */
bool inode_is_cacheable(struct volume *v, fs_ino ino);

/* --- setattr.c --- */
/* With VOLUME_SIZE: nothing is changed if the file is that large already. */
#define VOLUME_GROW (1U << 31)
/* setattr.acl becomes the access ACL, and gives the mode its permission bits unless it is empty. */
#define VOLUME_ACL (1U << 30)
struct acl;
/* A change of attributes on its way. */
struct setattr {
    const struct volume_caller *who;
    unsigned which;
    const struct volume_attr *a;
    const struct acl *acl;
    uint64_t session;             /* under which it is made */
    bool done;                    /* a flush took it along */
    struct volume_file *rewriter; /* that truncates to 0, so the old contents are saved; or NULL */
    bool again;                   /* .. after a rollback: only if the file is unchanged since */
};
/* Flushes the inode and changes its attributes, unless the change can join the buffer. s.which is not 0. */
NODISCARD int inode_setattr(struct volume *v, fs_ino ino, struct setattr s,
                            struct volume_attr *ret);
/* Before a change of the data: removes file capabilities, and with `mode` (an unprivileged writer)
 * setuid and setgid. No request if there are none. */
NODISCARD int inode_drop_privilege(struct vnode *vn, bool mode);

/* --- pending_attrs.c --- */
/* Whether a change of its owners or times is buffered. */
bool inode_has_pending_attrs(const struct volume *v, fs_ino ino);
/* If a volume has callers with `is_writer`, this must precede each change that other mounts can observe, except a setattr
 * of the file that has the buffered ones. changed: the file or directory that is about to change. The thread has no flush
 * slot. 0 or -EINTR; a loss is reported to the file's handles. */
NODISCARD int data_store_pending_attrs(struct volume *v, fs_ino changed);

/* --- flush.c --- */
enum flush_reason {
    FLUSH_FSYNC,
    FLUSH_CLOSE,          /* close(2) of one descriptor for writing */
    FLUSH_CLOSE_READER,   /* the same of one for reading */
    FLUSH_RELEASE,        /* the last reference to an open file is gone */
    FLUSH_RELEASE_READER, /* the same of one that was open for reading */
    FLUSH_STAT,
    FLUSH_TRY,          /* volume_try_flush */
    FLUSH_SYNC,         /* fsync of another file or of a directory, with write-back */
    FLUSH_TIMER,        /* a flusher thread */
    FLUSH_TIMER_CLOSED, /* the same, and nobody has the file open here */
    FLUSH_MEMORY,       /* a writer has reached a limit of the buffers */
    FLUSH_NO_SPACE,     /* a write that may not fit waits for the result */
    FLUSH_BARRIER,      /* what follows is ordered after the data: link, rename, unlock, ... */
    /* With the flush slot held: */
    FLUSH_MODIFY,  /* before setattr, an append or a punch */
    FLUSH_WRITE,   /* a synchronous write, or the page of a mapping */
    FLUSH_REWRITE, /* before a truncation that saves the old contents */
    FLUSH_REASONS
};
/* Writes the file's buffer to the cluster. If that fails, the data is dropped and each handle reports
 * the error once. STAT and RELEASE do not wait for an unreachable group. On a full disk, STAT, SYNC, TIMER,
 * MEMORY and a reader's reasons may leave the data buffered (rollback.h). */
NODISCARD int vnode_flush(struct vnode *vn, enum flush_reason reason);
/* vnode_find and vnode_flush. */
NODISCARD int inode_flush(struct volume *v, fs_ino ino, enum flush_reason reason);

/* For fsync of any file or directory. With write-back it flushes the buffers of all files and waits for the log,
 * so that every earlier operation is durable. An error of a flush goes to that file's handles. */
NODISCARD int data_sync(struct volume *v);
NODISCARD int data_sync_all(struct volume *v); /* the same without write-back, too */
/* Flushes the files that hold data of this session_pin.writer. An error of a flush goes to that file's handles.
 * force: also an incomplete rewrite, which then fails on a full disk (rollback.h). 0: none of the data is buffered any
 * more; -EAGAIN: such a rewrite is, or another flush is stuck; -EINTR. */
NODISCARD int data_settle(struct volume *v, uint64_t writer, bool force);

/* --- flusher.c --- */
NODISCARD int flusher_start(struct volume *v); /* with volume.lock held; -EAGAIN */
void flushers_stop(struct volume *v);          /* when all is flushed; volume.stopping is set */

/* --- truncate.c --- */
/* Flushes the file and makes a hole of [off, end). */
NODISCARD int vnode_punch(struct vnode *vn, uint64_t off, uint64_t end);

/* --- clone.c --- */
/* volume_clone. session: the one under which the caller found no error due. */
int64_t vnode_clone(struct vnode *to, struct vnode *from, uint64_t off, uint64_t n,
                    uint64_t session);

/* --- data.c --- */
/* Blocks [from, to) that one key range in one shard covers. */
struct block_range {
    unsigned shard;
    uint64_t from, to;
};
/* Splits blocks [from, to) into such ranges: at most one for each shard, and one more. */
GArray *data_ranges(struct volume *v, struct content c, uint64_t from, uint64_t to);
/* A block, and the version of its key. */
struct found {
    uint32_t block;
    uint64_t version;
};
/* Appends the next `most` existing blocks of a range to ret, and advances *from. Their versions cost
 * as much as reading the blocks; without `versions` they are 0. */
NODISCARD int scan_blocks(struct volume *v, fs_ino content_id, const struct block_range *r,
                          uint64_t *from, unsigned most, bool versions, GArray *ret);
/* Reads the inode and a range within its shard in one request. content_id: as last known. *near grows
 * by the bytes that came from the client's local node. */
NODISCARD int data_read_small(struct volume *v, fs_ino ino, fs_ino content_id, void *p, size_t n,
                              uint64_t off, struct inode *ret, uint64_t *near);
/* Deletes every key of [lo, hi), in bounded steps. *count (may be NULL) grows by their number. */
NODISCARD int delete_range(struct volume *v, struct bytes lo, struct bytes hi, uint64_t *count);

/* --- block_count.c --- */
bool inode_has_holes(const struct inode *n); /* according to its block count */
