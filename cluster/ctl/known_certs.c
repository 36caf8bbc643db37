/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/known_certs.h"

#include "cluster/client/await.h"
#include "cluster/ctl/await_applied.h"
#include "cluster/setup/cluster_cert.h"
#include "cluster/setup/cluster_files.h"
#include "cluster/survey/each.h"
#include "cluster/survey/leader_query.h"

#define TRY_MS   3000
#define RETRY_US 100000

static void cert_clear(void *p)
{
    g_free(((struct known_cert *)p)->name);
}

GArray *known_certs_read(const char *dir)
{
    GArray *all = g_array_new(FALSE, FALSE, sizeof(struct known_cert));
    g_autoptr(GDir) d = g_dir_open(dir, 0, NULL);
    g_array_set_clear_func(all, cert_clear);
    for (const char *file; d && (file = g_dir_read_name(d));) {
        g_autofree char *path = g_build_filename(dir, file, NULL);
        struct known_cert k = {.has_file = true};
        struct errmsg msg;
        if (!g_str_has_suffix(file, ".crt") || tls_read_cert(path, &k.is, &msg) < 0 ||
            cluster_cert_is_removed(dir, k.is.who.node))
            continue;
        k.name = g_strndup(file, strlen(file) - strlen(".crt"));
        g_array_append_val(all, k);
    }
    return all;
}

struct known_cert *known_certs_find(const GArray *all, uint64_t key)
{
    for (guint i = 0; i < all->len; i++)
        if (KNOWN_CERT(all, i)->is.who.key == key)
            return KNOWN_CERT(all, i);
    return NULL;
}

void known_certs_add(GArray *all, const struct client_cert *cert)
{
    if (!client_cert_is_valid(cert))
        return;
    struct known_cert *known = known_certs_find(all, cert->key);
    if (known) {
        known->listed_ends = cert->ends;
        return;
    }
    struct known_cert k = {.is = {.who = client_cert_holder(cert), .ends = cert->ends},
                           .listed_ends = cert->ends};
    k.name = g_strdup(k.is.who.name);
    g_array_append_val(all, k);
}

/* Advances *after. 1: there may be more. */
static int fetch_page(GArray *all, struct client *c, uint64_t *after, uint64_t deadline_ns,
                      struct errmsg *msg)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_cert_list_reply reply;
    int err;
    do
        err = LEADER_QUERY(c, deadline_ns, cert_list, &(struct msg_cert_list){*after},
                           cert_list_reply, &a, &reply, msg);
    while (err == -ERR_BUSY && await_again(deadline_ns, RETRY_US));
    if (err < 0)
        return err;
    for (uint32_t i = 0; i < reply.n_certs; i++) {
        known_certs_add(all, &reply.certs[i]);
        *after = reply.certs[i].key;
    }
    if (reply.n_certs == CERTS_PAGE)
        return 1;
    for (guint i = 0; i < all->len; i++)
        for (uint32_t r = 0; r < reply.n_revoked; r++)
            KNOWN_CERT(all, i)->is_revoked |=
                KNOWN_CERT(all, i)->is.who.key == reply.revoked[r].key;
    return 0;
}

static int register_files(const GArray *all, struct client *c, uint64_t deadline_ns,
                          struct errmsg *msg)
{
    int err = 0;
    for (guint i = 0; i < all->len && err == 0;) {
        struct arena a CLEANUP(arena_finish) = {0};
        struct client_cert page[CERTS_PAGE];
        struct msg_cert_register m = {.certs = page};
        for (; i < all->len && m.n_certs < CERTS_PAGE; i++) {
            const struct known_cert *k = KNOWN_CERT(all, i);
            const struct client_cert cert = client_cert_of(&a, &k->is.who, k->is.ends);
            if (k->is.who.cluster == client_cluster(c) && !k->is_revoked &&
                k->listed_ends < k->is.ends && client_cert_is_valid(&cert) &&
                client_cert_level(&cert) <= client_level(c))
                page[m.n_certs++] = cert;
        }
        if (m.n_certs > 0)
            err = LEADER_TELL(c, deadline_ns, cert_register, &m, msg);
    }
    return err == -ERR_TOO_BIG
               ? errmsg_set(msg, err, "its list is full; revoke those that are unused")
               : err;
}

int known_certs_sync(GArray *all, struct client *c, uint64_t deadline_ns, struct errmsg *msg)
{
    uint64_t after = 0;
    int more = 1;
    while (more > 0)
        more = fetch_page(all, c, &after, deadline_ns, msg);
    if (more == 0 && register_files(all, c, deadline_ns, msg) < 0)
        (void)ctl_error("warning: not all certificates are registered with the cluster: %s",
                        msg->text);
    return more;
}

int known_certs_try_sync(GArray *all, const struct ctl *ctl, struct errmsg *msg)
{
    const unsigned timeout_ms = ctl->timeout_given ? ctl->timeout_s * 1000 : TRY_MS;
    struct client *CLEANUP(client_destroy) c = NULL;
    struct enc e CLEANUP(enc_finish) = {0};
    struct each nodes[NODES_MAX] = {0};
    bool is_up = false;
    int err =
        client_create(&(struct client_options){.conf = ctl->conf, .name = "raftfsctl"}, &c, msg);
    if (err < 0)
        return err;
    enc_members(&e, &(struct msg_members){0});
    const unsigned n = each_ask(c, MSG_members, enc_view(&e), MSG_members_reply, TRY_MS, nodes);
    for (unsigned i = 0; i < n; i++) {
        is_up |= nodes[i].error == 0;
        buf_unref(nodes[i].body);
    }
    if (!is_up)
        return errmsg_set(msg, -ERR_UNREACHABLE, "no node answers (n%u: %s)", nodes[0].node,
                          nodes[0].msg.text);
    err = client_probe(c, timeout_ms, msg); /* The configuration may not name the leader. */
    return err < 0 ? err : known_certs_sync(all, c, ctl_deadline(ctl), msg);
}

int known_cert_revoke(struct client *c, const struct tls_peer *who, uint64_t deadline_ns,
                      struct errmsg *msg)
{
    const struct msg_cert_revoke m = {.key = who->key, .name = bytes_str(who->name)};
    return LEADER_TELL(c, deadline_ns, cert_revoke, &m, msg);
}

void known_certs_await_revoked(struct client *c, uint64_t deadline_ns)
{
    await_applied(c, deadline_ns, "the revocation", "it accepts the key until it has caught up");
}

int known_cert_retire(const struct known_cert *cert, const char *dir, struct errmsg *msg)
{
    const bool is_other = !cert->has_file && (files_exist("%s/%s.crt", dir, cert->name) ||
                                              files_exist("%s/%s.conf", dir, cert->name) ||
                                              files_exist("%s/%s.key", dir, cert->name));
    return is_other ? 0 : cluster_cert_retire(dir, cert->name, msg);
}
