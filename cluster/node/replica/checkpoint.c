/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/checkpoint.h"
#include "cluster/base/lack.h"
#include "cluster/node/replica/compact.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/store_full.h"

static char *slot_dir(const char *group_dir, unsigned slot)
{
    return g_strdup_printf("%s.send.%u", group_dir, slot);
}

void checkpoint_clean(struct store_maker *stores, const char *group_dir, unsigned slot)
{
    char *dir = slot_dir(group_dir, slot);
    stores->destroy(stores, dir);
    g_free(dir);
}

static void checkpoint_free(struct checkpoint *c)
{
    delta_offer_destroy(c->offer);
    g_free(c->dir);
    g_free(c);
}

/* --- removal ---------------------------------------------------------------------------------- */

static void checkpoint_remove_work(struct store_job *j)
{
    struct checkpoint *c = container_of(j, struct checkpoint, job);
    delta_offer_destroy(TAKE(c->offer));
    c->stores->destroy(c->stores, c->dir);
}

static void checkpoint_remove_done(struct store_job *j)
{
    checkpoint_free(container_of(j, struct checkpoint, job));
}

/* The slot is free at once: a later job makes its next checkpoint. */
static void checkpoint_remove(struct checkpoint *c)
{
    struct group *g = c->group;
    g->checkpoint_slots &= ~(1u << c->slot);
    c->job = (struct store_job){.work = checkpoint_remove_work, .done = checkpoint_remove_done};
    c->stores->submit(c->stores, &c->job);
}

/* --- making ----------------------------------------------------------------------------------- */

static void make_offer(struct checkpoint *c)
{
    c->err = delta_offer_create(c->stores->files, c->group->dir, c->dir, c->random, &c->offer);
    if (c->err < 0)
        errmsg_set(&c->msg, c->err, "list its files: %s", err_text(c->err));
    else
        c->size = delta_offer_size(c->offer);
}

static void checkpoint_make_work(struct store_job *j)
{
    struct checkpoint *c = container_of(j, struct checkpoint, job);
    c->stores->destroy(c->stores, c->dir);
    c->err = c->store->ops->checkpoint(c->store, c->dir, &c->msg);
    if (c->err == 0)
        c->err = kv_peek_applied(c->stores, c->dir, &c->index, &c->index_term, &c->index_time);
    if (c->err == 0)
        make_offer(c);
}

static void checkpoint_failed(struct group *g, int err, const char *why)
{
    g_autofree char *what = g_strdup_printf("a checkpoint (%s)", why);
    if (damage_shows(err))
        damage_found(g, err, what);
    else if (err_is_lack(err))
        node_log(g->node, LOG_WARN, "checkpoint-failed gid=%u: %s%s", g->gid, why, lack_remedy(err));
    else
        node_fatal(g->node, err, "group %u: %s of %s", g->gid, what, g->dir);
}

static void checkpoint_make_done(struct store_job *j)
{
    struct checkpoint *c = container_of(j, struct checkpoint, job);
    struct group *g = c->group;
    c->made = true;
    g->checkpoints_making--;
    if (g->node->ending) {
        if (c->users == 0)
            checkpoint_free(c);
        return;
    }
    if (c->err == -ERR_NO_SPACE)
        store_full_flush_failed(g); /* a checkpoint flushes, too */
    else if (c->err < 0)
        checkpoint_failed(g, c->err, c->msg.text);
    const struct raft_conf *conf = c->err == 0 ? raft_conf_at(g->raft, c->index) : NULL;
    if (conf)
        c->conf = *conf;
    else if (c->err == 0)
        c->err = -ERR_STALE;
    if (c->users == 0)
        checkpoint_remove(c);
}

static unsigned free_slot(const struct group *g)
{
    unsigned slot = 0;
    while (g->checkpoint_slots & (1u << slot))
        slot++;
    ASSERT(slot < CHECKPOINT_SLOTS);
    return slot;
}

static struct checkpoint *checkpoint_begin(struct group *g)
{
    wal_end_side_file(g->node->wal, g->gid); /* or the next round would send it again */
    struct checkpoint *c = g_new0(struct checkpoint, 1);
    unsigned slot = free_slot(g);
    *c = (struct checkpoint){
        .job = {.work = checkpoint_make_work, .done = checkpoint_make_done},
        .group = g,
        .store = g->store,
        .stores = g->node->env.stores,
        .slot = slot,
        .dir = slot_dir(g->dir, slot),
        .index = g->applied,
        .random = rng_next(g->node->env.rng) | 1,
    };
    g->checkpoint_slots |= 1u << slot;
    g->checkpoints_making++;
    g->node->counters.checkpoints++;
    c->stores->submit(c->stores, &c->job);
    return c;
}

/* --- users ------------------------------------------------------------------------------------ */

struct checkpoint *checkpoint_take(struct group *g, raft_index least)
{
    struct checkpoint *c = g->checkpoint;
    /* The entries after the checkpoint must still be in the log. */
    if (!c || c->err < 0 || c->index < least || !compact_log_reaches(g, c->index)) {
        int err = kv_settle(g->kv);
        if (err < 0 && err != -ERR_NO_SPACE)
            checkpoint_failed(g, err, "write what was applied");
        c = g->checkpoint = checkpoint_begin(g);
    }
    c->users++;
    return c;
}

void checkpoint_drop(struct checkpoint *c)
{
    if (--c->users > 0)
        return;
    if (c->group->checkpoint == c)
        c->group->checkpoint = NULL;
    if (c->group->node->ending)
        checkpoint_free(c);
    else if (c->made)
        checkpoint_remove(c);
}

bool checkpoint_busy(const struct group *g)
{
    return g->checkpoints_making > 0;
}
