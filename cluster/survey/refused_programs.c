/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/refused_programs.h"

#include <inttypes.h>
#include "cluster/base/level.h"
#include "cluster/base/net.h"
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/key_text.h"
#include "cluster/client/query.h"
#include "cluster/survey/health/finding.h"

/* A mount that is refused calls every few seconds, but a guest that an older node still serves may not call again. */
#define CLIENT_NOTICE_MS (60 * 1000)
#define GUEST_NOTICE_MS  (3600 * 1000)

static void merge(GArray *all, const struct refused_program *p)
{
    for (guint i = 0; i < all->len; i++) {
        struct refused_program *known = &g_array_index(all, struct refused_program, i);
        if (known->key == p->key && known->machine == p->machine && known->node == p->node) {
            if (p->silent_ms < known->silent_ms)
                *known = *p;
            return;
        }
    }
    g_array_append_val(all, *p);
}

void refused_programs_ask(struct client *c, const struct status_node *nodes, unsigned n,
                          unsigned timeout_ms, struct refused_programs *ret)
{
    g_autoptr(GArray) all = g_array_new(FALSE, FALSE, sizeof(struct refused_program));
    *ret = (struct refused_programs){0};
    for (unsigned i = 0; i < n; i++) {
        struct msg_refused_list_reply reply = {0};
        if (!nodes[i].reply || counter_value(nodes[i].reply, COUNTER_refused_programs, 0) == 0 ||
            CLIENT_QUERY(c, nodes[i].node, timeout_ms, refused_list, &(struct msg_refused_list){0},
                         refused_list_reply, &ret->arena, &reply, NULL) < 0)
            continue;
        for (uint32_t k = 0; k < reply.n_all; k++)
            merge(all, &reply.all[k]);
    }
    ret->all = arena_array(&ret->arena, all->len + 1, sizeof(*ret->all));
    for (; ret->n < all->len; ret->n++)
        ret->all[ret->n] = g_array_index(all, struct refused_program, ret->n);
}

void refused_programs_finish(struct refused_programs *p)
{
    arena_finish(&p->arena);
    p->n = 0;
}

static const char *remedy(const struct refused_program *p, unsigned cluster_level)
{
    if (cluster_level < LEVEL_OLDEST) /* the upgrade may be a mistake, and can still be undone */
        return "stop it, or go back to that version; see raftfs-upgrade(7)";
    if (p->node != 0)
        return "install the new version there, and restart the node";
    if (p->level >= LEVEL_OLDEST)
        return "install the new version there, and run `raftfs --restart` for its mounts";
    return "if it still does, unmount there and install the new version; see raftfs-upgrade(7)";
}

void health_refused_programs(const struct health_view *v, GArray *ret)
{
    struct arena a CLEANUP(arena_finish) = {0};
    for (unsigned i = 0; v->refused_programs && i < v->refused_programs->n; i++) {
        const struct refused_program *p = &v->refused_programs->all[i];
        const bool is_guest = p->role == ROLE_GUEST;
        if (p->silent_ms > (is_guest ? GUEST_NOTICE_MS : CLIENT_NOTICE_MS))
            continue;
        const char *who = p->node    ? arena_printf(&a, "n%u", p->node)
                          : is_guest ? "the guest"
                                     : "the client";
        findings_add(ret, HEALTH_WELL, "too-old", p->node,
                     "%s at %s was turned away %" PRIu64
                     " s ago, because it ran %s at feature level %u: %s",
                     who, printable_text(&a, p->from), p->silent_ms / 1000,
                     p->version.n ? printable_text(&a, p->version) : "the first release", p->level,
                     remedy(p, v->level->level));
    }
}
