/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/lock/lock_delegation.h"

#include "cluster/base/task_pool.h"
#include "cluster/base/thread.h"
#include "fs/saved/records.h"

#define IDLE_NS        UINT64_C(1000000000)
#define PATIENCE_MS    3000 /* timeout for returning one, since others may be waiting */
#define DELEGATION_MAX 1024
#define PAYERS_MAX     64
#define ALONE          4   /* uncontended locks and unlocks before a delegation is taken */
#define ALONE_AGAIN    100 /* additional ones after it was recalled */

struct lock_delegation {
    struct vnode *vn; /* a reference */
    uint64_t session;
    GArray *list;
    bool busy;  /* atomic, changed with vnode.lock: a thread writes the row, and the others wait */
    bool given; /* vnode.lock: it is committed, and the list is newer than the row */
    bool due;   /* delegations.lock: to be returned at once */
    bool is_handed_over;     /* delegations.lock: to the payers; or there is no debtor yet */
    struct lock_debt debt;   /* vnode.lock */
    bool has_buffered_pages; /* at any time of its life; guarded by vnode.lock */
    _Atomic bool has_debt;   /* the same, for the thread that returns them */
    struct cache_ask ask;
    struct promise promise;
    uint64_t used_ns;               /* atomic */
    struct saved_lock_list *record; /* vnode.lock; or NULL */
};

struct delegations {
    struct volume *v;
    pthread_t thread;
    bool has_thread;
    struct client_cancel never;
    struct lock_debtor debtor;
    struct task_pool *payers; /* by inode: return those with a debt, which may take long */
    pthread_mutex_t lock;     /* a leaf */
    pthread_cond_t wake;
    GQueue all;
    bool stopping;
};

/* --- a file's ----------------------------------------------------------------------------------- */

static void lock_delegation_free(struct lock_delegation *d)
{
    saved_remove(d->record);
    g_array_free(d->list, TRUE);
    vnode_put(d->vn);
    g_free(d);
}

/* With vnode.lock held, which it releases. */
static int wait_parked(struct vnode *vn, void (*park)(bool on))
{
    int rc = 0;
    pthread_mutex_unlock(&vn->lock);
    park(true);
    pthread_mutex_lock(&vn->lock);
    while (rc == 0 && locks_of(vn)->delegation && locks_of(vn)->delegation->busy)
        rc = vnode_wait(vn);
    pthread_mutex_unlock(&vn->lock);
    park(false);
    pthread_mutex_lock(&vn->lock);
    return rc;
}

/* With vnode.lock held: NULL: there is none, or *ret_rc is an error. */
static struct lock_delegation *wait_idle(struct vnode *vn, int *ret_rc)
{
    struct lock_delegation *d;
    *ret_rc = 0;
    while ((d = locks_of(vn)->delegation) && d->busy && *ret_rc == 0) {
        void (*park)(bool on) = d->debt.has_pages ? vn->v->delegations->debtor.park : NULL;
        *ret_rc = park ? wait_parked(vn, park) : vnode_wait(vn);
    }
    return *ret_rc ? NULL : d;
}

/* The client is the first to learn that its session has ended; the promise may outlast it. */
static bool stands(const struct lock_delegation *d, uint64_t session)
{
    const struct volume *v = d->vn->v;
    return d->given && d->session == session && client_session(v->client) == session &&
           cache_locks_are_valid(v->cache, d->ask, d->promise, clock_boot_ns(), d->vn->ino);
}

int lock_delegation_open(struct vnode *vn, uint64_t session, GArray **ret)
{
    int rc;
    pthread_mutex_lock(&vn->lock);
    struct lock_delegation *d = wait_idle(vn, &rc);
    if (d && stands(d, session)) {
        __atomic_store_n(&d->used_ns, clock_mono_ns(), __ATOMIC_RELAXED);
        *ret = d->list;
        return 0;
    }
    pthread_mutex_unlock(&vn->lock);
    if (d)
        rc = lock_delegation_return(vn);
    return rc ? rc : 1;
}

