/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/drain.h"
#include "cluster/base/search.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/member/membership.h"

bool drain_has(const struct node *n, uint32_t id)
{
    const struct group *g0 = node_group((struct node *)n, 0);
    const struct kv_node *record = g0 && g0->kv ? kv_node(g0->kv, id) : NULL;
    return record && record->state == NODE_DRAINED;
}

void drain_tick(struct node *n)
{
    bool has_links = false;
    for (unsigned i = 0; i < n->n_peers; i++)
        has_links |= n->peers[i]->link != NULL;
    n->has_links = has_links;
    n->drained = drain_has(n, n->config.id);
}

bool node_is_alone(const struct node *n)
{
    return !n->has_links;
}

bool node_drained(const struct node *n)
{
    return n->drained;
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
