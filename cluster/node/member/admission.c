/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/admission.h"
#include "cluster/base/proto/counters.h"
#include "cluster/node/member/quarantine.h"
#include "cluster/node/replica/group.h"

/* Within this time a first member dials each silent peer three times (link/peer.c). */
#define LISTEN_MS 4000
/* Other refusals have the same error code, but only this one has these words. */
#define REFUSAL_WORDS "another data directory"

static bool is_new(const struct node *n)
{
    return n->started_empty && n->now < TICKS(LISTEN_MS);
}

static bool log_is_empty(struct node *n)
{
    return n->started_empty && group_last_index(node_group(n, 0)) == 0;
}

bool admission_is_pending(struct node *n)
{
    if (!is_new(n) || !log_is_empty(n))
        return false;
    for (unsigned i = 0; i < n->n_peers; i++)
        if (!n->peers[i]->admission.accepts_us)
            return true;
    return false;
}

void admission_told(struct node *n, struct peer *p, const struct msg_status *m)
{
    if (m->status != ERR_WRONG_CLUSTER || m->detail.n == 0 ||
        !memmem(m->detail.p, m->detail.n, REFUSAL_WORDS, strlen(REFUSAL_WORDS)))
        return;
    if (!p->admission.refuses_us)
        node_log(n, LOG_ERROR, "refused by=%u: it knows this node with another data directory",
                 p->id);
    p->admission.refuses_us = true;
    /* A new node may have entries already: the founder of a cluster that began with one node knows
     * no member to wait for, and has elected itself. */
    if (is_new(n) || log_is_empty(n))
        quarantine_enter(n, QUARANTINE_REFUSED);
}

void admission_counters(struct node *n, struct counter_list *list)
{
    for (unsigned i = 0; i < n->n_peers; i++) {
        const struct peer *p = n->peers[i];
        if (p->admission.refused)
            counter_add_flag(list, PEER_REFUSES, p->id);
        if (p->admission.refuses_us)
            counter_add_flag(list, PEER_REFUSED_BY, p->id);
    }
}
