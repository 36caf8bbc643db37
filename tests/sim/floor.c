/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The stores of an old release reach LEVEL_OLDEST (cluster/node/member/level_floor.h), while clients work. An *old*
 * node runs this program without the floor, and never raises the level. It and a new node refuse each other's hellos.
 * Throughout, a new node that has not flushed the level must log nothing that an old program would skip.
 *
 *     floor [N [WORD]]    N fresh seeds, or 1, of the scripts whose fact has this word
 *
 * RAFTFS_SEED=n replays, RAFTFS_SIM_LOG=1 prints everything.
 */
#include <stdio.h>
#include "cluster/base/level.h"
#include "cluster/node/level_raise.h"
#include "cluster/node/member/level_floor.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/snapshot/reclaim.h"
#include "tests/lib/draw.h"
#include "tests/sim/client.h"
#include "tests/sim/disk.h"

#define PATIENCE   SEC(120)
#define LONG_WHILE MS(3 * (uint64_t)FLOOR_LISTEN_MS)
#define STEP       US(500)
#define GROUPS     2 /* of five nodes, group 1 lives on 2 to 4, and group 2 on 3 to 5 */
#define NODE(id)   (1U << (id))
#define ALL        (~0U)

struct script {
    const char *fact;
    unsigned nodes;
    void (*play)(struct sim *s, unsigned variant);
    unsigned variants;
};

/* The sets have a bit for each node. */
struct scene {
    const struct script *script;
    unsigned old;
    unsigned exempt;                    /* may pass the floor without a flush */
    unsigned deaf;                      /* get no message of group 0 */
    unsigned addressee;                 /* of the messages that are being sent */
    char others_speak[LEVELS_TEXT_MAX]; /* what the hellos to node 1 say; empty: the truth */
    raft_index last[SIM_FIRST + 1][GROUPS + 1]; /* of each log, when its node started */
};

static const struct profile steady = {
    .groups = GROUPS,
    .heal_after_s = 3600, /* so that a group has three replicas */
    .arrange_pause = SEC(3),
    .clients = 2,
    .ops_per_client = 100000,
    .window = 1,
    .think = MS(200),
    .tables = true, /* a read may fail */
    .flush_log_bytes = KIB(8),
    .segment_bytes = KIB(128),
    .net_delay = MS(2),
    .net_jitter = MS(1),
    .sync_time = MS(2),
};

static struct scene *scene_of(const struct sim *s)
{
    return s->user;
}

/* --- old and new nodes ------------------------------------------------------------------------ */

static const char *software(const struct sim_node *from, unsigned to)
{
    const struct scene *scene = scene_of(from->sim);
    const bool is_from_old = scene->old & NODE(from->id), is_to_old = scene->old & NODE(to);
    if (is_from_old == is_to_old)
        return to == 1 && scene->others_speak[0] ? scene->others_speak : NULL;
    return is_from_old ? "raftfs 0.6.0 levels=1-9 cluster=9"
                       : "raftfs 9.0.0 levels=99-99 cluster=1";
}

static void make_old(struct node *n)
{
    static const struct replica_part *parts[64];
    static struct replica_part reclaim;
    size_t count = 0;
    reclaim = reclaim_part;
    reclaim.tick = NULL; /* values stay in their rows */
    for (const struct replica_part *const *p = n->parts; *p; p++) {
        ASSERT(count + 1 < ARRAY_LEN(parts));
        if (*p != &level_part)
            parts[count++] = *p == &reclaim_part ? &reclaim : *p;
    }
    n->parts = parts;
    n->is_above_floor = true;
}

static void stop(struct sim *s, unsigned nodes)
{
    for (unsigned id = 1; id <= s->n; id++)
        if (nodes & NODE(id))
            host_stop(sim_node(s, id), rng_below(&s->rng, 2) ? END_KILLED : END_POWER_LOSS);
}

enum program { OLD, NEW };

static void restart(struct sim *s, unsigned nodes, enum program program)
{
    struct scene *scene = scene_of(s);
    stop(s, nodes);
    scene->old = program == OLD ? scene->old | nodes : scene->old & ~nodes;
    for (struct sim_node *sn = s->nodes; sn < s->nodes + s->n; sn++) {
        if (!(nodes & NODE(sn->id)))
            continue;
        host_start(sn);
        if (program == OLD)
            make_old(sn->node);
        for (uint32_t gid = 1; gid <= GROUPS; gid++) {
            const struct group *g = node_group(sn->node, gid);
            scene->last[sn->id][gid] = g ? group_last_index(g) : 0;
        }
    }
}

/* --- how far a node is ------------------------------------------------------------------------ */

enum progress { WAITS, LOGGED, APPLIED, FLUSHED };

