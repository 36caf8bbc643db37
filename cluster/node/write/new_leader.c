/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/write/new_leader.h"
#include "cluster/node/part.h"

int new_leader_admit(struct group *g, struct write_request *w)
{
    if (g->leading)
        return 0;
    return stage_park(g, w, STAGE_NEW_LEADER) ? STAGE_TAKEN : STAGE_FULL;
}

static bool is_ready(const struct parked *p)
{
    return p->group->leading;
}

static void resume(struct group *g)
{
    stage_resume_ready(g, STAGE_NEW_LEADER, is_ready);
}

static void drop(struct group *g)
{
    stage_cancel_all(g, STAGE_NEW_LEADER, 0);
}

static void refuse(struct group *g)
{
    stage_cancel_all(g, STAGE_NEW_LEADER, -ERR_NOT_LEADER);
}

/* A leadership that was won and lost in one round ends without `yield`. */
static bool was_deposed(const struct group *g)
{
    return g->stages->parked[STAGE_NEW_LEADER].length > 0 && !group_is_leader(g);
}

static void refuse_if_deposed(struct group *g)
{
    if (was_deposed(g))
        refuse(g);
}

const struct replica_part new_leader_part = {
    .destroy = drop,
    .tick = resume,
    .yield = refuse,
    .has_work = was_deposed,
    .propose = refuse_if_deposed,
};
