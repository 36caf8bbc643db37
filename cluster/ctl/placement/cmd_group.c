/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raftfsctl group: makes groups; and lets them join and leave those that own shards.
 *
 * Gid and members are chosen here and named in the request, so a request whose answer was lost can
 * be repeated: the same group again is there already.
 */
#include "cluster/ctl/placement/cmd_group.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include "cluster/base/identity.h"
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/key_text.h"
#include "cluster/client/await.h"
#include "cluster/survey/answers.h"
#include "cluster/ctl/placement/change.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/placement/config_text.h"
#include "cluster/ctl/placement/homes.h"
#include "cluster/ctl/placement/manual_mode.h"
#include "cluster/setup/cluster_init.h"
#include "cluster/survey/leader_query.h"

#define ASK_MS   3000
#define PAUSE_US 50000
#define BUSY_US  200000

struct group_cmd {
    struct ctl *ctl;
    struct client *client;
    uint64_t deadline_ns;
    struct homes now;
    struct answers answers;
    struct capacity all;         /* what there is, also what is made here */
    struct capacity_group given; /* --members */
    struct capacity_group made[GROUPS_MAX];
    uint32_t leader[GROUPS_MAX]; /* of those made; 0: not known yet */
    unsigned n_made;
};

/* --- choosing --------------------------------------------------------------------------------- */

static bool is_known(const struct group_cmd *c, uint32_t gid)
{
    for (unsigned i = 0; i < c->all.n_groups; i++)
        if (c->all.groups[i].gid == gid)
            return true;
    return false;
}

static uint32_t free_gid(const struct group_cmd *c)
{
    uint32_t gid = 1;
    while (is_known(c, gid))
        gid++;
    return gid;
}

static void choose(const struct group_cmd *c, struct capacity_group *h)
{
    uint32_t node;
    while (h->home.n < PLACEMENT_REPLICAS && (node = planner_choose(&c->all, h, 0)) != 0)
        h->home.ids[h->home.n++] = node;
}

/* --- making ----------------------------------------------------------------------------------- */

static int group_make(struct group_cmd *c, uint32_t gid)
{
    struct capacity_group *h = &c->made[c->n_made];
    struct group_member members[VOTERS_MAX];
    *h = c->given;
    h->gid = gid;
    if (h->home.n == 0)
        choose(c, h);
    for (unsigned i = 0; i < h->home.n; i++)
        members[i].node = h->home.ids[i];
    const struct msg_group_create m = {gid, h->home.n, members};
    struct errmsg msg = {""};
    int err;
    do
        err = LEADER_TELL(c->client, c->deadline_ns, group_create, &m, &msg);
    while (err == -ERR_BUSY && await_again(c->deadline_ns, BUSY_US));
    if (err < 0)
        return ctl_error("group create: group %u: %s", gid, msg.text[0] ? msg.text : err_text(err));
    if (!is_known(c, gid) && c->all.n_groups < GROUPS_MAX)
        c->all.groups[c->all.n_groups++] = *h;
    homes_warn_of_crowding(&c->all.zones, &(struct node_set){0}, h);
    c->n_made++;
    return CTL_OK;
}

/* --- until they are led ----------------------------------------------------------------------- */

static void see_leaders(struct group_cmd *c, const struct status_node *n)
{
    for (unsigned k = 0; k < c->n_made; k++) {
        const struct group_status *g = status_replica(n, c->made[k].gid);
        if (g && g->role == ROLE_LEADER && g->applied > 0)
            c->leader[k] = n->node;
    }
}

static void ask_leaders(struct group_cmd *c)
{
    struct status_node nodes[NODES_MAX];
    answers_ask(c->client, ASK_MS, &c->answers);
    unsigned n = answers_nodes(&c->answers, nodes);
    for (unsigned i = 0; i < n; i++)
        see_leaders(c, &nodes[i]);
}

static unsigned without_leader(const struct group_cmd *c)
{
    unsigned n = 0;
    for (unsigned k = 0; k < c->n_made; k++)
        n += c->leader[k] == 0;
    return n;
}

static void await_leaders(struct group_cmd *c)
{
    do
        ask_leaders(c);
    while (without_leader(c) > 0 && await_again(c->deadline_ns, PAUSE_US));
}

