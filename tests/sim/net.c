/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The network: connections keep the order of their frames; a loss costs the connection, as with
 * TCP. A blocked direction holds frames back, and after a time-out without acknowledgements both
 * ends give up.
 *
 * On a link with a byte rate, frames first wait in their connection's flow (bandwidth.h). It halts
 * while either direction is blocked, and once a paused receiver's socket buffer is full.
 *
 * A detour is two connections. The third node decides with its real code; its two ends then pass frames on.
 */
#include "cluster/base/net/tcp_stall.h"
#include "cluster/node/impl.h"
#include "tests/sim/cuts.h"
#include "tests/sim/net_impl.h"

#define UNACKED   SEC(10) /* as net_uv.c */
#define DIAL_WAIT SEC(3)  /* into the void */
#define STALL     MS(800) /* two retransmissions */
#define PROBE     SEC(1)  /* TCP probes a node's dial at this interval, until a frame has come */
#define NET_CHECK MS(500)

#define SOCKET_BUFFER MIB(1)

struct sim_net {
    struct net net;
    struct sim_node *node;
};

enum arrival_kind { ARRIVE_OPEN, ARRIVE_FRAME, ARRIVE_END };

struct arrival {
    struct event event;
    enum arrival_kind kind;
    struct sim_conn *to;
    struct bytes frame; /* owned */
    int err;
    bool loose; /* keeps no order, waits for nothing */
    uint64_t delay; /* after it has left the flow */
};

static struct sim_conn *conn_of(const struct net_conn *nc)
{
    return container_of(nc, struct sim_conn, conn);
}

static bool owner_alive(const struct sim_conn *c)
{
    return c->user || (c->node->node && c->node->life == c->life);
}

static bool is_cut(const struct sim_conn *c)
{
    return c->cut_at || net_is_cut(c->sim, c->at, c->far);
}

static void halt_or_resume(struct sim_conn *c)
{
    const struct sim_node *to = c->other ? c->other->node : NULL;
    const bool is_full =
        to && (to->paused || to->stopped) && c->queued >= c->flow.bytes + SOCKET_BUFFER;
    flow_halt(c->sim, &c->flow, is_full || is_cut(c));
}

/* --- delivery --------------------------------------------------------------------------------- */

struct delivery {
    struct arrival *arrival;
    struct frame frame;
};

/* As in the daemon, the node may keep the memory of a frame that is not small. */
static void deliver_frame(const struct net_handler *h, struct net_conn *nc, const struct delivery *d)
{
    CLEANUP(buf_unref) struct buf *memory = d->frame.body.n >= KIB(1) ? buf_copy(d->arrival->frame) : NULL;
    nc->frame = memory;
    h->on_frame(h->ctx, nc, d->frame.type, d->frame.id,
                memory ? bytes_of(memory->data + FRAME_HEAD, d->frame.body.n) : d->frame.body);
    nc->frame = NULL;
}

static void deliver_node(struct sim_node *sn, void *arg)
{
    struct delivery *d = arg;
    struct sim_conn *c = d->arrival->to;
    const struct net_handler *h = node_net_handler(sn->node);
    switch (d->arrival->kind) {
    case ARRIVE_OPEN:
        h->on_open(h->ctx, &c->conn, &c->peer, c->dialed);
        return;
    case ARRIVE_FRAME:
        deliver_frame(h, &c->conn, d);
        return;
    case ARRIVE_END:
        h->on_close(h->ctx, &c->conn, d->arrival->err);
        return;
    }
}

static void deliver_user(const struct delivery *d)
{
    struct sim_conn *c = d->arrival->to;
    switch (d->arrival->kind) {
    case ARRIVE_OPEN:
        c->user->on_open(c->user, &c->conn);
        return;
    case ARRIVE_FRAME:
        if (d->frame.type != MSG_level) /* said to all, and answers nothing */
            c->user->on_frame(c->user, &c->conn, &d->frame);
        return;
    case ARRIVE_END:
        c->user->on_close(c->user, &c->conn);
        return;
    }
}

