/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include "cluster/base/clock.h"
#include "cluster/client/await.h"
#include "cluster/survey/answers.h"
#include "cluster/ctl/placement/change.h"
#include "cluster/ctl/placement/config_text.h"
#include "cluster/survey/leader_query.h"
#include "cluster/ctl/placement/manual_mode.h"
#include "cluster/ctl/meter.h"
#include "cluster/survey/owners.h"

#define POLL_US 100000
#define LOOK_NS UINT64_C(500000000) /* at each node: how far it is */
#define LOOK_MS 1000
#define LED_NS  UINT64_C(5000000000) /* an election, and nodes that are slow to answer */

struct change {
    struct ctl *ctl;
    const char *what;
    const struct change_options *o;
    const struct msg_config_change *m;
    struct client *client;
    struct owners now, next, latest;
    struct balance_status *balance;
    struct answers answers;
    struct progress progress;
    struct meter meter;
    uint64_t looked_ns;
    uint32_t dead;   /* a group that nobody leads and that is to give shards away */
    unsigned n_dead; /* so many of them; 0: there is no such group */
};

bool change_parse_gid(const char *what, const char *text, uint32_t *ret)
{
    guint64 gid;
    if (!g_ascii_string_to_unsigned(text, 10, 0, GID_MAX, &gid, NULL)) {
        (void)ctl_usage("%s: \"%s\" is not a group; expected a number from 0 to %d", what, text,
                        GID_MAX);
        return false;
    }
    *ret = (uint32_t)gid;
    return true;
}

static int failed(const struct change *x, int err, const struct errmsg *msg)
{
    return ctl_error("%s: %s", x->what, msg->text[0] ? msg->text : err_text(err));
}

/* --- asking ----------------------------------------------------------------------------------- */

typedef void see_fn(struct change *x, const struct status_groups *g);

/* Shows `see` what the nodes said last, at most LOOK_NS ago. Nodes that do not answer are left
 * out. */
static void look_at_groups(struct change *x, see_fn *see)
{
    struct status_node nodes[NODES_MAX];
    struct status_groups groups;
    if (clock_mono_ns() - x->looked_ns >= LOOK_NS) {
        answers_ask(x->client, LOOK_MS, &x->answers);
        x->looked_ns = clock_mono_ns();
    }
    status_groups_make(&groups, nodes, answers_nodes(&x->answers, nodes), LOOK_MS);
    see(x, &groups);
    status_groups_finish(&groups);
}

static void see_plan(struct change *x, const struct status_groups *g)
{
    progress_begin(&x->progress, &x->now.reply, &x->next.reply, g);
}

static void see_givers(struct change *x, const struct status_groups *g)
{
    const struct msg_config_reply *now = &x->now.reply, *next = &x->next.reply;
    x->n_dead = 0;
    for (uint32_t i = 0; i < now->n_owners && i < next->n_owners; i++) {
        uint32_t from = now->owners[i].gid;
        const struct group_view *v = status_group(g, from);
        if (from == next->owners[i].gid || (v && v->leader) || (x->n_dead > 0 && from != x->dead))
            continue;
        x->dead = from;
        x->n_dead++;
    }
}

static void see_shards(struct change *x, const struct status_groups *g)
{
    progress_see(&x->progress, &x->latest.reply, g);
}

static bool names(const struct msg_config_change *m, uint32_t gid)
{
    for (uint32_t i = 0; i < m->n_gids; i++)
        if (m->gids[i].gid == gid)
            return true;
    return false;
}

/* The number of shards that are on their way to these groups. */
static unsigned coming(const struct msg_config_reply *c, const struct msg_config_change *m)
{
    unsigned n = 0;
    for (uint32_t i = 0; i < c->n_pending; i++)
        n += names(m, c->owners[c->pending[i].shard].gid);
    return n;
}

/* Refuses to take shards from a group without a leader. The shards could not leave it, and until
 * they had, no other change would be possible; not even taking this one back, for which that group
 * would be asked, too. */
static int check_givers(struct change *x)
{
    uint64_t until_ns = clock_mono_ns() + LED_NS;
    do
        look_at_groups(x, see_givers);
    while (x->n_dead > 0 && await_again(until_ns, POLL_US));
    if (x->n_dead == 0)
        return CTL_OK;
    return ctl_error("%s: group %" PRIu32 " would have to give %u shard%s away and has no leader: "
                     "start its nodes first (raftfsctl status shows them)",
                     x->what, x->dead, x->n_dead, plural(x->n_dead));
}

