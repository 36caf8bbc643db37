/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/status_groups.h"

#include <inttypes.h>
#include <string.h>
#include "cluster/base/text/key_text.h"

const char *status_role(unsigned role)
{
    static const char *const names[] = {"follower", "pre-candidate", "candidate", "leader"};
    return role < ARRAY_LEN(names) ? names[role] : "?";
}

/* --- putting together ------------------------------------------------------------------------- */

static struct group_view *at(const struct status_groups *g, guint i)
{
    return &g_array_index(g->all, struct group_view, i);
}

static struct group_view *view_of(struct status_groups *g, uint32_t gid)
{
    guint i = 0;
    while (i < g->all->len && at(g, i)->gid < gid)
        i++;
    if (i == g->all->len || at(g, i)->gid != gid) {
        const struct group_view v = {.gid = gid};
        g_array_insert_val(g->all, i, v);
    }
    return at(g, i);
}

static void see(struct group_view *v, uint32_t node, const struct group_status *s)
{
    v->requests += s->requests;
    v->load += s->load;
    bool leads = s->role == ROLE_LEADER;
    if (v->leader && (!leads || s->term <= v->status->term))
        return;
    if (!leads && v->status && s->applied <= v->status->applied)
        return;
    v->status = s;
    v->leader = leads ? node : 0;
}

/* Counts the voters that are up. In a joint configuration those of the older half are voters,
 * too. */
static void count_up(struct group_view *v, unsigned heard_ms_max)
{
    if (!v->leader)
        return;
    v->n_up = 1;
    for (uint32_t i = 0; i < v->status->n_members; i++)
        v->n_up += v->status->members[i].voter && v->status->members[i].heard_ms <= heard_ms_max;
    v->n_up = MIN(v->n_up, v->status->n_voters);
    v->quorum = v->n_up * 2 > v->status->n_voters;
}

void status_groups_make(struct status_groups *g, const struct status_node *nodes, unsigned n,
                        unsigned heard_ms_max)
{
    *g = (struct status_groups){nodes, n, heard_ms_max,
                                g_array_new(FALSE, FALSE, sizeof(struct group_view))};
    for (unsigned i = 0; i < n; i++)
        for (uint32_t k = 0; nodes[i].reply && k < nodes[i].reply->n_groups; k++) {
            const struct group_status *s = &nodes[i].reply->groups[k];
            see(view_of(g, s->gid), nodes[i].node, s);
        }
    for (guint i = 0; i < g->all->len; i++)
        count_up(at(g, i), heard_ms_max);
}

/* Does a node that holds the group answer? A replica that its group has left behind may still
 * answer, but does not count. */
static bool answers(const struct status_groups *g, const struct group_place *p)
{
    for (unsigned i = 0; i < g->n_nodes; i++)
        for (uint32_t k = 0; k < p->n_held; k++)
            if (p->held[k].node == g->nodes[i].node && status_replica(&g->nodes[i], p->gid))
                return true;
    return false;
}

/* Drops a group that is gone: a replica of it may be left, which nobody leads any more. */
static void forget(struct status_groups *g, uint32_t gid)
{
    for (guint i = 0; i < g->all->len; i++)
        if (at(g, i)->gid == gid && !at(g, i)->leader) {
            g_array_remove_index(g->all, i);
            return;
        }
}

static void expect(struct status_groups *g, const struct group_place *p)
{
    static const struct group_status nothing;
    if (p->n_home == 0) {
        forget(g, p->gid);
        return;
    }
    struct group_view *v = view_of(g, p->gid);
    if (!v->status)
        v->status = &nothing;
    v->silent = !v->leader && !answers(g, p);
}

void status_groups_place(struct status_groups *g, const struct msg_groups_reply *places)
{
    g->places = places;
    for (uint32_t i = 0; i < places->n_groups; i++)
        expect(g, &places->groups[i]);
}

const struct group_place *status_place(const struct status_groups *g, uint32_t gid)
{
    for (uint32_t i = 0; g->places && i < g->places->n_groups; i++)
        if (g->places->groups[i].gid == gid)
            return &g->places->groups[i];
    return NULL;
}

void status_groups_finish(struct status_groups *g)
{
    if (g->all)
        g_array_free(g->all, TRUE);
    *g = (struct status_groups){0};
}

const struct group_view *status_group(const struct status_groups *g, uint32_t gid)
{
    for (guint i = 0; i < g->all->len; i++)
        if (at(g, i)->gid == gid)
            return at(g, i);
    return NULL;
}

const struct status_node *status_node(const struct status_groups *g, uint32_t node)
{
    for (unsigned i = 0; i < g->n_nodes; i++)
        if (g->nodes[i].node == node)
            return &g->nodes[i];
    return NULL;
}

bool status_group_in_use(const struct status_groups *g, uint32_t gid)
{
    const struct msg_config_reply *c = g->config;
    bool used = gid == 0 || !c;
    for (uint32_t i = 0; !used && i < c->n_groups; i++)
        used = c->groups[i].gid == gid;
    for (uint32_t i = 0; !used && i < c->n_pending; i++)
        used = c->pending[i].gid == gid;
    return used;
}

