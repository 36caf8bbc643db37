/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/older_mounts.h"

#include <inttypes.h>
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/key_text.h"
#include "cluster/client/query.h"
#include "cluster/survey/health/finding.h"

#define NAME_PREFIX "raftfs " /* then HOST:DIRECTORY */

static bool can_name_some(const struct msg_node_status_reply *r)
{
    return r && (counter_value(r, COUNTER_older_mounts, 0) ||
                 counter_value(r, COUNTER_older_clients, 0));
}

void older_mounts_ask(struct client *c, const struct status_node *nodes, unsigned n,
                      unsigned timeout_ms, struct older_mounts *ret)
{
    *ret = (struct older_mounts){0};
    for (unsigned i = 0; i < n; i++)
        if (can_name_some(nodes[i].reply) &&
            CLIENT_QUERY(c, nodes[i].node, timeout_ms, older_mounts, &(struct msg_older_mounts){0},
                         older_mounts_reply, &ret->arena, &ret->of[ret->n], NULL) == 0)
            ret->n++;
}

void older_mounts_finish(struct older_mounts *m)
{
    arena_finish(&m->arena);
    m->n = 0;
}

/* A client chooses its name, and an operator pastes the command. */
static char *shell_word(const char *text)
{
    const size_t plain = strspn(text, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "/._-");
    return text[plain] ? g_shell_quote(text) : g_strdup(text);
}

static void add_finding(const char *name, uint64_t level, GArray *ret)
{
    const char *colon = strstr(name, ":/");
    if (!g_str_has_prefix(name, NAME_PREFIX) || !colon)
        return;
    g_autofree char *dir = shell_word(colon + 1);
    findings_add(ret, HEALTH_DEGRADED, "older-mount", 0,
                 "the mount %s supports only feature level %" PRIu64
                 ": install the new version there, then run `raftfs --restart %s`",
                 name + strlen(NAME_PREFIX), level, dir);
}

void health_older_mounts(const struct health_view *v, GArray *ret)
{
    struct arena a CLEANUP(arena_finish) = {0};
    g_autoptr(GHashTable) named = g_hash_table_new(g_str_hash, g_str_equal);
    if (!v->older_mounts || v->level->level >= v->level->next)
        return;
    for (unsigned i = 0; i < v->older_mounts->n; i++) {
        const struct msg_older_mounts_reply *list = &v->older_mounts->of[i];
        for (uint32_t k = 0; k < list->n_all; k++) {
            const char *name = printable_text(&a, list->all[k].name);
            if (g_hash_table_add(named, (char *)name))
                add_finding(name, list->all[k].value, ret);
        }
    }
}
