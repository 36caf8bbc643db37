/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/init_repeat.h"

#include <stdio.h>
#include "cluster/base/conf.h"
#include "cluster/setup/cluster_cert.h"
#include "cluster/setup/cluster_files.h"
#include "cluster/setup/machine.h"
#include "cluster/setup/machine_key.h"

static void remove_in(const char *dir, const char *name, const char *suffix)
{
    g_autofree char *path = g_strconcat(dir, "/", name, suffix, NULL);
    (void)remove(path);
}

static void remove_holder(const char *dir, const char *name)
{
    static const char *const suffixes[] = {".conf", ".conf.new", ".crt", ".key"};
    for (size_t i = 0; i < ARRAY_LEN(suffixes); i++)
        remove_in(dir, name, suffixes[i]);
}

/* Removes what an unfinished init has made. It stops at a node that somebody has started by hand,
 * because that node may have data. */
static void remove_unfinished(const struct cluster_init *o)
{
    for (unsigned i = 0; i < o->n_nodes; i++) {
        g_autofree char *data = machine_data_dir(o->dir, &o->nodes[i]);
        g_autofree char *name = g_path_get_basename(data);
        /* A node that has run has further files. */
        if (o->fill && files_only(data, (const char *const[]){"identity", "wal", "groups", NULL}))
            o->fill->undo(data);
        if (files_exist("%s", data) &&
            !files_only(data, (const char *const[]){"identity", "identity.new", NULL}))
            return;
        remove_in(data, "identity", "");
        remove_in(data, "identity", ".new");
        (void)remove(data);
        remove_holder(o->dir, name);
        g_autofree char *machine = g_strdup_printf(MACHINE_KEY_NAME, o->nodes[i].id);
        remove_holder(o->dir, machine);
    }
    remove_holder(o->dir, "client");
    remove_holder(o->dir, "admin");
    remove_holder(o->dir, "ca");
    remove_in(o->dir, INIT_ORIGIN, "");
}

static bool has_number(const struct conf *conf, const char *key, uint64_t wanted)
{
    uint64_t found = 0;
    return conf_number(conf, key, 0, UINT32_MAX, NULL, &found) == 0 && found == wanted;
}

/* Returns the setting in which the node's configuration differs from the request, or NULL. */
static const char *difference(const struct cluster_init *o, const struct cluster_init_node *node)
{
    g_autofree char *path = g_strdup_printf("%s/n%u.conf", o->dir, node->id);
    g_autofree char *data = g_strdup_printf("%s/n%u", node->disk ? node->disk : o->dir, node->id);
    g_autofree char *own = g_strdup_printf("n%u %s", node->id, node->address);
    const char *zone = o->zones ? zones_name(o->zones, node->id) : NULL;
    struct conf *CLEANUP(conf_free) conf = NULL;
    unsigned peers = 0;
    bool is_listed = false;
    if (conf_load(path, NULL, &conf) < 0)
        return "nodes";
    for (const struct conf_entry *e = NULL; (e = conf_next(conf, "peer", e)); peers++)
        is_listed |= g_str_equal(e->value, own);
    if (!is_listed || peers != o->n_nodes)
        return "nodes";
    if (g_strcmp0(conf_get(conf, "data"), data) != 0)
        return "disks";
    if (zone && g_strcmp0(conf_get(conf, "zone"), zone) != 0)
        return "zones";
    if (!has_number(conf, "shards", o->shards))
        return "shards";
    return has_number(conf, "groups", o->groups) ? NULL : "groups";
}

static bool has_origin(const char *dir, const char *origin)
{
    g_autofree char *path = g_build_filename(dir, INIT_ORIGIN, NULL), *text = NULL;
    return g_file_get_contents(path, &text, NULL, NULL) && g_strcmp0(text, origin) == 0;
}

int init_repeat(const struct cluster_init *o, struct errmsg *msg)
{
    int err = files_check_writable(o->dir, msg);
    if (err < 0)
        return err;
    if (files_exist("%s/" INIT_UNFINISHED, o->dir) && !files_exist("%s/client.conf", o->dir))
        remove_unfinished(o);
    remove_in(o->dir, INIT_UNFINISHED, "");
    if (!files_exist("%s", o->dir) || files_only(o->dir, (const char *const[]){NULL}))
        return 0;
    if (!files_exist("%s/admin.conf", o->dir))
        return errmsg_set(msg, -ERR_EXISTS,
                          "directory %s is not empty: a new cluster needs a directory of its own",
                          o->dir);
    if (o->fill && !has_origin(o->dir, o->fill->origin))
        return errmsg_set(msg, -ERR_EXISTS,
                          "%s has a cluster that may lack files of this store: it has another "
                          "origin, or the store was mounted since. Copy the files between two "
                          "mounts, and add nodes with `raftfsctl node add --ssh`",
                          o->dir);
    for (const struct cluster_init_node *n = o->nodes; n < o->nodes + o->n_nodes; n++) {
        const char *what = cluster_cert_is_removed(o->dir, n->id) ? "nodes" : difference(o, n);
        if (what)
            return errmsg_set(msg, -ERR_EXISTS,
                              "%s has a cluster with other %s (see n%u): init can only be repeated "
                              "as it was; change a cluster with `raftfsctl node`",
                              o->dir, what, n->id);
    }
    return 1;
}
