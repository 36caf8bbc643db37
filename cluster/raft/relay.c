/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay.c - a leader sends entries once, to one follower, which passes them on to another.
 *
 * The core composes the same appends as ever, and only names the member through which one is to travel.
 * That member was sent the entries before, so the host may leave out their data. Heartbeats and answers
 * go directly. To Raft this is just another path, on which a message may be lost.
 *
 * An append that overtook another would be refused, and both would be sent again. So a member's route
 * changes only when all appends have arrived there, durably or not. Commits do not wait for that, since
 * the middle member goes on.
 */
#include "cluster/raft/core.h"

void raft_relay(struct raft *r, raft_id middle, raft_id last)
{
    ASSERT(middle != r->id && last != r->id && (middle != last || middle == RAFT_NONE));
    if (r->role == RAFT_LEADER)
        r->relay = (struct relay){middle, last};
}

void raft_relay_abort(struct raft *r)
{
    r->relay = (struct relay){0};
    for (unsigned i = 0; r->role == RAFT_LEADER && i < r->n_members; i++) {
        struct progress *p = &r->members[i];
        const bool in_doubt = p->via != RAFT_NONE && progress_in_transit(p);
        progress_route(p, RAFT_NONE);
        if (in_doubt)
            raft_ask_if_lost(r, p);
    }
}

/* The two may have swapped their places. Then the new middle member changes its route first. */
raft_id raft_relay_for(const struct raft *r, const struct progress *p)
{
    if (p->id != r->relay.last || p->state != PROGRESS_REPLICATE || p->next <= r->log.base)
        return RAFT_NONE;
    const struct progress *middle = raft_member(r, r->relay.middle);
    if (!middle || middle->state != PROGRESS_REPLICATE ||
        (middle->via && progress_in_transit(middle)))
        return RAFT_NONE;
    return middle->id;
}

raft_index raft_relay_limit(const struct raft *r, const struct progress *p)
{
    const raft_id via = raft_relay_for(r, p);
    if (via != p->via && progress_in_transit(p))
        return 0;
    return via != RAFT_NONE ? raft_member(r, via)->next - 1 : raftlog_last(&r->log);
}
