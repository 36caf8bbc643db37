/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/placement/rebalance_auto.h"

#include <inttypes.h>
#include <stdio.h>
#include "cluster/base/clock.h"
#include "cluster/base/text/key_text.h"
#include "cluster/client/await.h"
#include "cluster/ctl/placement/config_text.h"
#include "cluster/ctl/placement/homes.h"
#include "cluster/ctl/placement/progress.h"
#include "cluster/ctl/placement/rebalance.h"
#include "cluster/survey/balance_status.h"
#include "cluster/survey/owners.h"

#define ANSWER_MS 1000
#define LINE_MS   5000
#define LOOK_US   200000

struct run {
    struct ctl *ctl;
    const struct change_options *o;
    struct client *client;
    struct balance_status *status; /* the newest */
    struct capacity before;
    uint64_t config_before, began_ns;
    struct owners owners;
    struct answers answers;
    struct errmsg msg;
};

/* --- the difference between two placements ---------------------------------------------------- */

struct difference {
    struct group_id from[SHARDS_MAX], to[SHARDS_MAX];
    struct msg_config_reply old, new; /* with these owners */
    struct progress shards, replicas;
    struct balance_move moves[GROUPS_MAX * VOTERS_MAX]; /* of replicas */
    uint64_t bytes[GROUPS_MAX * VOTERS_MAX];
};

static void add_replica_moves(struct difference *d, const struct capacity_group *old,
                              const struct node_set *new, uint64_t bytes)
{
    const uint32_t *from = old->home.ids, *end = from + old->home.n;
    for (const uint32_t *to = new->ids; to < new->ids + new->n; to++) {
        if (node_set_has(&old->home, *to))
            continue;
        while (from < end && node_set_has(new, *from))
            from++;
        d->moves[d->replicas.moving] =
            (struct balance_move){old->gid, from < end ? *from++ : 0, *to};
        d->bytes[d->replicas.moving] = bytes;
        progress_add(&d->replicas, bytes);
    }
}

static struct difference *difference_create(const struct capacity *a, const struct capacity *b)
{
    struct difference *d = g_new0(struct difference, 1);
    const unsigned n = MIN(a->n_shards, b->n_shards);
    struct loads l;
    d->old = (struct msg_config_reply){.n_owners = n, .owners = d->from};
    d->new = (struct msg_config_reply){.n_owners = n, .owners = d->to};
    d->shards.what = "shard";
    progress_begin_replicas(&d->replicas);
    for (unsigned i = 0; i < n; i++) {
        d->from[i].gid = a->groups[a->shards[i].group].gid;
        d->to[i].gid = b->groups[b->shards[i].group].gid;
        if (d->from[i].gid != d->to[i].gid)
            progress_add(&d->shards, a->shards[i].bytes);
    }
    capacity_weigh(b, &l);
    for (const struct capacity_group *g = a->groups; g < a->groups + a->n_groups; g++) {
        const unsigned k = capacity_group_index(b, g->gid);
        if (k < b->n_groups)
            add_replica_moves(d, g, &b->groups[k].home, l.groups[k].bytes);
    }
    return d;
}

/* --- output ----------------------------------------------------------------------------------- */

static void print_sum(const struct progress *p, GString *before)
{
    if (p->moving == 0)
        g_string_append_printf(before, "no %s is to move", p->what);
    else
        progress_plan_text(p, before);
    puts(before->str);
}

static void print_plan(const struct capacity *now, const struct capacity *planned)
{
    g_autofree struct difference *d = difference_create(now, planned);
    g_autoptr(GString) text = g_string_new(NULL);
    for (unsigned i = now->n_groups; i < planned->n_groups; i++) {
        const struct capacity_group *g = &planned->groups[i];
        g_autofree char *nodes = nodes_text(g->home.ids, g->home.n, ", ");
        printf("group %" PRIu32 " is created on %s\n", g->gid, nodes);
    }
    config_moves_text(&d->old, &d->new, text);
    print_sum(&d->shards, text);
    for (unsigned i = 0; i < d->replicas.moving; i++)
        rebalance_print_move(&d->moves[i]);
    print_sum(&d->replicas, g_string_truncate(text, 0));
    (void)fflush(stdout);
}

