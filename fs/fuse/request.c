/* SPDX-License-Identifier: Apache-2.0 */
/*
 * request.c - the frame around each operation: who asks, what may interrupt it, one reply.
 *
 * A thread watches all requests, and ends them as interrupt_judge says.
 */
#include <errno.h>
#include <malloc.h>
#include <unistd.h>
#include "cluster/base/periodic.h"
#include "fs/core/core.h"
#include "fs/data/data.h"
#include "fs/fuse/base/heap_trim.h"
#include "fs/fuse/base/lock_fence.h"
#include "fs/fuse/base/slots.h"
#include "fs/fuse/daemon.h"
#include "fs/fuse/status/op_stats.h"
#include "fs/fuse/snapdir/snapdir.h"
#include "fs/lock/lock.h"

#define LOOK_MS 100
#define IDLE_MS 1000

struct request_watch {
    struct periodic thread;
    pthread_mutex_t lock;
    GPtrArray *running; /* struct request */
    struct heap_trim trim;
};

/* Each worker thread has one cancel; it lives as long as the thread. */
static pthread_key_t cancel_key;
static pthread_once_t cancel_once = PTHREAD_ONCE_INIT;

static void cancel_free(void *p)
{
    client_cancel_finish(p);
    g_free(p);
}

static void cancel_key_make(void)
{
    ASSERT(pthread_key_create(&cancel_key, cancel_free) == 0);
}

static struct client_cancel *thread_cancel(void)
{
    (void)pthread_once(&cancel_once, cancel_key_make);
    struct client_cancel *x = pthread_getspecific(cancel_key);

    if (x)
        return x;
    x = g_new0(struct client_cancel, 1);
    if (client_cancel_init(x) < 0) { /* out of descriptors: this thread's waits cannot be ended */
        g_free(x);
        return NULL;
    }
    (void)pthread_setspecific(cancel_key, x);
    volume_thread_cancel(x);
    return x;
}

void *request_buffer(void)
{
    static pthread_key_t key;
    static bool made;
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

    pthread_mutex_lock(&lock);
    if (!made)
        made = pthread_key_create(&key, g_free) == 0;
    pthread_mutex_unlock(&lock);
    ASSERT(made);
    void *p = pthread_getspecific(key);
    if (!p) {
        p = g_malloc(MAX_IO);
        (void)pthread_setspecific(key, p);
    }
    return p;
}

/* The lock is held, as in the next two. */
static uint64_t stalled_ns(struct request *r, uint64_t now)
{
    const uint64_t progress = r->flush.file ? r->flush.file->progress : 0;

    if (progress != r->flush.progress)
        r->flush.advanced_ns = now;
    r->flush.progress = progress;
    return now - r->flush.advanced_ns;
}

static enum verdict judge(struct request *r, uint64_t now)
{
    const struct caller_wait wait = {.pid = (pid_t)r->who.pid,
                                     .kind = r->kind,
                                     .ns = now - r->began_ns,
                                     .stalled_ns = stalled_ns(r, now),
                                     .unbounded = r->waits != WAITS_NOT,
                                     .attempts = r->attempts,
                                     .interrupted = r->interrupted,
                                     .unread = r->d->watch->running->len >= WORKERS_MAX,
                                     .crowded = r->d->watch->running->len >= WORKERS_MAX / 5 * 4,
                                     .unmounting = fuse_session_exited(r->d->session)};

    return interrupt_judge(&wait);
}

/* Not through libfuse, which would free r->req while the worker still uses it. */
static void reply_early(const struct request *r)
{
    const struct fuse_out_header out = {.len = sizeof(out), .error = -EINTR, .unique = r->unique};

    (void)!write(fuse_session_fd(r->d->session), &out, sizeof(out));
}

static void look_at(struct request *r)
{
    if (r->answered)
        return;
    const uint64_t now = clock_mono_ns();
    const enum verdict verdict = judge(r, now);
    if (verdict >= VERDICT_ABORT && !r->fired_ns && r->kind != REQUEST_READS && r->waits == WAITS_NOT)
        barrier_note_abandoned(r->d->barrier, r->who.pid);
    if (verdict == VERDICT_WITHDRAW)
        withdrawal_try(&r->withdrawal);
    if (verdict == VERDICT_ABORT && !r->fired_ns) {
        r->fired_ns = now;
        withdrawal_force(&r->withdrawal);
        if (r->flush.file)
            interrupt_log_file((pid_t)r->who.pid, r->flush.file->ino);
    }
    if (verdict == VERDICT_LEAVE || (r->fired_ns && now - r->fired_ns > INTERRUPT_PATIENCE_NS)) {
        r->answered = true;
        mtime_mask_forbid(r->d->kcache, r->node); /* the request may still take effect */
        reply_early(r);
    }
}

