/* SPDX-License-Identifier: Apache-2.0 */
/* The volume's session, the calling thread's cancel and timeout, and the running of transactions
 * under them. */
#include "fs/core/core_impl.h"
#include "fs/core/turn.h"

#include <poll.h>
#include "cluster/base/clock.h"
#include "cluster/base/rng.h"
#include "cluster/client/outcome.h"
#include "fs/saved/records.h"

/* The keeper answers other mounts, so it waits no longer for the write-back log. */
#define BACKGROUND_WAIT_MS 1000
/* A write waits for delayed removals for two sessions at most: a mount may keep its session and not answer. */
#define DELAY_MAX_NS UINT64_C(60000000000)
#define SERIES_WAITS 6 /* times space_wait_ns: longer than the session of a dead mount lasts */

static __thread struct client_cancel *thread_cancel;
static __thread unsigned thread_patience_ms;
static __thread uint64_t thread_session;        /* 0: whichever is open */
static __thread struct session_pin *thread_pin; /* overrides that */
static __thread bool thread_fails_fast, thread_is_background;
static __thread unsigned thread_in_flight; /* started, and not yet waited for */
static __thread struct rng thread_rng;
static __thread bool thread_rng_seeded;

void volume_thread_cancel(struct client_cancel *x)
{
    thread_cancel = x;
}

struct client_cancel *volume_cancel(void)
{
    return thread_cancel;
}

unsigned volume_thread_patience(unsigned ms)
{
    unsigned before = thread_patience_ms;
    thread_patience_ms = ms;
    return before;
}

struct patience patience_begin(unsigned ms)
{
    static __thread struct client_cancel nobody = {.fd = -1}; /* a timeout needs a cancel */
    struct patience before = {volume_cancel(), volume_thread_patience(ms)};
    volume_thread_cancel(before.x ? before.x : &nobody);
    return before;
}

void patience_end(struct patience before)
{
    volume_thread_cancel(before.x);
    (void)volume_thread_patience(before.ms);
}

/* 0: as long as it takes. An operation that must not be cancelled half-way must not be given up
 * either. */
static unsigned patience_ms(void)
{
    return thread_cancel ? thread_patience_ms : 0;
}

unsigned volume_timeout_ms(void)
{
    return patience_ms();
}

uint64_t volume_session(struct volume *v)
{
    pthread_mutex_lock(&v->lock);
    uint64_t s = v->session;
    pthread_mutex_unlock(&v->lock);
    return s;
}

struct session_pin *volume_thread_pin(struct session_pin *pin)
{
    struct session_pin *before = thread_pin;
    thread_pin = pin;
    return before;
}

bool volume_pin_has_expired(struct volume *v)
{
    return thread_pin && thread_pin->session != client_session(v->client);
}

uint64_t volume_pin_writer(void)
{
    return thread_pin ? thread_pin->writer : 0;
}

static bool pin_is_movable(void)
{
    return thread_pin && thread_pin->may_move;
}

/* False: the thread has a movable pin, which must stay with an earlier session. */
static bool move_pin(uint64_t session)
{
    if (!pin_is_movable() || thread_pin->session == session)
        return true;
    struct session_pin *pin = volume_thread_pin(NULL);
    if (pin->may_move(pin->ctx))
        pin->session = session;
    thread_pin = pin;
    return pin->session == session;
}

bool volume_pin_renew(struct volume *v)
{
    if (!pin_is_movable())
        return false;
    const uint64_t before = thread_pin->session;
    return volume_live_session(v) != before;
}

/* The session that the thread's writes are confined to, or `otherwise`. */
static uint64_t bound_session(uint64_t otherwise)
{
    if (thread_session && pin_is_movable())
        return thread_session;
    return thread_pin ? thread_pin->session : thread_session ? thread_session : otherwise;
}

static void note_sent(const struct txn *t)
{
    if (thread_pin && t->m.n_writes)
        thread_pin->wrote = true;
}

