/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/lockout.h"

#include <stdio.h>
#include "cluster/base/clock.h"
#include "cluster/base/search.h"
#include "cluster/client/await.h"
#include "cluster/ctl/cert_name.h"
#include "cluster/setup/machine_key.h"
#include "cluster/survey/records.h"
#include "cluster/survey/session_list.h"

#define REPORT_MS 5000 /* for a node that has just started to report its keys */

#define MOUNT_ADVICE                                                                               \
    "Calls on such a mount wait or fail. Unmount it, or give it a new key of the same name\n"      \
    "with `cert add` (\"Revoked mounts\" in raftfsctl(8)).\n"

struct lockout {
    struct node_cmd *cmd;
    struct homes now;
    GArray *certs;                    /* known_certs.h */
    struct session_list sessions;     /* from before the removal, which may change the leader */
    const char *addresses[NODES_MAX]; /* of cmd->removed; "": it had left before */
    bool has_revoked;
    struct arena arena;
};

/* --- who has which key ------------------------------------------------------------------------ */

static uint64_t next_deadline(const struct lockout *l)
{
    return l->cmd->deadline_ns = ctl_deadline(l->cmd->ctl);
}

static bool leaves(const struct lockout *l, uint32_t node)
{
    return ids_have(l->cmd->removed.ids, l->cmd->removed.n, node);
}

static bool remains(const struct lockout *l, uint32_t node)
{
    return member_roles(&l->now.members.reply, node) != 0 && !leaves(l, node);
}

/* False: the node has never reported its keys. */
static bool reported(struct lockout *l, uint32_t node, struct msg_held_keys *ret)
{
    g_autofree char *name = g_strdup_printf(HELD_KEYS_RECORD, node);
    const struct kv_record *r = record_list_find(&l->now.records, name);
    return r && dec_held_keys(r->value, &l->arena, ret) == 0;
}

static int look(struct lockout *l, struct errmsg *msg)
{
    struct node_cmd *c = l->cmd;
    const uint64_t deadline_ns = next_deadline(l);
    int err = node_look(c, &l->now, msg);
    if (err == 0)
        err = known_certs_sync(l->certs, c->client, deadline_ns, msg);
    for (unsigned i = 0; i < c->removed.n && err == 0; i++) {
        struct msg_held_keys held;
        if (reported(l, c->removed.ids[i], &held))
            for (uint32_t k = 0; k < held.n_certs; k++)
                known_certs_add(l->certs, &held.certs[k]);
    }
    return err;
}

static bool leaver_holds(struct lockout *l, const struct known_cert *cert)
{
    for (unsigned i = 0; i < l->cmd->removed.n; i++) {
        struct msg_held_keys held;
        if (reported(l, l->cmd->removed.ids[i], &held))
            for (uint32_t k = 0; k < held.n_certs; k++)
                if (held.certs[k].key == cert->is.who.key)
                    return true;
    }
    return false;
}

static bool leaver_uses(struct lockout *l, const struct known_cert *cert)
{
    for (unsigned i = 0; i < l->cmd->removed.n; i++) {
        struct msg_held_keys held;
        if (reported(l, l->cmd->removed.ids[i], &held) && held.used == cert->is.who.key)
            return true;
    }
    return false;
}

/* Is it the machine key of a node that leaves, or one that its machine has kept from a former node? A mere copy
 * does not count, because an administrator's machine has those of all others. */
static bool is_leavers_own(struct lockout *l, const struct known_cert *cert)
{
    const uint32_t owner = machine_key_node(cert->is.who.name);
    return owner && cert->is.who.role == ROLE_CLIENT &&
           (leaves(l, owner) || (!remains(l, owner) && leaver_uses(l, cert)));
}

/* The remaining nodes whose client.conf names it, as " n2 n3". */
static const char *nodes_using(struct lockout *l, const struct known_cert *cert)
{
    const struct msg_members_reply *r = &l->now.members.reply;
    const char *text = "";
    for (const struct member *m = r->members; m < r->members + r->n_members; m++) {
        struct msg_held_keys held;
        if (remains(l, m->node) && reported(l, m->node, &held) && held.used == cert->is.who.key)
            text = arena_printf(&l->arena, "%s n%u", text, m->node);
    }
    return text;
}

/* A remaining node that may share a machine with one that leaves, and has not reported its keys; or 0. */
static uint32_t silent_neighbour(struct lockout *l)
{
    const struct msg_members_reply *r = &l->now.members.reply;
    for (const struct member *m = r->members; m < r->members + r->n_members; m++) {
        struct msg_held_keys held;
        if (!remains(l, m->node) || reported(l, m->node, &held))
            continue;
        for (unsigned i = 0; i < l->cmd->removed.n; i++)
            if (!l->addresses[i][0] ||
                machine_is_same(l->addresses[i], members_address(&l->now.members, m->node)))
                return m->node;
    }
    return 0;
}

