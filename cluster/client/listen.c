/* SPDX-License-Identifier: Apache-2.0 */
/*
 * listen.c - hears what groups promised to tell, with a thread for each such group.
 *
 * The thread has a LISTEN parked at the group's leader. The answer says what will change. Once the
 * cache here has dropped that, the next LISTEN says so; until then the change waits. Each answer is
 * also a lease on all promises, counted from when its LISTEN was sent. If nothing changes, the
 * leader answers every 300 ms. A new leader gives no lease before all that its predecessor promised
 * is forgotten.
 *
 * If this mount asks for no promise for IDLE_MS, it gives the lease up, so that no change waits for
 * it if it dies. It is still told what changes. The next request for a promise wakes the thread,
 * which gets a lease again. Before its first answer, and after a refusal, nothing is kept, so reads
 * ask for no promises.
 */
#include "cluster/base/level.h"
#include "cluster/base/thread.h"
#include "cluster/client/impl.h"
#include "cluster/client/lease.h"

#define IDLE_MS    5000
#define LISTEN_MS  5000  /* for one LISTEN, with all its attempts; then the session is looked at */
#define TOLD_MS    30000 /* the same without a lease: a node that lost its power says nothing */
#define EAGER_MS   20    /* between attempts: all writers wait until a new leader was found */
#define REFUSED_MS 10000 /* the longest pause after a refusal */
#define LEAVE_MS   100

struct ear {
    struct client *client;
    struct client_group *group;
    pthread_t thread;
    struct client_cancel cancel;
    bool over;           /* atomic */
    bool rests;          /* atomic: the next request for a promise wakes it */
    uint64_t promised;   /* atomic: the session that is given promises; 0: none */
    uint64_t session;    /* the others are the thread's: that it listens under */
    uint64_t term, done; /* of the leader that it heard last, and the last recall; term 0: none */
    bool in_vain;        /* the last LISTEN found no leader */

    pthread_mutex_t lock;
    uint64_t lease_term, lease_until_ns; /* lock; as the listener was told */
};

/* --- one LISTEN ------------------------------------------------------------------------------- */

static void set_lease(struct ear *e, uint64_t term, uint64_t until_ns)
{
    pthread_mutex_lock(&e->lock);
    e->lease_term = term;
    e->lease_until_ns = until_ns;
    pthread_mutex_unlock(&e->lock);
}

static void forget(struct ear *e)
{
    const struct client_listener *l = e->client->options.listener;

    set_lease(e, 0, 0);
    __atomic_store_n(&e->promised, 0, __ATOMIC_RELAXED);
    if (e->term)
        l->forget(l->ctx, e->group->gid);
    e->term = e->done = 0;
}

/* Tells the listener first what changes, then the lease. Changes may be news from before the last
 * lease. */
static int take_news(struct ear *e, struct client_call *call, enum listen_want want,
                     uint64_t sent_ns)
{
    const struct client_listener *l = e->client->options.listener;
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_recalls m;

    if (call_status(call) != 0)
        return -(int)call_status(call);
    if (call->reply_type != MSG_recalls || dec_recalls(buf_bytes(call->reply), &a, &m) < 0 ||
        m.gid != e->group->gid || m.term == 0)
        return -ERR_INVALID;
    if (m.all || m.term != e->term)
        forget(e);
    for (uint32_t i = 0; i < m.n_keys; i++)
        l->recall(l->ctx, m.keys[i].key);
    e->term = m.term;
    e->done = m.last;
    if (want == LISTEN_LEASE) {
        set_lease(e, m.term, sent_ns + LISTEN_LEASE_NS);
        l->lease(l->ctx, (struct promise){m.gid, m.term}, sent_ns + LISTEN_LEASE_NS);
    }
    __atomic_store_n(&e->promised, e->session, __ATOMIC_RELAXED);
    return 0;
}

static struct client_call *listen_call(struct ear *e, enum listen_want want)
{
    struct client_call *call = call_create(e->client, MSG_recalls);
    const struct msg_listen m = {.client = e->session,
                                 .gid = e->group->gid,
                                 .term = e->term,
                                 .done = e->done,
                                 .want = (uint8_t)want};

    call->only = e->group;
    call->of_leader = true;
    call_aim(e->client, call);
    FRAME(&call->frame, listen, call->ticket.id, &m);
    return call;
}

static int listen_once(struct ear *e, enum listen_want want)
{
    struct client_call *call CLEANUP(call_destroy) = listen_call(e, want);
    uint64_t sent_ns = clock_boot_ns(); /* for the first time: another attempt is no later one */
    unsigned ms = LISTEN_MS;

    if (!e->in_vain)
        call->backoff_max_ms = EAGER_MS;
    if (want == LISTEN_IDLE) /* silence says nothing then */
        call->attempt_ms = call->patience_ms = 2 * (ms = TOLD_MS);
    int r = call_run(e->client, call, deadline_in(ms), &e->cancel);
    e->in_vain = r == -ERR_TIMEOUT && want == LISTEN_LEASE;
    return r < 0 ? r : take_news(e, call, want, sent_ns);
}

/* Says goodbye, so that no later leader waits for this mount. */
static void leave(struct ear *e)
{
    if (!e->term || client_session(e->client) != e->session)
        return;
    struct client_call *call CLEANUP(call_destroy) = listen_call(e, LISTEN_LEAVE);
    (void)!call_run(e->client, call, deadline_in(LEAVE_MS), NULL); /* else they wait for a lease */
}

