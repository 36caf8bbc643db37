/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/room.h"
#include <stdio.h>
#include "cluster/node/replica/group.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/replica/transfer_room.h"
#include "tests/sim/sim.h"

#define CRAMPED_FOR SEC(15)

bool room_is_awaited(const struct sim *s)
{
    for (unsigned i = 0; i < s->n; i++)
        if (s->nodes[i].node && transfer_room_needed(s->nodes[i].node) > 0)
            return true;
    return false;
}

bool room_is_cramped(const struct sim_node *sn)
{
    return sn->sim->now < sn->room.cramped_until;
}

uint64_t room_free_bytes(const struct sim_node *sn, uint64_t otherwise)
{
    if (!room_is_cramped(sn))
        return otherwise;
    for (uint32_t gid = 0; sn->node && gid < SIM_GROUPS; gid++) {
        const struct group *g = node_group(sn->node, gid);
        if (g && group_is_stateless(g))
            return otherwise;
    }
    return sn->sim->profile.flush_log_bytes + 1;
}

/* For the other faults the node counts as one with damaged tables. */
static void maybe_cramp(struct sim_node *sn, uint32_t gid)
{
    struct sim *s = sn->sim;
    if (s->quiet || !s->profile.tables || lost_any(s) || !lost_allows(s, sn->id))
        return;
    trace_line(s, "FAULT n%u has no room for a state", sn->id);
    sn->room.cramped_until = s->now + CRAMPED_FOR;
    sn->node->free_bytes = room_free_bytes(sn, sn->node->free_bytes); /* as if it had just looked */
    sn->tables.present = true;
    s->tables_gid = gid;
}

void room_logged(struct sim_node *sn, const char *text)
{
    static const char *const steps[] = {"snapshot-", "pages-kept", "store-removed",
                                        "rebuild ",  "refill ",    "repaired "};
    unsigned gid;
    for (size_t i = 0; i < ARRAY_LEN(steps); i++)
        sn->room.lines += g_str_has_prefix(text, steps[i]) != FALSE;
    sn->sim->counters.adoptions += g_str_has_prefix(text, "pages-kept") != FALSE;
    if (sscanf(text, "snapshot-receive gid=%u", &gid) == 1)
        maybe_cramp(sn, gid);
    if (sscanf(text, "store-removed gid=%u", &gid) != 1)
        return;
    sn->tables.ever |= 1u << gid;
    sn->sim->counters.stores_removed++;
    fault_at_install(sn);
}
