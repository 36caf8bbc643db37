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
 * A recall that needs a request of this mount is listed as late in each LISTEN, so the thread goes on. When it is
 * finished, the parked LISTEN is abandoned for one that no longer lists it.
 *
 * If this mount asks for no promise for IDLE_MS, it gives the lease up, so that no change waits for
 * it if it dies. It is still told what changes. The next request for a promise wakes the thread,
 * which gets a lease again. Before its first answer, and after a refusal, nothing is kept, so reads
 * ask for no promises.
 */
#include "cluster/base/thread.h"
#include "cluster/client/impl.h"
#include "cluster/client/lease.h"

#define IDLE_MS    5000
#define LISTEN_MS  5000  /* for one LISTEN, with all its attempts; then the session is looked at */
#define TOLD_MS    30000 /* the same without a lease: a node that lost its power says nothing */
#define EAGER_MS   20    /* between attempts: all writers wait until a new leader was found */
#define REFUSED_MS 10000 /* the longest pause after a refusal */
#define LEAVE_MS   100
#define LATE_MS    (CALLBACK_LEASE_MS * 3 / 2) /* by then no leader waits for a recall any more */

#define CONTACT_MAX_NS (3 * LISTEN_LEASE_NS)

struct delay {
    uint64_t serial; /* of its struct late_recall */
    uint64_t number; /* of the recall */
    uint64_t until_ns;
};

struct listen_thread {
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
    pthread_cond_t changed;              /* there is contact, or a delay has ended */
    uint64_t lease_term, lease_until_ns; /* lock; as the listener was told */
    uint64_t contact_until_ns;           /* lock; by clock_boot_ns */
    GArray *delays;                      /* lock; struct delay, the oldest first */
    uint64_t serials;                    /* lock */
};

/* The recall that this thread's listener is being told. */
static _Thread_local struct {
    struct listen_thread *by; /* NULL: none */
    uint64_t number;
} telling;

/* --- late recalls ----------------------------------------------------------------------------- */

static const struct delay *delay_at(const struct listen_thread *lt, guint i)
{
    return &g_array_index(lt->delays, struct delay, i);
}

struct late_recall client_delay_recall(struct client *c)
{
    struct listen_thread *lt = telling.by;

    if (!lt || lt->client != c)
        return (struct late_recall){0};
    pthread_mutex_lock(&lt->lock);
    const struct delay d = {++lt->serials, telling.number, clock_deadline(LATE_MS)};
    g_array_append_val(lt->delays, d);
    pthread_mutex_unlock(&lt->lock);
    return (struct late_recall){(unsigned)(lt->group - c->groups), d.serial};
}

/* With the lock held. True: that was the last delay of its recall. */
static bool end_delay(struct listen_thread *lt, guint i)
{
    const uint64_t number = delay_at(lt, i)->number;

    g_array_remove_index(lt->delays, i);
    return (i == 0 || delay_at(lt, i - 1)->number != number) &&
           (i == lt->delays->len || delay_at(lt, i)->number != number);
}

void client_finish_recall(struct client *c, struct late_recall recall)
{
    if (!recall.serial)
        return;
    struct listen_thread *lt =
        __atomic_load_n(&c->groups[recall.group].listen_thread, __ATOMIC_ACQUIRE);
    guint i = 0;

    pthread_mutex_lock(&lt->lock);
    while (i < lt->delays->len && delay_at(lt, i)->serial != recall.serial)
        i++;
    if (i < lt->delays->len && end_delay(lt, i)) {
        pthread_cond_broadcast(&lt->changed);
        client_cancel_fire(&lt->cancel);
    }
    pthread_mutex_unlock(&lt->lock);
}

