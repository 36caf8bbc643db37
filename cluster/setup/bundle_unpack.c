/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/bundle_unpack.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/conf.h"
#include "cluster/base/fd.h"
#include "cluster/base/identity.h"
#include "cluster/base/net/addr.h"
#include "cluster/base/net/own_address.h"
#include "cluster/setup/bundle_pack.h"
#include "cluster/setup/cluster_add.h"
#include "cluster/setup/cluster_files.h"
#include "cluster/setup/machine_key.h"

static bool differs(const struct bundle *b, const char *name)
{
    g_autofree char *path = g_build_filename(b->dir, name, NULL), *text = NULL;
    return files_exist("%s", path) && (!g_file_get_contents(path, &text, NULL, NULL) ||
                                       g_strcmp0(text, bundle_find(b, name)) != 0);
}

/* `cert add client --ssh` updates a machine's list of nodes, and must not bring the shared key back to it. */
static bool is_unwanted(const struct bundle *b, const char *name)
{
    return (g_str_equal(name, "client.key") || g_str_equal(name, "client.crt")) &&
           !bundle_find(b, "ca.key") && machine_key_is_used(b->dir);
}

static int check_cluster(const struct bundle *b, struct errmsg *msg)
{
    g_autofree char *path = g_build_filename(b->dir, "ca.crt", NULL);
    struct tls_cert ca;
    if (!files_exist("%s", path))
        return 0;
    int err = tls_read_cert(path, &ca, msg);
    if (err == 0 && ca.who.cluster != b->cluster)
        return errmsg_set(
            msg, -ERR_WRONG_CLUSTER,
            "%s belongs to another cluster, %016" PRIx64
            ": if that is no longer needed, stop its nodes and move the directory away",
            b->dir, ca.who.cluster);
    return err;
}

/* A certificate may differ because it was renewed. But another key is most likely a revoked one, and the
 * bundle's key may not fit another certificate. */
static int check_key(const struct bundle *b, const char *name, struct errmsg *msg)
{
    if (!g_str_has_suffix(name, ".key") || is_unwanted(b, name))
        return 0;
    g_autofree char *cert = g_strdup_printf("%.*scrt", (int)(strlen(name) - strlen("key")), name);
    const char *decisive = files_exist("%s/%s", b->dir, name) ? name : cert;
    if (differs(b, decisive))
        return errmsg_set(
            msg, -ERR_EXISTS,
            "%s/%s differs from the bundle's: if it is outdated, remove %s and %s there", b->dir,
            decisive, cert, name);
    return 0;
}

static int check_address(const struct bundle *b, const char *listen, struct errmsg *msg)
{
    int err = 0;
    if (!g_str_has_prefix(listen, "unix:") && !own_address(listen))
        return errmsg_set(msg, -ERR_CONFIG, "%s is not an address of this machine, %s", listen,
                          g_get_host_name());
    for (unsigned i = 0; i < b->n_peers && err == 0; i++)
        err = own_address_check_name(listen, b->peers[i], msg);
    return err;
}

static int check_port(const char *listen, struct errmsg *msg)
{
    const int one = 1;
    struct addr a;
    struct addr_sock s;
    int err = 0;
    if (addr_parse(listen, msg, &a) < 0 || addr_resolve(&a, msg, &s, 1) < 0)
        return -ERR_CONFIG;
    int fd = a.local ? -1 : socket(s.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) == 0 &&
        bind(fd, &s.any, s.len) < 0 && errno == EADDRINUSE)
        err = errmsg_set(msg, -ERR_LOCKED,
                         "%s is in use: stop what listens there, or choose another port", listen);
    close_fd(&fd);
    return err;
}

static int check_data(const struct bundle *b, const struct bundle_node *n, struct errmsg *msg)
{
    g_autofree char *disk = g_path_get_dirname(n->data);
    const char *leftover = "identity" FILES_PUT_SUFFIX;
    struct identity found;
    if (files_exist("%s/identity", n->data)) {
        int err = identity_read(n->data, &found, msg);
        if (err == 0 && (found.cluster != b->cluster || found.node != n->id))
            return errmsg_set(msg, -ERR_WRONG_CLUSTER,
                              "%s belongs to another node, n%u of cluster %016" PRIx64
                              ": if that is no longer needed, move the directory away",
                              n->data, found.node, found.cluster);
        return err;
    }
    if (!n->is_new)
        return errmsg_set(
            msg, -ERR_NOT_FOUND,
            "it has joined before, but its data is not in %s: is the disk mounted? If "
            "the data is lost, run `raftfsctl node replace n%u nNEW=HOST:PORT --ssh`",
            n->data, n->id);
    if (strcmp(disk, b->dir) != 0 && !g_file_test(disk, G_FILE_TEST_IS_DIR))
        return errmsg_set(msg, -ERR_CONFIG, "%s is not a directory: mount the disk there first",
                          disk);
    if (files_exist("%s", n->data) &&
        !files_only(n->data, (const char *const[]){leftover, "identity.new", "lost+found", NULL}))
        return errmsg_set(msg, -ERR_EXISTS, "%s is not empty: a node needs a directory of its own",
                          n->data);
    return files_check_writable(n->data, msg);
}

