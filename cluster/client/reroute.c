/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/tcp_stall.h"
#include "cluster/base/thread.h"
#include "cluster/client/impl.h"

#define TURN_MS     100
#define REMEMBER_MS 2000 /* that a node's path is broken, or that a search was futile */

/* The state of the thread that looks for a detour. No other thread uses it. */
struct finder {
    struct client *client;
    struct client_node *target;
    struct client_cancel *cancel;
    uint64_t started;  /* from the offer */
    struct wire *wire; /* on the detour in use; NULL: there is none */
    uint64_t ping_ns;  /* when the next one is due */
};

bool reroute_is_allowed(const struct client *c)
{
    return c->tls && tls_ctx_self(c->tls)->role != ROLE_GUEST && client_known(c) > 1;
}

struct wire_dial reroute_dial(struct client *c, const struct client_node *n, uint32_t via)
{
    int at = pool_find(c, via);
    const struct client_node *first = at >= 0 ? &c->nodes[at] : n;

    return (struct wire_dial){.address = __atomic_load_n(&first->address, __ATOMIC_ACQUIRE),
                              .tls = c->tls,
                              .cluster = c->cluster,
                              .node = n->id,
                              .levels = &c->levels,
                              .via = via};
}

/* --- steps ------------------------------------------------------------------------------------ */

static enum detour_result ask(struct finder *f, uint32_t third)
{
    struct client *c = f->client;
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_detour_offer);
    struct arena a CLEANUP(arena_finish) = {0};
    const struct msg_detour_ask m = {f->target->id};
    struct msg_detour_offer offer;

    call_is_small(call);
    FRAME(&call->frame, detour_ask, call->ticket.id, &m);
    if (call_ask(c, call, (unsigned)pool_find(c, third), deadline_in(DETOUR_ASK_MS), f->cancel,
                 NULL) < 0 ||
        call->reply_type != MSG_detour_offer ||
        dec_detour_offer(buf_bytes(call->reply), &a, &offer) < 0 || offer.status != 0)
        return DETOUR_FAILED;
    f->started = offer.started;
    /* The target may only have moved to another address. */
    return client_learn_nodes(c, third, f->cancel) == 0 ? DETOUR_WORKED : DETOUR_FAILED;
}

/* Sends a frame, and waits for one of type `answer`. */
static enum detour_result exchange(const struct finder *f, struct wire *w, struct bytes frame,
                                   unsigned answer, uint64_t deadline_ns)
{
    struct frame reply;

    if (wire_write_all(w, &frame, deadline_ns, f->cancel) < 0)
        return tcp_is_stalled(wire_socket(w)) ? DETOUR_BROKEN : DETOUR_FAILED;
    for (;;) {
        bool last =
            deadline_over(deadline_ns); /* one more look, in case this process was stopped */
        int r = wire_receive(w, &reply, deadline_in(TURN_MS), f->cancel);
        if (r != -ERR_TIMEOUT || last)
            return r == 0 && reply.type == answer ? DETOUR_WORKED : DETOUR_FAILED;
        if (tcp_is_stalled(wire_socket(w)))
            return DETOUR_BROKEN;
    }
}

static enum detour_result probe_at(const struct finder *f, const char *address)
{
    struct wire_dial dial = reroute_dial(f->client, f->target, 0);
    struct wire *w CLEANUP(wire_close) = NULL;
    struct enc e CLEANUP(enc_finish) = {0};
    uint64_t deadline_ns = deadline_in(DETOUR_DIAL_MS);

    dial.address = address;
    dial.probe = true;
    if (wire_open(&dial, deadline_ns, f->cancel, &w, NULL) < 0)
        return dial.broken ? DETOUR_BROKEN : DETOUR_FAILED;
    detour_frame_probe(&e);
    return exchange(f, w, enc_view(&e), MSG_detour_probe, deadline_ns);
}

static enum detour_result probe(const struct finder *f)
{
    pthread_mutex_lock(&f->client->lock);
    const char *address = f->target->address, *told = f->target->told;
    pthread_mutex_unlock(&f->client->lock);
    enum detour_result result = probe_at(f, address);

    return result == DETOUR_BROKEN && told ? probe_at(f, told) : result;
}

static bool ping(struct finder *f, uint32_t via)
{
    const char *name = f->client->name;
    const struct msg_detour_ping m = {via, bytes_of(name, strnlen(name, DETOUR_NAME_MAX))};
    struct enc e CLEANUP(enc_finish) = {0};

    FRAME(&e, detour_ping, 0, &m);
    f->ping_ns = deadline_in(DETOUR_PING_MS);
    if (exchange(f, f->wire, enc_view(&e), MSG_status, deadline_in(DETOUR_SILENCE_MS)) ==
        DETOUR_WORKED)
        return true;
    wire_close(TAKE(f->wire));
    return false;
}

static enum detour_result take_path(struct finder *f, uint32_t via)
{
    struct wire_dial dial = reroute_dial(f->client, f->target, via);

