/* SPDX-License-Identifier: Apache-2.0 */
/* unlock_barrier.c - follows the kernel's requests, and decides what each unlock owes. barrier_debts.c pays. */
#include <errno.h>
#include "cluster/base/clock.h"
#include "cluster/base/thread.h"
#include "fs/fuse/base/barrier_impl.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/base/caller_privilege.h"
#include "fs/fuse/base/lock_fence.h"

#define PRUNE_MIN 64
/* A reader of /proc may be left with the last reference to a process's memory, and then waits for its teardown. */
#define SWEEP_STUCK_NS (5 * INTERRUPT_PATIENCE_NS)

/* --- writers: static functions need the mutex, here and below --- */

/* Writers that are stored would otherwise stay until an unlock looks at them. */
static struct writer *touch_writer(struct unlock_barrier *b, uint64_t ino, uint64_t handle,
                                   uint32_t process)
{
    if (b->writers.by_time.length >= b->prune_at) {
        for (GList *l = b->writers.by_time.head, *next; l; l = next) {
            next = l->next;
            (void)debts_unstored(b, l->data);
        }
        b->prune_at = 2 * b->writers.by_time.length + PRUNE_MIN;
    }
    return writers_touch(&b->writers, ino, handle, process);
}

static void note_write(const struct barrier_request *r, uint64_t ino, uint64_t handle)
{
    struct writer *w = touch_writer(r->barrier, ino, handle, r->process);

    if (!w->first_ns || r->was_stored) {
        w->first_ns = r->began_ns;
        w->is_abandoned = false;
    }
    w->is_abandoned |= r->is_abandoned;
    if (w->lineage.n == 0)
        w->lineage = r->lineage;
}

static void abandon(struct unlock_barrier *b, uint32_t process)
{
    for (const GList *l = b->writers.by_time.head; l; l = l->next) {
        struct writer *w = l->data;
        w->is_abandoned |= w->process == process;
    }
    for (const GList *l = b->running.head; l; l = l->next) {
        struct barrier_request *r = l->data;
        r->is_abandoned |= r->process == process;
    }
    for (const GList *l = b->writers.mappable.head; l; l = l->next) {
        struct open_file *f = l->data;
        f->is_abandoned |= f->opener == process;
    }
}

static void note_close(const struct barrier_request *r, bool aborted)
{
    struct writers *all = &r->barrier->writers;
    struct open_file *f = writers_find_file(all, request_handle(r->h));
    struct writer *w = writers_find(all, request_handle(r->h), r->process);

    if (f)
        f->closer = r->process;
    if (aborted)
        abandon(r->barrier, r->process);
    else if (w && w->last_ns <= r->began_ns)
        writers_remove(all, w);
}

static void list_as_running(struct barrier_request *r)
{
    if (r->link.data)
        return;
    r->link.data = r;
    g_queue_push_tail_link(&r->barrier->running, &r->link);
}

/* A large buffer is an upload beside the name, unless its file was open and idle when that was made. */
static bool is_guarded(struct unlock_barrier *b, struct writer *w, uint64_t made_ns)
{
    const bool was_idle = w->opened_ns < made_ns && w->first_ns >= made_ns;
    const uint64_t bytes = w->last_ns >= made_ns ? debts_unstored(b, w) : 0;

    return bytes > 0 && (bytes <= BARRIER_UPLOAD_BYTES || was_idle);
}

/* Appends the guarded writers of a process, other than the file that has the name. */
static void find_guarded(struct unlock_barrier *b, const struct lock_name *name, uint32_t holder,
                         GArray *ret)
{
    for (GList *l = b->writers.by_time.head, *next; l; l = next) {
        struct writer *w = l->data;
        next = l->next;
        if (w->last_ns < name->made_ns)
            break;
        if (w->process == holder && w->ino != BARRIER_TRANSACTIONS && w->handle != name->handle &&
            is_guarded(b, w, name->made_ns))
            g_array_append_vals(ret, w, 1);
    }
}

/* --- processes that end --- */

static enum caller_state state_of(struct unlock_barrier *b, uint32_t thread)
{
    pthread_mutex_unlock(&b->lock);
    const enum caller_state state = caller_state((pid_t)thread);
    pthread_mutex_lock(&b->lock);
    return state;
}

static bool is_ending(enum caller_state state)
{
    return state == CALLER_KILLED || state == CALLER_EXITS || state == CALLER_GONE;
}

