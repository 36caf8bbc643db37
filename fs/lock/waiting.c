/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/lock/waiting.h"

#include <poll.h>
#include "cluster/base/clock.h"
#include "cluster/base/rng.h"
#include "cluster/base/thread.h"
#include "fs/lock/lock.h"

/* A little less than a poll, which a node times in ticks. */
#define POLL_NS         (WAITER_POLL_MS * UINT64_C(900000))
#define SEEN_DUE_MAX    4096
#define WITHDRAWALS_MAX 1024
#define WITHDRAW_MS     3000 /* for each request, since other files may be waiting */

#define INTERRUPTIONS   251 /* slots by owner; the latest wins */
#define CONTENDED_FILES 61  /* slots by inode number; the latest file wins */
#define CONTENDED_MS    10000
/* After so many outdated wake-ups in a row, only one in WAKEUP_PROBE is tried. */
#define WAKEUP_MISSES 4
#define WAKEUP_PROBE  16

struct contended_file {
    fs_ino ino;
    uint64_t until_ns;
};

struct interruption {
    fs_ino ino;
    uint64_t owner;
    uint64_t until_ns; /* a request that begins before this repeats the interrupted one */
    bool is_repeated;
};

/* A request that has ended without its lock, and may still be listed. */
struct leaver {
    fs_ino ino;
    struct range want;
    uint32_t ticket; /* 0: it was returned */
    uint64_t due_ns;
};

struct lock_waits {
    pthread_mutex_t lock;
    struct rng rng;
    GHashTable *tickets; /* a set: those of this mount's requests */
    GHashTable
        *seen_due;    /* another mount's ticket -> uint64_t: since when it was always found due */
    GHashTable *live; /* live_sessions; or NULL */
    uint64_t live_ns; /* when that came */

    struct contended_file contended[CONTENDED_FILES];
    _Atomic unsigned wakeups; /* since the last whose row was current */

    struct interruption interruptions[INTERRUPTIONS];
    GArray *withdrawals; /* struct leaver, oldest first */
    pthread_cond_t wake;
    struct core_thread withdrawer; /* started on first use */
    bool stopping;
};

struct lock_waits *waiting_create(void)
{
    struct lock_waits *w = g_new0(struct lock_waits, 1);
    pthread_mutex_init(&w->lock, NULL);
    pthread_cond_init(&w->wake, NULL);
    rng_seed_os(&w->rng);
    w->tickets = g_hash_table_new(NULL, NULL);
    w->seen_due = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    w->withdrawals = g_array_new(FALSE, FALSE, sizeof(struct leaver));
    return w;
}

void waiting_stop(struct lock_waits *w)
{
    pthread_mutex_lock(&w->lock);
    w->stopping = true;
    pthread_cond_signal(&w->wake);
    pthread_mutex_unlock(&w->lock);
    core_thread_stop(&w->withdrawer);
}

void waiting_destroy(struct lock_waits *w)
{
    g_hash_table_unref(w->tickets);
    g_hash_table_unref(w->seen_due);
    if (w->live)
        g_hash_table_unref(w->live);
    g_array_unref(w->withdrawals);
    pthread_cond_destroy(&w->wake);
    pthread_mutex_destroy(&w->lock);
    g_free(w);
}

static bool contains(const GArray *numbers, uint64_t n)
{
    for (guint i = 0; i < numbers->len; i++)
        if (g_array_index(numbers, uint64_t, i) == n)
            return true;
    return false;
}

/* --- tickets --- */

uint32_t waiting_take_ticket(struct volume *v)
{
    struct lock_waits *w = v->waiting;
    uint32_t ticket;
    pthread_mutex_lock(&w->lock);
    do
        ticket = (uint32_t)rng_between(&w->rng, 1, UINT32_MAX);
    while (!g_hash_table_add(w->tickets, GUINT_TO_POINTER(ticket)));
    pthread_mutex_unlock(&w->lock);
    return ticket;
}

