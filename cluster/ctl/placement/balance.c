/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/placement/balance.h"

#include <inttypes.h>
#include "cluster/base/text/key_text.h"

static bool is_place(const struct member *m)
{
    return m->heard_ms < AWAY_MS &&
           ((m->roles & MEMBER_VOTER) || ((m->roles & MEMBER_LEARNER) && m->caught_up));
}

static bool is_silent(const struct group_place *g, const struct msg_members_reply *members)
{
    unsigned there = 0;
    for (uint32_t i = 0; i < members->n_members; i++)
        for (uint32_t k = 0; k < g->n_held; k++)
            there += members->members[i].node == g->held[k].node &&
                     members->members[i].roles != 0 && members->members[i].heard_ms < AWAY_MS;
    return there * 2 <= g->n_held;
}

void balance_begin(struct capacity *b, const struct msg_members_reply *members,
                   const struct msg_groups_reply *groups)
{
    *b = (struct capacity){.measure = BY_COUNT};
    for (uint32_t i = 0; i < members->n_members && b->n_nodes < NODES_MAX; i++) {
        const struct member *m = &members->members[i];
        const bool drained = m->roles & MEMBER_DRAINED;
        if (drained || is_place(m))
            b->nodes[b->n_nodes++] = (struct capacity_node){
                .id = m->node, .usable = !drained, .room = CAPACITY_ROOM_ANY};
    }
    for (uint32_t i = 0; i < groups->n_groups && i < GROUPS_MAX; i++) {
        const struct group_place *g = &groups->groups[i];
        struct capacity_group *h = &b->groups[b->n_groups++];
        h->gid = g->gid;
        h->silent = is_silent(g, members);
        for (h->home.n = 0; h->home.n < g->n_home && h->home.n < VOTERS_MAX; h->home.n++)
            h->home.ids[h->home.n] = g->home[h->home.n].node;
    }
}

void balance_fill_only(struct capacity *b, uint32_t node)
{
    for (unsigned i = 0; i < b->n_nodes; i++)
        if (b->nodes[i].id != node)
            b->nodes[i].too_large = TOO_LARGE_ALL;
}

char *balance_space_text(const struct capacity *b, uint32_t gid, uint32_t node)
{
    const unsigned group = capacity_group_index(b, gid), i = capacity_node_index(b, node);
    char needed[SIZE_TEXT], usable[SIZE_TEXT];
    ASSERT(group < b->n_groups && i < b->n_nodes);
    return g_strdup_printf("n%" PRIu32 " lacks the space for a replica of group %" PRIu32
                           ": that needs about %s, and it can take %s",
                           node, gid, size_text(b->groups[group].bytes, needed),
                           size_text(placement_space(b->nodes[i].room, b->nodes[i].kept), usable));
}

/* The host counts only for a node without a zone, and not in a trial on one host. */
static bool may_fail_together(const struct zones *z, uint32_t a, uint32_t b)
{
    if (zones_name(z, a) && zones_name(z, b))
        return g_str_equal(zones_name(z, a), zones_name(z, b));
    return zones_same_host(z, a, b) && zones_count_hosts(z) > 1;
}

char *balance_crowding_text(const struct zones *z, const struct node_set *before,
                            const struct capacity_group *after)
{
    const struct node_set *home = &after->home;
    for (const uint32_t *to = home->ids; to < home->ids + home->n; to++) {
        struct node_set crowd = {0};
        for (unsigned i = 0; i < home->n; i++)
            if (may_fail_together(z, *to, home->ids[i]))
                crowd.ids[crowd.n++] = home->ids[i];
        if (node_set_has(before, *to) || crowd.n < 2 || 2 * crowd.n < home->n)
            continue;
        const char *zone = zones_count(z, crowd.ids, crowd.n) == 1 ? zones_name(z, *to) : NULL;
        g_autofree char *nodes = nodes_text(crowd.ids, crowd.n, ", ");
        return g_strdup_printf("group %" PRIu32 " gets %u of its %u copies %s%s (%s), and stops if that fails",
                               after->gid, crowd.n, home->n, zone ? "in zone " : "on one machine", zone ? zone : "", nodes);
    }
    return NULL;
}

/* --- more groups ------------------------------------------------------------------------------ */

static bool has_joined(const struct msg_config_reply *config, uint32_t gid)
{
    for (uint32_t i = 0; i < config->n_groups; i++)
        if (config->groups[i].gid == gid)
            return true;
    return false;
}

void balance_hint(const struct capacity *b, const struct msg_config_reply *config, GString *out)
{
    g_autoptr(GString) gids = g_string_new(NULL);
    unsigned nodes = 0;
    for (unsigned i = 0; i < b->n_nodes; i++)
        nodes += b->nodes[i].usable;
    unsigned groups = MIN(nodes, MIN(config->n_owners, (uint32_t)GROUPS_MANUAL_MAX));
    unsigned made = 0;
    if (config->n_groups == 0 || config->n_groups >= groups)
        return;
    /* Those that were made and have not joined come first; then the gids that group create takes.
     */
    unsigned missing = groups - config->n_groups;
    for (unsigned i = 0; i < b->n_groups && missing > 0; i++)
        if (!b->groups[i].silent && !has_joined(config, b->groups[i].gid)) {
            g_string_append_printf(gids, " %" PRIu32, b->groups[i].gid);
            missing--;
        }
    for (uint32_t gid = 1; made < missing && b->n_groups + made < GROUPS_MANUAL_MAX; gid++)
        if (capacity_group_index(b, gid) == b->n_groups) {
            g_string_append_printf(gids, " %" PRIu32, gid);
            made++;
        }
    if (gids->len == 0)
        return;
    g_string_append_printf(out, "%u nodes share %" PRIu32 " group%s, so some lead none; for more: ",
                           nodes, config->n_groups, config->n_groups == 1 ? "" : "s");
    if (made > 0)
        g_string_append_printf(out, "raftfsctl group create --count %u, then ", made);
    g_string_append_printf(out, "raftfsctl group join%s\n", gids->str);
}
