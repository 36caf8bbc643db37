/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/placement/rebalance.h"

#include <inttypes.h>
#include <stdio.h>
#include "cluster/base/clock.h"
#include "cluster/client/await.h"
#include "cluster/survey/answers.h"
#include "cluster/ctl/placement/config_text.h"
#include "cluster/ctl/placement/homes.h"
#include "cluster/ctl/meter.h"

#define ANSWER_MS 1000
#define LOOK_US   200000

struct rebalance {
    struct ctl *ctl;
    const struct change_options *o;
    uint32_t only_to; /* 0: any node may receive replicas */
    struct client *client;
    struct homes now;
    struct answers answers;
    struct capacity plan;
    GArray *moves;                    /* struct balance_move */
    struct rehome groups[GROUPS_MAX]; /* those with a move */
    unsigned n_groups;
    struct progress progress;
    struct meter meter;
    uint64_t before; /* received by all nodes when it began */
    uint64_t got;    /* since then */
};

unsigned rebalance_patience_s(const struct ctl *ctl)
{
    return ctl->timeout_given ? ctl->timeout_s : 60;
}

static uint64_t deadline(const struct rebalance *b)
{
    return clock_mono_ns() + rebalance_patience_s(b->ctl) * UINT64_C(1000000000);
}

/* --- what moves ------------------------------------------------------------------------------- */

void rebalance_print_move(const struct balance_move *m)
{
    if (m->from)
        printf("group %" PRIu32 ": a replica moves from n%" PRIu32 " to n%" PRIu32 "\n", m->gid,
               m->from, m->to);
    else
        printf("group %" PRIu32 ": one more replica, on n%" PRIu32 "\n", m->gid, m->to);
}

static unsigned group_of(const struct rebalance *b, const struct balance_move *m)
{
    unsigned i = 0;
    while (b->groups[i].to.gid != m->gid)
        i++;
    return i;
}

/* Makes the next move in *plan. With automatic placement, evening out is left to group 0's leader. */
static bool next_move(const struct rebalance *b, struct capacity *plan, struct balance_move *ret)
{
    struct planner_step s;
    if (!(homes_are_automatic(&b->now) ? planner_next_repair(plan, &s) : planner_next(plan, &s)))
        return false;
    planner_apply(plan, &s);
    *ret = (struct balance_move){plan->groups[s.group].gid, s.from, s.to};
    return true;
}

static void rebalance_plan(struct rebalance *b)
{
    struct capacity before = b->plan;
    struct balance_move m;
    while (next_move(b, &b->plan, &m)) {
        g_array_append_val(b->moves, m);
        if (!b->o->json)
            rebalance_print_move(&m);
    }
    for (unsigned i = 0; i < before.n_groups; i++)
        for (guint k = 0; k < b->moves->len; k++)
            if (g_array_index(b->moves, struct balance_move, k).gid == before.groups[i].gid) {
                b->groups[b->n_groups++] =
                    (struct rehome){.was = before.groups[i], .to = b->plan.groups[i]};
 homes_warn_of_crowding(&b->plan.zones, &before.groups[i].home, &b->plan.groups[i]);
                break;
            }
}

/* The number of moves in this state; *ret_bytes, if given: the size of their replicas. */
static unsigned count_moves(const struct rebalance *b, enum rehome_state state, uint64_t *ret_bytes)
{
    unsigned n = 0;
    for (guint i = 0; i < b->moves->len; i++) {
        unsigned at = group_of(b, &g_array_index(b->moves, struct balance_move, i));
        if (b->groups[at].state != state)
            continue;
        n++;
        if (ret_bytes)
            *ret_bytes += b->groups[at].to.bytes;
    }
    return n;
}

void rebalance_move_json(const struct balance_move *m, uint64_t bytes, enum rehome_state state,
                         struct json *j)
{
    json_open(j, NULL, '{');
    json_number(j, "gid", m->gid);
    if (m->from)
        json_number(j, "from", m->from);
    json_number(j, "to", m->to);
    json_number(j, "bytes_expected", bytes);
    json_string(j, "state", rehome_text(state));
    json_close(j, '}');
}

