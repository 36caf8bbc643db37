/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/caller.h"

#define POLL         MS(100)
#define ATTEMPT_BITS 16 /* of a frame's id; the rest is the call's number */

static void run(struct caller *c);

/* --- calls ------------------------------------------------------------------------------------ */

struct call *sim_call_create(enum call_kind kind, unsigned parts)
{
    struct call *call = g_new0(struct call, 1);
    call->kind = kind;
    if (parts == 0)
        return call;
    call->txn.compares = arena_array(&call->memory, parts, sizeof(struct kv_compare));
    call->txn.reads = arena_array(&call->memory, parts, sizeof(struct kv_read));
    call->txn.writes = arena_array(&call->memory, parts, sizeof(struct kv_write));
    return call;
}

void sim_call_destroy(struct call *call)
{
    arena_finish(&call->memory);
    g_free(call);
}

static void call_free(void *call)
{
    sim_call_destroy(call);
}

static bool is_read(const struct call *call)
{
    return call->kind == CALL_READ || call->kind == CALL_WAIT || call->kind == CALL_SNAPSHOT_READ;
}

static bool is_eviction(const struct call *call)
{
    return call->kind == CALL_EVICT || call->kind == CALL_FENCE;
}

struct call *caller_start(struct caller *c, struct call *call)
{
    call->number = ++c->last_number;
    call->began_at = c->sim->now;
    if (rng_below(c->rng, 8) == 0) /* its thread is preempted, and later calls overtake it */
        call->due_at = c->sim->now + sim_spread(c->rng, MS(30));
    if (call->kind == CALL_OPEN) {
        call->txn.seq = ++c->sim->last_nonce;
    } else if (!is_eviction(call) && call->kind != CALL_CATALOG && !is_read(call)) {
        ASSERT(c->session > 0);
        call->session = call->txn.client = call->listen.client = c->session;
    }
    if (call->kind == CALL_WRITE)
        call->txn.seq = ++c->last_seq;
    g_ptr_array_add(c->calls, call);
    return call;
}

void caller_drop(struct caller *c, struct call **call)
{
    if (*call)
        g_ptr_array_remove(c->calls, *call);
    *call = NULL;
}

static uint64_t oldest_seq(const struct caller *c)
{
    for (guint i = 0; i < c->calls->len; i++) {
        const struct call *call = g_ptr_array_index(c->calls, i);
        if (call->kind == CALL_WRITE && !call->done)
            return call->txn.seq;
    }
    return c->last_seq + 1;
}

bool caller_window_is_short(const struct caller *c)
{
    return c->last_seq + 1 - oldest_seq(c) > SESSION_WINDOW / 2;
}

static uint32_t group_of(const struct caller *c, const struct call *call)
{
    const struct msg_txn *t = &call->txn;
    if (call->kind == CALL_LISTEN)
        return call->listen.gid;
    if (call->kind == CALL_HELD_UP)
        return check_owner_of(c->sim, call->shard);
    if (is_read(call))
        return check_owner_of(c->sim, get_be16(t->reads[0].key.p));
    if (call->kind != CALL_WRITE)
        return 0;
    unsigned shard = SIM_SHARDS;
    for (uint32_t i = 0; i < t->n_writes; i++)
        shard = MIN(shard, get_be16(t->writes[i].key.p));
    return check_owner_of(c->sim, shard);
}

static void retry(struct caller *c, struct call *call)
{
    call->node = 0;
    call->due_at = c->sim->now + rng_below(c->rng, MS(2) << MIN(call->attempts, 7u));
}

/* leader 0: any node is tried next. */
static void redirect(struct caller *c, struct call *call, uint32_t leader)
{
    c->leaders[group_of(c, call)] = leader <= c->sim->n ? leader : 0;
    retry(c, call);
}