static void note_frame(struct sim *s, const struct sim_conn *c, const struct frame *f)
{
    trace_mix(s, hash_bytes(f->type, f->body));
    trace_mix(s, hash_u64(hash_u64(f->id, c->far), c->at));
    s->counters.frames++;
    if (!s->trace.verbose) {
        if (f->type != MSG_raft_batch)
            trace_line(s, "%u>%u %s %zu", c->far, c->at, msg_name(f->type), f->body.n);
        return;
    }
    GString *text = g_string_new("");
    msg_print(text, f->type, f->body);
    trace_line(s, "%u>%u %s %s", c->far, c->at, msg_name(f->type), text->str);
    g_string_free(text, TRUE);
}

static bool deliver_on_detour(struct arrival *a);

static void deliver(struct sim *s, struct arrival *a)
{
    struct sim_conn *c = a->to;
    struct delivery d = {a, {0}};
    size_t used;
    if (c->other && c->other->flow.is_halted)
        halt_or_resume(c->other);
    if (c->closed || !owner_alive(c))
        return;
    if (a->kind != ARRIVE_END && (c->broken || c->closing))
        return;
    if (a->kind == ARRIVE_END && !c->closing)
        flow_clear(s, &c->flow);
    if (deliver_on_detour(a))
        return;
    if (a->kind == ARRIVE_FRAME) {
        if (!c->opened)
            return;
        ASSERT(frame_parse(a->frame, &d.frame, &used) == 0 && used == a->frame.n);
        note_frame(s, c, &d.frame);
        c->watched = false;
    }
    if (c->node && c->far == 0 && c->node->leading && host_leader(s) != c->at)
        s->counters.old_leader_asked++;
    c->opened |= a->kind == ARRIVE_OPEN;
    c->closed |= a->kind == ARRIVE_END;
    if (c->user)
        deliver_user(&d);
    else
        host_enter(c->node, deliver_node, &d);
}

static void arrival_drop(struct event *e)
{
    struct arrival *a = (struct arrival *)e;
    if (a->to->other)
        a->to->other->queued -= MIN(a->to->other->queued, a->frame.n);
    g_free((void *)(uintptr_t)a->frame.p);
}

static bool arrival_is_local(const struct arrival *a)
{
    return a->kind == ARRIVE_END && a->err != -ERR_CLOSED;
}

/* The queue frees the event that runs: what lives on is a copy. */
static struct arrival *arrival_move(struct arrival *a)
{
    struct arrival *copy = g_memdup2(a, sizeof(*a));
    a->frame = BYTES_NONE;
    return copy;
}

static void arrival_run(struct sim *s, struct event *e)
{
    struct arrival *a = (struct arrival *)e;
    struct sim_conn *c = a->to;
    if (c->resumed_at > s->now && !a->loose) {
        /* Behind those that waited for the paused node. */
        queue_push(&s->queue, &arrival_move(a)->event, c->resumed_at);
        return;
    }
    bool blocked = s->blocked[c->far][c->at];
    if (a->loose ? !blocked : arrival_is_local(a) || (!blocked && c->held.length == 0)) {
        deliver(s, a);
        return;
    }
    if (!a->loose)
        g_queue_push_tail(&c->held, arrival_move(a));
}

static void held_free(gpointer a)
{
    event_free(a);
}

static void drain_run(struct sim *s, struct event *e)
{
    struct sim_conn *c = ((struct arrival *)e)->to;
    struct arrival *a;
    while (!s->blocked[c->far][c->at] && (a = g_queue_pop_head(&c->held)) != NULL) {
        deliver(s, a);
        event_free(&a->event);
    }
}

static void post_arrival(struct sim_conn *to, struct arrival *a, uint64_t delay)
{
    struct sim *s = to->sim;
    uint64_t at = s->now + delay;
    a->to = to;
    a->event.drop = arrival_drop;
    if (to->node) {
        a->event.node = to->node;
        a->event.life = to->life;
    }
    if (!a->loose) {
        at = MAX(at, to->last_arrival);
        to->last_arrival = at;
    }
    queue_push(&s->queue, &a->event, at);
}

