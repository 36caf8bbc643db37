/* SPDX-License-Identifier: Apache-2.0 */
/* barrier_debts.c - finds the buffers, running requests and mappings that a debt stands for, and waits for them. */
#include <errno.h>
#include "cluster/base/thread.h"
#include "fs/fuse/base/barrier_impl.h"
#include "fs/fuse/base/caller.h"

/* The pages of a shared mapping name no process. But Linux writes them back while it tears their process down. So an
 * unlock waits for the teardown of a holder that has opened a file with O_RDWR. That may hang on another filesystem,
 * so the wait ends if it sleeps for TEARDOWN_NS while no page of its files is written. */
#define TEARDOWN_NS    (5 * INTERRUPT_PATIENCE_NS)
#define CANCEL_POLL_MS 50

struct payment {
    struct unlock_barrier *b;
    const struct lock_debt *debt;
    void *caller;
    /* Of the unlock, if that waits. It flushes the locked file itself. And its own process is not being torn down, nor
     * can it rely on a call that has not returned. */
    uint64_t locked_ino;
    uint32_t unlocker;
};

/* --- what is owed: the mutex is held --- */

/* process: counts besides those of the lineage, which may not have been read. */
static bool covers(const struct lock_debt *d, uint32_t process, const struct lineage *l)
{
    if (d->scope < DEBT_HOLDERS)
        return false;
    if (d->scope == DEBT_EVERYONE || l->is_unknown)
        return true;
    for (unsigned i = 0; i < d->n_processes; i++)
        if (d->processes[i] == process || lineage_has(l, d->processes[i]))
            return true;
    return false;
}

uint64_t debts_unstored(struct unlock_barrier *b, struct writer *w)
{
    const uint64_t bytes = b->ops->unstored(b->mount, w->ino, w->last_ns);

    if (bytes == 0)
        writers_remove(&b->writers, w);
    return bytes;
}

struct owed {
    bool some;
    bool is_large;
    bool
        is_unseen; /* even by this mount's next holder: a change that its process no longer waits for */
};

/* Appends copies of the writers to `ret`, if that is not NULL. */
static struct owed find_writers(const struct payment *p, GArray *ret)
{
    const struct lock_debt *d = p->debt;
    struct owed owed = {0};

    for (GList *l = p->b->writers.by_time.head, *next; l; l = next) {
        struct writer *w = l->data;
        next = l->next;
        if (w->last_ns < d->since_ns)
            break;
        if (w->first_ns > d->until_ns || w->ino == p->locked_ino ||
            !(w->is_abandoned || covers(d, w->process, &w->lineage) ||
              covers(d, w->opener, &(struct lineage){0})))
            continue;
        const uint64_t bytes = debts_unstored(p->b, w);
        if (bytes == 0)
            continue;
        owed.some = true;
        owed.is_large |= bytes > BARRIER_UPLOAD_BYTES && !w->is_abandoned;
        owed.is_unseen |= w->ino == BARRIER_TRANSACTIONS;
        if (ret)
            g_array_append_vals(ret, w, 1);
    }
    return owed;
}

/* It may still buffer data, or send a transaction. abandoned: only if its process no longer waits for it. */
static bool has_running_change(const struct payment *p, bool abandoned)
{
    const struct lock_debt *d = p->debt;

    for (const GList *l = p->b->running.head; l; l = l->next) {
        const struct barrier_request *r = l->data;
        if (r->h->opcode == FUSE_FLUSH || request_writes_pages(r->h) || r->began_ns < d->since_ns ||
            r->began_ns >= d->until_ns)
            continue;
        if (r->is_abandoned ||
            (!abandoned && r->process != p->unlocker && covers(d, r->process, &r->lineage)))
            return true;
    }
    return false;
}

