/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl init: cluster_init with options in front and the next steps behind. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "cluster/base/identity.h"
#include "cluster/base/placement/placement.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/init_from_ssh.h"
#include "cluster/ctl/join/init_ssh.h"
#include "cluster/ctl/private_store.h"
#include "cluster/setup/default_conf.h"
#include "cluster/setup/machine.h"
#include "cluster/survey/zone_list.h"

struct init_options {
    char **nodes, **zones;
    char *name, *from;
    int shards, embedded, local;
    int port;   /* 0: not given */
    int groups; /* -1: not given */
    struct deploy_options deploy;
};

#define PORT_DEFAULT 7001
#define PORT_MAX     65535

static bool has_disks(const struct cluster_init *o)
{
    for (unsigned i = 0; i < o->n_nodes; i++)
        if (o->nodes[i].disk)
            return true;
    return false;
}

/* Prints how the other machines get their files; false: there are none. Without disks, the first node's
 * machine is taken for this one. */
static bool print_copies(const struct cluster_init *o, const char *dir)
{
    g_autoptr(GString) commands = g_string_new(NULL);
    for (const struct cluster_init_node *n = o->nodes; n < o->nodes + o->n_nodes; n++)
        if (has_disks(o) ? !machine_is_here(n->address)
                         : !machine_is_same(n->address, o->nodes[0].address))
            machine_copy_commands(dir, n, commands);
    if (commands->len == 0)
        return false;
    if (has_disks(o))
        printf("Copy each node's files to its machine, and its data directory to its disk:");
    else
        printf("Copy each node's files to its machine, at the same path. From n%u's machine:",
               o->nodes[0].id);
    printf("\n\n    cd %s\n%s\n", dir, commands->str);
    if (o->fill)
        printf("Then delete the data directories that you have copied from this machine: a node "
               "that is later set up from such an old copy can lose writes.\n");
    return true;
}

static void print_zones(const struct zones *zones)
{
    g_autoptr(GString) text = g_string_new(zones->n > 0 ? "Copies are spread over the " : "");
    zone_list_text(zones, text);
    zone_list_warnings(zones, text);
    (void)fputs(text->str, stdout);
}

static void print_advice(const char *dir)
{
    g_autofree char *ctl = strcmp(dir, CLUSTER_DIR) == 0
                               ? g_strdup("raftfsctl")
                               : g_strdup_printf("raftfsctl -c %s/admin.conf", dir);
    printf("Every user of a client machine may run commands on the nodes, as jobs.\n"
           "`%s set jobs off` forbids that; a list of uids and @gids limits it.\n"
           "Keep %s/ca.key in a safe place: it signs new certificates. For a second administrator:\n"
           "`%s cert add NAME --admin --with-ca --ssh=HOST`\n",
           ctl, dir, ctl);
}

static int init_by_ssh(struct ctl *ctl, const struct init_options *in, const struct cluster_init *o,
                       struct node_list *list)
{
    if (in->embedded)
        return ctl_usage("init: --ssh and --embedded exclude each other");
    int status = o->fill ? init_from_ssh(ctl, &in->deploy, o, list, in->nodes) : init_ssh(&in->deploy, o, list);
    if (status != CTL_OK)
        return status;
    g_autofree char *dir = g_canonicalize_filename(o->dir, NULL);
    g_free(ctl->conf);
    ctl->conf = g_build_filename(o->dir, "admin.conf", NULL);
    printf("\n");
    print_zones(o->zones);
    print_advice(dir);
    printf("\n");
    return cmd_health_wait(ctl, 0);
}

static void print_next_steps(const struct cluster_init *o)
{
    g_autofree char *dir = realpath(o->dir, NULL);
    unsigned counted = o->embedded ? o->embedded : o->local, n = counted ? counted : o->n_nodes;
    printf("A new cluster of %u %s in %s.", n, n == 1 ? "node" : "nodes", dir);
    if (o->groups > 0)
        printf(" It will share its data among %u %s; group 0 records where it is.", o->groups,
               o->groups == 1 ? "group" : "groups");
    printf("\n");
    print_zones(o->zones);
    bool spread = print_copies(o, dir);
    printf("Start its nodes%s:\n\n", spread ? ", each on its machine" : "");
    for (unsigned i = 0; i < n; i++)
        printf("    raftfsd -c %s/n%u.conf &\n", dir, counted ? i + 1 : o->nodes[i].id);
    printf("\nand mount it%s:\n\n    raftfs -o conf=%s/client.conf /mnt/kv\n",
           spread ? " on any of them" : "", dir);
    printf("\nCheck it with: raftfsctl -c %s/admin.conf status\n", dir);
    if (spread && !o->fill)
        printf("Or repeat this command with --ssh, which copies and starts everything.\n");
    if (!o->embedded)
        print_advice(dir);
}