static void end_session(struct caller *c)
{
    trace_line(c->sim, "%s: session %" G_GUINT64_FORMAT " has ended", c->name, c->session);
    for (guint i = 0; i < c->calls->len; i++) {
        struct call *call = g_ptr_array_index(c->calls, i);
        if (!call->done && call->session == c->session) {
            call->done = true;
            call->status = ERR_NO_SESSION;
        }
    }
    c->session = 0;
}

/* --- links ------------------------------------------------------------------------------------ */

static struct caller *caller_of(struct net_user *u)
{
    return container_of(u, struct caller, end);
}

static unsigned node_of(const struct caller *c, const struct net_conn *nc)
{
    for (unsigned node = 1; node <= c->sim->n; node++)
        if (c->links[node].conn == nc)
            return node;
    return 0;
}

static bool is_cut(const struct caller *c, unsigned node)
{
    return c->sim->now < c->cut_until && c->cut_from >> (node - 1) & 1;
}

static void frame_free(void *frame)
{
    g_bytes_unref(frame);
}

static void forget_link(struct caller *c, unsigned node)
{
    struct caller_link *l = &c->links[node];
    g_queue_clear_full(&l->in, frame_free);
    g_queue_clear_full(&l->out, frame_free);
    *l = (struct caller_link){0};
    for (guint i = 0; i < c->calls->len; i++) {
        struct call *call = g_ptr_array_index(c->calls, i);
        if (!call->done && call->node == node)
            redirect(c, call, 0);
    }
}

static void hang_up(struct caller *c, unsigned node)
{
    struct net_conn *nc = c->links[node].conn;
    forget_link(c, node);
    if (nc)
        nc->net->ops->close(nc);
}

static void on_open(struct net_user *u, struct net_conn *nc)
{
    net_user_hello(nc, caller_of(u)->reads_anywhere ? HELLO_READ_ANYWHERE : HELLO_MAIN);
}

static void on_close(struct net_user *u, struct net_conn *nc)
{
    struct caller *c = caller_of(u);
    unsigned node = node_of(c, nc);
    if (node == 0)
        return;
    forget_link(c, node);
    run(c);
}

/* --- sending ---------------------------------------------------------------------------------- */

static void encode_read(const struct caller *c, struct call *call, struct enc *e, uint64_t id)
{
    CLEANUP(enc_finish) struct enc txn = {0};
    call->txn.client = c->session;
    call->txn.seq = c->session ? LISTENER_SEQ : 0;
    if (call->lease.term == 0) {
        FRAME(e, txn, id, &call->txn);
        return;
    }
    enc_txn(&txn, &call->txn);
    const struct msg_leased_read m = {call->lease.gid, call->lease.term, enc_view(&txn)};
    FRAME(e, leased_read, id, &m);
}

static void encode(const struct caller *c, struct call *call, struct enc *e)
{
    uint64_t id = call->number << ATTEMPT_BITS | (uint16_t)call->attempts;
    switch (call->kind) {
    case CALL_READ:
        encode_read(c, call, e, id);
        return;
    case CALL_WRITE:
        call->txn.acked_below = oldest_seq(c);
        FRAME(e, txn, id, &call->txn);
        return;
    case CALL_WAIT: {
        const struct msg_wait m = {call->txn.reads[0].key, UINT64_MAX, 1000};
        FRAME(e, wait, id, &m);
        return;
    }
    case CALL_LISTEN:
        FRAME(e, listen, id, &call->listen);
        return;
    case CALL_OPEN: {
        const struct msg_session_open m = {call->txn.seq, bytes_str(c->name)};
        FRAME(e, session_open, id, &m);
        return;
    }
    case CALL_KEEPALIVE: {
        const struct msg_keepalive m = {call->session};
        FRAME(e, keepalive, id, &m);
        return;
    }
    case CALL_CLOSE: {
        const struct msg_session_close m = {call->session};
        FRAME(e, session_close, id, &m);
        return;
    }
    case CALL_EVICT: {
        const struct msg_session_evict m = {call->session};
        FRAME(e, session_evict, id, &m);
        return;
    }
    case CALL_FENCE: {
        const struct msg_eviction m = {.op = EVICTION_RECORD, .client = call->session};
        FRAME(e, eviction, id, &m);
        return;
    }
    case CALL_HELD_UP: {
        const struct msg_held_up m = {.client = call->session, .shard = call->shard};
        FRAME(e, held_up, id, &m);
        return;
    }
    case CALL_SNAPSHOT_READ: {
        CLEANUP(enc_finish) struct enc txn = {0};
        enc_txn(&txn, &call->txn);
        const struct msg_snapshot_read m = {call->snapshot, enc_view(&txn)};
        FRAME(e, snapshot_read, id, &m);
        return;
    }
    case CALL_CATALOG: {
        size_t at = frame_begin(e);
        enc_raw(e, call->body.p, call->body.n);
        frame_end(e, at, call->type, id);
        return;
    }
    }
}