struct writeback_caller session_caller(struct volume *v)
{
    uint64_t ms = patience_ms() || !thread_is_background ? patience_ms() : BACKGROUND_WAIT_MS;
    return (struct writeback_caller){.session = bound_session(volume_session(v)),
                                     .cancel = thread_cancel,
                                     .deadline_ns = ms ? clock_mono_ns() + ms * 1000000 : 0,
                                     .background = thread_is_background,
                                     .pipelined = thread_in_flight > 0};
}

int session_lock_patiently(pthread_mutex_t *lock)
{
    uint64_t ms = patience_ms(), until_ns = ms ? clock_mono_ns() + ms * 1000000 : UINT64_MAX;
    int rc = 0;
    for (unsigned tries = 1; rc == 0 && pthread_mutex_trylock(lock); tries++)
        rc = clock_mono_ns() < until_ns ? volume_backoff(tries) : -ETIMEDOUT;
    return rc;
}

/* Retries until it succeeds, with the same errors. A thread with a timeout tries once. */
static int open_session(struct volume *v)
{
    int rc = 0;
    for (unsigned tries = 1; rc == 0 && client_new_session(v->client); tries++)
        rc = patience_ms() ? -ETIMEDOUT : volume_backoff(tries);
    return rc;
}

void session_save(struct volume *v)
{
    if (v->core->saved_session && !v->core->recovering)
        v->core->saved_session->value = v->session;
}

/* Drops or suspends what belonged to the session, and opens a new one. If that fails, the next
 * operation tries again. */
static int session_lost(struct volume *v, uint64_t session)
{
    int rc = session_lock_patiently(&v->core->session_lock);
    if (rc)
        return rc;
    struct session_pin *pin = thread_pin;
    if (pin_is_movable()) /* it would wait for the recovery, which needs the lock */
        thread_pin = NULL;
    if (volume_session(v) == session) {
        if (v->core->ended != session)
            v->core->on_session_end(v, session);
        v->core->ended = session;
        rc = open_session(v);
        if (rc == 0) {
            pthread_mutex_lock(&v->lock);
            v->session = client_session(v->client);
            session_save(v);
            v->registered = false;
            pthread_cond_signal(&v->orphans.wake);
            pthread_mutex_unlock(&v->lock);
            write_through_settle(v);
            route_log_eviction(v);
        }
    }
    thread_pin = pin;
    pthread_mutex_unlock(&v->core->session_lock);
    return rc;
}

uint64_t volume_live_session(struct volume *v)
{
    uint64_t session = volume_session(v);
    if (!v->snapshot && client_awake_session(v->client) != session) {
        (void)!session_lost(v, session); /* then what is written under this one fails */
        session = volume_session(v);
    }
    if (!v->snapshot)
        (void)move_pin(session);
    return thread_pin ? thread_pin->session : session;
}

bool volume_next_session(struct volume *v, uint64_t *session)
{
    const uint64_t before = *session;
    if (v->recovers)
        *session = volume_live_session(v);
    return *session != before;
}

static int member_register(struct volume *v, uint64_t session)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_put(&t, KEY(key_member(session)), BYTES_NONE);
    int rc = volume_run_under(v, &t, session);
    return rc > 0 ? -EIO : rc;
}

int volume_need_session(struct volume *v, uint64_t *ret_session)
{
    for (;;) {
        uint64_t session = volume_live_session(v);
        pthread_mutex_lock(&v->lock);
        bool registered = v->registered;
        pthread_mutex_unlock(&v->lock);
        int rc = registered ? 0 : member_register(v, session);
        pthread_mutex_lock(&v->lock);
        bool same = v->session == session;
        v->registered |= same && rc == 0;
        pthread_mutex_unlock(&v->lock);
        if (same && rc == 0 && ret_session)
            *ret_session = session;
        if (same)
            return rc;
        (void)volume_pin_renew(v); /* the registration may have moved the pin already */
        if (thread_pin && thread_pin->session == session)
            return -EIO;
    }
}