/* Does the log in memory have a command of this term or later? `is_level` chooses between LEVEL and all others. */
static bool has_logged(const struct group *g, raft_term since, bool is_level)
{
    struct raft_status st;
    unsigned n = 0;
    raft_get_status(g->raft, &st);
    const struct raft_entry *e = raft_entries(g->raft, st.first, st.last, UINT64_MAX, &n);
    for (unsigned i = n; e && i-- > 0 && e[i].term >= since;) {
        const struct bytes data = buf_bytes(e[i].data);
        if (e[i].type == RAFT_ENTRY_DATA && data.n > 0 && (data.p[0] == KV_CMD_LEVEL) == is_level)
            return true;
    }
    return false;
}

static enum progress progress_of(const struct sim_node *sn)
{
    const struct group *g0 = sn->node ? node_group(sn->node, 0) : NULL;
    uint64_t index;
    if (!g0)
        return WAITS;
    if (kv_level(g0->kv, &index) < LEVEL_OLDEST)
        return has_logged(g0, 0, true) ? LOGGED : WAITS;
    /* The index may be that of the next level by now. on_log checks the passing. */
    return index <= g0->flushed || level_floor_is_passed(sn->node) ? FLUSHED : APPLIED;
}

static enum progress furthest(struct sim *s)
{
    enum progress progress = WAITS;
    for (unsigned i = 0; i < s->n; i++)
        progress = MAX(progress, progress_of(&s->nodes[i]));
    return progress;
}

static bool must_keep_still(const struct sim_node *sn)
{
    const struct scene *scene = scene_of(sn->sim);
    return sn->node && !((scene->old | scene->exempt) & NODE(sn->id)) && progress_of(sn) < FLUSHED;
}

/* --- the checks ------------------------------------------------------------------------------- */

static void check_logs(struct sim_node *sn)
{
    struct sim *s = sn->sim;
    const struct group *g0 = node_group(sn->node, 0);
    CHECK(s, !group_is_leader(g0) || !has_logged(g0, g0->term, false),
          "node %u has proposed a command below the floor", sn->id);
    for (uint32_t gid = 1; gid <= GROUPS; gid++) {
        const struct group *g = node_group(sn->node, gid);
        const raft_index before = scene_of(s)->last[sn->id][gid];
        CHECK(s, !g || before == 0 || group_last_index(g) == before,
              "node %u has logged entries of group %u below the floor", sn->id, gid);
    }
}

static void on_message(struct sim_node *sn, unsigned to, const struct raft_wire *m)
{
    scene_of(sn->sim)->addressee = to;
    CHECK(sn->sim, m->gid == 0 || !must_keep_still(sn),
          "node %u speaks in group %u below the floor", sn->id, m->gid);
}

static bool loses(struct sim *s, const struct raft_wire *m)
{
    return m->gid == 0 && (scene_of(s)->deaf & NODE(scene_of(s)->addressee));
}

static void on_log(struct sim_node *sn, const char *text)
{
    uint64_t index;
    if (!sn->node || !g_str_has_prefix(text, "level value=") ||
        (scene_of(sn->sim)->exempt & NODE(sn->id)))
        return;
    const struct group *g0 = node_group(sn->node, 0);
    CHECK(sn->sim, !g0 || (kv_level(g0->kv, &index) >= LEVEL_OLDEST && index <= g0->flushed),
          "node %u passes the floor before it has flushed the level", sn->id);
}

static void step(struct sim *s, uint64_t time)
{
    sim_step(s, s->now + time);
    for (unsigned i = 0; i < s->n; i++)
        if (must_keep_still(&s->nodes[i]))
            check_logs(&s->nodes[i]);
}

static void pass(struct sim *s, uint64_t time)
{
    for (const uint64_t end = s->now + time; s->now < end;)
        step(s, MS(10));
}