/* A kill may leave both lists. Either will do, because the request that changed it is repeated. */
void lock_delegation_save(struct vnode *vn)
{
    struct lock_delegation *d = vn->locks->delegation;
    struct enc e CLEANUP(enc_finish) = {0};
    if (!vn->v->saved)
        return;
    struct saved_lock_list *old = d->record, head = {.ino = vn->ino, .session = d->session};
    enc_raw(&e, &head, sizeof(head));
    ranges_encode(d->list, &e);
    d->record = saved_add(vn->v->saved, SAVED_LOCK_LIST, e.p, e.n);
    saved_remove(old);
}

void lock_delegation_close(struct vnode *vn)
{
    pthread_mutex_unlock(&vn->lock);
}

bool lock_delegation_is_here(struct vnode *vn, struct locks *l, uint64_t session)
{
    if (!ranges_undelegate(l->list, session))
        return false;
    pthread_mutex_lock(&vn->lock);
    bool here = locks_of(vn)->delegation != NULL;
    pthread_mutex_unlock(&vn->lock);
    return here;
}

void lock_delegation_resolve(struct vnode *vn, GArray *list, uint64_t session)
{
    const struct lock_delegation *d = locks_of(vn)->delegation;
    if (!ranges_undelegate(list, session))
        return;
    g_array_set_size(list, 0);
    if (d && d->session == session && d->list->len)
        g_array_append_vals(list, d->list->data, d->list->len);
}

/* --- debts ------------------------------------------------------------------------------------ */

static void set_debt(struct lock_delegation *d, struct lock_debt debt)
{
    d->debt = debt;
    d->has_debt = debt.scope != DEBT_NONE;
}

bool vnode_has_debt(const struct vnode *vn)
{
    return vn->locks && vn->locks->delegation && vn->locks->delegation->has_debt;
}

static struct lock_debt debt_of(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    const struct lock_debt debt =
        vnode_has_debt(vn) ? vn->locks->delegation->debt : (struct lock_debt){0};
    pthread_mutex_unlock(&vn->lock);
    return debt;
}

struct lock_debt locks_deferred(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    return vn ? debt_of(vn) : (struct lock_debt){0};
}

/* After the end of its session a debt stays, so that each attempt of the recovery treats the delegation alike. */
static int pay_debt(struct vnode *vn)
{
    const struct lock_debtor *debtor = &vn->v->delegations->debtor;
    const struct lock_debt debt = debt_of(vn);
    if (debt.scope == DEBT_NONE)
        return 0;
    int rc = debtor->pay(debtor->ctx, vn->ino, &debt);
    if (rc == 0)
        rc = volume_sync(vn->v);
    if (rc && rc != -EIO) /* what a write-back log has lost cannot land late */
        return rc;
    pthread_mutex_lock(&vn->lock);
    struct lock_delegation *d = locks_of(vn)->delegation;
    if (d && lock_debt_equal(&d->debt, &debt) && !vn->suspended &&
        client_session(vn->v->client) == d->session)
        set_debt(d, (struct lock_debt){0});
    pthread_mutex_unlock(&vn->lock);
    return 0;
}

void locks_note_buffered_page(struct volume *v, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    if (!vn)
        return;
    pthread_mutex_lock(&vn->lock);
    if (vn->locks && vn->locks->delegation)
        vn->locks->delegation->has_buffered_pages = true;
    pthread_mutex_unlock(&vn->lock);
}

/* A payment may have moved them there. What else the buffer has was written after the unlock, which flushed it. */
static bool buffer_may_have_pages(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    const bool may =
        vnode_has_debt(vn) && vn->locks->delegation->has_buffered_pages && vnode_is_buffered(vn);
    pthread_mutex_unlock(&vn->lock);
    return may;
}

bool lock_delegation_list_owed(struct vnode *vn, GArray *ret, bool *ret_owes_pages)
{
    const struct lock_debtor *debtor = &vn->v->delegations->debtor;
    const struct lock_debt debt = debt_of(vn);
    const bool is_all = debt.scope == DEBT_NONE || debtor->list_files(debtor->ctx, &debt, ret);
    *ret_owes_pages = debt.has_pages && !debtor->prove_clean(vn->ino);
    if (*ret_owes_pages || (debt.has_pages && buffer_may_have_pages(vn)))
        g_array_append_val(ret, vn->ino);
    return is_all;
}