/* An exit closes its files after its mappings are gone, so no unlock need wait for that teardown any more. But a killed
 * thread that still has its memory is in close(2). */
static void note_ending_close(const struct barrier_request *close)
{
    struct unlock_barrier *b = close->barrier;

    pthread_mutex_unlock(&b->lock);
    g_autofree char *status = caller_status((pid_t)close->h->pid);
    pthread_mutex_lock(&b->lock);
    if (status && !strstr(status, "\nVmSize:"))
        writers_unmap(&b->writers, close->process);
}

static void add_active(GHashTable *all, uint32_t process, bool is_abandoned)
{
    if (process != NO_PROCESS &&
        !(is_abandoned && g_hash_table_contains(all, GUINT_TO_POINTER(process))))
        g_hash_table_insert(all, GUINT_TO_POINTER(process), GINT_TO_POINTER(is_abandoned));
}

/* The processes that have changed something since then, or may have mapped a file -> whether all that is abandoned. */
static GHashTable *find_active(const struct unlock_barrier *b, uint64_t since_ns)
{
    GHashTable *found = g_hash_table_new(NULL, NULL);

    for (const GList *l = b->writers.by_time.head; l; l = l->next) {
        const struct writer *w = l->data;
        if (w->last_ns < since_ns)
            break;
        add_active(found, w->process, w->is_abandoned);
    }
    for (const GList *l = b->writers.mappable.head; l; l = l->next) {
        const struct open_file *f = l->data;
        if (f->opened_ns < since_ns)
            break;
        add_active(found, f->opener, f->is_abandoned);
    }
    for (const GList *l = b->running.head; l; l = l->next) {
        const struct barrier_request *r = l->data;
        if (r->h->opcode != FUSE_FLUSH && r->began_ns >= since_ns)
            add_active(found, r->process, r->is_abandoned);
    }
    return found;
}

/* A close that waits for a sweep, on its worker's stack. */
struct sweep_waiter {
    uint64_t arrived_ns;
    uint64_t since_ns; /* as for find_active */
    bool is_served;
};

/* Abandons the active processes that are ending, for all closes that wait by now. */
static void sweep(struct unlock_barrier *b)
{
    const uint64_t began_ns = clock_mono_ns();
    uint64_t since_ns = UINT64_MAX;
    GHashTableIter all;
    void *process, *is_abandoned;

    for (const GList *l = b->sweep_waiters.head; l; l = l->next)
        since_ns = MIN(since_ns, ((const struct sweep_waiter *)l->data)->since_ns);
    g_autoptr(GHashTable) found = find_active(b, since_ns);
    b->next_sweep_ns = began_ns + SWEEP_STUCK_NS;
    pthread_mutex_unlock(&b->lock);
    for (g_hash_table_iter_init(&all, found);
         g_hash_table_iter_next(&all, &process, &is_abandoned);)
        if (is_abandoned || !is_ending(caller_state((pid_t)GPOINTER_TO_UINT(process))))
            g_hash_table_iter_remove(&all);
    pthread_mutex_lock(&b->lock);
    for (g_hash_table_iter_init(&all, found); g_hash_table_iter_next(&all, &process, NULL);)
        abandon(b, GPOINTER_TO_UINT(process));
    for (struct sweep_waiter *w;
         (w = g_queue_peek_head(&b->sweep_waiters)) && w->arrived_ns < began_ns;
         g_queue_pop_head(&b->sweep_waiters))
        w->is_served = true;
    b->next_sweep_ns = 0;
    pthread_cond_broadcast(&b->swept);
}

/* A thousand holders may be killed at once, so they share sweeps. One that has begun earlier may have missed a kill. */
static void await_sweep(struct unlock_barrier *b, uint64_t since_ns)
{
    struct sweep_waiter self = {.arrived_ns = clock_mono_ns(), .since_ns = since_ns};

    g_queue_push_tail(&b->sweep_waiters, &self);
    while (!self.is_served) {
        if (clock_mono_ns() < b->next_sweep_ns)
            cond_wait_until(&b->swept, &b->lock, b->next_sweep_ns);
        else
            sweep(b);
    }
}

/* A holder is often killed together with its pipeline or its service, whose other processes need not descend from it.
 * is_holder: it has not merely inherited the descriptor, like each command of a script, so its exit counts as a kill.
 * Returns whether the process that closes is ending. /proc is read only if somebody has been active. */
