/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pool.c - which connection a call goes on.
 *
 * While fewer than so many (`at_once`) of the call's kind are in use, it gets one of its own: of
 * the idle ones the last used, because its memory and its peer's are warm, or a new one. Else it
 * joins the one that has the most calls and admits it: the more share one, the more a write and a
 * read carry, and the less each costs. The kinds do not mix: a small call does not come behind
 * megabytes (LARGE), and its answer is not read by a thread that waits for hours (WAIT). Threads
 * that find no connection but others who are opening one wait for them.
 *
 * Each thread has its own connection for LARGE calls, so that they are encrypted in parallel. Those
 * that one thread starts together share it: each further one would cost a handshake and TCP's slow
 * start, which is many round trips. For the same reason all threads share one for the reads of a
 * STREAM: the kernel spreads its read-ahead over many.
 *
 * What a connection admits is bounded by what the node does to one that asks for too much: at most
 * MUX_CALLS_MAX calls and ANSWERS_MAX bytes of answers at once, also of those that were given up,
 * because their answers may still come.
 *
 * A node's generation steps when one of its connections breaks. All that were opened before are
 * then as good as broken, too: idle ones are closed at once, those in use take no more calls.
 */
#include <sys/socket.h>
#include "cluster/base/net/tcp_stall.h"
#include "cluster/client/pool_conn.h"

/* So many connections of a kind are opened before calls share them. */
static const unsigned at_once[CALL_KINDS] = {
    [CALL_SMALL] = WIRES_MAX, [CALL_WAIT] = 1, [CALL_LARGE] = G_MAXUINT, [CALL_STREAM] = 1};

int pool_find(struct client *c, uint32_t id)
{
    for (unsigned i = 0; id && i < client_known(c); i++)
        if (c->nodes[i].id == id)
            return (int)i;
    return -1;
}

/* --- taking; the lock is held ----------------------------------------------------------------- */

static bool admits(const struct conn *x, const struct client_call *call)
{
    return x->n_calls + x->n_lost < MUX_CALLS_MAX &&
           x->answer_bytes + x->lost_bytes + call->answer_max <= ANSWERS_MAX;
}

static struct conn *fullest(struct client_node *n, const struct client_call *call)
{
    bool anywhere = closest_asks(call->owner, call);
    struct conn *best = NULL;

    for (GList *l = n->busy[call->kind].head; l; l = l->next) {
        struct conn *x = l->data;
        if (x->kind == CALL_LARGE && !pthread_equal(x->first, pthread_self()))
            continue;
        if (x->anywhere == anywhere && admits(x, call) && (!best || x->n_calls > best->n_calls))
            best = x;
    }
    return best;
}

static void join(struct client_call *call, struct conn *x)
{
    x->n_calls++;
    x->answer_bytes += call->answer_max;
    call->conn = x;
    call->generation = x->generation;
}

static void list(struct client_node *n, struct conn *x, enum call_kind kind)
{
    x->kind = kind;
    x->listed = true;
    x->first = pthread_self();
    g_queue_push_tail_link(&n->busy[kind], &x->link);
}

static void unlist(struct client_node *n, struct conn *x)
{
    if (x->listed)
        g_queue_unlink(&n->busy[x->kind], &x->link);
    x->listed = false;
}

/* One that last carried the same kind is preferred: only large calls open TCP's window. */
static struct conn *take_idle(struct client_node *n, const struct client_call *call)
{
    bool anywhere = closest_asks(call->owner, call);
    struct conn *best = NULL;

    for (GList *l = n->idle.head; l && !(best && best->kind == call->kind); l = l->next) {
        struct conn *x = l->data;
        if (x->anywhere == anywhere && (!best || x->kind == call->kind))
            best = x;
    }
    if (best)
        g_queue_unlink(&n->idle, &best->link);
    return best;
}

/* A connection that is there. NULL: none, or none that may be used. */
static struct conn *choose(struct client_node *n, const struct client_call *call)
{
    struct conn *x = NULL;

    if (call->kind == CALL_LARGE ||
        n->busy[call->kind].length + n->n_opening[call->kind] >= at_once[call->kind])
        x = fullest(n, call);
    if (x)
        return x;
    x = take_idle(n, call);
    if (x)
        list(n, x, call->kind);
    return x;
}

/* --- opening ---------------------------------------------------------------------------------- */

/* Until somebody's attempt to open one of this kind has ended; its failure is ours, too. The lock
 * is held, but not meanwhile. */
static int await_opening(struct client *c, struct client_call *call, uint64_t deadline_ns,
                         struct client_cancel *cancel)
{
    struct client_node *n = &c->nodes[call->node];
    uint32_t *word = cancel ? &cancel->events : &call->ticket.events;
    int r = 0;

