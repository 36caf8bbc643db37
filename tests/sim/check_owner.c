/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What must hold between groups: at most one serves a shard at a time, as far as anybody has
 * applied; and when all is at rest, exactly one, which alone has rows of it; no transaction is left
 * under way or prepared, nobody waits for its locks, no decision is untold, no ended session
 * unfenced.
 */
#include "cluster/kv/layout.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/node/txn/coordinate.h"
#include "cluster/node/impl.h"
#include "cluster/node/txn/lock_queue.h"
#include "tests/sim/healing.h"
#include "tests/sim/sim.h"

/* As whoever has applied most of the group's log. */
struct view {
    raft_index applied;
    bool served[SIM_SHARDS];
};

struct check_owner {
    struct view views[SIM_GROUPS];
    raft_index counted[SIM_GROUPS]; /* of what was sent */
};

void check_owner_init(struct sim *s)
{
    s->check_owner = g_new0(struct check_owner, 1);
}

void check_owner_finish(struct sim *s)
{
    g_free(s->check_owner);
}

static void served(struct sim_node *sn, uint32_t gid, const struct kv *kv, unsigned shard)
{
    struct sim *s = sn->sim;
    for (uint32_t other = 0; other <= s->profile.groups; other++)
        CHECK(s, other == gid || !s->check_owner->views[other].served[shard],
              "shard %u is served by group %u, and by group %u, as node %u applies", shard, other,
              gid, sn->id);
    s->counters.shards_moved += s->check_owner->views[gid].applied > 0;
    s->counters.moves_with_history += kv_history_bytes(kv, shard) > 0;
}

void check_owner(struct sim_node *sn, uint32_t gid, const struct raft_status *st)
{
    struct view *v = &sn->sim->check_owner->views[gid];
    const struct kv *kv = node_group(sn->node, gid)->kv;
    uint64_t applied, term, time;
    if (sn->sim->profile.groups == 0 || !kv || st->applied <= v->applied)
        return;
    kv_applied(kv, &applied, &term, &time);
    if (applied <= v->applied)
        return;
    for (unsigned shard = 0; shard < sn->sim->shards; shard++) {
        bool now = shard_served(kv_shard(kv, shard));
        if (now && !v->served[shard])
            served(sn, gid, kv, shard);
        v->served[shard] = now;
    }
    v->applied = applied;
}

uint32_t check_owner_of(const struct sim *s, unsigned shard)
{
    for (uint32_t gid = 1; gid <= s->profile.groups; gid++)
        if (s->check_owner->views[gid].served[shard])
            return gid;
    return 0;
}

/* --- what happened ---------------------------------------------------------------------------- */

static void count_command(struct sim_counters *c, unsigned command, struct bytes data)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct msg_outcome m;
    switch (command) {
    case KV_CMD_PREPARE:
        c->prepares++;
        return;
    case KV_CMD_FORGET:
        c->forgets++;
        return;
    case KV_CMD_OUTCOME:
        if (dec_outcome(data, &a, &m) < 0)
            return;
        c->commits += m.commit;
        c->aborts += !m.commit;
        return;
    }
}

/* A step of a transaction, of a shard or of a group that moves. */
static bool is_step(unsigned command)
{
    return (command >= KV_CMD_PREPARE && command <= KV_CMD_MOVE_DROP) ||
           (command >= KV_CMD_HOME && command <= KV_CMD_MOVED) || command == KV_CMD_KEPT;
}

/* How many chances of a crash the command gets. The steps of users' snapshots are much rarer. */
static unsigned crash_weight(unsigned command)
{
    return command >= KV_CMD_MARK && command <= KV_CMD_SNAPSHOT ? 8 : is_step(command);
}

void check_owner_sent(struct sim_node *sn, const struct raft_wire *m)
{
    struct sim *s = sn->sim;
    raft_index *counted = &s->check_owner->counted[m->gid];
    for (uint32_t i = 0; s->profile.groups > 0 && i < m->n_entries; i++) {
        const struct raft_wire_entry *e = &m->entries[i];
        if (e->index <= *counted)
            continue;
        *counted = e->index;
        if (e->type != RAFT_ENTRY_DATA || e->data.n == 0)
            continue;
        count_command(&s->counters, e->data.p[0], bytes_of(e->data.p + 1, e->data.n - 1));
        for (unsigned k = crash_weight(e->data.p[0]); k > 0; k--)
            fault_at_step(sn);
    }
}

/* --- at rest ---------------------------------------------------------------------------------- */