static bool abandon_ending(const struct barrier_request *close, uint64_t since_ns, bool is_holder)
{
    struct unlock_barrier *b = close->barrier;
    g_autoptr(GHashTable) active = find_active(b, since_ns);
    const enum caller_state state =
        g_hash_table_size(active) > 0 ? state_of(b, close->h->pid) : CALLER_LIVES;

    if (!is_ending(state) || (state == CALLER_EXITS && !is_holder))
        return is_ending(state);
    if (g_hash_table_contains(active, GUINT_TO_POINTER(close->process)))
        abandon(b, close->process);
    g_hash_table_remove_all(active); /* each waiter would keep a copy */
    note_ending_close(close);
    await_sweep(b, since_ns);
    return true;
}

/* --- unlocks --- */

/* handle: of the locked file. */
static struct lock_debt debt_of(const struct barrier_request *r, uint64_t handle, uint64_t since_ns)
{
    const struct open_file *f = writers_find_file(&r->barrier->writers, handle);
    const uint32_t holders[] = {r->process, f ? f->opener : NO_PROCESS, f ? f->closer : NO_PROCESS};
    struct lock_debt debt = {.scope = DEBT_HOLDERS, .since_ns = since_ns, .until_ns = r->began_ns};

    if (!f && !request_is_of_fcntl(r->h)) /* the opener may be the only holder that writes */
        debt.scope = DEBT_EVERYONE;
    for (size_t i = 0; i < ARRAY_LEN(holders); i++)
        if (holders[i] != NO_PROCESS)
            lock_debt_add_process(&debt, holders[i]);
    return debt;
}

static int settle_pages(const struct barrier_request *r, void *caller)
{
    struct unlock_barrier *b = r->barrier;

    if (!b->ops->settle_pages || !held_locks_end_page_guard(&b->held, r->h))
        return 0;
    pthread_mutex_unlock(&b->lock);
    const int rc = b->ops->settle_pages(b->mount, caller, r->h);
    pthread_mutex_lock(&b->lock);
    return rc;
}

static int store_for_parent(const struct barrier_request *close, void *caller, uint64_t since_ns)
{
    struct unlock_barrier *b = close->barrier;
    const struct open_file *f = writers_find_file(&b->writers, request_handle(close->h));
    g_autoptr(GArray) due = g_array_new(FALSE, FALSE, sizeof(struct writer));

    if (f && f->parent != NO_PROCESS)
        find_guarded(b, &(struct lock_name){.made_ns = since_ns}, f->parent, due);
    return debts_store(b, caller, due);
}

/* When the oldest lock was granted whose debt a FLUSH pays; UINT64_MAX: there is none.
 *
 * An flock ends with the RELEASE, which close(2) does not wait for. But the program expects its lock to be free then.
 * So the opener's close, which is usually the last, pays beforehand. An exit does not: it closes its other files next. */
static uint64_t judge_close(const struct barrier_request *r)
{
    struct unlock_barrier *b = r->barrier;
    const uint64_t own_ns = held_locks_since(&b->held, r->h);
    const uint64_t any_ns = MIN(own_ns, held_locks_since_of_handle(&b->held, r->h));

    if (any_ns == UINT64_MAX)
        return UINT64_MAX;
    const struct open_file *f = writers_find_file(&b->writers, request_handle(r->h));
    const bool is_opener = f && f->opener == r->process;
    const bool ends = abandon_ending(r, any_ns, is_opener || !f || own_ns != UINT64_MAX);
    return is_opener && !ends ? any_ns : own_ns;
}

static int await_unlock(struct barrier_request *r, void *caller)
{
    struct unlock_barrier *b = r->barrier;
    const bool flushes = r->h->opcode == FUSE_FLUSH;

    if (flushes && held_locks_since(&b->held, r->h) != UINT64_MAX)
        list_as_running(r);
    const uint64_t since_ns = flushes ? judge_close(r) : held_locks_since(&b->held, r->h);
    if (since_ns == UINT64_MAX)
        return 0;
    /* Its FLUSH may have been answered early, and still wait for a sweep. */
    if (r->h->opcode == FUSE_RELEASE && b->sweep_waiters.length > 0)
        await_sweep(b, since_ns);
    struct lock_debt debt = debt_of(r, request_handle(r->h), since_ns);
    /* No other mount can have that database open (fs/lock/lock.c), and the release of the lasting lock owes all. */
    if (held_locks_is_sqlite_wal(&b->held, r->h))
        debt.scope = DEBT_ABANDONED;
    int rc = request_is_setlk(r->h) ? settle_pages(r, caller) : 0;
    if (r->h->opcode == FUSE_RELEASE || (flushes && !r->link.data)) /* not for an fcntl lock */
        rc = store_for_parent(r, caller, since_ns);
    if (rc == 0)
        rc = debts_settle(r, caller, &debt);
    if (rc == 0 && !request_takes_lock(r->h)) {
        held_locks_remove(&b->held, r->h, r->began_ns);
        b->has_locks = held_locks_exist(&b->held);
    }
    return rc;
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
        r = debts_pause(request->barrier, caller);
    return r;
}