GArray *lock_delegation_move(struct vnode *vn, uint64_t session)
{
    struct lock_delegation *d = vn->locks->delegation;
    d->session = session;
    d->promise = (struct promise){0}; /* so it grants nothing more */
    return d->list;
}

static void inherit_debt(struct delegations *all, fs_ino ino)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(all->v, ino);
    pthread_mutex_lock(&vn->lock);
    pthread_mutex_lock(&all->lock);
    struct lock_delegation *d = locks_of(vn)->delegation;
    if (d) {
        set_debt(d, lock_debt_of_pages(clock_mono_ns()));
        d->is_handed_over = false;
    }
    pthread_cond_signal(&all->wake);
    pthread_mutex_unlock(&all->lock);
    pthread_mutex_unlock(&vn->lock);
}

void locks_set_debtor(struct volume *v, struct lock_debtor debtor)
{
    struct delegations *all = v->delegations;
    g_autoptr(GArray) inherited = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    if (!all)
        return;
    pthread_mutex_lock(&all->lock);
    all->debtor = debtor;
    for (const GList *l = all->all.head; l; l = l->next) {
        const struct lock_delegation *d = l->data;
        if (d->is_handed_over)
            g_array_append_val(inherited, d->vn->ino);
    }
    pthread_mutex_unlock(&all->lock);
    for (guint i = 0; i < inherited->len; i++)
        inherit_debt(all, g_array_index(inherited, fs_ino, i));
}

/* --- returning -------------------------------------------------------------------------------- */

/* Always writes the row, so that an abandoned request to take the delegation fails its compare. */
static int give_back(const struct lock_delegation *d)
{
    struct volume *v = d->vn->v;
    struct locks l = {.list = g_array_new(FALSE, FALSE, sizeof(struct range))};
    unsigned tries = 0;
    int rc;
    do {
        rc = locks_read(v, d->vn->ino, &l);
        if (rc == 0 && ranges_undelegate(l.list, d->session) && d->given) {
            g_array_set_size(l.list, 0);
            if (d->list->len)
                g_array_append_vals(l.list, d->list->data, d->list->len);
        }
        if (rc == 0)
            rc = locks_write(v, d->vn->ino, &l, d->session, NULL);
    } while (rc > 0 && (rc = volume_backoff(tries++)) == 0);
    g_array_free(l.list, TRUE);
    return rc;
}

/* Clears `busy`. over: the delegation has ended. */
static void end(struct lock_delegation *d, bool over)
{
    struct vnode *vn = d->vn;
    struct delegations *all = vn->v->delegations;
    pthread_mutex_lock(&all->lock);
    if (over)
        g_queue_remove(&all->all, d);
    pthread_cond_signal(&all->wake);
    pthread_mutex_unlock(&all->lock);
    pthread_mutex_lock(&vn->lock);
    __atomic_store_n(&d->busy, false, __ATOMIC_RELAXED);
    if (over) {
        locks_of(vn)->delegation = NULL;
        saved_remove(TAKE(d->record));
    }
    pthread_cond_broadcast(&vn->changed);
    pthread_mutex_unlock(&vn->lock);
    if (over)
        lock_delegation_free(d);
}

static bool is_idle(const struct lock_delegation *d, uint64_t now_ns)
{
    return now_ns >= __atomic_load_n(&d->used_ns, __ATOMIC_RELAXED) + IDLE_NS;
}

/* Its session has ended, and no recovery needs it. */
static bool is_void(const struct lock_delegation *d)
{
    struct vnode *vn = d->vn;
    const uint64_t session = volume_session(vn->v);
    pthread_mutex_lock(&vn->lock);
    const bool is = session != d->session && !vn->suspended;
    pthread_mutex_unlock(&vn->lock);
    return is;
}

