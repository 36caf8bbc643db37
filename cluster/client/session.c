/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session.c - the session, the window of request numbers, and the keeper thread that keeps the
 * session alive and sees cancelled requests through to their answer.
 */
#include "cluster/base/rng.h"
#include "cluster/base/thread.h"
#include "cluster/client/impl.h"

/* Waits for a moment; the caller looks again. The lock is held. */
static void wait_changed(struct client *c)
{
    c->n_waiting++;
    cond_wait_until(&c->changed, &c->lock, clock_deadline(50)); /* for a cancel cannot end it */
    c->n_waiting--;
}

/* Each answered write comes here, and hardly ever does anybody wait. The lock is held. */
static void tell_changed(struct client *c)
{
    if (c->n_waiting > 0)
        pthread_cond_broadcast(&c->changed);
}

/* --- the keeper --- */

/* The keeper has not run for so long that the session may have ended. It stays so until the
 * cluster has been asked, whichever thread runs first when all go on. */
static bool has_slept(struct client *c, uint64_t boot_ns)
{
    return boot_ns > __atomic_load_n(&c->awake_ns, __ATOMIC_ACQUIRE) +
                         SESSION_TIMEOUT_MS / 2 * UINT64_C(1000000);
}

static void was_awake(struct client *c, uint64_t boot_ns)
{
    __atomic_store_n(&c->awake_ns, boot_ns, __ATOMIC_RELEASE);
}

/* *ret_ended is set only if the cluster has answered. */
static int send_keepalive(struct client *c, uint64_t session, uint64_t deadline_ns,
                          struct client_cancel *cancel, bool *ret_ended)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_status);
    struct msg_keepalive m = {.client = session};

    call_is_small(call);
    call->urgent = true;
    FRAME(&call->frame, keepalive, call->ticket.id, &m);
    int r = call_run(c, call, deadline_ns, cancel);
    if (r == 0)
        *ret_ended = call_status(call) == ERR_NO_SESSION;
    return r;
}

/* True if the cluster has heard it. */
static bool keep_alive(struct client *c, uint64_t session, unsigned ms,
                       struct client_cancel *cancel)
{
    uint64_t began_ns = clock_boot_ns();
    bool ended = false;

    int r = send_keepalive(c, session, deadline_in(ms), cancel, &ended);
    if (ended)
        session_lose(c, session);
    was_awake(c, began_ns); /* also if nobody answers: that is no sleep */
    return r == 0;
}

/* A call that nobody waits for any more. A while for each in turn: one that gets no answer must not
 * hold up the others or the session. */
static void see_through(struct client *c, struct client_call *call)
{
    if (call_run(c, call, deadline_in(1000), &c->keeper_cancel) < 0) {
        /* Connecting to a hung node takes the whole turn, so the call would never leave it. */
        unsigned other;
        if (!call->conn && leader_elsewhere(c, call, 0, &c->keeper_cancel, &other) > 0)
            call->node = other;
        pthread_mutex_lock(&c->lock);
        g_queue_push_tail(&c->abandoned, call);
        pthread_mutex_unlock(&c->lock);
        return;
    }
    session_answered(c, call);
    call_destroy(call);
}

static void *keeper_main(void *arg)
{
    struct client *c = arg;
    uint64_t due = deadline_in(SESSION_KEEPALIVE_MS);

    pthread_mutex_lock(&c->lock);
    while (!c->stopping) {
        struct client_call *call = g_queue_pop_head(&c->abandoned);
        uint64_t now = clock_mono_ns();
        uint64_t boot_ns = clock_boot_ns(); /* once: a sleep may begin between two readings */
        uint64_t session = c->session_lost ? 0 : c->session;

        if (session && has_slept(c, boot_ns))
            due = now;
        else
            was_awake(c, boot_ns);
        if (!call && now < due) {
            cond_wait_until(&c->keeper_work, &c->lock, clock_deadline((due - now) / 1000000 + 1));
            continue;
        }
        pthread_mutex_unlock(&c->lock);
        if (call)
            see_through(c, call);
        if (now >= due) {
            bool heard =
                !session || keep_alive(c, session, SESSION_KEEPALIVE_MS, &c->keeper_cancel);
            due = deadline_in(heard ? SESSION_KEEPALIVE_MS : BACKOFF_MAX_MS);
            if (heard && session)
                release_quiet(c);
            pool_expire(c);
        }
        pthread_mutex_lock(&c->lock);
    }
    pthread_mutex_unlock(&c->lock);
    return NULL;
}