/* --- removals --- */

static struct lock_debt deferred_debt(const struct unlock_barrier *b, uint64_t ino)
{
    return b->has_deferred ? b->ops->deferred(b->mount, ino) : (struct lock_debt){0};
}

static int await_removal_of_locked_file(const struct barrier_request *r, void *caller, guint name)
{
    const struct locked_lookup found = r->barrier->lookups[name % LOOKUPS];
    uint64_t handle;

    if (found.name != name)
        return 0;
    struct lock_debt sum = deferred_debt(r->barrier, found.ino);
    const uint64_t since_ns = held_locks_oldest(&r->barrier->held, found.ino, &handle);
    if (since_ns != UINT64_MAX) {
        const struct lock_debt own = debt_of(r, handle, since_ns);
        lock_debt_add(&sum, &own);
    }
    return sum.scope == DEBT_NONE ? 0 : debts_pay(r, caller, &sum, found.ino);
}

/* The name may be among those that the table has dropped, or that a restart has. */
static void find_guarded_by_unknown(struct unlock_barrier *b, GArray *ret)
{
    for (GList *l = b->writers.by_time.head, *next; l; l = next) {
        struct writer *w = l->data;
        const uint64_t made_ns = w->opened_ns ? lock_names_dropped_ns(&b->names, w->process) : 0;
        next = l->next;
        if (w->ino != BARRIER_TRANSACTIONS && is_guarded(b, w, made_ns))
            g_array_append_vals(ret, w, 1);
    }
}

/* The holder may have used commands such as mkdir(1) and rmdir(1). /proc is read only if something may be owed. */
static int await_removal_of_name(const struct barrier_request *r, void *caller)
{
    struct unlock_barrier *b = r->barrier;
    const struct lock_name *name = lock_names_find(&b->names, r->h);
    g_autoptr(GArray) due = g_array_new(FALSE, FALSE, sizeof(struct writer));

    if (name && name->handle && r->h->opcode != FUSE_UNLINK) /* a file is being saved */
        return 0;
    const bool by_remover = name && (r->process == name->maker || r->process == name->parent);
    if (by_remover) {
        find_guarded(b, name, r->process, due);
    } else if (name) {
        find_guarded(b, name, name->maker, due);
        find_guarded(b, name, name->parent, due);
    } else {
        find_guarded_by_unknown(b, due);
    }
    if (!by_remover && due->len > 0) {
        pthread_mutex_unlock(&b->lock);
        const uint32_t parent = lineage_parent(r->process);
        pthread_mutex_lock(&b->lock);
        for (guint i = due->len; i-- > 0;) {
            const uint32_t process = g_array_index(due, struct writer, i).process;
            if (process != r->process && process != parent && process != NO_PROCESS)
                g_array_remove_index_fast(due, i);
        }
    }
    return debts_store(b, caller, due);
}

/* --- the interface --- */

static bool is_close(const struct fuse_in_header *h)
{
    return h->opcode == FUSE_FLUSH || h->opcode == FUSE_RELEASE;
}

int barrier_wait(struct barrier_request *r, void *caller)
{
    const struct fuse_in_header *h = r->h;
    const bool may_unlock = r->has_locks && (request_is_setlk(h) || is_close(h));
    const bool removes = request_removes_name(h);
    int rc = 0;

    if (!may_unlock && !removes && !request_takes_lock(h))
        return 0;
    pthread_mutex_lock(&r->barrier->lock);
    if (request_takes_lock(h) || h->opcode == FUSE_FLUSH)
        rc = await_previous_owner(r, caller);
    if (rc == 0 && may_unlock)
        rc = await_unlock(r, caller);
    if (removes)
        rc = await_removal_of_locked_file(r, caller, request_name_hash(h))
                 ?: await_removal_of_name(r, caller);
    if (rc == 0 && removes && request_makes_name(h)) /* a rename may replace a file */
        rc = await_removal_of_locked_file(r, caller, request_new_name_hash(h));
    pthread_mutex_unlock(&r->barrier->lock);
    return rc;
}

