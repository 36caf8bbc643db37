/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/snapshot_policy.h"
#include "cluster/raft/quorum.h"

struct followers {
    const struct node *node;
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    unsigned n; /* 0 unless this replica leads */
};

static void followers_get(const struct group *g, struct followers *ret)
{
    ret->node = g->node;
    ret->n = raft_get_progress(g->raft, ret->view, ARRAY_LEN(ret->view));
}

static const struct raft_progress_view *follower(const struct followers *f, raft_id id)
{
    for (unsigned i = 0; i < f->n; i++)
        if (f->view[i].id == id)
            return &f->view[i];
    return NULL;
}

static uint64_t can_acknowledge(const void *ctx, raft_id voter, raft_id fellow)
{
    const struct followers *f = ctx;
    const struct raft_progress_view *v = follower(f, voter);
    if (voter == f->node->config.id)
        return true;
    return v && v->state != 's' && !v->suspect &&
           v->ticks_since_heard < f->node->config.election_ticks;
}

bool snapshot_is_urgent(const struct group *g, raft_id to)
{
    const struct raft_conf *conf = raft_get_conf(g->raft);
    struct followers f;
    if (!quorum_is_voter(conf, to))
        return false;
    followers_get(g, &f);
    return quorum_reached(conf, can_acknowledge, &f) == 0;
}