static void send_attempt(struct caller *c, struct call *call)
{
    CLEANUP(enc_finish) struct enc e = {0};
    struct caller_link *l = &c->links[call->node];
    encode(c, call, &e);
    const struct bytes frame = enc_view(&e);
    if (is_cut(c, call->node) || l->out.length > 0)
        g_queue_push_tail(&l->out, g_bytes_new(frame.p, frame.n));
    else
        l->conn->net->ops->send(l->conn, frame);
    call->sent = true;
}

static uint64_t patience(struct caller *c, const struct call *call)
{
    if (call->kind == CALL_LISTEN)
        return call->listen.want == LISTEN_IDLE ? SEC(3) : MS(600);
    return MS(300) + rng_below(c->rng, c->sim->profile.fast ? MS(300) : SEC(1));
}

static void begin_attempt(struct caller *c, struct call *call)
{
    struct sim *s = c->sim;
    unsigned *leader = &c->leaders[group_of(c, call)];
    unsigned any = 1 + (unsigned)rng_below(c->rng, s->n);
    if (*leader == 0)
        *leader = any;
    call->node = call->anywhere && call->attempts % 3 == 0 ? any : *leader;
    call->sent = false;
    call->due_at = s->now + patience(c, call);
    s->counters.retries += call->attempts++ > 0;
    if (!c->links[call->node].conn)
        c->links[call->node].conn = net_user_dial(s, &c->end, call->node);
}

static void push(struct caller *c, struct call *call)
{
    if (call->done)
        return;
    if (call->node > 0 && c->sim->now >= call->due_at) {
        if (rng_below(c->rng, 4) == 0)
            hang_up(c, call->node);
        else
            redirect(c, call, 0);
    }
    if (call->node == 0 && c->sim->now >= call->due_at)
        begin_attempt(c, call);
    if (call->node > 0 && !call->sent && c->links[call->node].greeted)
        send_attempt(c, call);
}

/* --- answers ---------------------------------------------------------------------------------- */

/* Returns the status. The call's result is valid if that is 0 or ERR_FAILED. */
static unsigned decode(struct caller *c, struct call *call, const struct frame *f,
                       uint32_t *ret_leader)
{
    struct arena *a = &call->memory;
    const struct bytes body = arena_copy(a, f->body);
    struct msg_promised promised = {.reply = body};
    struct msg_session_reply session;
    struct msg_status status;
    if (f->type == MSG_status && dec_status(body, a, &status) == 0) {
        *ret_leader = status.leader;
        return status.status;
    }
    if (call->kind == CALL_CATALOG && body.n >= 2) {
        call->answer_type = f->type;
        call->answer = body;
        struct dec d = dec_of(body); /* every answer begins with its status */
        return dec_u16(&d);
    }
    if (f->type == MSG_recalls && dec_recalls(body, a, &call->recalls) == 0)
        return call->recalls.status;
    if (f->type == MSG_session_reply && dec_session_reply(body, a, &session) == 0) {
        if (call->kind == CALL_OPEN && session.status == 0)
            call->session = session.client;
        return session.status;
    }
    CHECK(c->sim,
          (f->type == MSG_txn_reply ||
           (f->type == MSG_promised && dec_promised(body, a, &promised) == 0)) &&
              dec_txn_reply(promised.reply, a, &call->reply) == 0,
          "%s: a malformed answer of type %u", c->name, f->type);
    call->promise = (struct promise){promised.gid, promised.term};
    return call->reply.status;
}

