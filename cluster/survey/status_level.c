/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/status_level.h"

#include "cluster/base/proto/counters.h"

void status_level_make(struct status_level *l, const struct status_node *nodes, unsigned n)
{
    *l = (struct status_level){0};
    for (unsigned i = 0; i < n; i++) {
        const struct msg_node_status_reply *r = nodes[i].reply;
        if (!r)
            continue;
        l->level = MAX(l->level, (unsigned)counter_value(r, COUNTER_level, 0));
        l->next = MAX(l->next, (unsigned)counter_value(r, COUNTER_level_newest, 0));
        l->sessions += (unsigned)counter_value(r, COUNTER_older_sessions, 0);
        l->mounts += (unsigned)counter_value(r, COUNTER_older_mounts, 0);
        l->clients += (unsigned)counter_value(r, COUNTER_older_clients, 0);
    }
    for (unsigned i = 0; i < n && l->level < l->next; i++) {
        if (!nodes[i].reply)
            l->away[l->n_away++] = nodes[i].node;
        else if (counter_value(nodes[i].reply, COUNTER_level_newest, 0) < l->next)
            l->older[l->n_older++] = nodes[i].node;
    }
}

static void list(GString *out, const char *what, const uint32_t *nodes, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        g_string_append_printf(out, "%s n%u", i ? "," : what, nodes[i]);
}

void status_level_text(const struct status_level *l, GString *out)
{
    if (l->level == 0) {
        g_string_append(out, "feature level unknown, because no node answers\n");
        return;
    }
    g_string_append_printf(out, "feature level %u", l->level);
    if (l->held)
        g_string_append(out, " (held)");
    if (l->level < l->next) {
        g_string_append_printf(out, ", %u is to come", l->next);
        list(out, "; an older raftfsd runs on", l->older, l->n_older);
        list(out, "; no answer from", l->away, l->n_away);
        if (l->mounts)
            g_string_append_printf(out, "; %u mount%s older or of unknown version", l->mounts,
                                   l->mounts == 1 ? " is" : "s are");
        else if (l->sessions && l->n_older == 0) /* an older node is also an older client */
            g_string_append_printf(out, "; %u session%s of older programs must end first",
                                   l->sessions, l->sessions == 1 ? "" : "s");
        else if (l->clients && l->n_older == 0)
            g_string_append(out, "; an older mount is connected");
    }
    g_string_append_c(out, '\n');
}

static void json_nodes(struct json *j, const char *name, const uint32_t *nodes, unsigned n)
{
    json_open(j, name, '[');
    for (unsigned i = 0; i < n; i++)
        json_number(j, NULL, nodes[i]);
    json_close(j, ']');
}

void status_level_json(const struct status_level *l, struct json *j)
{
    json_number(j, "level", l->level);
    json_number(j, "level_next", l->next);
    json_bool(j, "level_held", l->held);
    json_nodes(j, "level_older_nodes", l->older, l->n_older);
    json_nodes(j, "level_away_nodes", l->away, l->n_away);
    json_number(j, "level_older_mounts", l->level < l->next ? l->mounts : 0);
}
