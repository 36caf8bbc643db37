/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/read_hang.h"
#include "cluster/base/level.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/drain.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/table.h"
#include "cluster/raft/quorum.h"

#define PROBE_MS        3000 /* a probe that takes longer proves nothing */
#define RECOVERY_MS     5000 /* without a slow read; one look may fall between two of them */
#define HAND_OVER_AGAIN 4    /* election time-outs */

/* It may outlive the replica. */
struct probe {
    struct store_job job;
    struct node *node;
    uint32_t gid;
    char *dir;
    uint64_t token, began; /* of the asker's connection; tick */
    int err;
};

struct read_hang {
    uint64_t read;    /* the oldest one under way, or 0 */
    uint64_t since;   /* the tick at which that was first seen; in a hang, the read that began it */
    uint64_t slow_at; /* the last tick at which a read had been under way for a second */
    bool hangs;
    GPtrArray *probes; /* under way; one for each group at most */
};

uint64_t read_hang_ms(const struct node *n)
{
    return n->read_hang->hangs ? (n->now - n->read_hang->since) * TICK_MS : 0;
}

/* --- the leader ------------------------------------------------------------------------------- */

static bool wants_heir(const struct group *g)
{
    return g->node->read_hang->hangs && group_is_leader(g) && !group_hands_over(g) &&
           g->node->now >= g->hang_again;
}

static bool could_lead(const struct group *g, const struct raft_progress_view *v)
{
    return quorum_is_incoming(raft_get_conf(g->raft), v->id) && v->caught_up &&
           !refill_is_asking(g, v->id) && !drain_has(g->node, v->id);
}

static void ask_voters(struct group *g)
{
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    unsigned count = wants_heir(g) ? raft_get_progress(g->raft, view, ARRAY_LEN(view)) : 0;
    const struct msg_read_probe m = {g->gid};
    for (unsigned i = 0; i < count; i++) {
        const struct peer *p = peer_find(g->node, view[i].id);
        if (could_lead(g, &view[i]) && p && p->link && p->link->level >= LEVEL_9)
            CONN_ANSWER(g->node, p->link->token, read_probe, 0, &m);
    }
}

static void hand_over(struct group *g, raft_id to)
{
    struct node *n = g->node;
    if (raft_transfer(g->raft, to) < 0)
        return;
    g->hang_again = n->now + (uint64_t)HAND_OVER_AGAIN * n->config.election_ticks;
    group_touch(g);
    node_log(n, LOG_INFO, "hand-over gid=%u to=%u why=\"reads of the disk hang\"", g->gid, to);
}

int serve_reads_work(struct conn *c, uint64_t id, struct bytes body)
{
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    struct msg_reads_work m;
    if (dec_reads_work(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = node_group(c->node, m.gid);
    unsigned count = g && wants_heir(g) ? raft_get_progress(g->raft, view, ARRAY_LEN(view)) : 0;
    for (unsigned i = 0; i < count; i++)
        if (view[i].id == c->peer->id && could_lead(g, &view[i]))
            hand_over(g, view[i].id);
    return 0;
}

/* --- a voter ---------------------------------------------------------------------------------- */

static void probe_work(struct store_job *j)
{
    struct probe *p = container_of(j, struct probe, job);
    struct store_maker *stores = p->node->env.stores;
    p->err = stores->probe ? stores->probe(stores, p->dir) : 0;
}

static void probe_destroy(void *arg)
{
    struct probe *p = arg;
    g_free(p->dir);
    g_free(p);
}

static void probe_done(struct store_job *j)
{
    struct probe *p = container_of(j, struct probe, job);
    struct node *n = p->node;
    const struct read_hang *h = n->read_hang;
    const struct msg_reads_work m = {p->gid};
    /* Another read may be on its way to counting as hung. */
    const uint64_t oldest = h->read != 0 || h->hangs ? MIN(h->since, p->began) : p->began;
    if (p->err == 0 && n->now - oldest <= TICKS(PROBE_MS) && !n->ending)
        CONN_ANSWER(n, p->token, reads_work, 0, &m);
    g_ptr_array_remove_fast(h->probes, p);
}

static bool is_probing(const struct read_hang *h, uint32_t gid)
{
    for (guint i = 0; i < h->probes->len; i++)
        if (((const struct probe *)h->probes->pdata[i])->gid == gid)
            return true;
    return false;
}

int serve_read_probe(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_read_probe m;
    if (dec_read_probe(body, &n->scratch, &m) < 0)
        return MALFORMED;
    const struct group *g = node_group(n, m.gid);
    if (!g || group_is_paused(g) || group_is_damaged(g) || group_is_full(g) ||
        is_probing(n->read_hang, m.gid))
        return 0;
    struct probe *p = g_new(struct probe, 1);
    *p = (struct probe){
        .job = {.work = probe_work, .done = probe_done},
        .node = n,
        .gid = m.gid,
        .dir = g_strdup(g->dir),
        .token = c->token,
        .began = n->now,
    };
    g_ptr_array_add(n->read_hang->probes, p);
    n->env.stores->submit_read(n->env.stores, &p->job, true);
    return 0;
}

/* --- the node --------------------------------------------------------------------------------- */

/* Ticks do not pass while the process is stopped, so that is not taken for a hang. */
void read_hang_house(struct node *n)
{
    struct read_hang *h = n->read_hang;
    struct store_maker *stores = n->env.stores;
    const uint64_t read = stores->oldest_read ? stores->oldest_read(stores) : 0;
    const bool is_slow = read != 0 && read == h->read;
    h->read = read;
    if (is_slow)
        h->slow_at = n->now;
    const bool hangs = h->hangs ? n->now - h->slow_at < TICKS(RECOVERY_MS)
                                : is_slow && n->now - h->since >= TICKS(READ_HANG_MS);
    if (!hangs && !is_slow)
        h->since = n->now;
    if (hangs && !h->hangs)
        node_log(n, LOG_ERROR, "reads-hang: a read in %s has waited for %d s; check the disk",
                 n->config.data_dir, READ_HANG_MS / 1000);
    if (!hangs && h->hangs)
        node_log(n, LOG_INFO, "reads-resume: reads in %s are answered again", n->config.data_dir);
    h->hangs = hangs;
    table_each(n, ask_voters);
}

void read_hang_init(struct node *n)
{
    n->read_hang = g_new0(struct read_hang, 1);
    n->read_hang->probes = g_ptr_array_new_with_free_func(probe_destroy);
}

void read_hang_finish(struct node *n)
{
    GPtrArray *probes = n->read_hang->probes;
    for (guint i = 0; i < probes->len; i++)
        n->env.stores->forget_read(n->env.stores, &((struct probe *)probes->pdata[i])->job);
    g_ptr_array_unref(probes);
    g_free(TAKE(n->read_hang));
}