static int wait_led(struct group_cmd *c)
{
    await_leaders(c);
    for (unsigned k = 0; k < c->n_made; k++) {
        g_autofree char *members = nodes_text(c->made[k].home.ids, c->made[k].home.n, ", ");
        if (c->leader[k])
            printf("group %" PRIu32 ": members %s, led by n%" PRIu32 "\n", c->made[k].gid, members,
                   c->leader[k]);
        else
            printf("group %" PRIu32 ": members %s, no leader yet\n", c->made[k].gid, members);
    }
    if (without_leader(c) > 0)
        return ctl_error("group create: created, but %u of %u have no leader after %u s (raftfsctl "
                         "status shows more)",
                         without_leader(c), c->n_made, c->ctl->timeout_s);
    return CTL_OK;
}

/* --- the first groups ------------------------------------------------------------------------- */

/* Groups that are made without a node could get fewer copies or zones than the data has now. */
static int check_all_usable(const struct group_cmd *c)
{
    const struct msg_members_reply *r = &c->now.members.reply;
    for (const struct member *m = r->members; m < r->members + r->n_members; m++) {
        const unsigned i = capacity_node_index(&c->all, m->node);
        if (m->roles != 0 && (i == c->all.n_nodes || !c->all.nodes[i].usable))
            return ctl_error("balance: the first groups need all nodes, but n%" PRIu32
                             " is down, drained or catching up; see raftfsctl health",
                             m->node);
        if (m->roles != 0 && c->all.nodes[i].room == 0)
            return ctl_error("balance: n%" PRIu32 " is full, and the data can only leave group 0 "
                             "by being copied: free some space there first",
                             m->node);
    }
    return CTL_OK;
}

static bool is_bootstrapping(const struct group_cmd *c)
{
    for (unsigned i = 0; i < c->answers.n; i++)
        if (counter_value(&c->answers.all[i].reply, COUNTER_bootstrap_pending, 0) != 0)
            return true;
    return false;
}

static int make_first(struct group_cmd *c)
{
    struct errmsg msg = {""};
    if (homes_look(c->client, &c->now, &msg) < 0)
        return ctl_error("balance: %s", msg.text);
    homes_balance(&c->now, &c->all);
    answers_ask(c->client, ASK_MS, &c->answers);
    homes_weigh(&c->answers, &c->all);
    if (check_all_usable(c) != CTL_OK)
        return CTL_FAILED;
    if (is_bootstrapping(c))
        return ctl_error("balance: the nodes are still creating the groups that init asked for; "
                         "first run raftfsctl health --wait");
    const unsigned copies = MIN(c->all.n_nodes, PLACEMENT_REPLICAS);
    const unsigned wanted =
        MIN(cluster_init_groups(c->all.n_nodes, c->now.members.reply.shards), GROUPS_MANUAL_MAX);
    if (wanted == 0)
        return ctl_error("balance: one node has nothing to balance; first run raftfsctl node add");
    for (unsigned i = 0; i < c->all.n_groups && c->n_made < wanted; i++)
        if (!c->all.groups[i].silent && c->all.groups[i].home.n >= copies)
            c->made[c->n_made++] = c->all.groups[i];
    while (c->n_made < wanted)
        if (group_make(c, free_gid(c)) != CTL_OK)
            return CTL_FAILED;
    await_leaders(c);
    if (without_leader(c) > 0)
        return ctl_error("balance: %u of %u new groups have no leader yet; run the same command "
                         "again to continue",
                         without_leader(c), c->n_made);
    return CTL_OK;
}

static int join_first(const struct group_cmd *c)
{
    const struct change_options silently = {.no_wait = TRUE, .json = TRUE};
    struct group_id gids[GROUPS_MAX];
    struct msg_config_change m = {.op = CONFIG_JOIN, .n_gids = c->n_made, .gids = gids};
    struct json unused;
    for (unsigned i = 0; i < c->n_made; i++)
        gids[i].gid = c->made[i].gid;
    change_begin(&unused);
    const int status = change_run(c->ctl, "balance", &m, &silently, &unused);
    json_finish(&unused);
    if (status == CTL_OK)
        (void)ctl_error("balance: the data now moves from group 0 to %u group%s with %u copies; "
                        "raftfsctl status shows the progress",
                        c->n_made, plural(c->n_made), MIN(c->all.n_nodes, PLACEMENT_REPLICAS));
    return status;
}

int group_add_first(struct ctl *ctl, struct client *client)
{
    struct group_cmd c = {ctl, client, ctl_deadline(ctl)};
    const int status = make_first(&c) == CTL_OK ? join_first(&c) : CTL_FAILED;
    answers_finish(&c.answers);
    homes_finish(&c.now);
    return status;
}

/* --- the command ------------------------------------------------------------------------------ */

