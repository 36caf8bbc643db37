/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/base/unlock_barrier.h"

#include <errno.h>
#include "cluster/base/thread.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/base/held_locks.h"
#include "fs/fuse/base/lock_fence.h"

/* Reading /proc costs as much as a delegated unlock. So a writer that was seen alive counts as alive for TRUST_NS,
 * except at the end of a lock that was held for longer than that. A close may itself be part of a kill, so there
 * BRIEF_NS is enough. */
#define TRUST_NS UINT64_C(100000000)
#define BRIEF_NS UINT64_C(10000000)
_Static_assert(TRUST_NS < INTERRUPT_PATIENCE_NS, "no process is let go while it counts as alive");

/* The pages of a shared mapping name no process. But Linux writes them back while it tears their process down. So one
 * that has opened a file with O_RDWR counts as a writer of MAPPINGS, and an unlock waits for its teardown. That may
 * hang on another filesystem, so the wait ends if it sleeps for TEARDOWN_NS while no page is written. */
#define MAPPINGS    UINT64_MAX /* instead of an inode and a handle */
#define TEARDOWN_NS (5 * INTERRUPT_PATIENCE_NS)

#define CANCEL_POLL_MS  50
#define PRUNE_MIN       64
#define UNKNOWN_PROCESS UINT32_MAX

/* What one process has written through one handle, and has not flushed. */
struct writer {
    uint64_t ino, handle;
    uint32_t process;
    uint64_t wrote_ns, alive_ns;
};

struct unlock_barrier {
    const struct barrier_ops *ops;
    void *mount;
    _Atomic bool is_active;       /* `held` is not empty */
    _Atomic unsigned page_writes; /* running WRITEs of mappings */

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t ended; /* a request in `running` has */
    struct held_locks held;
    GHashTable *writers; /* a set of struct writer, by handle and process */
    unsigned prune_at;   /* so many of these */
    GQueue running;      /* struct barrier_request: changes, and FLUSHes that unlock */
};

/* --- writers: static functions need the mutex --- */

static guint writer_hash(const void *writer)
{
    const struct writer *w = writer;

    return g_int64_hash(&w->handle) * 31 + w->process;
}

static gboolean writer_equal(const void *a, const void *b)
{
    const struct writer *x = a, *y = b;

    return x->handle == y->handle && x->process == y->process;
}

static gboolean is_stored(void *writer, void *value UNUSED, void *barrier)
{
    const struct unlock_barrier *b = barrier;
    const struct writer *w = writer;

    return w->ino == MAPPINGS ? !caller_exists((pid_t)w->process)
                              : b->ops->is_stored(b->mount, w->ino);
}

static void add_writer(struct unlock_barrier *b, struct writer w)
{
    if (g_hash_table_size(b->writers) >= b->prune_at) {
        (void)g_hash_table_foreach_remove(b->writers, is_stored, b);
        b->prune_at = 2 * g_hash_table_size(b->writers) + PRUNE_MIN;
    }
    w.wrote_ns = clock_mono_ns();
    g_hash_table_add(b->writers, g_memdup2(&w, sizeof(w)));
}

/* Unless it has written again since. */
static void remove_writer(struct unlock_barrier *b, struct writer flushed)
{
    const struct writer *w = g_hash_table_lookup(b->writers, &flushed);

    if (w && w->wrote_ns <= flushed.wrote_ns)
        g_hash_table_remove(b->writers, w);
}

/* --- the wait: its functions may release the mutex --- */

struct unlock {
    struct unlock_barrier *b;
    const struct barrier_request *request;
    void *caller;
    uint64_t since_ns;   /* when its oldest lock was granted */
    uint64_t trusted_ns; /* a process that was alive after that counts as alive */
    GHashTable *living;  /* the processes that it has found alive; or NULL */
};

static bool is_closer(const struct unlock *u, uint32_t process)
{
    return process == u->request->process;
}

static bool needs_check(const struct unlock *u, uint32_t process, uint64_t changed_ns,
                        uint64_t alive_ns)
{
    return changed_ns >= u->since_ns && (alive_ns <= u->trusted_ns || is_closer(u, process));
}