/* --- the thread ------------------------------------------------------------------------------- */

/* Opens a session if there is none, so that a mount that only reads has one, too. */
static int need_session(struct ear *e)
{
    int r = session_need(e->client, deadline_in(UNASKED_MS), &e->cancel);
    uint64_t session = r < 0 ? 0 : client_session(e->client);

    if (session == 0)
        return r < 0 ? r : -ERR_NO_SESSION;
    if (session != e->session)
        forget(e);
    e->session = session;
    return 0;
}

/* True: nobody has asked for a while, and the next request fires the cancel. */
static bool is_idle(struct ear *e)
{
    __atomic_store_n(&e->rests, true, __ATOMIC_SEQ_CST);
    uint64_t asked_ns = __atomic_load_n(&e->group->asked_ns, __ATOMIC_SEQ_CST);
    if (clock_mono_ns() < asked_ns + IDLE_MS * UINT64_C(1000000))
        __atomic_store_n(&e->rests, false, __ATOMIC_SEQ_CST);
    return __atomic_load_n(&e->rests, __ATOMIC_RELAXED);
}

static int listen_or_rest(struct ear *e)
{
    bool idle = is_idle(e);

    if (idle && !e->term)
        return cancel_sleep(&e->cancel, TOLD_MS, 0);
    if (!idle && client_level(e->client) >= LEVEL_6)
        leader_learn_shards(e->client, &e->cancel);
    int r = need_session(e);
    return r < 0 ? r : listen_once(e, idle ? LISTEN_IDLE : LISTEN_LEASE);
}

static void *ear_main(void *arg)
{
    struct ear *e = arg;
    unsigned pause_ms = BACKOFF_MIN_MS;

    while (!__atomic_load_n(&e->over, __ATOMIC_ACQUIRE)) {
        int r = listen_or_rest(e);
        if (r == 0)
            pause_ms = BACKOFF_MIN_MS;
        if (r < 0 && r != -ERR_CANCELED && r != -ERR_TIMEOUT) {
            forget(e);
            (void)!cancel_sleep(&e->cancel, pause_ms, 0);
            pause_ms = MIN(pause_ms * 2, REFUSED_MS);
        }
        client_cancel_reset(&e->cancel); /* `over` or `asked_ns` was set before it fired */
    }
    leave(e);
    return NULL;
}

/* --- for other threads ------------------------------------------------------------------------ */

/* NULL: out of descriptors or threads; the next request tries again. The lock is held. */
static struct ear *ear_create(struct client *c, struct client_group *g)
{
    struct ear *e = g_new0(struct ear, 1);

    e->client = c;
    e->group = g;
    pthread_mutex_init(&e->lock, NULL);
    if (client_cancel_init(&e->cancel) == 0) {
        if (thread_start_masked(&e->thread, ear_main, e) == 0)
            return e;
        client_cancel_finish(&e->cancel);
    }
    pthread_mutex_destroy(&e->lock);
    g_free(e);
    return NULL;
}

uint64_t listen_session(const struct client_group *g)
{
    const struct ear *e = __atomic_load_n(&g->ear, __ATOMIC_ACQUIRE);

    return e ? __atomic_load_n(&e->promised, __ATOMIC_RELAXED) : 0;
}

uint64_t listen_lease(const struct client_group *g)
{
    struct ear *e = __atomic_load_n(&g->ear, __ATOMIC_ACQUIRE);

    if (!e)
        return 0;
    pthread_mutex_lock(&e->lock);
    uint64_t term = clock_boot_ns() < e->lease_until_ns ? e->lease_term : 0;
    pthread_mutex_unlock(&e->lock);
    return term;
}

void listen_need(struct client *c, struct client_group *g)
{
    if (!c->options.listener || client_level(c) < LEVEL_2)
        return;
    __atomic_store_n(&g->asked_ns, clock_mono_ns(), __ATOMIC_SEQ_CST);
    struct ear *e = __atomic_load_n(&g->ear, __ATOMIC_ACQUIRE);
    if (!e) {
        pthread_mutex_lock(&c->lock);
        if (!g->ear)
            __atomic_store_n(&g->ear, ear_create(c, g), __ATOMIC_RELEASE);
        pthread_mutex_unlock(&c->lock);
    } else if (__atomic_load_n(&e->rests, __ATOMIC_SEQ_CST) &&
               __atomic_exchange_n(&e->rests, false, __ATOMIC_SEQ_CST)) {
        client_cancel_fire(&e->cancel);
    }
}

void client_keep_lease(struct client *c, uint16_t shard)
{
    listen_need(c, &c->groups[client_group(c, shard)]);
}

bool client_has_lease(struct client *c, uint16_t shard)
{
    return listen_lease(&c->groups[client_group(c, shard)]) != 0;
}

void listen_finish(struct client *c)
{
    for (unsigned i = 0; i < c->n_groups; i++) {
        struct ear *e = c->groups[i].ear;
        if (!e)
            continue;
        __atomic_store_n(&e->over, true, __ATOMIC_RELEASE);
        client_cancel_fire(&e->cancel);
    }
    for (unsigned i = 0; i < c->n_groups; i++) {
        struct ear *e = TAKE(c->groups[i].ear);
        if (!e)
            continue;
        (void)pthread_join(e->thread, NULL);
        client_cancel_finish(&e->cancel);
        pthread_mutex_destroy(&e->lock);
        g_free(e);
    }
}