void waiting_return_ticket(struct volume *v, uint32_t ticket)
{
    if (!ticket)
        return;
    pthread_mutex_lock(&v->waiting->lock);
    g_hash_table_remove(v->waiting->tickets, GUINT_TO_POINTER(ticket));
    pthread_mutex_unlock(&v->waiting->lock);
}

/* With the lock held, as the next. */
static struct leaver *leaver_at(const struct lock_waits *w, guint i)
{
    return &g_array_index(w->withdrawals, struct leaver, i);
}

static void give_up_place(struct lock_waits *w, struct leaver *l)
{
    g_hash_table_remove(w->tickets, GUINT_TO_POINTER(l->ticket));
    l->ticket = 0;
    l->due_ns = MIN(l->due_ns, clock_mono_ns());
}

int waiting_pause(struct volume *v)
{
    struct pollfd cancel = {.fd = volume_cancel() ? volume_cancel()->fd : -1, .events = POLLIN};
    turn_give_up();
    pthread_mutex_lock(&v->waiting->lock);
    const int ms = (int)rng_below(&v->waiting->rng, WAITER_POLL_MS);
    pthread_mutex_unlock(&v->waiting->lock);
    return poll(&cancel, 1, ms) > 0 ? -EINTR : 0;
}

/* --- avoiding lost compares --- */

void waiting_note_contention(struct volume *v, fs_ino ino, bool contended)
{
    struct contended_file *slot = &v->waiting->contended[ino % CONTENDED_FILES];
    pthread_mutex_lock(&v->waiting->lock);
    if (contended || slot->ino == ino)
        *slot = (struct contended_file){ino, contended ? clock_deadline(CONTENDED_MS) : 0};
    pthread_mutex_unlock(&v->waiting->lock);
}

bool waiting_is_contended(struct volume *v, fs_ino ino)
{
    pthread_mutex_lock(&v->waiting->lock);
    const struct contended_file slot = v->waiting->contended[ino % CONTENDED_FILES];
    pthread_mutex_unlock(&v->waiting->lock);
    return slot.ino == ino && clock_mono_ns() < slot.until_ns;
}

bool waiting_trusts_wakeup(struct volume *v)
{
    const unsigned misses = v->waiting->wakeups++;
    return misses < WAKEUP_MISSES || misses % WAKEUP_PROBE == 0;
}

void waiting_wakeup_held(struct volume *v)
{
    v->waiting->wakeups = 0;
}

/* --- striking --- */

/* With the lock held, for a waiter that is due. */
static bool is_overdue(struct lock_waits *w, uint32_t ticket)
{
    const uint64_t now_ns = clock_mono_ns();
    const uint64_t *since_ns = g_hash_table_lookup(w->seen_due, GUINT_TO_POINTER(ticket));
    if (since_ns)
        return now_ns >= *since_ns + POLL_NS;
    if (g_hash_table_size(w->seen_due) >= SEEN_DUE_MAX) /* nearly all have long had their lock */
        g_hash_table_remove_all(w->seen_due);
    g_hash_table_insert(w->seen_due, GUINT_TO_POINTER(ticket), g_memdup2(&now_ns, sizeof(now_ns)));
    return false;
}

void waiting_strike(struct volume *v, struct waiters *all, uint64_t session)
{
    struct lock_waits *w = v->waiting;
    if (all->n == 0)
        return;
    const struct waiters before = *all;
    pthread_mutex_lock(&w->lock);
    /* The withdrawer may be held up by another file. */
    for (guint i = 0; i < w->withdrawals->len; i++)
        if (leaver_at(w, i)->due_ns <= clock_mono_ns())
            give_up_place(w, leaver_at(w, i));
    for (unsigned i = 0; i < before.n; i++) {
        const struct lock_waiter *one = &before.at[i];
        const bool is_ours = one->want.session == session;
        if (is_ours && !g_hash_table_contains(w->tickets, GUINT_TO_POINTER(one->ticket)))
            waiters_remove(all, one->ticket);
        else if (!one->due) /* a request that does not wait may have passed it */
            g_hash_table_remove(w->seen_due, GUINT_TO_POINTER(one->ticket));
        else if (!is_ours && is_overdue(w, one->ticket))
            waiters_remove_session(all, one->want.session);
    }
    pthread_mutex_unlock(&w->lock);
}

