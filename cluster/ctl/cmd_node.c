/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raftfsctl node: nodes come and go while the cluster serves.
 *
 * Each step can be repeated: the leader answers "it is so already", and files that are there are
 * kept. So a command that was interrupted, or whose answer was lost, is given again and goes on.
 */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "cluster/base/clock.h"
#include "cluster/base/search.h"
#include "cluster/base/text/key_text.h"
#include "cluster/client/await.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/drain.h"
#include "cluster/ctl/lockout.h"
#include "cluster/ctl/placement/rebalance.h"
#include "cluster/ctl/placement/vacate.h"
#include "cluster/ctl/placement/homes.h"
#include "cluster/ctl/newcomer.h"
#include "cluster/ctl/node_cmd.h"
#include "cluster/ctl/removal.h"
#include "cluster/survey/records.h"
#include "cluster/survey/zone_list.h"
#include "cluster/setup/cluster_add.h"
#include "cluster/setup/cluster_cert.h"

#define NODE_TIMEOUT_S 60
#define PROGRESS_MS    1000
#define CONTACT_S      10 /* for the leader to reach a node that was just started */

void node_renew_deadline(struct node_cmd *c)
{
    c->deadline_ns = ctl_deadline(c->ctl);
}

static bool open_cmd(struct node_cmd *c)
{
    if (!ctl_has_conf(c->ctl))
        return false;
    c->conf = realpath(c->ctl->conf, NULL);
    if (!c->conf)
        return ctl_error("configuration %s: no such file", c->ctl->conf), false;
    c->dir = g_path_get_dirname(c->conf);
    if (!c->ctl->timeout_given)
        c->ctl->timeout_s = NODE_TIMEOUT_S;
    node_renew_deadline(c);
    c->client = ctl_connect(c->ctl, true);
    return c->client != NULL;
}

static void close_cmd_p(struct node_cmd *c)
{
    client_destroy(c->client);
    free(c->conf);
    g_free(c->dir);
    g_free(c->zone);
    deploy_destroy(c->machine);
    arena_finish(&c->added.arena);
}

/* --- configurations of clients ---------------------------------------------------------------- */

/* Updates the files of `cert add`. The command does not depend on them, so it goes on after an error. */
static void tell_holders(const struct node_cmd *c, uint32_t node, const char *address)
{
    g_autoptr(GArray) all = NULL;
    struct errmsg msg;
    if (cluster_certs(c->dir, &all, &msg) < 0)
        return;
    for (guint i = 0; i < all->len; i++) {
        const struct cluster_cert *cert = &g_array_index(all, struct cluster_cert, i);
        g_autofree char *path = g_strdup_printf("%s/%s.conf", c->dir, cert->name);
        if (cert->is.authority || cert->is.who.role == ROLE_NODE ||
            cert->is.who.cluster != client_cluster(c->client) || g_str_equal(path, c->conf) ||
            g_str_equal(cert->name, "client") || g_file_test(path, G_FILE_TEST_IS_SYMLINK))
            continue;
        if (cluster_conf_peer(path, node, address, &msg) < 0)
            (void)ctl_error("node: %s keeps its old list of nodes: %s", path, msg.text);
    }
}

static void advise_refresh(void)
{
    (void)puts("A client can only start while its configuration lists a running node. To update it on\n"
               "another machine: raftfsctl cert add NAME --ssh=HOST, with the permissions that NAME has.\n"
               "On the machine of a node, NAME is the key in its client.conf, such as machine-n2.");
}

int node_tell_clients(struct node_cmd *c, uint32_t node, const char *address)
{
    struct errmsg msg = {""};
    g_autofree char *mounts = g_strdup_printf("%s/client.conf", c->dir);
    int err = cluster_conf_peer(c->conf, node, address, &msg);
    if (err == 0)
        err = cluster_conf_peer(mounts, node, address, &msg);
    if (err < 0)
        return ctl_error("node: %s", msg.text);
    tell_holders(c, node, address);
    client_destroy(c->client);
    c->client = ctl_connect(c->ctl, true);
    return c->client ? CTL_OK : CTL_FAILED;
}

/* --- the leader ------------------------------------------------------------------------------- */

