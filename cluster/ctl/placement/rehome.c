/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/placement/rehome.h"

/* A new leader of group 0 may lag for a moment behind what the one before it has told. */
#define STRANGE_MAX 2

static bool home_is(const struct capacity_group *h, const struct group_member *nodes, uint32_t n)
{
    bool all = n == h->home.n;
    for (uint32_t i = 0; i < n; i++)
        all &= node_set_has(&h->home, nodes[i].node);
    return all;
}

bool rehome_see(struct rehome *r, const struct group_place *now, unsigned n_voters)
{
    if (r->state == REHOME_MOVED || r->state == REHOME_GIVEN_UP)
        return false;
    if (home_is(&r->to, now->home, now->n_home)) {
        bool counts = home_is(&r->to, now->held, now->n_held) && n_voters == r->to.home.n;
        r->state = counts ? REHOME_MOVED : REHOME_MOVES;
        r->strange = 0;
        return false;
    }
    if (r->state == REHOME_PLANNED && home_is(&r->was, now->home, now->n_home)) {
        r->strange = 0;
        return true;
    }
    if (++r->strange >= STRANGE_MAX)
        r->state = REHOME_GIVEN_UP;
    return false;
}

const char *rehome_text(enum rehome_state state)
{
    static const char *const names[] = {"planned", "moving", "moved", "given up"};
    return names[state];
}
