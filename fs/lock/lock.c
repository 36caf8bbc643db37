/* SPDX-License-Identifier: Apache-2.0 */
/*
 * flock and fcntl locks over all mounts: one key per inode with the list of locks, changed by
 * compare-and-set of its version. Whoever waits is listed there too (waiters.h). A lock belongs to a
 * session; one whose session has ended does not count and is removed by whoever meets it. While one
 * mount alone locks a file, it has the list (lock_delegation.h).
 */
#include "fs/lock/lock_delegation.h"
#include "fs/lock/lockers.h"
#include "fs/lock/waiting.h"

#define WAIT_MS   5000 /* then ended sessions are looked for again */
#define ASK_MS    2000 /* so long a mount has to say which locks it gave out */
#define LOCKS_MAX 8192

#define DEADLOCK_STEPS  16 /* circles of more owners that wait for each other are not found */
#define SQLITE_SHM_BYTE 128

/* --- conflicts -------------------------------------------------------------------------------- */

/* Drops locks of sessions that have ended; true if there were any. */
static int drop_dead(struct volume *v, GArray *list, bool *ret)
{
    GHashTable *live;
    int rc = live_sessions(v, &live);
    *ret = false;
    if (rc) /* nobody can say now (group 0 has no leader, say): they all stand */
        return rc == -ETIMEDOUT ? 0 : rc;
    unsigned kept = 0;
    for (unsigned i = 0; i < list->len; i++) {
        struct range r = g_array_index(list, struct range, i);
        if (g_hash_table_contains(live, &r.session))
            g_array_index(list, struct range, kept++) = r;
    }
    *ret = kept < list->len;
    g_array_set_size(list, kept);
    g_hash_table_destroy(live);
    return 0;
}

/* Another mount has the list of locks, and writes it down if asked. 1: look again; 0: it does not
 * answer, so any lock may be held there. */
static int ask_for_list(struct volume *v, fs_ino ino, struct locks *l, uint64_t session)
{
    if (!ranges_ask(l->list))
        return locks_await_change(v, ino, l->version, ASK_MS);
    int rc = locks_write(v, ino, l, session, NULL);
    return rc ? rc : 1;
}

/* The lock that stands against `want` once those of ended sessions are gone from l; NULL: none. 1:
 * look again. */
static int find_conflict(struct volume *v, fs_ino ino, struct locks *l, const struct range *want,
                         const struct range **ret)
{
    *ret = ranges_conflict(l->list, want);
    if (!*ret || (*ret)->session == want->session)
        return 0;
    bool dropped;
    int rc = drop_dead(v, l->list, &dropped);
    if (rc == 0 && dropped)
        *ret = ranges_conflict(l->list, want);
    return rc == 0 && *ret && (*ret)->delegated ? ask_for_list(v, ino, l, want->session) : rc;
}

/* --- deadlocks -------------------------------------------------------------------------------- */

/* An owner that waits for a lock through a volume of this process. Two that wait for each other's
 * fcntl locks are told so, as on Linux; circles over several mounts are not found. */
struct waiter {
    struct volume *v;
    fs_ino ino;
    const struct range *want;
    struct waiter *next;
};
static pthread_mutex_t waiters_lock = PTHREAD_MUTEX_INITIALIZER;
static struct waiter *waiters; /* the newest first */

static void waiter_add(struct waiter *w)
{
    pthread_mutex_lock(&waiters_lock);
    w->next = waiters;
    waiters = w;
    pthread_mutex_unlock(&waiters_lock);
}

static void waiter_remove(const struct waiter *w)
{
    pthread_mutex_lock(&waiters_lock);
    struct waiter **at = &waiters;
    while (*at != w)
        at = &(*at)->next;
    *at = w->next;
    pthread_mutex_unlock(&waiters_lock);
}

void locks_waiting(struct volume *v, GArray *ret)
{
    pthread_mutex_lock(&waiters_lock);
    for (const struct waiter *w = waiters; w; w = w->next) {
        struct lock_listed l = {w->ino, *w->want, .waits = true};
        if (w->v == v)
            g_array_append_val(ret, l);
    }
    pthread_mutex_unlock(&waiters_lock);
}