static bool is_result(const struct call *call, unsigned status)
{
    if (call->kind == CALL_CATALOG)
        return status != ERR_NOT_LEADER && status != ERR_BUSY && status != ERR_STOPPED &&
               (status != ERR_NO_SPACE || call->type == MSG_snapshot_take);
    return status == 0 || status == ERR_FAILED || (status == ERR_NO_SESSION && is_eviction(call)) ||
           (status == ERR_NOT_FOUND && call->kind == CALL_FENCE) ||
           (status == ERR_NOT_FOUND && call->kind == CALL_SNAPSHOT_READ);
}

static void take_answer(struct caller *c, struct call *call, const struct frame *f)
{
    uint32_t leader = 0;
    unsigned status = decode(c, call, f, &leader);
    /* A deposed leader may not know the session yet. So of a LISTEN it proves nothing. */
    if (status == ERR_NO_SESSION && call->kind == CALL_LISTEN)
        status = ERR_NOT_LEADER;
    bool current = call->node > 0 && (uint16_t)f->id == (uint16_t)call->attempts;
    if (is_result(call, status)) {
        call->done = true;
        call->status = status;
    } else if (status == ERR_NO_SESSION && !is_read(call)) {
        end_session(c);
    } else if (status == ERR_NOT_LEADER || status == ERR_WRONG_GROUP) {
        if (current)
            redirect(c, call, leader);
    } else {
        CHECK(c->sim,
              status == ERR_BUSY || status == ERR_DELEGATED || status == ERR_STOPPED ||
                  status == ERR_NO_SPACE ||
                  (status == ERR_CORRUPT && is_read(call) && c->sim->counters.pages_given_up > 0),
              "%s: call %" G_GUINT64_FORMAT " of kind %d is answered %s", c->name, call->number,
              (int)call->kind, err_name((int)status));
        c->sim->counters.delegation_waits += status == ERR_DELEGATED;
        if (current)
            retry(c, call);
    }
}

static void take_frame(struct caller *c, unsigned node, const struct frame *f)
{
    c->links[node].greeted |= f->type == MSG_hello;
    for (guint i = 0; f->type != MSG_hello && i < c->calls->len; i++) {
        struct call *call = g_ptr_array_index(c->calls, i);
        if (call->number == f->id >> ATTEMPT_BITS && !call->done)
            take_answer(c, call, f);
    }
    run(c);
}

static void on_frame(struct net_user *u, struct net_conn *nc, const struct frame *f)
{
    struct caller *c = caller_of(u);
    unsigned node = node_of(c, nc);
    if (node == 0)
        return;
    if (c->sim->now >= c->stopped_until && !is_cut(c, node) && c->links[node].in.length == 0) {
        take_frame(c, node, f);
        return;
    }
    CLEANUP(enc_finish) struct enc e = {0};
    size_t at = frame_begin(&e);
    enc_raw(&e, f->body.p, f->body.n);
    frame_end(&e, at, f->type, f->id);
    g_queue_push_tail(&c->links[node].in, g_bytes_new(enc_view(&e).p, enc_view(&e).n));
}