/* A set of the processes that may have mapped a file; NULL: there is none. */
static GHashTable *find_mappers(const struct payment *p)
{
    GHashTable *found = NULL;

    for (const GList *l = p->b->writers.mappable.head; l; l = l->next) {
        const struct open_file *f = l->data;
        if (f->opened_ns < p->debt->since_ns)
            break;
        if (f->opened_ns > p->debt->until_ns || f->opener == p->unlocker ||
            !(f->is_abandoned || covers(p->debt, f->opener, &f->lineage)))
            continue;
        found = found ?: g_hash_table_new(NULL, NULL);
        g_hash_table_add(found, GUINT_TO_POINTER(f->opener));
    }
    return found;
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

/* By inode, because Linux writes a page through any handle that has mapped the file. */
static bool writes_pages_for(const struct unlock_barrier *b, uint32_t process)
{
    for (const GList *l = b->running.head; l; l = l->next) {
        const struct fuse_in_header *h = ((const struct barrier_request *)l->data)->h;
        if (!request_writes_pages(h))
            continue;
        for (const GList *m = b->writers.mappable.head; m; m = m->next) {
            const struct open_file *f = m->data;
            if (f->opener == process && f->ino == h->nodeid)
                return true;
        }
    }
    return false;
}

/* --- the waits: they release the mutex --- */

int debts_pause(struct unlock_barrier *b, void *caller)
{
    if (b->ops->is_cancelled(caller))
        return -EINTR;
    cond_wait_until(&b->ended, &b->lock, clock_deadline(CANCEL_POLL_MS));
    return 0;
}

static int await_teardown(const struct payment *p, uint32_t process)
{
    struct unlock_barrier *b = p->b;
    uint64_t active_ns = clock_mono_ns();

    for (unsigned ms = 1; writers_may_map(&b->writers, process) && !is_unlocking(b, process);
         ms = MIN(ms + 1, CANCEL_POLL_MS)) {
        /* Together they look once in a millisecond, or they would starve the closes that they wait for. */
        const unsigned pause_ms = MAX(ms, b->teardown_waiters);
        pthread_mutex_unlock(&b->lock);
        const enum caller_teardown state = caller_teardown((pid_t)process);
        if (state != TEARDOWN_NONE)
            g_usleep(pause_ms * 1000UL);
        pthread_mutex_lock(&b->lock);
        if (state == TEARDOWN_RUNS || writes_pages_for(b, process))
            active_ns = clock_mono_ns();
        if (state == TEARDOWN_NONE || clock_mono_ns() - active_ns > TEARDOWN_NS)
            break;
        if (b->ops->is_cancelled(p->caller))
            return -EINTR;
    }
    return 0;
}

static int await_teardowns(const struct payment *p)
{
    g_autoptr(GHashTable) mappers = find_mappers(p);
    GHashTableIter all;
    void *process;
    int r = 0;

    if (!mappers)
        return 0;
    g_hash_table_iter_init(&all, mappers);
    p->b->teardown_waiters++;
    while (r == 0 && g_hash_table_iter_next(&all, &process, NULL))
        r = await_teardown(p, GPOINTER_TO_UINT(process));
    p->b->teardown_waiters--;
    return r;
}

/* The pool only starts the flushes. This thread sees to each file itself, so it never depends on the pool's threads,
 * which may all be waiting for a group that is down. */
int debts_store(struct unlock_barrier *b, void *caller, const GArray *writers)
{
    int r = 0;

    for (guint i = 1; i < writers->len; i++) {
        const struct writer *w = &g_array_index(writers, struct writer, i);
        if (w->ino != BARRIER_TRANSACTIONS)
            task_pool_push(b->flushes, w->ino);
    }
    for (guint i = 0; i < writers->len && r == 0; i++) {
        const struct writer *w = &g_array_index(writers, struct writer, i);
        if (b->ops->unstored(b->mount, w->ino, w->last_ns) > 0) {
            pthread_mutex_unlock(&b->lock);
            r = b->ops->store(b->mount, caller, w->ino, w->handle,
                              w->is_abandoned ? STORE_FINAL : STORE_PARTIAL);
            pthread_mutex_lock(&b->lock);
        }
        struct writer *listed = writers_find(&b->writers, w->handle, w->process);
        if (r == 0 && listed && listed->last_ns == w->last_ns)
            writers_remove(&b->writers, listed);
    }
    return r;
}

static int store_files(const struct payment *p)
{
    g_autoptr(GArray) writers = g_array_new(FALSE, FALSE, sizeof(struct writer));

    (void)find_writers(p, writers);
    return debts_store(p->b, p->caller, writers);
}

static int pay(const struct payment *p)
{
    int r = await_teardowns(p);

    /* A running WRITE usually waits for its file's flush, and only that shows progress to an exit. */
    if (r == 0 && has_running_change(p, false))
        r = store_files(p);
    while (r == 0 && has_running_change(p, false))
        r = debts_pause(p->b, p->caller);
    return r ? r : store_files(p);
}

/* --- the interface --- */

static struct owed assess(const struct payment *p)
{
    struct owed owed = find_writers(p, NULL);
    g_autoptr(GHashTable) mappers = owed.some ? NULL : find_mappers(p);

    owed.is_unseen |= has_running_change(p, true);
    owed.some |= mappers || has_running_change(p, false);
    return owed;
}

int debts_settle(const struct barrier_request *unlock, void *caller, const struct lock_debt *debt)
{
    struct unlock_barrier *b = unlock->barrier;
    const struct payment p = {b, debt, caller, unlock->h->nodeid, unlock->process};
    const struct owed owed = assess(&p);
    bool deferred = false;

    if (!owed.some)
        return 0;
    if (b->ops->defer && !owed.is_unseen) {
        b->has_deferred = true;
        pthread_mutex_unlock(&b->lock);
        deferred = b->ops->defer(b->mount, p.locked_ino, debt, owed.is_large);
        pthread_mutex_lock(&b->lock);
    }
    return deferred ? 0 : pay(&p);
}

int debts_pay(const struct barrier_request *removal, void *caller, const struct lock_debt *debt,
              uint64_t locked_ino)
{
    return pay(&(struct payment){removal->barrier, debt, caller, locked_ino, removal->process});
}

static struct payment deferred_payment(struct unlock_barrier *b, const struct lock_debt *debt)
{
    return (struct payment){.b = b, .debt = debt, .locked_ino = UINT64_MAX, .unlocker = NO_PROCESS};
}

int barrier_pay(struct unlock_barrier *b, const struct lock_debt *debt)
{
    const struct payment p = deferred_payment(b, debt);

    pthread_mutex_lock(&b->lock);
    const int r = pay(&p);
    pthread_mutex_unlock(&b->lock);
    return r;
}

bool barrier_list_files(struct unlock_barrier *b, const struct lock_debt *debt, GArray *ret)
{
    const struct payment p = deferred_payment(b, debt);
    g_autoptr(GArray) writers = g_array_new(FALSE, FALSE, sizeof(struct writer));

    pthread_mutex_lock(&b->lock);
    const bool is_all = !find_writers(&p, writers).is_unseen && !has_running_change(&p, false);
    pthread_mutex_unlock(&b->lock);
    for (guint i = 0; i < writers->len; i++)
        g_array_append_val(ret, g_array_index(writers, struct writer, i).ino);
    return is_all;
}