static bool planner_moves_shards(const struct change *x)
{
    return x->balance->owns_config;
}

static int change_look(struct change *x, struct msg_config_change *m)
{
    struct errmsg msg = {""};
    int err = owners_get(x->client, CONFIG_LATEST, ctl_deadline(x->ctl), &x->now, &msg);
    m->num = x->now.reply.num;
    if (err == 0)
        err = manual_mode_ask_sizes(x->client, ctl_deadline(x->ctl), &x->balance, &msg);
    if (err == 0 && m->op == CONFIG_LEAVE && coming(&x->now.reply, m) > 0 &&
        !planner_moves_shards(x))
        m->op = CONFIG_RECALL;
    if (err == 0)
        err = owners_preview(x->client, m, ctl_deadline(x->ctl), &x->next, &msg);
    if (err < 0)
        return failed(x, err, &msg);
    if (m->op == CONFIG_RECALL)
        return CTL_OK;
    err = manual_mode_check_space(x->client, x->balance, &x->next.reply, &msg);
    if (err < 0)
        return failed(x, err, &msg);
    look_at_groups(x, see_plan);
    return check_givers(x);
}

/* Is the change made already? Another administrator may have asked for the same one first, or the
 * answer to our request was lost. */
static bool is_made(struct change *x)
{
    struct errmsg msg;
    return owners_get(x->client, CONFIG_LATEST, ctl_deadline(x->ctl), &x->latest, &msg) == 0 &&
           x->latest.reply.num == x->next.reply.num &&
           config_moving(&x->latest.reply, &x->next.reply) == 0;
}

static int change_ask(struct change *x, const struct msg_config_change *m)
{
    struct errmsg msg = {""};
    int err = LEADER_TELL(x->client, ctl_deadline(x->ctl), config_change, m, &msg);
    if (err == 0 || ((err == -ERR_CONFIG_NUM || err == -ERR_MOVING) && is_made(x)))
        return CTL_OK;
    return failed(x, err, &msg);
}

/* --- telling ---------------------------------------------------------------------------------- */

static void change_print_plan(const struct change *x)
{
    g_autoptr(GString) s = g_string_new(NULL);
    if (x->o->json)
        return;
    config_moves_text(&x->now.reply, &x->next.reply, s);
    if (x->progress.moving == 0)
        g_string_append(s, "no shard is to move");
    else
        progress_plan_text(&x->progress, s);
    puts(s->str);
    (void)fflush(stdout);
}

static void tell_outcome(const struct change *x, bool made, struct json *j)
{
    json_number(j, "config", made ? x->next.reply.num : x->now.reply.num);
    json_bool(j, "changed", made);
    config_moves_json(&x->now.reply, &x->next.reply, j);
    json_number(j, "bytes_expected", x->progress.bytes);
    json_number(j, "moved", x->progress.arrived);
    if (x->meter.began_ns)
        json_number(j, "ms", (clock_mono_ns() - x->meter.began_ns) / 1000000);
}

/* --- waiting ---------------------------------------------------------------------------------- */

static int stuck(const struct change *x, const char *why)
{
    unsigned left = x->progress.moving - x->progress.arrived;
    meter_end(&x->meter);
    return ctl_error("%s: %u shard%s still moving, and go%s on moving in the background: %s",
                     x->what, left, left == 1 ? " is" : "s are", left == 1 ? "es" : "", why);
}

static int change_wait(struct change *x)
{
    struct progress *p = &x->progress;
    uint64_t deadline_ns = ctl_deadline(x->ctl), pulse = p->pulse;
    meter_begin(&x->meter, x->o->json);
    while (p->arrived < p->moving) {
        struct errmsg msg = {""};
        int err = owners_get(x->client, CONFIG_LATEST, ctl_deadline(x->ctl), &x->latest, &msg);
        if (err < 0)
            return stuck(x, msg.text[0] ? msg.text : err_text(err));
        look_at_groups(x, see_shards);
        if (p->pulse != pulse)
            deadline_ns = ctl_deadline(x->ctl);
        pulse = p->pulse;
        meter_show(&x->meter, p);
        if (p->arrived == p->moving)
            break;
        if (!await_again(deadline_ns, POLL_US))
            return stuck(x, "no progress within the timeout (see raftfsctl status)");
    }
    meter_end(&x->meter);
    if (!x->o->json)
        printf("moved %u shard%s in %.1f s\n", p->moving, plural(p->moving),
               (double)(clock_mono_ns() - x->meter.began_ns) / 1e9);
    return CTL_OK;
}

