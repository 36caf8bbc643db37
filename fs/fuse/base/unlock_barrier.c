/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/base/unlock_barrier.h"

#include <errno.h>
#include <fcntl.h>
#include "cluster/base/thread.h"
#include "fs/fuse/base/caller.h"

/* Reading /proc costs as much as a delegated unlock. So a writer that was seen alive counts as alive for TRUST_NS,
 * except at the end of a lock that was held for longer than BRIEF_NS. */
#define TRUST_NS UINT64_C(100000000)
#define BRIEF_NS UINT64_C(10000000)
_Static_assert(TRUST_NS < INTERRUPT_PATIENCE_NS, "no process is let go while it counts as alive");

#define CANCEL_POLL_MS  10
#define PRUNE_MIN       64
#define UNKNOWN_PROCESS UINT32_MAX

enum lock_kind { LOCK_FCNTL, LOCK_FLOCK, LOCK_INHERITED };

/* The locks of one owner on one file. */
struct holder {
    enum lock_kind kind;
    uint64_t owner;
    uint64_t handle;               /* that it has used last, as in fs/lock/owners.h */
    uint64_t start, end;           /* around all of them */
    uint64_t since_ns, granted_ns; /* the first and the last grant */
};

/* What one process has written through one handle, and has not flushed. */
struct writer {
    uint64_t ino, handle;
    uint32_t process;
    uint64_t wrote_ns, alive_ns;
};

struct unlock_barrier {
    const struct barrier_ops *ops;
    void *mount;
    _Atomic bool is_active; /* `holders` is not empty */

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t ended; /* a request in `running` has */
    GHashTable *holders;  /* inode -> GArray of struct holder, never empty */
    GHashTable *writers;  /* a set of struct writer, by handle and process */
    unsigned prune_at;    /* so many of these */
    GQueue running;       /* struct barrier_request: changes, and FLUSHes that unlock */
};

/* --- requests --- */

static bool is_setlk(const struct fuse_in_header *h)
{
    return h->opcode == FUSE_SETLK || h->opcode == FUSE_SETLKW;
}

static const struct fuse_lk_in *lock_of(const struct fuse_in_header *h)
{
    return (const void *)(h + 1);
}

static bool takes_lock(const struct fuse_in_header *h)
{
    return is_setlk(h) && lock_of(h)->lk.type != F_UNLCK;
}

/* The arguments of a WRITE, FLUSH, RELEASE and SETLK begin with it. */
static uint64_t handle_of(const struct fuse_in_header *h)
{
    return *(const uint64_t *)(const void *)(h + 1);
}

/* Of a SETLK or FLUSH, like the next. */
static enum lock_kind kind_of(const struct fuse_in_header *h)
{
    return is_setlk(h) && (lock_of(h)->lk_flags & FUSE_LK_FLOCK) ? LOCK_FLOCK : LOCK_FCNTL;
}

static uint64_t owner_of(const struct fuse_in_header *h)
{
    if (h->opcode == FUSE_FLUSH)
        return ((const struct fuse_flush_in *)(const void *)(h + 1))->lock_owner;
    return kind_of(h) == LOCK_FLOCK ? handle_of(h) : lock_of(h)->owner;
}

/* A read lock may replace a write lock, and the change of an flock begins with its release. */
static bool may_unlock(const struct fuse_in_header *h)
{
    if (is_setlk(h))
        return lock_of(h)->lk.type != F_WRLCK || kind_of(h) == LOCK_FLOCK;
    return h->opcode == FUSE_FLUSH || h->opcode == FUSE_RELEASE;
}

/* --- holders: from here on, static functions need the mutex --- */

/* NULL: there are no more. */
static struct holder *holder_at(const GArray *holders, guint i)
{
    return holders && i < holders->len ? &g_array_index(holders, struct holder, i) : NULL;
}

static bool names_holder(const struct fuse_in_header *h, const struct holder *l)
{
    if (h->opcode == FUSE_RELEASE)
        return l->handle == handle_of(h);
    return l->kind == kind_of(h) && l->owner == owner_of(h);
}

static bool covers_holder(const struct fuse_in_header *h, const struct holder *l)
{
    return !is_setlk(h) || (lock_of(h)->lk.start <= l->start && lock_of(h)->lk.end >= l->end);
}

static void add_holder(struct unlock_barrier *b, uint64_t ino, struct holder new)
{
    GArray *holders = g_hash_table_lookup(b->holders, &ino);

    if (!holders) {
        holders = g_array_new(FALSE, FALSE, sizeof(new));
        g_hash_table_insert(b->holders, g_memdup2(&ino, sizeof(ino)), holders);
    }
    new.since_ns = new.granted_ns = clock_mono_ns();
    g_array_append_val(holders, new);
    b->is_active = true;
}