static int init_files(const struct cluster_init *o)
{
    struct errmsg msg = {""};
    int err = cluster_init(o, &msg);
    if (err < 0)
        return ctl_error("init: %s", msg.text[0] ? msg.text : err_text(err));
    print_next_steps(o);
    return CTL_OK;
}

static void print_store_advice(const struct cluster_init *o, const char *store)
{
    g_autofree char *dir = g_canonicalize_filename(o->dir, NULL);
    printf("Each node has the files of %s. That store is unchanged and receives no later "
           "writes: remove it once the cluster is running.\n",
           store);
    if (MAX(o->local, o->n_nodes) > 1)
        printf("Then spread data and load, with at most three copies: "
 "raftfsctl -c %s/admin.conf balance auto\n",
               dir);
}

static int check_nodes(const struct init_options *in, bool given)
{
    if (in->embedded < 0 || in->embedded > VOTERS_MAX)
        return ctl_usage("init: --embedded %d: expected 1 to %d nodes", in->embedded, VOTERS_MAX);
    if (in->local < 0 || in->local > VOTERS_MAX)
        return ctl_usage("init: --nodes %d: expected 1 to %d nodes", in->local, VOTERS_MAX);
    if (given + (in->embedded > 0) + (in->local > 0) > 1)
        return ctl_usage("init: --node, --nodes and --embedded exclude each other");
    if (!given && !in->embedded && !in->local)
        return ctl_usage("init: no nodes: give --node n1=HOST:PORT and so on, or --nodes 3 to try "
                         "it on this machine");
    if (in->port && !in->local)
        return ctl_usage("init: --port is for --nodes");
    if (in->port < 0 || in->port + in->local > PORT_MAX + 1)
        return ctl_usage("init: --port %d: each node needs a port, from this one up to %d at most",
                         in->port, PORT_MAX);
    return CTL_OK;
}

static int check_shards(const struct init_options *in)
{
    if (in->shards < 1 || in->shards > SHARDS_MAX)
        return ctl_usage("init: --shards %d: expected 1 to %d", in->shards, SHARDS_MAX);
    if (in->groups < -1 || in->groups > MIN(in->shards, GROUPS_MANUAL_MAX))
        return ctl_usage("init: --groups %d: expected 0 to %d, and no more than the %d shards",
                         in->groups, GROUPS_MANUAL_MAX, in->shards);
    return CTL_OK;
}

/* "rack1=n1,n2" */
static int parse_zone(const char *text, struct zones *zones)
{
    const char *equals = strchr(text, '=');
    if (!equals || equals[1] == '\0')
        return ctl_usage("init: --zone %s: expected NAME=nID,..., e.g. rack1=n1,n2", text);
    const struct bytes name = bytes_of(text, (size_t)(equals - text));
    if (!zone_name_is_valid(name))
        return ctl_usage("init: --zone %s: a name has " ZONE_NAME_RULE, text);
    g_auto(GStrv) nodes = g_strsplit(equals + 1, ",", -1);
    for (char **node = nodes; *node; node++) {
        guint64 id;
        if (**node != 'n' || !g_ascii_string_to_unsigned(*node + 1, 10, 1, NODE_ID_MAX, &id, NULL))
            return ctl_usage("init: --zone %s: \"%s\" is not a node; expected nID, e.g. n2", text,
                             *node);
        if (zones_name(zones, (uint32_t)id))
            return ctl_usage("init: --zone %s: %s has a zone already", text, *node);
        zones_add(zones, (uint32_t)id, name);
    }
    return CTL_OK;
}

/* Does a node without a zone share its host, where there are enough hosts to keep all copies apart? Not
 * if --zone has divided a host: then hosts are not machines here. */
static bool needs_machine_zones(const struct zones *z)
{
    bool shares = false;
    for (const uint32_t *a = z->located; a < z->located + z->n_located; a++)
        for (const uint32_t *b = z->located; b < a; b++) {
            if (!zones_same_host(z, *a, *b) || zones_shared(z, *a, b, 1) > 0)
                continue;
            if (zones_name(z, *a) && zones_name(z, *b))
                return false;
            shares = true;
        }
    return shares && zones_count_hosts(z) >= PLACEMENT_REPLICAS;
}

/* A node without a zone gets that of the other nodes of its machine, or one named after the host. */
static int add_machine_zones(const struct node_list *list, struct zones *zones)
{
    for (const struct cluster_init_node *n = list->nodes; n < list->nodes + list->n; n++) {
        const char *zone = NULL;
        if (zones_name(zones, n->id))
            continue;
        for (const struct cluster_init_node *o = list->nodes; o < list->nodes + list->n; o++) {
            const char *other =
                machine_is_same(n->address, o->address) ? zones_name(zones, o->id) : NULL;
            if (zone && other && strcmp(zone, other) != 0)
                return ctl_usage(
                    "init: the machine of n%u is in the zones %s and %s; name its zone with --zone",
                    n->id, zone, other);
            zone = other ? other : zone;
        }
        char host[ZONE_NAME_MAX + 1];
        zone_of_host(n->address, host);
        zones_add(zones, n->id, bytes_str(zone ? zone : host));
    }
    return CTL_OK;
}