/* Without may_pay it leaves a delegation that has a debt. */
static int return_delegation(struct vnode *vn, bool may_pay)
{
    int rc;
    pthread_mutex_lock(&vn->lock);
    struct lock_delegation *d = wait_idle(vn, &rc);
    if (d && d->has_debt && !may_pay)
        d = NULL;
    if (d) {
        __atomic_store_n(&d->busy, true, __ATOMIC_RELAXED);
        d->promise = (struct promise){0}; /* an abandoned request may still write the row */
        if (!is_idle(d, clock_mono_ns()))
            locks_of(vn)->alone = -ALONE_AGAIN;
    }
    pthread_mutex_unlock(&vn->lock);
    if (!d)
        return rc;
    rc = pay_debt(vn);
    /* Only a recovery changes the session, and only while there is a debt. */
    pthread_mutex_lock(&vn->lock);
    pthread_mutex_lock(&vn->v->delegations->lock);
    d->due = false; /* so that other recalls come first if this fails */
    pthread_mutex_unlock(&vn->v->delegations->lock);
    const uint64_t session = d->session;
    const bool has_debt = d->has_debt;
    pthread_mutex_unlock(&vn->lock);
    /* The list of a deleted file is void. That of an ended session is needed until it is recovered. */
    if (rc == 0 && has_debt)
        rc = vnode_await_recovery(vn) ?: -EIO;
    else if (rc == 0)
        rc = volume_session(vn->v) == session ? give_back(d) : -EIO;
    bool over = rc == 0 || rc == -ESTALE || is_void(d);
    __atomic_store_n(&d->used_ns, 0, __ATOMIC_RELAXED); /* if it failed, retry soon */
    end(d, over);
    return over ? 0 : rc;
}

int lock_delegation_return(struct vnode *vn)
{
    return return_delegation(vn, true);
}

/* --- taking ------------------------------------------------------------------------------------- */

bool lock_delegation_pays(struct vnode *vn, const struct locks *l, uint64_t session)
{
    bool alone = ranges_only_of(l->list, session) && l->waiters.n == 0;
    pthread_mutex_lock(&vn->lock);
    locks_of(vn)->alone = alone ? MIN(locks_of(vn)->alone + 1, ALONE) : MIN(locks_of(vn)->alone, 0);
    bool pays = locks_of(vn)->alone == ALONE;
    pthread_mutex_unlock(&vn->lock);
    return pays && cache_is_promised(vn->v->cache, clock_boot_ns());
}

/* Registers the delegation before the row is written, so that a thread that reads the row finds it
 * here. NULL: another thread was faster, or there are too many. */
static struct lock_delegation *begin(struct vnode *vn, const GArray *list, uint64_t session)
{
    struct delegations *all = vn->v->delegations;
    struct lock_delegation *d = g_new0(struct lock_delegation, 1);
    *d = (struct lock_delegation){.vn = vnode_get(vn->v, vn->ino),
                                  .session = session,
                                  .list = g_array_copy((GArray *)list),
                                  .busy = true,
                                  .used_ns = clock_mono_ns()};
    pthread_mutex_lock(&vn->lock);
    pthread_mutex_lock(&all->lock);
    bool ok = !locks_of(vn)->delegation && all->all.length < DELEGATION_MAX && !all->stopping;
    if (ok) {
        locks_of(vn)->delegation = d;
        lock_delegation_save(vn);
        g_queue_push_tail(&all->all, d);
        pthread_cond_signal(&all->wake);
    }
    pthread_mutex_unlock(&all->lock);
    pthread_mutex_unlock(&vn->lock);
    if (ok)
        return d;
    lock_delegation_free(d);
    return NULL;
}

int lock_delegation_take(struct vnode *vn, struct locks *l, uint64_t session)
{
    struct lock_delegation *d = begin(vn, l->list, session);
    if (!d)
        return locks_write(vn->v, vn->ino, l, session, NULL);
    d->ask = cache_ask_locks(vn->v->cache, vn->ino);
    ranges_delegate(l->list, session);
    int rc = locks_write(vn->v, vn->ino, l, session, &d->promise);
    d->given = rc == 0;
    if (rc) /* the write may have been applied, or may be yet: return it at once */
        __atomic_store_n(&d->used_ns, 0, __ATOMIC_RELAXED);
    end(d, rc == 1 || rc == -ESTALE);
    return rc;
}