int live_sessions(struct volume *v, GHashTable **ret)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct counter *sessions;
    size_t n;
    turn_give_up();
    int rc = client_sessions(v->client, &a, &sessions, &n);
    if (rc)
        return -err_errno(rc);
    GHashTable *live = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
    for (size_t i = 0; i < n; i++)
        g_hash_table_add(live, g_memdup2(&sessions[i].value, sizeof(uint64_t)));
    *ret = live;
    return 0;
}

int volume_outcome(struct volume *v, int rc, uint64_t session)
{
    if (rc == 0)
        return 0;
    if (rc == -ERR_FAILED)
        return 1;
    if (rc == -ERR_NO_SPACE)
        __atomic_store_n(&v->core->room, 0, __ATOMIC_RELAXED);
    int lost = 0;
    if (rc == -ERR_NO_SESSION)
        lost = session_lost(v, bound_session(session));
    return lost ? lost : -err_errno(rc);
}

/* volume_outcome of a transaction that was sent. */
static int txn_outcome(struct volume *v, struct txn *t, int rc, uint64_t session)
{
    if (v->immutable)
        t->promise = SNAPSHOT_PROMISE;
    if (rc != -ERR_NOT_FOUND || !t->snapshot)
        return volume_outcome(v, rc, session);
    if (v->snapshot)
        __atomic_store_n(&v->removed, true, __ATOMIC_RELAXED);
    return -ESTALE;
}

void volume_thread_session(uint64_t session)
{
    thread_session = session;
}

void volume_thread_background(void)
{
    thread_is_background = true;
}

static void count(struct volume *v, const struct txn *t)
{
    if (!thread_is_background)
        __atomic_add_fetch(t->m.n_writes ? &v->core->asked.writes : &v->core->asked.reads, 1,
                           __ATOMIC_RELAXED);
}

void volume_get_requests(struct volume *v, struct volume_requests *ret)
{
    ret->reads = __atomic_load_n(&v->core->asked.reads, __ATOMIC_RELAXED);
    ret->writes = __atomic_load_n(&v->core->asked.writes, __ATOMIC_RELAXED);
}

/* No mount preserves an unlinked file for a volume without a session, so some of its blocks may be
 * gone. Such a volume sees the inode as deleted. */
static void hide_removed(const struct volume *v, struct txn *t)
{
    for (uint32_t i = 0; v->read_only && i < MIN(t->m.n_reads, t->reply.n_reads); i++) {
        struct kv_result *r = &t->reply.reads[i];
        fs_ino ino;
        if (key_parse_ino(t->m.reads[i].key, 'I', &ino) == 0 && r->value.n >= INODE_SIZE &&
            get_le32(r->value.p + INODE_NLINK) == 0)
            *r = (struct kv_result){0};
    }
}

int volume_start(struct volume *v, struct txn *t, uint64_t session)
{
    if (v->read_only && t->m.n_writes)
        return -EROFS;
    ASSERT(!txn_writes_cached(t)); /* the cache would not be updated */
    turn_give_up();
    int rc = route_begin(v, t, true);
    if (rc != ROUTE_SEND)
        return volume_outcome(v, rc, session);
    count(v, t);
    t->session = bound_session(0);
    note_sent(t);
    rc = txn_start(v->client, t);
    if (rc)
        route_end(v, t, rc);
    else
        thread_in_flight++;
    return txn_outcome(v, t, rc, session);
}

static int wait_for(struct volume *v, struct txn *t, uint64_t session, unsigned ms,
                    struct client_cancel *cancel)
{
    if (!t->call && !t->parts) /* volume_start has answered it */
        return 0;
    int rc = txn_wait(v->client, t, ms, cancel);
    thread_in_flight--;
    route_end(v, t, rc);
    if (rc == 0)
        hide_removed(v, t);
    return txn_outcome(v, t, rc, session);
}