/* --- mounts ----------------------------------------------------------------------------------- */

/* The leader learns a mount's certificate from its keepalives. */
static bool is_unheard(const struct session_seen *s)
{
    return g_str_has_prefix(s->name, "raftfs ") && !s->from[0];
}

static void ask_mounts(struct lockout *l)
{
    const uint64_t end_ns = clock_deadline(SESSION_KEEPALIVE_MS + 1000);
    struct errmsg msg;
    bool is_complete;
    int err;
    do {
        session_list_finish(&l->sessions);
        err = session_list_ask(l->cmd->client, ASK_MS, &l->sessions, &msg);
        is_complete = err == 0;
        for (size_t i = 0; i < l->sessions.n; i++)
            is_complete &= !is_unheard(&l->sessions.all[i]);
    } while (!is_complete && await_again(end_ns, RETRY_US));
    if (err < 0)
        (void)ctl_error("warning: the mounts cannot be named: %s", msg.text);
}

/* One indented line for each mount with this certificate. */
static const char *mounts_using(struct lockout *l, const struct known_cert *cert)
{
    const struct session_list *s = &l->sessions;
    g_autofree char *suffix = g_strdup_printf(" (%s)", cert->is.who.name);
    g_autoptr(GString) text = g_string_new(NULL);
    for (size_t i = 0; i < s->n + s->n_mounts; i++) {
        const char *name = i < s->n ? s->all[i].name : s->mounts[i - s->n].name;
        const char *from = i < s->n ? s->all[i].from : s->mounts[i - s->n].from;
        if (g_str_has_suffix(from, suffix))
            g_string_append_printf(text, "    %s, from %s\n", name, from);
    }
    return arena_strdup(&l->arena, text->str);
}

/* --- the steps -------------------------------------------------------------------------------- */

static bool can_revoke(const struct lockout *l)
{
    return client_tls(l->cmd->client) != NULL;
}

struct lockout *lockout_create(struct node_cmd *c)
{
    struct lockout *CLEANUP(lockout_destroy) l = g_new0(struct lockout, 1);
    struct errmsg msg = {""};
    l->cmd = c;
    l->certs = known_certs_read(c->dir);
    if (look(l, &msg) < 0)
        return ctl_error("node %s n%u: %s", c->leaving ? "replace" : "remove", c->removed.ids[0],
                         msg.text),
               NULL;
    for (unsigned i = 0; i < c->removed.n; i++)
        l->addresses[i] =
            arena_strdup(&l->arena, members_address(&l->now.members, c->removed.ids[i]));
    if (can_revoke(l))
        ask_mounts(l);
    for (guint i = 0; i < l->certs->len; i++) {
        const struct known_cert *cert = KNOWN_CERT(l->certs, i);
        if (is_leavers_own(l, cert) && !nodes_using(l, cert)[0] && mounts_using(l, cert)[0])
            printf("These mounts lose access when the key %s is revoked%s:\n%s" MOUNT_ADVICE,
                   cert->name, c->leaving ? ", unless the new node's machine uses it" : "",
                   mounts_using(l, cert));
    }
    (void)fflush(stdout);
    (void)next_deadline(l);
    return TAKE(l);
}

static int revoke_unless_used(struct lockout *l, const struct known_cert *cert, struct errmsg *msg)
{
    const char *users = nodes_using(l, cert);
    const uint32_t silent = silent_neighbour(l);
    if (!cert->is_revoked && users[0]) {
        printf("The key %s stays valid, because the machine of%s uses it.\n", cert->name, users);
        return 0;
    }
    if (!cert->is_revoked && silent) {
        g_autofree char *which = cert_name_argument(l->certs, l->cmd->dir, cert);
        printf("The key %s stays valid, because n%u has not reported whether its machine uses it.\n"
               "If it does not, run: raftfsctl cert revoke %s\n",
               cert->name, silent, which);
        return 0;
    }
    int err = known_cert_revoke(l->cmd->client, &cert->is.who, next_deadline(l), msg);
    if (err < 0)
        return errmsg_prefix(msg, err, "revoke %s", cert->name);
    l->has_revoked = true;
    printf("The key %s is revoked.\n", cert->name);
    return known_cert_retire(cert, l->cmd->dir, msg);
}

