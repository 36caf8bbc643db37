/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/redundancy.h"

#include "cluster/base/proto/counters.h"

/* So long after its start a node that the leader does not hear is not called cut off. */
#define STARTING_MS 5000

const char *replica_state_name(unsigned state)
{
    static const char *const names[] = {
        [REPLICA_READY] = "ready",
        [REPLICA_DOWN] = "down",
        [REPLICA_CONNECTING] = "connecting",
        [REPLICA_SUSPECT] = "damaged",
        [REPLICA_QUEUED] = "snapshot-queued",
        [REPLICA_SNAPSHOT] = "snapshot",
        [REPLICA_BEHIND] = "behind",
        [REPLICA_APPLYING] = "applying",
        [REPLICA_DISK_FULL] = "disk-full",
        [REPLICA_DISK_HUNG] = "disk-hung",
        [REPLICA_DAMAGED] = "store-damaged",
        [REPLICA_HALTED] = "store-halted",
        [REPLICA_REFILLING] = "store-refilling",
        [REPLICA_NO_ROOM] = "no-room",
        [REPLICA_ROOM_NO_MAJORITY] = "room-awaits-majority",
        [REPLICA_ROOM_UNVERIFIED] = "room-awaits-verification",
        [REPLICA_STORE_REMOVED] = "store-removed",
    };
    return state < ARRAY_LEN(names) ? names[state] : "not-ready";
}

bool replica_is_halted(unsigned state)
{
    return state == REPLICA_HALTED || state == REPLICA_REFILLING || state == REPLICA_STORE_REMOVED;
}

bool replica_lacks_room(unsigned state)
{
    return state == REPLICA_NO_ROOM || state == REPLICA_ROOM_NO_MAJORITY ||
           state == REPLICA_ROOM_UNVERIFIED;
}

uint64_t replica_seconds_left(const struct member_readiness *m)
{
    return m->rate > 0 ? m->bytes_left / m->rate + 1 : 0;
}

/* --- the two views ---------------------------------------------------------------------------- */

static const struct group_readiness *find_readiness(const struct status_node *n, uint32_t gid)
{
    for (uint32_t i = 0; n->readiness && i < n->readiness->n_groups; i++)
        if (n->readiness->groups[i].gid == gid)
            return &n->readiness->groups[i];
    return NULL;
}

uint8_t replica_own_state(const struct status_node *n, uint32_t gid)
{
    const struct group_readiness *r = find_readiness(n, gid);
    return r ? r->state : REPLICA_CONNECTING;
}

static unsigned leaderless_members(const struct status_groups *g, const struct group_view *v,
                                   struct replica_view *ret)
{
    unsigned n = 0;
    for (unsigned i = 0; i < g->n_nodes; i++)
        if (status_replica(&g->nodes[i], v->gid))
            ret[n++].is = (struct member_readiness){
                .node = g->nodes[i].node, .roles = MEMBER_VOTER, .state = REPLICA_CONNECTING};
    return n;
}

/* The more specific of what the leader says and what the member says. */
static uint8_t combine(uint8_t seen, const struct status_node *n, uint32_t gid)
{
    uint8_t own = replica_own_state(n, gid);
    if (own == REPLICA_SUSPECT && (seen == REPLICA_SNAPSHOT || seen == REPLICA_QUEUED))
        return seen; /* that is its repair, and has a progress */
    if (own == REPLICA_DISK_FULL || own == REPLICA_DISK_HUNG || own == REPLICA_SUSPECT ||
        replica_is_halted(own) || replica_lacks_room(own))
        return own;
    if (seen == REPLICA_NO_ROOM && own == REPLICA_QUEUED)
        return own; /* its other replicas have the room for now */
    if (own == REPLICA_DAMAGED)
        return seen == REPLICA_DOWN ? seen : own;
    /* A replica is silent while it installs a snapshot. But if the leader has got it going from the
     * log, what it has of one is left over from an abandoned transfer. */
    if (own == REPLICA_SNAPSHOT)
        return seen == REPLICA_DOWN || seen == REPLICA_CONNECTING ? own : seen;
    if (seen == REPLICA_DOWN && (n->reply->uptime_ms < STARTING_MS || !status_replica(n, gid)))
        return REPLICA_CONNECTING;
    return seen == REPLICA_READY ? own : seen;
}

static bool is_merely_busy(const struct status_groups *g, const struct group_view *v,
                           const struct member_readiness *m)
{
    return m->state == REPLICA_BEHIND && m->bytes_left > 0 && m->bytes_left <= g->backlog_max &&
           counter_value(status_node(g, v->leader)->reply, COUNTER_write_wait_ms, 0) >=
               WRITE_WAIT_BUSY_MS;
}

unsigned redundancy_members(const struct status_groups *g, const struct group_view *v,
                            struct replica_view ret[NODES_MAX])
{
    const struct group_readiness *r =
        v->leader ? find_readiness(status_node(g, v->leader), v->gid) : NULL;
    unsigned n = v->leader ? 0 : leaderless_members(g, v, ret);
    for (; r && n < r->n_members; n++)
        ret[n].is = r->members[n];
    for (unsigned i = 0; i < n; i++) {
        const struct status_node *node = status_node(g, ret[i].is.node);
        ret[i].answers = node && node->reply;
        if (is_merely_busy(g, v, &ret[i].is))
            ret[i].is.state = REPLICA_READY;
        if (ret[i].answers)
            ret[i].is.state = combine(ret[i].is.state, node, v->gid);
    }
    return n;
}

