/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/rebuild.h"
#include "cluster/node/member/replica_drop.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/snapshot.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/table.h"

void rebuild_begin(struct group *g)
{
    if (group_is_leader(g) || g->store_full || !space_for_flush(g->node))
        return;
    group_yield(g);
    snapshot_recv_drop(g);
    g->paused = g->condemned = true;
    damage_clean_later(g);
}

static void rebuild(struct group *g)
{
    struct node *n = g->node;
    struct errmsg msg = {""};
    struct raft_status s;
    raft_get_status(g->raft, &s);
    const struct wal_group w = {.gid = g->gid, .term = s.term, .vote = s.vote, .suspect = true};
    node_log(n, LOG_ERROR,
             "rebuild gid=%u: the scrub found the state store damaged; it is put aside as "
             "%s.damaged, and filled again from the other members",
             g->gid, g->dir);
    group_fail_requests(g, -ERR_NOT_LEADER);
    int err = damage_put_aside(g);
    if (err < 0)
        node_fatal(n, err, "group %u: put %s aside", g->gid, g->dir);
    table_remove(n, g);
    group_destroy(g);
    wal_suspect(n->wal, w.gid, w.term, w.vote, 0, 0, 0);
    err = group_open(n, w.gid, &w, &g, &msg);
    if (err < 0)
        node_fatal(n, err, "group %u: begin with an empty store: %s", w.gid, msg.text);
    g->starting = true; /* until the mark is durable */
    node_log_ticket(n, g, 0);
    table_add(n, g);
}

static bool may_rebuild(struct group *g)
{
    struct node *n = g->node;
    /* A new replica begins with the members in its row. */
    bool has_row = g->gid == 0 || kv_group(node_group(n, 0)->kv, g->gid);
    return has_row && n->n_cleaning == 0 && !n->replica_drop && replica_is_unused(g);
}

void rebuild_tick(struct node *n)
{
    for (guint i = 0; i < n->groups->len; i++) {
        struct group *g = g_ptr_array_index(n->groups, i);
        if (!g->condemned)
            continue;
        if (!g->paused)
            g->condemned = false; /* a full disk has had the store opened again meanwhile */
        else if (may_rebuild(g))
            rebuild(g);
    }
}
