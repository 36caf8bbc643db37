/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/init_repeat.h"

#include <stdio.h>
#include "cluster/base/conf.h"
#include "cluster/base/identity.h"
#include "cluster/setup/bundle_pack.h"
#include "cluster/setup/cluster_add.h"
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

static bool is_zone_of(const char *zone, const char *address)
{
    char host[ZONE_NAME_MAX + 1];
    zone_of_host(address, host);
    return g_strcmp0(zone, host) == 0;
}

/* Returns the setting in which the node's configuration differs from the request, or NULL. The address is left
 * to `ret_is_moved`. */
static const char *difference(const struct cluster_init *o, const struct cluster_init_node *node,
                              bool *ret_is_moved)
{
    g_autofree char *path = g_strdup_printf("%s/n%u.conf", o->dir, node->id);
    g_autofree char *data = g_strdup_printf("%s/n%u", node->disk ? node->disk : o->dir, node->id);
    const char *zone = o->zones ? zones_name(o->zones, node->id) : NULL;
    struct conf *CLEANUP(conf_free) conf = NULL;
    unsigned peers = 0;
    if (cluster_cert_is_removed(o->dir, node->id) || conf_load(path, NULL, &conf) < 0)
        return "nodes";
    for (const struct conf_entry *e = NULL; (e = conf_next(conf, "peer", e));)
        peers++;
    const char *address = cluster_conf_address(conf, node->id), *had_zone = conf_get(conf, "zone");
    if (!address || peers != o->n_nodes)
        return "nodes";
    *ret_is_moved = !g_str_equal(address, node->address);
    if (g_strcmp0(conf_get(conf, "data"), data) != 0)
        return "disks";
    if (zone && g_strcmp0(had_zone, zone) != 0 && !(*ret_is_moved && is_zone_of(had_zone, address)))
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

static bool has_any_joined(const struct cluster_init *o)
{
    for (unsigned i = 0; i < o->n_nodes; i++)
        if (bundle_has_joined(o->dir, o->nodes[i].id))
            return true;
    return false;
}

static int compare_node(const struct cluster_init *o, const struct cluster_init_node *n,
                        struct init_moved *moved, struct errmsg *msg)
{
    bool is_moved = false;
    const char *what = difference(o, n, &is_moved);
    if (what)
        return errmsg_set(msg, -ERR_EXISTS,
                          "%s has a cluster with other %s (see n%u): init can only be repeated "
                          "as it was; change a cluster with `raftfsctl node`",
                          o->dir, what, n->id);
    if (!is_moved)
        return 0;
    if (bundle_has_joined(o->dir, n->id))
        return errmsg_set(msg, -ERR_EXISTS,
                          "%s has a cluster that n%u has joined at another address: to move it "
                          "with its data, stop it and run `raftfsctl node address n%u %s`",
                          o->dir, n->id, n->id, n->address);
    if (!has_any_joined(o))
        return errmsg_set(msg, -ERR_EXISTS,
                          "%s has a cluster in which n%u has another address. If no node of it has "
                          "ever run, move the directory away and repeat this command; otherwise "
                          "run `raftfsctl node address n%u %s`",
                          o->dir, n->id, n->id, n->address);
    moved->nodes[moved->n++] = n;
    return 0;
}

int init_repeat(const struct cluster_init *o, struct init_moved *ret_moved, struct errmsg *msg)
{
    ret_moved->n = 0;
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
    for (unsigned i = 0; i < o->n_nodes && err == 0; i++)
        err = compare_node(o, &o->nodes[i], ret_moved, msg);
    return err < 0 ? err : 1;
}

static int set_zone(const char *path, const char *zone, struct errmsg *msg)
{
    g_autofree char *old = NULL, *line = g_strconcat("zone ", zone, NULL);
    g_autoptr(GError) error = NULL;
    if (!g_file_get_contents(path, &old, NULL, &error))
        return errmsg_set(msg, -ERR_IO, "%s", error->message);
    g_autoptr(GRegex) pattern =
        g_regex_new("^[ \t]*zone[ \t].*", G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    g_autofree char *text = g_regex_replace_literal(pattern, old, -1, 0, line, 0, NULL);
    return files_put(path, bytes_str(text), 0644, msg);
}

/* The wrong address has hidden that the node's disk is on this machine, so its unused data directory waits in DIR. */
static int place_on_disk(const char *dir, const struct cluster_init_node *node, struct errmsg *msg)
{
    g_autofree char *staged = g_strdup_printf("%s/n%u", dir, node->id);
    g_autofree char *data = machine_data_dir(dir, node);
    struct identity id;
    if (!files_only(staged, (const char *const[]){"identity", NULL}) ||
        files_exist("%s/identity", data))
        return 0;
    if (files_exist("%s", data) &&
        !files_only(data, (const char *const[]){"identity.new", "lost+found", NULL}))
        return errmsg_set(msg, -ERR_EXISTS, "%s is not empty: a node needs a directory of its own",
                          data);
    int err = machine_check_disk(node, msg);
    if (err == 0)
        err = identity_read(staged, &id, msg);
    if (err == 0)
        err = files_make_dir(data, 0700, msg);
    if (err == 0)
        err = identity_write(data, &id, msg);
    if (err < 0)
        return err;
    remove_in(staged, "identity", "");
    (void)remove(staged);
    return 0;
}

int init_repeat_move(const struct cluster_init *o, const struct cluster_init_node *node,
                     struct errmsg *msg)
{
    g_autofree char *path = g_strdup_printf("%s/n%u.conf", o->dir, node->id);
    const char *zone = o->zones ? zones_name(o->zones, node->id) : NULL;
    int err = place_on_disk(o->dir, node, msg);
    if (err == 0 && zone)
        err = set_zone(path, zone, msg);
    if (err == 0)
        err = cluster_conf_move(path, node->id, node->address, msg);
    return MIN(err, 0);
}
