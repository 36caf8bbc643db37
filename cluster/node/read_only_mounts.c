/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/read_only_mounts.h"

#include "cluster/node/serve.h"

#define MOUNTS_OF_KEY (SESSIONLESS_MAX / 4)
#define NAME_BYTES    256

struct mount {
    uint64_t key, number;
    uint64_t since_ns;
    uint64_t heard_at; /* tick */
    unsigned level;    /* the newest that it supports; 0: a guest */
    char *name, *from, *directory;
};

static void mount_destroy(gpointer p)
{
    struct mount *m = p;
    g_free(m->name);
    g_free(m->from);
    g_free(m->directory);
    g_free(m);
}

/* The list, without those that have expired. */
static GPtrArray *live_mounts(struct node *n)
{
    if (!n->sessionless)
        n->sessionless = g_ptr_array_new_with_free_func(mount_destroy);
    for (guint i = n->sessionless->len; i-- > 0;) {
        const struct mount *m = n->sessionless->pdata[i];
        if (n->now - m->heard_at > TICKS(SESSION_TIMEOUT_MS) || node_revoked(n, m->key))
            g_ptr_array_remove_index_fast(n->sessionless, i);
    }
    return n->sessionless;
}

static struct mount *find(const GPtrArray *all, uint64_t key, uint64_t number)
{
    for (guint i = 0; i < all->len; i++) {
        struct mount *m = all->pdata[i];
        if (m->key == key && m->number == number)
            return m;
    }
    return NULL;
}

static bool has_space(const GPtrArray *all, uint64_t key)
{
    unsigned same = 0;
    for (guint i = 0; i < all->len; i++)
        same += ((const struct mount *)all->pdata[i])->key == key;
    return all->len < SESSIONLESS_MAX && same < MOUNTS_OF_KEY;
}

void read_only_mounts_heard(struct node *n, const struct net_peer *from, uint64_t mount,
                            struct bytes name)
{
    GPtrArray *all = live_mounts(n);
    struct mount *m = find(all, from->key, mount);
    if (!m && !has_space(all, from->key))
        return;
    if (!m) {
        m = g_new(struct mount, 1);
        *m = (struct mount){
            .key = from->key,
            .number = mount,
            .since_ns = n->env.wall_ns(n->env.ctx),
            .name = g_strdup(""),
            .from = g_strdup(from->text),
            .directory = g_strdup(from->role == ROLE_GUEST ? from->guest.directory : ""),
        };
        g_ptr_array_add(all, m);
    }
    m->heard_at = n->now;
    if (name.n) {
        g_free(m->name);
        m->name = g_strndup((const char *)name.p, MIN(name.n, NAME_BYTES));
    }
}

void read_only_mounts_gone(struct node *n, uint64_t key, uint64_t mount)
{
    GPtrArray *all = live_mounts(n);
    (void)g_ptr_array_remove_fast(all, find(all, key, mount));
}

void read_only_mounts_list_behind(struct node *n, GArray *ret)
{
    const GPtrArray *all = live_mounts(n);
    for (guint i = 0; i < all->len; i++) {
        const struct mount *m = all->pdata[i];
        const struct counter mount = {bytes_str(m->name), m->level};
        if (m->level > 0 && m->level < n->config.level_max)
            g_array_append_val(ret, mount);
    }
}

void read_only_mounts_finish(struct node *n)
{
    if (n->sessionless)
        g_ptr_array_unref(TAKE(n->sessionless));
}

int serve_mount_announce(struct conn *c, uint64_t id, struct bytes body)
{
    const struct net_peer from = {.role = c->role, .key = c->key, .text = c->text};
    struct msg_mount_announce m;
    if (dec_mount_announce(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    if (m.gone)
        read_only_mounts_gone(c->node, c->key, m.mount);
    else
        read_only_mounts_heard(c->node, &from, m.mount, m.name);
    struct mount *listed = find(c->node->sessionless, c->key, m.mount);
    if (listed)
        listed->level = c->level;
    conn_answer_status(c->node, c->token, id, 0, 0, NULL);
    return 0;
}

int serve_mount_list(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_mount_list request;
    if (dec_mount_list(body, &n->scratch, &request) < 0)
        return MALFORMED;
    const GPtrArray *all = live_mounts(n);
    const struct msg_mount_list_reply reply = {
        .n_all = all->len, .all = arena_array(&n->scratch, all->len + 1, sizeof(*reply.all))};
    for (guint i = 0; i < all->len; i++) {
        const struct mount *m = all->pdata[i];
        reply.all[i] = (struct mount_state){.mount = m->number,
                                            .since = m->since_ns,
                                            .name = bytes_str(m->name),
                                            .from = bytes_str(m->from),
                                            .directory = bytes_str(m->directory)};
    }
    CONN_ANSWER(n, c->token, mount_list_reply, id, &reply);
    return 0;
}