/* A configuration that is here already stays, so its values count. */
static int check_node(const struct bundle *b, struct bundle_node n, struct errmsg *msg)
{
    g_autofree char *path = g_strdup_printf("%s/n%u.conf", b->dir, n.id);
    struct conf *CLEANUP(conf_free) conf = NULL;
    int err = files_exist("%s", path) ? conf_load(path, msg, &conf) : 0;
    if (conf)
        n = (struct bundle_node){n.id, conf_get(conf, "listen"), conf_get(conf, "data")};
    if (!n.listen || !n.data)
        return errmsg_set(msg, -ERR_CONFIG, "%s lacks `listen` or `data`", path);
    if (err == 0)
        err = check_address(b, n.listen, msg);
    if (err == 0)
        err = check_data(b, &n, msg);
    if (err == 0 && !conf)
        err = check_port(n.listen, msg);
    return err < 0 ? errmsg_prefix(msg, err, "n%u", n.id) : 0;
}

int bundle_check(const struct bundle *b, struct errmsg *msg)
{
    int err = files_check_writable(b->dir, msg);
    if (err == 0)
        err = check_cluster(b, msg);
    for (unsigned i = 0; i < b->n_nodes && err == 0; i++)
        err = check_node(b, b->nodes[i], msg);
    for (guint i = 0; i < b->files->len && err == 0; i++)
        err = check_key(b, g_array_index(b->files, struct bundle_file, i).name, msg);
    return err;
}

static int unpack_identity(const struct bundle *b, const struct bundle_node *n, struct errmsg *msg)
{
    g_autofree char *path = g_build_filename(n->data, "identity", NULL);
    if (!n->identity || files_exist("%s/n%u.conf", b->dir, n->id) || files_exist("%s", path))
        return 0;
    int err = files_make_dir(n->data, 0700, msg);
    return err < 0 ? err : files_put(path, bytes_str(n->identity), 0600, msg);
}

/* A client needs a living node in its list. A node's list must never change. */
static int update_peers(const char *path, const char *text, GString *report, struct errmsg *msg)
{
    struct conf *CLEANUP(conf_free) conf = NULL;
    if (!g_str_has_suffix(path, ".conf") || g_file_test(path, G_FILE_TEST_IS_SYMLINK) ||
        conf_load(path, NULL, &conf) < 0 || conf_get(conf, "node"))
        return 0;
    const int changed = cluster_conf_copy_peers(path, text, msg);
    if (changed > 0)
        g_string_append_printf(report, "updated the list of nodes in %s\n", path);
    return MIN(changed, 0);
}

int bundle_unpack(const struct bundle *b, GString *report, struct errmsg *msg)
{
    unsigned written = 0;
    int err = files_make_dir(b->dir, 0700, msg);
    for (unsigned i = 0; i < b->n_nodes && err == 0; i++)
        err = unpack_identity(b, &b->nodes[i], msg);
    for (guint i = 0; i < b->files->len && err == 0; i++) {
        const struct bundle_file *f = &g_array_index(b->files, struct bundle_file, i);
        g_autofree char *path = g_build_filename(b->dir, f->name, NULL);
        if (is_unwanted(b, f->name))
            continue;
        if (differs(b, f->name))
            err = update_peers(path, f->text, report, msg);
        if (err < 0)
            return err;
        if (differs(b, f->name) && !g_str_equal(f->name, "client.conf")) /* each has its own */
            g_string_append_printf(report, "kept %s, which differs from the bundle's\n", path);
        if (files_exist("%s", path))
            continue;
        err =
            files_put(path, bytes_str(f->text), g_str_has_suffix(path, ".key") ? 0600 : 0644, msg);
        written++;
    }
    for (unsigned i = 0; i < b->n_nodes && err == 0; i++)
        err = bundle_note_joined(b->dir, b->nodes[i].id, msg);
    if (err == 0 && written > 0)
        g_string_append_printf(report, "wrote %u file%s to %s\n", written, written == 1 ? "" : "s",
                               b->dir);
    return err < 0 ? err : machine_key_adopt(b, report, msg);
}