int node_look(struct node_cmd *c, struct homes *now, struct errmsg *msg)
{
    int err;
    do {
        err = members_ask(c->client, c->deadline_ns, &now->members, msg);
        if (err < 0)
            return err;
        err = homes_look(c->client, now, msg);
    } while (err < 0 && await_again(c->deadline_ns, RETRY_US));
    return err;
}

struct delay {
    struct errmsg now;   /* why it is not done yet */
    struct errmsg shown; /* the reason that was printed last */
    uint64_t shown_ns;
};

static void show_delay(struct delay *d)
{
    uint64_t now = clock_mono_ns();
    if (strcmp(d->now.text, d->shown.text) == 0 ||
        now < d->shown_ns + PROGRESS_MS * UINT64_C(1000000))
        return;
    d->shown = d->now;
    d->shown_ns = now;
    printf("  %s\n", d->now.text);
    fflush(stdout);
}

/* Moves the replicas of other groups away from c->removed. 1: some cannot move now; an error was
 * printed. */
static int node_vacate(struct node_cmd *c, const char *what)
{
    struct errmsg msg = {""};
    g_autofree char *names = nodes_text(c->removed.ids, c->removed.n, " ");
    int err = vacate_nodes(c->client, &c->removed, c->vacate, c->ctl->timeout_s, &msg);
    if (err < 0)
        (void)ctl_error("node %s %s: %s; run the same command again to continue", what, names,
                        msg.text[0] ? msg.text : err_text(err));
    if (err == 0)
        node_renew_deadline(c);
    return err;
}

int node_change(struct node_cmd *c, unsigned op, const struct cluster_init_node *node,
                const char *what)
{
    struct delay d = {0};
    if (c->machine && op == MEMBER_PROMOTE)
        d.shown_ns = clock_mono_ns() + CONTACT_S * UINT64_C(1000000000);
    for (;;) {
        struct errmsg msg = {""};
        int err = members_change(c->client, op, node->id, node->address, c->deadline_ns, &msg);
        const char *why = msg.text[0] ? msg.text : err_text(err);
        bool over = clock_mono_ns() >= c->deadline_ns;
        if (err == 0)
            return CTL_OK;
        if (err == -ERR_TOO_BIG && op == MEMBER_PROMOTE && strcmp(what, "add") == 0) {
            c->full = true;
            return CTL_OK;
        }
        if (err == -ERR_MOVING && op == MEMBER_REMOVE) {
            int left = node_vacate(c, what);
            if (left < 0)
                return CTL_FAILED;
            if (left == 0)
                continue;
            err = -ERR_BUSY;
        }
        if (err == -ERR_BUSY)
            errmsg_set(&d.now, err, "%s", why);
        if (over && d.now.text[0])
            return ctl_error(
                "node %s n%u: not finished within %u s: %s; run the same command again to continue",
                what, node->id, c->ctl->timeout_s, d.now.text);
        if (err != -ERR_BUSY)
            return ctl_error("node %s n%u: %s", what, node->id, why);
        show_delay(&d);
        g_usleep(RETRY_US);
    }
}

/* --- zones ------------------------------------------------------------------------------------ */

void node_record_zone(struct node_cmd *c, uint32_t node, const char *zone)
{
    char name[ZONE_RECORD_MAX];
    struct errmsg msg;
    (void)zone_record_name(node, name);
    (void)!record_put(c->client, name, zone ? bytes_str(zone) : BYTES_NONE, c->deadline_ns, &msg);
}

char *node_recorded_zone(const struct homes *h, uint32_t node)
{
    char name[ZONE_RECORD_MAX];
    (void)zone_record_name(node, name);
    const struct kv_record *r = record_list_find(&h->records, name);
    return r && zone_name_is_valid(r->value) ? g_strndup((const char *)r->value.p, r->value.n)
                                             : NULL;
}

/* zone: for a node that has not recorded one, or NULL. */
static void place_node(struct zones *z, const struct homes *now, uint32_t node, const char *address,
                       const char *zone)
{
    g_autofree char *recorded = node_recorded_zone(now, node);
    if (ids_have(z->located, z->n_located, node))
        return;
    if (recorded || zone)
        zones_add(z, node, bytes_str(recorded ? recorded : zone));
    zones_locate(z, node, address);
}

