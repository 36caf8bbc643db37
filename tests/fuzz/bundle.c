/* SPDX-License-Identifier: Apache-2.0 */
/* What raftfsctl join reads, as it is and as the fields of a bundle with the right checksum. */
#include "cluster/setup/bundle.h"
#include "tests/fuzz/fuzz.h"

static void decode(const char *text)
{
    struct bundle *CLEANUP(bundle_destroy) b = NULL;
    struct errmsg msg;
    if (bundle_decode(text, &b, &msg) < 0)
        return;
    for (guint i = 0; i < b->files->len; i++)
        ASSERT(!strchr(g_array_index(b->files, struct bundle_file, i).name, '/'));
}

void fuzz_one(struct bytes in)
{
    struct enc CLEANUP(enc_finish) e = {0};
    enc_raw(&e, in.p, in.n);
    enc_u32(&e, crc32c(0, in.p, in.n));
    g_autofree char *raw = g_strndup((const char *)e.p, in.n), *body = g_base64_encode(e.p, e.n);
    g_autofree char *text = g_strconcat("raftfs-bundle 1\n", body, NULL);
    decode(raw);
    decode(text);
}

void fuzz_seeds(void)
{
    struct bundle *CLEANUP(bundle_destroy) b = bundle_create("/srv/raftfs");
    const struct bundle_file file = {"n1.conf", "node n1\n"};
    gsize n = 0;
    ASSERT(bundle_set_mount(b, "/mnt/kv", "client", NULL) == 0);
    b->nodes[b->n_nodes++] = (struct bundle_node){1, "host1:7001", "/disk/n1", true, "identity"};
    b->peers[b->n_peers++] = "host2:7001";
    g_array_append_val(b->files, file);
    g_autofree char *text = bundle_encode(b);
    g_autofree uint8_t *fields = g_base64_decode(strchr(text, '\n'), &n);
    fuzz_seed_text(text);
    fuzz_seed(bytes_of(fields, n - 4));
}