/* With the lock held. False: they do not fit. */
static bool try_list_late(struct listen_thread *lt, struct msg_listen *m)
{
    const uint64_t now_ns = clock_mono_ns();

    while (lt->delays->len > 0 && delay_at(lt, 0)->until_ns <= now_ns)
        (void)end_delay(lt, 0);
    m->n_late = 0;
    for (guint i = 0; i < lt->delays->len; i++) {
        if (i > 0 && delay_at(lt, i)->number == delay_at(lt, i - 1)->number)
            continue;
        if (m->n_late == CALLBACK_LATE)
            return false;
        m->late[m->n_late++].number = delay_at(lt, i)->number;
    }
    return true;
}

/* A recall that is not listed counts as carried out, so a LISTEN waits until all fit. */
static void list_late(struct listen_thread *lt, struct msg_listen *m)
{
    pthread_mutex_lock(&lt->lock);
    while (!try_list_late(lt, m))
        (void)cond_wait_until(&lt->changed, &lt->lock, delay_at(lt, 0)->until_ns);
    pthread_mutex_unlock(&lt->lock);
}

/* --- one LISTEN ------------------------------------------------------------------------------- */

static void set_lease(struct listen_thread *lt, uint64_t term, uint64_t until_ns)
{
    pthread_mutex_lock(&lt->lock);
    lt->lease_term = term;
    lt->lease_until_ns = until_ns;
    pthread_mutex_unlock(&lt->lock);
}

static void set_contact(struct listen_thread *lt, uint64_t until_ns)
{
    pthread_mutex_lock(&lt->lock);
    lt->contact_until_ns = until_ns;
    pthread_cond_broadcast(&lt->changed);
    pthread_mutex_unlock(&lt->lock);
}

/* After an answer with a lease. The next one should take about as long. */
static void renew_contact(struct listen_thread *lt, uint64_t sent_ns)
{
    const uint64_t now_ns = clock_boot_ns();

    set_contact(lt, now_ns + CLAMP(2 * (now_ns - sent_ns), LISTEN_LEASE_NS, CONTACT_MAX_NS));
}

static void forget(struct listen_thread *lt)
{
    const struct client_listener *l = lt->client->options.listener;

    set_lease(lt, 0, 0);
    set_contact(lt, 0);
    __atomic_store_n(&lt->promised, 0, __ATOMIC_RELAXED);
    if (lt->term)
        l->forget(l->ctx, lt->group->gid);
    lt->term = lt->done = 0;
    pthread_mutex_lock(&lt->lock);
    g_array_set_size(lt->delays, 0); /* their numbers may come again */
    pthread_mutex_unlock(&lt->lock);
}

/* Tells the listener first what changes, then the lease. Changes may be news from before the last
 * lease. */
static int take_news(struct listen_thread *lt, struct client_call *call, enum listen_want want,
                     uint64_t sent_ns)
{
    const struct client_listener *l = lt->client->options.listener;
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_recalls m;

    if (call_status(call) != 0)
        return -(int)call_status(call);
    if (call->reply_type != MSG_recalls || dec_recalls(buf_bytes(call->reply), &a, &m) < 0 ||
        m.gid != lt->group->gid || m.term == 0)
        return -ERR_INVALID;
    if (m.all || m.term != lt->term)
        forget(lt);
    telling.by = lt;
    for (uint32_t i = 0; i < m.n_keys; i++) {
        telling.number = m.last - m.n_keys + i + 1;
        l->recall(l->ctx, m.keys[i].key);
    }
    telling.by = NULL;
    lt->term = m.term;
    lt->done = m.last;
    if (want == LISTEN_LEASE) {
        set_lease(lt, m.term, sent_ns + LISTEN_LEASE_NS);
        l->lease(l->ctx, (struct promise){m.gid, m.term}, sent_ns + LISTEN_LEASE_NS);
    }
    __atomic_store_n(&lt->promised, lt->session, __ATOMIC_RELAXED);
    if (want == LISTEN_LEASE)
        renew_contact(lt, sent_ns);
    return 0;
}

static struct client_call *listen_call(struct listen_thread *lt, enum listen_want want)
{
    struct client_call *call = call_create(lt->client, MSG_recalls);
    struct recall_number late[CALLBACK_LATE];
    struct msg_listen m = {.client = lt->session,
                           .gid = lt->group->gid,
                           .term = lt->term,
                           .done = lt->done,
                           .late = late,
                           .want = (uint8_t)want};