/* --- withdrawing --- */

/* Always writes the row, so that an abandoned request to list a waiter fails its compare. */
static void withdraw(struct volume *v, fs_ino ino)
{
    g_autoptr(GArray) list = g_array_new(FALSE, FALSE, sizeof(struct range));
    struct locks l = {.list = list};
    const uint64_t session = volume_session(v);
    for (unsigned tries = 0; volume_backoff(tries) == 0 && locks_read_in_turn(v, ino, &l) == 0;
         tries++) {
        waiting_strike(v, &l.waiters, session);
        if (locks_write(v, ino, &l, session, NULL) <= 0)
            break;
    }
    turn_give_up();
}

/* With the lock held, as the next. */
static const struct leaver *earliest_leaver(const struct lock_waits *w)
{
    const struct leaver *first = NULL;
    for (guint i = 0; i < w->withdrawals->len; i++)
        if (!first || leaver_at(w, i)->due_ns < first->due_ns)
            first = leaver_at(w, i);
    return first;
}

/* One write withdraws all of a file. */
static void remove_due_leavers(struct lock_waits *w, fs_ino ino)
{
    const uint64_t now_ns = clock_mono_ns();
    for (guint i = w->withdrawals->len; i-- > 0;)
        if (leaver_at(w, i)->ino == ino && leaver_at(w, i)->due_ns <= now_ns) {
            give_up_place(w, leaver_at(w, i));
            g_array_remove_index(w->withdrawals, i);
        }
}

/* 0: the volume is being closed. */
static fs_ino next_withdrawal(struct lock_waits *w)
{
    fs_ino ino = 0;
    pthread_mutex_lock(&w->lock);
    while (!w->stopping && !ino) {
        const struct leaver *next = earliest_leaver(w);
        if (!next)
            (void)pthread_cond_wait(&w->wake, &w->lock);
        else if (clock_mono_ns() < next->due_ns)
            cond_wait_until(&w->wake, &w->lock, next->due_ns);
        else
            ino = next->ino;
    }
    remove_due_leavers(w, ino);
    pthread_mutex_unlock(&w->lock);
    return ino;
}

static void *withdrawer_main(void *volume)
{
    struct volume *v = volume;
    volume_thread_cancel(&v->waiting->withdrawer.cancel);
    (void)volume_thread_patience(WITHDRAW_MS);
    for (fs_ino ino; (ino = next_withdrawal(v->waiting));)
        withdraw(v, ino);
    return NULL;
}

/* With the lock held. Returns for how many milliseconds the request keeps its place. */
static unsigned note_interruption(struct lock_waits *w, fs_ino ino, uint64_t owner)
{
    struct interruption *last = &w->interruptions[owner % INTERRUPTIONS];
    const bool was_repeated = last->ino == ino && last->owner == owner && last->is_repeated;
    *last = (struct interruption){ino, owner, clock_deadline(WAITER_REPEAT_MS)};
    return was_repeated ? WAITER_REPEAT_MS : WAITER_RESTART_MS;
}

void waiting_withdraw(struct volume *v, fs_ino ino, const struct range *want, uint32_t ticket,
                      bool interrupted)
{
    if (!ticket)
        return;
    struct lock_waits *w = v->waiting;
    pthread_mutex_lock(&w->lock);
    const unsigned keep_ms = interrupted ? note_interruption(w, ino, want->owner) : 0;
    struct leaver l = {ino, *want, ticket, clock_mono_ns() + keep_ms * UINT64_C(1000000)};
    if (w->withdrawals->len < WITHDRAWALS_MAX)
        g_array_append_val(w->withdrawals, l);
    else
        give_up_place(w, &l);
    if (!w->stopping && !w->withdrawer.started)
        (void)!core_thread_start(&w->withdrawer, withdrawer_main, v);
    pthread_cond_signal(&w->wake);
    pthread_mutex_unlock(&w->lock);
}

