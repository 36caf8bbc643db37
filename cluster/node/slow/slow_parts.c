/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/slow/slow_parts.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/slow/slow_disk.h"
#include "cluster/node/slow/slow_link.h"
#include "cluster/node/slow/verdict.h"

/* A change is repeated for so long, in case a link's queue was full. */
#define REPEAT_TICKS (4 * NODE_REPORT_TICKS)

static void send_reports(struct node *n)
{
    struct slow_verdict verdicts[SLOW_PARTS];
    struct msg_node_report m = slow_disk_figures(n);
    m.unfit = (uint8_t)fitness_to_report(n);
    m.verdicts = verdicts;
    m.n_verdicts = verdicts_list(n, verdicts);
    /* If all disks stall at once, each leader must know that before its own write is overdue. */
    const uint64_t writing = node_log_ticks(n), step = MAX(n->config.election_ticks / 3, 1);
    const bool is_urgent = m.unfit != n->reported_unfit || (writing > 0 && writing % step == 0);
    if (m.unfit != n->reported_unfit)
        n->report_until = n->now + REPEAT_TICKS;
    n->reported_unfit = m.unfit;
    if (!is_urgent && n->now % NODE_REPORT_TICKS != 0)
        return;
    const bool has_news = is_urgent || m.unfit || m.log_us || m.read_us || m.wants_read_time ||
                          n->now < n->report_until;
    for (unsigned i = 0; i < n->n_peers; i++) {
        const struct peer *p = n->peers[i];
        m.link_is_full = meter_blames_peer(n, p);
        m.link_loss = (uint16_t)p->meter.loss;
        if (has_news || m.link_is_full || m.link_loss)
            report_send(n, p, &m);
    }
}

void slow_parts_tick(struct node *n)
{
    slow_disk_tick(n);
    slow_link_tick(n);
    verdicts_tick(n);
    send_reports(n);
}

void slow_parts_init(struct node *n)
{
    verdicts_init(n);
    slow_disk_init(n);
    slow_link_init(n);
}

void slow_parts_finish(struct node *n)
{
    slow_link_finish(n);
    slow_disk_finish(n);
    verdicts_finish(n);
}
