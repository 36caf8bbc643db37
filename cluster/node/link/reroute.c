/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/link/reroute.h"
#include "cluster/node/link/conn.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"

#define CHECK_TICKS TICKS(200)
/* The higher id waits for so many checks: two links that are dialed at once replace each other. */
#define HEAD_START 2u

static uint64_t now_ms(const struct node *n)
{
    return n->now * TICK_MS;
}

bool reroute_is_connecting(const struct peer *p)
{
    return p->path.attempt && !p->path.attempt->probe;
}

bool reroute_is_direct(const struct peer *p)
{
    const struct conn *c = p->link;
    return c && !c->closing && !c->via && p->path.stalls == 0;
}

/* --- steps ------------------------------------------------------------------------------------ */

static void drop_attempt(struct peer *p)
{
    if (p->path.attempt)
        conn_close(TAKE(p->path.attempt), LOG_DEBUG, "the attempt is over");
}

static void await_attempt(struct node *n, struct peer *p, struct conn *c)
{
    p->path.attempt = c;
    if (!c)
        detour_done(&p->path.choice, now_ms(n), DETOUR_FAILED);
}

static void probe(struct node *n, struct peer *p, bool by_file, bool last_address)
{
    p->path.by_file = by_file;
    p->path.last_address = last_address;
    await_attempt(n, p, conn_dial_probe(n, p, peer_address(n, p, by_file)));
}

static void end_attempt(struct node *n, struct peer *p, enum detour_result result)
{
    bool again = p->path.attempt->probe && result == DETOUR_BROKEN && !p->path.last_address;
    drop_attempt(p);
    if (again)
        probe(n, p, !p->path.by_file, true);
    else
        detour_done(&p->path.choice, now_ms(n), result);
}

static void begin_step(struct node *n, struct peer *p)
{
    struct detour *d = &p->path.choice;
    const struct msg_detour_ask ask = {p->id};
    uint32_t others[NODES_MAX] = {0};
    unsigned count = 0;
    for (unsigned i = 0; i < n->n_peers; i++)
        if (n->peers[i] != p && reroute_is_direct(n->peers[i]))
            others[count++] = n->peers[i]->id;
    switch (detour_next(d, now_ms(n), others, count)) {
    case DETOUR_NONE:
        break;
    case DETOUR_ASK:
        p->path.asked_at = n->now;
        CONN_ANSWER(n, peer_find(n, d->node)->link->token, detour_ask, 0, &ask);
        break;
    case DETOUR_PROBE:
        probe(n, p, p->by_file, strcmp(peer_address(n, p, true), p->address) == 0);
        break;
    case DETOUR_CONNECT:
        await_attempt(n, p, conn_dial_via(n, p, d->node, p->path.started));
        break;
    }
}

static bool is_asking(const struct peer *p)
{
    return p->path.choice.running && p->path.choice.step == DETOUR_ASK;
}

int serve_detour_offer(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_detour_offer m;
    if (dec_detour_offer(body, &n->scratch, &m) < 0)
        return MALFORMED;
    struct peer *p = peer_find(n, m.node);
    if (!p || !is_asking(p) || p->path.choice.node != c->peer->id)
        return 0; /* too late */
    p->path.started = m.started;
    detour_done(&p->path.choice, now_ms(n), m.status == 0 ? DETOUR_WORKED : DETOUR_FAILED);
    return 0;
}

void reroute_send_probe(struct conn *c)
{
    struct enc *out = &c->node->out;
    enc_reset(out);
    detour_frame_probe(out);
    (void)conn_send(c, enc_view(out)); /* lost: the probe times out */
}

void reroute_probe_answered(struct conn *c, unsigned type)
{
    struct peer *p = c->peer;
    if (!p) {
        conn_close(c, LOG_WARN, "a frame after a probe");
        return;
    }
    ASSERT(p->path.attempt == c); /* any other is closing */
    bool worked = type == MSG_detour_probe && c->cert_node == p->id;
    if (worked)
        p->by_file = p->path.by_file;
    end_attempt(c->node, p, worked ? DETOUR_WORKED : DETOUR_FAILED);
}

