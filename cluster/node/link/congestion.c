/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/link/congestion.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/replica/transfer_policy.h"
#include "cluster/raft/quorum.h"

#define CONGESTED_MS 500 /* after the last sign of it; load comes in bursts */
#define REDIAL_MS    1000
#define NEAR_US      (TICK_MS * 1000 / 4) /* a round trip that cannot explain a tick's wait */

#define PACED_BYTES MIB(1)
#define PACED_RATE  MIB(8) /* a second: more than small writes need, and a part of any fast link */

static void measure(struct node *n, struct congestion *c, const struct conn *link)
{
    const struct net_backlog before = c->backlog;
    const bool is_quiet = before.unacked + (link->sent - c->sent) < CONGESTION_BYTES;
    if (!is_quiet) {
        c->backlog = conn_backlog(link);
        c->sent = link->sent;
    }
    c->delivered = c->backlog.acked - MIN(before.acked, c->backlog.acked);
    const uint64_t now_ns = n->env.mono_ns(n->env.ctx);
    c->was_late = now_ns - c->ticked_ns >= TICK_MS * UINT64_C(1500000);
    c->ticked_ns = now_ns;
    c->is_full = MIN(before.unsent, c->backlog.unsent) >= CONGESTION_BYTES;
    if (is_quiet || c->delivered > 0)
        c->moved_at = n->now;
    const bool has_waited = before.unacked >= c->delivered + CONGESTION_BYTES; /* a whole tick */
    if (has_waited)
        c->congested_until = n->now + TICKS(CONGESTED_MS);
    c->is_busy = c->is_full || (has_waited && c->backlog.round_trip_us < NEAR_US);
}

static bool others_are_fit(const struct node *n, const struct peer *p)
{
    for (unsigned i = 0; i < n->n_peers; i++)
        if (n->peers[i] != p && (!n->peers[i]->link || report_latest(n->peers[i])->slow_parts))
            return false;
    return n->n_peers > 1;
}

static bool commits_need(const struct node *n, const struct peer *p)
{
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = n->groups->pdata[i];
        if (g->leading && quorum_is_voter(raft_get_conf(g->raft), p->id) &&
            !transfer_serves_without(g, p->id))
            return true;
    }
    return false;
}

/* After each retransmission time-out, TCP sends all that has piled up at once. That fills this machine's link, and holds
 * up the small appends that commits wait for. But a larger backlog is a stream, which must not fall behind. And while
 * another member is missing, slow or behind, commits may wait for this one. */
static void pace_lossy_link(struct node *n, struct peer *p)
{
    struct congestion *c = &p->congestion;
    const bool paces = (report_latest(p)->slow_parts >> LOSSY_LINK & 1) &&
                       c->backlog.unacked < PACED_BYTES && others_are_fit(n, p) &&
                       !commits_need(n, p);
    if (paces != c->is_paced && n->env.net->ops->limit_rate && p->link->net && !p->link->closing)
        n->env.net->ops->limit_rate(p->link->net, paces ? PACED_RATE : 0);
    c->is_paced = paces;
}

static bool wants_control(const struct node *n, const struct peer *p)
{
    const struct congestion *c = &p->congestion;
    return n->now < c->congested_until && n->now - c->moved_at < n->config.election_ticks &&
           p->link && p->link->token == c->link && !p->link->via;
}

static void check_control(struct node *n, struct peer *p, bool link_changed)
{
    struct congestion *c = &p->congestion;
    struct conn *control = g_hash_table_lookup(n->conns, &c->control);
    if (control && !link_changed &&
        !(control->greeted && wants_control(n, p) && conn_is_stalled(control)))
        return;
    if (control)
        conn_close(control, LOG_DEBUG, link_changed ? "its link has ended" : "it stalls");
    asks_control_down(n, p->id);
    c->control = 0;
}

void congestion_tick(struct node *n, struct peer *p)
{
    struct congestion *c = &p->congestion;
    const uint64_t link = p->link ? p->link->token : 0;
    if (c->control)
        check_control(n, p, link != c->link);
    if (link != c->link)
        *c = (struct congestion){.link = link};
    if (p->link) {
        measure(n, c, p->link);
        pace_lossy_link(n, p);
    }
    if (c->control || n->now < c->dial_at || !wants_control(n, p))
        return;
    const struct conn *control = conn_dial(n, p, HELLO_BULK);
    c->control = control ? control->token : 0;
    c->dial_at = n->now + TICKS(REDIAL_MS);
}

struct conn *congestion_bypass(struct node *n, const struct peer *p)
{
    return wants_control(n, p) ? conn_find(n, p->congestion.control) : NULL;
}

void congestion_send_urgent(struct node *n, const struct peer *p, struct bytes frame)
{
    struct conn *control = congestion_bypass(n, p);
    if (control)
        (void)conn_send(control, frame);
    if (p->link)
        (void)conn_send(p->link, frame);
}