/* Finds what the owner of `held` waits for, if it began to wait before `me`: of a circle the last
 * to come is told. */
static bool find_waiter(const struct waiter *me, const struct range *held, fs_ino *ret_ino,
                        struct range *ret_want)
{
    bool found = false;
    pthread_mutex_lock(&waiters_lock);
    for (const struct waiter *w = me->next; w && !found; w = w->next) {
        found = w->v == me->v && !w->want->flock && w->want->session == held->session &&
                w->want->owner == held->owner;
        if (found) {
            *ret_ino = w->ino;
            *ret_want = *w->want;
        }
    }
    pthread_mutex_unlock(&waiters_lock);
    return found;
}

/* Follows the waiters from the lock in l that stands against `me`. All is read anew: a waiter keeps
 * its locks, so a circle that is found has not ended since. */
static bool is_deadlock(const struct waiter *me, const struct locks *l)
{
    struct locks other = {.list = g_array_new(FALSE, FALSE, sizeof(struct range))};
    const struct range *held = ranges_conflict(l->list, me->want);
    bool circle = false;
    for (unsigned i = 0; held && !circle && i < DEADLOCK_STEPS; i++) {
        struct range want;
        fs_ino ino;
        if (!find_waiter(me, held, &ino, &want) || locks_read(me->v, ino, &other) < 0 ||
            ranges_undelegate(other.list,
                              me->want->session)) /* the row is old; its waiter will see */
            break;
        held = ranges_conflict(other.list, &want);
        circle = held && held->session == me->want->session && held->owner == me->want->owner;
    }
    g_array_free(other.list, TRUE);
    return circle;
}

/* --- operations ------------------------------------------------------------------------------- */

static struct range range_of(struct volume *v, const struct volume_lock *lock)
{
    return (struct range){
        .session = volume_live_session(v),
        .owner = lock->owner,
        .start = lock->flock ? 0 : lock->start,
        .end = lock->flock ? UINT64_MAX : lock->end,
        .pid = lock->pid,
        .write = lock->type == F_WRLCK,
        .flock = lock->flock,
    };
}

static bool valid(const struct volume_lock *l)
{
    return l->start <= l->end && (l->type == F_RDLCK || l->type == F_WRLCK || l->type == F_UNLCK);
}

/* SQLite in WAL mode shares memory by mapping NAME-shm, and two mounts do not see the same there.
 * Every process that has it open holds a read lock on its byte 128, and a process that opens it
 * asks about just that byte. If it is told of a write lock, it gives up (SQLITE_BUSY) instead of
 * losing data. */
static bool guards_memory(const struct range *want, const struct range *found)
{
    return found->session != want->session && want->write && want->start == SQLITE_SHM_BYTE &&
           want->end == SQLITE_SHM_BYTE;
}

/* What stands against `want`; session 0: nothing. 1: look again. */
static int look_once(struct vnode *vn, const struct range *want, struct locks *l, struct range *ret)
{
    const struct range *found;
    GArray *here;
    int rc = vnode_await_recovery(vn);
    if (rc == 0)
        rc = lock_delegation_open(vn, want->session, &here);
    if (rc < 0)
        return rc;
    if (rc == 0) {
        found = ranges_conflict(here, want);
        *ret = found ? *found : (struct range){0};
        lock_delegation_close(vn);
        return 0;
    }
    rc = locks_read(vn->v, vn->ino, l);
    if (rc == 0 && lock_delegation_is_here(vn, l, want->session))
        return 1;
    const unsigned listed = l->list->len;
    if (rc == 0)
        rc = find_conflict(vn->v, vn->ino, l, want, &found);
    /* The caller may rely on the absence of a dead lock, so its mount must not get it back. */
    if (rc == 0 && l->list->len < listed)
        rc = locks_write(vn->v, vn->ino, l, want->session, NULL);
    if (rc == 0)
        *ret = found ? *found : (struct range){0};
    return rc;
}