bool barrier_may_guard_pages(const struct barrier_request *r)
{
    pthread_mutex_lock(&r->barrier->lock);
    const bool may = held_locks_may_guard_pages(&r->barrier->held, r->h);
    pthread_mutex_unlock(&r->barrier->lock);
    return may;
}

static void note_grant(struct unlock_barrier *b, const struct fuse_in_header *h)
{
    struct open_file *f = writers_find_file(&b->writers, request_handle(h));

    held_locks_add(&b->held, h);
    b->has_locks = true;
    if (!f || f->parent != NO_PROCESS)
        return;
    const uint32_t opener = f->opener;
    pthread_mutex_unlock(&b->lock);
    const uint32_t parent = lineage_parent(opener);
    pthread_mutex_lock(&b->lock);
    if ((f = writers_find_file(&b->writers, request_handle(h))))
        f->parent = parent;
}

/* handle: that it has opened, or 0. */
static void note_success(const struct barrier_request *r, uint64_t handle)
{
    struct unlock_barrier *b = r->barrier;
    const struct fuse_in_header *h = r->h;
    const bool makes = request_makes_name(h), removes = request_removes_name(h);

    if (!makes && !removes && !request_takes_lock(h))
        return;
    const uint32_t parent = makes ? lineage_parent(r->process) : NO_PROCESS;
    pthread_mutex_lock(&b->lock);
    if (removes)
        lock_names_remove(&b->names, h, r->began_ns);
    if (makes)
        lock_names_add(&b->names, h,
                       (struct lock_name){clock_mono_ns(), r->process, parent, handle});
    if (request_takes_lock(h))
        note_grant(b, h);
    pthread_mutex_unlock(&b->lock);
}

void barrier_note_success(const struct barrier_request *r)
{
    note_success(r, 0);
}

void barrier_note_entry(const struct barrier_request *r, uint64_t ino)
{
    struct unlock_barrier *b = r->barrier;
    const struct fuse_in_header *h = r->h;
    uint64_t handle;

    note_success(r, 0);
    if (h->opcode != FUSE_LOOKUP || !(r->has_locks || b->has_deferred))
        return;
    const guint name = request_name_hash(h);
    pthread_mutex_lock(&b->lock);
    if (held_locks_oldest(&b->held, ino, &handle) != UINT64_MAX ||
        deferred_debt(b, ino).scope != DEBT_NONE)
        b->lookups[name % LOOKUPS] = (struct locked_lookup){name, ino};
    pthread_mutex_unlock(&b->lock);
}

static bool is_open(const struct fuse_in_header *h)
{
    return h->opcode == FUSE_OPEN || h->opcode == FUSE_CREATE || h->opcode == FUSE_TMPFILE;
}

static bool allows_mapping(const struct fuse_in_header *h)
{
    const struct fuse_open_in *in = (const void *)(h + 1); /* all begin with the flags */

    return is_open(h) && (in->flags & O_ACCMODE) == O_RDWR;
}

void barrier_note_open(const struct barrier_request *r, uint64_t ino, uint64_t handle)
{
    struct unlock_barrier *b = r->barrier;
    struct open_file f = {.handle = handle,
                          .ino = ino,
                          .opener = r->process,
                          .parent = NO_PROCESS,
                          .closer = NO_PROCESS};

    note_success(r, handle);
    if (allows_mapping(r->h))
        f.lineage = r->lineage;
    pthread_mutex_lock(&b->lock);
    f.opened_ns = clock_mono_ns();
    writers_open(&b->writers, &f);
    pthread_mutex_unlock(&b->lock);
}

void barrier_forget_open(struct unlock_barrier *b, uint64_t handle)
{
    pthread_mutex_lock(&b->lock);
    writers_close(&b->writers, handle);
    pthread_mutex_unlock(&b->lock);
}

void barrier_note_abandoned(struct unlock_barrier *b, uint32_t thread)
{
    const uint32_t process = (uint32_t)caller_thread_group((pid_t)thread);

    pthread_mutex_lock(&b->lock);
    abandon(b, process);
    pthread_mutex_unlock(&b->lock);
}