bool status_groups_well(const struct status_groups *g)
{
    for (guint i = 0; i < g->all->len; i++)
        if (at(g, i)->gid != 0 && !at(g, i)->quorum)
            return false;
    return true;
}

uint64_t status_shard_bytes(const struct status_groups *g, uint32_t gid)
{
    const struct group_view *v = status_group(g, gid);
    return v ? v->status->bytes / MAX(v->status->shards, 1u) : 0;
}

const struct member_status *status_member(const struct group_view *v, uint32_t node)
{
    for (uint32_t i = 0; v->leader && i < v->status->n_members; i++)
        if (v->status->members[i].node == node)
            return &v->status->members[i];
    return NULL;
}

const struct group_status *status_replica(const struct status_node *n, uint32_t gid)
{
    for (uint32_t k = 0; n->reply && k < n->reply->n_groups; k++)
        if (n->reply->groups[k].gid == gid)
            return &n->reply->groups[k];
    return NULL;
}

/* --- for people ------------------------------------------------------------------------------- */

static void append_node(GString *s, uint32_t node)
{
    g_string_append_printf(s, "%sn%" PRIu32, s->len ? " " : "", node);
}

/* "n1 n2 n3": the members as the leader names them, or else group 0, or else all nodes that have a
 * replica. "all" for group 0, if its list is long or unknown. */
static char *list_members(const struct status_groups *g, const struct group_view *v)
{
    const struct group_place *place = v->leader ? NULL : status_place(g, v->gid);
    if (v->gid == 0 && (!v->leader || g->n_nodes > VOTERS_MAX))
        return g_strdup("all");
    GString *s = g_string_new(NULL);
    for (uint32_t i = 0; place && i < place->n_held; i++)
        append_node(s, place->held[i].node);
    for (unsigned i = 0; !place && i < g->n_nodes; i++) {
        const struct status_node *n = &g->nodes[i];
        if (n->node == v->leader || status_member(v, n->node) ||
            (!v->leader && status_replica(n, v->gid)))
            append_node(s, n->node);
    }
    return g_string_free(s, FALSE);
}

/* Some entries are always on their way. A lag of so many is worth a note. */
#define LAG_NOTED 1000

/* Says what is not as it should be. For group 0 the lines above the table say it. */
static void append_note(const struct status_groups *g, const struct group_view *v, GString *out)
{
    const char *before = "  ";
    if (v->gid == 0)
        return;
    if (v->silent)
        g_string_append(out, "  NO REPLICA ANSWERS");
    else if (!v->leader)
        g_string_append(out, "  NO LEADER");
    else if (!v->quorum)
        g_string_append_printf(out, "  NO QUORUM: %u of %u up", v->n_up, v->status->n_voters);
    for (uint32_t i = 0; v->quorum && i < v->status->n_members; i++) {
        const struct member_status *m = &v->status->members[i];
        if (m->heard_ms > g->heard_ms_max)
            g_string_append_printf(out, "%sn%" PRIu32 " has been silent for %" PRIu64 " s", before,
                                   m->node, m->heard_ms / 1000);
        else if (m->match + LAG_NOTED <= v->status->last)
            g_string_append_printf(out, "%sn%" PRIu32 " is %" PRIu64 " entries behind", before,
                                   m->node, v->status->last - m->match);
        else
            continue;
        before = ", ";
    }
}

void status_groups_text(const struct status_groups *g, GString *out)
{
    g_autoptr(GPtrArray) members = g_ptr_array_new_with_free_func(g_free);
    int width = (int)strlen("MEMBERS");
    for (guint i = 0; i < g->all->len; i++) {
        g_ptr_array_add(members, list_members(g, at(g, i)));
        width = MAX(width, (int)strlen(members->pdata[i]));
    }
    if (g->all->len > 0)
        g_string_append_printf(out, "%-6s %-7s %-*s %6s %8s %10s  NOTE\n", "GROUP", "LEADER", width,
                               "MEMBERS", "SHARDS", "SIZE", "REQUESTS/S");
    for (guint i = 0; i < g->all->len; i++) {
        const struct group_view *v = at(g, i);
        char leader[16] = "-", size[SIZE_TEXT];
        if (v->leader)
            g_snprintf(leader, sizeof(leader), "n%" PRIu32, v->leader);
        g_string_append_printf(out, "%-6" PRIu32 " %-7s %-*s ", v->gid, leader, width,
                               (const char *)members->pdata[i]);
        if (v->silent)
            g_string_append_printf(out, "%6s %8s %10s", "?", "?", "?");
        else
            g_string_append_printf(out, "%6u %8s %10" PRIu64, v->status->shards,
                                   size_text(v->status->bytes, size), v->load);
        append_note(g, v, out);
        g_string_append_c(out, '\n');
    }
}