static void on_sent(struct event *e)
{
    struct arrival *a = (struct arrival *)e;
    post_arrival(a->to, a, a->delay);
    halt_or_resume(a->to->other);
}

/* Behind all that the other end has sent. */
static void transmit(struct sim_conn *to, struct arrival *a, uint64_t delay)
{
    struct sim_conn *from = to->other;
    a->to = to;
    a->delay = delay;
    a->event.drop = arrival_drop;
    net_measure_path(from);
    from->queued += a->frame.n;
    from->sent += a->frame.n;
    flow_send(to->sim, &from->flow, &a->event, a->frame.n);
}

bool net_waits(const struct sim *s, const struct event *e)
{
    const struct arrival *a = (const struct arrival *)e;
    return e->drop == arrival_drop && !a->loose && a->to->resumed_at > s->now;
}

uint64_t net_resume_at(struct sim *s, struct event *e)
{
    if (e->drop != arrival_drop)
        return s->now + rng_below(&s->net_rng, MS(1));
    struct sim_conn *c = ((struct arrival *)e)->to;
    if (c->resumed_at < s->now) {
        c->resumed_at = s->now + rng_below(&s->net_rng, MS(3));
        c->last_arrival = MAX(c->last_arrival, c->resumed_at);
    }
    return c->resumed_at;
}

/* The rare long delays can outlast a fast election time-out, so they end with the faults. */
uint64_t net_delay(struct sim *s)
{
    const struct profile *p = &s->profile;
    const uint64_t jitter = sim_spread(&s->net_rng, p->net_jitter);
    return p->net_delay + (s->quiet && p->fast ? MIN(jitter, p->net_jitter) : jitter);
}

static void post_kind(struct sim_conn *to, enum arrival_kind kind, int err, uint64_t delay)
{
    struct arrival *a = EVENT_NEW(struct arrival, arrival_run);
    a->kind = kind;
    a->err = err;
    post_arrival(to, a, delay);
}

/* --- ends ------------------------------------------------------------------------------------- */

/* Both ends learn of it on their own; what is under way is lost. */
static void conn_break(struct sim_conn *c)
{
    struct sim *s = c->sim;
    struct sim_conn *ends[2] = {c, c->other};
    for (unsigned i = 0; i < 2; i++) {
        struct sim_conn *e = ends[i];
        if (!e || e->broken || e->closed)
            continue;
        e->broken = true;
        g_queue_clear_full(&e->held, held_free);
        struct arrival *a = EVENT_NEW(struct arrival, arrival_run);
        a->kind = ARRIVE_END;
        a->err = -ERR_IO; /* not behind a blocked link */
        post_arrival(e, a, net_delay(s));
    }
}

void net_node_gone(struct sim_node *sn, bool silently)
{
    struct sim *s = sn->sim;
    for (guint i = 0; i < s->conns->len; i++) {
        struct sim_conn *c = g_ptr_array_index(s->conns, i);
        if (c->node != sn || c->closed || c->life != sn->life)
            continue;
        c->closed = true;
        flow_clear(s, &c->flow);
        g_queue_clear_full(&c->held, held_free);
        if (!c->other || c->other->closed)
            continue;
        uint64_t unnoticed = c->other->watched ? PROBE : SEC(8);
        uint64_t delay = silently ? rng_below(&s->net_rng, unnoticed) : net_delay(s);
        post_kind(c->other, ARRIVE_END, silently ? -ERR_IO : -ERR_CLOSED, delay);
    }
}

void net_block(struct sim *s, unsigned from, unsigned to, bool blocked)
{
    if (s->blocked[from][to] == blocked)
        return;
    s->blocked[from][to] = blocked;
    s->blocked_since[from][to] = s->now;
    for (guint i = 0; i < s->conns->len; i++) {
        struct sim_conn *c = g_ptr_array_index(s->conns, i);
        halt_or_resume(c);
        if (blocked || c->far != from || c->at != to || c->held.length == 0)
            continue;
        struct arrival *a = EVENT_NEW(struct arrival, drain_run);
        post_arrival(c, a, net_delay(s));
    }
}

