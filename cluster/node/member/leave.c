/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/leave.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/member/lives.h"

/* Is the group still ours to hand over, or without a leader that we know of? */
static bool waits(const struct group *g)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    return g->leaving && (s.leader == RAFT_NONE || s.leader == s.id);
}

static void leave_hand_over(struct group *g)
{
    raft_id to = fitness_successor(g);
    if (to == RAFT_NONE || !group_is_leader(g))
        return;
    int err = fitness_hand_over(g, to, "this node stops");
    g->leaving = err == 0 || err == -ERR_BUSY; /* BUSY: it is being handed over already */
}

void leave_tick(struct node *n)
{
    bool busy = false;
    if (!n->left)
        return;
    for (guint i = 0; i < n->groups->len; i++)
        busy |= waits(g_ptr_array_index(n->groups, i));
    busy = busy || lives_flush(n);
    if (busy && n->now - n->leave_at < n->config.election_ticks)
        return;
    void (*left)(void *ctx) = n->left;
    n->left = NULL;
    left(n->left_ctx);
}

void node_leave(struct node *n, void (*left)(void *ctx), void *ctx)
{
    n->left = left;
    n->left_ctx = ctx;
    n->leave_at = n->now;
    for (guint i = 0; i < n->groups->len; i++)
        leave_hand_over(g_ptr_array_index(n->groups, i));
    leave_tick(n);
}
