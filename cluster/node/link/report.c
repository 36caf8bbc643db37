/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/link/report.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"

#define FRESH_TICKS (4 * NODE_REPORT_TICKS)

static const struct report none;

const struct report *report_latest(const struct peer *p)
{
    return p && p->link && p->report.link == p->link->token ? &p->report : &none;
}

bool peer_has_bad_link(const struct peer *p)
{
    return report_latest(p)->slow_parts & SLOW_LINK_PARTS;
}

const struct msg_node_report *report_fresh(const struct node *n, const struct peer *p)
{
    const struct report *r = report_latest(p);
    return n->now - r->at <= FRESH_TICKS ? &r->m : &none.m;
}

void report_send(struct node *n, const struct peer *p, const struct msg_node_report *m)
{
    if (!p || !p->link)
        return;
    enc_reset(&n->out);
    FRAME(&n->out, node_report, n->now, m);
    congestion_send_urgent(n, p, enc_view(&n->out));
}

int serve_node_report(struct conn *c, uint64_t id, struct bytes body)
{
    struct peer *p = c->peer;
    struct msg_node_report m;
    if (dec_node_report(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    /* Only a fresh report overrules this one, for the numbers begin again in a new process. */
    if (!p->link || (id <= p->report.serial && report_fresh(c->node, p) != &none.m))
        return 0;
    struct report *r = &p->report;
    *r = (struct report){.link = p->link->token, .serial = id, .at = c->node->now, .m = m};
    r->m.verdicts = NULL;
    r->m.n_verdicts = 0;
    for (uint32_t i = 0; i < m.n_verdicts; i++) {
        const unsigned part = m.verdicts[i].part;
        if (part >= SLOW_PARTS) /* of a later release */
            continue;
        r->verdicts[part] = m.verdicts[i];
        r->slow_parts |= 1U << part;
    }
    return 0;
}
