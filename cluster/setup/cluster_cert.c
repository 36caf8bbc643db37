/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/cluster_cert.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/conf.h"
#include "cluster/base/durable.h"
#include "cluster/setup/cluster_files.h"
#include "cluster/setup/machine_key.h"

#define NEXT    ".next"
#define REMOVED ".removed"

static void cert_clear(void *p)
{
    struct cluster_cert *c = p;
    g_free(c->name);
}

static int by_name(const void *a, const void *b)
{
    const struct cluster_cert *x = a, *y = b;
    return strcmp(x->name, y->name);
}

static bool is_removed(const char *dir, const char *cert_file)
{
    g_autofree char *mark = g_strconcat(dir, "/", cert_file, REMOVED, NULL);
    return access(mark, F_OK) == 0;
}

int cluster_cert_mark_removed(const char *dir, uint32_t node, struct errmsg *msg)
{
    g_autofree char *cert = g_strdup_printf("%s/n%u.crt", dir, node);
    g_autofree char *mark = g_strconcat(cert, REMOVED, NULL);
    g_autoptr(GString) text = g_string_new("This node was removed from the cluster.\n");
    return access(cert, F_OK) == 0 ? files_replace(mark, text, msg) : 0;
}

bool cluster_cert_is_removed(const char *dir, uint32_t node)
{
    return files_exist("%s/n%u.crt" REMOVED, dir, node);
}

int cluster_certs(const char *dir, GArray **ret, struct errmsg *msg)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GDir) d = g_dir_open(dir, 0, &error);
    const char *file;
    int err = 0;
    if (!d)
        return errmsg_set(msg, -ERR_CONFIG, "%s", error->message);
    g_autoptr(GArray) all = g_array_new(FALSE, FALSE, sizeof(struct cluster_cert));
    g_array_set_clear_func(all, cert_clear);
    while (err == 0 && (file = g_dir_read_name(d))) {
        if (!g_str_has_suffix(file, ".crt") || is_removed(dir, file))
            continue;
        g_autofree char *path = g_build_filename(dir, file, NULL);
        struct cluster_cert c = {.name = g_strndup(file, strlen(file) - strlen(".crt"))};
        err = tls_read_cert(path, &c.is, msg);
        g_array_append_val(all, c);
    }
    if (err == 0 && all->len == 0)
        err = errmsg_set(msg, -ERR_CONFIG, "%s has no certificates", dir);
    g_array_sort(all, by_name);
    if (err == 0)
        *ret = g_steal_pointer(&all);
    return err;
}

/* The file `from`, with other values for `cert` and `key`: whole paths, for it is used from anywhere. The
 * names of both files end in `suffix`. */
static int conf_text(const char *dir, const char *from, const char *name, const char *suffix,
                     char **ret, struct errmsg *msg)
{
    g_autofree char *whole = g_canonicalize_filename(dir, NULL);
    g_autofree char *text = NULL;
    g_autoptr(GError) error = NULL;
    if (!g_file_get_contents(from, &text, NULL, &error))
        return errmsg_set(msg, -ERR_NOT_FOUND, "%s", error->message);
    g_auto(GStrv) lines = g_strsplit(g_strchomp(text), "\n", -1);
    g_autoptr(GString) s = g_string_new(NULL);
    for (unsigned i = 0; lines[i]; i++) {
        if (g_regex_match_simple("^\\s*cert[\\s=]", lines[i], G_REGEX_RAW, 0))
            g_string_append_printf(s, "cert %s/%s.crt%s\n", whole, name, suffix);
        else if (g_regex_match_simple("^\\s*key[\\s=]", lines[i], G_REGEX_RAW, 0))
            g_string_append_printf(s, "key %s/%s.key%s\n", whole, name, suffix);
        else
            g_string_append_printf(s, "%s\n", lines[i]);
    }
    *ret = g_strdup(s->str);
    return 0;
}