static void name_skipped_nodes(const struct capacity *now, const struct capacity *planned)
{
    struct loads before, after;
    capacity_weigh(now, &before);
    capacity_weigh(planned, &after);
    for (unsigned i = 0; i < now->n_nodes; i++) {
        const struct capacity_node *n = &now->nodes[i];
        if (!n->usable)
            (void)ctl_error("rebalance: n%" PRIu32 " is down or drained, and left alone", n->id);
        else if (n->room <= n->kept && after.nodes[i].shards == before.nodes[i].shards)
            (void)ctl_error("rebalance: n%" PRIu32 " lacks the space for more data", n->id);
    }
}

static void name_crowded_groups(const struct run *r)
{
    static const struct node_set none = {0};
    const struct capacity *planned = &r->status->planned;
    struct homes now CLEANUP(homes_finish) = {0};
    struct zones zones = planned->zones;
    struct errmsg msg;
    if (homes_look(r->client, &now, &msg) == 0) /* the planner's model lacks the hosts */
        homes_zones(&now, &zones);
    for (unsigned i = 0; i < planned->n_groups; i++) {
        const struct capacity_group *old =
            capacity_group_of(&r->status->now, planned->groups[i].gid);
        homes_warn_of_crowding(&zones, old ? &old->home : &none, &planned->groups[i]);
    }
}

static void print_moved(const struct progress *p, uint64_t ms)
{
    if (p->moving > 0)
        printf("moved %u %s%s in %.1f s\n", p->moving, p->what, plural(p->moving),
               (double)ms / 1e3);
}

static void tell_outcome(const struct run *r, enum rehome_state state, struct json *j)
{
    g_autofree struct difference *d = difference_create(&r->before, &r->status->planned);
    const uint64_t ms = (clock_mono_ns() - r->began_ns) / 1000000, config = r->owners.reply.num;
    json_number(j, "config", config);
    json_bool(j, "changed", config != r->config_before);
    config_moves_json(&d->old, &d->new, j);
    json_number(j, "bytes_expected", d->shards.bytes);
    json_number(j, "moved", state == REHOME_MOVED ? d->shards.moving : 0);
    if (state == REHOME_MOVED && d->shards.moving > 0)
        json_number(j, "ms", ms);
    json_open(j, "replicas", '[');
    for (unsigned i = 0; i < d->replicas.moving; i++)
        rebalance_move_json(&d->moves[i], d->bytes[i], state, j);
    json_close(j, ']');
    if (r->o->json || state != REHOME_MOVED)
        return;
    if (config != r->config_before)
        printf("configuration %" PRIu64 "\n", config);
    print_moved(&d->shards, ms);
    print_moved(&d->replicas, ms);
}

/* --- waiting ---------------------------------------------------------------------------------- */

static int ask(struct run *r, bool hurry)
{
    int err = balance_status_ask(r->client, hurry, ctl_deadline(r->ctl), &r->status, &r->msg);
    if (err < 0)
        return err;
    return owners_get(r->client, CONFIG_LATEST, ctl_deadline(r->ctl), &r->owners, &r->msg);
}

/* Returns a number that changes whenever a move gets on. */
static uint64_t look_at_moves(struct run *r, GString *activity)
{
    struct status_node nodes[NODES_MAX];
    struct status_groups g;
    answers_ask(r->client, ANSWER_MS, &r->answers);
    status_groups_make(&g, nodes, answers_nodes(&r->answers, nodes), ANSWER_MS);
    uint64_t pulse = progress_pulse(&g) + homes_bytes_received(&r->answers) + r->status->phase +
                     r->owners.reply.num + r->owners.reply.n_pending;
    for (unsigned i = 0; i < g.n_nodes; i++) /* a replica may also be filled from the log */
        for (uint32_t k = 0; nodes[i].reply && k < nodes[i].reply->n_groups; k++) {
            const struct group_status *replica = &nodes[i].reply->groups[k];
            const struct group_view *v = status_group(&g, replica->gid);
            const struct member_status *m = v ? status_member(v, nodes[i].node) : NULL;
            pulse += replica->gid != 0 && m && !m->voter ? replica->applied : 0;
        }
    balance_status_activity(r->status, &g, activity);
    status_groups_finish(&g);
    return pulse;
}