static bool has_ended(struct unlock *u, uint32_t process)
{
    if (process == UNKNOWN_PROCESS)
        return true;
    if (u->living && g_hash_table_contains(u->living, GUINT_TO_POINTER(process)))
        return false;
    pthread_mutex_unlock(&u->b->lock);
    const enum caller_state state =
        caller_state((pid_t)(is_closer(u, process) ? u->request->h->pid : process));
    pthread_mutex_lock(&u->b->lock);
    if (state == CALLER_HIDDEN)
        return is_closer(u, process) || interrupt_hidden_abort_ns() >= u->since_ns;
    if (state != CALLER_LIVES && state != CALLER_HAS_SIGINT)
        return true;
    u->living = u->living ?: g_hash_table_new(NULL, NULL);
    g_hash_table_add(u->living, GUINT_TO_POINTER(process));
    return false;
}

/* An ending process closes its files after its mappings are gone. */
static bool is_unlocking(const struct unlock_barrier *b, uint32_t process)
{
    for (const GList *l = b->running.head; l; l = l->next) {
        const struct barrier_request *r = l->data;
        if (r->process == process && r->h->opcode == FUSE_FLUSH)
            return true;
    }
    return false;
}

static int await_teardown(const struct unlock *u, uint32_t process)
{
    struct unlock_barrier *b = u->b;
    uint64_t active_ns = clock_mono_ns();

    for (unsigned ms = 1; !is_unlocking(b, process); ms = MIN(ms + 1, CANCEL_POLL_MS)) {
        pthread_mutex_unlock(&b->lock);
        const enum caller_teardown state = caller_teardown((pid_t)process);
        if (state != TEARDOWN_NONE)
            g_usleep(ms * 1000UL);
        pthread_mutex_lock(&b->lock);
        if (state == TEARDOWN_RUNS || b->page_writes > 0)
            active_ns = clock_mono_ns();
        if (state == TEARDOWN_NONE || clock_mono_ns() - active_ns > TEARDOWN_NS)
            break;
        if (b->ops->is_cancelled(u->caller))
            return -EINTR;
    }
    return 0;
}

static int store_file(const struct unlock *u, const struct writer *w)
{
    pthread_mutex_unlock(&u->b->lock);
    const int r = u->b->ops->store(u->caller, w->ino, w->handle);
    pthread_mutex_lock(&u->b->lock);
    return r;
}

static int store_if_ended(struct unlock *u, const struct writer *w)
{
    struct unlock_barrier *b = u->b;

    if (!has_ended(u, w->process)) {
        struct writer *listed = g_hash_table_lookup(b->writers, w);
        if (listed)
            listed->alive_ns = u->request->began_ns;
        return 0;
    }
    const int r = w->ino == MAPPINGS ? await_teardown(u, w->process) : store_file(u, w);
    if (r == 0)
        remove_writer(b, *w);
    return r;
}

/* The unlock itself flushes the locked file. */
static int store_files(struct unlock *u)
{
    g_autoptr(GArray) due = g_array_new(FALSE, FALSE, sizeof(struct writer));
    GHashTableIter all;
    void *writer;
    int r = 0;

    g_hash_table_iter_init(&all, u->b->writers);
    while (g_hash_table_iter_next(&all, &writer, NULL)) {
        struct writer *w = writer;
        if (!needs_check(u, w->process, w->wrote_ns, w->alive_ns) ||
            w->ino == u->request->h->nodeid)
            continue;
        if (is_stored(w, NULL, u->b))
            g_hash_table_iter_remove(&all);
        else
            g_array_append_vals(due, w, 1);
    }
    for (guint i = 0; i < due->len && r == 0; i++)
        r = store_if_ended(u, &g_array_index(due, struct writer, i));
    return r;
}

/* Until a running request ends, or for a moment. 0 or -EINTR. */
static int pause_for_requests(struct unlock_barrier *b, void *caller)
{
    if (b->ops->is_cancelled(caller))
        return -EINTR;
    cond_wait_until(&b->ended, &b->lock, clock_deadline(CANCEL_POLL_MS));
    return 0;
}

struct change {
    uint32_t process;
    uint64_t began_ns;
};

static bool is_running(const struct unlock_barrier *b, struct change c)
{
    for (const GList *l = b->running.head; l; l = l->next) {
        const struct barrier_request *r = l->data;
        if (r->process == c.process && r->began_ns == c.began_ns)
            return true;
    }
    return false;
}

