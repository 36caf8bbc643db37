/* SPDX-License-Identifier: Apache-2.0 */
/*
 * request.c - the frame around each operation: who asks, what may interrupt it, one reply.
 *
 * It is the back end of base/workers.h for a mount that has a volume.
 */
#include <errno.h>
#include "fs/core/core.h"
#include "fs/data/data.h"
#include "fs/fuse/base/lock_fence.h"
#include "fs/fuse/daemon.h"
#include "fs/fuse/reporter.h"
#include "fs/fuse/status/op_stats.h"
#include "fs/fuse/snapdir/snapdir.h"
#include "fs/lock/lock.h"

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

static void serve(struct worker *w)
{
    const struct daemon *d = w->pool->ctx;

    reporter_count_call(d->reporter, w->h);
    slot_await_unlocks();
    channel_serve(d, w->h, w->h->len);
}

/* Not through libfuse, which would free r->req while the worker still uses it. */
static void reply_early(const struct request *r)
{
    (void)slots_reply(r->d->slots, r->worker->h->unique, EINTR);
}

static void look_at(struct worker *w)
{
    const struct request *r = w->request;

    if (w->answered)
        return;
    worker_note_progress(w, r->flushed ? r->flushed->progress : 0);
    const enum verdict verdict = worker_judge(w);
    const uint64_t now = clock_mono_ns();
    if (verdict == VERDICT_ABORT && !w->aborted_ns) {
        w->aborted_ns = now;
        withdrawal_force(&w->withdrawal);
        if (r->flushed)
            interrupt_log_file((pid_t)w->h->pid, r->flushed->ino);
    }
    if (verdict == VERDICT_LEAVE || (w->aborted_ns && now - w->aborted_ns > INTERRUPT_PATIENCE_NS)) {
        w->answered = true;
        mtime_mask_forbid(r->d->kcache, r->node); /* the request may still take effect */
        reply_early(r);
    }
}

static bool may_have_dirty_pages(void *kcache, uint64_t ino)
{
    return page_cache_may_be_dirty(kcache, ino);
}

int requests_run(struct daemon *d, bool polls)
{
    static const struct back_end back_end = {.serve = serve, .look = look_at, .look_ms = 100};
    struct workers pool = {.back_end = &back_end,
                           .ctx = d,
                           .session = d->session,
                           .slots = d->slots,
                           .barrier = d->barrier,
                           .max = WORKERS_MAX,
                           .polls = polls};

    dirty_pages_attach(d->session, may_have_dirty_pages, d->kcache, true);
    const int err = workers_run(&pool);
    dirty_pages_detach();
    return err ? err : pool.error;
}

