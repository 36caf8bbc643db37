/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/cert_name.h"

#include <inttypes.h>

#define KEY "%016" PRIx64

static bool is_revocable(const struct known_cert *k)
{
    return !k->is.authority && k->is.who.role != ROLE_NODE;
}

static bool is_other(const struct known_cert *k, const char *name)
{
    return !k->has_file && !k->is_revoked && g_str_equal(k->name, name);
}

static const struct known_cert *find_file(const GArray *all, const char *name)
{
    for (guint i = 0; i < all->len; i++)
        if (KNOWN_CERT(all, i)->has_file && g_str_equal(KNOWN_CERT(all, i)->name, name))
            return KNOWN_CERT(all, i);
    return NULL;
}

/* Of the file that a revocation has put aside; or 0. */
static uint64_t retired_key(const char *dir, const char *name)
{
    g_autofree char *path = g_strdup_printf("%s/%s.crt.revoked", dir, name);
    struct tls_cert cert;
    struct errmsg msg;
    return tls_read_cert(path, &cert, &msg) == 0 ? cert.who.key : 0;
}

char *cert_name_other_keys(const GArray *all, const char *name)
{
    GString *keys = g_string_new(NULL);
    for (guint i = 0; i < all->len; i++)
        if (is_other(KNOWN_CERT(all, i), name))
            g_string_append_printf(keys, " " KEY, KNOWN_CERT(all, i)->is.who.key);
    return g_string_free(keys, FALSE);
}

const struct known_cert *cert_name_resolve(const GArray *all, const char *dir, const char *which,
                                           struct errmsg *msg)
{
    const struct known_cert *file = find_file(all, which), *other = NULL;
    unsigned n_others = 0;
    for (guint i = 0; i < all->len; i++) {
        const struct known_cert *k = KNOWN_CERT(all, i);
        g_autofree char *key = g_strdup_printf(KEY, k->is.who.key);
        if (!file && is_revocable(k) && g_str_equal(key, which))
            return k;
        if (is_other(k, which)) {
            other = k;
            n_others++;
        }
    }
    if (file && (!file->is_revoked || n_others == 0))
        return file;
    const uint64_t revoked = file ? file->is.who.key : retired_key(dir, which);
    if (n_others == 1 && !revoked)
        return other;
    g_autofree char *keys = cert_name_other_keys(all, which);
    if (n_others == 0)
        (void)errmsg_set(msg, -ERR_NOT_FOUND,
                         "no valid certificate named %s is known: it may be revoked already. "
                         "`cert list` shows the names; for a valid one that it lacks, "
                         "copy %s.crt here from its issuer or holder",
                         which, which);
    else if (revoked)
        (void)errmsg_set(msg, -ERR_EXISTS,
                         "this directory's %s (key " KEY ") is revoked already. Others of that "
                         "name stay valid; `cert revoke KEY` takes their keys:%s",
                         which, revoked, keys);
    else
        (void)errmsg_set(msg, -ERR_EXISTS,
                         "several certificates are named %s; `cert revoke KEY` takes their keys:%s",
                         which, keys);
    return NULL;
}

char *cert_name_argument(const GArray *all, const char *dir, const struct known_cert *cert)
{
    return cert_name_resolve(all, dir, cert->name, NULL) == cert
               ? g_strdup(cert->name)
               : g_strdup_printf(KEY, cert->is.who.key);
}

bool cert_name_check_files(const struct ctl *ctl, const char *dir, const char *const *names,
                           const char *prefix)
{
    g_autoptr(GArray) all = known_certs_read(dir);
    struct errmsg msg;
    bool must_ask = false, are_valid = true;
    for (const char *const *name = names; *name; name++) {
        const struct known_cert *file = find_file(all, *name);
        must_ask |= file && is_revocable(file);
    }
    if (!must_ask || known_certs_try_sync(all, ctl, &msg) < 0)
        return true;
    for (; *names; names++) {
        const struct known_cert *file = find_file(all, *names);
        if (!file || !file->is_revoked)
            continue;
        (void)ctl_error("%s: %s/%s.crt is revoked; `cert revoke " KEY
                        "` puts its files aside, and `cert add` then makes new ones",
                        prefix, dir, *names, file->is.who.key);
        are_valid = false;
    }
    return are_valid;
}
