/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/unready.h"

#include <inttypes.h>
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/key_text.h"
#include "cluster/survey/health/health_rewound.h"

void gid_list_add(struct gid_list *l, uint32_t gid)
{
    if (l->n < ARRAY_LEN(l->gids))
        l->gids[l->n++] = gid;
}

char *gid_list_text(const struct gid_list *l)
{
    GString *out = g_string_new(l->n == 1 ? "group " : "groups ");
    for (unsigned i = 0; i < l->n; i++) {
        unsigned last = i;
        while (last + 1 < l->n && l->gids[last + 1] == l->gids[last] + 1)
            last++;
        g_string_append_printf(out, "%s%" PRIu32, i ? ", " : "", l->gids[i]);
        if (last >= i + 2) {
            g_string_append_printf(out, "-%" PRIu32, l->gids[last]);
            i = last;
        }
    }
    return g_string_free(out, FALSE);
}

/* --- finding them ----------------------------------------------------------------------------- */

static bool is_reported(const struct group_view *v, const struct replica_view *r)
{
    return v->leader || r->is.state != REPLICA_CONNECTING;
}

static void add_replica(GArray *all, uint32_t gid, bool in_use, const struct replica_view *r)
{
    const struct unready like = {.node = r->is.node,
                                 .state = r->is.state,
                                 .answers = r->answers,
                                 .needed = in_use && replica_votes(&r->is),
                                 .votes = replica_votes(&r->is)};
    struct unready *u = NULL;
    for (guint i = 0; i < all->len && !u; i++) {
        struct unready *other = &g_array_index(all, struct unready, i);
        if (other->node == like.node && other->state == like.state &&
            other->needed == like.needed && other->votes == like.votes)
            u = other;
    }
    if (!u) {
        g_array_append_val(all, like);
        u = &g_array_index(all, struct unready, all->len - 1);
    }
    gid_list_add(&u->groups, gid);
    u->silent_ms = MAX(u->silent_ms, r->is.silent_ms);
    u->bytes_done += r->is.bytes_done;
    u->bytes_left += r->is.bytes_left;
    u->bytes_stuck += r->is.state == REPLICA_BEHIND && r->is.rate == 0 ? r->is.bytes_left : 0;
    u->seconds_left = MAX(u->seconds_left, replica_seconds_left(&r->is));
}

static void add_room(const struct status_groups *g, struct unready *u)
{
    if (!u->answers)
        return;
    const struct msg_node_status_reply *reply = status_node(g, u->node)->reply;
    u->room_needed = counter_value(reply, COUNTER_snapshot_room_needed, 0);
    u->disk_free = reply->disk_free;
}

static int by_node(const void *a, const void *b)
{
    const struct unready *x = a, *y = b;
    return (x->node > y->node) - (x->node < y->node);
}

GArray *unready_find(const struct status_groups *g)
{
    GArray *all = g_array_new(FALSE, FALSE, sizeof(struct unready));
    for (guint i = 0; i < g->all->len; i++) {
        const struct group_view *v = &g_array_index(g->all, struct group_view, i);
        struct replica_view members[NODES_MAX];
        unsigned n = redundancy_members(g, v, members);
        for (unsigned k = 0; k < n; k++)
            if (members[k].is.state != REPLICA_READY && is_reported(v, &members[k]))
                add_replica(all, v->gid, status_group_in_use(g, v->gid), &members[k]);
    }
    for (guint i = 0; i < all->len; i++) {
        struct unready *u = &g_array_index(all, struct unready, i);
        u->went_back = u->state == REPLICA_SUSPECT && node_went_back(status_node(g, u->node));
        add_room(g, u);
    }
    g_array_sort(all, by_node);
    return all;
}

/* --- for people ------------------------------------------------------------------------------- */

void append_time_left(uint64_t s, GString *out)
{
    if (s == 0)
        g_string_append(out, ", time left unknown");
    else if (s < 120)
        g_string_append_printf(out, ", about %" PRIu64 " s left", s);
    else if (s < 7200)
        g_string_append_printf(out, ", about %" PRIu64 " min left", (s + 30) / 60);
    else
        g_string_append_printf(out, ", about %.1f h left", (double)s / 3600);
}

static void append_progress(const struct unready *u, GString *out)
{
    char done[SIZE_TEXT], size[SIZE_TEXT];
    if (replica_lacks_room(u->state)) {
        if (u->room_needed > 0)
            g_string_append_printf(out, ": it needs %s, and %s are free",
                                   size_text(u->room_needed, size), size_text(u->disk_free, done));
        return;
    }
    if ((u->state == REPLICA_SNAPSHOT || u->state == REPLICA_REFILLING ||
         u->state == REPLICA_STORE_REMOVED) &&
        u->bytes_done + u->bytes_left > 0)
        g_string_append_printf(out, ": %s of %s", size_text(u->bytes_done, done),
                               size_text(u->bytes_done + u->bytes_left, size));
    else if (u->bytes_left > 0)
        g_string_append_printf(out, ": it lacks about %s", size_text(u->bytes_left, size));
    if (u->bytes_left > 0 && u->state != REPLICA_QUEUED && u->state != REPLICA_DOWN)
        append_time_left(u->bytes_stuck > u->bytes_left / 4 ? 0 : u->seconds_left, out);
}

