/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/transfer.h"
#include <stdio.h>
#include "tests/sim/sim.h"

static void count_reuse(struct sim_counters *c, const struct transfer_seen *before,
                        const struct transfer_seen *now)
{
    if (before->from != now->from) {
        c->reuses_other_sender++;
    } else if (before->installed) {
        c->reuses_round++;
    } else {
        c->reuses_receiver_restart += before->life != now->life;
        c->reuses_sender_restart += before->sender_life != now->sender_life;
    }
}

static void note_plan(struct sim_node *sn, unsigned gid, unsigned from, bool reuses)
{
    struct sim_node *sender = &sn->sim->nodes[from - 1];
    const struct transfer_seen now = {.from = from, .life = sn->life, .sender_life = sender->life};
    if (reuses)
        count_reuse(&sn->sim->counters, &sn->transfer[gid], &now);
    sn->transfer[gid] = now;
    fault_in_transfer(sender, sn);
}

void transfer_logged(struct sim_node *sn, const char *text)
{
    unsigned gid, from;
    if (sscanf(text, "snapshot-plan gid=%u from=%u", &gid, &from) == 2)
        note_plan(sn, gid, from, !g_str_has_suffix(text, "reused=0"));
    else if (sscanf(text, "snapshot-installed gid=%u", &gid) == 1)
        sn->transfer[gid].installed = true;
    sn->sim->counters.leaderships_returned += strstr(text, "has part of its snapshot") != NULL;
}