void request_begin(struct request *r, fuse_req_t req)
{
    struct worker *w = worker_self();

    r->req = req;
    r->worker = w;
    r->d = daemon_of(req);
    __atomic_add_fetch(&r->d->asked, 1, __ATOMIC_RELAXED);
    __atomic_add_fetch(&r->d->running, 1, __ATOMIC_RELAXED);
    r->waits = WAITS_NOT;
    r->flushed = NULL;
    r->groups = NULL;
    r->node = channel_nodes().node;
    r->name = NULL;
    r->apart = false;
    r->reply = REPLY_OTHER;
    r->lasts = r->left_early = false;
    barrier_begin(r->d->barrier, &r->barrier, channel_request(), slot_kind());
    worker_watch(w, r);
    r->began_ns = w->began_ns;
    r->cancel = w->withdrawal.cancel;
    volume_thread_cancel(r->cancel);
    const struct fuse_ctx *ctx = fuse_req_ctx(req);
    r->who = (struct volume_caller){.uid = ctx->uid,
                                    .gid = ctx->gid,
                                    .pid = (uint32_t)ctx->pid,
                                    .umask = ctx->umask,
                                    .source = r->d->idmap ? NULL : &r->privilege.source,
                                    .may_be_mapped = r->d->idmap};
    caller_privilege_init(&r->privilege, ctx->pid, ctx->uid);
    r->who.granted = channel_fsetid() == FSETID_GRANTED ? CAP_BIT(CAP_FSETID) : 0;
    r->who.refused = channel_fsetid() == FSETID_REFUSED ? CAP_BIT(CAP_FSETID) : 0;
    if (w->kind == REQUEST_FLUSHES)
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

int request_keep_order(const struct request *r, bool is_setattr)
{
    const fs_ino ino = channel_request()->nodeid;

    if (r->worker->kind == REQUEST_READS || synth_is(ino) ||
        (is_setattr && inode_has_pending_attrs(r->d->volume, ino)))
        return 0;
    return data_store_pending_attrs(r->d->volume, ino);
}

/* The session may have ended unnoticed, so the pin repeats the check before the change uses the next one. */
bool request_begin_change(struct request *r, fuse_req_t req)
{
    static _Thread_local struct session_pin pin;

    request_begin(r, req);
    int err = request_keep_order(r, channel_request()->opcode == FUSE_SETATTR);
    if (err) {
        request_error(r, err);
        return false;
    }
    if (!channel_may_be_fenced() || synth_is(r->node) ||
        (lock_owners_is_empty(r->d->lock_owners) && lock_fence_is_idle(r->d->fence)))
        return true;
    const uint64_t session = volume_session(r->d->volume);
    err = check_fence(r);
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
    struct workers *pool = r->worker->pool;
    unsigned all = 0, mine = 0;

    request_identify(r);
    pthread_mutex_lock(&pool->lock);
    for (const GList *l = pool->busy.head; l; l = l->next) {
        const struct worker *w = l->data;
        const struct request *other = w->request;
        all += w->unbounded;
        mine += w->unbounded && other->waits == what && other->who.uid == r->who.uid;
    }
    if (all < WAITING_MAX - WAITING_KEPT || (all < WAITING_MAX && mine < WAITING_FEW))
        r->waits = what;
    r->worker->unbounded = r->waits != WAITS_NOT;
    pthread_mutex_unlock(&pool->lock);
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
    pthread_mutex_lock(&r->worker->pool->lock);
    struct vnode *previous = r->flushed;
    r->flushed = file;
    if (previous)
        r->worker->advanced_ns = clock_mono_ns();
    pthread_mutex_unlock(&r->worker->pool->lock);
    return previous;
}

bool request_end(struct request *r)
{
    struct worker *w = r->worker;

    (void)volume_thread_pin(NULL);
    __atomic_sub_fetch(&r->d->running, 1, __ATOMIC_RELAXED);
    worker_unwatch(w);
    if (w->answered) {
        mtime_mask_forbid(r->d->kcache, r->node); /* the file may have been opened since the reply */
        fuse_reply_none(r->req);
    }
    barrier_end(&r->barrier, w->aborted_ns || r->left_early);
    g_free(r->groups);
    op_stats_end();
    return !w->answered;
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
    struct fuse_entry_out e = {0};

    if (err < 0) {
        request_error(r, err);
        return;
    }
    barrier_note_entry(&r->barrier, a->ino);
    link_race_await(r, a->ino);
    if (r->name)
        spec_remember(r->d, r->dir, r->name, a->ino, 1);
    e.nodeid = enter(r, a);
    struct volume_attr now = *a;
    if (now.nlink == 0)
        show_linked(r, &now);
    struct attr_grant attr = prepare_attr(r, e.nodeid, &now);
    struct dentry_grant dentry = {0};
    if (r->name && S_ISDIR(now.mode) && attr.settled)
        dentry = dentry_cache_grant(r->d->kcache, r->dir, r->name, now.ino);
    fuse_time_split(attr.timeout_ns, &e.attr_valid, &e.attr_valid_nsec);
    fuse_time_split(dentry.timeout_ns, &e.entry_valid, &e.entry_valid_nsec);
    e.attr = fuse_attr_of(&now);
    if (!request_end(r) || channel_reply_entry(r->req, &e) == -ENOENT)
        request_forget(r->d, e.nodeid, 1);
    dentry_cache_sent(r->d->kcache, &dentry);
    attr_cache_sent(r->d->kcache, &attr);
}

bool request_created(struct request *r, const struct volume_attr *a,
                     const struct fuse_file_info *fi)
{
    const uint64_t node = enter(r, a);
    const struct fuse_attr attr = fuse_attr_of(a);

    mtime_mask_record(r->d->kcache, node, REPLY_OTHER, a);
    barrier_note_open(&r->barrier, a->ino, fi->fh);
    if (request_end(r) && channel_reply_create(r->req, node, &attr, fi) != -ENOENT)
        return true;
    barrier_forget_open(r->d->barrier, fi->fh);
    request_forget(r->d, node, 1);
    return false;
}

void request_attr(struct request *r, int err, const struct volume_attr *a)
{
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
    const struct fuse_attr shown = fuse_attr_of(&now);
    channel_set_birth(now.btime_ns);
    if (request_end(r))
        channel_reply_attr(r->req, &shown, attr.timeout_ns);
    attr_cache_sent(r->d->kcache, &attr);
}
