/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/machine_key.h"

#include <unistd.h>
#include "cluster/base/identity.h"
#include "cluster/setup/cluster_cert.h"
#include "cluster/setup/cluster_files.h"

#define PREFIX   "machine-n"
#define REVOKED  ".crt.revoked"
#define REPLACES "# join replaces the revoked key %s\n"

uint32_t machine_key_node(const char *name)
{
    guint64 node = 0;
    if (name && g_str_has_prefix(name, PREFIX) && name[strlen(PREFIX)] != '0')
        (void)g_ascii_string_to_unsigned(name + strlen(PREFIX), 10, 1, NODE_ID_MAX, &node, NULL);
    return (uint32_t)node;
}

int machine_key_make(const char *dir, const char *other_conf, uint32_t node, struct errmsg *msg)
{
    g_autofree char *name = g_strdup_printf(MACHINE_KEY_NAME, node);
    g_autofree char *cert = g_strdup_printf("%s/%s.crt", dir, name);
    g_autofree char *key = g_strdup_printf("%s/%s.key", dir, name);
    struct tls_cert found;
    if (files_exist("%s/%s.conf", dir, name) || files_exist("%s/%s" REVOKED, dir, name))
        return 0;
    if (tls_read_cert(cert, &found, msg) ==
        0) /* Its key may be on another administrator's machine. */
        return files_exist("%s", key)
                   ? cluster_cert_add_conf(dir, other_conf, name, ROLE_CLIENT, msg)
                   : 0;
    (void)unlink(cert);
    (void)unlink(key);
    return cluster_cert_add(dir, other_conf, name, &(struct tls_peer){.role = ROLE_CLIENT}, msg);
}

char *machine_key_client_conf(const char *dir, const char *text)
{
    GString *s = g_string_new(NULL);
    g_autoptr(GDir) d = g_dir_open(dir, 0, NULL);
    for (const char *file; d && (file = g_dir_read_name(d));) {
        if (!g_str_has_suffix(file, REVOKED))
            continue;
        g_autofree char *name = g_strndup(file, strlen(file) - strlen(REVOKED));
        if ((g_str_equal(name, "client") || machine_key_node(name)) &&
            !files_exist("%s/%s.crt", dir, name))
            g_string_append_printf(s, REPLACES, name);
    }
    return g_string_free(g_string_append(s, text), FALSE);
}

int machine_key_adopt(const struct bundle *b, GString *report, struct errmsg *msg)
{
    const char *sent = bundle_find(b, "client.conf");
    g_autofree char *offered = sent ? cluster_conf_holder(sent) : NULL;
    g_autofree char *used = cluster_conf_mounter(b->dir);
    if (!offered || !used || !machine_key_node(offered) || g_str_equal(used, offered))
        return 0;
    g_autofree char *revoked = g_strdup_printf(REPLACES, used);
    if (b->n_nodes > 0 && !strstr(sent, revoked))
        return 0;
    g_autofree char *path = g_build_filename(b->dir, "client.conf", NULL), *text = NULL;
    int err = cluster_conf_with_holder(b->dir, path, offered, &text, msg);
    if (err == 0)
        err = files_put(path, bytes_str(text), 0644, msg);
    if (err < 0)
        return err;
    g_string_append_printf(report, "%s now uses %s instead of %s\n", path, offered, used);
    return 1;
}

bool machine_key_is_used(const char *dir)
{
    g_autofree char *used = cluster_conf_mounter(dir);
    return machine_key_node(used) != 0;
}