static bool is_kept_for_owner(const struct leaver *l, fs_ino ino, const struct range *of)
{
    return l->ticket && l->ino == ino && l->want.session == of->session &&
           l->want.owner == of->owner && l->want.flock == of->flock;
}

uint32_t waiting_resume(struct volume *v, fs_ino ino, const struct range *want)
{
    struct lock_waits *w = v->waiting;
    struct interruption *last = &w->interruptions[want->owner % INTERRUPTIONS];
    uint32_t ticket = 0;
    pthread_mutex_lock(&w->lock);
    if (last->ino == ino && last->owner == want->owner)
        last->is_repeated = clock_mono_ns() < last->until_ns;
    for (guint i = 0; !ticket && i < w->withdrawals->len; i++) {
        const struct leaver *l = leaver_at(w, i);
        if (is_kept_for_owner(l, ino, want) && l->want.write == want->write &&
            l->want.start == want->start && l->want.end == want->end) {
            ticket = l->ticket;
            g_array_remove_index(w->withdrawals, i);
        }
    }
    pthread_mutex_unlock(&w->lock);
    return ticket;
}

void waiting_abandon(struct volume *v, fs_ino ino, const struct range *unlocked)
{
    struct lock_waits *w = v->waiting;
    pthread_mutex_lock(&w->lock);
    for (guint i = 0; i < w->withdrawals->len; i++) {
        struct leaver *l = leaver_at(w, i);
        if (is_kept_for_owner(l, ino, unlocked) && unlocked->start <= l->want.start &&
            l->want.end <= unlocked->end) {
            give_up_place(w, l);
            pthread_cond_signal(&w->wake);
        }
    }
    pthread_mutex_unlock(&w->lock);
}

/* --- ended sessions --- */

/* Adds the row's other sessions that are neither in `live` (or NULL) nor in `to`. */
static void add_missing(const struct locks *l, uint64_t own, GHashTable *live, GArray *to)
{
    const unsigned n_locks = l->list->len;
    for (unsigned i = 0; i < n_locks + l->waiters.n; i++) {
        const uint64_t session = i < n_locks ? g_array_index(l->list, struct range, i).session
                                             : l->waiters.at[i - n_locks].want.session;
        if (session != own && !(live && g_hash_table_contains(live, &session)) &&
            !contains(to, session))
            g_array_append_val(to, session);
    }
}

/* The cached list lacks the newest sessions. So only one that was asked for after the row proves that one has ended. */
int waiting_find_ended(struct volume *v, const struct locks *l, uint64_t session,
                       unsigned max_age_ms, GArray *ended)
{
    struct lock_waits *w = v->waiting;
    g_autoptr(GArray) suspects = g_array_copy(ended);
    GHashTable *live;
    pthread_mutex_lock(&w->lock);
    const bool is_recent = clock_mono_ns() < w->live_ns + max_age_ms * UINT64_C(1000000);
    add_missing(l, session, is_recent ? w->live : NULL, suspects);
    pthread_mutex_unlock(&w->lock);
    if (suspects->len == ended->len)
        return 0;
    const int rc = live_sessions(v, &live);
    if (rc)
        return rc == -ETIMEDOUT ? 0 : rc;
    add_missing(l, session, live, ended);
    pthread_mutex_lock(&w->lock);
    if (w->live)
        g_hash_table_unref(w->live);
    w->live = live;
    w->live_ns = clock_mono_ns();
    pthread_mutex_unlock(&w->lock);
    return 0;
}
