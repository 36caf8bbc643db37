/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/join/init_ssh.h"

#include <limits.h>
#include <stdlib.h>
#include "cluster/ctl/ctl.h"
#include "cluster/ctl/join/init_address.h"
#include "cluster/setup/cluster_files.h"

struct machines {
    unsigned n;
    struct deploy *all[NODES_MAX];
};

static void machines_finish_p(struct machines *m)
{
    for (unsigned i = 0; i < m->n; i++)
        deploy_destroy(m->all[i]);
}

/* The real path that the directory has, or will have. NULL: its parent is missing. */
static char *future_path(const char *dir)
{
    g_autofree char *whole = g_canonicalize_filename(dir, NULL);
    g_autofree char *parent = g_path_get_dirname(whole), *name = g_path_get_basename(whole);
    g_autofree char *real_parent = realpath(parent, NULL);
    char *real = realpath(dir, NULL);
    return real || !real_parent ? real : g_build_filename(real_parent, name, NULL);
}

static bool plan_machines(const struct deploy_options *options, const char *dir,
                          struct node_list *list, struct machines *m)
{
    for (unsigned i = 0; i < list->n; i++) {
        unsigned first = 0;
        while (!machine_is_same(list->nodes[first].address, list->nodes[i].address))
            first++;
        if (first < i)
            continue;
        struct deploy *d = deploy_create_nodes(options, dir, &list->nodes[i], list->n - i);
        if (!d)
            return false;
        m->all[m->n++] = d;
        for (unsigned k = 0; k < list->n; k++)
            d->plan->peers[d->plan->n_peers++] = list->nodes[k].address;
    }
    return true;
}

/* A mistake is easy to correct while nothing exists. And machines that cannot be asked may hold the
 * cluster that this one belonged to before it was erased. */
static int create_if_ready(const struct cluster_init *o, const struct machines *m)
{
    struct errmsg msg;
    unsigned ready = 0;
    for (unsigned i = 0; i < m->n; i++) {
        if (m->all[i]->state == DEPLOY_REFUSED)
            return ctl_error("init: nothing was created, because %s cannot join",
                             m->all[i]->destination);
        ready += m->all[i]->state == DEPLOY_READY;
    }
    if (2 * ready <= m->n)
        return ctl_error("init: nothing was created, because only %u of %u machines can be reached",
                         ready, m->n);
    return cluster_init(o, &msg) < 0 ? ctl_error("init: %s", msg.text) : CTL_OK;
}

static int join_all(const struct machines *m)
{
    g_autoptr(GString) missing = g_string_new(NULL);
    g_autoptr(GString) refused = g_string_new(NULL);
    int status = CTL_OK;
    for (unsigned i = 0; i < m->n; i++)
        if (m->all[i]->state == DEPLOY_REFUSED)
            g_string_append_printf(refused, " %s", m->all[i]->destination);
        else if (m->all[i]->state != DEPLOY_READY || !deploy_join(m->all[i]))
            g_string_append_printf(missing, " %s", m->all[i]->destination);
    if (refused->len > 0)
        status = ctl_error("init: cannot join:%s; follow the advice above", refused->str);
    if (missing->len > 0)
        return ctl_error("init: still to join:%s; run the same command again to continue, or "
                         "with the right address if that was wrong",
                         missing->str);
    return status;
}

int init_ssh(const struct deploy_options *options, const struct cluster_init *request,
             struct node_list *list)
{
    struct machines CLEANUP(machines_finish) m = {0};
    struct cluster_init o = *request;
    struct errmsg msg;
    g_autofree char *dir = future_path(o.dir);
    if (!dir)
        return ctl_error("init: the parent directory of %s does not exist", o.dir);
    if (files_check_text("directory", dir, PATH_MAX, &msg) < 0)
        return ctl_error("init: %s", msg.text);
    for (unsigned i = 0; i < o.local; i++) {
        g_autofree char *address = g_strdup_printf("127.0.0.1:%u", o.port + i);
        list->nodes[list->n++] =
            (struct cluster_init_node){i + 1, arena_strdup(&list->arena, address)};
    }
    o.dir = dir;
    o.n_nodes = list->n;
    o.is_repeatable = true;
    if (!plan_machines(options, dir, list, &m))
        return CTL_FAILED;
    if (m.n > 1 && deploy_options_name_host(options))
        return ctl_usage(
            "init: --ssh=%s names one host, but there are %u: give --ssh or --ssh=USER@",
            options->ssh, m.n);
    struct init_moved moved;
    const int exists = init_repeat(&o, &moved, &msg);
    if (exists < 0)
        return ctl_error("init: %s", msg.text);
    if (init_address_correct(&o, &moved) != CTL_OK)
        return CTL_FAILED;
    g_autofree char *conf = exists ? g_build_filename(dir, "admin.conf", NULL) : NULL;
    for (unsigned i = 0; i < m.n; i++)
        (void)deploy_check(m.all[i], conf);
    return exists || create_if_ready(&o, &m) == CTL_OK ? join_all(&m) : CTL_FAILED;
}