static bool add_debt(struct vnode *vn, const struct lock_debt *debt, uint64_t session)
{
    pthread_mutex_lock(&vn->lock);
    struct lock_delegation *d = locks_of(vn)->delegation;
    const bool adds = d && !d->busy && stands(d, session);
    if (adds) {
        struct lock_debt sum = d->debt;
        lock_debt_add(&sum, debt);
        set_debt(d, sum);
    }
    pthread_mutex_unlock(&vn->lock);
    return adds;
}

/* Not soon after a recall, since the other mount is likely to come back. */
static bool take_for_debt(struct vnode *vn, uint64_t session)
{
    g_autoptr(GArray) list = g_array_new(FALSE, FALSE, sizeof(struct range));
    struct locks l = {.list = list};
    pthread_mutex_lock(&vn->lock);
    const bool may = locks_of(vn)->alone >= 0 && !locks_of(vn)->delegation && !vn->suspended;
    pthread_mutex_unlock(&vn->lock);
    return may && cache_is_promised(vn->v->cache, clock_boot_ns()) &&
           locks_read(vn->v, vn->ino, &l) == 0 && list->len > 0 && !ranges_are_delegated(list) &&
           ranges_only_of(list, session) && l.waiters.n == 0 &&
           lock_delegation_take(vn, &l, session) == 0;
}

bool locks_defer(struct volume *v, fs_ino ino, const struct lock_debt *debt, bool may_take)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    const uint64_t session = volume_session(v);
    if (!vn || !v->delegations)
        return false;
    return add_debt(vn, debt, session) ||
           (may_take && take_for_debt(vn, session) && add_debt(vn, debt, session));
}

/* --- the thread that returns them ------------------------------------------------------------- */

static void on_recall(void *ctx, const struct change *change)
{
    struct delegations *all = ctx;
    pthread_mutex_lock(&all->lock);
    for (GList *l = all->all.head; l; l = l->next) {
        struct lock_delegation *d = l->data;
        d->due |= d->vn->ino == change->ino;
    }
    pthread_cond_signal(&all->wake);
    pthread_mutex_unlock(&all->lock);
}

/* now_ns 0: only one that was recalled. */
static GList *find_due(const struct delegations *all, uint64_t now_ns)
{
    for (GList *l = all->all.head; l; l = l->next) {
        const struct lock_delegation *d = l->data;
        if (!__atomic_load_n(&d->busy, __ATOMIC_RELAXED) && (!d->is_handed_over || all->stopping) &&
            (d->due || is_idle(d, now_ns)))
            return l;
    }
    return NULL;
}

/* NULL: none. Recalled ones come first, because another mount is waiting. The one chosen moves to the
 * end of the queue, so that an unreachable group does not block the others. */
static struct lock_delegation *next_due(struct delegations *all)
{
    GList *l = find_due(all, 0);
    if (!l)
        l = find_due(all, all->stopping ? UINT64_MAX : clock_mono_ns());
    if (!l)
        return NULL;
    g_queue_unlink(&all->all, l);
    g_queue_push_tail_link(&all->all, l);
    return l->data;
}

static void wait_due(struct delegations *all)
{
    if (all->all.length)
        cond_wait_until(&all->wake, &all->lock, clock_mono_ns() + IDLE_NS / 2);
    else
        (void)pthread_cond_wait(&all->wake, &all->lock);
}

/* Called with delegations.lock held, and drops it meanwhile. 0: one was returned, and others may be
 * due. */
static int return_next(struct delegations *all)
{
    struct lock_delegation *d = next_due(all);
    if (!d)
        return 1;
    const fs_ino ino = d->vn->ino;
    if (d->has_debt && !all->stopping) {
        d->is_handed_over = true;
        task_pool_push(all->payers, ino);
        return 0;
    }
    const bool may_pay = all->stopping;
    pthread_mutex_unlock(&all->lock);
    struct vnode *vn = vnode_get(all->v, ino);
    int rc = return_delegation(vn, may_pay);
    vnode_put(vn);
    pthread_mutex_lock(&all->lock);
    return rc;
}