/* --- majorities ------------------------------------------------------------------------------- */

/* Whether the members with a bit in `set` are a majority. A joint configuration needs one in each
 * half. */
static bool is_majority(const struct replica_view *all, unsigned n, uint64_t set)
{
    static const unsigned halves[] = {MEMBER_VOTER, MEMBER_LEAVING};
    for (size_t h = 0; h < ARRAY_LEN(halves); h++) {
        unsigned voters = 0, in_set = 0;
        for (unsigned i = 0; i < n; i++) {
            voters += (all[i].is.roles & halves[h]) != 0;
            in_set += (all[i].is.roles & halves[h]) && (set >> i & 1);
        }
        if (in_set * 2 <= voters && (voters > 0 || halves[h] == MEMBER_VOTER))
            return false;
    }
    return true;
}

static_assert(NODES_MAX <= 64, "a set of members is a uint64_t");

bool redundancy_serves(const struct status_groups *g, const struct group_view *v)
{
    struct replica_view all[NODES_MAX];
    unsigned n = redundancy_members(g, v, all);
    uint64_t acknowledge = 0;
    for (unsigned i = 0; i < n; i++) {
        unsigned state = all[i].is.state;
        /* Beside one other voter a suspect counts (cluster/raft/repair.c). */
        if (state == REPLICA_READY || state == REPLICA_APPLYING || state == REPLICA_CONNECTING ||
            state == REPLICA_DAMAGED || (state == REPLICA_SUSPECT && v->status->n_voters == 2))
            acknowledge |= UINT64_C(1) << i;
    }
    return v->leader && is_majority(all, n, acknowledge);
}

static bool lacks_link(const struct status_node *n, uint32_t to)
{
    for (uint32_t i = 0; n->readiness && i < n->readiness->n_unlinked; i++)
        if (n->readiness->unlinked[i].node == to)
            return true;
    return false;
}

bool redundancy_unlinked(const struct status_groups *g, uint32_t a, uint32_t b)
{
    const struct status_node *x = status_node(g, a), *y = status_node(g, b);
    return x && y && x->reply && y->reply && (lacks_link(x, b) || lacks_link(y, a));
}

static enum outlook outlook_of(const struct status_groups *g, const struct replica_view *all,
                               unsigned n, uint64_t absent)
{
    uint64_t now = 0, later = 0;
    for (unsigned i = 0; i < n; i++) {
        if ((absent >> i & 1) || !all[i].answers || !replica_votes(&all[i].is) ||
            all[i].is.state == REPLICA_DISK_FULL || all[i].is.state == REPLICA_NO_ROOM)
            continue;
        later |= UINT64_C(1) << i;
        /* An election needs the connections between followers, which the leader does not see. */
        bool linked = true;
        for (unsigned k = 0; k < i; k++)
            linked &= !(now >> k & 1) || !redundancy_unlinked(g, all[i].is.node, all[k].is.node);
        if (linked && replica_counts(&all[i].is))
            now |= UINT64_C(1) << i;
    }
    return is_majority(all, n, now)     ? OUTLOOK_SAFE
           : is_majority(all, n, later) ? OUTLOOK_LATER
                                        : OUTLOOK_BLOCKED;
}

/* Nobody knows the voters. It is worth waiting if those that answer may be enough for an election. */
static enum outlook leaderless_outlook(const struct group_view *v, const struct replica_view *all,
                                       unsigned n, uint64_t absent)
{
    unsigned left = 0;
    for (unsigned i = 0; i < n; i++)
        left += !(absent >> i & 1) && all[i].is.state != REPLICA_SUSPECT &&
                !replica_is_halted(all[i].is.state);
    return left * 2 > v->status->n_voters ? OUTLOOK_LATER : OUTLOOK_BLOCKED;
}

enum outlook redundancy_without(const struct status_groups *g, const struct group_view *v,
                                const uint32_t *nodes, unsigned n)
{
    struct replica_view all[NODES_MAX];
    unsigned count = redundancy_members(g, v, all);
    uint64_t absent = 0;
    for (unsigned i = 0; i < count; i++)
        for (unsigned k = 0; k < n; k++)
            absent |= (uint64_t)(all[i].is.node == nodes[k]) << i;
    return v->leader ? outlook_of(g, all, count, absent)
                     : leaderless_outlook(v, all, count, absent);
}

bool redundancy_has_spare(const struct status_groups *g, const struct group_view *v)
{
    struct replica_view all[NODES_MAX];
    unsigned n = redundancy_members(g, v, all);
    for (unsigned i = 0; i < n; i++)
        if (replica_votes(&all[i].is) && outlook_of(g, all, n, UINT64_C(1) << i) != OUTLOOK_SAFE)
            return false;
    return v->leader != 0;
}
