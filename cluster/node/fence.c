/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/fence.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/part.h"

#define TELL_MS 5000

/* What group 0's leader has told another group in this leadership. */
struct told {
    struct fence *fence;
    uint32_t gid;
    uint64_t ask;    /* 0: none is under way */
    uint64_t asked;  /* the set that the group is told now */
    uint64_t logged; /* the set that the group has; 0: not known */
};

struct fence {
    struct group *group;
    uint64_t wanted; /* a set as of this entry, or a later one, is asked for; 0: none is */
    uint64_t logged; /* ask: a SESSION_SET of ours is in the log; 0: none is */
    /* Of group 0's leader. */
    struct told told[GROUPS_MAX];
    unsigned n_told;
    uint64_t fenced; /* of the SESSIONS_FENCED that was logged last */
};

static void fence_create(struct group *g)
{
    struct fence *f = g_new0(struct fence, 1);
    f->group = g;
    g->stages->fence = f;
}

static void drop_logged(struct fence *f)
{
    ask_drop(f->group->node, f->logged);
    f->logged = 0;
}

/* Forgets all that belongs to this leadership. */
static void fence_forget(struct fence *f)
{
    for (unsigned i = 0; i < f->n_told; i++)
        ask_drop(f->group->node, f->told[i].ask);
    f->n_told = 0;
    f->fenced = 0;
    f->wanted = 0;
    drop_logged(f);
}

static void fence_destroy(struct group *g)
{
    struct fence *f = g->stages->fence;
    if (!f)
        return;
    stage_cancel_all(g, STAGE_SESSION, 0);
    fence_forget(f);
    g_free(f);
}

static void fence_yield(struct group *g)
{
    stage_cancel_all(g, STAGE_SESSION, -ERR_NOT_LEADER);
    fence_forget(g->stages->fence);
}

/* --- sessions that are new here --------------------------------------------------------------- */

static void fence_hear(struct fence *f);

int fence_admit(struct group *g, struct write_request *w)
{
    if (g->gid == 0 || !g->leading || w->txn.client <= kv_sessions_as_of(g->kv))
        return 0;
    if (!stage_park(g, w, STAGE_SESSION))
        return STAGE_FULL;
    fence_hear(g->stages->fence);
    return STAGE_TAKEN;
}

bool fence_reaches(struct group *g, uint64_t as_of)
{
    struct fence *f = g->stages->fence;
    if (as_of <= kv_sessions_as_of(g->kv))
        return true;
    f->wanted = MAX(f->wanted, as_of);
    return false;
}

static bool is_known(const struct parked *p)
{
    return p->session <= kv_sessions_as_of(p->group->kv);
}

static void on_set_logged(void *ctx, int err, unsigned type, struct bytes body)
{
    struct fence *f = ctx;
    f->logged = 0;
    if (err == 0)
        stage_resume_ready(f->group, STAGE_SESSION, is_known);
}

/* Logs the live set as this node's replica of group 0 has it now. */
static void log_set(struct fence *f, const struct kv *kv0)
{
    struct group *g = f->group;
    CLEANUP(enc_finish) struct enc e = {0};
    struct request *r = ask_self(g->node, on_set_logged, f);
    if (!r)
        return;
    const enum kv_command cmd = kv_session_set(kv0, &e);
    f->logged = r->id;
    if (group_propose(g, cmd, enc_view(&e), r) < 0)
        drop_logged(f); /* nobody will hear of it */
}

static bool helps_somebody(const struct fence *f, uint64_t applied)
{
    if (f->wanted > kv_sessions_as_of(f->group->kv) && f->wanted <= applied)
        return true;
    for (GList *l = f->group->stages->parked[STAGE_SESSION].head; l; l = l->next)
        if (((const struct parked *)l->data)->session <= applied)
            return true;
    return false;
}

static void fence_hear(struct fence *f)
{
    const struct group *g0 = node_group(f->group->node, 0);
    if (!f->logged && g0->kv && helps_somebody(f, g0->applied))
        log_set(f, g0->kv);
}

static void fence_tick(struct group *g)
{
    struct fence *f = g->stages->fence;
    if (g->stages->parked[STAGE_SESSION].length == 0 && f->wanted == 0)
        return;
    if (f->wanted <= kv_sessions_as_of(g->kv))
        f->wanted = 0;
    stage_resume_ready(g, STAGE_SESSION, is_known); /* group 0 may have told us */
    fence_hear(f);
}

/* --- sessions that ended ---------------------------------------------------------------------- */

static struct told *told_of(struct fence *f, uint32_t gid)
{
    unsigned i = 0;
    while (i < f->n_told && f->told[i].gid != gid)
        i++;
    ASSERT(i < GROUPS_MAX); /* there are no more groups, and their rows never go */
    if (i == f->n_told)
        f->told[f->n_told++] = (struct told){.fence = f, .gid = gid};
    return &f->told[i];
}

/* Each group that may serve a shard has this set, or a later one. Groups without shards do not
 * count, for they may be dead for good. Before such a group serves a shard, it hears of the ended
 * sessions (import.c). */
static uint64_t least_logged(struct fence *f)
{
    const struct kv *kv = f->group->kv;
    unsigned n;
    uint64_t index, least = kv_sessions_as_of(kv);
    const struct kv_group *groups = kv_groups(kv, &n, &index);
    for (unsigned i = 0; i < n; i++)
        if (kv_config_needs(kv, groups[i].gid))
            least = MIN(least, told_of(f, groups[i].gid)->logged);
    return least;
}

static void log_fenced(struct fence *f)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_sessions_fenced m = {.as_of = least_logged(f)};
    if (m.as_of <= f->fenced)
        return;
    enc_sessions_fenced(&e, &m);
    if (group_propose(f->group, KV_CMD_SESSIONS_FENCED, enc_view(&e), NULL) == 0)
        f->fenced = m.as_of;
}

/* After an error the next fence_house tells the group again. */
static void on_set_told(void *ctx, int err, unsigned type, struct bytes body)
{
    struct told *t = ctx;
    t->ask = 0;
    if (err < 0)
        return;
    t->logged = t->asked;
    log_fenced(t->fence);
}

static void fence_tell(struct told *t)
{
    struct group *g = t->fence->group;
    CLEANUP(enc_finish) struct enc e = {0};
    const enum kv_command cmd = kv_session_set(g->kv, &e);
    t->asked = kv_sessions_as_of(g->kv);
    t->ask = ask_command(g->node, t->gid, cmd, enc_view(&e), TELL_MS, on_set_told, t);
}

static void fence_house(struct group *g)
{
    struct fence *f = g->stages->fence;
    uint64_t newest, index;
    unsigned n;
    if (g->gid != 0 || !g->leading || group_is_full(g) || kv_fencing(g->kv, &newest) == 0)
        return;
    const struct kv_group *groups = kv_groups(g->kv, &n, &index);
    for (unsigned i = 0; i < n; i++) {
        struct told *t = told_of(f, groups[i].gid);
        if (t->ask == 0 && t->logged < newest && kv_config_needs(g->kv, t->gid))
            fence_tell(t);
    }
    log_fenced(f);
}

const struct replica_part fence_part = {
    .create = fence_create,
    .destroy = fence_destroy,
    .tick = fence_tick,
    .house = fence_house,
    .yield = fence_yield,
};