void net_break_between(struct sim *s, unsigned a, unsigned b)
{
    for (guint i = 0; i < s->conns->len; i++) {
        struct sim_conn *c = g_ptr_array_index(s->conns, i);
        if (!c->closed && c->at == a && c->far == b)
            conn_break(c);
    }
}

void net_break_conn(struct net_conn *nc)
{
    conn_break(conn_of(nc));
}

void net_cut_conn(struct net_conn *nc)
{
    struct sim_conn *c = conn_of(nc);
    ASSERT(flow_is_limited(c->sim, &c->flow));
    c->cut_at = c->other->cut_at = c->sim->now;
    halt_or_resume(c);
    halt_or_resume(c->other);
}

void net_break_some(struct sim *s)
{
    for (guint i = 0; i < s->conns->len; i++) {
        struct sim_conn *c = g_ptr_array_index(s->conns, i);
        if (!c->closed && c->opened && rng_below(&s->net_rng, 4) == 0)
            conn_break(c);
    }
}

bool net_linked(const struct sim *s, unsigned a, unsigned b)
{
    for (guint i = 0; i < s->conns->len; i++) {
        const struct sim_conn *c = g_ptr_array_index(s->conns, i);
        if (c->at == a && c->far == b && c->end == b && !c->partner && c->opened && !c->closed &&
            !c->broken && c->other && c->other->opened && !c->other->closed && !c->other->broken)
            return true;
    }
    return false;
}

/* Nothing acknowledged for too long. */
static void check_run(struct sim *s, struct event *e)
{
    for (guint i = 0; i < s->conns->len; i++) {
        struct sim_conn *c = g_ptr_array_index(s->conns, i);
        if (!c->closed && !c->broken &&
            ((c->cut_at && s->now - c->cut_at > UNACKED) ||
             (s->blocked[c->at][c->far] && s->now - s->blocked_since[c->at][c->far] > UNACKED) ||
             (s->blocked[c->far][c->at] && s->now - s->blocked_since[c->far][c->at] > UNACKED)))
            conn_break(c);
    }
    sim_post(s, EVENT_NEW(struct event, check_run), NET_CHECK);
}

/* --- the interface ---------------------------------------------------------------------------- */

static struct sim_conn *conn_new(struct sim *s, unsigned at, unsigned far)
{
    struct sim_conn *c = g_new0(struct sim_conn, 1);
    c->sim = s;
    c->at = at;
    c->far = c->end = far;
    if (at > 0) {
        c->node = sim_node(s, at);
        c->conn.net = c->node->net;
        c->life = c->node->life;
    }
    g_queue_init(&c->held);
    g_ptr_array_add(s->conns, c);
    return c;
}

/* The far end, if somebody listens there and the packets pass. */
static void connect_to(struct sim_conn *c, const struct net_peer *me)
{
    struct sim *s = c->sim;
    struct sim_node *far = sim_node(s, c->far);
    if (!far->node || s->blocked[c->at][c->far] || s->blocked[c->far][c->at]) {
        bool refused = !far->node && !s->blocked[c->at][c->far];
        post_kind(c, ARRIVE_END, -ERR_UNREACHABLE,
                  refused      ? net_delay(s)
                  : c->partner ? MS(TCP_CONNECT_MS)
                               : DIAL_WAIT);
        c->stalls_at = s->now + MS(TCP_CONNECT_MS);
        return;
    }
    struct sim_conn *o = conn_new(s, c->far, c->at);
    o->other = c;
    c->other = o;
    o->peer = *me;
    const unsigned machine = c->user ? c->user->machine : c->at;
    c->flow = (struct flow){machine, c->far, on_sent};
    o->flow = (struct flow){c->far, machine, on_sent};
    c->peer.machine = 1 + c->far;
    o->peer.machine = 1 + machine;
    c->peer.is_remote = o->peer.is_remote = machine != c->far;
    uint64_t delay = net_delay(s);
    post_kind(o, ARRIVE_OPEN, 0, delay);
    post_kind(c, ARRIVE_OPEN, 0, 2 * delay);
}

static struct net client_net; /* the interface, for the clients' ends */