void node_warn_of_machines(const struct node_cmd *c, const struct homes *now,
                           const struct cluster_init_node *placed, unsigned n)
{
    const struct msg_members_reply *r = &now->members.reply;
    g_autoptr(GString) text = g_string_new(NULL);
    struct zones before, after = {0};
    for (const struct member *m = r->members; m < r->members + r->n_members; m++) {
        const char *address = members_address(&now->members, m->node);
        for (unsigned i = 0; i < n; i++)
            address = placed[i].id == m->node ? placed[i].address : address;
        if (m->roles != 0 && !ids_have(c->removed.ids, c->removed.n, m->node))
            place_node(&after, now, m->node, address, NULL);
    }
    for (unsigned i = 0; i < n; i++)
        place_node(&after, now, placed[i].id, placed[i].address, c->zone);
    zones_join_hosts(&after);
    homes_zones(now, &before);
    if (zones_count_hosts(&after) == 1 && after.n_located > 1 && zones_count_hosts(&before) > 1)
        g_string_append(text, "Warning: this leaves all nodes on one machine, and the cluster "
                              "stops if it fails.\n");
    zone_list_warnings(&after, text);
    (void)fputs(text->str, stdout);
    (void)fflush(stdout);
}

/* --- the verbs -------------------------------------------------------------------------------- */

static int run_list(struct ctl *ctl, char **args)
{
    struct homes now CLEANUP(homes_finish) = {0};
    struct errmsg msg = {""};
    struct node_cmd c = {ctl, .client = ctl->client};
    node_renew_deadline(&c);
    if (node_look(&c, &now, &msg) < 0)
        return ctl_error("node list: %s", msg.text);
    const struct msg_members_reply *r = &now.members.reply;
    printf("%-6s %-24s %-16s %s\n", "NODE", "ADDRESS", "ROLE", "ZONE");
    for (const struct member *m = r->members; m < r->members + r->n_members; m++) {
        g_autofree char *zone = node_recorded_zone(&now, m->node);
        g_autofree char *role = g_strconcat(m->roles & MEMBER_VOTER     ? "voter"
                                            : m->roles & MEMBER_LEARNER ? "learner"
                                                                        : "leaving",
                                            m->roles & MEMBER_DRAINED ? ",drained" : "", NULL);
        if (m->roles != 0)
            printf("n%-5u %-24s %-16s %s\n", m->node, members_address(&now.members, m->node), role,
                   zone ? zone : "-");
    }
    return CTL_OK;
}

static int node_promote(struct node_cmd *c, const struct cluster_init_node *node)
{
    struct homes now CLEANUP(homes_finish) = {0};
    struct errmsg msg = {""};
    if (node_look(c, &now, &msg) < 0)
        return ctl_error("node promote n%u: %s", node->id, msg.text);
    int status = node_change(c, MEMBER_PROMOTE, node, "promote");
    if (status == CTL_OK)
        printf("n%u is a voter.\n", node->id);
    if (status == CTL_OK && newcomer_crowds_zone(&now, node->id))
        printf("Its zone now has too many votes, so the cluster will demote one of its nodes.\n");
    return status;
}

static int node_remove(struct node_cmd *c, const struct cluster_init_node *node)
{
    struct errmsg msg = {""};
    int status = node_change(c, MEMBER_REMOVE, node, "remove");
    if (status == CTL_OK)
        status = node_tell_clients(c, node->id, NULL);
    if (status != CTL_OK)
        return status;
    node_record_zone(c, node->id, NULL);
    if (cluster_cert_mark_removed(c->dir, node->id, &msg) < 0) /* no failure of the removal */
        (void)ctl_error("node remove n%u: `cert list` will still show it: %s", node->id, msg.text);
    printf("n%u is removed, and its id is never reused. Its raftfsd exits when it learns of this;\n"
           "its files in %s (n%u, n%u.*) are no longer needed.\n",
           node->id, c->dir, node->id, node->id);
    return CTL_OK;
}

/* Checks the whole request, and moves all replicas, before the first node is gone for good. */
static int vacate_together(struct node_cmd *c)
{
    struct errmsg msg = {""};
    int err;
    do
        err = removal_prepare(c->client, &c->removed, c->deadline_ns, &msg);
    while (err == -ERR_BUSY && await_again(c->deadline_ns, RETRY_US));
    if (err < 0)
        return ctl_error("node remove: %s", msg.text[0] ? msg.text : err_text(err));
    return node_vacate(c, "remove") < 0 ? CTL_FAILED : CTL_OK;
}