    if (want != LISTEN_LEAVE)
        list_late(lt, &m);
    call->only = lt->group;
    call->of_leader = true;
    call_aim(lt->client, call);
    FRAME(&call->frame, listen, call->ticket.id, &m);
    return call;
}

static int listen_once(struct listen_thread *lt, enum listen_want want)
{
    struct client_call *call CLEANUP(call_destroy) = listen_call(lt, want);
    uint64_t sent_ns = clock_boot_ns(); /* for the first time: another attempt is no later one */
    unsigned ms = LISTEN_MS;

    if (!lt->in_vain)
        call->backoff_max_ms = EAGER_MS;
    if (want == LISTEN_IDLE) /* silence says nothing then */
        call->attempt_ms = call->patience_ms = 2 * (ms = TOLD_MS);
    int r = call_run(lt->client, call, deadline_in(ms), &lt->cancel);
    lt->in_vain = r == -ERR_TIMEOUT && want == LISTEN_LEASE;
    return r < 0 ? r : take_news(lt, call, want, sent_ns);
}

/* Says goodbye, so that no later leader waits for this mount. */
static void leave(struct listen_thread *lt)
{
    if (!lt->term || client_session(lt->client) != lt->session)
        return;
    struct client_call *call CLEANUP(call_destroy) = listen_call(lt, LISTEN_LEAVE);
    (void)!call_run(lt->client, call, deadline_in(LEAVE_MS), NULL); /* else they wait for a lease */
}

/* --- the thread ------------------------------------------------------------------------------- */

/* Opens a session if there is none, so that a mount that only reads has one, too. */
static int need_session(struct listen_thread *lt)
{
    int r = session_need(lt->client, deadline_in(UNASKED_MS), &lt->cancel);
    uint64_t session = r < 0 ? 0 : client_session(lt->client);

    if (session == 0)
        return r < 0 ? r : -ERR_NO_SESSION;
    if (session != lt->session)
        forget(lt);
    lt->session = session;
    return 0;
}

/* True: nobody has asked for a while, and the next request fires the cancel. */
static bool is_idle(struct listen_thread *lt)
{
    __atomic_store_n(&lt->rests, true, __ATOMIC_SEQ_CST);
    uint64_t asked_ns = __atomic_load_n(&lt->group->asked_ns, __ATOMIC_SEQ_CST);
    if (clock_mono_ns() < asked_ns + IDLE_MS * UINT64_C(1000000))
        __atomic_store_n(&lt->rests, false, __ATOMIC_SEQ_CST);
    return __atomic_load_n(&lt->rests, __ATOMIC_RELAXED);
}

static int listen_or_rest(struct listen_thread *lt)
{
    bool idle = is_idle(lt);

    if (idle)
        set_contact(lt, 0);
    if (idle && !lt->term)
        return cancel_sleep(&lt->cancel, TOLD_MS, 0);
    if (!idle)
        leader_learn_shards(lt->client, &lt->cancel);
    int r = need_session(lt);
    return r < 0 ? r : listen_once(lt, idle ? LISTEN_IDLE : LISTEN_LEASE);
}

static void *listen_thread_main(void *arg)
{
    struct listen_thread *lt = arg;
    unsigned pause_ms = BACKOFF_MIN_MS;

    while (!__atomic_load_n(&lt->over, __ATOMIC_ACQUIRE)) {
        int r = listen_or_rest(lt);
        if (r == 0)
            pause_ms = BACKOFF_MIN_MS;
        if (r < 0 && r != -ERR_CANCELED && r != -ERR_TIMEOUT) {
            forget(lt);
            (void)!cancel_sleep(&lt->cancel, pause_ms, 0);
            pause_ms = MIN(pause_ms * 2, REFUSED_MS);
        }
        client_cancel_reset(&lt->cancel); /* what it was fired for was recorded before */
    }
    leave(lt);
    return NULL;
}

