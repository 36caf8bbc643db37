/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/pinned_view.h"
#include "cluster/kv/nowait.h"
#include "cluster/node/replica/group.h"
#include "cluster/node/replica/space.h"

static void close_view(struct pinned_view *k)
{
    if (k->view)
        kv_close_view(k->kv, k->view);
    k->view = NULL;
}

static void pinned_view_free(gpointer p)
{
    struct pinned_view *k = p;
    close_view(k);
    g_free(k->shards);
    g_free(k);
}

/* Lists the shards that the group serves now, and has served since entry `until` or earlier. */
static void list_shards(const struct group *g, struct pinned_view *k, raft_index until)
{
    unsigned n = g->node->config.shards;
    k->shards = g_new0(struct kv_version, n);
    for (unsigned i = 0; i < n; i++) {
        const struct kv_shard *s = kv_shard(g->kv, i);
        if (shard_served(s) && s->index <= until)
            k->shards[k->n_shards++].shard = (uint16_t)i;
    }
}

/* Drops the oldest view that no reader has used, if there is no room for another. A replica that
 * restarts or catches up applies the entries of backups that have long ended. */
static bool make_room(GPtrArray *views)
{
    for (guint i = 0; views->len == PINNED_VIEW_MAX && i < views->len; i++) {
        const struct pinned_view *k = g_ptr_array_index(views, i);
        if (!k->counted)
            g_ptr_array_remove_index(views, i);
    }
    return views->len < PINNED_VIEW_MAX;
}

void pinned_view_add(struct group *g, const struct msg_moment_entry *m)
{
    struct node *n = g->node;
    if (!g->pinned_views)
        g->pinned_views = g_ptr_array_new_with_free_func(pinned_view_free);
    if (pinned_view_find(g, m->name) || !make_room(g->pinned_views))
        return;
    struct pinned_view *k = g_new0(struct pinned_view, 1);
    k->name = m->name;
    k->kv = g->kv;
    k->time = kv_date(g->kv);
    k->asked_at = n->now;
    list_shards(g, k, m->until);
    k->view = g->store->ops->view_open(g->store);
    k->free_bytes = n->free_bytes;
    g_ptr_array_add(g->pinned_views, k);
}

struct pinned_view *pinned_view_find(const struct group *g, uint64_t name)
{
    for (guint i = 0; g->pinned_views && i < g->pinned_views->len; i++) {
        struct pinned_view *k = g_ptr_array_index(g->pinned_views, i);
        if (k->name == name)
            return k;
    }
    return NULL;
}

int pinned_view_count(struct pinned_view *k, struct prefetch *p)
{
    int err = k->view ? 0 : -ERR_NO_SPACE;
    if (err == 0 && !k->counted)
        err = kv_try_view_counters(k->kv, p, k->view, k->shards, k->n_shards);
    k->counted = err == 0;
    return err;
}

void pinned_view_drop(struct group *g, uint64_t name)
{
    struct pinned_view *k = pinned_view_find(g, name);
    if (k)
        g_ptr_array_remove(g->pinned_views, k);
}

void pinned_view_drop_all(struct group *g)
{
    if (g->pinned_views)
        g_ptr_array_free(g->pinned_views, TRUE);
    g->pinned_views = NULL;
}

void pinned_view_expire(struct group *g)
{
    const struct node *n = g->node;
    for (guint i = g->pinned_views ? g->pinned_views->len : 0; i-- > 0;) {
        struct pinned_view *k = g_ptr_array_index(g->pinned_views, i);
        if (n->now - k->asked_at > TICKS(PINNED_VIEW_MS)) {
            g_ptr_array_remove_index(g->pinned_views, i);
        } else if (k->view && space_is_short(n) && n->free_bytes < k->free_bytes / 2) {
            node_log(g->node, LOG_WARN,
                     "moment-given-up gid=%u: the disk is nearly full; a backup must begin again",
                     g->gid);
            close_view(k);
        }
    }
}