int volume_getlk(struct volume *v, fs_ino ino, struct volume_lock *lock)
{
    if (!valid(lock) || lock->type == F_UNLCK)
        return -EINVAL;
    if (v->read_only)
        return -ENOLCK;
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, ino);
    struct range want = range_of(v, lock), found = {0};
    struct locks l = {.list = g_array_new(FALSE, FALSE, sizeof(struct range))};
    unsigned tries = 0;
    int rc;
    do {
        rc = look_once(vn, &want, &l, &found);
        if (rc != -EINTR && volume_next_session(v, &want.session))
            rc = 1;
    } while (rc > 0 && (rc = volume_backoff(tries++)) == 0);
    g_array_free(l.list, TRUE);
    if (rc)
        return rc;
    if (!found.session) {
        lock->type = F_UNLCK;
        return 0;
    }
    lock->type = found.write || guards_memory(&want, &found) ? F_WRLCK : F_RDLCK;
    lock->owner = found.owner; /* fs/guest tells its mounts apart by that */
    lock->start = found.start;
    lock->end = found.end;
    lock->pid = found.session == want.session ? found.pid : 0;
    return 0;
}

/* By the list that is here. 1: there is none, or no more; -EAGAIN: it conflicts. */
static int set_here(struct vnode *vn, const struct range *want, bool unlock, bool wait,
                    bool *ret_holds)
{
    GArray *list;
    int rc = lock_delegation_open(vn, want->session, &list);
    if (rc)
        return rc;
    bool conflicts = !unlock && ranges_conflict(list, want);
    bool sets = !conflicts && list->len + 2 <= LOCKS_MAX; /* one may become three */
    if (sets) {
        ranges_set(list, want, unlock);
        lock_delegation_save(vn);
        *ret_holds = ranges_have_owner(list, want);
    }
    lock_delegation_close(vn);
    if (sets)
        return 0;
    if (conflicts && !wait)
        return -EAGAIN;
    rc = lock_delegation_return(vn);
    return rc ? rc : 1;
}

enum row_source {
    ROW_IN_TURN, /* a write is likely to follow */
    ROW_READ,
    ROW_KNOWN, /* it came with the wake-up */
};

/* A request to lock or unlock, over all its attempts. */
struct change_request {
    struct vnode *vn;
    const struct range *want;
    bool unlock, wait;
    bool may_list;  /* itself as a waiter */
    bool row_dirty; /* `row` differs from the stored one in a way that others wait for */
    uint32_t ticket; /* 0: it has never tried to list itself */
    GArray *ended;   /* uint64_t: sessions that it has found ended; or NULL */
    enum row_source next; /* for the next attempt */
    struct locks row;
};

static bool is_listed(const struct change_request *r)
{
    return waiters_find(&r->row.waiters, r->ticket) != NULL;
}

/* Whether the request waits in the row's list if it is blocked. Otherwise it watches the whole row. */
static bool queues(const struct change_request *r)
{
    return is_listed(r) ||
           (r->may_list && r->row.waiters.n < WAITERS_MAX && !ranges_are_delegated(r->row.list));
}

/* Ended sessions may still recover their locks. So these stay unless nothing else blocks the request. */
static void drop_ended(struct change_request *r)
{
    struct locks *l = &r->row;
    GArray *rest = g_array_copy(l->list);
    for (guint i = 0; i < r->ended->len; i++) {
        waiters_remove_session(&l->waiters, g_array_index(r->ended, uint64_t, i));
        ranges_remove_session(rest, g_array_index(r->ended, uint64_t, i));
    }
    const bool frees = ranges_conflict(l->list, r->want) && !ranges_conflict(rest, r->want);
    g_array_unref(frees ? l->list : rest);
    if (frees)
        l->list = rest;
}

