/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/balance/move_batch.h"

#include "cluster/base/proto/heal_state.h"
#include "cluster/node/balance/disk_reports.h"
#include "cluster/node/member/heal.h"
#include "cluster/node/member/records.h"
#include "cluster/node/member/replica_move.h"
#include "cluster/node/member/replicas.h"

#define MOVES_RECORD "balance/moves"
/* A config blocks the next one, and its sizes are estimates. So it moves so much, or one shard. */
#define CONFIG_BYTES MIB(1024)
/* A copy that has filled its receiver is not tried again for a day. */
#define REPEAT_TICKS ((uint64_t)TICKS(1000) * 86400)

bool move_batch_load(const struct group *g0, struct move_batch *ret)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct msg_moves_record m;
    if (dec_moves_record(record_applied(g0, MOVES_RECORD), &a, &m) < 0)
        return false;
    *ret = (struct move_batch){.config = m.config, .n_replicas = m.n_replicas};
    for (uint32_t i = 0; i < m.n_replicas; i++)
        ret->replicas[i] = m.replicas[i];
    return true;
}

static int move_batch_store(struct group *g0, struct move_batch *b)
{
    CLEANUP(enc_finish) struct enc e = {0};
    if (b->config != 0 || b->n_replicas > 0)
        enc_moves_record(&e, &(struct msg_moves_record){b->config, b->n_replicas, b->replicas});
    return record_propose(g0, MOVES_RECORD, enc_view(&e));
}

/* The shards that are on their way to the group; NULL: to any, with all their copies. */
static struct load incoming_shards(const struct group *g0, const struct capacity *c,
                                   const struct capacity_group *group)
{
    struct load sum = {0};
    for (unsigned i = 0; i < c->n_shards; i++) {
        const struct capacity_group *to = &c->groups[c->shards[i].group];
        if (kv_config_way(g0->kv, i) != WAY_GOES || (group && to != group))
            continue;
        sum.shards++;
        sum.bytes += c->shards[i].bytes * (group ? 1 : to->home.n);
    }
    return sum;
}

static uint64_t group_bytes(const struct capacity *c, uint32_t gid)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < c->n_shards; i++)
        bytes += c->groups[c->shards[i].group].gid == gid ? c->shards[i].bytes : 0;
    return bytes;
}

uint64_t move_batch_bytes(const struct group *g0, const struct capacity *c,
                          const struct move_batch *b)
{
    uint64_t bytes = incoming_shards(g0, c, NULL).bytes;
    for (unsigned i = 0; i < b->n_replicas; i++)
        bytes += group_bytes(c, b->replicas[i].gid);
    return bytes;
}

unsigned move_batch_copies_due(const struct group *g0, uint32_t gid)
{
    const struct config *c = kv_config(g0->kv);
    unsigned most = 0;
    for (unsigned shard = 0; shard < c->n_shards; shard++) {
        uint32_t from;
        if (c->owner[shard] != gid || !kv_config_is_pending(g0->kv, shard, &from))
            continue;
        const struct kv_group *owner = kv_group(g0->kv, from);
        most = MAX(most, owner ? owner->n_home : 0);
    }
    return MIN(most, PLACEMENT_REPLICAS);
}

static int propose_assignment(struct group *g0, struct msg_config_assign *m)
{
    CLEANUP(enc_finish) struct enc e = {0};
    m->num = kv_config(g0->kv)->num;
    enc_config_assign(&e, m);
    return group_propose(g0, KV_CMD_ASSIGN, enc_view(&e), NULL);
}