static int write_conf(const char *dir, const char *from, const char *name, const char *suffix,
                      struct errmsg *msg)
{
    g_autofree char *to = g_strdup_printf("%s/%s.conf%s", dir, name, suffix), *text = NULL;
    int err = conf_text(dir, from, name, suffix, &text, msg);
    g_autoptr(GString) s = g_string_new(text);
    return err < 0 ? err : files_write(to, s, msg);
}

int cluster_conf_with_holder(const char *dir, const char *from, const char *name, char **ret,
                             struct errmsg *msg)
{
    return conf_text(dir, from, name, "", ret, msg);
}

char *cluster_conf_holder(const char *text)
{
    struct conf *CLEANUP(conf_free) conf = NULL;
    const char *cert =
        conf_parse(text, strlen(text), "", NULL, &conf) == 0 ? conf_get(conf, "cert") : NULL;
    if (!cert || !g_str_has_suffix(cert, ".crt"))
        return NULL;
    g_autofree char *file = g_path_get_basename(cert);
    return g_strndup(file, strlen(file) - strlen(".crt"));
}

char *cluster_conf_mounter(const char *dir)
{
    g_autofree char *path = g_build_filename(dir, "client.conf", NULL), *text = NULL;
    return g_file_get_contents(path, &text, NULL, NULL) ? cluster_conf_holder(text) : NULL;
}

/* On a node's machine, client.conf does not belong to the certificate "client". */
static bool conf_is_machines(const char *dir, const char *name)
{
    return g_str_equal(name, "client") && machine_key_is_used(dir);
}

int cluster_cert_add_conf(const char *dir, const char *admin_conf, const char *name, enum role role,
                          struct errmsg *msg)
{
    g_autofree char *client_conf = g_build_filename(dir, "client.conf", NULL);
    bool like_admin = role == ROLE_ADMIN || access(client_conf, F_OK) < 0; /* revoked */
    int err = conf_is_machines(dir, name)
                  ? 0
                  : write_conf(dir, like_admin ? admin_conf : client_conf, name, "", msg);
    return err < 0 ? err : durable_sync_dir(dir, msg);
}

int cluster_cert_add(const char *dir, const char *admin_conf, const char *name,
                     const struct tls_peer *is, struct errmsg *msg)
{
    g_autofree char *ca = g_build_filename(dir, "ca.crt", NULL);
    g_autofree char *ca_key = g_build_filename(dir, "ca.key", NULL);
    g_autofree char *cert = g_strdup_printf("%s/%s.crt", dir, name);
    g_autofree char *key = g_strdup_printf("%s/%s.key", dir, name);
    struct tls_peer who = *is;
    if (strchr(name, '/') || g_strlcpy(who.name, name, sizeof(who.name)) >= sizeof(who.name))
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s: a name has up to %d ASCII letters, digits, - _ . @", name,
                          TLS_NAME_MAX);
    int err = tls_make_cert(ca, ca_key, &who, cert, key, msg);
    if (err < 0)
        return err;
    err = cluster_cert_add_conf(dir, admin_conf, name, is->role, msg);
    if (err < 0) {
        (void)unlink(cert);
        (void)unlink(key);
    }
    return err;
}

int cluster_cert_renew(const char *dir, const char *name, struct errmsg *msg)
{
    g_autofree char *ca = g_build_filename(dir, "ca.crt", NULL);
    g_autofree char *ca_key = g_build_filename(dir, "ca.key", NULL);
    g_autofree char *cert = g_strdup_printf("%s/%s.crt", dir, name);
    return tls_renew_cert(ca, ca_key, cert, msg);
}

static char *path_of(const char *dir, const char *name, const char *suffix)
{
    return g_strdup_printf("%s/%s.%s", dir, name, suffix);
}