static int node_remove_all(struct node_cmd *c)
{
    struct homes now CLEANUP(homes_finish) = {0};
    struct errmsg msg = {""};
    c->vacate = c->force ? VACATE_FORCE : VACATE_MOVE;
    struct lockout *CLEANUP(lockout_destroy) keys = lockout_create(c);
    if (!keys)
        return CTL_FAILED;
    if (node_look(c, &now, &msg) < 0)
        return ctl_error("node remove n%u: %s", c->removed.ids[0], msg.text);
    node_warn_of_machines(c, &now, NULL, 0);
    int status = c->removed.n > 1 ? vacate_together(c) : CTL_OK;
    for (unsigned i = 0; i < c->removed.n && status == CTL_OK; i++) {
        node_renew_deadline(c);
        status = node_remove(c, &(struct cluster_init_node){c->removed.ids[i], ""});
    }
    if (status == CTL_OK) {
        status = lockout_run(keys);
        advise_refresh();
    }
    return status;
}

static int replace_add_first(struct node_cmd *c, const struct cluster_init_node *old,
                             const struct cluster_init_node *node, const struct members *m)
{
    int status = node_add(c, node);
    if (status == CTL_OK)
        status = node_remove(c, old);
    /* The old node voted, so there is room for another voter now. */
    bool voted = member_roles(&m->reply, old->id) & MEMBER_VOTER;
    return status == CTL_OK && c->full && voted ? node_promote(c, node) : status;
}

/* Refuses the id of a removed node, or of a member at another address. It changes nothing. */
static int check_new_id(struct node_cmd *c, const struct cluster_init_node *node,
                        const struct members *m)
{
    const char *at = members_address(m, node->id);
    struct errmsg msg = {""};
    int err;
    if (g_str_equal(at, node->address))
        return CTL_OK;
    if (at[0])
        return ctl_error("node: the id n%u is taken by the member at %s: choose a new one",
                         node->id, at);
    /* No reply lists removed ids, but the leader says why it cannot promote a non-member. */
    do
        err = members_change(c->client, MEMBER_PROMOTE, node->id, "", c->deadline_ns, &msg);
    while (err == -ERR_BUSY && await_again(c->deadline_ns, RETRY_US));
    if (err == -ERR_REMOVED)
        return ctl_error("node: n%u was removed: an id is never used twice, choose a new one",
                         node->id);
    return err == 0 || err == -ERR_NOT_FOUND ? CTL_OK : ctl_error("node: %s", msg.text);
}

/* Refuses another spelling of a member's address; the leader compares only the text. A node that is
 * replaced (`old`, else 0) gives up its address by stopping. */
static int check_addresses(struct node_cmd *c, const struct cluster_init_node *nodes, unsigned n,
                           uint32_t old)
{
    struct members now CLEANUP(members_finish) = {0}, answer CLEANUP(members_finish) = {0};
    const struct msg_members_reply *r = &now.reply;
    struct errmsg msg = {""};
    if (members_ask(c->client, c->deadline_ns, &now, &msg) < 0)
        return ctl_error("node: %s", msg.text);
    const uint64_t until_ns = MIN(c->deadline_ns, clock_deadline(ALIAS_MS));
    for (const struct cluster_init_node *node = nodes; node < nodes + n; node++) {
        const struct machine_host host = machine_look_up(node->address, until_ns);
        for (const struct member *m = r->members; m < r->members + r->n_members; m++) {
            const char *at = members_address(&now, m->node);
            if (m->roles == 0 || m->node == node->id || g_str_equal(at, node->address) ||
                !machine_is_same_port(&host, at))
                continue;
            if (m->node != old || members_ask_node(c->client, old, ASK_MS, &answer, &msg) == 0)
                return ctl_error("node: %s is the address of n%u (%s): %sgive n%u another one",
                                 node->address, m->node, at,
                                 m->node == old ? "stop that node first, or " : "", node->id);
        }
    }
    node_renew_deadline(c); /* a silent name server may have used it up */
    return CTL_OK;
}