static unsigned look_at_all(void *watch)
{
    struct request_watch *w = watch;
    bool interrupted = false;

    pthread_mutex_lock(&w->lock);
    for (guint i = 0; i < w->running->len; i++) {
        struct request *r = w->running->pdata[i];
        interrupted |= r->interrupted || r->fired_ns;
        look_at(r);
    }
    const bool trims = heap_trim_is_due(&w->trim, w->running->len, clock_mono_ns());
    pthread_mutex_unlock(&w->lock);
    if (trims)
        (void)malloc_trim(0);
    return interrupt_sweep() ? LEAVING_MS : interrupted ? LOOK_MS : IDLE_MS;
}

int request_watch_create(struct request_watch **ret)
{
    struct request_watch *w = g_new0(struct request_watch, 1);

    pthread_mutex_init(&w->lock, NULL);
    w->running = g_ptr_array_new();
    if (periodic_start(&w->thread, look_at_all, w, IDLE_MS) < 0) {
        request_watch_destroy(w);
        return -EAGAIN;
    }
    *ret = w;
    return 0;
}

void request_watch_destroy(struct request_watch *w)
{
    if (!w)
        return;
    periodic_stop(&w->thread);
    g_ptr_array_unref(w->running);
    pthread_mutex_destroy(&w->lock);
    g_free(w);
}

/* Called by libfuse on the thread that read the INTERRUPT. request_end waits for that. */
static void on_interrupt(fuse_req_t req UNUSED, void *request)
{
    struct request *r = request;
    struct request_watch *w = r->d->watch;

    pthread_mutex_lock(&w->lock);
    r->interrupted = true;
    pthread_mutex_unlock(&w->lock);
    periodic_wake(&w->thread);
}

void request_begin(struct request *r, fuse_req_t req)
{
    const struct fuse_ctx *ctx = fuse_req_ctx(req);

    r->req = req;
    r->unique = slot_unique();
    r->d = daemon_of(req);
    __atomic_add_fetch(&r->d->asked, 1, __ATOMIC_RELAXED);
    __atomic_add_fetch(&r->d->running, 1, __ATOMIC_RELAXED);
    r->waits = WAITS_NOT;
    r->attempts = false;
    r->groups = NULL;
    r->node = channel_nodes().node;
    r->name = NULL;
    r->apart = false;
    r->reply = REPLY_OTHER;
    r->lasts = r->interrupted = r->answered = r->left_early = false;
    r->who = (struct volume_caller){.uid = ctx->uid,
                                    .gid = ctx->gid,
                                    .pid = (uint32_t)ctx->pid,
                                    .umask = ctx->umask,
                                    .source = r->d->idmap ? NULL : &r->privilege.source,
                                    .may_be_mapped = r->d->idmap};
    caller_privilege_init(&r->privilege, ctx->pid, ctx->uid);
    r->who.granted = channel_fsetid() == FSETID_GRANTED ? CAP_BIT(CAP_FSETID) : 0;
    r->who.refused = channel_fsetid() == FSETID_REFUSED ? CAP_BIT(CAP_FSETID) : 0;
    r->cancel = thread_cancel();
    r->began_ns = clock_mono_ns();
    r->fired_ns = 0;
    r->kind = slot_kind();
    r->flush = (__typeof__(r->flush)){.advanced_ns = r->began_ns};
    barrier_begin(r->d->barrier, &r->barrier, channel_request(), r->kind);
    withdrawal_init(&r->withdrawal, r->cancel);
    pthread_mutex_lock(&r->d->watch->lock);
    g_ptr_array_add(r->d->watch->running, r);
    heap_trim_note(&r->d->watch->trim, r->d->watch->running->len);
    pthread_mutex_unlock(&r->d->watch->lock);
    fuse_req_interrupt_func(req, on_interrupt, r);
    if (r->kind == REQUEST_FLUSHES)
        lock_fence_observe(r->d->fence, channel_request(), channel_request() + 1, 0);
}

static int check_fence(const struct request *r)
{
    return lock_fence_check(r->d->fence, channel_request(), channel_request() + 1, NULL);
}

static bool passes_fence(void *request)
{
    return check_fence(request) == 0;
}