int move_batch_assign(struct group *g0, const struct capacity *c, bool join_all)
{
    const struct config *now = kv_config(g0->kv);
    struct group_id joins[GROUPS_MAX];
    struct shard_from owners[SHARDS_MAX];
    struct msg_config_assign m = {.joins = joins, .owners = owners};
    struct loads l;
    capacity_weigh(c, &l);
    for (unsigned i = 0; i < c->n_groups; i++)
        if (join_all || l.groups[i].shards > 0)
            joins[m.n_joins++].gid = c->groups[i].gid;
    for (unsigned i = 0; i < c->n_shards; i++)
        if (c->groups[c->shards[i].group].gid != now->owner[i])
            owners[m.n_owners++] =
                (struct shard_from){(uint16_t)i, c->groups[c->shards[i].group].gid};
    node_log(g0->node, LOG_INFO, "balance config=%" G_GUINT64_FORMAT " shards=%u", now->num + 1,
             m.n_owners);
    return propose_assignment(g0, &m);
}

/* --- starting --------------------------------------------------------------------------------- */

/* All of its nodes that are usable vote, and have caught up. */
static bool is_ready(const struct capacity *v, const struct capacity *c, unsigned group)
{
    const struct node_set *home = &c->groups[group].home;
    const struct capacity_group *g = capacity_group_of(v, c->groups[group].gid);
    for (unsigned i = 0; i < home->n; i++)
        if (c->nodes[capacity_node_index(c, home->ids[i])].usable &&
            !node_set_has(&g->caught_up, home->ids[i]))
            return false;
    return true;
}

/* Takes the step's bytes off the room of its receivers. */
static enum balance_phase admit(const struct capacity *v, struct capacity *c,
                                const struct planner_step *s, uint32_t *ret_subject)
{
    const struct node_set receivers = s->kind == PLAN_REPLICA ? node_set_of(&s->to, 1) : s->home;
    /* A replica may be behind because its disk is full, which is why it has to move. */
    if (s->kind == PLAN_SHARD ? !is_ready(v, c, s->group)
                              : capacity_group_of(v, c->groups[s->group].gid)->voters.n == 0) {
        *ret_subject = c->groups[s->group].gid;
        return BALANCE_AWAITS_GROUP;
    }
    for (unsigned i = 0; i < receivers.n; i++) {
        struct capacity_node *n = &c->nodes[capacity_node_index(c, receivers.ids[i])];
        if (!capacity_can_receive(n, n->room, s->bytes)) {
            *ret_subject = n->id;
            return BALANCE_AWAITS_SPACE;
        }
        n->room -= s->bytes;
    }
    return BALANCE_MOVING;
}

static void start_shards(struct group *g0, const struct capacity *v, struct capacity *c,
                         struct planner_step s)
{
    struct move_batch b = {.config = kv_config(g0->kv)->num + 1};
    uint64_t bytes = 0;
    unsigned n = 0;
    uint32_t unused;
    do {
        bytes += s.bytes;
        planner_apply(c, &s);
    } while (++n < c->n_shards && planner_next(c, &s) && s.kind == PLAN_SHARD &&
             bytes + s.bytes <= CONFIG_BYTES && admit(v, c, &s, &unused) == BALANCE_MOVING);
    if (move_batch_store(g0, &b) >= 0)
        (void)!move_batch_assign(g0, c, false); /* move_batch_watch notices a failure */
}

static bool conflicts(const struct move_batch *b, uint32_t gid, uint32_t to)
{
    for (unsigned i = 0; i < b->n_replicas; i++)
        if (b->replicas[i].gid == gid || b->replicas[i].to == to)
            return true;
    return false;
}

static void start_replicas(struct group *g0, const struct capacity *v, struct capacity *c,
                           struct planner_step s)
{
    struct move_batch b = {0};
    uint32_t unused;
    do {
        b.replicas[b.n_replicas++] = (struct replica_step){c->groups[s.group].gid, s.from, s.to};
        planner_apply(c, &s);
    } while (planner_next(c, &s) && s.kind == PLAN_REPLICA &&
             !conflicts(&b, c->groups[s.group].gid, s.to) &&
             admit(v, c, &s, &unused) == BALANCE_MOVING);
    if (move_batch_store(g0, &b) < 0)
        return;
    for (const struct replica_step *m = b.replicas; m < b.replicas + b.n_replicas; m++)
        if (replica_move_propose(g0, m->gid, &c->groups[capacity_group_index(c, m->gid)].home) == 0)
            node_log(g0->node, LOG_INFO, "balance gid=%u from=%u to=%u", m->gid, m->from, m->to);
}