/* What can be refused is refused before the old node is removed. */
static int check_successor(struct node_cmd *c, const struct cluster_init_node *old,
                           const struct cluster_init_node *node, const struct members *m)
{
    const struct cluster_add o = {
        .dir = c->dir, .cluster = client_cluster(c->client), .node = *node};
    struct members answer CLEANUP(members_finish) = {0};
    struct errmsg msg = {""};
    if (member_roles(&m->reply, old->id) == 0)
        return CTL_OK;
    if (member_roles(&m->reply, node->id) != 0)
        return ctl_error("node replace n%u: n%u is a member already; choose a new id", old->id,
                         node->id);
    if (check_new_id(c, node, m) != CTL_OK)
        return CTL_FAILED;
    if (cluster_add_check(&o, &msg) < 0)
        return ctl_error("node replace n%u: %s", old->id, msg.text);
    if (members_ask_node(c->client, old->id, ASK_MS, &answer, &msg) == 0)
        return ctl_error("node replace n%u: it is running at %s: stop it first, or give n%u "
                         "another address",
                         old->id, node->address, node->id);
    return CTL_OK;
}

/* The new node gets the replicas that groups lack, and its share of the others. */
static int fill_successor(struct node_cmd *c, uint32_t node)
{
    const struct change_options o = {0};
    struct json j;
    change_begin(&j);
    return change_end(&j, &o, rebalance_replicas(c->ctl, &o, node, &j));
}

/* A new disk in the same machine: no two members have the same address, so the old one goes first. */
static int replace_remove_first(struct node_cmd *c, const struct cluster_init_node *old,
                                const struct cluster_init_node *node, const struct homes *now)
{
    c->vacate = VACATE_FOR_SUCCESSOR;
    if (!c->zone)
        c->zone = node_recorded_zone(now, old->id);
    struct errmsg msg = {""};
    if (!c->zone && newcomer_zone(now, node, old->id, &c->zone, &msg) < 0)
        return ctl_error("node replace n%u: %s", old->id, msg.text);
    int status = check_successor(c, old, node, &now->members);
    if (status == CTL_OK)
        status = node_change(c, MEMBER_REMOVE, old, "replace");
    if (status == CTL_OK)
        status = node_tell_clients(c, old->id, NULL);
    if (status == CTL_OK)
        status = node_add(c, node);
    if (status == CTL_OK)
        status = node_remove(c, old); /* what is left of it */
    return status == CTL_OK ? fill_successor(c, node->id) : status;
}

static int node_replace(struct node_cmd *c, const struct cluster_init_node *old,
                        const struct cluster_init_node *node)
{
    struct homes now = {0};
    struct errmsg msg = {""};
    int status;
    c->leaving = old->id;
    c->removed = (struct leavers){1, {old->id}};
    c->vacate = VACATE_FORCE;
    struct lockout *CLEANUP(lockout_destroy) keys = lockout_create(c);
    if (!keys)
        return CTL_FAILED;
    /* If the old node is no member, an earlier call may have removed it; if it never was one, asking
     * for its removal fails, and nothing is added in its place. */
    if (node_look(c, &now, &msg) < 0)
        status = ctl_error("node replace n%u: %s", old->id, msg.text);
    else if (member_roles(&now.members.reply, old->id) == 0 ||
             strcmp(members_address(&now.members, old->id), node->address) == 0)
        status = replace_remove_first(c, old, node, &now);
    else
        status = replace_add_first(c, old, node, &now.members);
    if (status == CTL_OK) {
        status = lockout_run(keys);
        advise_refresh();
    }
    homes_finish(&now);
    return status;
}

/* The machine is checked before the members change. old: the node to replace, or NULL. */
static int add_by_ssh(struct node_cmd *c, const struct cluster_init_node *old)
{
    struct members now CLEANUP(members_finish) = {0};
    struct errmsg msg = {""};
    if (members_ask(c->client, c->deadline_ns, &now, &msg) < 0)
        return ctl_error("node: %s", msg.text);
    for (unsigned i = 0; i < c->added.n; i++)
        if (check_new_id(c, &c->added.nodes[i], &now) != CTL_OK)
            return CTL_FAILED;
    c->machine = deploy_create_nodes(&c->ssh, c->dir, c->added.nodes, c->added.n);
    if (!c->machine)
        return CTL_FAILED;
    struct bundle *plan = c->machine->plan;
    for (struct bundle_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++)
        if (member_roles(&now.reply, n->id) & MEMBER_VOTER) /* It may have been set up by hand. */
            n->is_new = false;
    if (!deploy_check(c->machine, c->conf))
        return CTL_FAILED;
    node_renew_deadline(c);
    int status = old ? node_replace(c, old, c->added.nodes) : node_add(c, c->added.nodes);
    if (status == CTL_OK && old)
        printf("If the old node's unit is still enabled, run on its machine: "
               "systemctl disable --now raftfsd@n%u\n",
               old->id);
    if (status == CTL_OK && !c->learner) /* The change is done, even if another node is down. */
        (void)cmd_health_wait(c->ctl, MIN(c->ctl->timeout_s, NODE_TIMEOUT_S));
    return status;
}