static void release_frames(struct caller *c, unsigned node)
{
    struct caller_link *l = &c->links[node];
    while (l->out.length + l->in.length > 0) {
        bool out = l->out.length > 0;
        GBytes *held = g_queue_pop_head(out ? &l->out : &l->in);
        const struct bytes frame = bytes_of(g_bytes_get_data(held, NULL), g_bytes_get_size(held));
        struct frame f;
        size_t used;
        if (out)
            l->conn->net->ops->send(l->conn, frame);
        else if (frame_parse(frame, &f, &used) == 0)
            take_frame(c, node, &f);
        g_bytes_unref(held);
    }
}

/* --- running ---------------------------------------------------------------------------------- */

struct timer {
    struct event event;
    struct caller *caller;
};

static void timer_run(struct sim *s, struct event *e)
{
    struct caller *c = container_of(e, struct timer, event)->caller;
    if (e->at != c->timer_at) /* an earlier one has replaced it */
        return;
    c->timer_at = UINT64_MAX;
    for (unsigned node = 1; node <= s->n && s->now >= c->stopped_until; node++)
        if (!is_cut(c, node))
            release_frames(c, node);
    run(c);
}

void caller_wake(struct caller *c, uint64_t at)
{
    at = MAX(at, c->sim->now + US(1));
    if (c->dead || at >= c->timer_at)
        return;
    struct timer *t = EVENT_NEW(struct timer, timer_run);
    t->caller = c;
    c->timer_at = at;
    sim_post(c->sim, &t->event, at - c->sim->now);
}

static void keep_session(struct caller *c)
{
    if (call_is_done(c->upkeep)) {
        if (c->upkeep->kind == CALL_OPEN) {
            c->session = c->upkeep->session;
            trace_line(c->sim, "%s has session %" G_GUINT64_FORMAT, c->name, c->session);
        }
        c->keepalive_at = c->upkeep->began_at + MS(SESSION_KEEPALIVE_MS);
        caller_drop(c, &c->upkeep);
    }
    if (c->wants_session && !c->upkeep && (c->session == 0 || c->sim->now >= c->keepalive_at))
        c->upkeep = caller_start(c, sim_call_create(c->session ? CALL_KEEPALIVE : CALL_OPEN, 0));
}

static void run(struct caller *c)
{
    uint64_t next = c->sim->now + POLL;
    if (!c->dead && c->sim->now >= c->stopped_until) {
        keep_session(c);
        c->on_run(c);
        for (guint i = 0; !c->dead && i < c->calls->len; i++) {
            struct call *call = g_ptr_array_index(c->calls, i);
            push(c, call);
            next = call->done ? next : MIN(next, call->due_at);
        }
    }
    caller_wake(c, next);
}

/* --- life ------------------------------------------------------------------------------------- */

void caller_init(struct caller *c, struct sim *s, struct rng *rng, enum role role)
{
    *c = (struct caller){
        .end = {role, on_open, on_frame, on_close},
        .sim = s,
        .rng = rng,
        .calls = g_ptr_array_new_with_free_func(call_free),
        .timer_at = UINT64_MAX,
    };
    caller_wake(c, s->now);
}

void caller_kill(struct caller *c, bool with_machine)
{
    c->dead = true;
    for (unsigned node = 1; node <= c->sim->n; node++)
        if (with_machine)
            forget_link(c, node);
        else
            hang_up(c, node);
}

void caller_say_busy(const struct caller *c)
{
    for (guint i = 0; i < c->calls->len; i++) {
        const struct call *call = g_ptr_array_index(c->calls, i);
        trace_line(c->sim, "%s: call %" G_GUINT64_FORMAT " of kind %d since %.3f, %u attempts",
                   c->name, call->number, (int)call->kind, (double)call->began_at / 1e9,
                   call->attempts);
    }
}

void caller_finish(struct caller *c)
{
    for (unsigned node = 1; node <= SIM_NODES; node++) {
        g_queue_clear_full(&c->links[node].in, frame_free);
        g_queue_clear_full(&c->links[node].out, frame_free);
    }
    g_ptr_array_free(c->calls, TRUE);
}