int volume_wait(struct volume *v, struct txn *t, uint64_t session)
{
    return wait_for(v, t, session, patience_ms(), thread_cancel);
}

int volume_wait_to_end(struct volume *v, struct txn *t, uint64_t session)
{
    return wait_for(v, t, session, 0, NULL);
}

int volume_probe(struct volume *v, struct txn *t, unsigned ms)
{
    struct client_cancel *cancel = thread_cancel;
    turn_give_up();
    struct patience before = patience_begin(ms);
    int rc = route_begin(v, t, false);
    patience_end(before);
    return rc == ROUTE_SEND ? txn_run(v->client, t, ms, cancel) : rc;
}

void volume_freed(struct volume *v)
{
    __atomic_store_n(&v->core->freed_ns, clock_mono_ns(), __ATOMIC_RELAXED);
}

void volume_freeing_delayed(struct volume *v)
{
    __atomic_store_n(&v->core->delayed_ns, clock_mono_ns(), __ATOMIC_RELAXED);
}

void volume_freeing_delayed_elsewhere(struct volume *v)
{
    struct core_state *core = v->core;
    const uint64_t now_ns = clock_mono_ns(), series_ns = SERIES_WAITS * core->space_wait_ns;
    if (!core->elsewhere.last_ns || now_ns - core->elsewhere.last_ns >= series_ns)
        core->elsewhere.first_ns = now_ns;
    core->elsewhere.last_ns = now_ns;
    if (now_ns - core->elsewhere.first_ns < series_ns)
        volume_freeing_delayed(v);
}

bool volume_freeing_is_delayed(struct volume *v)
{
    uint64_t delayed_ns = __atomic_load_n(&v->core->delayed_ns, __ATOMIC_RELAXED);
    return delayed_ns && clock_mono_ns() - delayed_ns < v->core->space_wait_ns;
}

void volume_thread_fail_fast(bool on)
{
    thread_fails_fast = on;
}

bool volume_space_expected(struct volume *v, uint64_t began_ns)
{
    uint64_t freed_ns = __atomic_load_n(&v->core->freed_ns, __ATOMIC_RELAXED);
    uint64_t delayed_ns = __atomic_load_n(&v->core->delayed_ns, __ATOMIC_RELAXED);
    uint64_t since_ns = MAX(MIN(freed_ns, began_ns), MIN(delayed_ns, began_ns + DELAY_MAX_NS));
    return since_ns && clock_mono_ns() < since_ns + v->core->space_wait_ns && !thread_fails_fast &&
           !thread_is_background;
}

static bool asks_for_outcome(const struct volume *v, const struct txn *t)
{
    return t->m.n_writes && v->recovers && !patience_ms() && !thread_is_background;
}

/* *missed: it was in flight when its session timed out, and has changed nothing. */
static int run_once(struct volume *v, struct txn *t, bool *missed)
{
    struct write_through w;
    struct pending_write pending;
    turn_before(t);
    int rc = route_begin(v, t, false);
    if (rc != ROUTE_SEND) {
        turn_after(t, false, rc);
        return rc;
    }
    count(v, t);
    const bool asks = asks_for_outcome(v, t);
    if (asks)
        pending_write_begin(v, &pending);
    write_through_begin(v, t, &w);
    t->session = bound_session(0);
    rc = txn_run(v->client, t, patience_ms(), thread_cancel);
    if (asks && rc == -ERR_NO_SESSION && !t->undone) {
        const int outcome = txn_ask_outcome(v->client, t, thread_cancel);
        *missed = t->undone = outcome == -ERR_NOT_FOUND;
        rc = t->undone ? rc : outcome;
    }
    if (rc != -ERR_FAILED && !(rc == -ERR_NO_SESSION && t->undone))
        note_sent(t);
    write_through_end(v, t, rc, &w);
    route_end(v, t, rc);
    if (asks)
        pending_write_end(v, &pending);
    turn_after(t, true, rc);
    if (rc == 0)
        hide_removed(v, t);
    return rc;
}