static void append_take(uint32_t to, const struct shard_take *t, GString *out)
{
    char done[SIZE_TEXT], all[SIZE_TEXT];
    g_string_append_printf(out, "  shard %u, from group %" PRIu32 " to %" PRIu32 ": ", t->shard,
                           t->from, to);
    if (t->phase == TAKE_COPIES && t->expected > 0)
        g_string_append_printf(out, "%s of about %s copied\n", size_text(t->bytes, done),
                               size_text(t->expected, all));
    else if (t->phase == TAKE_COPIES)
        g_string_append_printf(out, "%s copied\n", size_text(t->bytes, done));
    else
        g_string_append(out, t->phase == TAKE_HANDS_OVER
                                 ? "handed over just now\n"
                                 : "has arrived, the old copy is being deleted\n");
}

void status_moves_text(const struct status_groups *g, const struct msg_config_reply *config,
                       GString *out)
{
    unsigned under_way = 0;
    g_string_append_printf(out, "configuration %" PRIu64 ": %" PRIu32 " shards", config->num,
                           config->n_owners);
    if (config->n_pending > 0)
        g_string_append_printf(out, ", %" PRIu32 " moving", config->n_pending);
    g_string_append_c(out, '\n');
    for (guint i = 0; i < g->all->len; i++) {
        const struct group_view *v = at(g, i);
        for (uint32_t k = 0; k < v->status->n_takes; k++, under_way++)
            append_take(v->gid, &v->status->takes[k], out);
    }
    if (under_way > 0 && config->n_pending > under_way)
        g_string_append_printf(out, "  %u more are queued\n", config->n_pending - under_way);
}

/* --- for programs ----------------------------------------------------------------------------- */

static void json_replica(struct json *j, const struct group_view *v, uint32_t node,
                         const struct group_status *s)
{
    const struct member_status *m = status_member(v, node);
    json_open(j, NULL, '{');
    json_number(j, "node", node);
    json_string(j, "role", status_role(s->role));
    json_number(j, "term", s->term);
    json_number(j, "first", s->first);
    json_number(j, "last", s->last);
    json_number(j, "commit", s->commit);
    json_number(j, "applied", s->applied);
    if (node == v->leader)
        json_number(j, "lag", 0);
    else if (m)
        json_number(j, "lag", v->status->last - MIN(m->match, v->status->last));
    else
        json_null(j, "lag");
    if (m)
        json_number(j, "heard_ms", m->heard_ms);
    json_close(j, '}');
}

static void json_replicas(const struct status_groups *g, const struct group_view *v, struct json *j)
{
    json_open(j, "members", '[');
    for (unsigned i = 0; i < g->n_nodes; i++) {
        const struct group_status *s = status_replica(&g->nodes[i], v->gid);
        if (s)
            json_replica(j, v, g->nodes[i].node, s);
    }
    json_close(j, ']');
}

void status_load_json(const struct group_view *v, struct json *j)
{
    if (!v)
        return;
    json_number_or_null(j, "bytes", !v->silent, v->status->bytes);
    json_number_or_null(j, "requests", !v->silent, v->requests);
    json_number_or_null(j, "requests_per_s", !v->silent, v->load);
}

void status_moves_json(const struct status_groups *g, struct json *j)
{
    static const char *const phases[] = {"copying", "handing over", "deleting the old copy"};
    json_open(j, "moves", '[');
    for (guint i = 0; i < g->all->len; i++) {
        const struct group_view *v = at(g, i);
        for (uint32_t k = 0; k < v->status->n_takes; k++) {
            const struct shard_take *t = &v->status->takes[k];
            json_open(j, NULL, '{');
            json_number(j, "shard", t->shard);
            json_number(j, "from", t->from);
            json_number(j, "to", v->gid);
            json_string(j, "phase", t->phase < ARRAY_LEN(phases) ? phases[t->phase] : "?");
            json_number(j, "bytes", t->bytes);
            json_number_or_null(j, "bytes_expected", t->expected > 0, t->expected);
            json_close(j, '}');
        }
    }
    json_close(j, ']');
}

static void json_home(const struct group_place *place, struct json *j)
{
    if (!place)
        return;
    json_open(j, "home", '[');
    for (uint32_t i = 0; i < place->n_home; i++)
        json_number(j, NULL, place->home[i].node);
    json_close(j, ']');
}

void status_groups_json(const struct status_groups *g, struct json *j)
{
    for (guint i = 0; i < g->all->len; i++) {
        const struct group_view *v = at(g, i);
        if (v->gid == 0)
            continue;
        json_open(j, NULL, '{');
        json_number(j, "gid", v->gid);
        json_number_or_null(j, "leader", v->leader != 0, v->leader);
        json_bool(j, "quorum", v->quorum);
        json_number(j, "term", v->status->term);
        json_number(j, "commit", v->status->commit);
        json_number(j, "applied", v->status->applied);
        json_number_or_null(j, "shards", !v->silent, v->status->shards);
        json_number(j, "voters", v->status->n_voters);
        json_number(j, "voters_up", v->n_up);
        status_load_json(v, j);
        json_home(status_place(g, v->gid), j);
        json_replicas(g, v, j);
        json_close(j, '}');
    }
}