static unsigned node_at(const char *address)
{
    return (unsigned)g_ascii_strtoull(address + strlen("node:"), NULL, 10);
}

static struct net_conn *op_dial(struct net *net, const char *address, void *user)
{
    struct sim_node *from = container_of(net, struct sim_net, net)->node;
    unsigned to = node_at(address);
    struct sim_conn *c = conn_new(from->sim, from->id, to);
    const struct net_peer me = {.role = ROLE_NODE, .node = from->id, .text = "a node"};
    c->dialed = c->watched = true;
    c->conn.user = user;
    c->peer = (struct net_peer){.role = ROLE_NODE, .node = to, .text = "a node"};
    connect_to(c, &me);
    return &c->conn;
}

struct net_conn *net_user_dial(struct sim *s, struct net_user *u, unsigned node)
{
    return net_user_dial_via(s, u, node, cuts_third_node(s, 0, node), 0);
}

struct net_conn *net_user_dial_via(struct sim *s, struct net_user *u, unsigned node, unsigned via,
                                   uint64_t started)
{
    struct sim_conn *c = conn_new(s, 0, via ? via : node);
    if (via) {
        CLEANUP(enc_finish) struct enc e = {0};
        const struct msg_detour_open m = {node, started};
        FRAME(&e, detour_open, 0, &m);
        c->request = buf_copy(enc_view(&e));
    }
    const struct net_peer me = {.role = u->role, .key = u->key, .text = "a user"};
    c->user = u;
    c->conn.net = &client_net;
    c->dialed = true;
    connect_to(c, &me);
    return &c->conn;
}

void net_post_frame(struct sim_conn *to, struct bytes frame, bool loose, uint64_t delay)
{
    struct arrival *a = EVENT_NEW(struct arrival, arrival_run);
    a->kind = ARRIVE_FRAME;
    a->loose = loose;
    a->frame = bytes_of(g_memdup2(frame.p, frame.n), frame.n);
    transmit(to, a, delay + net_distance(to));
}

static unsigned frame_type(struct bytes frame)
{
    return frame.p[6] | (unsigned)frame.p[7] << 8;
}

static bool costs_connection(struct sim *s, const struct sim_conn *c, struct bytes frame)
{
    const struct profile *p = &s->profile;
    struct rng *r = &s->net_rng;
    bool client = c->at == 0 || c->far == 0;
    if (s->quiet)
        return false;
    return rng_chance(r, p->conn_break) || (client && rng_chance(r, p->client_break)) ||
           (frame_type(frame) == MSG_snap_delta && rng_chance(r, p->snap_break));
}

static int op_send(struct net_conn *nc, struct bytes frame)
{
    struct sim_conn *c = conn_of(nc);
    struct sim *s = c->sim;
    if (c->closed || c->closing)
        return -ERR_CLOSED;
    if (c->queued + frame.n > CONN_OUT_BYTES_MAX)
        return -ERR_BUSY;
    if (c->node && c->end > 0)
        check_sent(c->node, c->end, frame);
    if (!is_cut(c))
        c->stalls_at = 0;
    else if (!c->stalls_at)
        c->stalls_at = s->now + STALL;
    if (!c->other || c->other->closed || c->broken || c->other->broken)
        return 0; /* into the void: the close is on its way */
    if (costs_connection(s, c, frame)) {
        conn_break(c);
        return 0;
    }
    if (frame_type(frame) == MSG_raft_batch)
        net_send_raft(s, c->other, frame);
    else if (frame_type(frame) == MSG_hello)
        net_send_hello(c, frame);
    else if (frame_type(frame) == MSG_snapshot_mark)
        net_post_frame(c->other, frame, false, net_delay(s) + snapshots_delay_mark(s));
    else
        net_post_frame(c->other, frame, false, net_delay(s));
    return 0;
}

static size_t op_queued(const struct net_conn *nc)
{
    return conn_of(nc)->queued;
}