/* Gets the row, without the waiters and holders that are known to be gone. 0; 1: look again. */
static int load_row(struct change_request *r)
{
    struct vnode *vn = r->vn;
    struct locks *l = &r->row;
    int rc = 0;
    if (r->next == ROW_IN_TURN)
        rc = locks_read_in_turn(vn->v, vn->ino, l);
    else if (r->next == ROW_READ)
        rc = locks_read(vn->v, vn->ino, l);
    r->next = ROW_IN_TURN; /* if this attempt loses its compare */
    if (rc)
        return rc;
    const unsigned records = l->list->len + l->waiters.n;
    if (lock_delegation_is_here(vn, l, r->want->session))
        return 1;
    waiting_strike(vn->v, &l->waiters, r->want->session);
    if (r->ended && r->ended->len)
        drop_ended(r);
    r->row_dirty = l->list->len + l->waiters.n < records;
    return 0;
}

/* 0: the lock may be taken; 1: look again; -EAGAIN: it is blocked. */
static int check_free(struct change_request *r)
{
    struct locks *l = &r->row;
    const struct range *found = ranges_conflict(l->list, r->want);
    if (found && !queues(r)) {
        const unsigned n_locks = l->list->len;
        int rc = find_conflict(r->vn->v, r->vn->ino, l, r->want, &found);
        if (rc)
            return rc;
        r->row_dirty |= !found && l->list->len < n_locks;
    }
    if (found)
        return -EAGAIN;
    waiters_mark_due(&l->waiters, l->list);
    return r->wait && waiters_go_first(&l->waiters, l->list, r->want, r->ticket) ? -EAGAIN : 0;
}

/* By the row. 0; 1: look again; -EAGAIN: it is blocked. */
static int set_once(struct change_request *r)
{
    struct vnode *vn = r->vn;
    const struct range *want = r->want;
    struct locks *l = &r->row;
    const bool by_wakeup = r->next == ROW_KNOWN;
    int rc = load_row(r);
    if (rc == 0 && !r->unlock)
        rc = check_free(r);
    if (rc)
        return rc;
    const bool was_listed = ranges_have_owner(l->list, want);
    ranges_set(l->list, want, r->unlock);
    if (was_listed && r->unlock)
        locker_will_hold(vn, want, ranges_have_owner(l->list, want));
    if (l->list->len > LOCKS_MAX)
        return -ENOLCK;
    if (lock_delegation_pays(vn, l, want->session) && !r->unlock)
        return lock_delegation_take(vn, l, want->session);
    waiters_remove(&l->waiters, r->ticket);
    if (r->unlock)
        return locks_write(vn->v, vn->ino, l, want->session, NULL);
    rc = locks_grant(vn->v, vn->ino, l, want->session);
    if (rc == 0 && by_wakeup)
        waiting_wakeup_held(vn->v);
    return rc;
}

/* A waiter that was struck takes a new ticket, because other mounts remember the old one as overdue. */
static void add_to_waiters(struct change_request *r)
{
    struct waiters *all = &r->row.waiters;
    do {
        waiting_return_ticket(r->vn->v, r->ticket);
        r->ticket = waiting_take_ticket(r->vn->v);
    } while (is_listed(r));
    all->at[all->n++] = (struct lock_waiter){.want = *r->want, .ticket = r->ticket};
}

/* Writes what a blocked request changes in the row. 0: it may wait; 1: look again. */
static int stand_aside(struct change_request *r)
{
    struct volume *v = r->vn->v;
    struct locks *l = &r->row;
    /* The lock would be nobody's; and what stands against it may be of the same ended session. */
    if (volume_session(v) != r->want->session)
        return -EIO;
    /* As on Linux who changes an flock lets go of the old one: two who share it and both want it
     * alone would wait for each other for ever. */
    const bool converts = r->want->flock && ranges_have_owner(l->list, r->want);
    if (converts)
        ranges_set(l->list, r->want, true);
    const bool joins = queues(r) && !is_listed(r);
    if (joins)
        add_to_waiters(r);
    if (!converts && !joins && !r->row_dirty)
        return 0;
    int rc = locks_write(v, r->vn->ino, l, r->want->session, NULL);
    if (rc != -ENOSPC || !joins)
        return rc;
    r->may_list = false;
    return 1;
}

