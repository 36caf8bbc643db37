/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/shard/bootstrap.h"
#include "cluster/base/search.h"
#include "cluster/node/balance/move_batch.h"
#include "cluster/node/balance/disk_reports.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/member/level_floor.h"
#include "cluster/node/member/records.h"
#include "cluster/node/member/replicas.h"
#include "cluster/node/member/zone.h"
#include "cluster/node/part.h"

/* The leader waits so long for voters that are not there. Operators start nodes by hand, one after
 * the other, and a group that is made when all are there gets the leader that it should have. */
#define PATIENCE_MS 10000
#define ASK_MS      2000
#define AGAIN_MS    1000
/* A zone is recorded only once its node has been up, and groups that are made without
 * zones would have to move again. So a leader that has a zone waits longer. */
#define ZONES_PATIENCE_MS 600000

/* Does a leader of the group answer? */
struct probe {
    struct bootstrap *bootstrap;
    uint64_t ask; /* 0: none is under way */
    bool led;
};

struct bootstrap {
    struct group *group;
    bool begun;                      /* by this leadership */
    uint64_t patience;               /* tick until which all voters are waited for */
    uint64_t zones_due;              /* tick until which their zones are */
    uint64_t again_at;               /* tick: something was refused */
    raft_index asked;                /* newest entry that was proposed */
    bool told;                       /* the log says why it does not go on */
    struct capacity *plan;           /* the groups to make; NULL: not decided yet */
    struct probe probes[GROUPS_MAX]; /* of these */
};

/* g->bootstrap stays NULL in other groups than group 0, and if no groups were wished for. */
static void bootstrap_create(struct group *g)
{
    if (g->gid != 0 || g->node->config.groups == 0)
        return;
    struct bootstrap *b = g_new0(struct bootstrap, 1);
    b->group = g;
    for (unsigned i = 0; i < GROUPS_MAX; i++)
        b->probes[i] = (struct probe){.bootstrap = b};
    g->bootstrap = b;
}

static void bootstrap_yield(struct group *g)
{
    struct bootstrap *b = g->bootstrap;
    if (!b)
        return;
    for (unsigned i = 0; i < GROUPS_MAX; i++) {
        ask_drop(g->node, b->probes[i].ask);
        b->probes[i].ask = 0;
        b->probes[i].led = false;
    }
    g_free(TAKE(b->plan));
    b->begun = b->told = false;
    b->again_at = 0;
    b->asked = 0;
}

static void bootstrap_destroy(struct group *g)
{
    bootstrap_yield(g);
    g_free(g->bootstrap);
}

static bool is_over(const struct bootstrap *b)
{
    return kv_config(b->group->kv)->num > 0;
}

bool bootstrap_is_pending(const struct group *g0)
{
    return g0->bootstrap && g0->kv && !is_over(g0->bootstrap);
}

static void note_proposed(struct bootstrap *b)
{
    b->asked = group_last_index(b->group);
}

static void again_later(struct bootstrap *b)
{
    b->again_at = b->group->node->now + TICKS(AGAIN_MS);
}

/* --- making ----------------------------------------------------------------------------------- */

/* The nodes that get replicas. */
struct hosts {
    unsigned n;
    raft_id ids[NODES_MAX];
};

/* The voters, and the learners that the cluster began with. One that was added since may not run yet. */
static struct hosts list_hosts(const struct group *g0)
{
    const struct raft_conf *conf = raft_get_conf(g0->raft);
    const struct node_config *file = &g0->node->config;
    struct hosts h = {.n = conf->n_voters};
    memcpy(h.ids, conf->voters, h.n * sizeof(h.ids[0]));
    for (unsigned i = 0; i < file->n_peers; i++)
        if (ids_have(conf->learners, conf->n_learners, file->peers[i].id))
            h.ids[h.n++] = file->peers[i].id;
    return h;
}

/* Chooses among the hosts, in the order of their turns. Without zones that alone spreads the
 * groups evenly; with zones `loads`, by a host's place in the list, has to. */
