/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/slow/sampler.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"

#define MEASUREMENTS_MAX 64
#define FRAME_BYTES      KIB(48) /* larger ones would move the connection to a thread */
#define FIRST_OFFER_PART 6
#define DRAIN_MS         200 /* for the last padding to leave */

struct measurement {
    uint32_t asker;
    uint64_t ticket;
    struct msg_link_measure asked;
    uint64_t
        link; /* token; 0: it has ended, and is kept to recognize a second copy of its request */
    uint64_t
        offer; /* bytes a tick; it doubles until the link is full, so that the queue stays short */
    unsigned ticks, full_ticks;
    uint64_t sent;            /* conn.sent after the last tick */
    struct net_backlog began; /* after the warm-up */
    uint64_t began_ns;
};

struct sampler {
    sample_fn *on_sample;
    uint64_t last_ticket;
    struct measurement all[MEASUREMENTS_MAX];
    unsigned next; /* places are reused in turn */
};

static void pad(struct conn *link, uint64_t bytes)
{
    static const uint8_t zeros[FRAME_BYTES];
    link->node->counters.padding_bytes += bytes;
    while (bytes > 0) {
        const struct msg_padding m = {bytes_of(zeros, MIN(bytes, sizeof(zeros)))};
        CONN_ANSWER(link->node, link->token, padding, 0, &m);
        bytes -= m.zeros.n;
    }
}

static void answer(struct node *n, const struct measurement *m, const struct net_backlog *end)
{
    const uint64_t ms = MAX((n->env.mono_ns(n->env.ctx) - m->began_ns) / 1000000, 1);
    const struct peer *asker = peer_find(n, m->asker);
    const struct msg_link_sample sample = {
        .rate = (end->acked - MIN(m->began.acked, end->acked)) * 1000 / ms,
        .was_full = m->full_ticks >= TICKS(m->asked.ms) * 2 / 3,
        .segments = end->segments - m->began.segments,
        .lost = meter_lost(&m->began, end),
    };
    if (m->asker == n->config.id) {
        n->sampler->on_sample(n, m->ticket, &sample);
    } else if (asker && asker->link) {
        enc_reset(&n->out);
        FRAME(&n->out, link_sample, m->ticket, &sample);
        congestion_send_urgent(n, asker, enc_view(&n->out));
    }
}

/* False: it has ended. */
static bool advance(struct node *n, struct measurement *m)
{
    struct conn *link = conn_find(n, m->link);
    if (!link)
        return false;
    const struct net_backlog now = conn_backlog(link);
    const uint64_t fresh = link->sent - m->sent;
    const bool is_full = now.unsent > fresh; /* some bytes have waited for a whole tick */
    if (m->ticks <= TICKS(SAMPLE_WARM_UP_MS)) {
        m->began = now;
        m->began_ns = n->env.mono_ns(n->env.ctx);
    } else {
        m->full_ticks += is_full;
    }
    if (m->ticks++ == TICKS(SAMPLE_WARM_UP_MS) + TICKS(m->asked.ms)) {
        answer(n, m, &now);
        return false;
    }
    if (!is_full)
        m->offer =
            MIN(MAX(2 * m->offer, m->asked.tick_bytes / FIRST_OFFER_PART + 1), m->asked.tick_bytes);
    const uint64_t padding = m->offer - MIN(MAX(now.unsent, fresh), m->offer);
    if (padding > 0 && m->offer >= CONGESTION_BYTES)
        link->peer->meter.padded_until = n->now + TICKS(DRAIN_MS);
    pad(link, padding);
    m->sent = link->sent;
    return true;
}

void sampler_tick(struct node *n)
{
    for (struct measurement *m = n->sampler->all; m < n->sampler->all + MEASUREMENTS_MAX; m++)
        if (m->link && !advance(n, m))
            m->link = 0;
}

static void begin(struct node *n, uint32_t asker, uint64_t ticket,
                  const struct msg_link_measure *asked)
{
    struct sampler *s = n->sampler;
    const struct peer *to = peer_find(n, asked->to);
    for (unsigned i = 0; i < MEASUREMENTS_MAX; i++)
        if (s->all[i].asker == asker && s->all[i].ticket == ticket)
            return;
    for (unsigned i = 0; i < MEASUREMENTS_MAX && meter_covers(to); i++) {
        struct measurement *m = &s->all[s->next++ % MEASUREMENTS_MAX];
        if (!m->link) {
            *m = (struct measurement){asker, ticket, *asked, to->link->token,
                                      .sent = to->link->sent};
            return;
        }
    }
}

uint64_t sampler_ask(struct node *n, uint32_t from, const struct msg_link_measure *m)
{
    const uint64_t ticket = ++n->sampler->last_ticket;
    const struct peer *p = peer_find(n, from);
    if (from == n->config.id) {
        begin(n, from, ticket, m);
    } else if (p && p->link) {
        enc_reset(&n->out);
        FRAME(&n->out, link_measure, ticket, m);
        congestion_send_urgent(n, p, enc_view(&n->out));
    }
    return ticket;
}

int serve_link_measure(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_link_measure m;
    if (dec_link_measure(body, &c->node->scratch, &m) < 0 || m.ms > SAMPLE_MS_MAX ||
        m.tick_bytes > SAMPLE_TICK_BYTES_MAX)
        return MALFORMED;
    begin(c->node, c->peer->id, id, &m);
    return 0;
}

int serve_link_sample(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_link_sample m;
    if (dec_link_sample(body, &c->node->scratch, &m) < 0 || m.lost > m.segments)
        return MALFORMED;
    c->node->sampler->on_sample(c->node, id, &m);
    return 0;
}

int serve_padding(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_padding m;
    return dec_padding(body, &c->node->scratch, &m) < 0 ? MALFORMED : 0;
}

void sampler_init(struct node *n, sample_fn *on_sample)
{
    n->sampler = g_new0(struct sampler, 1);
    n->sampler->on_sample = on_sample;
    n->sampler->last_ticket =
        n->started_wall_ns; /* the others remember those of the last process */
}

void sampler_finish(struct node *n)
{
    g_free(TAKE(n->sampler));
}