/* A request that has outlived its process may still buffer data, or send a transaction. */
static int await_changes(struct unlock *u)
{
    g_autoptr(GArray) due = g_array_new(FALSE, FALSE, sizeof(struct change));
    int r = 0;

    for (const GList *l = u->b->running.head; l; l = l->next) {
        const struct barrier_request *other = l->data;
        const struct change c = {other->process, other->began_ns};
        if (other->h->opcode != FUSE_FLUSH && needs_check(u, c.process, c.began_ns, c.began_ns))
            g_array_append_val(due, c);
    }
    for (guint i = 0; i < due->len && r == 0; i++) {
        const struct change c = g_array_index(due, struct change, i);
        if (!has_ended(u, c.process))
            continue;
        while (r == 0 && is_running(u->b, c))
            r = pause_for_requests(u->b, u->caller);
    }
    return r;
}

static void list_as_running(struct barrier_request *r)
{
    if (r->link.data)
        return;
    r->link.data = r;
    g_queue_push_tail_link(&r->barrier->running, &r->link);
}

static void forget_locks(const struct barrier_request *r)
{
    struct unlock_barrier *b = r->barrier;

    held_locks_remove(&b->held, r->h, r->began_ns);
    b->is_active = held_locks_exist(&b->held);
    if (!b->is_active)
        g_hash_table_remove_all(b->writers);
}

static int await_ended_processes(struct barrier_request *request, void *caller)
{
    const struct released_locks locks = held_locks_find(&request->barrier->held, request->h);
    const uint64_t now = request->began_ns;
    const uint64_t brief_ns = request_is_setlk(request->h) ? TRUST_NS : BRIEF_NS;
    struct unlock u = {.b = request->barrier,
                       .request = request,
                       .caller = caller,
                       .since_ns = locks.any_ns,
                       .trusted_ns = locks.whole_ns < now - brief_ns ? now : now - TRUST_NS};
    int r = 0;

    if (locks.any_ns == UINT64_MAX)
        return 0;
    if (request->h->opcode == FUSE_FLUSH) {
        list_as_running(request);
        /* A running WRITE usually waits for its file's flush, and only that shows progress to an exit. */
        r = store_files(&u);
    }
    if (r == 0)
        r = await_changes(&u);
    if (r == 0)
        r = store_files(&u);
    if (r == 0 && !request_takes_lock(request->h))
        forget_locks(request);
    if (u.living)
        g_hash_table_unref(u.living);
    return r;
}

/* A running FLUSH that unlocks for the same owner as this SETLK or FLUSH; or NULL. */
static const struct barrier_request *find_close(const struct barrier_request *r)
{
    for (const GList *l = r->barrier->running.head; l; l = l->next) {
        const struct barrier_request *other = l->data;
        if (other != r && other->h->opcode == FUSE_FLUSH && requests_share_owner(other->h, r->h))
            return other;
    }
    return NULL;
}

/* After the early reply to a FLUSH, the kernel may give its owner's ID to another process. That one must neither
 * get the old locks, nor release them, nor lose its own to the late unlock. */
static int await_previous_owner(const struct barrier_request *request, void *caller)
{
    const struct fuse_in_header *h = request->h;
    const struct barrier_request *close = find_close(request);
    int r = 0;

    if (!close)
        return 0;
    if (h->opcode == FUSE_FLUSH)
        return close->process == request->process ? 0 : -EAGAIN;
    if (h->opcode == FUSE_SETLK && !thread_is_of_process(close->h->pid, request_lock(h)->lk.pid) &&
        held_locks_conflict(&request->barrier->held, h))
        return -EAGAIN;
    while (r == 0 && find_close(request))
        r = pause_for_requests(request->barrier, caller);
    return r;
}

/* --- the interface --- */

int barrier_wait(struct barrier_request *r, void *caller)
{
    const struct fuse_in_header *h = r->h;
    const bool may_unlock = r->began_ns && (request_is_setlk(h) || h->opcode == FUSE_FLUSH ||
                                            h->opcode == FUSE_RELEASE);
    int rc = 0;

    if (!may_unlock && !request_takes_lock(h))
        return 0;
    pthread_mutex_lock(&r->barrier->lock);
    if (request_takes_lock(h) || h->opcode == FUSE_FLUSH)
        rc = await_previous_owner(r, caller);
    if (rc == 0 && may_unlock)
        rc = await_ended_processes(r, caller);
    pthread_mutex_unlock(&r->barrier->lock);
    return rc;
}