/* --- taking back ------------------------------------------------------------------------------ */

/* Names the groups that keep shards which had arrived before the rest was taken back. */
static void tell_who_stays(struct change *x, const struct status_groups *g)
{
    const struct msg_config_reply *c = &x->latest.reply;
    for (uint32_t i = 0; i < c->n_groups; i++) {
        uint32_t gid = c->groups[i].gid;
        const struct group_view *v = status_group(g, gid);
        if (!names(x->m, gid))
            continue;
        printf("group %" PRIu32 " has not left, because some shards had already arrived: ", gid);
        if (v && v->leader)
            printf("raftfsctl group leave %" PRIu32 " would move them\n", gid);
        else
            puts("it needs a leader to give them away");
    }
}

/* Waits for the configuration in which the old owners keep what they had not handed over. */
static int change_wait_kept(struct change *x, const struct msg_config_change *m)
{
    uint64_t deadline_ns = ctl_deadline(x->ctl);
    struct errmsg msg = {""};
    for (;;) {
        int err = owners_get(x->client, CONFIG_LATEST, ctl_deadline(x->ctl), &x->latest, &msg);
        if (err < 0)
            return failed(x, err, &msg);
        if (x->latest.reply.num > m->num)
            break;
        if (x->latest.reply.n_pending == 0)
            return ctl_error(
                "%s: all shards have arrived meanwhile: run the command again to move them",
                x->what);
        if (!await_again(deadline_ns, POLL_US))
            return ctl_error("%s: not all shards can be taken back: one that was handed over "
                             "already waits for its new group (raftfsctl config shows which)",
                             x->what);
    }
    if (!x->o->json) {
        printf("configuration %" PRIu64 "\n", x->latest.reply.num);
        look_at_groups(x, tell_who_stays);
    }
    return CTL_OK;
}

static int change_recall(struct change *x, const struct msg_config_change *m, bool *ret_made)
{
    g_autoptr(GString) s = g_string_new(NULL);
    config_kept_text(&x->now.reply, &x->next.reply, s);
    if (!x->o->json)
        fputs(s->str, stdout);
    (void)fflush(stdout);
    if (x->o->dry_run)
        return CTL_OK;
    int status = change_ask(x, m);
    if (status == CTL_OK && !x->o->no_wait)
        status = change_wait_kept(x, m);
    *ret_made = status == CTL_OK;
    return status;
}

/* --- all of it -------------------------------------------------------------------------------- */

/* *ret_made: there is another configuration. */
static int change_all(struct change *x, struct msg_config_change *m, bool *ret_made)
{
    int status = change_look(x, m);
    if (status == CTL_OK && !x->o->dry_run &&
        (planner_moves_shards(x) || x->balance->automatic)) {
        status = manual_mode_enter(x->ctl, x->client, x->what, x->balance->automatic);
        if (status == CTL_OK) /* the planner may have made another config by now */
            status = change_look(x, m);
    }
    if (status != CTL_OK)
        return status;
    if (m->op == CONFIG_RECALL)
        return change_recall(x, m, ret_made);
    change_print_plan(x);
    bool changes = x->progress.moving > 0 || m->op == CONFIG_JOIN || m->op == CONFIG_LEAVE;
    if (!changes || x->o->dry_run)
        return CTL_OK;
    status = change_ask(x, m);
    *ret_made = status == CTL_OK;
    if (status != CTL_OK)
        return status;
    if (!x->o->json)
        printf("configuration %" PRIu64 "\n", x->next.reply.num);
    (void)fflush(stdout);
    return x->o->no_wait ? CTL_OK : change_wait(x);
}

void change_begin(struct json *j)
{
    json_init(j);
    json_open(j, NULL, '{');
}

int change_end(struct json *j, const struct change_options *o, int status)
{
    bool told = !j->first;
    json_close(j, '}');
    if (o->json && told)
        puts(j->text->str);
    json_finish(j);
    return status;
}

int change_run(struct ctl *ctl, const char *what, struct msg_config_change *m,
               const struct change_options *o, struct json *j)
{
    struct change x = {.ctl = ctl, .what = what, .o = o, .m = m};
    bool made = false;
    x.client = ctl_connect(ctl, true);
    int status = x.client ? change_all(&x, m, &made) : CTL_FAILED;
    if (status == CTL_OK || made)
        tell_outcome(&x, made, j);
    client_destroy(x.client);
    g_free(x.balance);
    answers_finish(&x.answers);
    owners_finish(&x.now);
    owners_finish(&x.next);
    owners_finish(&x.latest);
    return status;
}