/* The session may have ended unnoticed, so the pin repeats the check before the change uses the next one. */
bool request_begin_change(struct request *r, fuse_req_t req)
{
    static _Thread_local struct session_pin pin;

    request_begin(r, req);
    if (!channel_may_be_fenced() || synth_is(r->node) ||
        (lock_owners_is_empty(r->d->lock_owners) && lock_fence_is_idle(r->d->fence)))
        return true;
    const uint64_t session = volume_session(r->d->volume);
    const int err = check_fence(r);
    if (err) {
        mtime_mask_forbid(r->d->kcache, r->node); /* as after any failed write */
        request_error(r, err);
        return false;
    }
    pin = (struct session_pin){.session = session, .may_move = passes_fence, .ctx = r};
    (void)volume_thread_pin(&pin);
    return true;
}

void request_identify(struct request *r)
{
    if (!r->who.source)
        caller_identify(&r->privilege, &r->who);
}

/* Places are few, so a user who has taken many for one kind leaves the last ones to others. */
bool request_waits(struct request *r, enum waiting what)
{
    struct request_watch *w = r->d->watch;
    unsigned all = 0, mine = 0;

    request_identify(r);
    pthread_mutex_lock(&w->lock);
    for (guint i = 0; i < w->running->len; i++) {
        const struct request *other = w->running->pdata[i];
        all += other->waits != WAITS_NOT;
        mine += other->waits == what && other->who.uid == r->who.uid;
    }
    if (all < WAITING_MAX - WAITING_KEPT || (all < WAITING_MAX && mine < WAITING_FEW))
        r->waits = what;
    pthread_mutex_unlock(&w->lock);
    return r->waits != WAITS_NOT;
}

void request_groups(struct request *r)
{
    int room = 64, n;

    do {
        r->groups = g_renew(gid_t, r->groups, (size_t)room);
        n = fuse_req_getgroups(r->req, room, r->groups);
    } while (n > room && (room = n));
    r->who.groups = r->groups;
    r->who.n_groups = n < 0 ? 0 : (unsigned)n;
}

struct volume_caller request_submitter(struct request *r)
{
    const struct volume_caller process = {.source = &r->privilege.source};
    struct volume_caller own = r->who;

    if (!own.source) /* not r->who, for which the file operation is still to be done */
        caller_identify(&r->privilege, &own);
    request_groups(r);
    return (struct volume_caller){.uid = own.uid,
                                  .gid = own.gid,
                                  .pid = r->who.pid,
                                  .umask = r->who.umask,
                                  .groups = r->who.groups,
                                  .n_groups = r->who.n_groups,
                                  .capable = own.uid == 0 &&
                                             capable_on_mount(&process, CAP_DAC_OVERRIDE) &&
                                             capable_on_mount(&process, CAP_FOWNER)};
}

struct vnode *request_flushes(struct request *r, struct vnode *file)
{
    pthread_mutex_lock(&r->d->watch->lock);
    struct vnode *previous = r->flush.file;
    r->flush.file = file;
    if (previous)
        r->flush.advanced_ns = clock_mono_ns();
    pthread_mutex_unlock(&r->d->watch->lock);
    return previous;
}

/* Once the request is off the list, the watch leaves it alone, and this thread's cancel is its own again. */
bool request_end(struct request *r)
{
    struct request_watch *w = r->d->watch;

    (void)volume_thread_pin(NULL);
    __atomic_sub_fetch(&r->d->running, 1, __ATOMIC_RELAXED);
    pthread_mutex_lock(&w->lock);
    const bool answered = r->answered;
    (void)g_ptr_array_remove_fast(w->running, r);
    pthread_mutex_unlock(&w->lock);
    fuse_req_interrupt_func(r->req, NULL, NULL);
    if (answered) {
        mtime_mask_forbid(r->d->kcache, r->node); /* the file may have been opened since the reply */
        fuse_reply_none(r->req);
    }
    barrier_end(&r->barrier, r->fired_ns || r->left_early);
    withdrawal_finish(&r->withdrawal);
    g_free(r->groups);
    op_stats_end();
    return !answered;
}

void request_error(struct request *r, int err)
{
    ASSERT(err <= 0);
    lock_fence_observe(r->d->fence, channel_request(), channel_request() + 1, -err);
    if (err == 0)
        barrier_note_success(&r->barrier);
    if (request_end(r))
        (void)fuse_reply_err(r->req, -err);
}

/* Nanoseconds are signed in meaning: files may be older than 1970. */
static struct timespec to_timespec(uint64_t ns)
{
    int64_t t = (int64_t)ns, sec = t / 1000000000, nsec = t % 1000000000;

    return nsec < 0 ? (struct timespec){sec - 1, nsec + 1000000000} : (struct timespec){sec, nsec};
}

