/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/flow/saturation.h"
#include "cluster/node/link/peer.h"

#define PERIOD_TICKS TICKS(2000)
/* More than a few writes, which is the least that the leaders' windows can send. */
#define LOADED_BATCH_BYTES MIB(2)

struct sums {
    uint64_t writes, write_ns;
    unsigned ticks, link_ticks, log_ticks;
};

struct saturation {
    struct sums current, previous;
};

void saturation_init(struct node *n)
{
    n->saturation = g_new0(struct saturation, 1);
}

void saturation_finish(struct node *n)
{
    g_free(TAKE(n->saturation));
}

static bool a_link_is_full(const struct node *n)
{
    for (unsigned i = 0; i < n->n_peers; i++)
        if (n->peers[i]->congestion.is_full)
            return true;
    return false;
}

void saturation_tick(struct node *n)
{
    struct saturation *s = n->saturation;
    s->current.link_ticks += a_link_is_full(n);
    s->current.log_ticks += n->log_busy;
    if (++s->current.ticks == PERIOD_TICKS)
        *s = (struct saturation){.previous = s->current};
}

void saturation_count_write(struct node *n, uint64_t took_ns)
{
    n->saturation->current.writes++;
    n->saturation->current.write_ns += took_ns;
}

bool saturation_delays(const struct group *g)
{
    struct node *n = g->node;
    const struct raft_conf *conf = raft_get_conf(g->raft);
    unsigned full = 0;
    for (unsigned i = 0; i < conf->n_voters; i++) {
        const struct peer *p = peer_find(n, conf->voters[i]);
        full += p && (!p->link || p->congestion.is_full);
    }
    return 2 * full >= conf->n_voters || (n->log_busy && n->submitted_bytes > LOADED_BATCH_BYTES);
}

struct saturation_figures saturation_figures(const struct node *n)
{
    const struct sums *a = &n->saturation->current, *b = &n->saturation->previous;
    const unsigned ticks = MAX(a->ticks + b->ticks, 1);
    return (struct saturation_figures){
        .write_ms = (a->write_ns + b->write_ns) / MAX(a->writes + b->writes, 1) / 1000000,
        .link_percent = 100 * (a->link_ticks + b->link_ticks) / ticks,
        .log_percent = 100 * (a->log_ticks + b->log_ticks) / ticks,
    };
}