static struct node_set place_group(const struct group *g0, uint32_t gid, const struct hosts *hosts,
                                   const struct zones *zones, const unsigned *loads)
{
    struct placement candidates = {.zones = zones};
    struct node_set members = {0};
    unsigned turns[NODES_MAX];
    for (unsigned i = 0; i < hosts->n; i++)
        turns[i] = replicas_turn(g0->node, gid, hosts->ids[i]);
    for (unsigned turn = 0; candidates.n < hosts->n; turn++)
        for (unsigned i = 0; i < hosts->n; i++)
            if (turns[i] == turn)
                placement_add(&candidates, hosts->ids[i], zones->n > 0 ? loads[i] : 0);
    while (members.n < MIN(candidates.n, PLACEMENT_REPLICAS))
        members = node_set_replace(&members, 0, placement_choose(&candidates, &members));
    return members;
}

/* Equal numbers of replicas and of shards. */
static struct capacity *even_plan(const struct group *g0, const struct hosts *hosts)
{
    const struct node_config *file = &g0->node->config;
    struct capacity *c = g_new0(struct capacity, 1);
    unsigned loads[NODES_MAX] = {0};
    zone_list(g0->node, &c->zones);
    for (; c->n_nodes < hosts->n; c->n_nodes++)
        c->nodes[c->n_nodes] = disk_reports_node(g0, hosts->ids[c->n_nodes]);
    for (uint32_t gid = 1; gid <= file->groups; gid++) {
        const struct node_set members = place_group(g0, gid, hosts, &c->zones, loads);
        c->groups[c->n_groups++] = (struct capacity_group){gid, members};
        for (unsigned i = 0; i < hosts->n; i++)
            loads[i] += node_set_has(&members, hosts->ids[i]);
    }
    for (; c->n_shards < file->shards; c->n_shards++)
        c->shards[c->n_shards].group = c->n_shards * c->n_groups / file->shards;
    c->next_gid = file->fixed_groups ? 0 : GID_MAX;
    return c;
}

/* Moves cost nothing before the groups exist. False: the planner lacks something that should come soon. */
static bool fit_to_disks(const struct group *g0, struct capacity *c)
{
    struct planner_step step;
    unsigned n_made;
    uint64_t index;
    (void)kv_groups(g0->kv, &n_made, &index);
    if (!g0->node->config.balance_auto || c->n_nodes <= PLACEMENT_REPLICAS || n_made > 0)
        return true;
    for (unsigned i = 0; i < c->n_nodes; i++)
        if (!c->nodes[i].usable)
            return false;
    if (!record_says_auto(g0))
        return !planner_next(c, &step);
    (void)planner_run(c);
    return true;
}

static bool is_missing(const struct bootstrap *b)
{
    for (unsigned i = 0; b->plan && i < b->plan->n_groups; i++)
        if (!kv_group(b->group->kv, b->plan->groups[i].gid))
            return true;
    return !b->plan;
}

static void make_one(struct bootstrap *b, uint32_t gid, const struct node_set *members)
{
    struct errmsg msg = {""};
    if (replicas_make_group(b->group, gid, members, &msg) == 0) {
        note_proposed(b);
        return;
    }
    again_later(b);
    if (!b->told && msg.text[0])
        node_log(b->group->node, LOG_WARN, "bootstrap-waits gid=%u reason=\"%s\"", gid, msg.text);
    b->told = true;
}

static bool all_met(struct node *n, const struct hosts *hosts)
{
    for (unsigned i = 0; i < hosts->n; i++) {
        const struct peer *p = peer_find(n, hosts->ids[i]);
        if (p && p->incarnation == 0)
            return false;
    }
    return true;
}

static bool waits_for_zones(struct bootstrap *b)
{
    struct node *n = b->group->node;
    const struct hosts hosts = list_hosts(b->group);
    struct zones zones;
    zone_list(n, &zones);
    if (!n->config.zone && zones.n == 0)
        return false;
    /* A node that has been up, and has no record by then, has no zone. */
    if (all_met(n, &hosts))
        b->zones_due = MIN(b->zones_due, n->now + TICKS(PATIENCE_MS));
    for (unsigned i = 0; i < hosts.n; i++)
        if (!zones_name(&zones, hosts.ids[i]))
            return n->now < b->zones_due;
    return false;
}