static void tell_moves(struct rebalance *b, struct json *j)
{
    json_open(j, "replicas", '[');
    for (guint i = 0; i < b->moves->len; i++) {
        const struct balance_move *m = &g_array_index(b->moves, struct balance_move, i);
        const struct rehome *r = &b->groups[group_of(b, m)];
        rebalance_move_json(m, r->to.bytes, r->state, j);
    }
    json_close(j, ']');
}

/* Names each node that would get more replicas if it had the space. */
static void report_lack_of_space(const struct rebalance *b)
{
    struct capacity unlimited = b->plan;
    g_autoptr(GHashTable) named = g_hash_table_new(NULL, NULL);
    capacity_ignore_room(&unlimited);
    for (struct balance_move m; next_move(b, &unlimited, &m);) {
        if (!g_hash_table_add(named, GUINT_TO_POINTER(m.to)))
            continue;
        g_autofree char *text = balance_space_text(&b->plan, m.gid, m.to);
        (void)ctl_error("rebalance: %s; free space there, then repeat the command", text);
    }
}

static void begin_progress(struct rebalance *b)
{
    b->before = homes_bytes_received(&b->answers);
    progress_begin_replicas(&b->progress);
    for (guint i = 0; i < b->moves->len; i++) {
        unsigned at = group_of(b, &g_array_index(b->moves, struct balance_move, i));
        progress_add(&b->progress, b->groups[at].to.bytes);
    }
}

static void rebalance_print_plan(const struct rebalance *b)
{
    g_autoptr(GString) s = g_string_new("no replica is to move");
    if (b->progress.moving > 0) {
        g_string_truncate(s, 0);
        progress_plan_text(&b->progress, s);
    }
    if (!b->o->json)
        puts(s->str);
    (void)fflush(stdout);
}

/* --- moving ----------------------------------------------------------------------------------- */

static const struct group_place *place_of(const struct rebalance *b, uint32_t gid)
{
    for (uint32_t i = 0; i < b->now.groups.n_groups; i++)
        if (b->now.groups.groups[i].gid == gid)
            return &b->now.groups.groups[i];
    return NULL;
}

static int ask_home(struct rebalance *b, struct rehome *r, struct errmsg *msg)
{
    int err = homes_ask(b->client, &r->to, msg);
    if (err == 0)
        r->state = REHOME_MOVES;
    return err == -ERR_BUSY ? 0 : err; /* at the next look */
}

/* Looks at all groups that shall move, and asks for new homes that were not asked for yet. */
static int go_on(struct rebalance *b, struct errmsg *msg)
{
    struct status_node nodes[NODES_MAX];
    struct status_groups leaders;
    int err = homes_look(b->client, &b->now, msg);
    if (err < 0)
        return err;
    answers_ask(b->client, ANSWER_MS, &b->answers);
    status_groups_make(&leaders, nodes, answers_nodes(&b->answers, nodes), ANSWER_MS);
    for (unsigned i = 0; i < b->n_groups && err == 0; i++) {
        struct rehome *r = &b->groups[i];
        const struct group_place *place = place_of(b, r->to.gid);
        const struct group_view *v = status_group(&leaders, r->to.gid);
        if (place && rehome_see(r, place, v && v->leader ? v->status->n_voters : 0))
            err = ask_home(b, r, msg);
    }
    status_groups_finish(&leaders);
    return err;
}

static void see_replicas(struct rebalance *b)
{
    uint64_t bytes = 0, now = homes_bytes_received(&b->answers);
    unsigned arrived =
        count_moves(b, REHOME_MOVED, &bytes) + count_moves(b, REHOME_GIVEN_UP, &bytes);
    /* The sum may fall: it lacks a node that does not answer now, and a restarted one counts
     * anew. */
    b->got = MAX(b->got, now - MIN(now, b->before));
    progress_see_replicas(&b->progress, arrived, bytes, b->got);
    meter_show(&b->meter, &b->progress);
}