static void op_close(struct net_conn *nc)
{
    struct sim_conn *c = conn_of(nc);
    if (c->closed || c->closing)
        return;
    c->closing = true;
    if (!c->other) /* do not wait for the dial to time out */
        c->last_arrival = 0;
    post_kind(c, ARRIVE_END, -ERR_CANCELED, 0);
    if (!c->other || c->other->closed)
        return;
    struct arrival *end = EVENT_NEW(struct arrival, arrival_run);
    end->kind = ARRIVE_END;
    end->err = -ERR_CLOSED;
    transmit(c->other, end, net_delay(c->sim));
}

/* --- detours ---------------------------------------------------------------------------------- */

static bool op_stalled(const struct net_conn *nc)
{
    const struct sim_conn *c = conn_of(nc);
    const struct sim *s = c->sim;
    uint64_t lost_probe = (s->blocked_since[c->at][c->far] / PROBE + 1) * PROBE;
    if (c->watched && c->other && s->blocked[c->at][c->far] &&
        s->now >= lost_probe + MS(TCP_CONNECT_MS))
        return true;
    return c->stalls_at && c->sim->now >= c->stalls_at && (!c->other || is_cut(c));
}

static struct net_conn *op_dial_via(struct net *net, const char *address, struct bytes request,
                                    void *user)
{
    struct net_conn *nc = op_dial(net, address, user);
    conn_of(nc)->request = buf_copy(request);
    return nc;
}

static void op_forward(struct net_conn *nc, const char *address)
{
    struct sim_conn *c = conn_of(nc), *dialer = c->other;
    struct sim_conn *onward = conn_new(c->sim, c->at, node_at(address));
    onward->dialed = true;
    onward->partner = c;
    c->partner = onward;
    connect_to(onward, &c->peer);
    if (!onward->other)
        return;
    onward->other->end = dialer->at;
    dialer->end = dialer->peer.node = onward->far;
    c->sim->counters.forwarded++;
}

/* True: the owner of the connection sees nothing of it. */
static bool deliver_on_detour(struct arrival *a)
{
    struct sim_conn *c = a->to, *partner = c->partner;
    if (c->request && a->kind == ARRIVE_OPEN) {
        (void)op_send(&c->conn, buf_bytes(c->request));
        buf_unref(TAKE(c->request));
        return true;
    }
    if (!partner)
        return false;
    if (a->kind == ARRIVE_END) {
        op_close(&partner->conn);
        c->closed = c->dialed;
        return c->dialed;
    }
    if (a->kind == ARRIVE_OPEN)
        post_kind(partner->other, ARRIVE_OPEN, 0, net_delay(c->sim));
    else
        net_post_frame(partner->other, a->frame, false, net_delay(c->sim));
    return true;
}

/* --- the whole -------------------------------------------------------------------------------- */

static const struct net_ops net_ops = {
    .dial = op_dial,
    .send = op_send,
    .queued = op_queued,
    .traffic = net_traffic,
    .backlog = net_backlog_of,
    .close = op_close,
    .stalled = op_stalled,
    .dial_via = op_dial_via,
    .forward = op_forward,
};

void net_init(struct sim *s)
{
    client_net.ops = &net_ops;
    bandwidth_init(s);
    s->conns = g_ptr_array_new_with_free_func(g_free);
    for (unsigned i = 0; i < SIM_NODES; i++) {
        struct sim_net *net = g_new0(struct sim_net, 1);
        *net = (struct sim_net){{&net_ops}, &s->nodes[i]};
        s->nodes[i].net = &net->net;
    }
    sim_post(s, EVENT_NEW(struct event, check_run), NET_CHECK);
}

void net_stop(struct sim *s)
{
    for (guint i = 0; i < s->conns->len; i++) {
        struct sim_conn *c = g_ptr_array_index(s->conns, i);
        flow_clear(s, &c->flow);
    }
}

void net_finish(struct sim *s)
{
    for (guint i = 0; i < s->conns->len; i++) {
        struct sim_conn *c = g_ptr_array_index(s->conns, i);
        g_queue_clear_full(&c->held, held_free);
        buf_unref(c->request);
    }
    g_ptr_array_free(s->conns, TRUE);
    bandwidth_finish(s);
    for (unsigned i = 0; i < SIM_NODES; i++)
        g_free(container_of(s->nodes[i].net, struct sim_net, net));
}