static void make_missing(struct bootstrap *b)
{
    struct group *g0 = b->group;
    const struct node *n = g0->node;
    const struct hosts hosts = list_hosts(g0);
    const bool silent = peers_silent(g0->node, raft_get_conf(g0->raft)) > 0;
    if (!kv_group(g0->kv, n->config.groups) &&
        ((n->now < b->patience && silent) || raft_get_conf(g0->raft)->n_outgoing > 0 ||
         waits_for_zones(b)))
        return;
    g_free(b->plan);
    b->plan = even_plan(g0, &hosts);
    if (!fit_to_disks(g0, b->plan) && !silent && n->now < b->patience + TICKS(PATIENCE_MS))
        return;
    for (unsigned i = 0; i < b->plan->n_groups; i++)
        if (!kv_group(g0->kv, b->plan->groups[i].gid))
            make_one(b, b->plan->groups[i].gid, &b->plan->groups[i].home);
}

/* --- joining ---------------------------------------------------------------------------------- */

static bool all_led(const struct bootstrap *b)
{
    for (unsigned i = 0; i < b->plan->n_groups; i++)
        if (!b->probes[i].led)
            return false;
    return true;
}

static void on_leader_answer(void *ctx, int err, unsigned type, struct bytes body)
{
    struct probe *p = ctx;
    p->ask = 0;
    p->led = err == 0;
    if (!p->led)
        again_later(p->bootstrap);
}

/* Asks each group after a transaction that there never was. Only a leader with a majority behind it
 * answers that, and nothing is logged for it. */
static void ask_leaders(struct bootstrap *b)
{
    for (unsigned i = 0; i < b->plan->n_groups; i++) {
        struct probe *p = &b->probes[i];
        CLEANUP(enc_finish) struct enc e = {0};
        const struct msg_txn_ask m = {.gid = b->plan->groups[i].gid};
        if (p->ask || p->led)
            continue;
        enc_txn_ask(&e, &m);
        p->ask = ask_group(b->group->node, m.gid, MSG_txn_ask, enc_view(&e), ASK_MS,
                           on_leader_answer, p);
    }
}

static int join_evenly(struct group *g0, unsigned n)
{
    struct group_id gids[GROUPS_MAX];
    struct config next;
    struct msg_config_change m = {.op = CONFIG_JOIN, .n_gids = n, .gids = gids};
    CLEANUP(enc_finish) struct enc e = {0};
    for (unsigned i = 0; i < n; i++)
        gids[i].gid = i + 1;
    int err = kv_config_check(g0->kv, &m, &next);
    enc_config_change(&e, &m);
    return err < 0 ? err : group_propose(g0, KV_CMD_CONFIG, enc_view(&e), NULL);
}

static void join_all(struct bootstrap *b)
{
    struct group *g0 = b->group;
    const struct capacity *c = b->plan;
    if ((c->started ? move_batch_assign(g0, c, true) : join_evenly(g0, c->n_groups)) < 0) {
        again_later(b);
        return;
    }
    note_proposed(b);
    node_log(g0->node, LOG_INFO, "bootstrap groups=%u shards=%u", c->n_groups, c->n_shards);
}

/* --- time ------------------------------------------------------------------------------------- */

/* This node leads group 0, the bootstrap is not over, and what was proposed last is applied. */
static bool may_go_on(const struct bootstrap *b)
{
    const struct group *g0 = b->group;
    return g0->leading && !group_is_paused(g0) && !group_is_full(g0) && !is_over(b) &&
           level_floor_is_passed(g0->node) && g0->applied >= b->asked &&
           g0->node->now >= b->again_at;
}

static void bootstrap_tick(struct group *g)
{
    struct bootstrap *b = g->bootstrap;
    if (!b || !may_go_on(b))
        return;
    struct node *n = g->node;
    if (!b->begun) {
        b->begun = true;
        b->patience = n->now + TICKS(PATIENCE_MS);
        b->zones_due = n->now + TICKS(ZONES_PATIENCE_MS);
    }
    if (is_missing(b))
        make_missing(b);
    else if (all_led(b))
        join_all(b);
    else
        ask_leaders(b);
}

const struct replica_part bootstrap_part = {
    .create = bootstrap_create,
    .destroy = bootstrap_destroy,
    .tick = bootstrap_tick,
    .yield = bootstrap_yield,
};