/* Its own file follows, if it is here. */
static int node_address(struct node_cmd *c, const struct cluster_init_node *node)
{
    g_autofree char *conf = g_strdup_printf("%s/n%u.conf", c->dir, node->id);
    struct homes now CLEANUP(homes_finish) = {0};
    struct errmsg msg = {""};
    if (node_look(c, &now, &msg) < 0)
        return ctl_error("node address n%u: %s", node->id, msg.text);
    if (member_roles(&now.members.reply, node->id) != 0)
        node_warn_of_machines(c, &now, node, 1);
    int status = node_change(c, MEMBER_ADDRESS, node, "address");
    if (status == CTL_OK)
        status = node_tell_clients(c, node->id, node->address);
    if (status != CTL_OK)
        return status;
    int listens = cluster_conf_move(conf, node->id, node->address, &msg);
    if (listens < 0)
        return ctl_error("node address n%u: %s", node->id, msg.text);
    printf("The other nodes now expect n%u at %s. Start it there, with its existing data directory",
           node->id, node->address);
    if (listens > 0)
        printf("\nand with %s, which has the new address.\n", conf);
    else
        printf(";\n`listen` in its n%u.conf must match the new address.\n", node->id);
    return CTL_OK;
}

/* --- the command ------------------------------------------------------------------------------ */

static bool parse_id(const char *text, struct cluster_init_node *ret)
{
    g_autofree char *full = g_strdup_printf("%s=", text);
    struct errmsg msg;
    if (strchr(text, '=') || cluster_init_parse_node(full, ret, &msg) < 0)
        return ctl_usage("node: \"%s\": expected the id of a node, e.g. n4", text), false;
    ret->address = "";
    return true;
}

static struct {
    gboolean learner, force;
    char *zone;
    struct deploy_options ssh;
} given;

/* Sets c->added, and checks the options for it. */
static bool parse_added(struct node_cmd *c, const char *verb, const char *text)
{
    struct errmsg msg = {""};
    if (c->zone && !zone_name_is_valid(bytes_str(c->zone)))
        return ctl_usage("node %s: --zone: a name has " ZONE_NAME_RULE, verb), false;
    if (machine_parse(text, &c->added, &msg) < 0)
        return ctl_usage("node: %s", msg.text), false;
    return deploy_options_check(&c->ssh, "node");
}

/* Adds c->added, in place of `old` unless that is NULL. */
static int add_or_replace(struct node_cmd *c, const struct cluster_init_node *old)
{
    const struct cluster_init_node first = c->added.nodes[0];
    if (!open_cmd(c) || check_addresses(c, c->added.nodes, c->added.n, old ? old->id : 0) != CTL_OK)
        return CTL_FAILED;
    if (c->ssh.ssh)
        return add_by_ssh(c, old);
    return old ? node_replace(c, old, &first) : node_add(c, &first);
}

int cmd_node_add(struct ctl *ctl, const char *machine, const char *zone,
                 const struct deploy_options *ssh)
{
    struct node_cmd c CLEANUP(close_cmd) = {ctl, .learner = given.learner, .force = given.force,
                                            .zone = g_strdup(zone), .ssh = *ssh};
    return parse_added(&c, "add", machine) ? add_or_replace(&c, NULL) : CTL_USAGE;
}

static int run_add(struct ctl *ctl, char **args)
{
    return cmd_node_add(ctl, args[0], given.zone, &given.ssh);
}

static int run_replace(struct ctl *ctl, char **args)
{
    struct node_cmd c CLEANUP(close_cmd) = {ctl, .zone = g_strdup(given.zone), .ssh = given.ssh};
    struct cluster_init_node old = {0};
    if (!parse_id(args[0], &old) || !parse_added(&c, "replace", args[1]))
        return CTL_USAGE;
    if (c.added.n > 1)
        return ctl_usage("node replace: a node has one directory; add further disks with node add");
    if (old.id == c.added.nodes[0].id) /* it would be found there, and then removed */
        return ctl_usage("node replace: n%u cannot replace itself: an id is never used twice, "
                         "give the new node another one",
                         old.id);
    return add_or_replace(&c, &old);
}

