/* SPDX-License-Identifier: Apache-2.0 */
/* The life of a connection from socket to on_close, and the turns of the loop. */
#include "cluster/raftfsd/net_uv.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/limits.h"
#include "cluster/base/log.h"
#include "cluster/base/net/tcp_stall.h"
#include "cluster/base/net/tcp_window.h"
#include "cluster/raftfsd/link_thread.h"

/* A peer that vanished without a word is noticed after about 10 s, even if neither side sends. */
#define KEEPALIVE_IDLE_S     5
#define KEEPALIVE_INTERVAL_S 2
#define KEEPALIVE_COUNT      3
#define UNACKED_MS           10000
#define LOCAL_SEND_BYTES     KIB(512)
/* If more time passes between two ticks, this process was starved. */
#define TICK_GAP_MAX_MS 400u

/* --- one connection --------------------------------------------------------------------------- */

static GQueue *life_queue(struct uv_conn *c)
{
    if (c->stage == STAGE_DEAD)
        return c->loan ? &c->net->dying : &c->net->dead;
    return c->stage >= STAGE_OPEN ? &c->net->open : &c->net->young;
}

void conn_set_stage(struct uv_conn *c, enum stage stage)
{
    ASSERT(c->stage < stage || (c->stage == STAGE_DETOUR && stage == STAGE_HANDSHAKE));
    GQueue *from = life_queue(c);
    c->stage = stage;
    GQueue *to = life_queue(c);
    if (from == to)
        return;
    g_queue_unlink(from, &c->life_link);
    g_queue_push_tail_link(to, &c->life_link);
}

struct uv_conn *conn_create(struct net_uv *n, bool dialed, enum stage stage)
{
    struct uv_conn *c = g_new0(struct uv_conn, 1);
    c->conn.net = &n->net;
    c->net = n;
    c->stage = stage;
    c->dialed = dialed;
    c->fd = -1;
    c->born_ms = n->running_ms;
    c->life_link.data = c->dirty_link.data = c->more_link.data = c;
    g_queue_push_tail_link(life_queue(c), &c->life_link);
    if (!dialed)
        n->n_accepted++;
    return c;
}

static void on_handle_closed(uv_handle_t *h)
{
    g_free(h);
}

static void on_poll(uv_poll_t *h, int status, int events)
{
    struct uv_conn *c = h->data;
    /* libuv polls no more after an error. What had come before it is read first, and the next poll
     * tells of the error again. */
    if (status < 0)
        c->events = 0;
    if (c->stage == STAGE_RESOLVE)
        dial_resolved(c);
    else if (c->stage == STAGE_CONNECT)
        dial_connected(c);
    else if (c->stage == STAGE_HANDSHAKE)
        stream_handshake(c);
    else if (c->stage == STAGE_DETOUR)
        detour_read_answer(c);
    else if (c->stage == STAGE_FORWARD)
        forward_copy(c, status, events);
    if (c->stage == STAGE_OPEN && (events & UV_WRITABLE))
        stream_flush(c);
    if (c->stage == STAGE_OPEN && (status < 0 || (events & UV_READABLE) || c->tls))
        stream_read(c);
    if (c->stage != STAGE_DEAD)
        conn_poll(c);
}

void conn_attach(struct uv_conn *c, int fd)
{
    c->fd = fd;
    c->poll = g_new0(uv_poll_t, 1);
    /* Fails only for a descriptor that cannot be polled. */
    int r = uv_poll_init(c->net->loop, c->poll, fd);
    ASSERT(r == 0);
    c->poll->data = c;
    c->events = 0;
}

void conn_detach(struct uv_conn *c)
{
    if (c->fd < 0)
        return;
    uv_close((uv_handle_t *)c->poll, on_handle_closed);
    c->poll = NULL;
    close(c->fd);
    c->fd = -1;
}

void conn_poll(struct uv_conn *c)
{
    int events = c->stage == STAGE_CONNECT ? UV_WRITABLE : UV_READABLE;
    if (c->stage == STAGE_FORWARD && !forward_may_read(c))
        events = 0;
    if (c->want_write)
        events |= UV_WRITABLE;
    if (c->fd < 0 || c->loan || events == c->events)
        return;
    c->events = events;
    int r = uv_poll_start(c->poll, events, on_poll);
    ASSERT(r == 0);
}

