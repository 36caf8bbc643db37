/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/session_recovery.h"

#include <inttypes.h>
#include "cluster/base/log.h"
#include "cluster/base/search.h"
#include "cluster/base/thread.h"
#include "cluster/client/session_end.h"
#include "fs/data/data.h"
#include "fs/lock/lock.h"

#define RETRY_MS 100

struct session_recovery {
    struct volume *v;
    struct core_thread thread;

    pthread_mutex_t lock; /* guards what follows; after core's session_lock, before vnode.lock */
    pthread_cond_t wake;
    bool enabled;
    GArray *ended;    /* uint64_t: the sessions that are being recovered, oldest first */
    GPtrArray *files; /* the suspended vnodes, each with a reference */
};

/* What an attempt has found out about one file. */
struct file_verdict {
    struct vnode *vn;
    bool keeps_locks;
    bool owes_pages; /* the kernel may have dirty ones from under a lock that is gone */
    enum buffer_verdict buffers;
};

struct attempt {
    struct volume *v;
    GArray *ended;
    GArray *files;       /* struct file_verdict */
    GArray *unguarded;   /* fs_ino: written under a lock that was released, and is gone */
    const char *failure; /* why all buffers are lost; or NULL */
};

static uint64_t last_of(const GArray *sessions)
{
    return g_array_index(sessions, uint64_t, sessions->len - 1);
}

static bool is_unguarded(const struct attempt *a, const struct vnode *vn)
{
    return g_array_binary_search(a->unguarded, &vn->ino, compare_u64, NULL);
}

/* --- applying a verdict --- */

/* Their WRITEs wait for the end of the suspension, or are yet to come, so no buffer has them. */
static void refuse_pages(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    vnode_lose_lock(vn);
    pthread_mutex_unlock(&vn->lock);
}

static void drop_locks(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    /* This comes first, or a kill after the removal of the saved locks would hide their loss. */
    if (vnode_holds_locks(vn))
        vnode_lose_lock(vn);
    unsigned refs = vnode_forget_lockers(vn);
    pthread_mutex_unlock(&vn->lock);
    while (refs--)
        vnode_put(vn);
}

/* The lock is held, as for the next two. */
static void finish(struct session_recovery *r)
{
    for (guint i = 0; i < r->files->len; i++)
        vnode_end_suspension(r->files->pdata[i]);
    g_ptr_array_set_size(r->files, 0);
    g_array_set_size(r->ended, 0);
    core_set_recovering(r->v, false);
}

static void drop_all(struct session_recovery *r, uint64_t session)
{
    g_autoptr(GPtrArray) all = vnodes_all(r->v);

    for (guint i = 0; i < all->len; i++) {
        drop_locks(all->pdata[i]);
        vnode_apply_verdict(all->pdata[i], session, BUFFERS_LOST);
        rollback_discard(all->pdata[i]);
    }
    core_note_session_loss(r->v, session);
    finish(r);
}

static void apply(struct session_recovery *r, const struct attempt *a)
{
    const uint64_t session = last_of(a->ended);

    if (a->failure)
        log_event(LOG_WARN, "session %" PRIu64 " is not recovered: %s", session, a->failure);
    else if (a->unguarded->len > 0)
        log_event(LOG_WARN,
                  "session %" PRIu64 " is recovered, except for the files that were written under "
                  "a released lock which another mount has taken or removed",
                  session);
    else
        log_event(LOG_INFO, "session %" PRIu64 " is recovered, with its locks and buffers",
                  session);
    for (guint i = 0; i < a->files->len; i++) {
        const struct file_verdict *f = &g_array_index(a->files, struct file_verdict, i);
        const bool is_discarded = a->failure || is_unguarded(a, f->vn);
        if (is_discarded || (f->buffers == BUFFERS_LOST && f->vn->had_buffers))
            core_note_session_loss(r->v, session);
        if (f->owes_pages)
            refuse_pages(f->vn);
        if (!f->keeps_locks)
            drop_locks(f->vn);
        vnode_apply_verdict(f->vn, session, is_discarded ? BUFFERS_LOST : f->buffers);
    }
    finish(r);
}

/* --- an attempt: each step returns 0, or an errno after which it is repeated --- */

static int check_sessions(struct attempt *a)
{
    for (guint i = 0; i < a->ended->len; i++) {
        enum session_end end;
        int rc = client_session_end(a->v->client, g_array_index(a->ended, uint64_t, i), &end);
        if (rc || end == SESSION_END_PENDING)
            return -EAGAIN;
        if (end == SESSION_END_FENCED)
            a->failure = "it was evicted, or the cluster does not know how it ended";
    }
    if (core_awaits_outcomes(a->v, last_of(a->ended)))
        return -EAGAIN;
    /* Without the log, other contents may have reached the data versions that this mount knows. */
    int rc = volume_sync(a->v);
    if (rc == -EIO)
        a->failure = "its write-back log is lost";
    return rc == -EIO ? 0 : rc;
}

static int take_over_locks(struct attempt *a, uint64_t session)
{
    const GArray *from = a->failure ? NULL : a->ended;

    for (guint i = 0; i < a->files->len; i++) {
        struct file_verdict *f = &g_array_index(a->files, struct file_verdict, i);
        int rc = locks_take_over(f->vn, from, session, a->unguarded, &f->owes_pages);
        if (rc && rc != -ENOLCK && rc != -EIO)
            return rc;
        f->keeps_locks = rc == 0;
        if (rc && !a->failure && !f->vn->never_linked)
            a->failure = "another mount has taken a lock, or has removed a locked file";
    }
    g_array_sort(a->unguarded, compare_u64);
    return 0;
}

