/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/proto/heal_state.h"

void heal_state_decode(struct bytes value, struct heal_state *ret)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct msg_heal_record m;
    *ret = (struct heal_state){0};
    if (value.n == 0 || dec_heal_record(value, &a, &m) < 0)
        return;
    ret->pause = (enum heal_pause)m.pause;
    for (; ret->n_nodes < m.n_nodes; ret->n_nodes++)
        ret->nodes[ret->n_nodes] = m.nodes[ret->n_nodes];
    for (; ret->n_groups < m.n_groups; ret->n_groups++)
        ret->groups[ret->n_groups] = m.groups[ret->n_groups];
}

void heal_state_encode(const struct heal_state *s, struct enc *e)
{
    struct heal_state copy = *s; /* a message's lists are not const */
    const struct msg_heal_record m = {
        .pause = (uint8_t)s->pause,
        .n_nodes = s->n_nodes,
        .nodes = copy.nodes,
        .n_groups = MIN(s->n_groups, GROUPS_MANUAL_MAX + 1), /* more might not fit a record */
        .groups = copy.groups,
    };
    if (s->n_nodes > 0 || s->n_groups > 0)
        enc_heal_record(e, &m);
}

const struct heal_node *heal_state_node(const struct heal_state *s, uint32_t node)
{
    for (unsigned i = 0; i < s->n_nodes; i++)
        if (s->nodes[i].node == node)
            return &s->nodes[i];
    return NULL;
}

const struct heal_group *heal_state_group(const struct heal_state *s, uint32_t gid)
{
    for (unsigned i = 0; i < s->n_groups; i++)
        if (s->groups[i].gid == gid)
            return &s->groups[i];
    return NULL;
}

unsigned heal_state_rebuilding(const struct heal_state *s)
{
    unsigned n = 0;
    for (unsigned i = 0; i < s->n_groups; i++)
        n += s->groups[i].status == HEAL_REBUILDING;
    return n;
}

unsigned heal_state_blocked(const struct heal_state *s)
{
    return s->n_groups - heal_state_rebuilding(s);
}