static struct {
    int gid, count;
    char *members;
    struct change_options change;
} given = {.count = 1};

static bool parse_members(struct group_cmd *c, const char *text)
{
    g_auto(GStrv) names = g_strsplit(text, ",", -1);
    for (unsigned i = 0; names[i]; i++) {
        const char *digits = names[i][0] == 'n' ? names[i] + 1 : names[i];
        guint64 id;
        if (!g_ascii_string_to_unsigned(digits, 10, 1, NODE_ID_MAX, &id, NULL))
            return ctl_usage("group create: --members: \"%s\" is not a node; expected nID, e.g. n2",
                             names[i]),
                   false;
        if (c->given.home.n == HOME_MAX)
            return ctl_usage("group create: --members: at most %d", HOME_MAX), false;
        c->given.home.ids[c->given.home.n++] = (uint32_t)id;
    }
    return c->given.home.n > 0 || (ctl_usage("group create: --members: not enough members"), false);
}

static int group_create(struct group_cmd *c, int gid, int count)
{
    struct errmsg msg = {""};
    int status = CTL_OK;
    if (homes_look(c->client, &c->now, &msg) < 0)
        return ctl_error("group create: %s", msg.text);
    homes_balance(&c->now, &c->all);
    for (int i = 0; i < count && status == CTL_OK; i++)
        status = group_make(c, gid ? (uint32_t)(gid + i) : free_gid(c));
    if (c->n_made > 0 && homes_are_automatic(&c->now) &&
        manual_mode_enter(c->ctl, c->client, "group create", true) != CTL_OK)
        status = CTL_FAILED;
    int led = c->n_made ? wait_led(c) : CTL_OK;
    return status == CTL_OK ? led : status;
}

static int run_create(struct ctl *ctl, char **args)
{
    struct group_cmd c = {.ctl = ctl};
    if (given.count < 1 || given.count > GROUPS_MANUAL_MAX)
        return ctl_usage("group create: --count %d: 1 to %d", given.count, GROUPS_MANUAL_MAX);
    if (given.gid < 0 || given.gid > GID_MAX + 1 - given.count)
        return ctl_usage("group create: --gid %d: gids are 1 to %d", given.gid, GID_MAX);
    if (given.members && !parse_members(&c, given.members))
        return CTL_USAGE;
    c.deadline_ns = ctl_deadline(ctl);
    if (!ctl_open(ctl))
        return CTL_FAILED;
    c.client = ctl->client;
    int status = group_create(&c, given.gid, given.count);
    answers_finish(&c.answers);
    homes_finish(&c.now);
    return status;
}

static int join_or_leave(struct ctl *ctl, const char *what, uint8_t op, char **names)
{
    struct group_id gids[GROUPS_MAX];
    struct msg_config_change m = {.op = op, .gids = gids};
    for (; *names; names++)
        if (!change_parse_gid(what, *names, &gids[m.n_gids++].gid))
            return CTL_USAGE;
    struct json j;
    change_begin(&j);
    return change_end(&j, &given.change, change_run(ctl, what, &m, &given.change, &j));
}

static int run_join(struct ctl *ctl, char **args)
{
    return join_or_leave(ctl, "group join", CONFIG_JOIN, args);
}

static int run_leave(struct ctl *ctl, char **args)
{
    return join_or_leave(ctl, "group leave", CONFIG_LEAVE, args);
}

const struct ctl_command cmd_group = {
    "group", "create Raft groups, and move shards to or from them",
    "Shards move until all joined groups own equal shares; files stay available.",
    CTL_OPTIONS(
        CTL_NUMBER("gid", 'g', &given.gid, "N", "Id of the first group (default: the lowest unused)"),
        CTL_NUMBER("count", 'n', &given.count, "N", "Number of groups (default: 1)"),
        CTL_TEXT("members", 'm', &given.members, "LIST", "Their nodes, e.g. n1,n2,n3"),
        CHANGE_OPTIONS(given.change)),
    CTL_VERBS(
        {"create", NULL, 0, 0, run_create, .options = "--gid --count --members",
         "create groups, and return when they have leaders;\n"
         "by default on the 3 nodes with the fewest replicas;\n"
         "they own no shards until they join; a gid is never reused"},
        {"join", "GID...", 1, GROUPS_MAX, run_join, .options = "--dry-run --no-wait --json",
         "give shards to these groups, and wait for the moves"},
        {"leave", "GID...", 1, GROUPS_MAX, run_leave, .options = "--dry-run --no-wait --json",
         "take all shards from them, and wait for the moves"}),
};
