/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/cluster_add.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/durable.h"
#include "cluster/base/net/addr.h"
#include "cluster/base/conf.h"
#include "cluster/base/identity.h"
#include "cluster/setup/cluster_files.h"
#include "cluster/setup/machine.h"

static char *file_of(const struct cluster_add *o, const char *suffix)
{
    return g_strdup_printf("%s/n%u%s", o->dir, o->node.id, suffix);
}

static const char *parent_of_data(const struct cluster_add *o)
{
    return o->node.disk ? o->node.disk : o->dir;
}

static bool is_there(const char *path)
{
    return access(path, F_OK) == 0;
}

/* --- what is there already -------------------------------------------------------------------- */

/* Is the directory empty, but for what an interrupted identity_write leaves? */
static bool is_empty(const char *dir)
{
    return files_only(dir, (const char *const[]){"identity.new", NULL});
}

/* 1: it is this node's; 0: it is still to be made. */
static int look_at_data(const struct cluster_add *o, const char *dir, struct errmsg *msg)
{
    g_autofree char *identity = g_strdup_printf("%s/identity", dir);
    struct identity found;
    if (!is_there(dir))
        return 0;
    if (!is_there(identity))
        return is_empty(dir)
                   ? 0
                   : errmsg_set(msg, -ERR_EXISTS,
                                "directory %s is not empty and holds no identity: a new node "
                                "needs one of its own",
                                dir);
    int err = identity_read(dir, &found, msg);
    if (err == 0)
        err = identity_check(dir, &found, o->cluster, o->node.id, msg);
    return err < 0 ? err : 1;
}

static int look_at_conf(const struct cluster_add *o, const char *path, struct errmsg *msg)
{
    struct conf *conf CLEANUP(conf_free) = NULL;
    g_autofree char *want = g_strdup_printf("n%u %s", o->node.id, o->node.address);
    if (!is_there(path))
        return 0;
    int err = conf_load(path, msg, &conf);
    if (err < 0)
        return err;
    g_autofree char *data = g_strdup_printf("%s/n%u", parent_of_data(o), o->node.id);
    if (o->node.disk && g_strcmp0(conf_get(conf, "data"), data) != 0)
        return errmsg_set(msg, -ERR_EXISTS,
                          "%s exists and does not contain \"data %s\": give the same directory as "
                          "before, or a new id",
                          path, data);
    for (const struct conf_entry *e = NULL; (e = conf_next(conf, "peer", e)) != NULL;)
        if (strcmp(e->value, want) == 0)
            return 1;
    return errmsg_set(msg, -ERR_EXISTS,
                      "%s exists and does not contain \"peer %s\": an id is never used twice; "
                      "remove the file if it is left from an attempt with another address",
                      path, want);
}

int cluster_add_check(const struct cluster_add *o, struct errmsg *msg)
{
    g_autofree char *ca_key = g_strdup_printf("%s/ca.key", o->dir);
    g_autofree char *data = machine_data_dir(o->dir, &o->node), *conf = file_of(o, ".conf");
    struct addr addr;
    int err = addr_parse(o->node.address, msg, &addr);
    if (err < 0)
        return errmsg_prefix(msg, -ERR_CONFIG, "node n%u", o->node.id);
    if (addr.local || addr.port == 0)
        return errmsg_set(msg, -ERR_CONFIG, "node n%u: %s: expected HOST:PORT, e.g. 127.0.0.1:7001",
                          o->node.id, o->node.address);
    if (access(ca_key, R_OK) != 0)
        return errmsg_set(msg, -ERR_NOT_FOUND,
                          "%s: %s: a new node's certificate is signed with it; use the admin.conf "
                          "in the directory that raftfsctl init made",
                          ca_key, strerror(errno));
    err = files_check_text("directory", o->dir, PATH_MAX, msg);
    if (err == 0)
        err = machine_check_disk(&o->node, msg);
    if (err == 0)
        err = look_at_data(o, data, msg);
    if (err >= 0)
        err = look_at_conf(o, conf, msg);
    return MIN(err, 0);
}

