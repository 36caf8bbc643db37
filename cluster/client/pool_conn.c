/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pool_conn.c - the life of one connection of the pool: dialing, parking, resuming and closing.
 *
 * A handshake costs a node more than many requests, so silence closes no connection. One whose last
 * call gave up is parked, and so is an unfinished dial. A call that would open a connection resumes a
 * parked one instead: it continues the handshake, or waits for the reply to a ping. It waits no longer
 * than for a dial, and a silent node gets nothing but that one ping.
 */
#include "cluster/client/pool_conn.h"
#include "cluster/base/net/tcp_stall.h"

void pool_conn_close(struct client *c, struct client_node *n, struct conn *x)
{
    if (!x)
        return;
    pthread_mutex_lock(&c->lock);
    g_queue_unlink(&n->all, &x->all_link);
    pthread_mutex_unlock(&c->lock);
    (void)mux_leave(&x->ping);
    mux_destroy(x->mux);
    wire_close(x->dialing);
    g_free(x);
}

void pool_conn_close_all(struct client *c, struct client_node *n, GQueue *conns)
{
    GList *l;

    while ((l = g_queue_pop_head_link(conns)))
        pool_conn_close(c, n, l->data);
}

void pool_conn_count_late(struct conn *x)
{
    unsigned late = x->n_lost ? mux_take_dropped(x->mux) : 0;

    x->n_lost -= MIN(late, x->n_lost);
    x->lost_bytes = MIN(x->lost_bytes, (size_t)x->n_lost * FRAME_BODY_MAX);
}

bool pool_conn_has_room(const struct conn *x)
{
    return x->n_lost < MUX_CALLS_MAX && x->lost_bytes + FRAME_BODY_MAX <= ANSWERS_MAX;
}

/* --- parking ---------------------------------------------------------------------------------- */

struct conn *pool_conn_park(struct client_node *n, struct conn *x)
{
    if (x->generation != n->generation)
        return x;
    g_queue_push_head_link(&n->parked, &x->link);
    return n->parked.length > IDLE_WIRES_MAX ? g_queue_pop_tail_link(&n->parked)->data : NULL;
}

/* Closes the parked connections that are not worth waiting for. */
static void expire_parked(struct client *c, struct client_node *n)
{
    GQueue dead = G_QUEUE_INIT;

    pthread_mutex_lock(&c->lock);
    for (GList *l = n->parked.head, *next; l; l = next) {
        const struct conn *x = l->data;
        next = l->next;
        if (ms_since(x->silent_ns) > SLOW_DEADLINE_MAX_MS || tcp_is_retrying(x->fd)) {
            g_queue_unlink(&n->parked, l);
            g_queue_push_tail_link(&dead, l);
        }
    }
    pthread_mutex_unlock(&c->lock);
    pool_conn_close_all(c, n, &dead);
}

void pool_expire(struct client *c)
{
    for (unsigned i = 0; i < client_known(c); i++)
        expire_parked(c, &c->nodes[i]);
}

/* Late answers of another kind may be megabytes, behind which a keepalive must not wait. */
static bool suits(const struct conn *x, enum call_kind kind)
{
    return x->kind == kind || x->n_lost == 0;
}

/* One that can stand in for this dial, or NULL. */
static struct conn *unpark(struct client *c, struct client_node *n, const struct wire_dial *dial,
                           enum call_kind kind)
{
    struct conn *found = NULL;

    expire_parked(c, n);
    pthread_mutex_lock(&c->lock);
    for (GList *l = n->parked.head; l && !found; l = l->next) {
        struct conn *x = l->data;
        if (x->address == dial->address && suits(x, kind) &&
            x->anywhere == (dial->purpose == HELLO_READ_ANYWHERE))
            found = x;
    }
    if (found)
        g_queue_unlink(&n->parked, &found->link);
    pthread_mutex_unlock(&c->lock);
    return found;
}

/* Every node answers a LOCATE at once, to any client. Only one is under way at a time. */
static int ping(struct client *c, struct conn *x, uint64_t deadline_ns,
                struct client_cancel *cancel)
{
    struct enc e CLEANUP(enc_finish) = {0};
    int r = 0;

    if (!x->ping.mux) {
        x->ping.id = __atomic_add_fetch(&c->next_request, 1, __ATOMIC_RELAXED);
        FRAME(&e, locate, x->ping.id, &(struct msg_locate){.shard = LOCATE_GROUP_0});
        r = mux_send(x->mux, &x->ping, enc_view(&e), deadline_ns, cancel);
    }
    if (r == 0)
        r = mux_recv(&x->ping, deadline_ns, cancel);
    buf_unref(TAKE(x->ping.reply));
    pool_conn_count_late(x);
    return r == 0 && !pool_conn_has_room(x) ? -ERR_CLOSED : r;
}

