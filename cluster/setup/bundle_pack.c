/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/bundle_pack.h"

#include <string.h>
#include "cluster/base/conf.h"
#include "cluster/base/identity.h"
#include "cluster/setup/cluster_cert.h"
#include "cluster/setup/cluster_files.h"
#include "cluster/setup/machine_key.h"

bool bundle_has_joined(const char *dir, uint32_t node)
{
    return files_exist("%s/n%u.joined", dir, node);
}

int bundle_note_joined(const char *dir, uint32_t node, struct errmsg *msg)
{
    g_autofree char *path = g_strdup_printf("%s/n%u.joined", dir, node);
    const char *text = "This node has its data directory, and never gets another one.\n";
    return bundle_has_joined(dir, node) ? 0 : files_put(path, bytes_str(text), 0644, msg);
}

int bundle_pack_cluster(struct bundle *b, const char *conf_path, struct errmsg *msg)
{
    struct conf *CLEANUP(conf_free) conf = NULL;
    int err = conf_load(conf_path, msg, &conf);
    if (err < 0)
        return err;
    const char *cluster = conf_get(conf, "cluster");
    if (!cluster)
        return errmsg_set(msg, -ERR_CONFIG, "%s has no `cluster` line", conf_path);
    b->cluster = g_ascii_strtoull(cluster, NULL, 16);
    b->n_peers = 0;
    for (const struct conf_entry *e = conf_next(conf, "peer", NULL); e && b->n_peers < NODES_MAX;
         e = conf_next(conf, "peer", e)) {
        const char *gap = e->value + strcspn(e->value, " \t");
        b->peers[b->n_peers++] = arena_strdup(&b->arena, gap + strspn(gap, " \t"));
    }
    return 0;
}

static int read_text(struct bundle *b, const char *dir, const char *name, const char **ret,
                     struct errmsg *msg)
{
    g_autofree char *path = g_build_filename(dir, name, NULL), *text = NULL;
    g_autoptr(GError) error = NULL;
    if (!g_file_get_contents(path, &text, NULL, &error))
        return errmsg_set(msg, -ERR_IO, "%s", error->message);
    *ret = arena_strdup(&b->arena, text);
    return 0;
}

static int add_file(struct bundle *b, const char *holder, const char *suffix, struct errmsg *msg)
{
    g_autofree char *name = g_strconcat(holder, suffix, NULL);
    struct bundle_file f = {.name = arena_strdup(&b->arena, name)};
    if (bundle_find(b, name))
        return 0;
    int err = read_text(b, b->dir, name, &f.text, msg);
    if (err == 0)
        g_array_append_val(b->files, f);
    return err;
}

/* The configuration comes last, so a machine that has it has the rest. */
static int add_holder(struct bundle *b, const char *holder, struct errmsg *msg)
{
    int err = add_file(b, holder, ".crt", msg);
    if (err == 0)
        err = add_file(b, holder, ".key", msg);
    return err < 0 ? err : add_file(b, holder, ".conf", msg);
}

static void add_client_conf(struct bundle *b, const char *text)
{
    const struct bundle_file f = {"client.conf", arena_strdup(&b->arena, text)};
    if (!bundle_find(b, f.name))
        g_array_append_val(b->files, f);
}

/* The client.conf here may name this machine's own key. */
static int add_shared_key(struct bundle *b, struct errmsg *msg)
{
    g_autofree char *path = g_build_filename(b->dir, "client.conf", NULL), *text = NULL;
    int err = add_file(b, "client", ".crt", msg);
    if (err == 0)
        err = add_file(b, "client", ".key", msg);
    if (err == 0)
        err = cluster_conf_with_holder(b->dir, path, "client", &text, msg);
    if (err == 0)
        add_client_conf(b, text);
    return err;
}

static bool has_holder(const struct bundle *b, const char *name)
{
    return files_exist("%s/%s.conf", b->dir, name) && files_exist("%s/%s.key", b->dir, name);
}

/* The settings are those of the client.conf here, which may have changed since the key was made. */
static int add_machine_key(struct bundle *b, const char *name, struct errmsg *msg)
{
    g_autofree char *conf = g_strconcat(name, ".conf", NULL);
    g_autofree char *path = g_build_filename(b->dir, "client.conf", NULL), *current = NULL;
    int err = add_holder(b, name, msg);
    if (err == 0 && files_exist("%s", path))
        err = cluster_conf_with_holder(b->dir, path, name, &current, msg);
    if (err < 0)
        return err;
    g_autofree char *text =
        machine_key_client_conf(b->dir, current ? current : bundle_find(b, conf));
    add_client_conf(b, text);
    return 0;
}

/* A node that 0.5.0 has made gets its machine key now, if possible. */
static int make_missing_key(const struct bundle *b, uint32_t node, struct errmsg *msg)
{
    g_autofree char *conf = g_build_filename(b->dir, "client.conf", NULL);
    const bool can_issue = files_exist("%s/n%u.crt", b->dir, node) &&
                           !cluster_cert_is_removed(b->dir, node) && files_exist("%s", conf) &&
                           files_exist("%s/ca.key", b->dir) &&
                           files_check_writable(b->dir, NULL) == 0;
    return can_issue ? machine_key_make(b->dir, conf, node, msg) : 0;
}