    call->opened = 0;
    call->opening = word;
    g_queue_push_tail(&n->waiting, call);
    while (call->opening && r == 0) {
        uint32_t seen = __atomic_load_n(word, __ATOMIC_ACQUIRE);
        pthread_mutex_unlock(&c->lock);
        r = nap(word, seen, deadline_ns, cancel);
        pthread_mutex_lock(&c->lock);
    }
    if (!call->opening)
        return call->opened;
    call->opening = NULL;
    g_queue_remove(&n->waiting, call);
    return r;
}

/* The lock is held: this is rare. */
static void tell_waiting(struct client_node *n, enum call_kind kind, int opened)
{
    for (GList *l = n->waiting.head, *next; l; l = next) {
        struct client_call *call = l->data;
        next = l->next;
        if (call->kind != kind)
            continue;
        call->opened = opened;
        nap_step(call->opening);
        nap_wake(TAKE(call->opening));
        g_queue_delete_link(&n->waiting, l);
    }
}

/* It does not answer there: next time, try the other address that is known. */
static void try_elsewhere(struct client_node *n, const char *address)
{
    if (!n->told || address != n->address)
        return;
    const char *next = n->told;
    n->told = address;
    __atomic_store_n(&n->address, next, __ATOMIC_RELEASE);
}

static int open_one(struct client *c, struct client_call *call, uint64_t deadline_ns,
                    struct client_cancel *cancel, struct errmsg *msg)
{
    struct client_node *n = &c->nodes[call->node];
    bool anywhere = closest_asks(c, call);
    struct wire_dial dial = reroute_dial(c, n, reroute_via(&n->path));
    struct conn *x = NULL;

    if (c->tls) /* if the new ones are wrong, those before may still do */
        (void)tls_ctx_refresh(c->tls, msg);
    dial.purpose = anywhere ? HELLO_READ_ANYWHERE : c->options.monitors ? HELLO_MONITOR : HELLO_MAIN;
    uint64_t until_ns = deadline_in(dial.via ? DETOUR_DIAL_MS : CONNECT_MS);
    int r = pool_conn_open(c, call, &dial, deadline_first(deadline_ns, until_ns), cancel, &x, msg);
    if (r < 0 && dial.via)
        (void)errmsg_prefix(msg, r, "through n%u", dial.via);
    else if (dial.broken)
        reroute_suspect(c, n, true);
    bool own = r == -ERR_CANCELED || (r == -ERR_TIMEOUT && deadline_over(deadline_ns));

    pthread_mutex_lock(&c->lock);
    n->n_opening[call->kind]--;
    if (!own)
        admission_note(c, call->node, r);
    if (r < 0 && !own && !dial.via)
        try_elsewhere(n, dial.address);
    if (x) {
        if (x->generation == n->generation)
            list(n, x, call->kind);
        join(call, x);
    }
    tell_waiting(n, call->kind, own ? 0 : r);
    pthread_mutex_unlock(&c->lock);
    return r;
}

int pool_take(struct client *c, struct client_call *call, uint64_t deadline_ns,
              struct client_cancel *cancel, struct errmsg *msg)
{
    struct client_node *n = &c->nodes[call->node];
    struct conn *x;
    int r = 0;

    ASSERT(!call->conn);
    pthread_mutex_lock(&c->lock);
    do {
        call->generation = n->generation;
        x = choose(n, call);
        if (x || n->n_opening[call->kind] == 0 ||
            n->busy[call->kind].length + n->n_opening[call->kind] < at_once[call->kind])
            break;
        r = await_opening(c, call, deadline_ns, cancel);
    } while (r == 0);
    call->reused = x != NULL;
    if (x)
        join(call, x);
    else if (r == 0)
        n->n_opening[call->kind]++;
    pthread_mutex_unlock(&c->lock);
    if (x)
        return 0;
    if (r == 0)
        r = open_one(c, call, deadline_ns, cancel, msg);
    else
        errmsg_set(msg, r, "%s", err_text(r));
    return r < 0 ? errmsg_prefix(msg, r, "node n%u at %s", n->id, n->address) : 0;
}

bool pool_ended(const struct client_call *call)
{
    return mux_ended(call->conn->mux);
}

bool pool_is_stalled(const struct client_call *call)
{
    return tcp_is_stalled(call->conn->fd);
}

uint64_t pool_advanced_ns(const struct client_call *call)
{
    struct conn *x = call->conn;
    const uint64_t position = tcp_backlog_position(x->fd);

    if (position > x->position && !tcp_is_retrying(x->fd)) {
        x->position = position;
        x->advanced_ns = clock_mono_ns();
    }
    return x->advanced_ns;
}

void pool_check_silence(struct client *c, const struct client_call *call)
{
    struct conn *x = call->conn;

    /* A node's kernel sends no reset when it gives up on a connection. Only a probe finds that out. */
    if (!__atomic_exchange_n(&x->watched, true, __ATOMIC_RELAXED))
        tcp_watch(x->fd, true);
    /* A call that is sent once can neither take a detour, nor go to another node. */
    if (!call->once && tcp_is_stalled(x->fd))
        reroute_suspect(c, &c->nodes[call->node], true);
}

