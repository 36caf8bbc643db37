/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/metrics_detours.h"

void metrics_write_detours(uint32_t node, struct bytes list, struct exposition *e)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_detour_list_reply m;
    if (dec_detour_list_reply(list, &a, &m) < 0)
        return;
    expose(e, "raftfs_detour", GAUGE,
           "1 for each node or client that reaches this node only through a third one.");
    for (uint32_t i = 0; i < m.n_all; i++) {
        const struct detour_report *r = &m.all[i];
        const char *from = r->node
                               ? arena_printf(&a, "n%u", r->node)
                               : arena_printf(&a, "%.*s", (int)r->name.n, (const char *)r->name.p);
        expose_value(e, 1, "from", from, "to", arena_printf(&a, "n%u", node), "via",
                     arena_printf(&a, "n%u", r->via), NULL);
    }
}