static bool is_due(struct vnode *vn, bool if_idle)
{
    pthread_mutex_lock(&vn->lock);
    const struct lock_delegation *d = locks_of(vn)->delegation;
    pthread_mutex_lock(&vn->v->delegations->lock);
    const bool is = d && (d->due || (if_idle && is_idle(d, clock_mono_ns())));
    pthread_mutex_unlock(&vn->v->delegations->lock);
    pthread_mutex_unlock(&vn->lock);
    return is;
}

/* Unless another mount waits, programs here may go on locking while the debt is paid. */
static void pay_and_return(void *delegations, uint64_t ino)
{
    struct delegations *all = delegations;
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(all->v, ino);
    volume_thread_cancel(&all->never);
    (void)volume_thread_patience(PATIENCE_MS);
    int rc = is_due(vn, false) ? 0 : pay_debt(vn);
    if (rc == 0 && is_due(vn, true))
        rc = lock_delegation_return(vn);
    if (rc)
        (void)!volume_backoff(UINT_MAX);
    pthread_mutex_lock(&vn->lock);
    pthread_mutex_lock(&all->lock);
    if (locks_of(vn)->delegation)
        locks_of(vn)->delegation->is_handed_over = false;
    pthread_cond_signal(&all->wake);
    pthread_mutex_unlock(&all->lock);
    pthread_mutex_unlock(&vn->lock);
}

static void *delegations_main(void *arg)
{
    struct delegations *all = arg;
    volume_thread_cancel(&all->never); /* a timeout needs a cancel */
    (void)volume_thread_patience(PATIENCE_MS);
    pthread_mutex_lock(&all->lock);
    while (!all->stopping)
        if (return_next(all))
            wait_due(all);
    /* Return the remaining delegations, or other mounts would wait until this session expires. */
    while (return_next(all) == 0)
        ;
    pthread_mutex_unlock(&all->lock);
    return NULL;
}

/* The lists of an earlier process have no promise, so they are written back before anything is granted. */
static int restore(struct volume *v)
{
    g_autoptr(GPtrArray) records = saved_inherit(v->saved, SAVED_LOCK_LIST);
    for (guint i = 0; i < records->len; i++) {
        struct saved_lock_list *r = records->pdata[i];
        g_autoptr(GArray) list = g_array_new(FALSE, FALSE, sizeof(struct range));
        int rc = ranges_decode(bytes_of(r->ranges, saved_size(r) - sizeof(*r)), list);
        if (rc)
            return rc;
        struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, r->ino);
        struct lock_delegation *d = begin(vn, list, r->session);
        saved_remove(r);
        if (d) {
            d->given = d->is_handed_over = true;
            d->used_ns = 0;
            end(d, false);
        }
    }
    return 0;
}

int delegations_start(struct volume *v)
{
    struct delegations *all = g_new0(struct delegations, 1);
    all->v = v;
    if (client_cancel_init(&all->never)) {
        g_free(all);
        return -EAGAIN;
    }
    pthread_mutex_init(&all->lock, NULL);
    pthread_cond_init(&all->wake, NULL);
    all->payers = task_pool_create(PAYERS_MAX, pay_and_return, all);
    v->delegations = all;
    int rc = restore(v);
    if (rc)
        return rc;
    if (pthread_create(&all->thread, NULL, delegations_main, all))
        return -EAGAIN;
    all->has_thread = true;
    change_subscribe(v->changes, CHANGE_LOCKS, on_recall, all);
    return 0;
}

void delegations_stop(struct volume *v)
{
    struct delegations *all = v->delegations;
    struct lock_delegation *d;
    if (!all)
        return;
    change_unsubscribe(v->changes, on_recall, all);
    task_pool_stop(all->payers);
    pthread_mutex_lock(&all->lock);
    all->stopping = true;
    pthread_cond_signal(&all->wake);
    pthread_mutex_unlock(&all->lock);
    if (all->has_thread)
        pthread_join(all->thread, NULL);
    while ((d = g_queue_pop_head(&all->all))) {
        d->vn->locks->delegation = NULL;
        lock_delegation_free(d);
    }
    task_pool_destroy(all->payers);
    client_cancel_finish(&all->never);
    pthread_cond_destroy(&all->wake);
    pthread_mutex_destroy(&all->lock);
    g_free(all);
}