/* --- the parts -------------------------------------------------------------------------------- */

static int make_data(const struct cluster_add *o, struct errmsg *msg)
{
    g_autofree char *dir = machine_data_dir(o->dir, &o->node);
    int there = look_at_data(o, dir, msg);
    if (there != 0)
        return MIN(there, 0);
    if (mkdir(dir, 0700) < 0 && errno != EEXIST)
        return errmsg_set(msg, err_from_errno(errno), "make directory %s: %s", dir,
                          strerror(errno));
    struct rng rng;
    rng_seed_os(&rng);
    const struct identity id = {
        .cluster = o->cluster,
        .node = o->node.id,
        .incarnation = files_draw_id(&rng),
        .voters = {0}, /* it came later */
        .n_voters = 1,
    };
    g_autofree char *parent = g_path_get_dirname(dir);
    int err = identity_write(dir, &id, msg);
    return err < 0 ? err : durable_sync_dir(parent, msg);
}

/* If only one of the two files is there, it is left from an interrupted call and useless. */
static int make_cert(const struct cluster_add *o, struct errmsg *msg)
{
    g_autofree char *cert = file_of(o, ".crt"), *key = file_of(o, ".key");
    if (is_there(cert) && is_there(key))
        return 0;
    (void)unlink(cert);
    (void)unlink(key);
    return files_node_cert(o->dir, o->cluster, o->node.id, cert, key, msg);
}

static int make_conf(const struct cluster_add *o, struct errmsg *msg)
{
    g_autofree char *path = file_of(o, ".conf");
    int there = look_at_conf(o, path, msg);
    if (there != 0)
        return MIN(there, 0);
    GString *s = g_string_new(NULL);
    g_string_append_printf(s,
                           "# raftfsd n%u, written by raftfsctl node add; see raftfs.conf(5).\n"
                           "node n%u\njoin yes\ndata %s/n%u\nlisten %s\nshards %u\n"
                           "cluster %016" PRIx64 "\n",
                           o->node.id, o->node.id, parent_of_data(o), o->node.id, o->node.address,
                           o->shards, o->cluster);
    files_add_machine(s, o->machine_nodes);
    files_add_healing(s, o->zone, o->heal_after_s);
    if (o->job_min_uid)
        g_string_append_printf(s, "job-min-uid %u\n", o->job_min_uid);
    for (unsigned i = 0; i < o->n_peers; i++)
        if (o->peers[i].id != o->node.id)
            g_string_append_printf(s, "peer n%u %s\n", o->peers[i].id, o->peers[i].address);
    g_string_append_printf(s, "peer n%u %s\n", o->node.id, o->node.address);
    g_string_append_printf(s, "ca %s/ca.crt\ncert %s/n%u.crt\nkey %s/n%u.key\n", o->dir, o->dir,
                           o->node.id, o->dir, o->node.id);
    int err = files_replace(path, s, msg);
    g_string_free(s, TRUE);
    return err;
}

int cluster_add(const struct cluster_add *o, struct errmsg *msg)
{
    int err = cluster_add_check(o, msg);
    if (err == 0)
        err = make_data(o, msg);
    if (err == 0)
        err = make_cert(o, msg);
    if (err == 0)
        err = make_conf(o, msg);
    return err;
}

/* --- peer lines ------------------------------------------------------------------------------- */

/* Which node a line names: "peer n4 ...", also as people write it, " peer = 4 ..."; 0: none. */
static uint64_t peer_of(const char *line)
{
    line += strspn(line, " \t");
    if (!g_str_has_prefix(line, "peer"))
        return 0;
    line += strlen("peer");
    size_t gap = strspn(line, " \t=");
    line += gap;
    return gap > 0 ? g_ascii_strtoull(line + (*line == 'n'), NULL, 10) : 0;
}