/* An owner stays if another of its threads has locked meanwhile. */
static void remove_holders(const struct barrier_request *r)
{
    struct unlock_barrier *b = r->barrier;
    GArray *holders = g_hash_table_lookup(b->holders, &r->h->nodeid);

    for (guint i = holders ? holders->len : 0; i-- > 0;) {
        const struct holder *l = holder_at(holders, i);
        if (names_holder(r->h, l) && covers_holder(r->h, l) && l->granted_ns <= r->began_ns)
            g_array_remove_index_fast(holders, i);
    }
    if (!holder_at(holders, 0))
        g_hash_table_remove(b->holders, &r->h->nodeid);
    b->is_active = g_hash_table_size(b->holders) > 0;
    if (!b->is_active)
        g_hash_table_remove_all(b->writers);
}

/* --- writers --- */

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

    return b->ops->is_stored(b->mount, ((const struct writer *)writer)->ino);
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
    uint32_t closer;     /* the process of a FLUSH, or UNKNOWN_PROCESS */
    uint64_t since_ns;   /* when its oldest lock was granted; UINT64_MAX: it has none */
    uint64_t trusted_ns; /* who was alive later counts as alive */
};

static void find_holders(struct unlock *u)
{
    const struct fuse_in_header *h = u->request->h;
    const GArray *holders = g_hash_table_lookup(u->b->holders, &h->nodeid);
    const uint64_t now = u->request->began_ns;
    const struct holder *l;

    u->since_ns = UINT64_MAX;
    u->trusted_ns = now - TRUST_NS;
    for (guint i = 0; (l = holder_at(holders, i)); i++) {
        if (!names_holder(h, l) && (l->kind != LOCK_INHERITED || h->opcode == FUSE_RELEASE))
            continue;
        u->since_ns = MIN(u->since_ns, l->since_ns);
        if (covers_holder(h, l) && l->since_ns + BRIEF_NS < now)
            u->trusted_ns = now;
    }
}

static bool needs_check(const struct unlock *u, const struct writer *w)
{
    return w->wrote_ns >= u->since_ns && (w->alive_ns <= u->trusted_ns || w->process == u->closer);
}

/* Another process that exits normally is still closing its files, like a living one. */
static bool has_ended(const struct unlock *u, uint32_t process)
{
    const bool is_closer = process == u->closer;
    const pid_t thread = (pid_t)(is_closer ? u->request->h->pid : process);

    if (process == UNKNOWN_PROCESS)
        return true;
    pthread_mutex_unlock(&u->b->lock);
    const enum caller_state state = caller_state(thread);
    bool ended = state == CALLER_KILLED || state == CALLER_GONE;
    if (state == CALLER_EXITS)
        ended = is_closer || interrupt_is_leaving(thread);
    if (state == CALLER_HIDDEN)
        ended = is_closer || interrupt_hidden_abort_ns() >= u->since_ns;
    pthread_mutex_lock(&u->b->lock);
    return ended;
}

static int store_if_ended(const struct unlock *u, const struct writer *w)
{
    struct unlock_barrier *b = u->b;

    if (!has_ended(u, w->process)) {
        struct writer *listed = g_hash_table_lookup(b->writers, w);
        if (listed)
            listed->alive_ns = u->request->began_ns;
        return 0;
    }
    pthread_mutex_unlock(&b->lock);
    const int r = b->ops->store(u->caller, w->ino, w->handle);
    pthread_mutex_lock(&b->lock);
    if (r == 0)
        remove_writer(b, *w);
    return r;
}

