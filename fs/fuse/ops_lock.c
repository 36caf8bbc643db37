/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ops_lock.c - flock(2) and fcntl(2) locks: who owns one, and when it goes.
 */
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "fs/fuse/daemon.h"
#include "fs/schema/schema.h"

#define RELEASE_NS UINT64_C(500000000) /* longer than the kernel takes from FLUSH to RELEASE */

/* FLUSH names the process that closes a file, whose fcntl locks go. But the owner of an F_OFD_SETLK
 * is the open file itself, by a name that RELEASE does not say. So owners are remembered, each with
 * the handle that asked last: the next open file may be called the same before RELEASE comes. */
struct locker {
    fuse_ino_t ino;
    uint64_t owner;
    bool flock;
    const struct handle *h;
    bool ends;          /* its RELEASE has come */
    uint64_t closed_ns; /* the last FLUSH of h; 0: none */
};
static pthread_mutex_t lockers_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t locker_gone = PTHREAD_COND_INITIALIZER;
static GArray *lockers;
static uint64_t releases[256]; /* by inode: steps with each RELEASE that let go of a lock */

/* The n-th; NULL: there are no more. With the lock held. */
static struct locker *locker_at(guint n)
{
    return lockers && n < lockers->len ? &g_array_index(lockers, struct locker, n) : NULL;
}

/* h NULL: it has let go of all. */
static void set_locker(fuse_ino_t ino, const struct volume_lock *lock, const struct handle *h)
{
    const struct locker new = {.ino = ino, .owner = lock->owner, .flock = lock->flock, .h = h};
    const struct locker *l;

    pthread_mutex_lock(&lockers_lock);
    for (guint i = 0; (l = locker_at(i)); i++)
        if (l->ino == ino && l->owner == lock->owner && l->flock == lock->flock)
            g_array_remove_index_fast(lockers, i--);
    if (h && !lockers)
        lockers = g_array_new(FALSE, FALSE, sizeof(new));
    if (h)
        g_array_append_val(lockers, new);
    pthread_cond_broadcast(&locker_gone);
    pthread_mutex_unlock(&lockers_lock);
}

/* One that asked through h last and has not let go. */
static bool find_locker(const struct handle *h, struct locker *ret)
{
    struct locker *l;

    pthread_mutex_lock(&lockers_lock);
    for (guint i = 0; (l = locker_at(i)) && l->h != h; i++)
        ;
    if (l) {
        l->ends = true;
        *ret = *l;
    }
    pthread_mutex_unlock(&lockers_lock);
    return l != NULL;
}

static void remove_locker(const struct locker *gone)
{
    const struct locker *l;

    pthread_mutex_lock(&lockers_lock);
    releases[ino_hash(&gone->ino) % ARRAY_LEN(releases)]++;
    for (guint i = 0; (l = locker_at(i)); i++)
        if (l->h == gone->h && l->owner == gone->owner && l->flock == gone->flock)
            g_array_remove_index_fast(lockers, i--);
    pthread_cond_broadcast(&locker_gone);
    pthread_mutex_unlock(&lockers_lock);
}

int locks_closed(struct request *r, fuse_ino_t ino, const struct fuse_file_info *fi)
{
    struct volume_lock unlock = {.owner = fi->lock_owner, .end = UINT64_MAX, .type = F_UNLCK};

    /* POSIX: any close drops them. Nobody would try again, so the caller may go, the unlock not. It
     * comes first: the next owner of the same name waits for it. */
    set_locker(ino, &unlock, NULL);
    volume_thread_cancel(NULL);
    int err = volume_setlk(r->d->volume, ino, &unlock, false);
    volume_thread_cancel(r->cancel);
    return err;
}

void locks_flushed(const struct handle *h)
{
    struct locker *l;

    pthread_mutex_lock(&lockers_lock);
    for (guint i = 0; (l = locker_at(i)); i++)
        if (l->h == h)
            l->closed_ns = clock_mono_ns();
    pthread_mutex_unlock(&lockers_lock);
}

void locks_released(struct request *r, fuse_ino_t ino, const struct handle *h)
{
    struct locker l;

    while (find_locker(h, &l)) {
        const struct volume_lock unlock = {
            .flock = l.flock, .owner = l.owner, .end = UINT64_MAX, .type = F_UNLCK};
        if (volume_setlk(r->d->volume, ino, &unlock, false) < 0) /* it goes with the session */
            log_limited(LOG_WARN, "unlock at release", "ino=%llu", (unsigned long long)ino);
        remove_locker(&l);
    }
}

static uint64_t releases_of(fuse_ino_t ino)
{
    pthread_mutex_lock(&lockers_lock);
    uint64_t n = releases[ino_hash(&ino) % ARRAY_LEN(releases)];
    pthread_mutex_unlock(&lockers_lock);
    return n;
}

static bool may_end(fuse_ino_t ino, uint64_t now)
{
    const struct locker *l;

    for (guint i = 0; (l = locker_at(i)); i++)
        if (l->ino == ino && (l->ends || (l->closed_ns && now < l->closed_ns + RELEASE_NS)))
            return true;
    return false;
}

/* close(2) returns before RELEASE comes, so a lock may stand in the way that is nobody's any more.
 * Whether a FLUSH was the last one nobody tells: there may be other descriptors. So who is refused
 * waits, for a moment at most, while an open file that holds locks may be on its way out. True:
 * look again; `seen` were the releases when it was refused. */
static bool release_awaited(fuse_ino_t ino, uint64_t seen, uint64_t until_ns)
{
    const struct timespec until = {.tv_sec = (time_t)(until_ns / 1000000000),
                                   .tv_nsec = (long)(until_ns % 1000000000)};
    bool ended;

    pthread_mutex_lock(&lockers_lock);
    while (!(ended = releases[ino_hash(&ino) % ARRAY_LEN(releases)] != seen) &&
           clock_mono_ns() < until_ns && may_end(ino, clock_mono_ns()))
        (void)pthread_cond_clockwait(&locker_gone, &lockers_lock, CLOCK_MONOTONIC, &until);
    pthread_mutex_unlock(&lockers_lock);
    return ended && clock_mono_ns() < until_ns;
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
    struct volume_lock lock;
    struct request r;
    uint64_t until = 0, seen;
    int err;

    request_begin(&r, req);
    do {
        lock = lock_of(fi, f);
        seen = releases_of(ino);
        err = volume_getlk(r.d->volume, ino, &lock);
        until = until ? until : clock_mono_ns() + RELEASE_NS;
    } while (err == 0 && lock.type != F_UNLCK && release_awaited(ino, seen, until));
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
    uint64_t until = 0, seen;
    struct request r;
    int err = -ENOLCK;

    request_begin(&r, req);
    lock->pid = lock->flock ? r.who.pid : lock->pid; /* libfuse tells no pid for an flock */
    if (!unlock)
        set_locker(ino, lock, h);
    /* An unlock waits for nobody, so that no signal ends it early. */
    if (!wait || unlock || request_waits(&r, WAITS_FOR_LOCK)) {
        do {
            seen = releases_of(ino);
            err = volume_setlk(r.d->volume, ino, lock, wait);
            until = until ? until : clock_mono_ns() + RELEASE_NS;
        } while (err == -EAGAIN && release_awaited(ino, seen, until));
    }
    if (unlock && lock->flock && err == 0)
        set_locker(ino, lock, NULL);
    if (!unlock && err == 0)
        invalidate_stale_pages(r.d->kcache, ino);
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