/* --- the link --------------------------------------------------------------------------------- */

static void ping(struct conn *link)
{
    const struct msg_detour_ping m = {.via = link->via};
    CONN_ANSWER(link->node, link->token, detour_ping, 0, &m);
}

/* State transfers that are under way on another path dial again, and resume. */
static void follow_link(const struct conn *link)
{
    struct node *n = link->node;
    if (link->via)
        node_log(n, LOG_WARN, "detour node=%u via=%u why=\"the direct link is broken\"",
                 link->peer->id, link->via);
    for (GList *l = n->conn_list.head; l; l = l->next) {
        struct conn *c = l->data;
        if (c->peer == link->peer && c->dialed && c->purpose == HELLO_BULK && c->via != link->via)
            conn_close(c, LOG_INFO, "the link has taken another path");
    }
}

int serve_detour_ping(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_detour_ping m;
    if (dec_detour_ping(body, &n->scratch, &m) < 0 || m.via == 0 || m.name.n > DETOUR_NAME_MAX ||
        c->dialed)
        return MALFORMED;
    if (!c->via) {
        c->via = m.via;
        c->via_name = g_strndup(m.name.n ? (const char *)m.name.p : "", m.name.n);
        if (c->peer && c->peer->link == c)
            follow_link(c);
    }
    c->pinged_at = n->now;
    conn_answer_status(n, c->token, id, 0, 0, NULL);
    return 0;
}

static void reset(struct peer *p)
{
    drop_attempt(p);
    detour_reset(&p->path.choice);
}

void reroute_link_up(struct conn *c)
{
    struct peer *p = c->peer;
    p->path.stalls = 0;
    if (p->path.attempt == c) {
        p->path.attempt = NULL;
        detour_done(&p->path.choice, now_ms(c->node), DETOUR_WORKED);
    } else {
        reset(p);
    }
    if (c->via)
        ping(c);
    follow_link(c);
}

void reroute_closed(struct conn *c, int err)
{
    struct peer *p = c->peer;
    bool broken = err == -ERR_UNREACHABLE;
    if (p->path.attempt == c)
        end_attempt(c->node, p, broken ? DETOUR_BROKEN : DETOUR_FAILED);
    else if (p->dialing == c && !p->link && broken)
        detour_suspect(&p->path.choice);
}

static void watch_detour(struct node *n, struct peer *p)
{
    if (n->now - p->heard_at > TICKS(DETOUR_SILENCE_MS))
        conn_close(p->link, LOG_WARN, "the detour is silent");
    else if (p->link->dialed && n->now % TICKS(DETOUR_PING_MS) == 0)
        ping(p->link);
}

static void watch_direct(const struct node *n, struct peer *p)
{
    const struct conn *c = p->link ? p->link : p->dialing;
    p->path.stalls = c && conn_is_stalled(c) ? p->path.stalls + 1 : 0;
    if (p->path.stalls > (n->config.id < p->id ? 0 : HEAD_START))
        detour_suspect(&p->path.choice);
}

void reroute_tick(struct node *n, struct peer *p)
{
    struct detour *d = &p->path.choice;
    if (!n->env.net->ops->dial_via)
        return;
    if (p->link && p->link->via)
        watch_detour(n, p);
    else if (n->now % CHECK_TICKS == 0)
        watch_direct(n, p);
    /* On the way back, the other side closes the detour before its hello arrives. */
    if (d->via && !p->link && !reroute_is_connecting(p)) {
        reset(p);
        detour_suspect(d);
    }
    if (p->path.attempt && conn_is_stalled(p->path.attempt))
        end_attempt(n, p, DETOUR_BROKEN);
    if (is_asking(p) && n->now - p->path.asked_at > TICKS(DETOUR_ASK_MS))
        detour_done(d, now_ms(n), DETOUR_FAILED);
    if (!detour_is_idle(d))
        begin_step(n, p);
}