/* The lock is held. */
static int start_keeper(struct client *c)
{
    if (!c->keeper_running)
        c->keeper_running = thread_start_masked(&c->keeper, keeper_main, c) == 0;
    return c->keeper_running ? 0 : -ERR_NO_MEMORY;
}

/* --- opening and losing --- */

/* The nonce makes the request safe to repeat: it gets the session that it made the first time. */
static int ask_for_session(struct client *c, uint64_t deadline_ns, struct client_cancel *cancel,
                           uint64_t *ret)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_session_reply);
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_session_reply reply;
    struct msg_session_open m = {.name = bytes_str(c->name)};
    struct rng rng;

    rng_seed_os(&rng);
    m.nonce = rng_next(&rng);
    call_is_small(call);
    FRAME(&call->frame, session_open, call->ticket.id, &m);
    int r = call_run(c, call, deadline_ns, cancel);
    if (r < 0)
        return r;
    if (call_status(call) != 0)
        return -(int)call_status(call);
    if (call->reply_type != MSG_session_reply ||
        dec_session_reply(buf_bytes(call->reply), &a, &reply) < 0 || reply.client == 0)
        return -ERR_INVALID;
    *ret = reply.client;
    return 0;
}

/* Nobody has kept c->unconfirmed alive since the last attempt. If it has ended, it still inherits and is inherited
 * from, because an administrator may have evicted either it or the one before. */
static int skip_if_ended(struct client *c, uint64_t previous, uint64_t deadline_ns,
                         struct client_cancel *cancel)
{
    bool ended = false, evicted;

    int r = send_keepalive(c, c->unconfirmed, deadline_ns, cancel, &ended);
    if (!ended)
        return r;
    r = eviction_inherit(c, c->unconfirmed, c->skipped ?: previous, cancel, &evicted);
    if (r < 0)
        return r;
    c->skipped = c->unconfirmed;
    c->unconfirmed = 0;
    return 0;
}

/* Lets go of the lock meanwhile. */
static int open_locked(struct client *c, uint64_t deadline_ns, struct client_cancel *cancel)
{
    const uint64_t previous = c->session;
    bool evicted = false;

    c->session_opening = true;
    pthread_mutex_unlock(&c->lock);
    int r = c->unconfirmed ? skip_if_ended(c, previous, deadline_ns, cancel) : 0;
    if (r == 0 && !c->unconfirmed)
        r = ask_for_session(c, deadline_ns, cancel, &c->unconfirmed);
    if (r == 0) /* in this order, for the reason that session_end.h gives */
        r = eviction_inherit(c, c->unconfirmed, c->skipped ?: previous, cancel, &evicted);
    pthread_mutex_lock(&c->lock);
    c->session_opening = false;
    if (r == 0)
        r = start_keeper(c);
    if (r == 0) {
        c->evicted |= evicted;
        c->session = c->unconfirmed;
        c->unconfirmed = c->skipped = 0;
        __atomic_store_n(&c->holder, 0, __ATOMIC_RELEASE);
        c->session_lost = false;
        was_awake(c, clock_boot_ns());
        c->next_seq = 1;
        g_array_set_size(c->outstanding, 0);
        c->looked_at = 0;
        memset(c->kept, 0, sizeof(c->kept));
        journal_opened(c);
    }
    tell_changed(c);
    return r;
}

/* Until no other thread is opening one. The lock is held. */
static int await_opening(struct client *c, uint64_t deadline_ns, struct client_cancel *cancel)
{
    while (c->session_opening) {
        if (cancel_fired(cancel))
            return -ERR_CANCELED;
        if (deadline_over(deadline_ns))
            return -ERR_TIMEOUT;
        wait_changed(c);
    }
    return 0;
}

