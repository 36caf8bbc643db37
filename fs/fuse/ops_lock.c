/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ops_lock.c - flock(2) and fcntl(2) locks: who owns one, and when it goes.
 */
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "fs/data/data.h"
#include "fs/fuse/base/held_locks.h"
#include "fs/fuse/handles.h"
#include "fs/lock/lock.h"
#include "fs/fuse/base/slots.h"

#define FLUSH_THREADS 64

/* --- for the unlock barrier --- */

/* On a full disk, a flush may succeed and leave a rewrite buffered. */
static uint64_t unstored(void *volume, uint64_t ino, uint64_t written_ns)
{
    if (ino == BARRIER_TRANSACTIONS)
        return volume_is_in_doubt(volume);
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(volume, ino);
    if (!vn)
        return 0;
    pthread_mutex_lock(&vn->lock);
    const bool is_stored = !vnode_is_buffered(vn) ||
                           (vn->flushed_ns > written_ns && vn->rollback.state != ROLLBACK_DEFERRED);
    const uint64_t bytes = is_stored ? 0 : MAX(vn->dirty.bytes + vn->flushing.bytes, 1);
    pthread_mutex_unlock(&vn->lock);
    return bytes;
}

/* The file's handles report a failure. */
static int store(void *volume, void *request, uint64_t ino, uint64_t handle UNUSED,
                 enum barrier_store how)
{
    if (ino == BARRIER_TRANSACTIONS)
        return volume_await_abandoned(volume);
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(volume, ino);
    struct vnode *own = request ? request_flushes(request, vn) : NULL;
    int err = vnode_flush(vn, FLUSH_SYNC);
    if (err == 0 && how != STORE_AHEAD && rollback_is_empty(vn))
        err = vnode_flush(vn, how == STORE_FINAL ? FLUSH_CLOSE : FLUSH_NO_SPACE);
    if (request)
        (void)request_flushes(request, own);
    return err == -EINTR ? err : 0;
}

static bool defer(void *volume, uint64_t ino, const struct lock_debt *debt, bool is_large)
{
    return locks_defer(volume, ino, debt, is_large);
}

static struct lock_debt deferred(void *volume, uint64_t ino)
{
    return locks_deferred(volume, ino);
}

static bool is_cancelled(void *request UNUSED)
{
    return volume_backoff(0) < 0;
}

/* The time is taken after dirty_pages_owe, so that a payment that has missed these pages finds its debt changed. */
static int settle_pages(void *volume, void *request, const struct fuse_in_header *h)
{
    if (!dirty_pages_owe(h->nodeid, h->pid))
        return 0;
    const struct lock_debt debt = lock_debt_of_pages(clock_mono_ns());
    return locks_defer(volume, h->nodeid, &debt, false)
               ? 0
               : dirty_pages_write_back(h->nodeid, is_cancelled, request);
}

struct unlock_barrier *locks_create_barrier(struct volume *v)
{
    static const struct barrier_ops ops = {unstored, store,        defer,
                                           deferred, is_cancelled, settle_pages};

    return barrier_create(&ops, v, FLUSH_THREADS);
}

/* --- for the delegations --- */

static int pay(void *daemon, fs_ino locked, const struct lock_debt *debt)
{
    const struct daemon *d = daemon;

    if (debt->has_pages && (dirty_pages_write_back(locked, is_cancelled, NULL) < 0 ||
                            inode_flush(d->volume, locked, FLUSH_SYNC) == -EINTR))
        return -EINTR;
    return barrier_pay(d->barrier, debt);
}

static bool list_files(void *daemon, const struct lock_debt *debt, GArray *ret)
{
    const struct daemon *d = daemon;

    return barrier_list_files(d->barrier, debt, ret);
}

void locks_start_paying(struct daemon *d)
{
    locks_set_debtor(d->volume,
                     (struct lock_debtor){pay, list_files, dirty_pages_prove_clean, d, slot_park});
}

/* --- requests --- */