static int init(struct ctl *ctl, const struct init_options *in, struct node_list *list,
                    const char *dir)
{
    struct zones zones = {0};
    struct cluster_init o = {.dir = dir, .name = in->name, .nodes = list->nodes, .zones = &zones};
    struct errmsg msg = {""};
    for (char **at = in->zones; at && *at; at++)
        if (parse_zone(*at, &zones) != CTL_OK)
            return CTL_USAGE;
    for (char **at = in->nodes; at && *at; at++)
        if (machine_parse(*at, list, &msg) < 0)
            return ctl_usage("init: %s", msg.text);
    o.n_nodes = list->n;
    for (unsigned i = 0; i < list->n; i++)
        zones_locate(&zones, list->nodes[i].id, list->nodes[i].address);
    if ((has_disks(&o) || needs_machine_zones(&zones)) && add_machine_zones(list, &zones) != CTL_OK)
        return CTL_USAGE;
    if (check_nodes(in, o.n_nodes > 0) != CTL_OK || check_shards(in) != CTL_OK)
        return CTL_USAGE;
    o.embedded = (unsigned)in->embedded;
    o.local = (unsigned)in->local;
    o.port = in->port ? (unsigned)in->port : PORT_DEFAULT;
    o.shards = (unsigned)in->shards;
    o.groups = in->groups >= 0 ? (unsigned)in->groups
                               : cluster_init_groups(MAX(o.local, o.n_nodes), o.shards);
    o.balance_auto = in->groups < 0;
    struct private_store *CLEANUP(private_store_close) store = NULL;
    if (in->from && (in->groups >= 0 || in->shards != SHARDS_DEFAULT))
        return ctl_usage("init: with --from, the shards and groups are those of the store; add "
                         "groups later with raftfsctl balance auto");
    if (in->from && private_store_open(in->from, &store, &msg) < 0)
        return ctl_error("init: --from: %s", msg.text);
    if (store)
        private_store_fill(store, &o);
    const int status = in->deploy.ssh ? init_by_ssh(ctl, in, &o, list) : init_files(&o);
    if (status == CTL_OK && store)
        print_store_advice(&o, in->from);
    return status;
}

static struct init_options given = {.shards = SHARDS_DEFAULT, .groups = -1};

static int run_init(struct ctl *ctl, char **args)
{
    struct node_list list = {0};
    if (!deploy_options_check(&given.deploy, "init"))
        return CTL_USAGE;
    const int status = init(ctl, &given, &list, args[0]);
    arena_finish(&list.arena);
    return status;
}

const struct ctl_command cmd_init = {
    "init", "create a new cluster",
    "DIR must be empty or not exist. Give --node nID=HOST:PORT once for each node, or --nodes N\n"
    "for a trial on this machine. --from STORE starts with the files of a private store.\n"
    "With --ssh it also sets up and starts all machines; run it again after an interruption.\n"
    "With --from and --ssh, the default --timeout is 600 for each other machine.",
    CTL_OPTIONS(
        CTL_TEXTS("node", 'n', &given.nodes, "nID=HOST:PORT[,DIR...]",
                  "A node and its address; with directories, a node for each disk"),
        DEPLOY_OPTION_ENTRIES(&given.deploy,
                              "Set up and start all machines by ssh; the value is optional", "USER@"),
        CTL_NUMBER("nodes", 0, &given.local, "N",
                   "Instead of --node: N nodes on 127.0.0.1, for a trial"),
        CTL_NUMBER("port", 0, &given.port, "PORT",
                   "Port of the first of --nodes (default: 7001); the others follow"),
        CTL_TEXTS("zone", 0, &given.zones, "NAME=nID,...",
                  "Nodes that may fail together, e.g. rack1=n1,n2"),
        CTL_NUMBER("shards", 0, &given.shards, "N",
                   "Number of shards; cannot be changed later (default: 256)"),
        CTL_NUMBER("groups", 0, &given.groups, "N",
                   "Number of groups (default: one per node); 0: all data in group 0"),
        CTL_TEXT("from", 0, &given.from, "STORE",
                 "Start with the files of this unmounted private store"),
        CTL_TEXT("name", 0, &given.name, "NAME", "Name, for comments in the files"),
        CTL_NUMBER("embedded", 0, &given.embedded, "N",
                   "N nodes on Unix sockets in DIR, without certificates")),
    CTL_VERBS({NULL, "DIR", 1, 1, run_init}),
};