void barrier_note_grant(const struct barrier_request *r)
{
    struct unlock_barrier *b = r->barrier;

    if (!request_takes_lock(r->h))
        return;
    pthread_mutex_lock(&b->lock);
    held_locks_add(&b->held, r->h);
    b->is_active = true;
    pthread_mutex_unlock(&b->lock);
}

static bool writes_pages(const struct fuse_in_header *h)
{
    const struct fuse_write_in *in = (const void *)(h + 1);

    return h->opcode == FUSE_WRITE && (in->write_flags & FUSE_WRITE_CACHE);
}

static bool allows_mapping(const struct fuse_in_header *h)
{
    const struct fuse_open_in *in = (const void *)(h + 1); /* a CREATE begins with the flags, too */

    return (h->opcode == FUSE_OPEN || h->opcode == FUSE_CREATE) &&
           (in->flags & O_ACCMODE) == O_RDWR;
}

static bool is_change(const struct fuse_in_header *h, enum request_kind kind)
{
    return kind == REQUEST_CHANGES && !request_is_setlk(h) && !writes_pages(h);
}

void barrier_begin(struct unlock_barrier *b, struct barrier_request *r,
                   const struct fuse_in_header *h, enum request_kind kind)
{
    *r = (struct barrier_request){.barrier = b, .h = h, .process = UNKNOWN_PROCESS};
    if (!b->is_active)
        return;
    r->began_ns = clock_mono_ns();
    if (writes_pages(h))
        b->page_writes++;
    if (is_change(h, kind) || allows_mapping(h) || h->opcode == FUSE_FLUSH)
        r->process = (uint32_t)caller_thread_group((pid_t)h->pid);
    if (!is_change(h, kind))
        return;
    pthread_mutex_lock(&b->lock);
    list_as_running(r);
    pthread_mutex_unlock(&b->lock);
}

void barrier_end(struct barrier_request *r, bool aborted)
{
    struct unlock_barrier *b = r->barrier;
    const struct fuse_in_header *h = r->h;

    if (r->began_ns && writes_pages(h))
        b->page_writes--;
    if (r->process == UNKNOWN_PROCESS)
        return;
    pthread_mutex_lock(&b->lock);
    if (allows_mapping(h))
        add_writer(b, (struct writer){.ino = MAPPINGS,
                                      .handle = MAPPINGS,
                                      .process = r->process,
                                      .alive_ns = r->began_ns});
    if (h->opcode == FUSE_WRITE)
        add_writer(b, (struct writer){.ino = h->nodeid,
                                      .handle = request_handle(h),
                                      .process = r->process,
                                      .alive_ns = r->began_ns});
    if (h->opcode != FUSE_FLUSH && aborted)
        add_writer(b, (struct writer){.ino = BARRIER_TRANSACTIONS, .process = r->process});
    if (h->opcode == FUSE_FLUSH && !aborted)
        remove_writer(b, (struct writer){.ino = h->nodeid,
                                         .handle = request_handle(h),
                                         .process = r->process,
                                         .wrote_ns = r->began_ns});
    if (r->link.data) {
        g_queue_unlink(&b->running, &r->link);
        pthread_cond_broadcast(&b->ended);
    }
    pthread_mutex_unlock(&b->lock);
}

void barrier_inherit_locks(struct unlock_barrier *b, uint64_t ino, uint64_t handle)
{
    held_locks_add_unknown(&b->held, ino, handle);
    b->is_active = true;
}

void barrier_inherit_writes(struct unlock_barrier *b, uint64_t ino, uint64_t handle)
{
    add_writer(b, (struct writer){.ino = ino, .handle = handle, .process = UNKNOWN_PROCESS});
}

struct unlock_barrier *barrier_create(const struct barrier_ops *ops, void *mount)
{
    struct unlock_barrier *b = g_new(struct unlock_barrier, 1);

    *b = (struct unlock_barrier){
        .ops = ops,
        .mount = mount,
        .lock = PTHREAD_MUTEX_INITIALIZER,
        .ended = PTHREAD_COND_INITIALIZER,
        .writers = g_hash_table_new_full(writer_hash, writer_equal, g_free, NULL)};
    held_locks_init(&b->held);
    return b;
}

void barrier_destroy(struct unlock_barrier *b)
{
    if (!b)
        return;
    held_locks_finish(&b->held);
    g_hash_table_unref(b->writers);
    g_free(b);
}