int locks_closed(struct request *r, fuse_ino_t ino, const struct fuse_file_info *fi)
{
    struct volume_lock unlock = {.owner = fi->lock_owner, .end = UINT64_MAX, .type = F_UNLCK};

    /* POSIX: any close drops them. Nobody would try again, so the caller may go, the unlock not. It
     * comes first: the next owner of the same name waits for it. */
    slot_owe_unlock(true);
    const bool is_observable =
        !lock_owners_is_empty(r->d->lock_owners) || inode_has_buffers(r->d->volume, ino);
    (void)lock_owners_set(r->d->lock_owners, ino, &unlock, 0);
    volume_thread_cancel(NULL);
    if (is_observable)
        (void)!request_keep_order(r, false);
    int err =
        barrier_wait(&r->barrier, r) < 0 ? 0 : volume_setlk(r->d->volume, ino, &unlock, false);
    slot_owe_unlock(false);
    volume_thread_cancel(r->cancel);
    return err;
}

int locks_release(void *volume, fs_ino ino, const struct volume_lock *unlock)
{
    if (volume_setlk(volume, ino, unlock, false) < 0) /* it goes with the session */
        log_limited(LOG_WARN, "unlock at release", "unlock at close failed ino=%llu",
                    (unsigned long long)ino);
    return 0;
}

static struct volume_lock lock_of(const struct fuse_file_info *fi, const struct flock *f)
{
    return (struct volume_lock){.owner = fi->lock_owner,
                                .start = (uint64_t)f->l_start,
                                .end = f->l_len == 0 ? UINT64_MAX
                                                     : (uint64_t)(f->l_start + f->l_len - 1),
                                .type = f->l_type,
                                .pid = (uint32_t)f->l_pid};
}

static void op_getlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *f)
{
    struct volume_lock lock = lock_of(fi, f);
    struct request r;

    request_begin(&r, req);
    int err = lock_owners_getlk(r.d->lock_owners, ino, &lock);
    if (err < 0) {
        request_error(&r, err);
        return;
    }
    f->l_type = (short)lock.type;
    f->l_whence = SEEK_SET;
    f->l_start = (off_t)lock.start;
    f->l_len = lock.end == UINT64_MAX ? 0 : (off_t)(lock.end - lock.start + 1);
    f->l_pid = (pid_t)lock.pid;
    if (request_end(&r))
        (void)fuse_reply_lock(req, f);
}

static void set_lock(fuse_req_t req, fuse_ino_t ino, const struct fuse_file_info *fi,
                     struct volume_lock *lock, bool wait)
{
    struct handle *h CLEANUP(handle_unref) = handle_ref(fi);
    bool unlock = lock->type == F_UNLCK;
    struct request r;
    int err = -ENOLCK;

    request_begin(&r, req);
    lock->pid = request_lock(channel_request())->lk.pid; /* libfuse tells no pid for an flock */
    if (!unlock)
        (void)lock_owners_set(r.d->lock_owners, ino, lock, h->record->number);
    r.worker->attempts = true;
    locks_thread_report(&r.worker->attempts);
    /* An unlock waits for nobody, so that no signal ends it early. */
    if (!wait || unlock || request_waits(&r, WAITS_FOR_LOCK))
        err = request_keep_order(&r, false) ?: barrier_wait(&r.barrier, &r) ?: lock_owners_setlk(r.d->lock_owners, ino, lock, wait);
    locks_thread_report(NULL);
    if (unlock && lock->flock && err == 0)
        (void)lock_owners_set(r.d->lock_owners, ino, lock, 0);
    if (!unlock && err == 0 && invalidate_is_due(r.d->kcache, ino)) {
        slot_park(true);
        invalidate_for_lock(r.d->kcache, ino);
        slot_park(false);
    }
    request_error(&r, err);
}

static void op_setlk(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, struct flock *f,
                     int sleep)
{
    struct volume_lock lock = lock_of(fi, f);

    set_lock(req, ino, fi, &lock, sleep != 0);
}

/* An flock belongs to the open file, so its handle is the owner. The kernel's name for that is free
 * for the next file as soon as this one is closed, but RELEASE comes later: it would let go of the
 * other one's lock. */
static void op_flock(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, int op)
{
    struct volume_lock lock = {.flock = true,
                               .owner = fi->fh,
                               .end = UINT64_MAX,
                               .type = (op & LOCK_EX)   ? F_WRLCK
                                       : (op & LOCK_SH) ? F_RDLCK
                                                        : F_UNLCK};

    set_lock(req, ino, fi, &lock, !(op & LOCK_NB));
}

void ops_lock_fill(struct fuse_lowlevel_ops *ops)
{
    ops->getlk = op_getlk;
    ops->setlk = op_setlk;
    ops->flock = op_flock;
}