/* Best effort: a socket without these options works, but notices a lost peer later. */
static void set_tcp_options(int fd)
{
    const struct {
        int level, name, value;
    } options[] = {
        {IPPROTO_TCP, TCP_NODELAY, 1},
        {SOL_SOCKET, SO_KEEPALIVE, 1},
        {IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S},
        {IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S},
        {IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_COUNT},
        {IPPROTO_TCP, TCP_USER_TIMEOUT, UNACKED_MS},
    };
    for (size_t i = 0; i < ARRAY_LEN(options); i++)
        (void)setsockopt(fd, options[i].level, options[i].name, &options[i].value,
                         sizeof(options[i].value));
}

void conn_unwatch(struct uv_conn *c)
{
    c->watched = false;
    set_tcp_options(c->fd);
}

/* Room for the blocks that a client reads at a time. With less, each such answer takes several turns of the
 * loop and as many wake-ups of the client. The system may give less. */
static void set_local_options(int fd)
{
    const int bytes = LOCAL_SEND_BYTES;
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof(bytes));
}

/* Connections of a former authority; a client with a new certificate comes again. */
static void end_former(struct net_uv *n)
{
    g_autoptr(GList) all = g_list_copy(n->open.head); /* one that dies takes its partner along */
    for (GList *l = all; l; l = l->next) {
        struct uv_conn *c = l->data;
        if (c->loan) {
            c->loan->unverified = true;
            net_loan_recall(c->loan);
        } else if (c->tls && !tls_still_holds(c->tls, n->tls)) {
            conn_die(c, -ERR_TLS);
        }
    }
}

static void refresh_tls(struct net_uv *n)
{
    struct errmsg msg;
    int r = tls_ctx_refresh(n->tls, &msg);
    if (r > 0) {
        log_event(LOG_INFO, "new certificates are in use");
        end_former(n);
    } else if (r < 0)
        log_event(LOG_ERROR, "the previous certificates stay in use: %s", msg.text);
}

void conn_ready(struct uv_conn *c, bool local)
{
    if (local) {
        set_local_options(c->fd);
        const struct net_peer peer = {.role = ROLE_NONE, .text = c->text};
        conn_opened(c, &peer);
        return;
    }
    set_tcp_options(c->fd);
    tcp_open_window(c->fd);
    if (c->onward) {
        forward_connected(c);
        return;
    }
    /* A dial may wait long for a slow process, but must notice soon if its machine has gone. */
    c->watched = c->dialed;
    if (c->watched)
        tcp_watch(c->fd, true);
    conn_set_stage(c, STAGE_HANDSHAKE);
    refresh_tls(c->net);
    c->tls = tls_conn_create(c->net->tls, c->fd, !c->dialed);
    stream_handshake(c);
}

void conn_opened(struct uv_conn *c, const struct net_peer *peer)
{
    struct net_uv *n = c->net;
    if (c->request) {
        detour_send_request(c);
        return;
    }
    conn_set_stage(c, STAGE_OPEN);
    c->opened = true;
    n->active = true;
    if (n->handler)
        n->handler->on_open(n->handler->ctx, &c->conn, peer, c->dialed);
}

static void die_alone(struct uv_conn *c, int err)
{
    if (c->stage == STAGE_DEAD)
        return;
    struct net_uv *n = c->net;
    conn_set_stage(c, STAGE_DEAD);
    c->error = err;
    if (c->is_dirty)
        g_queue_unlink(&n->dirty, &c->dirty_link);
    if (c->is_more)
        g_queue_unlink(&n->more, &c->more_link);
    c->is_dirty = c->is_more = false;
    resolve_end(TAKE(c->lookup));
    if (c->loan)
        net_loan_recall(c->loan);
    else
        conn_detach(c);
    if (!c->dialed)
        n->n_accepted--;
}

void conn_die(struct uv_conn *c, int err)
{
    struct uv_conn *partner = TAKE(c->partner);
    die_alone(c, err);
    if (partner) {
        partner->partner = NULL;
        die_alone(partner, err);
    }
}

static void conn_free(struct uv_conn *c)
{
    stream_finish(c);
    buf_unref(c->request);
    g_free(c);
}

/* --- ops -------------------------------------------------------------------------------------- */

static void uv_close_conn(struct net_conn *conn)
{
    struct uv_conn *c = uv_conn_of(conn);
    if (c->stage == STAGE_OPEN)
        stream_goodbye(c);
    conn_die(c, -ERR_CANCELED);
}

/* Best effort: the connection works without. */
static void uv_limit_rate(struct net_conn *nc, uint32_t rate)
{
    const uint32_t most = rate > 0 ? rate : UINT32_MAX;
    (void)setsockopt(uv_conn_of(nc)->fd, SOL_SOCKET, SO_MAX_PACING_RATE, &most, sizeof(most));
}