enum balance_phase move_batch_start(struct group *g0, const struct capacity *v, struct capacity *c,
                                    uint32_t *ret_subject)
{
    struct planner_step s;
    struct errmsg unused;
    if (!planner_next(c, &s))
        return BALANCE_IDLE;
    if (s.kind == PLAN_GROUP) { /* if that fails, it is the next step again */
        (void)!replicas_make_group(g0, c->next_gid, &s.home, &unused);
        return BALANCE_MOVING;
    }
    const enum balance_phase phase = admit(v, c, &s, ret_subject);
    if (phase == BALANCE_MOVING)
        (s.kind == PLAN_SHARD ? start_shards : start_replicas)(g0, v, c, s);
    return phase;
}

/* --- cancelling ------------------------------------------------------------------------------- */

struct watch {
    struct group *g0;
    const struct capacity *view;
    const struct capacity *capacity;
    struct heal_state healing;
    bool overdue;       /* a receiver of shards that is down is not waited for any longer */
    bool receiver_down; /* one was seen */
    bool cancelled;
};

/* Why so many bytes should no longer go to the node; NULL: they should. `leaving`: the node that they are
 * to leave, or 0. If that is the one to be healed, the move does just that. */
static const char *objection(const struct watch *w, uint32_t to, uint64_t bytes, uint32_t leaving)
{
    const struct capacity *c = w->capacity;
    const unsigned i = capacity_node_index(c, to);
    if (!record_says_auto(w->g0))
        return "placement is manual";
    if (capacity_node_of(w->view, to)->full && i < c->n_nodes && c->nodes[i].usable &&
        bytes >= placement_space(c->nodes[i].room, c->nodes[i].kept)) {
        disk_reports_did_not_fit(w->g0, to, bytes, REPEAT_TICKS);
        return "the receiver is full";
    }
    for (unsigned k = 0; k < w->healing.n_nodes; k++)
        if (w->healing.nodes[k].phase == HEAL_DUE && w->healing.nodes[k].node != leaving)
            return "a node is due for healing";
    return NULL;
}

static const char *replica_objection(const struct watch *w, const struct replica_step *m)
{
    const char *why = objection(w, m->to, group_bytes(w->capacity, m->gid), m->from);
    /* If the receiver is the only node that is down, it may be rebooting, so the move is kept. */
    if (!why && !capacity_node_of(w->view, m->to)->up && w->healing.pause != HEAL_NOT_PAUSED)
        return "the receiver is down";
    return why;
}

static const char *shard_objection(struct watch *w, const struct capacity_group *g, uint64_t bytes)
{
    const struct node_set *home = &g->home;
    unsigned n_up = 0;
    for (unsigned i = 0; i < home->n; i++) {
        const char *why = objection(w, home->ids[i], bytes, 0);
        if (why)
            return why;
        n_up += capacity_node_of(w->view, home->ids[i])->up;
    }
    if (n_up <= home->n / 2)
        return "the receiving group has no majority";
    if (home->n < move_batch_copies_due(w->g0, g->gid))
        return "the receiving group lacks a member";
    w->receiver_down |= n_up < home->n;
    if (n_up < home->n && w->overdue)
        return "the receiver is down";
    return NULL;
}