int cluster_cert_prepare(const char *dir, const char *admin_conf, const char *name,
                         const struct tls_peer *is, char **ret_conf, struct errmsg *msg)
{
    g_autofree char *ca = path_of(dir, "ca", "crt"), *ca_key = path_of(dir, "ca", "key");
    g_autofree char *cert = path_of(dir, name, "crt" NEXT), *key = path_of(dir, name, "key" NEXT);
    g_autofree char *conf = path_of(dir, name, "conf" NEXT);
    /* Files left by an interrupted call were never given to anybody, so they can be removed. */
    (void)unlink(conf);
    (void)unlink(cert);
    (void)unlink(key);
    int err = tls_make_cert(ca, ca_key, is, cert, key, msg);
    if (err == 0)
        err = write_conf(dir, admin_conf, name, NEXT, msg);
    if (err == 0)
        *ret_conf = g_steal_pointer(&conf);
    return err;
}

struct tls_peer cluster_cert_prepared(const char *dir, const char *name)
{
    g_autofree char *path = path_of(dir, name, "crt" NEXT);
    struct tls_cert cert;
    struct errmsg msg;
    return tls_read_cert(path, &cert, &msg) == 0 ? cert.who : (struct tls_peer){0};
}

int cluster_cert_commit(const char *dir, const char *name, struct errmsg *msg)
{
    static const char *const suffixes[] = {"key", "crt"}; /* this one last: it can be repeated */
    g_autofree char *conf = path_of(dir, name, "conf" NEXT);
    for (size_t i = 0; i < ARRAY_LEN(suffixes); i++) {
        g_autofree char *path = path_of(dir, name, suffixes[i]);
        g_autofree char *next = g_strconcat(path, NEXT, NULL);
        g_autofree char *old = g_strconcat(path, ".revoked", NULL);
        (void)unlink(old);
        (void)!link(path, old); /* for the record only */
        if (rename(next, path) < 0)
            return errmsg_set(msg, err_from_errno(errno), "rename %s: %s", next, strerror(errno));
    }
    (void)unlink(conf);
    return durable_sync_dir(dir, msg);
}

int cluster_cert_rotate(const char *dir, struct errmsg *msg)
{
    g_autofree char *ca = g_build_filename(dir, "ca.crt", NULL);
    g_autofree char *ca_key = g_build_filename(dir, "ca.key", NULL);
    return tls_replace_ca(ca, ca_key, msg);
}

int cluster_cert_rotated(const char *dir, struct errmsg *msg)
{
    g_autofree char *ca = g_build_filename(dir, "ca.crt", NULL);
    g_autofree char *ca_key = g_build_filename(dir, "ca.key", NULL);
    g_autoptr(GArray) all = NULL;
    int err = cluster_certs(dir, &all, msg);
    for (guint i = 0; err == 0 && all && i < all->len; i++) {
        const struct cluster_cert *c = &g_array_index(all, struct cluster_cert, i);
        g_autofree char *path = g_strdup_printf("%s/%s.crt", dir, c->name);
        bool is_signed = c->is.authority;
        if (!is_signed)
            err = tls_is_signed(ca, ca_key, path, &is_signed, msg);
        if (err == 0 && !is_signed)
            err = errmsg_set(msg, -ERR_BUSY,
                             "%s is still signed by the former authority: run `cert renew %s`, and "
                             "copy it to where it is used",
                             path, c->name);
    }
    return err < 0 ? err : tls_drop_former_ca(ca, ca_key, msg);
}

int cluster_cert_retire(const char *dir, const char *name, struct errmsg *msg)
{
    static const char *const suffixes[] = {"conf", "key",
                                           "crt"}; /* this one last: it can be repeated */
    for (size_t i = conf_is_machines(dir, name) ? 1 : 0; i < ARRAY_LEN(suffixes); i++) {
        g_autofree char *from = g_strdup_printf("%s/%s.%s", dir, name, suffixes[i]);
        g_autofree char *to = g_strdup_printf("%s.revoked", from);
        if (rename(from, to) < 0 && errno != ENOENT)
            return errmsg_set(msg, err_from_errno(errno), "rename %s: %s", from, strerror(errno));
    }
    g_autofree char *mark = path_of(dir, name, "crt.revoked");
    if (machine_key_node(name) && !files_exist("%s", mark)) /* for machine_key_client_conf */
        return files_put(mark, bytes_str("Another machine has issued this certificate.\n"), 0644,
                         msg);
    return durable_sync_dir(dir, msg);
}