void barrier_begin(struct unlock_barrier *b, struct barrier_request *r,
                   const struct fuse_in_header *h, enum request_kind kind)
{
    const bool pages = request_writes_pages(h);
    const bool changes = kind == REQUEST_CHANGES && !request_is_setlk(h) && !pages;

    *r = (struct barrier_request){
        .barrier = b, .h = h, .process = NO_PROCESS, .has_locks = b->has_locks};
    if (kind == REQUEST_READS && !is_open(h) && !is_close(h))
        return;
    r->began_ns = clock_mono_ns();
    if (!pages && h->opcode != FUSE_RELEASE)
        r->process = (uint32_t)caller_thread_group((pid_t)h->pid);
    if (r->has_locks && (changes || allows_mapping(h)))
        lineage_read(r->process, &r->lineage);
    const bool writes = changes && h->opcode == FUSE_WRITE;
    if (!writes && !(r->has_locks && (changes || pages)))
        return;
    pthread_mutex_lock(&b->lock);
    r->was_stored = writes && b->ops->unstored(b->mount, h->nodeid, r->began_ns) == 0;
    if (r->has_locks)
        list_as_running(r);
    pthread_mutex_unlock(&b->lock);
}

bool barrier_join_writes(struct barrier_request *r)
{
    struct unlock_barrier *b = r->barrier;
    const uint64_t ino = r->h->nodeid;

    if (r->h->pid == 0) /* the processes of other PID namespaces cannot be told apart */
        return false;
    pthread_mutex_lock(&b->lock);
    const GList *l = b->ops->unstored(b->mount, ino, r->began_ns) ? b->writers.by_time.head : NULL;
    for (; l; l = l->next) {
        const struct writer *w = l->data;
        if (w->ino != ino || w->process != r->process)
            continue;
        r->joined = b->ops->unstored(b->mount, ino, w->last_ns) ? w->handle : 0;
        break;
    }
    pthread_mutex_unlock(&b->lock);
    return r->joined != 0;
}

void barrier_end(struct barrier_request *r, bool aborted)
{
    struct unlock_barrier *b = r->barrier;
    const struct fuse_in_header *h = r->h;
    const bool writes = h->opcode == FUSE_WRITE && !request_writes_pages(h);

    if (!r->link.data && !writes && !r->joined && !is_close(h))
        return;
    pthread_mutex_lock(&b->lock);
    r->is_abandoned |= aborted;
    if (writes)
        note_write(r, h->nodeid, request_handle(h));
    if (r->joined)
        note_write(r, h->nodeid, r->joined);
    if (h->opcode == FUSE_RELEASE)
        writers_close(&b->writers, request_handle(h));
    else if (h->opcode == FUSE_FLUSH)
        note_close(r, aborted);
    else if (aborted && r->process != NO_PROCESS)
        note_write(r, BARRIER_TRANSACTIONS, 0);
    if (r->link.data) {
        g_queue_unlink(&b->running, &r->link);
        pthread_cond_broadcast(&b->ended);
    }
    pthread_mutex_unlock(&b->lock);
}

void barrier_inherit_locks(struct unlock_barrier *b, uint64_t ino, uint64_t handle)
{
    held_locks_add_unknown(&b->held, ino, handle);
    b->has_locks = true;
}

void barrier_inherit_writes(struct unlock_barrier *b, uint64_t ino, uint64_t handle)
{
    writers_touch(&b->writers, ino, handle, NO_PROCESS)->lineage.is_unknown = true;
}

/* --- life cycle --- */

static void flush_file(void *barrier, uint64_t ino)
{
    const struct unlock_barrier *b = barrier;

    (void)b->ops->store(b->mount, NULL, ino, 0, STORE_AHEAD);
}

struct unlock_barrier *barrier_create(const struct barrier_ops *ops, void *mount,
                                      unsigned flush_threads)
{
    struct unlock_barrier *b = g_new(struct unlock_barrier, 1);

    *b = (struct unlock_barrier){.ops = ops,
                                 .mount = mount,
                                 .flushes = task_pool_create(flush_threads, flush_file, b),
                                 .lock = PTHREAD_MUTEX_INITIALIZER,
                                 .ended = PTHREAD_COND_INITIALIZER,
                                 .swept = PTHREAD_COND_INITIALIZER};
    held_locks_init(&b->held);
    lock_names_init(&b->names);
    writers_init(&b->writers);
    return b;
}

void barrier_stop(struct unlock_barrier *b)
{
    if (b)
        task_pool_stop(b->flushes);
}

void barrier_destroy(struct unlock_barrier *b)
{
    if (!b)
        return;
    task_pool_destroy(b->flushes);
    held_locks_finish(&b->held);
    lock_names_finish(&b->names);
    writers_finish(&b->writers);
    g_free(b);
}