/* Waits until the node's process answers on a new or parked connection. */
static int await_node(struct client *c, struct conn *x, struct wire_dial *dial,
                      uint64_t deadline_ns, struct client_cancel *cancel, struct errmsg *msg)
{
    if (x->mux) {
        int r = ping(c, x, deadline_ns, cancel);
        return r < 0 ? errmsg_set(msg, r, "%s", err_text(r)) : 0;
    }
    int r = wire_greet(x->dialing, dial, deadline_ns, cancel, msg);
    if (r < 0)
        return r;
    __atomic_fetch_add(&c->stats.reconnects, 1, __ATOMIC_RELAXED);
    r = mux_create(x->dialing, &x->mux);
    if (r == 0)
        x->dialing = NULL;
    return r;
}

/* The same, but notices a machine that is gone as soon as a connect would. */
static int resume(struct client *c, struct conn *x, struct wire_dial *dial, uint64_t deadline_ns,
                  struct client_cancel *cancel, struct errmsg *msg)
{
    int r;

    tcp_watch(x->fd, true);
    do {
        uint64_t until_ns = deadline_first(deadline_ns, deadline_in(TCP_CONNECT_MS));
        r = await_node(c, x, dial, until_ns, cancel, msg);
        dial->broken = r == -ERR_TIMEOUT && tcp_is_retrying(x->fd);
    } while (r == -ERR_TIMEOUT && !dial->broken && !deadline_over(deadline_ns));
    tcp_watch(x->fd, false);
    return r;
}

/* After a wait in vain. A proxy may acknowledge what it cannot deliver, so silence has a limit. */
static void park_or_close(struct client *c, struct client_node *n, struct conn *x)
{
    unsigned limit_ms = slowness_deadline_ms(&n->slowness, ATTEMPT_MS);

    pthread_mutex_lock(&c->lock);
    if (ms_since(x->silent_ns) < limit_ms)
        x = pool_conn_park(n, x);
    else
        slowness_timed_out(&n->slowness, limit_ms);
    pthread_mutex_unlock(&c->lock);
    pool_conn_close(c, n, x);
}

/* --- dialing ---------------------------------------------------------------------------------- */

static struct conn *conn_create(struct client *c, const struct client_call *call,
                                const struct wire_dial *dial, struct wire *wire)
{
    struct client_node *n = &c->nodes[call->node];
    struct conn *x = g_new(struct conn, 1);

    *x = (struct conn){.dialing = wire,
                       .address = dial->address,
                       .fd = wire_socket(wire),
                       .generation = call->generation,
                       .anywhere = dial->purpose == HELLO_READ_ANYWHERE,
                       .silent_ns = clock_mono_ns()};
    x->link.data = x->all_link.data = x;
    __atomic_store_n(&n->locality,
                     !dial->via && wire_is_local(wire) ? LOCALITY_LOCAL : LOCALITY_REMOTE,
                     __ATOMIC_RELAXED);
    pthread_mutex_lock(&c->lock);
    g_queue_push_tail_link(&n->all, &x->all_link);
    pthread_mutex_unlock(&c->lock);
    return x;
}

static bool is_silence(int err)
{
    return err == -ERR_TIMEOUT || err == -ERR_CANCELED;
}

int pool_conn_open(struct client *c, struct client_call *call, struct wire_dial *dial,
                   uint64_t deadline_ns, struct client_cancel *cancel, struct conn **ret,
                   struct errmsg *msg)
{
    struct client_node *n = &c->nodes[call->node];
    struct conn *x = unpark(c, n, dial, call->kind);
    struct errmsg why = {0};
    int r = x ? resume(c, x, dial, deadline_ns, cancel, &why) : -ERR_CLOSED;

    call->reused = r == 0;
    if (is_silence(r)) {
        (void)errmsg_set(msg, r, "%s", why.text);
    } else if (r < 0) {
        struct wire *wire;
        pool_conn_close(c, n, x);
        r = wire_connect(dial, deadline_ns, cancel, &wire, msg);
        if (r < 0)
            return r;
        x = conn_create(c, call, dial, wire);
        r = await_node(c, x, dial, deadline_ns, cancel, msg);
    }
    if (r == 0)
        *ret = x;
    else if (is_silence(r) && !dial->broken)
        park_or_close(c, n, x);
    else
        pool_conn_close(c, n, x);
    return r;
}