#define AWAIT(s, condition, pause)                                                                 \
    for (const uint64_t end_ = (s)->now + PATIENCE; !(condition); step((s), (pause)))              \
    CHECK((s), (s)->now < end_, "it is false that %s: not %s", scene_of(s)->script->fact,          \
          #condition)

static bool all_groups_serve(struct sim *s)
{
    for (uint32_t gid = 0; gid <= GROUPS; gid++)
        if (host_leader_of(s, gid) == 0)
            return false;
    return true;
}

static bool have_passed(struct sim *s, unsigned nodes)
{
    for (unsigned id = 1; id <= s->n; id++) {
        const struct node *n = sim_node(s, id)->node;
        if ((nodes & NODE(id)) && !(n && level_floor_is_passed(n)))
            return false;
    }
    return true;
}

static bool all_are_at(struct sim *s, unsigned level)
{
    for (unsigned i = 0; i < s->n; i++)
        if (progress_of(&s->nodes[i]) < FLUSHED || node_level(s->nodes[i].node) != level)
            return false;
    return true;
}

/* --- the scripts ------------------------------------------------------------------------------ */

static void stay_below_and_go_back(struct sim *s, unsigned nodes)
{
    pass(s, LONG_WHILE);
    CHECK(s, furthest(s) == WAITS, "the level is logged while old nodes run");
    restart(s, nodes, OLD);
    AWAIT(s, all_groups_serve(s), MS(10));
    pass(s, SEC(3));
    restart(s, ALL, NEW);
}

/* The two are a majority of group 1. */
static void minority_is_new(struct sim *s, unsigned variant)
{
    restart(s, NODE(2) | NODE(3), NEW);
    pass(s, SEC(5));
    AWAIT(s, host_leader(s) != 0, MS(10));
    stay_below_and_go_back(s, NODE(2) | NODE(3));
}

static void reboot_three(struct sim *s)
{
    for (unsigned id = 1; id <= 3; id++) {
        restart(s, NODE(id), NEW);
        pass(s, rng_below(&s->rng, SEC(5)));
    }
}

static void majority_is_new(struct sim *s, unsigned variant)
{
    reboot_three(s);
    stay_below_and_go_back(s, NODE(1) | NODE(2) | NODE(3));
}

static void old_nodes_die(struct sim *s, unsigned variant)
{
    reboot_three(s);
    stop(s, NODE(4) | NODE(5));
    AWAIT(s, have_passed(s, NODE(1) | NODE(2) | NODE(3)) && host_leader_of(s, 1) != 0, MS(10));
    restart(s, NODE(4) | NODE(5), NEW);
}

enum victims { LEADER, MAJORITY, EVERYBODY, VICTIMS };

static void crash_on_the_way(struct sim *s, unsigned variant)
{
    const enum progress progress = LOGGED + variant / VICTIMS;
    restart(s, ALL, NEW);
    AWAIT(s, host_leader(s) != 0, MS(10));
    AWAIT(s, furthest(s) >= progress, STEP);
    step(s, rng_below(&s->rng, MS(4)));
    const unsigned victims[] = {[LEADER] = NODE(host_leader(s)),
                                [MAJORITY] = NODE(2) | NODE(3) | NODE(4),
                                [EVERYBODY] = ALL};
    stop(s, victims[variant % VICTIMS]);
    pass(s, rng_below(&s->rng, SEC(3)));
    restart(s, victims[variant % VICTIMS], NEW);
}

static void group_0_lags(struct sim *s, unsigned variant)
{
    scene_of(s)->deaf = NODE(3);
    restart(s, ALL, NEW);
    AWAIT(s, have_passed(s, ALL & ~NODE(3)) && all_groups_serve(s), MS(10));
    pass(s, SEC(5));
    CHECK(s, !have_passed(s, NODE(3)), "node 3 has passed the floor without the level");
    scene_of(s)->deaf = 0;
}

static void find_damage(struct sim_node *sn, void *halts)
{
    struct group *g0 = node_group(sn->node, 0);
    if (*(const bool *)halts)
        damage_halt(g0, -ERR_CORRUPT, "a test");
    else
        damage_found(g0, -ERR_CORRUPT, "a test");
}

/* Without node 4, groups 1 and 2 need the votes of node 3. No refill can be opened. */
static void group_0_is_damaged(struct sim *s, unsigned variant)
{
    struct sim_node *victim = sim_node(s, 3);
    scene_of(s)->deaf = scene_of(s)->exempt = NODE(3);
    restart(s, ALL, NEW);
    stop(s, NODE(4));
    victim->opens_fail = victim->tables.present = true;
    victim->tables.ever = 1;
    AWAIT(s, !victim->node->starting, MS(10));
    host_enter(victim, find_damage, &(bool){variant == 1});
    AWAIT(s, all_groups_serve(s), MS(10));
    CHECK(s, progress_of(victim) == WAITS, "the damaged replica has got the level");
    scene_of(s)->deaf = 0;
    victim->opens_fail = false;
    restart(s, NODE(4), NEW);
}

static void set_full(struct sim *s, bool fails_flushes, bool shows_it)
{
    for (struct sim_node *sn = s->nodes; sn < s->nodes + s->n; sn++) {
        store_mem_disk_set_room(sn->mem, fails_flushes ? STORE_MEM_NO_FLUSH : STORE_MEM_ROOM);
        sn->disk->full = shows_it;
    }
}

/* Users can remove files only if all groups run. A node either begins no flush, or sees it fail. */
static void disks_are_full(struct sim *s, unsigned shows_it)
{
    scene_of(s)->exempt = ALL;
    restart(s, ALL, NEW);
    AWAIT(s, host_leader(s) != 0, MS(10));
    set_full(s, !shows_it, shows_it);
    AWAIT(s, have_passed(s, ALL) && host_leader_of(s, 1) != 0 && host_leader_of(s, 2) != 0, MS(10));
    set_full(s, false, false);
}

/* Such a node takes the cluster for level 1. The others run the last release, or the next. */
static void state_is_lost(struct sim *s, unsigned meets_next)
{
    struct sim_node *victim = sim_node(s, 1);
    for (unsigned id = 2; id <= s->n && !meets_next; id++)
        sim_node(s, id)->level_max = LEVEL_OLDEST;
    const unsigned level = meets_next ? LEVEL_NEWEST : LEVEL_OLDEST;
    restart(s, ALL, NEW);
    AWAIT(s, all_are_at(s, level), MS(10));
    pass(s, LONG_WHILE); /* until no segment of the log has the level */
    host_stop(victim, END_POWER_LOSS);
    victim->damaged = true;
    damage_state(victim);
    scene_of(s)->exempt = NODE(1);
    const struct levels theirs = {meets_next ? level : LEVEL_FIRST, level + meets_next, level};
    (void)levels_say(&theirs, scene_of(s)->others_speak);
    restart(s, NODE(1), NEW);
    CHECK(s, progress_of(victim) == WAITS, "node 1 still knows the level");
    AWAIT(s, all_are_at(s, level), MS(10));
}

static const struct script scripts[] = {
    {"a new minority of group 0 stays out, and can go back", 5, minority_is_new, 1},
    {"a new majority waits for the old nodes, and can go back", 5, majority_is_new, 1},
    {"a majority is enough once the old nodes are silent", 5, old_nodes_die, 1},
    {"nodes may crash before and after they flush the level", 5, crash_on_the_way, 3 * VICTIMS},
    {"a node that lacks the level takes no entries of other groups", 5, group_0_lags, 1},
    {"a node with a damaged replica of group 0 votes in other groups", 5, group_0_is_damaged, 2},
    {"three full nodes pass the floor", 3, disks_are_full, 2},
    {"a node without its state joins nodes of another release", 3, state_is_lost, 2},
};

/* --- a run ------------------------------------------------------------------------------------ */

static void run(const struct script *script, unsigned variant, uint64_t seed)
{
    const char *log = g_getenv("RAFTFS_SIM_LOG");
    g_autofree char *replay =
        g_strdup_printf("RAFTFS_SEED=%" G_GUINT64_FORMAT " tests/sim/floor", seed);
    struct scene scene = {script};
    struct profile profile = steady;
    profile.nodes = script->nodes;
    struct sim *s = sim_create(&(struct sim_options){.seed = seed * script->variants + variant,
                                                     .verbose = log && strcmp(log, "0") != 0,
                                                     .profile = &profile,
                                                     .replay = replay});
    s->options.profile = NULL; /* or the arranger would leave the groups to us */
    s->user = &scene;
    s->software = software;
    s->on_message = on_message;
    s->on_log = on_log;
    s->loses = loses;
    arranger_init(s);
    fault_heal(s); /* no faults but ours */
    restart(s, ALL, OLD);
    AWAIT(s, !arranger_begins(s) && all_groups_serve(s), MS(10));
    pass(s, SEC(2) + rng_below(&s->rng, SEC(6)));
    trace_line(s, "SCRIPT %s, variant %u", script->fact, variant);
    script->play(s, variant);
    AWAIT(s, have_passed(s, ALL), STEP);
    clients_last_ops(s);
    arranger_last(s);
    AWAIT(s, clients_idle(s) && arranger_idle(s), MS(100));
    clients_audit(s);
    AWAIT(s, clients_idle(s), MS(100));
    sim_settle(s);
    sim_judge(s);
    sim_destroy(s);
}

int main(int argc, char **argv)
{
    const char *given = g_getenv("RAFTFS_SEED");
    const uint64_t first = given ? g_ascii_strtoull(given, NULL, 10) : draw_seed(32);
    const uint64_t count = argc > 1 ? g_ascii_strtoull(argv[1], NULL, 10) : 1;
    trace_catch_signals();
    for (const struct script *script = scripts; script < scripts + ARRAY_LEN(scripts); script++) {
        if (argc > 2 && !strstr(script->fact, argv[2]))
            continue;
        for (uint64_t seed = first; seed < first + count; seed++)
            for (unsigned variant = 0; variant < script->variants; variant++)
                run(script, variant, seed);
        printf("seed %" G_GUINT64_FORMAT ": %s\n", first, script->fact);
    }
    return 0;
}