static const struct net_ops uv_net_ops = {
    .dial = dial_start,
    .send = stream_send,
    .hand_over = stream_hand_over,
    .queued = stream_queued,
    .backlog = stream_backlog,
    .traffic = stream_traffic,
    .limit_rate = uv_limit_rate,
    .close = uv_close_conn,
    .stalled = detour_stalled,
    .dial_via = detour_dial,
    .forward = forward_start,
};

/* --- the whole -------------------------------------------------------------------------------- */

struct net_uv *net_uv_create(uv_loop_t *loop, struct tls_ctx *tls)
{
    struct net_uv *n = g_new0(struct net_uv, 1);
    n->net.ops = &uv_net_ops;
    n->loop = loop;
    n->tls = tls;
    n->scratch = g_malloc(SCRATCH_BYTES);
    n->notify = g_new0(uv_async_t, 1);
    int r = uv_async_init(loop, n->notify, NULL);
    ASSERT(r == 0); /* the loop already has the descriptor for it */
    return n;
}

void net_uv_destroy(struct net_uv *n)
{
    if (!n)
        return;
    n->handler = NULL;
    for (unsigned i = 0; i < n->n_listeners; i++)
        listener_close(&n->listeners[i]);
    while (n->open.head)
        uv_close_conn(&((struct uv_conn *)n->open.head->data)->conn);
    while (n->young.head)
        conn_die(n->young.head->data, -ERR_CANCELED);
    net_loans_finish(n);
    net_uv_deliver(n);
    uv_close((uv_handle_t *)n->notify, on_handle_closed);
    g_free(n->scratch);
    g_free(n);
}

void net_uv_set_handler(struct net_uv *n, const struct net_handler *handler)
{
    n->handler = handler;
}

struct net *net_uv_net(struct net_uv *n)
{
    return &n->net;
}

static void deliver_dead(struct net_uv *n)
{
    GList *link;
    while ((link = g_queue_pop_head_link(&n->dead)) != NULL) {
        struct uv_conn *c = link->data;
        if ((c->opened || c->dialed) && !c->onward && n->handler) {
            n->active = true;
            n->handler->on_close(n->handler->ctx, &c->conn, c->error);
        }
        conn_free(c);
    }
}

void net_uv_deliver(struct net_uv *n)
{
    net_loans_deliver(n);
    /* Connections that have still more to read come back in the queue, for the next turn. */
    for (guint left = n->more.length; left > 0 && n->more.head; left--) {
        struct uv_conn *c = g_queue_pop_head_link(&n->more)->data;
        c->is_more = false;
        if (c->wants_loan && c->stage == STAGE_OPEN && net_loan_begin(c))
            continue;
        stream_read(c);
        if (c->stage == STAGE_OPEN)
            conn_poll(c);
    }
    deliver_dead(n);
}

bool net_uv_was_active(struct net_uv *n)
{
    bool was = n->active;
    n->active = false;
    return was;
}

bool net_uv_has_work(const struct net_uv *n)
{
    return n->more.length > 0 || n->dead.length > 0 || n->loans_have_more;
}

void net_uv_flush(struct net_uv *n)
{
    GList *link;
    while ((link = g_queue_pop_head_link(&n->dirty)) != NULL) {
        struct uv_conn *c = link->data;
        c->is_dirty = false;
        stream_flush(c);
        if (c->stage == STAGE_OPEN)
            conn_poll(c);
    }
}

void net_uv_tick(struct net_uv *n)
{
    uint64_t now = clock_mono_ms();
    n->running_ms += MIN(now - n->ticked_ms, TICK_GAP_MAX_MS);
    n->ticked_ms = now;
    net_loans_recall_quiet(n, now);
    for (GList *l = n->young.head, *next; l; l = next) {
        struct uv_conn *c = l->data;
        next = l->next;
        if (c->watched || n->running_ms - c->born_ms <= HANDSHAKE_TIMEOUT_MS) {
            dial_tick(c);
            continue;
        }
        if (c->dialed)
            log_limited(LOG_INFO, "dial time-out", "connect to=\"%s\" error=\"no answer in %d ms\"",
                        c->text, HANDSHAKE_TIMEOUT_MS);
        else
            log_limited(LOG_WARN, "handshake time-out",
                        "drop from=\"%s\" why=\"no TLS handshake within %d ms\"", c->text,
                        HANDSHAKE_TIMEOUT_MS);
        conn_die(c, -ERR_TIMEOUT);
    }
    for (unsigned i = 0; i < n->n_listeners; i++)
        listener_tick(&n->listeners[i]);
}