/* The unlock itself flushes the locked file. */
static int store_files(const struct unlock *u)
{
    g_autoptr(GArray) due = g_array_new(FALSE, FALSE, sizeof(struct writer));
    GHashTableIter all;
    void *w;
    int r = 0;

    g_hash_table_iter_init(&all, u->b->writers);
    while (g_hash_table_iter_next(&all, &w, NULL)) {
        if (!needs_check(u, w) || ((const struct writer *)w)->ino == u->request->h->nodeid)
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

/* Returns when no running request matches. */
static int await_requests(const struct unlock *u, GCompareFunc differs, const void *what)
{
    while (g_queue_find_custom(&u->b->running, what, differs)) {
        if (u->b->ops->is_cancelled(u->caller))
            return -EINTR;
        cond_wait_until(&u->b->ended, &u->b->lock, clock_deadline(CANCEL_POLL_MS));
    }
    return 0;
}

static int is_other_change(const void *request, const void *writer)
{
    const struct barrier_request *r = request;
    const struct writer *w = writer;

    return r->process != w->process || r->began_ns != w->wrote_ns;
}

/* A request that has outlived its process may still buffer data, or send a transaction. */
static int await_changes(const struct unlock *u)
{
    g_autoptr(GArray) due = g_array_new(FALSE, FALSE, sizeof(struct writer));
    int r = 0;

    for (const GList *l = u->b->running.head; l; l = l->next) {
        const struct barrier_request *other = l->data;
        const struct writer w = {
            .process = other->process, .wrote_ns = other->began_ns, .alive_ns = other->began_ns};
        if (other->h->opcode != FUSE_FLUSH && needs_check(u, &w))
            g_array_append_val(due, w);
    }
    for (guint i = 0; i < due->len && r == 0; i++) {
        const struct writer *w = &g_array_index(due, struct writer, i);
        if (has_ended(u, w->process))
            r = await_requests(u, is_other_change, w);
    }
    return r;
}

static int is_other_close(const void *request, const void *setlk)
{
    const struct fuse_in_header *h = ((const struct barrier_request *)request)->h, *lock = setlk;

    return h->opcode != FUSE_FLUSH || h->nodeid != lock->nodeid || kind_of(lock) != LOCK_FCNTL ||
           owner_of(h) != owner_of(lock);
}

static void list_as_running(struct barrier_request *r)
{
    if (r->link.data)
        return;
    r->link.data = r;
    g_queue_push_tail_link(&r->barrier->running, &r->link);
}

static int await_ended_processes(struct unlock *u, struct barrier_request *request)
{
    find_holders(u);
    if (u->since_ns == UINT64_MAX)
        return 0;
    if (request->h->opcode == FUSE_FLUSH)
        list_as_running(request);
    /* A running WRITE usually waits for its file's flush, and only that shows progress to an exit. */
    int r = request->h->opcode == FUSE_FLUSH ? store_files(u) : 0;
    if (r == 0)
        r = await_changes(u);
    if (r == 0)
        r = store_files(u);
    if (r == 0 && !takes_lock(request->h))
        remove_holders(request);
    return r;
}

/* --- the interface --- */

int barrier_wait(struct barrier_request *request, void *caller)
{
    struct unlock_barrier *b = request->barrier;
    const struct fuse_in_header *h = request->h;
    const bool unlocks = request->began_ns && may_unlock(h);
    struct unlock u = {.b = b, .request = request, .caller = caller, .closer = request->process};

    if (!unlocks && !takes_lock(h))
        return 0;
    pthread_mutex_lock(&b->lock);
    /* After the early reply to a FLUSH, the kernel may give its owner's ID to another process. */
    int r = takes_lock(h) ? await_requests(&u, is_other_close, h) : 0;
    if (r == 0 && unlocks)
        r = await_ended_processes(&u, request);
    pthread_mutex_unlock(&b->lock);
    return r;
}

void barrier_note_grant(const struct barrier_request *r)
{
    struct unlock_barrier *b = r->barrier;
    struct holder *l;

    if (!takes_lock(r->h))
        return;
    const struct fuse_lk_in *in = lock_of(r->h);
    pthread_mutex_lock(&b->lock);
    const GArray *holders = g_hash_table_lookup(b->holders, &r->h->nodeid);
    for (guint i = 0; (l = holder_at(holders, i)) && !names_holder(r->h, l); i++)
        ;
    if (l) {
        l->handle = in->fh;
        l->start = MIN(l->start, in->lk.start);
        l->end = MAX(l->end, in->lk.end);
        l->granted_ns = clock_mono_ns();
    } else {
        add_holder(b, r->h->nodeid,
                   (struct holder){.kind = kind_of(r->h),
                                   .owner = owner_of(r->h),
                                   .handle = in->fh,
                                   .start = in->lk.start,
                                   .end = in->lk.end});
    }
    pthread_mutex_unlock(&b->lock);
}

/* The pages of a mapping name no process, and are not buffered. */
static bool is_change(const struct fuse_in_header *h, enum request_kind kind)
{
    if (h->opcode == FUSE_WRITE)
        return !(((const struct fuse_write_in *)(const void *)(h + 1))->write_flags &
                 FUSE_WRITE_CACHE);
    return kind == REQUEST_CHANGES && !is_setlk(h);
}

void barrier_begin(struct unlock_barrier *b, struct barrier_request *r,
                   const struct fuse_in_header *h, enum request_kind kind)
{
    *r = (struct barrier_request){.barrier = b, .h = h, .process = UNKNOWN_PROCESS};
    if (!b->is_active)
        return;
    r->began_ns = clock_mono_ns();
    if (is_change(h, kind) || h->opcode == FUSE_FLUSH)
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

    if (r->process == UNKNOWN_PROCESS)
        return;
    pthread_mutex_lock(&b->lock);
    if (h->opcode == FUSE_WRITE)
        add_writer(b, (struct writer){.ino = h->nodeid,
                                      .handle = handle_of(h),
                                      .process = r->process,
                                      .alive_ns = r->began_ns});
    if (h->opcode != FUSE_FLUSH && aborted)
        add_writer(b, (struct writer){.ino = BARRIER_TRANSACTIONS, .process = r->process});
    if (h->opcode == FUSE_FLUSH && !aborted)
        remove_writer(b, (struct writer){.ino = h->nodeid,
                                         .handle = handle_of(h),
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
    add_holder(b, ino, (struct holder){.kind = LOCK_INHERITED, .handle = handle, .end = INT64_MAX});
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
        .holders = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free,
                                         (GDestroyNotify)g_array_unref),
        .writers = g_hash_table_new_full(writer_hash, writer_equal, g_free, NULL)};
    return b;
}

void barrier_destroy(struct unlock_barrier *b)
{
    if (!b)
        return;
    g_hash_table_unref(b->holders);
    g_hash_table_unref(b->writers);
    g_free(b);
}
