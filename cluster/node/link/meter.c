/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/link/meter.h"
#include "cluster/node/link/peer.h"

#define FULL_TICKS   TICKS(200)
#define RATE_TICKS   8
#define LOOK_BYTES   KIB(2) /* with less traffic, a look for losses is not worth a system call */
#define LOSS_HOLD_MS 3000
/* So many lost segments give a figure. If a thousand others come first, the loss does not matter. */
#define LOST_MIN     6
#define SEGMENTS_MAX 1000

bool meter_covers(const struct peer *p)
{
    return p && p->link && p->link->is_remote && !p->link->via && !p->link->closing;
}

uint32_t meter_lost(const struct net_backlog *before, const struct net_backlog *after)
{
    const int32_t lost = (int32_t)(after->retransmitted - before->retransmitted);
    return lost < 0 ? 0 : MIN((uint32_t)lost, after->segments - before->segments);
}

static void count_losses(const struct node *n, struct link_meter *m, const struct conn *link)
{
    if (n->now - m->counted_at > TICKS(LOSS_HOLD_MS))
        m->loss = 0;
    if (link->sent - m->sent < LOOK_BYTES)
        return;
    const struct net_backlog now = conn_backlog(link);
    const uint64_t segments = now.segments - m->counted.segments,
                   lost = meter_lost(&m->counted, &now);
    m->sent = link->sent;
    if (lost < LOST_MIN && segments < SEGMENTS_MAX)
        return;
    m->loss = (unsigned)(1000 * lost / segments);
    m->counted = now;
    m->counted_at = n->now;
}

void meter_tick(struct node *n, struct peer *p)
{
    struct link_meter *m = &p->meter;
    const uint64_t link = meter_covers(p) ? p->link->token : 0;
    if (link != m->link)
        *m = (struct link_meter){.link = link};
    if (!link || n->now < m->padded_until)
        return;
    m->rate = (m->rate * (RATE_TICKS - 1) + p->congestion.delivered) / RATE_TICKS;
    if (p->congestion.is_full)
        m->fullness += m->fullness < 2 * FULL_TICKS;
    else
        m->fullness -= m->fullness > 0;
    m->stays_full = m->fullness >= FULL_TICKS;
    if (n->now % NODE_REPORT_TICKS == 0)
        count_losses(n, m, p->link);
}

bool meter_blames_peer(const struct node *n, const struct peer *p)
{
    bool is_alone = p->meter.stays_full;
    for (unsigned i = 0; p->meter.stays_full && i < n->n_peers; i++) {
        const struct link_meter *other = &n->peers[i]->meter;
        if (2 * other->rate > 5 * p->meter.rate)
            return true;
        is_alone &= other == &p->meter || other->fullness == 0;
    }
    return is_alone;
}

bool meter_client_stays_full(struct node *n)
{
    bool found = false;
    for (GList *l = n->conn_list.head; l; l = l->next) {
        struct conn *c = l->data;
        if (c->peer || !c->is_remote)
            continue;
        const bool is_quiet = c->unsent_seen + (c->sent - c->sent_seen) < CONGESTION_BYTES;
        const uint64_t unsent = is_quiet ? 0 : conn_backlog(c).unsent;
        found |= MIN(c->unsent_seen, unsent) >= CONGESTION_BYTES;
        c->unsent_seen = unsent;
        c->sent_seen = c->sent;
    }
    return found;
}

struct machine_traffic meter_machine(const struct node *n)
{
    struct machine_traffic t = {.at_ns = n->env.mono_ns(n->env.ctx)};
    const struct conn *link = NULL;
    for (unsigned i = 0; i < n->n_peers; i++) {
        if (!meter_covers(n->peers[i]))
            continue;
        link = n->peers[i]->link;
        const struct net_backlog b = conn_backlog(link);
        t.links.sent += b.acked;
        t.links.received += b.received;
    }
    if (link && n->env.net->ops->traffic)
        t.interface = n->env.net->ops->traffic(link->net);
    return t;
}

/* A counter falls when a link ends. */
static uint64_t growth(uint64_t before, uint64_t after)
{
    return after - MIN(before, after);
}

struct net_traffic meter_rates(const struct machine_traffic *before,
                               const struct machine_traffic *after)
{
    const uint64_t ms = MAX((after->at_ns - before->at_ns) / 1000000, 1);
    const uint64_t sent = MAX(growth(before->interface.sent, after->interface.sent),
                              growth(before->links.sent, after->links.sent));
    const uint64_t received = MAX(growth(before->interface.received, after->interface.received),
                                  growth(before->links.received, after->links.received));
    return (struct net_traffic){sent * 1000 / ms, received * 1000 / ms};
}