/* --- for other threads ------------------------------------------------------------------------ */

static void listen_thread_free(struct listen_thread *lt)
{
    g_array_free(lt->delays, TRUE);
    pthread_cond_destroy(&lt->changed);
    pthread_mutex_destroy(&lt->lock);
    g_free(lt);
}

/* NULL: out of descriptors or threads; the next request tries again. The lock is held. */
static struct listen_thread *listen_thread_create(struct client *c, struct client_group *g)
{
    struct listen_thread *lt = g_new0(struct listen_thread, 1);

    lt->client = c;
    lt->group = g;
    lt->delays = g_array_new(FALSE, FALSE, sizeof(struct delay));
    pthread_mutex_init(&lt->lock, NULL);
    pthread_cond_init(&lt->changed, NULL);
    if (client_cancel_init(&lt->cancel) == 0) {
        if (thread_start_masked(&lt->thread, listen_thread_main, lt) == 0)
            return lt;
        client_cancel_finish(&lt->cancel);
    }
    listen_thread_free(lt);
    return NULL;
}

uint64_t listen_session(const struct client_group *g)
{
    const struct listen_thread *lt = __atomic_load_n(&g->listen_thread, __ATOMIC_ACQUIRE);

    return lt ? __atomic_load_n(&lt->promised, __ATOMIC_RELAXED) : 0;
}

uint64_t listen_lease(const struct client_group *g)
{
    struct listen_thread *lt = __atomic_load_n(&g->listen_thread, __ATOMIC_ACQUIRE);

    if (!lt)
        return 0;
    pthread_mutex_lock(&lt->lock);
    uint64_t term = clock_boot_ns() < lt->lease_until_ns ? lt->lease_term : 0;
    pthread_mutex_unlock(&lt->lock);
    return term;
}

void listen_need(struct client *c, struct client_group *g)
{
    if (!c->options.listener)
        return;
    __atomic_store_n(&g->asked_ns, clock_mono_ns(), __ATOMIC_SEQ_CST);
    struct listen_thread *lt = __atomic_load_n(&g->listen_thread, __ATOMIC_ACQUIRE);
    if (!lt) {
        pthread_mutex_lock(&c->lock);
        if (!g->listen_thread)
            __atomic_store_n(&g->listen_thread, listen_thread_create(c, g), __ATOMIC_RELEASE);
        pthread_mutex_unlock(&c->lock);
    } else if (__atomic_load_n(&lt->rests, __ATOMIC_SEQ_CST) &&
               __atomic_exchange_n(&lt->rests, false, __ATOMIC_SEQ_CST)) {
        client_cancel_fire(&lt->cancel);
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

bool client_await_contact(struct client *c, uint16_t shard, uint64_t until_ns)
{
    struct client_group *g = &c->groups[client_group(c, shard)];

    listen_need(c, g);
    struct listen_thread *lt = __atomic_load_n(&g->listen_thread, __ATOMIC_ACQUIRE);
    if (!lt)
        return false;
    pthread_mutex_lock(&lt->lock);
    bool has_contact, may_wait = until_ns != 0;
    while (!(has_contact = clock_boot_ns() < lt->contact_until_ns) && may_wait)
        may_wait = cond_wait_until(&lt->changed, &lt->lock, until_ns);
    pthread_mutex_unlock(&lt->lock);
    return has_contact;
}

void listen_finish(struct client *c)
{
    for (unsigned i = 0; i < c->n_groups; i++) {
        struct listen_thread *lt = c->groups[i].listen_thread;
        if (!lt)
            continue;
        __atomic_store_n(&lt->over, true, __ATOMIC_RELEASE);
        client_cancel_fire(&lt->cancel);
    }
    for (unsigned i = 0; i < c->n_groups; i++) {
        struct listen_thread *lt = TAKE(c->groups[i].listen_thread);
        if (!lt)
            continue;
        (void)pthread_join(lt->thread, NULL);
        client_cancel_finish(&lt->cancel);
        listen_thread_free(lt);
    }
}
