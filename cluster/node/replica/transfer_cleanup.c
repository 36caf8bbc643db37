/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/transfer_cleanup.h"
#include "cluster/node/replica/checkpoint.h"
#include "cluster/node/replica/snapshot_recv.h"
#include "cluster/node/replica/space.h"

/* The job may outlive the replica. */
struct clean {
    struct store_job job;
    struct node *node;
    uint32_t gid;
    char *group_dir;
    bool has_partial; /* found by the job */
    raft_id keep;
};

static void clean_done(struct store_job *j)
{
    struct clean *c = container_of(j, struct clean, job);
    struct group *g = c->has_partial && !c->node->ending ? node_group(c->node, c->gid) : NULL;
    if (g)
        g->has_partial = true;
    g_free(c->group_dir);
    g_free(c);
}

static void clean_submit(struct group *g, struct clean what)
{
    struct clean *c = g_memdup2(&what, sizeof(what));
    c->job.done = clean_done;
    c->node = g->node;
    c->gid = g->gid;
    c->group_dir = g_strdup(g->dir);
    g->node->env.stores->submit(g->node->env.stores, &c->job);
}

static raft_index last_index(const struct group *g)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    return s.last;
}

static void restart_work(struct store_job *j)
{
    struct clean *c = container_of(j, struct clean, job);
    struct store_maker *stores = c->node->env.stores;
    for (unsigned i = 0; i < CHECKPOINT_SLOTS; i++)
        checkpoint_clean(stores, c->group_dir, i);
    snapshot_recv_clean(stores, c->group_dir);
    c->has_partial = delta_has_partial(stores->files, c->group_dir);
}

/* A new checkpoint may take one of these names at once: a later job makes it. */
void snapshots_restart(struct group *g)
{
    g->partial_last = last_index(g);
    clean_submit(g, (struct clean){.job.work = restart_work});
}

void transfer_partial_left(struct group *g)
{
    g->has_partial = true;
    g->partial_last = last_index(g);
}

static void discard_work(struct store_job *j)
{
    struct clean *c = container_of(j, struct clean, job);
    /* If that fails, the next start finds the files. */
    (void)!delta_discard(c->node->env.stores->files, c->group_dir, c->keep);
}

void transfer_partial_discard(struct group *g, raft_id keep)
{
    g->has_partial = keep != 0;
    clean_submit(g, (struct clean){.job.work = discard_work, .keep = keep});
}

void transfer_partial_house(struct group *g)
{
    if (!g->has_partial || g->recv)
        return;
    if (last_index(g) > g->partial_last || group_is_full(g) || space_is_short(g->node))
        transfer_partial_discard(g, 0);
}
