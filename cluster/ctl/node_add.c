/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl node add: writes the files of new nodes, makes them learners, and waits until they can vote. */
#include "cluster/ctl/node_cmd.h"

#include <stdio.h>
#include "cluster/base/clock.h"
#include "cluster/base/proto/counters.h"
#include "cluster/client/await.h"
#include "cluster/ctl/newcomer.h"
#include "cluster/setup/cluster_add.h"
#include "cluster/setup/machine_key.h"
#include "cluster/survey/answers.h"
#include "cluster/survey/owners.h"
#include "cluster/survey/setting_list.h"

/* heal-after comes from the file of group 0's leader, or else of any node that answers. job-min-uid is
 * the highest, so that the new node admits no user whom another one refuses. */
static void copy_members_keys(struct node_cmd *c, uint32_t leader, struct cluster_add *o)
{
    struct answers CLEANUP(answers_finish) all = {0};
    const struct answer *best = NULL;
    uint64_t min_uid = 0;
    answers_ask(c->client, ASK_MS, &all);
    for (const struct answer *a = all.all; a < all.all + all.n; a++) {
        if (a->node == o->node.id)
            continue;
        if (a->error == 0 && (!best || a->node == leader))
            best = a;
        min_uid = MAX(min_uid, counter_value(&a->reply, COUNTER_job_min_uid, JOB_MIN_UID_DEFAULT));
    }
    if (best)
        o->heal_after_s = counter_setting(&best->reply, SETTING_HEAL_AFTER);
    o->job_min_uid = min_uid == JOB_MIN_UID_DEFAULT ? 0 : (uint32_t)MIN(min_uid, UINT32_MAX);
    g_autofree char *conf = g_strdup_printf("%s/n%u.conf", o->dir, o->node.id);
    if (o->job_min_uid && !g_file_test(conf, G_FILE_TEST_EXISTS))
        printf("n%u gets job-min-uid %u, the highest of the other nodes.\n", o->node.id,
               o->job_min_uid);
}

static int add_files(struct node_cmd *c, struct cluster_add *o, const struct members *m)
{
    struct cluster_init_node peers[NODES_MAX];
    struct errmsg msg = {""};
    for (uint32_t i = 0; i < m->reply.n_members; i++)
        if (m->reply.members[i].roles & MEMBER_VOTER)
            peers[o->n_peers++] = (struct cluster_init_node){
                m->reply.members[i].node, members_address(m, m->reply.members[i].node)};
    o->peers = peers;
    o->shards = m->reply.shards;
    o->zone = c->zone;
    copy_members_keys(c, m->reply.leader, o);
    int err = cluster_add(o, &msg);
    if (err == 0)
        err = machine_key_make(c->dir, c->conf, o->node.id, &msg);
    if (err < 0)
        return ctl_error("node add n%u: %s", o->node.id, msg.text[0] ? msg.text : err_text(err));
    if (c->zone) /* known before the node gets its first replica */
        node_record_zone(c, o->node.id, c->zone);
    return node_tell_clients(c, o->node.id, o->node.address);
}

/* With manual placement, groups get no replica on the new node by themselves. Before any group has
 * joined, `rebalance` is refused, so it is not advised. */
static void tell_rebalance(struct node_cmd *c)
{
    struct owners CLEANUP(owners_finish) o = {0};
    struct errmsg msg;
    if (owners_get(c->client, CONFIG_LATEST, c->deadline_ns, &o, &msg) == 0 && o.reply.n_groups > 0)
        printf("Run raftfsctl rebalance to give %s share of the groups.\n",
               c->added.n == 1 ? "it its" : "them their");
    (void)fflush(stdout);
    homes_hint(c->client, c->deadline_ns);
}

/* Has an earlier call added all nodes? Their files are never rewritten, so their zone is decided. */
static bool were_added(const struct node_cmd *c, const struct homes *now)
{
    for (unsigned i = 0; i < c->added.n; i++) {
        const uint32_t id = c->added.nodes[i].id;
        g_autofree char *conf = g_strdup_printf("%s/n%u.conf", c->dir, id);
        if (member_roles(&now->members.reply, id) == 0 || !g_file_test(conf, G_FILE_TEST_EXISTS))
            return false;
    }
    return true;
}

/* The cluster tells machines apart only by the spelling of their hosts, and by their zones. */
static void warn_of_alias(const struct node_cmd *c, const struct homes *now)
{
    const struct msg_members_reply *r = &now->members.reply;
    const struct cluster_init_node *node = &c->added.nodes[0];
    const struct machine_host host =
        machine_look_up(node->address, MIN(ctl_deadline(c->ctl), clock_deadline(ALIAS_MS)));
    for (const struct member *m = r->members; m < r->members + r->n_members; m++) {
        g_autofree char *zone = node_recorded_zone(now, m->node);
        if (m->roles == 0 || m->node == c->leaving || (zone && g_strcmp0(zone, c->zone) == 0) ||
            !machine_is_alias(&host, members_address(&now->members, m->node)))
            continue;
        printf("Warning: n%u and n%u seem to be on one machine, which may then get two copies of "
               "the same data.\nGive both the same `zone` line in their configuration files.\n",
               node->id, m->node);
        return;
    }
}