int session_need(struct client *c, uint64_t deadline_ns, struct client_cancel *cancel)
{
    pthread_mutex_lock(&c->lock);
    int r = await_opening(c, deadline_ns, cancel);
    if (r == 0 && c->session_lost)
        r = -ERR_NO_SESSION;
    else if (r == 0 && !c->session)
        r = open_locked(c, deadline_ns, cancel);
    pthread_mutex_unlock(&c->lock);
    return r;
}

int client_new_session(struct client *c)
{
    uint64_t deadline_ns = deadline_in(UNASKED_MS);

    pthread_mutex_lock(&c->lock);
    int r = await_opening(c, deadline_ns, NULL);
    if (r == 0 && (c->session_lost || !c->session))
        r = open_locked(c, deadline_ns, NULL);
    pthread_mutex_unlock(&c->lock);
    return r;
}

int session_adopt(struct client *c, uint64_t session, uint64_t next_seq)
{
    pthread_mutex_lock(&c->lock);
    ASSERT(!c->session);
    c->session = session;
    c->next_seq = next_seq;
    was_awake(c, clock_boot_ns());
    int r = start_keeper(c);
    pthread_mutex_unlock(&c->lock);
    if (r == 0)
        (void)keep_alive(c, session, 0, NULL);
    return r;
}

uint64_t client_session(struct client *c)
{
    pthread_mutex_lock(&c->lock);
    uint64_t session = c->session_lost ? 0 : c->session;
    pthread_mutex_unlock(&c->lock);
    return session;
}

uint64_t client_awake_session(struct client *c)
{
    /* In this order: the keeper may lose the session and end the sleep in between. */
    bool slept = has_slept(c, clock_boot_ns());
    uint64_t session = client_session(c);

    if (!session || !slept)
        return session;
    (void)keep_alive(c, session, UNASKED_MS, NULL);
    return client_session(c);
}

void session_lose(struct client *c, uint64_t client)
{
    bool first;

    pthread_mutex_lock(&c->lock);
    first = client && c->session == client && !c->session_lost;
    if (first)
        c->session_lost = true;
    tell_changed(c);
    pthread_mutex_unlock(&c->lock);
    if (first && c->options.on_session_lost)
        c->options.on_session_lost(c->options.ctx);
}

/* --- request numbers --- */

/* The lock is held. */
static struct client_write *write_at(const struct client *c, unsigned i)
{
    return &g_array_index(c->outstanding, struct client_write, i);
}

/* The first outstanding write whose result the shard keeps; NULL: there is none. The lock is held.
 */
static const struct client_write *oldest_in(const struct client *c, uint16_t shard)
{
    for (unsigned i = 0; i < c->outstanding->len; i++)
        if (write_at(c, i)->shard == shard)
            return write_at(c, i);
    return NULL;
}

/* A shard keeps the results behind the oldest write that it has not answered, so these are bounded.
 * Other shards are not its concern: a whole group may be out of reach for long, with as many writes
 * as there are threads. The lock is held. */
static bool window_open(const struct client *c, const struct client_call *call)
{
    const struct client_write *oldest = oldest_in(c, call->shard);
    unsigned spanning = 0, window = SESSION_WINDOW;

    if (call->delegates)
        return !oldest || oldest->later < window - 1;
    if (__atomic_load_n(&c->holder, __ATOMIC_RELAXED))
        window -= WINDOW_RESERVED;
    /* Those that may wait for others leave some places to the rest. */
    for (unsigned i = 0; call->spans && i < c->outstanding->len; i++)
        spanning += write_at(c, i)->spans && write_at(c, i)->shard == call->shard;
    return spanning < SESSION_WINDOW / 2 && (!oldest || oldest->later < window - 1);
}

/* A write that is bound to an earlier session is told that this has ended. The lock is held. */
static bool eviction_forbids(const struct client *c, const struct txn *t)
{
    return c->evicted && (!t->session || t->session == c->session) && c->options.is_change(&t->m);
}

/* 0, -ERR_BUSY, -ERR_NO_SESSION or -ERR_IO. The lock is held. */
static int take_locked(struct client *c, struct client_call *call)
{
    if (c->session_lost)
        return -ERR_NO_SESSION;
    if (eviction_forbids(c, call->txn))
        return -ERR_IO;
    if (!c->session || !window_open(c, call))
        return -ERR_BUSY;
    call->client = c->session;
    call->seq = c->next_seq++;
    for (unsigned i = 0; i < c->outstanding->len; i++)
        write_at(c, i)->later += write_at(c, i)->shard == call->shard;
    const struct client_write w = {call->seq, call->shard, call->spans, 0};
    g_array_append_val(c->outstanding, w);
    call->acked_below = oldest_in(c, call->shard)->seq;
    journal_numbered(c, call);
    return 0;
}