static _Thread_local _Atomic bool *thread_attempts;

void locks_thread_report(_Atomic bool *attempts)
{
    thread_attempts = attempts;
}

static void report_attempt(bool attempts)
{
    if (thread_attempts)
        *thread_attempts = attempts;
}

/* These two return 1 when it is time to look again. */
static int wait_listed(struct change_request *r)
{
    struct volume *v = r->vn->v;
    const unsigned max_age_ms = r->ended ? WAIT_MS : WAITER_POLL_MS;
    if (!r->ended)
        r->ended = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    const unsigned known = r->ended->len;
    int rc = waiting_find_ended(v, &r->row, r->want->session, max_age_ms, r->ended);
    if (rc || r->ended->len > known)
        return rc ? rc : 1;
    report_attempt(false);
    rc = locks_await_due(v, r->vn->ino, r->ticket, WAITER_POLL_MS, &r->row);
    if (rc == WAKEUP_WITH_ROW && !waiting_trusts_wakeup(v))
        rc = WAKEUP_DUE;
    r->next = rc == WAKEUP_WITH_ROW ? ROW_KNOWN : rc == WAKEUP_DUE ? ROW_IN_TURN : ROW_READ;
    return rc < 0 ? rc : 1;
}

static int wait_unlisted(struct change_request *r)
{
    const unsigned ms = r->row.n_woken ? WAITER_POLL_MS : WAIT_MS; /* they may have to be struck */
    report_attempt(false);
    int rc = r->row.waiters.n == WAITERS_MAX ? waiting_pause(r->vn->v) : 0;
    if (rc == 0)
        rc = locks_await_change(r->vn->v, r->vn->ino, r->row.version, ms);
    r->next = ROW_READ;
    return rc < 0 ? rc : 1;
}

/* After a signal, the kernel or the program usually repeats the request. */
static void leave_queue(struct vnode *vn, const struct range *want, uint32_t ticket, int rc)
{
    if (rc)
        waiting_withdraw(vn->v, vn->ino, want, ticket, rc == -EINTR);
    else
        waiting_return_ticket(vn->v, ticket);
}

/* ticket: that of the request which this one repeats, and which is probably still blocked; or 0. *ret_holds: the owner
 * has some lock on the file afterwards. */
static int set_lock(struct vnode *vn, const struct range *want, bool unlock, bool wait,
                    uint32_t ticket, bool *ret_holds)
{
    const bool in_turn = unlock || (wait ? !ticket : waiting_is_contended(vn->v, vn->ino));
    struct volume *v = vn->v;
    struct change_request r = {.vn = vn,
                               .want = want,
                               .unlock = unlock,
                               .wait = wait,
                               .may_list = wait,
                               .ticket = ticket,
                               .next = in_turn ? ROW_IN_TURN : ROW_READ,
                               .row.list = g_array_new(FALSE, FALSE, sizeof(struct range))};
    struct waiter me = {.v = v, .ino = vn->ino, .want = want};
    unsigned tries = 0;
    bool waits = false;
    int rc;
    do {
        rc = set_here(vn, want, unlock, wait, ret_holds);
        if (rc > 0 && (rc = set_once(&r)) == 0)
            *ret_holds = ranges_have_owner(r.row.list, want);
        if (rc != -EAGAIN || !wait || (rc = stand_aside(&r)) != 0)
            continue;
        if (!waits)
            waiter_add(&me);
        waits = true;
        if (!want->flock && is_deadlock(&me, &r.row))
            rc = -EDEADLK;
        else
            rc = is_listed(&r) ? wait_listed(&r) : wait_unlisted(&r);
        report_attempt(true);
        tries = 0;
    } while (rc > 0 && (rc = volume_backoff(tries++)) == 0);
    turn_give_up();
    if (waits)
        waiter_remove(&me);
    if (!wait && !unlock && (tries > 0 || rc == -EAGAIN))
        waiting_note_contention(v, vn->ino, rc == 0);
    leave_queue(vn, want, r.ticket, rc);
    if (r.ended)
        g_array_unref(r.ended);
    g_array_unref(r.row.list);
    return rc;
}