    dial.started = f->started;
    wire_close(TAKE(f->wire));
    if (via && (wire_open(&dial, deadline_in(DETOUR_DIAL_MS), f->cancel, &f->wire, NULL) < 0 ||
                !ping(f, via)))
        return DETOUR_FAILED;
    pool_reroute(f->client, f->target, via, via != 0);
    return DETOUR_WORKED;
}

/* --- the thread ------------------------------------------------------------------------------- */

/* The lock is held. */
static enum detour_step next_step(const struct finder *f)
{
    uint32_t others[NODES_MAX] = {0};
    unsigned count = 0;
    uint64_t now_ns = clock_mono_ns();

    for (unsigned i = 0; i < client_known(f->client); i++) {
        const struct client_node *n = &f->client->nodes[i];
        if (n != f->target && !n->path.choice.via && now_ns >= n->path.broken_until_ns &&
            !g_str_has_prefix(n->address, "unix:"))
            others[count++] = n->id;
    }
    return detour_next(&f->target->path.choice, clock_mono_ms(), others, count);
}

/* The lock is held, but not meanwhile. */
static void run_step(struct finder *f, enum detour_step step)
{
    struct detour *d = &f->target->path.choice;
    uint32_t node = d->node;

    pthread_mutex_unlock(&f->client->lock);
    enum detour_result result = step == DETOUR_ASK     ? ask(f, node)
                                : step == DETOUR_PROBE ? probe(f)
                                                       : take_path(f, node);
    pthread_mutex_lock(&f->client->lock);
    detour_done(d, clock_mono_ms(), result);
}

/* Between steps. The lock is held, but not meanwhile. */
static void watch(struct finder *f)
{
    struct client_reroute *p = &f->target->path;

    pthread_mutex_unlock(&f->client->lock);
    bool lost = cancel_sleep(f->cancel, TURN_MS, 0) == 0 && f->wire &&
                (deadline_over(f->ping_ns) || wire_ended(f->wire)) && !ping(f, reroute_via(p)) &&
                !cancel_fired(f->cancel);
    if (lost)
        pool_reroute(f->client, f->target, 0, true);
    pthread_mutex_lock(&f->client->lock);
    if (lost) {
        detour_reset(&p->choice);
        detour_suspect(&p->choice);
    }
}

static void *finder_main(void *arg)
{
    g_autofree struct finder *f = arg;
    struct client *c = f->client;
    struct client_reroute *p = &f->target->path;

    pthread_mutex_lock(&c->lock);
    while (p->running) {
        enum detour_step step = next_step(f);
        if (step != DETOUR_NONE)
            run_step(f, step);
        else if (!detour_is_idle(&p->choice))
            watch(f);
        p->running = !c->stopping && !detour_is_idle(&p->choice);
        nap_step(&p->events);
        nap_wake(&p->events);
    }
    p->futile_until_ns = deadline_in(REMEMBER_MS);
    pthread_mutex_unlock(&c->lock);
    wire_close(f->wire);
    return NULL;
}

/* If there is no thread to be had, the next suspicion tries again. The lock is held; the thread
 * before needs it no more. */
static void start_finder(struct client *c, struct client_node *n)
{
    struct client_reroute *p = &n->path;
    struct finder *f = g_new(struct finder, 1);

    *f = (struct finder){.client = c, .target = n, .cancel = &c->keeper_cancel};
    if (p->joinable)
        (void)pthread_join(p->thread, NULL);
    p->running = p->joinable = thread_start_masked(&p->thread, finder_main, f) == 0;
    if (!p->running)
        g_free(f);
}

/* --- for other threads ------------------------------------------------------------------------ */

void reroute_suspect(struct client *c, struct client_node *n, bool broken)
{
    if (!reroute_is_allowed(c))
        return;
    pthread_mutex_lock(&c->lock);
    if (broken)
        n->path.broken_until_ns = deadline_in(REMEMBER_MS);
    detour_suspect(&n->path.choice);
    if (!n->path.running && !c->stopping)
        start_finder(c, n);
    pthread_mutex_unlock(&c->lock);
}

bool reroute_await_other(struct client *c, struct client_node *n, uint32_t via,
                         uint64_t deadline_ns)
{
    struct client_reroute *p = &n->path;
    int r = 0;

    pthread_mutex_lock(&c->lock);
    while (r == 0 && p->running && !reroute_via(p) && clock_mono_ns() >= p->futile_until_ns) {
        uint32_t seen = __atomic_load_n(&p->events, __ATOMIC_ACQUIRE);
        pthread_mutex_unlock(&c->lock);
        r = nap(&p->events, seen, deadline_ns, NULL);
        pthread_mutex_lock(&c->lock);
    }
    pthread_mutex_unlock(&c->lock);
    return reroute_via(p) != via && !deadline_over(deadline_ns);
}

void reroute_finish(struct client *c)
{
    for (unsigned i = 0; i < client_known(c); i++)
        if (c->nodes[i].path.joinable)
            (void)pthread_join(c->nodes[i].path.thread, NULL);
}