/* A machine needs one key for all its nodes. */
static int add_mount_key(struct bundle *b, uint32_t node, struct errmsg *msg)
{
    g_autofree char *name = g_strdup_printf(MACHINE_KEY_NAME, node);
    if (bundle_find(b, "client.conf"))
        return 0;
    int err = make_missing_key(b, node, msg);
    if (err < 0)
        return err;
    if (has_holder(b, name))
        return add_machine_key(b, name, msg);
    const bool had_own =
        files_exist("%s/%s.crt", b->dir, name) || files_exist("%s/%s.crt.revoked", b->dir, name);
    return !had_own && has_holder(b, "client") ? add_shared_key(b, msg) : 0;
}

static int add_identity(struct bundle *b, struct bundle_node *n, struct errmsg *msg)
{
    g_autofree char *staged = g_strdup_printf("%s/n%u", b->dir, n->id);
    const char *dir = files_exist("%s", staged) ? staged : n->data; /* see machine_data_dir */
    struct identity found;
    n->is_new = !bundle_has_joined(b->dir, n->id) && files_exist("%s", dir);
    if (!n->is_new)
        return 0;
    int err = identity_read(dir, &found, msg);
    if (err == 0)
        err = identity_check(dir, &found, b->cluster, n->id, msg);
    if (err < 0)
        return err;
    if (!files_only(dir, (const char *const[]){"identity", "identity.new", NULL}))
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s has data, which a bundle cannot carry: copy the files of n%u as "
                          "raftfsctl(8) says under \"Which files go where\"",
                          dir, n->id);
    return read_text(b, dir, "identity", &n->identity, msg);
}

static int add_node(struct bundle *b, uint32_t id, const struct conf *conf, struct errmsg *msg)
{
    const char *listen = conf_get(conf, "listen"), *data = conf_get(conf, "data");
    if (cluster_cert_is_removed(b->dir, id))
        return errmsg_set(msg, -ERR_CONFIG, "n%u was removed from the cluster", id);
    if (!listen || !data || data[0] != '/')
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s/n%u.conf needs `listen`, and `data` with an absolute path", b->dir,
                          id);
    if (b->n_nodes == NODES_MAX)
        return errmsg_set(msg, -ERR_CONFIG, "more than %d nodes", NODES_MAX);
    struct bundle_node *n = &b->nodes[b->n_nodes++];
    *n = (struct bundle_node){id, arena_strdup(&b->arena, listen), arena_strdup(&b->arena, data)};
    int err = add_identity(b, n, msg);
    return err < 0 ? err : add_mount_key(b, id, msg);
}

/* The other machine gets the files in b->dir, so the configuration must look for them there. */
static int check_path(const struct bundle *b, const struct conf *conf, const char *key,
                      const char *holder, const char *suffix, struct errmsg *msg)
{
    g_autofree char *path = g_strconcat(b->dir, "/", holder, suffix, NULL);
    const struct conf_entry *e = conf_next(conf, key, NULL);
    if (e && strcmp(e->value, path) != 0)
        return conf_error(e, msg, "a bundle needs `%s %s` here", key, path);
    return 0;
}

int bundle_pack(struct bundle *b, const char *holder, struct errmsg *msg)
{
    g_autofree char *cert_path = g_strdup_printf("%s/%s.crt", b->dir, holder);
    g_autofree char *conf_path = g_strdup_printf("%s/%s.conf", b->dir, holder);
    struct conf *CLEANUP(conf_free) conf = NULL;
    struct tls_cert cert;
    const uint32_t owner = machine_key_node(holder);
    int err = owner ? make_missing_key(b, owner, msg) : 0;
    if (err < 0)
        return err;
    if (strchr(holder, '/') || strcmp(holder, "ca") == 0 || !files_exist("%s", conf_path))
        return errmsg_set(msg, -ERR_NOT_FOUND,
                          "%s has no node or client named %s: `node add` and `cert add` make one",
                          b->dir, holder);
    err = tls_read_cert(cert_path, &cert, msg);
    if (err == 0)
        err = bundle_pack_cluster(b, conf_path, msg);
    if (err == 0)
        err = conf_load(conf_path, msg, &conf);
    if (err == 0)
        err = check_path(b, conf, "ca", "ca", ".crt", msg);
    if (err == 0)
        err = add_file(b, "ca", ".crt", msg);
    if (err == 0 && g_str_equal(holder, "client") && machine_key_is_used(b->dir))
        return add_shared_key(b, msg);
    if (err == 0)
        err = check_path(b, conf, "cert", holder, ".crt", msg);
    if (err == 0)
        err = check_path(b, conf, "key", holder, ".key", msg);
    if (err == 0 && owner)
        return add_machine_key(b, holder, msg);
    if (err == 0 && cert.who.role == ROLE_NODE)
        err = add_node(b, cert.who.node, conf, msg);
    return err < 0 ? err : add_holder(b, holder, msg);
}

int bundle_pack_ca(struct bundle *b, struct errmsg *msg)
{
    g_autoptr(GArray) all = NULL;
    int err = cluster_certs(b->dir, &all, msg);
    for (guint i = 0; err == 0 && i < all->len; i++)
        err = add_file(b, g_array_index(all, struct cluster_cert, i).name, ".crt", msg);
    if (err == 0 && has_holder(b, "client"))
        err = add_shared_key(b, msg);
    return err < 0 ? err : add_file(b, "ca", ".key", msg);
}