static int run_remove(struct ctl *ctl, char **args)
{
    struct node_cmd c CLEANUP(close_cmd) = {ctl, .force = given.force};
    for (struct cluster_init_node node; *args; args++) {
        if (!parse_id(*args, &node))
            return CTL_USAGE;
        if (ids_have(c.removed.ids, c.removed.n, node.id))
            return ctl_usage("node remove: n%u is given twice", node.id);
        c.removed.ids[c.removed.n++] = node.id;
    }
    return open_cmd(&c) ? node_remove_all(&c) : CTL_FAILED;
}

/* For the verbs that begin with the id of one node. Returns an exit status. */
static int open_node(struct node_cmd *c, const char *id, struct cluster_init_node *ret)
{
    return !parse_id(id, ret) ? CTL_USAGE : open_cmd(c) ? CTL_OK : CTL_FAILED;
}

static int run_promote(struct ctl *ctl, char **args)
{
    struct node_cmd c CLEANUP(close_cmd) = {ctl};
    struct cluster_init_node node = {0};
    return open_node(&c, args[0], &node) ?: node_promote(&c, &node);
}

static int run_drain(struct ctl *ctl, char **args)
{
    struct node_cmd c CLEANUP(close_cmd) = {ctl};
    struct cluster_init_node node = {0};
    return open_node(&c, args[0], &node) ?: drain_node(ctl, c.client, node.id, given.force);
}

static int run_resume(struct ctl *ctl, char **args)
{
    struct node_cmd c CLEANUP(close_cmd) = {ctl};
    struct cluster_init_node node = {0};
    int status = open_node(&c, args[0], &node) ?: node_change(&c, MEMBER_RESUME, &node, "resume");
    if (status == CTL_OK)
        printf("n%u may lead groups again.\n", node.id);
    return status;
}

static int run_address(struct ctl *ctl, char **args)
{
    struct node_cmd c CLEANUP(close_cmd) = {ctl};
    struct cluster_init_node node = {0};
    const int status = open_node(&c, args[0], &node);
    node.address = args[1];
    return status ?: check_addresses(&c, &node, 1, 0) ?: node_address(&c, &node);
}

const struct ctl_command cmd_node = {
    "node", "list, add, remove, replace or drain nodes",
    "Run an interrupted command again to continue. The default --timeout is 60, or 10 for list.",
    CTL_OPTIONS(
        CTL_FLAG("learner", 0, &given.learner, "Do not wait, and leave the node a learner"),
        CTL_TEXT("zone", 0, &given.zone, "NAME", "The new node's zone"),
        DEPLOY_OPTION_ENTRIES(&given.ssh, "Set up and start the node by ssh; the value is optional",
                              "[USER@][HOST]"),
        CTL_FLAG("force", 0, &given.force, "Skip a safety check, as described above")),
    CTL_VERBS(
        {"list", NULL, 0, 0, run_list, CTL_LEADER, .help = "show each node's address, role and zone"},
        {"add", "nID=HOST:PORT[,DIR...]", 1, 1, run_add,
         .options = "--learner --zone --ssh --mount --install --force",
         "add a node, or a machine with a node for each disk;\n"
         "it votes once it has caught up;\n"
         "--force lets copies share a host or zone"},
        {"promote", "nID", 1, 1, run_promote, .help = "make a learner that has caught up a voter"},
        {"remove", "nID...", 1, NODES_MAX, run_remove, .options = "--force",
         "remove nodes permanently; an id is never reused;\n"
         "--force lets copies share a host or zone"},
        {"replace", "nOLD nNEW=HOST:PORT", 2, 2, run_replace,
         .options = "--zone --ssh --mount --install",
         "add the new node and remove the old one;\n"
         "for a new disk, give the old node's address"},
        {"drain", "nID", 1, 1, run_drain, .options = "--force",
         "prepare for maintenance; returns when it can stop;\n"
         "--force does not check that the others can do without it"},
        {"resume", "nID", 1, 1, run_resume, .help = "end the maintenance"},
        {"address", "nID HOST:PORT", 2, 2, run_address,
         .help = "change its address: stop it, run this, start it"}),
};
