/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/init_from_ssh.h"

#include "cluster/base/net/addr.h"
#include "cluster/base/net/own_address.h"
#include "cluster/ctl/commands.h"

#define CATCH_UP_S 600 /* each added node receives the whole store */

struct plan {
    struct node_list here;
    struct zones zones; /* of those */
    struct addition {
        const char *text, *zone;
    } additions[NODES_MAX];
    unsigned n_additions;
};

/* What `node add` would refuse only when the cluster exists. */
static int check_added(const struct cluster_init *o, const struct cluster_init_node *node)
{
    struct addr a;
    if (addr_parse(node->address, NULL, &a) < 0 || a.local || a.port == 0)
        return ctl_usage("init: node n%u: %s: expected HOST:PORT, e.g. 10.0.0.1:7001", node->id,
                         node->address);
    for (const struct cluster_init_node *n = o->nodes; n < o->nodes + o->n_nodes; n++)
        if (n != node && (n->id == node->id || g_str_equal(n->address, node->address)))
            return ctl_usage("init: the name or address of n%u is given twice", node->id);
    uint32_t unused = node->id;
    while (o->fill->incarnation(o->fill->arg, unused) != 0)
        unused++;
    if (unused != node->id)
        return ctl_usage("init: n%u is a replica of the store, so only a node of this machine can "
                         "have that name: number those of other machines from n%u on",
                         node->id, unused);
    return CTL_OK;
}

static unsigned count_nodes(const char *text)
{
    struct node_list list = {0};
    struct errmsg msg;
    const int err = machine_parse(text, &list, &msg);
    ASSERT(err == 0);
    arena_finish(&list.arena);
    return list.n;
}

static int divide_nodes(const struct cluster_init *o, char **texts, struct plan *p)
{
    const struct cluster_init_node *node = o->nodes;
    for (; texts && *texts; texts++) {
        const bool is_here = own_address(node->address);
        const char *zone = zones_name(o->zones, node->id);
        if (!is_here)
            p->additions[p->n_additions++] = (struct addition){*texts, zone};
        for (unsigned left = count_nodes(*texts); left > 0; left--, node++)
            if (is_here)
                p->here.nodes[p->here.n++] = *node;
            else if (g_strcmp0(zones_name(o->zones, node->id), zone) != 0)
                return ctl_usage("init: --node %s has several zones: give a --node for each",
                                 *texts);
            else if (check_added(o, node) != CTL_OK)
                return CTL_USAGE;
    }
    return CTL_OK;
}

static bool has_node(const struct node_list *list, uint32_t id)
{
    for (unsigned i = 0; i < list->n; i++)
        if (list->nodes[i].id == id)
            return true;
    return false;
}

/* Zones of unknown nodes stay, so that cluster_init reports them. */
static void keep_local_zones(const struct zones *all, const struct node_list *list, struct plan *p)
{
    for (unsigned i = 0; i < all->n; i++)
        if (has_node(&p->here, all->nodes[i]) || !has_node(list, all->nodes[i]))
            zones_add(&p->zones, all->nodes[i], bytes_str(all->names[i]));
}

static int add_machine(const struct ctl *ctl, const struct deploy_options *options, const char *dir,
                       const struct addition *a)
{
    g_autofree char *conf = g_build_filename(dir, "admin.conf", NULL);
    struct ctl admin = {.conf = conf,
                        .timeout_given = true,
                        .timeout_s = ctl->timeout_given ? ctl->timeout_s : CATCH_UP_S};
    return cmd_node_add(&admin, a->text, a->zone, options);
}

int init_from_ssh(const struct ctl *ctl, const struct deploy_options *options,
                  const struct cluster_init *request, const struct node_list *list, char **texts)
{
    struct plan p = {0};
    if (deploy_options_name_host(options))
        return ctl_usage("init: with --from, --ssh cannot name a host: give --ssh or --ssh=USER@");
    if (divide_nodes(request, texts, &p) != CTL_OK)
        return CTL_USAGE;
    if (p.here.n == 0 && request->local == 0)
        return ctl_usage("init: with --from and --ssh, one node must be on this machine; "
                         "`raftfsctl node remove` can remove it afterwards");
    keep_local_zones(request->zones, list, &p);
    struct cluster_init first = *request;
    first.nodes = p.here.nodes;
    first.zones = &p.zones;
    int status = init_ssh(options, &first, &p.here);
    arena_finish(&p.here.arena);
    for (unsigned i = 0; i < p.n_additions && status == CTL_OK; i++)
        if (add_machine(ctl, options, request->dir, &p.additions[i]) != CTL_OK)
            status = ctl_error("init: %s is still to be added; leave the store unmounted, and run "
                               "the same command again to continue",
                               p.additions[i].text);
    return status;
}