void attr_to_stat(const struct volume_attr *a, struct stat *st)
{
    *st = (struct stat){
        .st_ino = a->ino,
        .st_mode = a->mode,
        .st_nlink = a->nlink,
        .st_uid = a->uid,
        .st_gid = a->gid,
        .st_rdev = a->rdev,
        .st_size = (off_t)a->size,
        .st_blocks = (blkcnt_t)a->blocks,
        .st_blksize = FS_BLOCK,
        .st_atim = to_timespec(a->atime_ns),
        .st_mtim = to_timespec(a->mtime_ns),
        .st_ctim = to_timespec(a->ctime_ns),
    };
}

void request_forget(struct daemon *d, uint64_t node, uint64_t lookups)
{
    fs_ino ino = node_ids_forget(d->nodes, node, lookups);

    if (snapdir_is(ino))
        snapdir_forget(d, ino, lookups);
    else if (synth_is(ino))
        synth_forget(d, ino, lookups);
    else
        spec_forget(d, ino, lookups);
}

/* The node for the answer; it is counted before its FORGET can come. */
static uint64_t enter(struct request *r, const struct volume_attr *a)
{
    const struct node_entry e = {.pid = r->who.pid,
                                 .parent = r->node,
                                 .name = r->name,
                                 .ino = a->ino,
                                 .is_dir = S_ISDIR(a->mode),
                                 .apart = r->apart};
    bool keeps;
    uint64_t node = node_ids_enter(r->d->nodes, &e, &keeps);

    r->lasts &= keeps;
    return node;
}

/* A file that has lost its last link since its name was read: the kernel would refuse a link(2) by itself. */
static void show_linked(struct request *r, struct volume_attr *a)
{
    a->nlink = 1;
    r->lasts = false;
}

/* Makes *a what the reply about this node carries. */
static struct attr_grant prepare_attr(const struct request *r, uint64_t node, struct volume_attr *a)
{
    struct kcache *k = r->d->kcache;
    struct attr_grant grant = {0};

    if (r->lasts && mtime_mask_apply(k, r->reply, r->who.pid, a))
        return grant;
    if (r->lasts)
        grant = r->name ? attr_cache_grant_lookup(k, a) : attr_cache_grant(k, a);
    mtime_mask_record(k, node, r->reply, a);
    return grant;
}

void request_entry(struct request *r, int err, const struct volume_attr *a)
{
    struct fuse_entry_param e = {0};

    if (err < 0) {
        request_error(r, err);
        return;
    }
    barrier_note_entry(&r->barrier, a->ino);
    link_race_await(r, a->ino);
    if (r->name)
        spec_remember(r->d, r->dir, r->name, a->ino, 1);
    e.ino = enter(r, a);
    struct volume_attr now = *a;
    if (now.nlink == 0)
        show_linked(r, &now);
    struct attr_grant attr = prepare_attr(r, e.ino, &now);
    struct dentry_grant dentry = {0};
    if (r->name && S_ISDIR(now.mode) && attr.settled)
        dentry = dentry_cache_grant(r->d->kcache, r->dir, r->name, now.ino);
    e.attr_timeout = (double)attr.timeout_ns / 1e9;
    e.entry_timeout = (double)dentry.timeout_ns / 1e9;
    attr_to_stat(&now, &e.attr);
    if (!request_end(r) || fuse_reply_entry(r->req, &e) == -ENOENT)
        request_forget(r->d, e.ino, 1);
    dentry_cache_sent(r->d->kcache, &dentry);
    attr_cache_sent(r->d->kcache, &attr);
}

bool request_created(struct request *r, const struct volume_attr *a,
                     const struct fuse_file_info *fi)
{
    struct fuse_entry_param created = {.ino = enter(r, a)};

    mtime_mask_record(r->d->kcache, created.ino, REPLY_OTHER, a);
    attr_to_stat(a, &created.attr);
    barrier_note_open(&r->barrier, a->ino, fi->fh);
    if (request_end(r) && channel_reply_create(r->req, created.ino, &created.attr, fi) != -ENOENT)
        return true;
    barrier_forget_open(r->d->barrier, fi->fh);
    request_forget(r->d, created.ino, 1);
    return false;
}

void request_attr(struct request *r, int err, const struct volume_attr *a)
{
    struct stat st;

    if (err < 0) {
        request_error(r, err);
        return;
    }
    link_race_await(r, a->ino);
    r->lasts &= r->node == a->ino; /* not an alias */
    struct volume_attr now = *a;
    if (now.nlink == 0 && link_race_is_linking(r, now.ino))
        show_linked(r, &now);
    struct attr_grant attr = prepare_attr(r, r->node, &now);
    attr_to_stat(&now, &st);
    channel_set_birth(now.btime_ns);
    if (request_end(r))
        channel_reply_attr(r->req, &st, (double)attr.timeout_ns / 1e9);
    attr_cache_sent(r->d->kcache, &attr);
}
