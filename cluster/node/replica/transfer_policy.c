/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/transfer_policy.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/replica/pace.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/table.h"
#include "cluster/raft/quorum.h"

/* The other node may pass the leadership on again, for its own reasons. */
#define RETURN_AGAIN_MS 60000

struct followers {
    const struct node *node;
    const struct group *group;
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    unsigned n; /* 0 unless this replica leads */
    raft_id spared;
};

static void followers_get(const struct group *g, struct followers *ret)
{
    ret->node = g->node;
    ret->group = g;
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

bool transfer_is_urgent(const struct group *g, raft_id to)
{
    const struct raft_conf *conf = raft_get_conf(g->raft);
    struct followers f;
    if (!quorum_is_voter(conf, to))
        return false;
    followers_get(g, &f);
    return quorum_reached(conf, can_acknowledge, &f) == 0;
}

static uint64_t keeps_up(const void *ctx, raft_id voter, raft_id fellow)
{
    const struct followers *f = ctx;
    const struct raft_progress_view *v = follower(f, voter);
    return voter == f->node->config.id || (voter != f->spared && v && v->caught_up);
}

bool transfer_can_spare(const struct group *g, raft_id id)
{
    const struct raft_conf *conf = raft_get_conf(g->raft);
    struct followers f = {.spared = id};
    followers_get(g, &f);
    const struct raft_progress_view *v = follower(&f, id);
    return conf->n_voters <= 2 || !v || v->state == 's' || quorum_reached(conf, keeps_up, &f) > 0;
}

static uint64_t serves(const void *ctx, raft_id voter, raft_id fellow)
{
    const struct followers *f = ctx;
    return keeps_up(f, voter, fellow) && can_acknowledge(f, voter, fellow) &&
           !refill_is_asking(f->group, voter);
}

bool transfer_serves_without(const struct group *g, raft_id id)
{
    struct followers f = {.spared = id};
    followers_get(g, &f);
    return g->leading && quorum_reached(raft_get_conf(g->raft), serves, &f) > 0;
}

static bool can_lead(const struct group *g, raft_id id)
{
    struct followers f;
    followers_get(g, &f);
    const struct raft_progress_view *v = follower(&f, id);
    return v && v->caught_up && !fitness_has_better(g, id);
}

void transfer_return_leadership(struct group *g, raft_id to, raft_id other, uint64_t saved)
{
    struct node *n = g->node;
    /* A hand-over may stop clients for an election time-out: it must save at least as much. */
    const uint64_t cost = (uint64_t)n->config.election_ticks * pace_tick_bytes(n);
    if (saved < cost || n->now < g->return_again)
        return;
    g_autofree char *why = g_strdup_printf("n%u has part of its snapshot", to);
    if (!group_hands_over(g) && can_lead(g, other) && fitness_hand_over(g, other, why) == 0)
        g->return_again = n->now + TICKS(RETURN_AGAIN_MS);
}
