/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/metrics_readiness.h"

#include <stdio.h>
#include "cluster/survey/health/redundancy.h"

#define ID_TEXT 12

static double counts(const struct member_readiness *m)
{
    return replica_counts(m);
}
static double one(const struct member_readiness *m)
{
    return 1;
}
static double bytes_left(const struct member_readiness *m)
{
    return (double)m->bytes_left;
}
static double seconds_left(const struct member_readiness *m)
{
    return (double)replica_seconds_left(m);
}

static const struct {
    const char *name, *help;
    double (*value)(const struct member_readiness *m);
    bool with_reason; /* and only for replicas that do not count */
} of_members[] = {
    {"raftfs_replica_counts",
     "1 if the replica counts toward a majority; reported by the group's leader.", counts},
    {"raftfs_replica_not_counting", "1 for each replica that does not count toward a majority.",
     one, true},
    {"raftfs_replica_lag_bytes", "Approximate bytes that a replica that does not count lacks.",
     bytes_left},
    {"raftfs_replica_catch_up_seconds",
     "Estimated time until a replica has caught up; 0 if unknown or if it lacks nothing.",
     seconds_left},
};

static void write_members(const struct group_readiness *g, size_t which, struct exposition *e)
{
    char gid[ID_TEXT], node[ID_TEXT];
    (void)snprintf(gid, sizeof(gid), "%u", g->gid);
    for (uint32_t i = 0; i < g->n_members; i++) {
        const struct member_readiness *m = &g->members[i];
        double value = of_members[which].value(m);
        (void)snprintf(node, sizeof(node), "n%u", m->node);
        if (!of_members[which].with_reason)
            expose_value(e, value, "group", gid, "node", node, NULL);
        else if (!replica_counts(m))
            expose_value(e, value, "group", gid, "node", node, "reason", replica_reason(m), NULL);
    }
}

/* In a joint configuration, of the half that has fewer. */
static int spare_voters(const struct group_readiness *g)
{
    static const unsigned halves[] = {MEMBER_VOTER, MEMBER_LEAVING};
    int spare = VOTERS_MAX;
    for (size_t h = 0; h < ARRAY_LEN(halves); h++) {
        int voters = 0, ready = 0;
        for (uint32_t i = 0; i < g->n_members; i++) {
            voters += (g->members[i].roles & halves[h]) != 0;
            ready += (g->members[i].roles & halves[h]) && replica_counts(&g->members[i]);
        }
        if (voters > 0)
            spare = MIN(spare, ready - (voters / 2 + 1));
    }
    return spare;
}

void metrics_write_readiness(const struct msg_readiness_reply *r, struct exposition *e)
{
    char gid[ID_TEXT];
    for (size_t i = 0; i < ARRAY_LEN(of_members); i++) {
        expose(e, of_members[i].name, GAUGE, of_members[i].help);
        for (uint32_t k = 0; k < r->n_groups; k++)
            write_members(&r->groups[k], i, e);
    }
    expose(e, "raftfs_group_spare_voters", GAUGE,
           "Voters that may fail now without losing the majority; reported by the group's leader.");
    for (uint32_t k = 0; k < r->n_groups; k++) {
        (void)snprintf(gid, sizeof(gid), "%u", r->groups[k].gid);
        if (r->groups[k].n_members > 0)
            expose_value(e, spare_voters(&r->groups[k]), "group", gid, NULL);
    }
    expose(e, "raftfs_group_not_ready", GAUGE,
           "1 while this node's own replica is not ready, as far as the node can determine.");
    for (uint32_t k = 0; k < r->n_groups; k++) {
        (void)snprintf(gid, sizeof(gid), "%u", r->groups[k].gid);
        if (r->groups[k].state != REPLICA_READY)
            expose_value(e, 1, "group", gid, "reason", replica_state_name(r->groups[k].state),
                         NULL);
    }
}