int session_take_seq(struct client *c, struct client_call *call)
{
    pthread_mutex_lock(&c->lock);
    int r = take_locked(c, call);
    pthread_mutex_unlock(&c->lock);
    return r;
}

bool session_held_up(struct client *c, const struct client_call *call)
{
    bool held_up = false;

    pthread_mutex_lock(&c->lock);
    for (unsigned i = 0; call->client == c->session && i < c->outstanding->len; i++)
        if (write_at(c, i)->seq == call->seq)
            held_up = write_at(c, i)->later >= SESSION_WINDOW / 4;
    pthread_mutex_unlock(&c->lock);
    return held_up;
}

int session_wait_seq(struct client *c, struct client_call *call, uint64_t deadline_ns,
                     struct client_cancel *cancel)
{
    int r;

    pthread_mutex_lock(&c->lock);
    while ((r = take_locked(c, call)) == -ERR_BUSY) {
        if (cancel_fired(cancel))
            r = -ERR_CANCELED;
        else if (deadline_over(deadline_ns))
            r = -ERR_TIMEOUT;
        else {
            wait_changed(c);
            continue;
        }
        break;
    }
    pthread_mutex_unlock(&c->lock);
    return r;
}

bool client_settled(struct client *c, uint64_t session, uint64_t seq)
{
    bool settled = true;

    pthread_mutex_lock(&c->lock);
    for (unsigned i = 0; session == c->session && i < c->outstanding->len; i++)
        settled &= write_at(c, i)->seq != seq;
    pthread_mutex_unlock(&c->lock);
    return settled;
}

/* The lock is held. */
static void release_locked(struct client *c, uint64_t seq)
{
    for (unsigned i = 0; i < c->outstanding->len; i++) {
        if (write_at(c, i)->seq != seq)
            continue;
        journal_released(c, write_at(c, i));
        g_array_remove_index(c->outstanding, i);
        tell_changed(c);
        break;
    }
}

void session_release_seq(struct client *c, uint64_t client, uint64_t seq)
{
    pthread_mutex_lock(&c->lock);
    if (client == c->session)
        release_locked(c, seq);
    pthread_mutex_unlock(&c->lock);
}

void session_answered(struct client *c, const struct client_call *call)
{
    /* This comes first, or another request could release a result that was never heard (outcome.h). */
    if (call_status(call) == ERR_NO_SESSION)
        session_lose(c, call->client);
    pthread_mutex_lock(&c->lock);
    if (call->client == c->session) {
        journal_answered(c, call);
        release_locked(c, call->seq);
        if (call->shard < SHARDS_MAX)
            c->kept[call->shard] = MAX(c->kept[call->shard], call->seq);
    }
    pthread_mutex_unlock(&c->lock);
}

void session_abandon(struct client *c, struct client_call *call)
{
    call->txn = NULL;
    pthread_mutex_lock(&c->lock);
    g_queue_push_tail(&c->abandoned, call);
    pthread_cond_signal(&c->keeper_work);
    pthread_mutex_unlock(&c->lock);
}

static void close_session(struct client *c)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_session_reply);
    struct msg_session_close m = {.client = c->session};

    call_is_small(call);
    FRAME(&call->frame, session_close, call->ticket.id, &m);
    (void)!call_run(c, call, deadline_in(1000), NULL); /* else it expires by itself */
}

void session_finish(struct client *c)
{
    struct client_call *call;

    pthread_mutex_lock(&c->lock);
    c->stopping = true;
    pthread_cond_signal(&c->keeper_work);
    pthread_mutex_unlock(&c->lock);
    client_cancel_fire(&c->keeper_cancel);
    if (c->keeper_running)
        (void)pthread_join(c->keeper, NULL);
    while ((call = g_queue_pop_head(&c->abandoned)))
        call_destroy(call);
    if (c->session && !c->session_lost)
        close_session(c);
}
