/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/placement/balance.h"

#include <inttypes.h>
#include <string.h>
#include "cluster/base/text/key_text.h"
#include "cluster/base/search.h"

bool home_has(const struct home *h, uint32_t node)
{
    return ids_have(h->nodes, h->n, node);
}

void home_replace(struct home *h, uint32_t from, uint32_t to)
{
    const struct node_set now = node_set_of(h->nodes, h->n);
    const struct node_set next = node_set_replace(&now, from, to);
    h->n = next.n;
    memcpy(h->nodes, next.ids, sizeof(h->nodes));
}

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

void balance_begin(struct balance *b, const struct msg_members_reply *members,
                   const struct msg_groups_reply *groups)
{
    *b = (struct balance){0};
    for (uint32_t i = 0; i < members->n_members && b->n_nodes < NODES_MAX; i++)
        if (members->members[i].roles & MEMBER_DRAINED)
            b->drained[b->n_drained++] = members->members[i].node;
        else if (is_place(&members->members[i]))
            b->nodes[b->n_nodes++] = members->members[i].node;
    for (uint32_t i = 0; i < groups->n_groups && i < GROUPS_MAX; i++) {
        const struct group_place *g = &groups->groups[i];
        struct home *h = &b->groups[b->n_groups++];
        h->gid = g->gid;
        h->silent = is_silent(g, members);
        for (h->n = 0; h->n < g->n_home && h->n < VOTERS_MAX; h->n++)
            h->nodes[h->n] = g->home[h->n].node;
    }
}

static unsigned count(const struct balance *b, uint32_t node)
{
    unsigned n = 0;
    for (unsigned i = 0; i < b->n_groups; i++)
        n += !b->groups[i].silent && home_has(&b->groups[i], node);
    return n;
}

static const struct balance_disk *disk_of(const struct balance *b, uint32_t node)
{
    for (unsigned i = 0; i < b->n_disks; i++)
        if (b->disks[i].node == node)
            return &b->disks[i];
    return NULL;
}

static uint64_t usable_bytes(const struct balance_disk *d)
{
    return placement_space(d->free, d->total / 100 * PLACEMENT_SPACE_KEPT);
}

void balance_charge(struct balance *b, uint32_t node, uint64_t bytes)
{
    for (unsigned i = 0; i < b->n_disks; i++)
        if (b->disks[i].node == node)
            b->disks[i].free -= MIN(b->disks[i].free, bytes);
}

char *balance_space_text(const struct balance *b, uint32_t gid, uint32_t node)
{
    const struct balance_disk *d = disk_of(b, node);
    char needed[SIZE_TEXT], usable[SIZE_TEXT];
    uint64_t bytes = 0;
    for (unsigned i = 0; i < b->n_groups; i++)
        if (b->groups[i].gid == gid)
            bytes = b->groups[i].bytes;
    return g_strdup_printf("n%" PRIu32 " lacks the space for a replica of group %" PRIu32
                           ": that needs about %s, and it can take %s",
                           node, gid, size_text(bytes, needed),
                           size_text(d ? usable_bytes(d) : 0, usable));
}

static bool may_receive(const struct balance *b, const struct home *h, uint32_t node)
{
    const struct balance_disk *d = disk_of(b, node);
    return (b->only_to == 0 || node == b->only_to) && (!d || usable_bytes(d) > h->bytes);
}

static unsigned load_with(const struct balance *b, uint32_t node, const struct home *more)
{
    const struct balance_disk *d = disk_of(b, node);
    double weight = 0;
    for (const struct home *h = b->groups; h < b->groups + b->n_groups; h++)
        weight += h->gid == more->gid || home_has(h, node) ? h->weight : 0;
    return b->weighed ? placement_fill(weight, d ? d->size : 0) : count(b, node);
}

/* The group's own nodes but for `without`, and those that may receive a replica. */
static void candidates_of(const struct balance *b, const struct home *h, uint32_t without,
                          struct placement *ret)
{
    *ret = (struct placement){.zones = &b->zones};
    for (unsigned i = 0; i < b->n_nodes; i++) {
        uint32_t node = b->nodes[i];
        if (node != without && (may_receive(b, h, node) || home_has(h, node)))
            placement_add(ret, node, load_with(b, node, h));
    }
}

uint32_t balance_choose(const struct balance *b, const struct home *h, uint32_t from)
{
    const struct node_set members = node_set_of(h->nodes, h->n);
    const struct node_set rest = node_set_replace(&members, from, 0);
    struct placement candidates;
    candidates_of(b, h, from, &candidates);
    return placement_choose(&candidates, &rest);
}