/* False: the move has ended, or was never logged, or somebody else has changed it. */
static bool watch_replica(struct watch *w, const struct replica_step *m)
{
    const struct capacity_group *g = capacity_group_of(w->view, m->gid);
    if (!g || !node_set_has(&g->home, m->to) || node_set_has(&g->home, m->from))
        return false;
    const bool left = m->from != 0 && !node_set_has(&g->held, m->from);
    if (left || node_set_has(&g->voters, m->to))
        return !left && m->from != 0;
    /* Only the group's leader knows whether the receiver votes by now. */
    const char *why = g->voters.n > 0 ? replica_objection(w, m) : NULL;
    const struct node_set before = node_set_replace(&g->home, m->to, m->from);
    if (why && m->from == 0 && !record_says_auto(w->g0))
        return false; /* a missing copy is wanted in either mode */
    if (why && replica_move_propose(w->g0, m->gid, &before) == 0) {
        node_log(w->g0->node, LOG_INFO, "balance-cancel gid=%u why=\"%s\"", m->gid, why);
        w->cancelled = true;
    }
    return true;
}

static void watch_receiving_group(struct watch *w, const struct capacity_group *g)
{
    const struct load incoming = incoming_shards(w->g0, w->capacity, g);
    const char *why = incoming.shards > 0 ? shard_objection(w, g, incoming.bytes) : NULL;
    if (!why)
        return;
    CLEANUP(enc_finish) struct enc e = {0};
    enc_config_change(&e, &(struct msg_config_change){.op = CONFIG_RECALL,
                                                      .num = kv_config(w->g0->kv)->num,
                                                      .n_gids = 1,
                                                      .gids = &(struct group_id){g->gid}});
    if (group_propose(w->g0, KV_CMD_CONFIG, enc_view(&e), NULL) == 0) {
        node_log(w->g0->node, LOG_INFO, "balance-cancel gid=%u why=\"%s\"", g->gid, why);
        w->cancelled = true;
    }
}

/* A recall makes receivers leave if they have no shard (config_revert), but a script may count on them.
 * False: none has left. */
static bool join_again(struct group *g0, uint64_t num)
{
    struct group_id joins[GROUPS_MAX];
    struct msg_config_assign m = {.joins = joins};
    struct config before;
    if (kv_config_at(g0->kv, num, &before) < 0)
        return false;
    for (unsigned i = 0; i < before.n_groups; i++)
        if (!config_has_group(kv_config(g0->kv), before.groups[i]))
            joins[m.n_joins++].gid = before.groups[i];
    if (m.n_joins > 0)
        (void)!propose_assignment(g0, &m); /* or at the next call */
    return m.n_joins > 0;
}

/* False: all its shards have arrived or stay, or it was never logged. */
static bool watch_config(struct watch *w, uint64_t num)
{
    const uint64_t latest = kv_config(w->g0->kv)->num;
    if (latest != num)
        return latest == num + 1 && join_again(w->g0, num);
    for (unsigned i = 0; i < w->capacity->n_groups; i++)
        watch_receiving_group(w, &w->capacity->groups[i]);
    return kv_config_pending(w->g0->kv) > 0;
}

bool move_batch_watch(struct group *g0, const struct capacity *v, const struct capacity *c,
                      const struct move_batch *b, uint64_t *down_since)
{
    const uint64_t now = g0->node->now, since = *down_since ? *down_since : now;
    struct watch w = {
        .g0 = g0, .view = v, .capacity = c, .overdue = now - since >= TICKS(MOVE_RECEIVER_WAIT_MS)};
    struct move_batch rest = {0};
    heal_state_decode(record_applied(g0, HEAL_RECORD), &w.healing);
    if (b->config != 0 && watch_config(&w, b->config))
        rest.config = b->config;
    for (unsigned i = 0; i < b->n_replicas; i++)
        if (watch_replica(&w, &b->replicas[i]))
            rest.replicas[rest.n_replicas++] = b->replicas[i];
    (void)!move_batch_store(g0, &rest); /* or at the next call */
    *down_since = w.receiver_down && !w.cancelled ? since : 0;
    return w.cancelled;
}