static unsigned moves_left(const struct rebalance *b)
{
    return count_moves(b, REHOME_PLANNED, NULL) + count_moves(b, REHOME_MOVES, NULL);
}

static int rebalance_look(void *arg, bool last_chance, struct errmsg *msg)
{
    struct rebalance *b = arg;
    const uint64_t pulse = b->progress.pulse;
    int err = go_on(b, msg);
    if (err < 0)
        return err;
    if (moves_left(b) == 0 || (b->o->no_wait && count_moves(b, REHOME_PLANNED, NULL) == 0))
        return AWAIT_DONE;
    see_replicas(b);
    return b->progress.pulse != pulse ? AWAIT_ADVANCED : AWAIT_STALLED;
}

static int rebalance_wait(struct rebalance *b, struct errmsg *msg)
{
    const int state = await(rebalance_look, b, rebalance_patience_s(b->ctl), LOOK_US, msg);
    if (state != AWAIT_STALLED)
        return state;
    const unsigned left = moves_left(b);
    return errmsg_set(msg, -ERR_TIMEOUT,
                      "%u replica%s still moving, and go%s on moving in the background: no "
                      "progress for %u s (see raftfsctl status)",
                      left, left == 1 ? " is" : "s are", left == 1 ? "es" : "",
                      rebalance_patience_s(b->ctl));
}

static void print_end(struct rebalance *b)
{
    unsigned n = count_moves(b, REHOME_MOVED, NULL);
    for (unsigned i = 0; i < b->n_groups; i++)
        if (b->groups[i].state == REHOME_GIVEN_UP)
            printf("group %" PRIu32 " is skipped: another command has sent it elsewhere\n",
                   b->groups[i].to.gid);
    if (!b->o->no_wait)
        printf("moved %u replica%s in %.1f s\n", n, plural(n),
               (double)(clock_mono_ns() - b->meter.began_ns) / 1e9);
}

static int rebalance_all(struct rebalance *b, struct errmsg *msg)
{
    int err = homes_look(b->client, &b->now, msg);
    if (err < 0)
        return err;
    homes_balance(&b->now, &b->plan);
    if (b->only_to != 0)
        balance_fill_only(&b->plan, b->only_to);
    answers_ask(b->client, ANSWER_MS, &b->answers);
    homes_weigh(&b->answers, &b->plan);
    rebalance_plan(b);
    begin_progress(b);
    rebalance_print_plan(b);
    report_lack_of_space(b);
    if (b->n_groups == 0 || b->o->dry_run)
        return 0;
    meter_begin(&b->meter, b->o->json);
    err = rebalance_wait(b, msg);
    meter_end(&b->meter);
    if (err == 0 && !b->o->json)
        print_end(b);
    return err;
}

int rebalance_replicas(struct ctl *ctl, const struct change_options *o, uint32_t only_to,
                       struct json *j)
{
    struct errmsg msg = {""};
    struct rebalance *b = g_new0(struct rebalance, 1);
    b->ctl = ctl;
    b->o = o;
    b->only_to = only_to;
    b->moves = g_array_new(FALSE, FALSE, sizeof(struct balance_move));
    b->client = ctl_connect(ctl, true);
    int status = b->client ? CTL_OK : CTL_FAILED;
    int err = b->client ? rebalance_all(b, &msg) : 0;
    if (err < 0)
        status = ctl_error("rebalance: %s", msg.text[0] ? msg.text : err_text(err));
    else if (status == CTL_OK && !o->json)
        homes_hint(b->client, deadline(b));
    tell_moves(b, j);
    client_destroy(b->client);
    homes_finish(&b->now);
    answers_finish(&b->answers);
    g_array_free(b->moves, TRUE);
    g_free(b);
    return status;
}