/* Another owner's lock, a deadlock, too many locks, no such file: then no lock was written. After
 * any other error the lock may have been written, even if the answer was, say, that there is no
 * space. */
static bool took_nothing(int rc)
{
    return rc == -EAGAIN || rc == -ENOLCK || rc == -ESTALE || rc == -EDEADLK;
}

/* All changes that were made under a lock are durable before it is released. SQLite relies on that: it commits
 * by deleting its journal, and then only unlocks. A mount that has lost changes still serves readers. */
static int flush_for_unlock(struct vnode *vn)
{
    int rc = vnode_flush(vn, FLUSH_BARRIER);
    if (rc)
        return rc;
    progress_counter *outer = progress_count_in(&vn->progress); /* an exit may be waiting */
    rc = volume_sync(vn->v);
    (void)progress_count_in(outer);
    pthread_mutex_lock(&vn->lock);
    bool written = vn->written_ns != 0;
    pthread_mutex_unlock(&vn->lock);
    return rc == -EIO && !written ? 0 : rc;
}

static int take(struct vnode *vn, const struct range *want, bool wait)
{
    bool held, holds;
    uint64_t mark;
    int rc = __atomic_load_n(&vn->lost, __ATOMIC_RELAXED) ? -EIO : 0;
    if (rc == 0)
        rc = lock_begins(vn, want, &held, &mark);
    if (rc)
        return rc;
    const uint32_t ticket = wait ? waiting_resume(vn->v, vn->ino, want) : 0;
    /* A write lock that becomes a read lock lets others in, as an unlock does. */
    if (held && !want->write)
        rc = flush_for_unlock(vn);
    if (rc) {
        leave_queue(vn, want, ticket, rc);
        return rc;
    }
    rc = set_lock(vn, want, false, wait, ticket, &holds);
    if (!took_nothing(rc))
        rc = lock_ended(vn, want, rc);
    else if (!held)
        forget_locker(vn, want, mark);
    /* The next reader here sees what earlier holders wrote. It has the lock, also if a signal comes
     * now: told otherwise it would hold it without knowing. */
    struct inode n;
    if (rc == 0)
        (void)!vnode_newest(vn, &n);
    return rc;
}

static int let_go(struct vnode *vn, const struct range *want)
{
    uint64_t mark;
    bool holds = true;
    if (!unlock_begins(vn, want, &mark))
        return vn->lock_lost ? -EIO : 0;
    waiting_abandon(vn->v, vn->ino, want);
    /* What was written under the lock is there before the next holder reads. If that fails for
     * good, holding the lock mends nothing. */
    int flushed = flush_for_unlock(vn);
    int rc = flushed == -EINTR ? -EINTR : set_lock(vn, want, true, false, 0, &holds);
    unlock_ended(vn, want);
    if (rc == 0 && !holds)
        forget_locker(vn, want, mark);
    /* Only the last unlock reports the flush. After the failure of an earlier one, SQLite believes
     * that it still has its write lock, and reads past a journal that it should roll back. */
    return rc || holds ? rc : flushed;
}

int volume_setlk(struct volume *v, fs_ino ino, const struct volume_lock *lock, bool wait)
{
    if (!valid(lock))
        return -EINVAL;
    if (v->read_only) /* one that other mounts do not see would protect from nothing */
        return lock->type == F_UNLCK ? 0 : -ENOLCK;
    struct range want = range_of(v, lock);
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, ino);
    int rc;
    do {
        rc = vnode_await_recovery(vn);
        if (rc == 0)
            rc = lock->type == F_UNLCK ? let_go(vn, &want) : take(vn, &want, wait);
    } while (rc && rc != -EINTR && volume_next_session(v, &want.session));
    return rc;
}