int cluster_conf_peer(const char *path, uint32_t node, const char *address, struct errmsg *msg)
{
    g_autofree char *text = NULL;
    g_autoptr(GError) error = NULL;
    if (!is_there(path))
        return 0;
    if (!g_file_get_contents(path, &text, NULL, &error))
        return errmsg_set(msg, -ERR_IO, "%s", error->message);
    g_auto(GStrv) lines = g_strsplit(g_strchomp(text), "\n", -1);
    GString *s = g_string_new(NULL);
    unsigned left = 0, last = 0;
    for (unsigned i = 0; lines[i]; i++)
        if (peer_of(lines[i]))
            last = i;
    for (unsigned i = 0; lines[i]; i++) {
        uint64_t peer = peer_of(lines[i]);
        if (peer != node)
            g_string_append_printf(s, "%s\n", lines[i]);
        left += peer && peer != node;
        if (i == last && address)
            g_string_append_printf(s, "peer n%u %s\n", node, address);
    }
    int err = left + (address != NULL) > 0 ? files_replace(path, s, msg) : 0;
    g_string_free(s, TRUE);
    return err;
}

int cluster_conf_copy_peers(const char *path, const char *from, struct errmsg *msg)
{
    g_autofree char *text = NULL;
    g_autoptr(GError) error = NULL;
    if (!g_file_get_contents(path, &text, NULL, &error))
        return errmsg_set(msg, -ERR_IO, "%s", error->message);
    g_auto(GStrv) ours = g_strsplit(text, "\n", -1), theirs = g_strsplit(from, "\n", -1);
    g_autoptr(GString) s = g_string_new(NULL);
    uint64_t highest = 0;
    for (char **line = ours, **other = theirs; *line; line++) {
        const uint64_t peer = peer_of(*line);
        for (; peer && *other; other++) {
            highest = MAX(highest, peer_of(*other));
            if (peer_of(*other))
                g_string_append_printf(s, "%s\n", *other);
        }
        if (!peer || peer > highest)
            g_string_append_printf(s, "%s%s", *line, line[1] ? "\n" : "");
    }
    if (strcmp(s->str, text) == 0)
        return 0;
    int err = files_put(path, bytes_str(s->str), 0644, msg);
    return err < 0 ? err : 1;
}

/* The address in the node's own peer line, or NULL. */
const char *cluster_conf_address(const struct conf *conf, uint32_t node)
{
    g_autofree char *name = g_strdup_printf("n%u ", node);
    for (const struct conf_entry *e = NULL; (e = conf_next(conf, "peer", e)) != NULL;)
        if (g_str_has_prefix(e->value, name))
            return e->value + strlen(name) + strspn(e->value + strlen(name), " \t");
    return NULL;
}

int cluster_conf_move(const char *path, uint32_t node, const char *address, struct errmsg *msg)
{
    struct conf *conf CLEANUP(conf_free) = NULL;
    g_autofree char *text = NULL;
    g_autoptr(GError) error = NULL;
    if (!is_there(path))
        return 0;
    int err = conf_load(path, msg, &conf);
    if (err < 0)
        return err;
    if (!g_file_get_contents(path, &text, NULL, &error))
        return errmsg_set(msg, -ERR_IO, "%s", error->message);
    const char *old = cluster_conf_address(conf, node);
    g_autofree char *listens = g_strdup_printf("listen %s", old ? old : "");
    g_auto(GStrv) lines = g_strsplit(g_strchomp(text), "\n", -1);
    g_autoptr(GString) s = g_string_new(NULL);
    int found = 0;
    for (unsigned i = 0; lines[i]; i++) {
        bool is_it = old && strcmp(lines[i], listens) == 0;
        found |= is_it || (old && strcmp(old, address) == 0);
        g_string_append_printf(s, "%s%s\n", is_it ? "listen " : lines[i], is_it ? address : "");
    }
    err = files_replace(path, s, msg);
    if (err == 0)
        err = cluster_conf_peer(path, node, address, msg);
    return err < 0 ? err : found;
}