static bool add_replica(const struct balance *b, struct balance_move *ret)
{
    for (unsigned i = 0; i < b->n_groups; i++) {
        const struct home *h = &b->groups[i];
        uint32_t to = h->n < PLACEMENT_REPLICAS && !h->silent ? balance_choose(b, h, 0) : 0;
        if (to == 0)
            continue;
        *ret = (struct balance_move){.gid = h->gid, .to = to};
        return true;
    }
    return false;
}

static bool spread_over_zones(const struct balance *b, struct balance_move *ret)
{
    for (unsigned i = 0; i < b->n_groups; i++) {
        const struct home *h = &b->groups[i];
        const struct node_set members = node_set_of(h->nodes, h->n);
        struct placement candidates;
        if (h->silent || zones_count(&b->zones, h->nodes, h->n) == h->n)
            continue;
        candidates_of(b, h, 0, &candidates);
        if (placement_spread(&candidates, &members, &ret->from, &ret->to)) {
            ret->gid = h->gid;
            return true;
        }
    }
    return false;
}

/* A group whose replica can go from one node to the other without harm to its zones; or NULL. */
static const struct home *movable(const struct balance *b, uint32_t from, uint32_t to)
{
    for (unsigned i = 0; i < b->n_groups; i++) {
        const struct home *h = &b->groups[i];
        const struct node_set members = node_set_of(h->nodes, h->n);
        if (!h->silent && home_has(h, from) && !home_has(h, to) && may_receive(b, h, to) &&
            placement_cost(&b->zones, &members, from, to) <= 0)
            return h;
    }
    return NULL;
}

/* Between the two nodes that differ most, of those between which a replica can move. */
static bool even_out(const struct balance *b, struct balance_move *ret)
{
    unsigned counts[NODES_MAX], gap = 1;
    for (unsigned i = 0; i < b->n_nodes; i++)
        counts[i] = count(b, b->nodes[i]);
    for (unsigned from = 0; from < b->n_nodes; from++)
        for (unsigned to = 0; to < b->n_nodes; to++) {
            bool wider = counts[from] > counts[to] + gap;
            const struct home *h = wider ? movable(b, b->nodes[from], b->nodes[to]) : NULL;
            if (!h)
                continue;
            gap = counts[from] - counts[to];
            *ret = (struct balance_move){h->gid, b->nodes[from], b->nodes[to]};
        }
    return gap > 1;
}

bool balance_step(struct balance *b, struct balance_move *ret)
{
    if (!add_replica(b, ret) && !spread_over_zones(b, ret) && (b->automatic || !even_out(b, ret)))
        return false;
    for (unsigned i = 0; i < b->n_groups; i++)
        if (b->groups[i].gid == ret->gid) {
            home_replace(&b->groups[i], ret->from, ret->to);
            balance_charge(b, ret->to, b->groups[i].bytes);
        }
    return true;
}

/* --- more groups ------------------------------------------------------------------------------ */

static bool has_joined(const struct msg_config_reply *config, uint32_t gid)
{
    for (uint32_t i = 0; i < config->n_groups; i++)
        if (config->groups[i].gid == gid)
            return true;
    return false;
}

static bool is_made(const struct balance *b, uint32_t gid)
{
    for (unsigned i = 0; i < b->n_groups; i++)
        if (b->groups[i].gid == gid)
            return true;
    return false;
}

void balance_hint(const struct balance *b, const struct msg_config_reply *config, GString *out)
{
    g_autoptr(GString) gids = g_string_new(NULL);
    unsigned groups = MIN(b->n_nodes, MIN(config->n_owners, (uint32_t)GROUPS_MANUAL_MAX));
    unsigned made = 0;
    if (b->automatic || config->n_groups == 0 || config->n_groups >= groups)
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
        if (!is_made(b, gid)) {
            g_string_append_printf(gids, " %" PRIu32, gid);
            made++;
        }
    if (gids->len == 0)
        return;
    g_string_append_printf(out, "%u nodes share %" PRIu32 " group%s, so some lead none; for more: ",
                           b->n_nodes, config->n_groups, config->n_groups == 1 ? "" : "s");
    if (made > 0)
        g_string_append_printf(out, "raftfsctl group create --count %u, then ", made);
    g_string_append_printf(out, "raftfsctl group join%s\n", gids->str);
}