/* Makes the nodes learners and writes their files. What can be refused here is refused first. */
static int add_learners(struct node_cmd *c, const struct homes *now)
{
    const struct node_list *all = &c->added;
    struct cluster_add o = {.dir = c->dir, .cluster = client_cluster(c->client)};
    struct errmsg msg = {""};
    int status = CTL_OK;
    for (unsigned i = 0; i < all->n; i++) {
        o.node = all->nodes[i];
        if (cluster_add_check(&o, &msg) < 0)
            return ctl_error("node add n%u: %s", o.node.id, msg.text);
    }
    if (were_added(c, now))
        c->zone = c->zone ? c->zone : node_recorded_zone(now, all->nodes[0].id);
    else if (newcomer_zone(now, &all->nodes[0], c->leaving, &c->zone, &msg) < 0 && !c->force)
        return ctl_error("node add n%u: %s", all->nodes[0].id, msg.text);
    warn_of_alias(c, now);
    node_renew_deadline(c); /* a silent name server may have used it up */
    node_warn_of_machines(c, now, all->nodes, all->n);
    if (all->nodes[0].disk)
        o.machine_nodes = newcomer_machine_nodes(now, all, c->leaving);
    for (unsigned i = 0; i < all->n && status == CTL_OK; i++) {
        struct cluster_add one = o;
        one.node = all->nodes[i];
        status = node_change(c, MEMBER_ADD, &one.node, "add");
        if (status == CTL_OK)
            status = add_files(c, &one, &now->members);
    }
    return status;
}

static void tell_start(const struct node_cmd *c, const struct cluster_init_node *node)
{
    printf("n%u is added as a learner. ", node->id);
    if (c->zone)
        printf("It is in zone %s. ", c->zone);
    if (c->machine) {
        (void)puts("Setting up its machine.");
        return;
    }
    if (node->disk && !machine_is_here(node->address)) {
        g_autoptr(GString) commands = g_string_new(NULL);
        machine_copy_commands(c->dir, node, commands);
        printf("Copy its files:\n\n    cd %s\n%s\n", c->dir, commands->str);
    }
    printf("Start it where %s is:\n\n    raftfsd -c %s/n%u.conf &\n\n", node->address, c->dir,
           node->id);
    if (!node->disk)
        printf("On another machine it needs, at the same paths: n%u.conf, n%u.crt, n%u.key, ca.crt "
               "and the directory n%u.\n"
               "To mount there, also copy machine-n%u.*; that .conf serves as its client.conf.\n",
               node->id, node->id, node->id, node->id, node->id);
    (void)fflush(stdout);
}

/* Waits until the learner has caught up, and promotes it if group 0 can use its vote. */
static int await_learner(struct node_cmd *c, const struct cluster_init_node *node)
{
    struct homes now CLEANUP(homes_finish) = {0};
    struct errmsg msg = {""};
    while (c->zone && homes_look(c->client, &now, &msg) == 0 &&
           newcomer_crowds_zone(&now, node->id)) {
        if (member_find(&now.members.reply, node->id)->caught_up) {
            printf("n%u has caught up. Its zone has enough votes in group 0, so it stays a learner "
                   "there;\n"
                   "it gets replicas of the other groups like any node.\n",
                   node->id);
            c->full = true;
            return CTL_OK;
        }
        if (!await_again(c->deadline_ns, RETRY_US))
            return ctl_error("node add n%u: not finished within %u s: it has not caught up; is its "
                             "raftfsd running? Run the same command again to continue",
                             node->id, c->ctl->timeout_s);
    }
    c->full = false;
    int status = node_change(c, MEMBER_PROMOTE, node, "add");
    if (status == CTL_OK && c->full)
        printf("n%u has caught up. Group 0 already has the maximum of %d voters, so it stays a "
               "learner there;\n"
               "it gets replicas of the other groups like any node.\n",
               node->id, VOTERS_MAX);
    else if (status == CTL_OK)
        printf("n%u has caught up and is a voter.\n", node->id);
    return status;
}

int node_add(struct node_cmd *c, const struct cluster_init_node *first)
{
    struct homes now CLEANUP(homes_finish) = {0};
    struct errmsg msg = {""};
    unsigned learners = 0;
    if (node_look(c, &now, &msg) < 0)
        return ctl_error("node add n%u: %s", first->id, msg.text);
    int status = add_learners(c, &now);
    for (unsigned i = 0; i < c->added.n && status == CTL_OK; i++) {
        const struct cluster_init_node *node = &c->added.nodes[i];
        bool votes = member_roles(&now.members.reply, node->id) & MEMBER_VOTER;
        if (votes)
            printf("n%u is a voter already.\n", node->id);
        else
            tell_start(c, node);
        learners += !votes;
    }
    if (status == CTL_OK && c->machine) {
        if (!deploy_join(c->machine))
            return CTL_FAILED;
        node_renew_deadline(c);
    }
    if (learners == 0 || c->learner)
        return status;
    printf("Waiting until %s caught up:\n", learners == 1 ? "it has" : "they have");
    (void)fflush(stdout);
    for (unsigned i = 0; i < c->added.n && status == CTL_OK; i++)
        status = await_learner(c, &c->added.nodes[i]);
    if (status != CTL_OK || c->vacate == VACATE_FOR_SUCCESSOR)
        return status;
    if (homes_are_automatic(&now))
        puts("Data starts to move in half a minute; raftfsctl balance shows the progress.");
    else
        tell_rebalance(c);
    return status;
}
