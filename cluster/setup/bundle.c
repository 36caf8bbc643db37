/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/bundle.h"

#include <limits.h>
#include <string.h>
#include "cluster/base/codec.h"
#include "cluster/base/identity.h"
#include "cluster/setup/cluster_files.h"

#define MAGIC   "raftfs-bundle "
#define VERSION 1

struct bundle *bundle_create(const char *dir)
{
    struct bundle *b = g_new0(struct bundle, 1);
    b->dir = arena_strdup(&b->arena, dir);
    b->files = g_array_new(FALSE, FALSE, sizeof(struct bundle_file));
    return b;
}

void bundle_destroy(struct bundle *b)
{
    if (!b)
        return;
    g_array_unref(b->files);
    arena_finish(&b->arena);
    g_free(b);
}

const char *bundle_find(const struct bundle *b, const char *name)
{
    for (guint i = 0; i < b->files->len; i++) {
        const struct bundle_file *f = &g_array_index(b->files, struct bundle_file, i);
        if (strcmp(f->name, name) == 0)
            return f->text;
    }
    return NULL;
}

static bool is_file_name(const char *name)
{
    return !name[strspn(name, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "-_.@")] &&
           (g_str_has_suffix(name, ".crt") || g_str_has_suffix(name, ".key") ||
            g_str_has_suffix(name, ".conf"));
}

int bundle_set_mount(struct bundle *b, const char *path, const char *holder, struct errmsg *msg)
{
    g_autofree char *tidy = g_canonicalize_filename(path + strspn(path, "/"), "/");
    g_autofree char *conf = g_strconcat(holder, ".conf", NULL);
    if (path[0] != '/' || !tidy[1])
        return errmsg_set(msg, -ERR_CONFIG, "--mount %s: expected an absolute path such as /mnt/kv",
                          path);
    if (!is_file_name(conf))
        return errmsg_set(msg, -ERR_CONFIG, "%s: a name has ASCII letters, digits, - _ . @",
                          holder);
    int err = files_check_text("--mount", tidy, PATH_MAX, msg);
    if (err < 0)
        return err;
    b->mount = arena_strdup(&b->arena, tidy);
    b->mount_conf = arena_strdup(&b->arena, conf);
    return 0;
}

/* NULL is encoded as the empty string. */
static void put_text(struct enc *e, const char *text)
{
    enc_bytes(e, bytes_str(text ? text : ""));
}

char *bundle_encode(const struct bundle *b)
{
    struct enc CLEANUP(enc_finish) e = {0};
    enc_u64(&e, b->cluster);
    put_text(&e, b->dir);
    enc_u8(&e, b->mount != NULL);
    if (b->mount) {
        put_text(&e, b->mount);
        put_text(&e, b->mount_conf);
    }
    enc_u32(&e, b->n_nodes);
    for (const struct bundle_node *n = b->nodes; n < b->nodes + b->n_nodes; n++) {
        enc_u32(&e, n->id);
        put_text(&e, n->listen);
        put_text(&e, n->data);
        enc_u8(&e, n->is_new);
        put_text(&e, n->identity);
    }
    enc_u32(&e, b->n_peers);
    for (unsigned i = 0; i < b->n_peers; i++)
        put_text(&e, b->peers[i]);
    enc_u32(&e, b->files->len);
    for (guint i = 0; i < b->files->len; i++) {
        put_text(&e, g_array_index(b->files, struct bundle_file, i).name);
        put_text(&e, g_array_index(b->files, struct bundle_file, i).text);
    }
    enc_u32(&e, crc32c(0, e.p, e.n));
    g_autofree char *body = g_base64_encode(e.p, e.n);
    return g_strdup_printf(MAGIC "%d\n%s\n", VERSION, body);
}

static const char *take_text(struct dec *d, struct bundle *b)
{
    const struct bytes field = dec_bytes(d);
    if (field.n == 0)
        return "";
    g_autofree char *text = g_strndup((const char *)field.p, field.n);
    d->bad |= strlen(text) != field.n;
    return arena_strdup(&b->arena, text);
}

static const char *take_path(struct dec *d, struct bundle *b)
{
    const char *path = take_text(d, b);
    d->bad |= path[0] != '/' || files_check_text("path", path, PATH_MAX, NULL) < 0;
    return path;
}

static const char *take_file_name(struct dec *d, struct bundle *b)
{
    const char *name = take_text(d, b);
    d->bad |= !is_file_name(name);
    return name;
}

static uint32_t take_number(struct dec *d, uint32_t max)
{
    const uint32_t n = dec_u32(d);
    d->bad |= n > max;
    return dec_ok(d) ? n : 0;
}

static bool take_fields(struct dec d, struct bundle *b)
{
    b->cluster = dec_u64(&d);
    b->dir = take_path(&d, b);
    if (dec_u8(&d)) {
        b->mount = take_path(&d, b);
        b->mount_conf = take_file_name(&d, b);
    }
    b->n_nodes = take_number(&d, NODES_MAX);
    for (struct bundle_node *n = b->nodes; n < b->nodes + b->n_nodes; n++) {
        n->id = take_number(&d, NODE_ID_MAX);
        n->listen = take_text(&d, b);
        n->data = take_path(&d, b);
        n->is_new = dec_u8(&d);
        const char *identity = take_text(&d, b);
        n->identity = n->is_new && identity[0] ? identity : NULL;
    }
    b->n_peers = take_number(&d, NODES_MAX);
    for (unsigned i = 0; i < b->n_peers; i++)
        b->peers[i] = take_text(&d, b);
    for (uint32_t left = dec_u32(&d); left > 0 && dec_ok(&d); left--) {
        struct bundle_file f = {.name = take_file_name(&d, b)};
        f.text = take_text(&d, b);
        g_array_append_val(b->files, f);
    }
    return dec_done(&d);
}

int bundle_decode(const char *text, struct bundle **ret, struct errmsg *msg)
{
    struct bundle *CLEANUP(bundle_destroy) b = bundle_create("");
    char *body;
    gsize n = 0;
    if (!g_str_has_prefix(text, MAGIC))
        return errmsg_set(msg, -ERR_FORMAT,
                          "the input is not a bundle: `raftfsctl bundle NAME` makes one");
    if (g_ascii_strtoull(text + strlen(MAGIC), &body, 10) > VERSION)
        return errmsg_set(msg, -ERR_FORMAT,
                          "the bundle has a newer format: upgrade raftfs on this machine");
    g_autofree uint8_t *p = g_base64_decode(body, &n);
    if (n < 4 || get_le32(p + n - 4) != crc32c(0, p, n - 4) ||
        !take_fields(dec_of(bytes_of(p, n - 4)), b))
        return errmsg_set(msg, -ERR_CORRUPT, "the bundle is incomplete or damaged: send it again");
    *ret = TAKE(b);
    return 0;
}