static int check_buffers(struct attempt *a, uint64_t session)
{
    for (guint i = 0; i < a->files->len && !a->failure; i++) {
        struct file_verdict *f = &g_array_index(a->files, struct file_verdict, i);
        if (is_unguarded(a, f->vn)) /* lost anyway; the next holder may have changed it */
            continue;
        int rc = vnode_judge_buffers(f->vn, session, &f->buffers);
        if (rc)
            return rc;
        if (f->buffers == BUFFERS_CONFLICT)
            a->failure = "a file with buffered writes has changed meanwhile";
    }
    return 0;
}

static int judge(struct attempt *a, uint64_t session)
{
    int rc = check_sessions(a);

    if (rc == 0)
        rc = take_over_locks(a, session);
    return rc ? rc : check_buffers(a, session);
}

/* Drops the lock meanwhile. False: the files are still suspended. */
static bool try_to_recover(struct session_recovery *r)
{
    uint64_t session;

    /* The new session comes first, so that the attempt asks about all that have ended before it. */
    pthread_mutex_unlock(&r->lock);
    int rc = volume_need_session(r->v, &session);
    pthread_mutex_lock(&r->lock);
    if (rc || session <= last_of(r->ended))
        return false;
    g_autoptr(GArray) ended = g_array_copy(r->ended);
    g_autoptr(GArray) files = g_array_new(FALSE, FALSE, sizeof(struct file_verdict));
    g_autoptr(GArray) unguarded = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    struct attempt a = {.v = r->v, .ended = ended, .files = files, .unguarded = unguarded};

    for (guint i = 0; i < r->files->len; i++)
        g_array_append_val(files, ((struct file_verdict){.vn = r->files->pdata[i]}));
    pthread_mutex_unlock(&r->lock);
    rc = judge(&a, session);
    pthread_mutex_lock(&r->lock);
    if (rc || r->ended->len != ended->len)
        return false;
    apply(r, &a);
    return true;
}

static void *recovery_main(void *arg)
{
    struct session_recovery *r = arg;

    volume_thread_cancel(&r->thread.cancel);
    pthread_mutex_lock(&r->lock);
    while (r->enabled) {
        if (r->ended->len == 0)
            pthread_cond_wait(&r->wake, &r->lock);
        else if (!try_to_recover(r))
            cond_wait_until(&r->wake, &r->lock, clock_deadline(RETRY_MS));
    }
    pthread_mutex_unlock(&r->lock);
    return NULL;
}

/* --- the end of a session --- */

/* The lock is held. */
static void suspend_all(struct session_recovery *r, uint64_t session)
{
    g_autoptr(GPtrArray) all = vnodes_all(r->v);

    for (guint i = 0; i < all->len; i++) {
        struct vnode *vn = all->pdata[i];
        rollback_discard(vn); /* other mounts may reclaim the old contents now */
        pthread_mutex_lock(&vn->lock);
        if (vnode_suspend(vn, vnode_has_lockers(vn) || vnode_has_debt(vn)))
            g_ptr_array_add(r->files, TAKE(all->pdata[i]));
        pthread_mutex_unlock(&vn->lock);
    }
    if (r->files->len == 0)
        return;
    log_event(LOG_INFO,
              "%u files wait for the recovery of session %" PRIu64
              ", which needs all groups; if that takes long, see `raftfsctl health`",
              r->files->len, session);
    g_array_append_val(r->ended, session);
    core_set_recovering(r->v, true);
    pthread_cond_signal(&r->wake);
}

void session_recovery_begin(struct volume *v, uint64_t session)
{
    struct session_recovery *r = v->recovery;

    pthread_mutex_lock(&r->lock);
    /* The files of an attempt stay suspended until its thread has ended. */
    if (r->files->len > 0 || r->enabled)
        suspend_all(r, session);
    else
        drop_all(r, session);
    pthread_mutex_unlock(&r->lock);
}

/* --- life cycle --- */

struct session_recovery *session_recovery_create(struct volume *v, bool recovers)
{
    struct session_recovery *r = g_new(struct session_recovery, 1);

    *r = (struct session_recovery){.v = v,
                                   .lock = PTHREAD_MUTEX_INITIALIZER,
                                   .wake = PTHREAD_COND_INITIALIZER,
                                   .enabled = recovers,
                                   .ended = g_array_new(FALSE, FALSE, sizeof(uint64_t)),
                                   .files =
                                       g_ptr_array_new_with_free_func((GDestroyNotify)vnode_put)};
    return r;
}

void session_recovery_destroy(struct session_recovery *r)
{
    g_ptr_array_unref(r->files);
    g_array_unref(r->ended);
    g_free(r);
}

int session_recovery_start(struct session_recovery *r)
{
    return r->enabled ? core_thread_start(&r->thread, recovery_main, r) : 0;
}

void session_recovery_stop(struct session_recovery *r)
{
    pthread_mutex_lock(&r->lock);
    r->enabled = false;
    pthread_cond_signal(&r->wake);
    pthread_mutex_unlock(&r->lock);
    core_thread_stop(&r->thread);
    r->thread.started = false;
    pthread_mutex_lock(&r->lock);
    drop_all(r, volume_session(r->v));
    pthread_mutex_unlock(&r->lock);
}
