/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/status_replicas.h"

#include <inttypes.h>
#include "cluster/base/text/key_text.h"

struct replica_move {
    const struct group_view *group;
    uint32_t from, to; /* from 0: one more; to 0: one less */
};

static bool has(const struct group_member *all, uint32_t n, uint32_t node)
{
    for (uint32_t i = 0; i < n; i++)
        if (all[i].node == node)
            return true;
    return false;
}

/* Does the replica on this node vote? One that is still a learner is among `held`, too, but has not
 * arrived. Without a leader nobody can tell the two apart. */
static bool has_arrived(const struct group_view *v, const struct group_place *p, uint32_t node)
{
    const struct member_status *m = status_member(v, node);
    if (!v->leader)
        return has(p->held, p->n_held, node);
    return node == v->leader || (m && m->voter);
}

/* Nodes that come and nodes that go are put together in the order of their ids. */
static void find_in(const struct group_view *v, const struct group_place *p, GArray *out)
{
    guint first = out->len, at = first;
    for (uint32_t i = 0; i < p->n_home; i++) {
        const struct replica_move m = {.group = v, .to = p->home[i].node};
        if (!has_arrived(v, p, m.to))
            g_array_append_val(out, m);
    }
    for (uint32_t i = 0; i < p->n_held; i++) {
        const struct replica_move m = {.group = v, .from = p->held[i].node};
        if (has(p->home, p->n_home, m.from))
            continue;
        if (at < out->len)
            g_array_index(out, struct replica_move, at).from = m.from;
        else
            g_array_append_val(out, m);
        at++;
    }
}

static GArray *find(const struct status_groups *g)
{
    GArray *all = g_array_new(FALSE, FALSE, sizeof(struct replica_move));
    for (guint i = 0; i < g->all->len; i++) {
        const struct group_view *v = &g_array_index(g->all, struct group_view, i);
        const struct group_place *p = status_place(g, v->gid);
        if (p)
            find_in(v, p, all);
    }
    return all;
}

static void append_state(const struct status_groups *g, const struct replica_move *m, GString *out)
{
    const struct group_view *v = m->group;
    const struct member_status *s = status_member(v, m->to);
    char size[SIZE_TEXT];
    if (!v->leader)
        g_string_append(out, "waits, the group has no leader");
    else if (m->to == 0)
        g_string_append(out, "will be removed when the others no longer need it");
    else if (!s)
        g_string_append(out, "waits for its turn");
    else if (s->heard_ms > g->heard_ms_max)
        g_string_append_printf(out, "waits, n%" PRIu32 " does not answer", m->to);
    else if (s->match == 0)
        g_string_append_printf(out, "is being copied, about %s", size_text(v->status->bytes, size));
    else if (s->match < v->status->last)
        g_string_append_printf(out, "lacks %" PRIu64 " entries", v->status->last - s->match);
    else
        g_string_append(out, "has caught up and is about to vote");
}

void status_replicas_text(const struct status_groups *g, GString *out)
{
    g_autoptr(GArray) all = find(g);
    if (all->len > 0)
        g_string_append_printf(out, "%u replica%s moving\n", all->len,
                               all->len == 1 ? " is" : "s are");
    for (guint i = 0; i < all->len; i++) {
        const struct replica_move *m = &g_array_index(all, struct replica_move, i);
        g_string_append_printf(out, "  group %" PRIu32, m->group->gid);
        if (m->from && m->to)
            g_string_append_printf(out, ", from n%" PRIu32 " to n%" PRIu32 ": ", m->from, m->to);
        else if (m->to)
            g_string_append_printf(out, ", one more on n%" PRIu32 ": ", m->to);
        else
            g_string_append_printf(out, ", the one on n%" PRIu32 ": ", m->from);
        append_state(g, m, out);
        g_string_append_c(out, '\n');
    }
}

void status_replicas_json(const struct status_groups *g, struct json *j)
{
    g_autoptr(GArray) all = find(g);
    json_open(j, "replica_moves", '[');
    for (guint i = 0; i < all->len; i++) {
        const struct replica_move *m = &g_array_index(all, struct replica_move, i);
        json_open(j, NULL, '{');
        json_number(j, "gid", m->group->gid);
        if (m->from)
            json_number(j, "from", m->from);
        if (m->to)
            json_number(j, "to", m->to);
        json_number(j, "bytes_expected", m->group->status->bytes);
        json_close(j, '}');
    }
    json_close(j, ']');
}