/* --- leaving ---------------------------------------------------------------------------------- */

/* Its last call has left; `silent`: without an answer. Returns a connection to be closed, or NULL. The
 * lock is held. */
static struct conn *put_away(struct client_node *n, struct conn *x, bool silent)
{
    unlist(n, x);
    if (x->watched)
        tcp_watch(x->fd, false);
    x->watched = false;
    /* Only the end of its connection tells the node that a wait was given up. */
    if (x->generation != n->generation || !mux_is_sound(x->mux) ||
        (x->kind == CALL_WAIT && x->n_lost))
        return x;
    if (silent || !pool_conn_has_room(x)) {
        x->silent_ns = clock_mono_ns();
        return pool_conn_park(n, x);
    }
    if (n->idle.length >= IDLE_WIRES_MAX || !mux_rest(x->mux))
        return x;
    g_queue_push_head_link(&n->idle, &x->link);
    return NULL;
}

/* lost: its answer may still come. */
static void leave(struct client *c, struct client_call *call, bool lost, bool closing)
{
    struct client_node *n = &c->nodes[call->node];
    struct conn *x = TAKE(call->conn), *dead = NULL;

    pthread_mutex_lock(&c->lock);
    if (closing)
        unlist(n, x);
    x->n_calls--;
    x->answer_bytes -= call->answer_max;
    if (lost) {
        x->n_lost++;
        x->lost_bytes += call->answer_max;
    }
    pool_conn_count_late(x);
    if (x->n_calls == 0)
        dead = put_away(n, x, lost);
    pthread_mutex_unlock(&c->lock);
    pool_conn_close(c, n, dead);
}

void pool_give(struct client *c, struct client_call *call)
{
    leave(c, call, false, false);
}

void pool_quit(struct client *c, struct client_call *call, bool silent)
{
    if (call->conn)
        leave(c, call, mux_leave(&call->ticket), silent);
}

/* Returns the idle and parked connections, to be closed. The lock is held. */
static GQueue next_generation(struct client_node *n)
{
    GQueue idle = n->idle;

    n->generation++;
    g_queue_init(&n->idle);
    while (n->parked.head)
        g_queue_push_tail_link(&idle, g_queue_pop_head_link(&n->parked));
    for (unsigned kind = 0; kind < CALL_KINDS; kind++)
        while (n->busy[kind].head)
            unlist(n, n->busy[kind].head->data);
    return idle;
}

void pool_reroute(struct client *c, struct client_node *n, uint32_t via, bool broken)
{
    GList *l;

    pthread_mutex_lock(&c->lock);
    __atomic_store_n(&n->path.via, via, __ATOMIC_RELEASE);
    __atomic_store_n(&n->seen, 0, __ATOMIC_RELAXED);
    GQueue dead = next_generation(n);
    /* Unlike mux_break, this also wakes a thread that waits for room to write. */
    for (l = n->all.head; broken && l; l = l->next)
        (void)shutdown(((struct conn *)l->data)->fd, SHUT_RDWR);
    pthread_mutex_unlock(&c->lock);
    pool_conn_close_all(c, n, &dead);
}

void pool_failed(struct client *c, struct client_call *call)
{
    struct client_node *n = &c->nodes[call->node];
    GQueue dead = G_QUEUE_INIT;

    if (call->conn)
        mux_break(call->conn->mux, -ERR_CLOSED);
    pthread_mutex_lock(&c->lock);
    if (call->generation == n->generation) {
        __atomic_store_n(&n->seen, 0, __ATOMIC_RELAXED); /* another process may come */
        dead = next_generation(n);
    }
    pthread_mutex_unlock(&c->lock);
    pool_quit(c, call, true);
    pool_conn_close_all(c, n, &dead);
}

void pool_finish(struct client *c)
{
    for (unsigned i = 0; i < client_known(c); i++) {
        GQueue dead = next_generation(&c->nodes[i]);
        pool_conn_close_all(c, &c->nodes[i], &dead);
    }
}

int pool_send(struct client_call *call, uint64_t deadline_ns, struct client_cancel *cancel)
{
    struct enc e CLEANUP(enc_finish) = {0};
    const struct msg_clock_seen seen = {cluster_time_to_tell(call)};
    struct bytes frame = bytes_of(call->frame.p + call->ahead, call->frame.n - call->ahead);

    if (seen.time)
        FRAME(&e, clock_seen, 0, &seen);
    if (seen.time && call->ahead) {
        ASSERT(e.n == call->ahead);
        memcpy(call->frame.p, e.p, e.n);
        frame = enc_view(&call->frame);
    } else if (seen.time) {
        enc_raw(&e, frame.p, frame.n);
        frame = enc_view(&e);
    }
    return mux_send(call->conn->mux, &call->ticket, frame, deadline_ns, cancel);
}
