/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/held_keys.h"

#include <sys/stat.h>
#include "cluster/base/conf.h"
#include "cluster/base/net/tlsgen.h"
#include "cluster/base/proto/client_cert.h"

static uint64_t changed_ns(const char *path)
{
    struct stat st;
    if (!path || stat(path, &st) < 0)
        return 0;
    return (uint64_t)st.st_ctim.tv_sec * UINT64_C(1000000000) + (uint64_t)st.st_ctim.tv_nsec;
}

/* Returns the certificate's key, or 0 if it is no client's of this cluster. */
static uint64_t add_cert(struct held_keys *h, const char *dir, const char *file, uint64_t cluster)
{
    CLEANUP(enc_finish) struct enc e = {0};
    g_autofree char *path = g_canonicalize_filename(file, dir);
    struct tls_cert *cert = arena_alloc(&h->arena, sizeof(*cert));
    struct msg_held_keys *m = &h->found;
    struct errmsg msg;
    if (!g_file_test(path, G_FILE_TEST_IS_REGULAR) || tls_read_cert(path, cert, &msg) < 0 ||
        cert->who.cluster != cluster)
        return 0;
    const struct client_cert c = client_cert_of(&h->arena, &cert->who, cert->ends);
    if (!client_cert_is_valid(&c) || c.key == m->used)
        return 0;
    m->certs[m->n_certs++] = c;
    enc_held_keys(&e, m);
    if (e.n > RECORD_VALUE_MAX) {
        m->n_certs--;
        m->has_more = true;
    }
    return c.key;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool scan(struct held_keys *h, const char *dir, const char *client_conf, uint64_t cluster)
{
    struct conf *CLEANUP(conf_free) conf = NULL;
    g_autoptr(GPtrArray) files = g_ptr_array_new();
    g_autoptr(GDir) d = g_dir_open(dir, 0, NULL);
    if (!d)
        return false;
    arena_reset(&h->arena);
    h->found = (struct msg_held_keys){
        .certs = arena_array(&h->arena, CERTS_PAGE, sizeof(struct client_cert))};
    g_free(TAKE(h->used_cert));
    if (conf_load(client_conf, NULL, &conf) == 0 && conf_get(conf, "cert")) {
        h->used_cert = g_canonicalize_filename(conf_get(conf, "cert"), dir);
        h->found.used = add_cert(h, dir, h->used_cert, cluster);
    }
    for (const char *name; (name = g_dir_read_name(d));) {
        if (g_str_equal(name, "ca.key"))
            h->found.has_ca = true;
        else if (g_str_has_suffix(name, ".key"))
            g_ptr_array_add(files, arena_printf(&h->arena, "%.*scrt",
                                                (int)(strlen(name) - strlen("key")), name));
    }
    g_ptr_array_sort(files, by_name);
    for (guint i = 0; i < files->len && !h->found.has_more; i++)
        (void)add_cert(h, dir, files->pdata[i], cluster);
    return true;
}

const struct msg_held_keys *held_keys_look(struct held_keys *h, const char *conf_path,
                                           uint64_t cluster)
{
    g_autofree char *dir = g_path_get_dirname(conf_path);
    g_autofree char *client_conf = g_build_filename(dir, "client.conf", NULL);
    /* scp overwrites a file in place, which does not change the directory. */
    const uint64_t stamp = changed_ns(dir) + changed_ns(client_conf) + changed_ns(h->used_cert);
    if (h->is_settled && stamp == h->stamp)
        return &h->found;
    if (!scan(h, dir, client_conf, cluster))
        return NULL;
    /* A new file may be incomplete, and timestamps are coarse. So each change is read twice. */
    h->is_settled = stamp == h->stamp;
    h->stamp = stamp;
    return &h->found;
}

void held_keys_finish(struct held_keys *h)
{
    g_free(h->used_cert);
    arena_finish(&h->arena);
}
