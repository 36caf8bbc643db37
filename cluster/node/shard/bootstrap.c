/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/shard/bootstrap.h"
#include "cluster/base/level.h"
#include "cluster/base/placement.h"
#include "cluster/base/search.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/member/replicas.h"
#include "cluster/node/member/zone.h"
#include "cluster/node/part.h"

/* The leader waits so long for voters that are not there. Operators start nodes by hand, one after
 * the other, and a group that is made when all are there gets the leader that it should have. */
#define PATIENCE_MS 10000
#define ASK_MS      2000
#define AGAIN_MS    1000
/* Zones are recorded only once all nodes have been up (LEVEL_6), and groups that are made without
 * them would have to move again. So a leader that has a zone waits longer. */
#define ZONES_PATIENCE_MS 600000

/* Does a leader of the group answer? */
struct probe {
    struct bootstrap *bootstrap;
    uint32_t gid;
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
    struct probe probes[GROUPS_MAX]; /* of gid 1 and so on */
};

/* g->bootstrap stays NULL in other groups than group 0, and if no groups were wished for. */
static void bootstrap_create(struct group *g)
{
    if (g->gid != 0 || g->node->config.groups == 0)
        return;
    struct bootstrap *b = g_new0(struct bootstrap, 1);
    b->group = g;
    for (unsigned i = 0; i < GROUPS_MAX; i++)
        b->probes[i] = (struct probe){.bootstrap = b, .gid = i + 1};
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
    b->begun = b->told = false;
    b->again_at = 0;
    b->asked = 0;
}

static void bootstrap_destroy(struct group *g)
{
    bootstrap_yield(g);
    g_free(g->bootstrap);
}

static unsigned wanted(const struct bootstrap *b)
{
    return b->group->node->config.groups;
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
    struct raft_status s;
    raft_get_status(b->group->raft, &s);
    b->asked = s.last;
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

/* The groups before this one may not be applied yet, so their placement is repeated. */
static void choose_members(const struct group *g0, uint32_t gid, struct msg_group_create *m)
{
    const struct hosts hosts = list_hosts(g0);
    unsigned loads[NODES_MAX] = {0};
    struct node_set members = {0};
    struct zones zones;
    zone_list(g0->node, &zones);
    for (uint32_t each = 1; each <= gid; each++) {
        members = place_group(g0, each, &hosts, &zones, loads);
        for (unsigned i = 0; i < hosts.n; i++)
            loads[i] += node_set_has(&members, hosts.ids[i]);
    }
    *m = (struct msg_group_create){.gid = gid, .n_members = members.n, .members = m->members};
    for (unsigned i = 0; i < members.n; i++)
        m->members[i].node = members.ids[i];
}

static bool is_missing(const struct bootstrap *b)
{
    for (uint32_t gid = 1; gid <= wanted(b); gid++)
        if (!kv_group(b->group->kv, gid))
            return true;
    return false;
}

static void make_one(struct bootstrap *b, uint32_t gid)
{
    struct group_member members[PLACEMENT_REPLICAS];
    struct msg_group_create m = {.members = members};
    struct errmsg msg = {""};
    choose_members(b->group, gid, &m);
    if (replicas_make_group(b->group, &m, &msg) == 0) {
        note_proposed(b);
        return;
    }
    again_later(b);
    if (!b->told && msg.text[0])
        node_log(b->group->node, LOG_WARN, "bootstrap-waits gid=%u reason=\"%s\"", gid, msg.text);
    b->told = true;
}

static bool waits_for_zones(struct bootstrap *b)
{
    struct node *n = b->group->node;
    const struct hosts hosts = list_hosts(b->group);
    struct zones zones;
    zone_list(n, &zones);
    if (!n->config.zone && zones.n == 0)
        return false;
    if (node_level(n) >= LEVEL_6) /* a node that has no record by then has no zone */
        b->zones_due = MIN(b->zones_due, n->now + TICKS(PATIENCE_MS));
    for (unsigned i = 0; i < hosts.n; i++)
        if (!zones_name(&zones, hosts.ids[i]))
            return n->now < b->zones_due;
    return false;
}

static void make_missing(struct bootstrap *b)
{
    struct group *g0 = b->group;
    if (g0->node->now < b->patience && peers_silent(g0->node, raft_get_conf(g0->raft)) > 0)
        return;
    if (raft_get_conf(g0->raft)->n_outgoing > 0 || waits_for_zones(b))
        return;
    for (uint32_t gid = 1; gid <= wanted(b); gid++)
        if (!kv_group(g0->kv, gid))
            make_one(b, gid);
}

/* --- joining ---------------------------------------------------------------------------------- */

static bool all_led(const struct bootstrap *b)
{
    for (unsigned i = 0; i < wanted(b); i++)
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
    for (unsigned i = 0; i < wanted(b); i++) {
        struct probe *p = &b->probes[i];
        CLEANUP(enc_finish) struct enc e = {0};
        const struct msg_txn_ask m = {.gid = p->gid};
        if (p->ask || p->led)
            continue;
        enc_txn_ask(&e, &m);
        p->ask = ask_group(b->group->node, p->gid, MSG_txn_ask, enc_view(&e), ASK_MS,
                           on_leader_answer, p);
    }
}

static void join_all(struct bootstrap *b)
{
    struct group *g0 = b->group;
    struct group_id gids[GROUPS_MAX];
    struct config next;
    struct msg_config_change m = {.op = CONFIG_JOIN, .n_gids = wanted(b), .gids = gids};
    CLEANUP(enc_finish) struct enc e = {0};
    for (unsigned i = 0; i < wanted(b); i++)
        gids[i].gid = b->probes[i].gid;
    int err = kv_config_check(g0->kv, &m, &next);
    enc_config_change(&e, &m);
    if (err == 0)
        err = group_propose(g0, KV_CMD_CONFIG, enc_view(&e), NULL);
    if (err < 0) {
        again_later(b);
        return;
    }
    note_proposed(b);
    node_log(g0->node, LOG_INFO, "bootstrap groups=%u shards=%u", wanted(b), next.n_shards);
}

/* --- time ------------------------------------------------------------------------------------- */

/* This node leads group 0, the bootstrap is not over, and what was proposed last is applied. */
static bool may_go_on(const struct bootstrap *b)
{
    const struct group *g0 = b->group;
    return g0->leading && !g0->paused && !g0->store_full && !is_over(b) &&
           g0->applied >= b->asked && g0->node->now >= b->again_at;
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