static struct group *leader_of(struct sim *s, uint32_t gid)
{
    struct group *g = NULL;
    raft_term term = 0;
    for (unsigned i = 0; i < s->n; i++) {
        struct raft_status st;
        if (s->nodes[i].node && node_group_status(s->nodes[i].node, gid, &st) && st.leading &&
            st.term > term) {
            g = node_group(s->nodes[i].node, gid);
            term = st.term;
        }
    }
    return g;
}

struct kv *check_owner_state(struct sim *s, uint32_t gid)
{
    const struct group *g = leader_of(s, gid);
    return g ? g->kv : NULL;
}

bool check_owner_is_replica(struct sim *s, uint32_t gid, const struct sim_node *sn)
{
    const struct group *g = leader_of(s, gid);
    return g && check_conf_has(raft_get_conf(g->raft), sn->id);
}

/* Its members are those that group 0 wants, and says that there are. */
static bool is_home(struct sim *s, const struct group *g)
{
    const struct kv *kv = check_owner_state(s, 0);
    const struct kv_group *row = kv ? kv_group(kv, g->gid) : NULL;
    const struct raft_conf *conf = raft_get_conf(g->raft);
    if (g->gid == 0 || !sim_groups_stay(s))
        return true;
    if (!row || conf->n_outgoing > 0 || conf->n_learners > 0 || conf->n_voters != row->n_home ||
        row->n_held != row->n_home)
        return false;
    for (unsigned i = 0; i < row->n_home; i++)
        if (!check_conf_is_voter(conf, row->home[i]) || row->held[i] != row->home[i])
            return false;
    return true;
}

static bool moves(const struct sim *s, const struct kv *kv)
{
    for (unsigned shard = 0; shard < s->shards; shard++)
        if (kv_shard(kv, shard)->state != SHARD_OWNED &&
            kv_shard(kv, shard)->state != SHARD_FOREIGN)
            return true;
    return false;
}

static bool is_drained(const struct sim *s, const struct group *g)
{
    const struct kv *kv = g->kv;
    uint64_t newest;
    unsigned records, decisions;
    if (coordinator_attempts(g->coordinator) > 0 || lock_queue_count(g->stages->lock_queue) > 0 || moves(s, kv))
        return false;
    (void)kv_records(kv, &records);
    (void)kv_decisions(kv, &decisions);
    return kv_prepared(kv) == 0 && records == 0 && decisions == 0 && kv_fencing(kv, &newest) == 0;
}

bool check_owner_settled(struct sim *s)
{
    for (uint32_t gid = 0; gid <= s->profile.groups; gid++) {
        const struct group *g = leader_of(s, gid);
        if (!g || !g->kv || !is_drained(s, g) || !is_home(s, g))
            return false;
    }
    return healing_settled(s);
}

void check_owner_say(struct sim *s)
{
    for (uint32_t gid = 0; gid <= s->profile.groups; gid++) {
        const struct group *g = leader_of(s, gid);
        const struct kv *kv = g ? g->kv : NULL;
        uint64_t newest;
        unsigned records = 0, decisions = 0;
        if (!kv) {
            trace_line(s, "group %u has no leader", gid);
            continue;
        }
        (void)kv_records(kv, &records);
        (void)kv_decisions(kv, &decisions);
        trace_line(
            s,
            "group %u: %u attempts, %zu wait for locks, %u prepared, %u records, %u decisions, "
            "%zu sessions to be fenced%s%s",
            gid, coordinator_attempts(g->coordinator), lock_queue_count(g->stages->lock_queue), kv_prepared(kv),
            records, decisions, kv_fencing(kv, &newest), moves(s, kv) ? ", shards on their way" : "",
            is_home(s, g) ? "" : ", replicas on their way");
    }
}

/* All replicas are equal, and complete. */
static bool has_rows(struct sim *s, uint32_t gid, unsigned shard)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes lo, hi, key, value;
    struct store *real = state_real(sim_node(s, leader_of(s, gid)->node->config.id), gid);
    layout_shard_bounds(&a, shard, 0, &lo);
    layout_shard_bounds(&a, shard + 1, 0, &hi);
    struct store_iter *it = real->ops->iter_open(real, NULL, lo, hi);
    bool any = real->ops->iter_next(it, &key, &value);
    real->ops->iter_close(it);
    return any;
}

void check_owner_end(struct sim *s)
{
    for (unsigned shard = 0; s->profile.groups > 0 && shard < s->shards; shard++) {
        unsigned n = 0;
        for (uint32_t gid = 0; gid <= s->profile.groups; gid++) {
            bool serves = s->check_owner->views[gid].served[shard];
            n += serves;
            CHECK(s, serves || !has_rows(s, gid, shard),
                  "group %u has rows of shard %u, which it gave away", gid, shard);
        }
        CHECK(s, n == 1, "shard %u is served by %u groups when all is at rest", shard, n);
    }
}