static bool thread_is_bound(void)
{
    return pin_is_movable() ? thread_session : bound_session(0);
}

/* Repeats what was refused at once, for lack of space or of a session. */
static int run_until_accepted(struct volume *v, struct txn *t, bool *missed)
{
    uint64_t began_ns = clock_mono_ns();
    *missed = false;
    for (;;) {
        uint64_t session = volume_session(v);
        if (t->m.n_writes && !move_pin(session))
            return -EIO;
        int rc = run_once(v, t, missed);
        bool again = rc == -ERR_NO_SESSION && t->undone && !*missed && !thread_is_bound();
        rc = txn_outcome(v, t, rc, session);
        if (rc == -ENOSPC && t->undone && volume_space_expected(v, began_ns)) {
            rc = volume_backoff(UINT_MAX);
            again = rc == 0;
        } else if (volume_session(v) == session) {
            again = false;
        }
        if (!again)
            return rc;
    }
}

static int resend(struct volume *v, struct txn *t, uint64_t first, uint64_t sent_ns)
{
    const uint64_t before = thread_session;
    uint64_t session;
    bool missed;
    int rc;
    do {
        rc = volume_await_resend(v, first, sent_ns, &session);
        if (rc)
            return rc;
        thread_session = session;
        rc = run_until_accepted(v, t, &missed);
        thread_session = before;
    } while (rc == -EIO && t->undone && volume_session(v) != session);
    if (rc <= 0)
        return rc;
    t->undone = true;
    return resend_failed(t);
}

int volume_run(struct volume *v, struct txn *t)
{
    const uint64_t sent_ns = clock_boot_ns();
    bool missed;
    if (v->read_only && t->m.n_writes)
        return -EROFS;
    const int rc = run_until_accepted(v, t, &missed);
    return rc == -EIO && missed && !thread_is_bound() ? resend(v, t, t->m.client, sent_ns) : rc;
}

int volume_run_or_resend(struct volume *v, struct txn *t)
{
    const uint64_t sent_ns = clock_boot_ns();
    const int rc = volume_run(v, t);
    if (rc != -EIO || !t->undone || !v->recovers || thread_session == volume_session(v))
        return rc;
    return resend(v, t, thread_session, sent_ns);
}

int volume_run_reads(struct volume *v, struct txn *t)
{
    const uint32_t n_reads = t->m.n_reads;
    int rc = volume_run(v, t);
    if (rc < 0)
        return rc;
    return rc == 0 && t->reply.n_reads == n_reads ? 0 : -EIO;
}

static int run_page(void *v, struct txn *t)
{
    return volume_run_reads(v, t);
}

struct scanner volume_scanner(struct volume *v)
{
    return (struct scanner){run_page, v, -EIO};
}

int volume_run_under(struct volume *v, struct txn *t, uint64_t session)
{
    uint64_t before = thread_session;
    thread_session = session;
    int rc = volume_run(v, t);
    thread_session = before;
    return rc;
}

int volume_backoff(unsigned n)
{
    turn_give_up();
    if (!thread_rng_seeded) {
        rng_seed_os(&thread_rng);
        thread_rng_seeded = true;
    }
    /* The first retry goes at once: most races are lost only once. */
    uint64_t most_us = n == 0 ? 0 : MIN(UINT64_C(200) << MIN(n, 8), 50000);
    uint64_t us = most_us ? rng_below(&thread_rng, most_us) : 0;
    struct timespec wait = {.tv_nsec = (long)(us * 1000)};
    struct pollfd cancel = {.fd = thread_cancel ? thread_cancel->fd : -1, .events = POLLIN};
    return ppoll(&cancel, 1, &wait, NULL) > 0 ? -EINTR : 0;
}
