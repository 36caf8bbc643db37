/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/read_hang.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/replica/group.h"
#include "cluster/node/replica/table.h"

#define PROBE_MS 3000 /* a probe that takes longer proves nothing */
#define SERIES_MAX                                                                                 \
    500 /* probes; a disk that manages so many in half a second is fast beyond doubt */
#define RECOVERY_MS 5000 /* without a slow read; one look may fall between two of them */

/* It may outlive the replica. */
struct probe {
    struct store_job job;
    struct node *node;
    uint32_t gid;
    char *dir;
    uint64_t token, began; /* of the asker's connection, or 0; tick */
    int err;
};

/* Probes of one group, each as soon as the last has ended. */
struct series {
    bool goes_on;
    uint32_t gid;
    uint64_t began_ns, ended_ns; /* of the first, and of the last */
    unsigned n_ended;
};

struct read_hang {
    uint64_t read;    /* the oldest one under way, or 0 */
    uint64_t since;   /* the tick at which that was first seen; in a hang, the read that began it */
    uint64_t slow_at; /* the last tick at which a read had been under way for a second */
    bool hangs;
    GPtrArray *probes; /* under way; one for each group at most */
    struct series series;
};

uint64_t read_hang_ms(const struct node *n)
{
    return n->read_hang->hangs ? (n->now - n->read_hang->since) * TICK_MS : 0;
}

/* --- the leader ------------------------------------------------------------------------------- */

static void ask_voters(struct group *g)
{
    const struct raft_conf *conf = raft_get_conf(g->raft);
    const struct msg_read_probe m = {g->gid};
    for (unsigned i = 0; group_is_leader(g) && i < conf->n_voters; i++) {
        const struct peer *p = peer_find(g->node, conf->voters[i]);
        if (p && p->link)
            CONN_ANSWER(g->node, p->link->token, read_probe, 0, &m);
    }
}

int serve_reads_work(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_reads_work m;
    if (dec_reads_work(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    c->peer->reads_work_until = c->node->now + TICKS(PROBE_MS);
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

static void series_continue(struct node *n, int err);

static void probe_done(struct store_job *j)
{
    struct probe *p = container_of(j, struct probe, job);
    struct node *n = p->node;
    struct read_hang *h = n->read_hang;
    const struct msg_reads_work m = {p->gid};
    /* Another read may be on its way to counting as hung. */
    const uint64_t oldest = h->read != 0 || h->hangs ? MIN(h->since, p->began) : p->began;
    if (p->err == 0 && n->now - oldest <= TICKS(PROBE_MS) && !n->ending)
        CONN_ANSWER(n, p->token, reads_work, 0, &m);
    const int err = p->err;
    g_ptr_array_remove_fast(h->probes, p);
    if (h->series.goes_on && h->series.gid == m.gid)
        series_continue(n, err);
}

static bool is_probing(const struct read_hang *h, uint32_t gid)
{
    for (guint i = 0; i < h->probes->len; i++)
        if (((const struct probe *)h->probes->pdata[i])->gid == gid)
            return true;
    return false;
}

static void probe_begin(const struct group *g, uint64_t token)
{
    struct node *n = g->node;
    if (group_is_paused(g) || group_is_damaged(g) || group_is_full(g) ||
        is_probing(n->read_hang, g->gid))
        return;
    struct probe *p = g_new(struct probe, 1);
    *p = (struct probe){
        .job = {.work = probe_work, .done = probe_done},
        .node = n,
        .gid = g->gid,
        .dir = g_strdup(g->dir),
        .token = token,
        .began = n->now,
    };
    g_ptr_array_add(n->read_hang->probes, p);
    n->env.stores->submit_read(n->env.stores, &p->job, true);
}

int serve_read_probe(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_read_probe m;
    if (dec_read_probe(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    const struct group *g = node_group(c->node, m.gid);
    if (g)
        probe_begin(g, c->token);
    return 0;
}

/* --- a series --------------------------------------------------------------------------------- */

/* A store with little data would be read too quickly. NULL: none is open. */
static const struct group *largest_group(const struct node *n)
{
    const struct group *largest = NULL;
    uint64_t most = 0;
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = n->groups->pdata[i];
        const uint64_t bytes = g->store ? g->store->ops->approximate_bytes(g->store) + 1 : 0;
        largest = bytes > most ? g : largest;
        most = MAX(most, bytes);
    }
    return largest;
}

static void series_probe(struct node *n)
{
    struct series *s = &n->read_hang->series;
    const struct group *g = node_group(n, s->gid);
    if (g && !n->ending)
        probe_begin(g, 0);
    s->goes_on = is_probing(n->read_hang, s->gid);
}

static void series_continue(struct node *n, int err)
{
    struct series *s = &n->read_hang->series;
    s->ended_ns = n->env.mono_ns(n->env.ctx);
    s->n_ended++;
    if (err < 0)
        s->goes_on = false;
    else if (s->n_ended < SERIES_MAX)
        series_probe(n);
}

void read_probes_begin(struct node *n)
{
    const struct group *g = largest_group(n);
    if (!g)
        return;
    n->read_hang->series =
        (struct series){.goes_on = true, .gid = g->gid, .began_ns = n->env.mono_ns(n->env.ctx)};
    series_probe(n);
}

uint64_t read_probes_end(struct node *n)
{
    const struct series s = n->read_hang->series;
    n->read_hang->series = (struct series){0};
    const uint64_t end_ns = s.n_ended > 0 ? s.ended_ns : n->env.mono_ns(n->env.ctx);
    return s.goes_on ? (end_ns - s.began_ns) / 1000 / MAX(s.n_ended, 1) + 1 : 0;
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
    if (hangs)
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