static bool has_no_other_moves(const struct run *r)
{
    return r->owners.reply.n_pending == 0 || r->status->owns_config;
}

static bool has_plan(const struct run *r)
{
    return r->status->complete && r->status->phase != BALANCE_AWAITS_SIZES;
}

static bool is_done(const struct run *r)
{
    return r->status->phase == BALANCE_IDLE && balance_steps_left(r->status) == 0;
}

struct wait {
    struct run *run;
    bool (*condition)(const struct run *r);
    bool hurry;
    uint64_t pulse, line_ns;
    GString *activity;
};

static int look_at_planner(void *arg, bool last_chance, struct errmsg *msg)
{
    struct wait *w = arg;
    struct run *r = w->run;
    const uint64_t before = w->pulse;
    int err = ask(r, w->hurry);
    if (err < 0)
        return err;
    if (w->condition(r))
        return AWAIT_DONE;
    if (!r->status->automatic)
        return errmsg_set(msg, -ERR_FAILED, "another command has made placement manual");
    w->pulse = look_at_moves(r, g_string_truncate(w->activity, 0));
    if (!r->o->json && clock_mono_ns() >= w->line_ns) {
        puts(w->activity->str);
        (void)fflush(stdout);
        w->line_ns = clock_deadline(LINE_MS);
    }
    return w->pulse != before ? AWAIT_ADVANCED : AWAIT_STALLED;
}

static int await_planner(struct run *r, bool (*condition)(const struct run *r), bool hurry)
{
    g_autoptr(GString) activity = g_string_new(NULL);
    struct wait w = {r, condition, hurry, .line_ns = clock_deadline(LINE_MS), .activity = activity};
    const int state = await(look_at_planner, &w, rebalance_patience_s(r->ctl), LOOK_US, &r->msg);
    if (state != AWAIT_STALLED)
        return state;
    return errmsg_set(&r->msg, -ERR_TIMEOUT,
                      "no progress for %u s (%s); it continues in the background",
                      rebalance_patience_s(r->ctl), activity->str);
}

static int run_planner(struct run *r, struct json *j)
{
    CLEANUP(owners_finish) struct owners unused = {0};
    int err = r->o->dry_run || r->o->no_wait ? 0 : await_planner(r, has_no_other_moves, false);
    /* This is refused as in manual mode: while shards move that are not the planner's. */
    if (err == 0)
        err = owners_preview(r->client, &(struct msg_config_change){.op = CONFIG_REBALANCE},
                             ctl_deadline(r->ctl), &unused, &r->msg);
    if (err == 0)
        err = await_planner(r, has_plan, false);
    if (err < 0)
        return err;
    r->before = r->status->now;
    r->config_before = r->owners.reply.num;
    r->began_ns = clock_mono_ns();
    if (!r->o->json)
        print_plan(&r->before, &r->status->planned);
    name_crowded_groups(r);
    name_skipped_nodes(&r->before, &r->status->planned);
    if (r->o->dry_run) {
        tell_outcome(r, REHOME_PLANNED, j);
        return 0;
    }
    err = r->o->no_wait ? ask(r, true) : await_planner(r, is_done, true);
    tell_outcome(r, err < 0 || r->o->no_wait ? REHOME_MOVES : REHOME_MOVED, j);
    return err;
}

int rebalance_auto(struct ctl *ctl, const struct change_options *o, struct json *j)
{
    struct run r = {.ctl = ctl, .o = o, .client = ctl_connect(ctl, true)};
    if (!r.client)
        return CTL_FAILED;
    int err = ask(&r, false);
    const bool automatic = r.status && r.status->automatic;
    if (err == 0 && automatic)
        err = run_planner(&r, j);
    g_free(r.status);
    owners_finish(&r.owners);
    answers_finish(&r.answers);
    client_destroy(r.client);
    if (err < 0)
        return ctl_error("rebalance: %s", r.msg.text[0] ? r.msg.text : err_text(err));
    return automatic ? CTL_OK : REBALANCE_IS_MANUAL;
}
