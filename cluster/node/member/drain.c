/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/drain.h"
#include "cluster/base/search.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/table.h"

bool drain_has(const struct node *n, uint32_t id)
{
    const struct group *g0 = node_group((struct node *)n, 0);
    const struct kv_node *record = g0 && g0->kv ? kv_node(g0->kv, id) : NULL;
    return record && record->state == NODE_DRAINED;
}

void drain_tick(struct node *n)
{
    n->drained = drain_has(n, n->config.id);
}

bool node_drained(const struct node *n)
{
    return n->drained;
}

/* --- handing over ----------------------------------------------------------------------------- */

raft_id drain_heir(const struct group *g)
{
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    const struct raft_progress_view *best = NULL;
    raft_id to = raft_transfer_choice(g->raft);
    if (to == RAFT_NONE || (!drain_has(g->node, to) && !refill_is_asking(g, to)))
        return to;
    unsigned count = raft_get_progress(g->raft, view, ARRAY_LEN(view));
    for (unsigned i = 0; i < count; i++) {
        const struct raft_progress_view *v = &view[i];
        if (v->voter && v->caught_up && !v->suspect && v->id != g->node->config.id &&
            !drain_has(g->node, v->id) && !refill_is_asking(g, v->id) &&
            (!best || v->match > best->match))
            best = v;
    }
    return best ? best->id : to;
}

static void drain_hand_over(struct group *g)
{
    struct node *n = g->node;
    if (!group_is_leader(g) || group_hands_over(g))
        return;
    raft_id to = drain_heir(g);
    if (to == RAFT_NONE || drain_has(n, to) || refill_is_asking(g, to) ||
        raft_transfer(g->raft, to) < 0)
        return;
    group_touch(g);
    node_log(n, LOG_INFO, "hand-over gid=%u to=%u why=\"this node is drained\"", g->gid, to);
}

void drain_house(struct node *n)
{
    if (drain_has(n, n->config.id))
        table_each(n, drain_hand_over);
}

/* --- what is refused -------------------------------------------------------------------------- */

/* Counts those that would be left without the node, and says of the others why not. */
static unsigned count_left(const struct node *n, const uint32_t *voters, unsigned count,
                           uint32_t without, GString *why)
{
    unsigned left = 0;
    for (unsigned i = 0; i < count; i++) {
        const struct peer *p = peer_find((struct node *)n, voters[i]);
        bool up = voters[i] == n->config.id ||
                  (p && p->link && n->now - p->heard_at <= n->config.election_ticks);
        if (voters[i] == without)
            continue;
        if (up && !drain_has(n, voters[i]))
            left++;
        else
            g_string_append_printf(why, "%s n%u %s", why->len ? "," : "", voters[i],
                                   up ? "is drained" : "does not answer");
    }
    return left;
}

static int check_group(const struct node *n, uint32_t gid, const uint32_t *voters, unsigned count,
                       uint32_t id, struct errmsg *msg)
{
    g_autoptr(GString) why = g_string_new(NULL);
    if (!ids_have(voters, count, id) || count_left(n, voters, count, id, why) * 2 > count)
        return 0;
    return errmsg_set(msg, -ERR_UNREACHABLE,
                      "group %u would stop without n%u: it has %u voter%s%s%s", gid, id, count,
                      count == 1 ? "" : "s", why->len ? ", of which" : "", why->str);
}

int drain_check(const struct group *g0, uint32_t id, struct errmsg *msg)
{
    const struct node *n = g0->node;
    const struct raft_conf *conf = raft_get_conf(g0->raft);
    unsigned count;
    uint64_t index;
    const struct kv_group *rows = kv_groups(g0->kv, &count, &index);
    int err = check_group(n, 0, conf->voters, conf->n_voters, id, msg);
    for (unsigned i = 0; i < count && err == 0; i++)
        err = check_group(n, rows[i].gid, rows[i].held, rows[i].n_held, id, msg);
    return err;
}