void unready_describe(const struct unready *u, GString *out)
{
    static const struct phrase {
        const char *before, *after;
    } went_back = {"has gone back in time in", ", and votes again when it has caught up"};
    static const struct phrase words[] = {
        [REPLICA_READY] = {"is not ready in", ""}, /* stands for states of later releases */
        [REPLICA_DOWN] = {"has no contact with the leader of", ""},
        [REPLICA_CONNECTING] = {"is connecting to", ""},
        [REPLICA_SUSPECT] = {"is damaged in", ", and votes again when the others have repaired it"},
        [REPLICA_QUEUED] = {"waits for its turn to get a state transfer of", ""},
        [REPLICA_SNAPSHOT] = {"receives a state transfer of", ""},
        [REPLICA_BEHIND] = {"is behind in the log of", ""},
        [REPLICA_APPLYING] = {"is still applying the log of", ""},
        [REPLICA_DISK_FULL] = {"cannot write for", ", as its disk is full"},
        [REPLICA_DISK_HUNG] = {"cannot write for", ", as its disk hangs"},
        [REPLICA_DAMAGED] = {"has a damaged store in",
                             ", and works on until a sound member can refill it"},
        [REPLICA_HALTED] =
            {"has a damaged store in",
             ", and does not vote until a sound member refills it, or its disk's read "
             "errors end"},
        [REPLICA_REFILLING] = {"has a damaged store in", ", which is being refilled"},
        [REPLICA_NO_ROOM] = {"has no room for a state transfer of", ""},
        [REPLICA_ROOM_NO_MAJORITY] = {"has no room for a state transfer of",
                                      " beside its old store"},
        [REPLICA_ROOM_UNVERIFIED] = {"has no room for a state transfer of",
                                     " beside its old store"},
        [REPLICA_STORE_REMOVED] = {"has removed its old store of", " to receive a state transfer"},
    };
    unsigned state = u->state < ARRAY_LEN(words) ? u->state : REPLICA_READY;
    if (state == REPLICA_SUSPECT && !u->votes) /* so is a replica that moves back to a node */
        state = REPLICA_BEHIND;
    const struct phrase *phrase = u->went_back ? &went_back : &words[state];
    g_autofree char *groups = gid_list_text(&u->groups);
    g_string_append_printf(out, "n%" PRIu32 "%s %s %s%s", u->node, u->votes ? "" : " (learner)",
                           phrase->before, groups, phrase->after);
    if (u->state == REPLICA_DOWN && u->silent_ms >= 1000)
        g_string_append_printf(out, " for %" PRIu64 " s", u->silent_ms / 1000);
    append_progress(u, out);
}

void unready_text(const struct status_groups *g, GString *out)
{
    g_autoptr(GArray) all = unready_find(g);
    if (all->len > 0)
        g_string_append(out, "replicas that do not count for a majority now\n");
    for (guint i = 0; i < all->len; i++) {
        g_string_append(out, "  ");
        unready_describe(&g_array_index(all, struct unready, i), out);
        g_string_append_c(out, '\n');
    }
}

/* --- for programs ----------------------------------------------------------------------------- */

static void json_replica(struct json *j, uint32_t gid, const struct member_readiness *m)
{
    json_open(j, NULL, '{');
    json_number(j, "gid", gid);
    json_number(j, "node", m->node);
    json_bool(j, "voter", replica_votes(m));
    json_string(j, "reason", replica_reason(m));
    json_number(j, "bytes_done", m->bytes_done);
    json_number_or_null(j, "bytes_left", m->bytes_left > 0, m->bytes_left);
    const uint64_t seconds = replica_seconds_left(m);
    json_number_or_null(j, "seconds_left", seconds > 0, seconds);
    json_close(j, '}');
}

void unready_json(const struct status_groups *g, struct json *j)
{
    json_open(j, "not_counting", '[');
    for (guint i = 0; i < g->all->len; i++) {
        const struct group_view *v = &g_array_index(g->all, struct group_view, i);
        struct replica_view members[NODES_MAX];
        unsigned n = redundancy_members(g, v, members);
        for (unsigned k = 0; k < n; k++)
            if (!replica_counts(&members[k].is) && is_reported(v, &members[k]))
                json_replica(j, v->gid, &members[k].is);
    }
    json_close(j, ']');
}

/* --- trends ----------------------------------------------------------------------------------- */

#define TREND_GRACE_S 60

/* The least that a node has lacked of some groups' logs. */
struct trend {
    uint32_t node;
    struct gid_list groups;
    uint64_t least; /* bytes */
    uint64_t began_s;
};

GArray *unready_trends_new(void)
{
    return g_array_new(FALSE, FALSE, sizeof(struct trend));
}

/* A backlog also shrinks between two bursts of writes, so only a new minimum counts. But at first, a copy
 * that is still running may raise the minimum. */
bool unready_gains(const struct unready *u, GArray *trends, uint64_t now_s)
{
    if (u->state != REPLICA_BEHIND || u->bytes_left == 0)
        return u->seconds_left > 0;
    for (guint i = 0; i < trends->len; i++) {
        struct trend *t = &g_array_index(trends, struct trend, i);
        if (t->node != u->node || memcmp(&t->groups, &u->groups, sizeof(u->groups)) != 0)
            continue;
        const bool gains = u->bytes_left < t->least;
        if (gains || now_s - t->began_s < TREND_GRACE_S)
            t->least = u->bytes_left;
        return gains;
    }
    const struct trend first = {u->node, u->groups, u->bytes_left, now_s};
    g_array_append_val(trends, first);
    return false;
}