static void describe_key(struct lockout *l, const struct known_cert *cert, GString *out)
{
    const char *nodes = nodes_using(l, cert), *mounts = mounts_using(l, cert);
    const char *kind = cert->is.who.role == ROLE_ADMIN     ? " (administrator)"
                       : g_str_equal(cert->name, "client") ? " (shared)"
                                                           : "";
    g_autofree char *which = cert_name_argument(l->certs, l->cmd->dir, cert);
    g_string_append_printf(out, "  %s.key%s: raftfsctl cert %s %s%s\n%s", cert->name, kind,
                           cert->has_file ? "replace" : "revoke", which,
                           nodes[0] || mounts[0] ? "; used by" : "", mounts);
    if (nodes[0])
        g_string_append_printf(out, "    client.conf on%s\n", nodes);
}

static void name_other_keys(struct lockout *l)
{
    g_autoptr(GString) text = g_string_new(NULL);
    bool has_ca = false, is_unsure = false;
    for (unsigned i = 0; i < l->cmd->removed.n; i++) {
        struct msg_held_keys held = {0};
        is_unsure |= !reported(l, l->cmd->removed.ids[i], &held) || held.has_more;
        has_ca |= held.has_ca;
    }
    for (guint i = 0; i < l->certs->len; i++) {
        const struct known_cert *cert = KNOWN_CERT(l->certs, i);
        const bool is_likely = cert->is.who.role == ROLE_ADMIN || g_str_equal(cert->name, "client");
        if (!cert->is_revoked && !is_leavers_own(l, cert) &&
            (leaver_holds(l, cert) || (is_unsure && is_likely)))
            describe_key(l, cert, text);
    }
    if (has_ca)
        g_string_append(
            text, "  ca.key: raftfsctl cert rotate; also replace the nodes that were made there\n");
    if (text->len > 0)
        printf(
            "The machine %s these keys, which stay valid. If you no longer trust it, retire them,\n"
            "and give their users new ones (\"Machine keys\" in raftfsctl(8)):\n%s",
            is_unsure ? "may have, among others," : "also has", text->str);
}

int lockout_run(struct lockout *l)
{
    const struct node_cmd *c = l->cmd;
    struct errmsg msg = {""};
    if (!can_revoke(l))
        return CTL_OK;
    int err = look(l, &msg);
    const uint64_t end_ns = clock_deadline(REPORT_MS);
    while (err == 0 && silent_neighbour(l) && await_again(end_ns, RETRY_US))
        err = look(l, &msg);
    for (guint i = 0; i < l->certs->len && err == 0; i++)
        if (is_leavers_own(l, KNOWN_CERT(l->certs, i)))
            err = revoke_unless_used(l, KNOWN_CERT(l->certs, i), &msg);
    if (err < 0)
        return ctl_error("node: the machine may still have access: %s; run the same command again",
                         msg.text);
    if (l->has_revoked)
        known_certs_await_revoked(c->client, next_deadline(l));
    name_other_keys(l);
    for (unsigned i = 0; i < c->removed.n; i++) { /* A record that stays does no harm. */
        g_autofree char *name = g_strdup_printf(HELD_KEYS_RECORD, c->removed.ids[i]);
        (void)!record_put(c->client, name, BYTES_NONE, c->deadline_ns, &msg);
    }
    return CTL_OK;
}

char *lockout_describe_users(struct client *client, const struct known_cert *cert)
{
    struct node_cmd c = {.client = client};
    struct lockout *CLEANUP(lockout_destroy) l = g_new0(struct lockout, 1);
    GString *text = g_string_new(NULL);
    struct errmsg msg;
    l->cmd = &c;
    ask_mounts(l);
    const char *mounts = mounts_using(l, cert);
    if (mounts[0])
        g_string_append_printf(text, "These mounts use a key named %s:\n%s" MOUNT_ADVICE,
                               cert->is.who.name, mounts);
    c.deadline_ns = clock_deadline(ASK_MS);
    if (node_look(&c, &l->now, &msg) < 0)
        (void)ctl_error("warning: the machines that use the key cannot be named: %s", msg.text);
    else if (nodes_using(l, cert)[0])
        g_string_append_printf(
            text,
            "client.conf on%s names the revoked key. For new mounts, give each machine its own:\n"
            "    raftfsctl cert add machine-nK --ssh=HOST\n",
            nodes_using(l, cert));
    return g_string_free(text, FALSE);
}

void lockout_destroy(struct lockout *l)
{
    if (!l)
        return;
    homes_finish(&l->now);
    if (l->certs)
        g_array_unref(l->certs);
    session_list_finish(&l->sessions);
    arena_finish(&l->arena);
    g_free(l);
}
