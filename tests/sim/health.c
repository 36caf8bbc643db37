/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Whenever `health` finds redundancy whole, any one node may be killed, and all groups serve again within
 * the time of an election. And a cluster in which nothing is wrong is never found otherwise.
 * In runs with zones, the node's whole zone is killed.
 *
 * Clients work and shards move all the time. Each round harms one node or link, and feeds the real judge
 * (cluster/survey) from the nodes' real answers until it is content. At that very moment the process forks
 * once for each node, and each child kills its node and watches the groups.
 *
 *     health            some fresh seeds; RAFTFS_SEED=n replays, RAFTFS_SIM_LOG=1 prints everything
 */
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/proto/zones.h"
#include "cluster/kv/kv.h"
#include "cluster/survey/health/health.h"
#include "tests/lib/draw.h"
#include "tests/sim/disk.h"
#include "tests/sim/healing.h"
#include "tests/sim/sim.h"

#define SEEDS     5
#define NODES     5 /* at most */
#define GROUPS    2 /* besides group 0, at most */
#define LOOK      MS(40)
#define TIME_OUT  MS((uint64_t)ELECTION_TICKS *TICK_MS)
#define ELECTION  (8 * TIME_OUT) /* up to two time-outs each, and votes may be split */
#define NOTICED   (2 * TIME_OUT) /* nobody can know of a silent fault before */
#define SETTLE    MS(500)        /* so long a survey asks again when leaders change */
#define RECOVERY  SEC(120)
#define HARM_TIME SEC(8)

enum harm { HARM_KILL, HARM_DAMAGE, HARM_HUNG_DISK, HARM_PAUSE, HARM_LINK, HARMS };

/* --- the judge -------------------------------------------------------------------------------- */

static bool in_use(struct sim *s, uint32_t gid)
{
    struct kv *zero = check_owner_state(s, 0);
    return gid == 0 || !zero || kv_config_needs(zero, gid);
}

static void call_status(struct sim_node *sn, void *arg)
{
    node_tell_status(sn->node, arg);
}

static struct status_node ask(struct sim_node *sn, struct arena *a)
{
    struct enc CLEANUP(enc_finish) e = {0};
    struct msg_readiness_reply *readiness = arena_array(a, 1, sizeof(*readiness));
    struct msg_node_status_reply *status = arena_array(a, 1, sizeof(*status));
    if (!sn->node || sn->paused || !host_enter(sn, call_status, &e))
        return (struct status_node){.node = sn->id, .error = -ERR_UNREACHABLE};
    CHECK(sn->sim,
          dec_readiness_reply(arena_copy(a, enc_view(&e)), a, readiness) == 0 &&
              dec_node_status_reply(readiness->node_status, a, status) == 0,
          "node %u gives a malformed answer", sn->id);
    return (struct status_node){sn->id, status, readiness};
}

/* "well" implies this. It leaves out findings that say nothing of redundancy, such as clocks. */
static bool is_content(struct sim *s, GString *said)
{
    struct arena CLEANUP(arena_finish) a = {0};
    g_autoptr(GArray) findings = findings_new();
    struct status_node nodes[NODES];
    const char *errors[NODES];
    struct group_id used[GROUPS];
    struct msg_config_reply config = {.groups = used};
    struct status_groups groups;
    struct member members[NODES];
    struct kv_record zones[NODES];
    char names[NODES][ZONE_RECORD_MAX];
    unsigned zoned = s->profile.zones ? s->n : 0;
    for (unsigned id = 1; id <= zoned; id++) {
        bool votes = check_conf_is_voter(check_conf_committed(s), id);
        members[id - 1] =
            (struct member){.node = id, .roles = votes ? MEMBER_VOTER : MEMBER_LEARNER};
        zones[id - 1] = (struct kv_record){zone_record_name(id, names[id - 1]), 1,
                                           bytes_str(healing_zone(s, id))};
    }
    const struct msg_members_reply known = {
        .leader = zoned ? host_leader(s) : 0, .n_members = zoned, .members = members};
    const struct msg_record_list_reply records = {.n_records = zoned, .records = zones};
    for (unsigned i = 0; i < s->n; i++) {
        nodes[i] = ask(&s->nodes[i], &a);
        errors[i] = "no answer";
    }
    for (uint32_t gid = 1; gid <= s->profile.groups; gid++)
        if (in_use(s, gid))
            used[config.n_groups++].gid = gid;
    status_groups_make(&groups, nodes, s->n, 3000);
    groups.config = &config;
    health_judge(&(struct health_view){nodes, errors, s->n, &groups, &(struct status_level){0}, 0,
                                       &known, &records},
                 findings);
    status_groups_finish(&groups);
    g_string_truncate(said, 0);
    findings_text(findings, said);
    return !findings_awaited(findings);
}

/* --- the promise ------------------------------------------------------------------------------ */

static bool find_leader(struct sim *s, uint32_t gid, struct raft_status *ret)
{
    *ret = (struct raft_status){0};
    for (unsigned i = 0; i < s->n; i++) {
        struct raft_status st;
        if (s->nodes[i].node && !s->nodes[i].paused &&
            node_group_status(s->nodes[i].node, gid, &st) && st.leading && st.term > ret->term)
            *ret = st;
    }
    return ret->leading;
}

/* Clients have given each group work by then, which must not wait for a replica that lags. */
static void check_serves_without(struct sim *s, unsigned victim)
{
    raft_index goal[GROUPS + 1] = {0};
    struct raft_status st;
    trace_line(s, "health is content: n%u is killed", victim);
    for (unsigned id = 1; id <= s->n; id++) {
        bool with_it =
            s->profile.zones && strcmp(healing_zone(s, id), healing_zone(s, victim)) == 0;
        if ((id == victim || with_it) && sim_node(s, id)->node)
            host_stop(sim_node(s, id), END_KILLED);
    }
    uint64_t deadline = s->now + ELECTION;
    sim_step(s, s->now + TIME_OUT);
    for (uint32_t gid = 0; gid <= s->profile.groups; gid++) {
        while (in_use(s, gid) &&
               !(find_leader(s, gid, &st) && goal[gid] && st.commit >= goal[gid])) {
            CHECK(s, s->now < deadline, "health was content, but group %u stops without n%u", gid,
                  victim);
            goal[gid] = goal[gid] ? goal[gid] : st.last;
            sim_step(s, s->now + LOOK);
        }
    }
}

static void check_any_node_may_fail(struct sim *s)
{
    for (unsigned victim = 1; victim <= s->n; victim++) {
        int status;
        (void)fflush(NULL);
        pid_t child = fork();
        if (child == 0) {
            check_serves_without(s, victim);
            _exit(0);
        }
        CHECK(s, child > 0 && waitpid(child, &status, 0) == child, "no process for the trial");
        if (status != 0)
            _exit(1); /* the child has reported */
    }
}

/* A small store is caught up with sooner than an election ends, so the trial alone would forgive much. */
static void check_all_have(struct sim *s, const raft_index committed[GROUPS + 1])
{
    for (uint32_t gid = 0; gid <= s->profile.groups; gid++)
        for (unsigned i = 0; i < s->n && committed[gid] > 0 && in_use(s, gid); i++) {
            struct raft_status st;
            if (gid == 0 ? check_conf_is_voter(check_conf_committed(s), i + 1)
                         : check_owner_is_replica(s, gid, &s->nodes[i]))
                CHECK(s,
                      s->nodes[i].node && node_group_status(s->nodes[i].node, gid, &st) &&
                          !st.suspect && MAX(st.persisted, st.applied) >= committed[gid],
                      "health is content, but n%u lacks old entries of group %u", i + 1, gid);
        }
}

/* --- rounds ----------------------------------------------------------------------------------- */

/* Between two nodes that do not lead group 0, so that its leader sees nothing of it. */
static void cut_link(struct sim *s, bool cut, unsigned leader)
{
    unsigned a = leader % s->n + 1, b = a % s->n + 1;
    net_block(s, a, b, cut);
    net_block(s, b, a, cut);
    for (uint64_t deadline = s->now + RECOVERY; cut && net_linked(s, a, b);) {
        CHECK(s, s->now < deadline, "a blocked connection does not end");
        sim_step(s, s->now + LOOK);
    }
}

static void do_harm(struct sim *s, enum harm harm, unsigned leader)
{
    struct sim_node *sn = &s->nodes[rng_below(&s->rng, s->n)];
    uint64_t time = NOTICED + rng_below(&s->rng, HARM_TIME);
    trace_line(s, "HARM %u to n%u", harm, sn->id);
    if (harm == HARM_KILL || harm == HARM_DAMAGE) {
        host_stop(sn, END_POWER_LOSS);
        sn->damaged = harm == HARM_DAMAGE;
        if (sn->damaged)
            damage_state(sn);
        host_restart_later(sn, time);
    } else if (harm == HARM_HUNG_DISK) {
        sn->disk->hung_until = s->now + time;
    } else if (harm == HARM_PAUSE) {
        host_pause(sn, time);
    } else {
        cut_link(s, true, leader);
    }
}

static void play_round(struct sim *s, enum harm harm)
{
    g_autoptr(GString) said = g_string_new(NULL);
    raft_index committed[GROUPS + 1];
    struct raft_status st;
    unsigned leader = host_leader(s);
    do_harm(s, harm, leader);
    sim_step(s, s->now + TIME_OUT / 2);
    for (uint32_t gid = 0; gid <= s->profile.groups; gid++)
        committed[gid] = find_leader(s, gid, &st) ? st.commit : 0;
    sim_step(s, s->now + NOTICED);
    for (uint64_t began = s->now; !is_content(s, said); sim_step(s, s->now + LOOK)) {
        CHECK(s, s->now < began + RECOVERY, "health stays %s", said->str);
        if (harm == HARM_LINK && s->now > began + TIME_OUT)
            cut_link(s, false, leader);
    }
    check_all_have(s, committed);
    check_any_node_may_fail(s);
    cut_link(s, false, leader);
    if (s->profile.zones) /* health does not wait for a learner */
        sim_step(s, s->now + HARM_TIME);
}

static void check_no_alarm(struct sim *s, uint64_t time)
{
    g_autoptr(GString) said = g_string_new(NULL);
    uint64_t content_at = s->now;
    for (uint64_t end = s->now + time; s->now < end; sim_step(s, s->now + LOOK)) {
        if (is_content(s, said))
            content_at = s->now;
        CHECK(s, s->now - content_at <= SETTLE, "nothing is wrong, but health says %s", said->str);
    }
}

static struct profile draw_profile(uint64_t seed)
{
    return (struct profile){
        .nodes = seed % 4 == 0 ? NODES : 3,
        .groups = (unsigned)(seed / 4 % (GROUPS + 1)),
        .zones = seed % 12 == 0 ? 3 : 0, /* five nodes and group 0 alone */
        .arrange_pause = SEC(3),
        .clients = 3,
        .ops_per_client = 3000,
        .window = 4,
        .think = MS(40),
        .big_values = KIB(4),
        .drift_ppm = 5000,
        .flush_log_bytes = KIB(8),
        .segment_bytes = KIB(64),
        /* Half of the runs catch up by snapshots, the others from the log. */
        .keep_bytes = seed / 12 % 2 ? KIB(1) : 0,
        .snap_chunk = 400,
        .snap_tick = 400,
        .net_delay = MS(2),
        .net_jitter = MS(1),
        .sync_time = MS(2),
    };
}

static void run(uint64_t seed)
{
    const char *log = g_getenv("RAFTFS_SIM_LOG");
    g_autofree char *replay =
        g_strdup_printf("RAFTFS_SEED=%" G_GUINT64_FORMAT " tests/sim/health", seed);
    g_autoptr(GString) said = g_string_new(NULL);
    const struct profile profile = draw_profile(seed);
    struct sim *s = sim_create(&(struct sim_options){.seed = seed,
                                                     .verbose = log && strcmp(log, "0") != 0,
                                                     .profile = &profile,
                                                     .replay = replay});
    s->options.profile = NULL; /* or the arranger would leave the groups to us */
    arranger_init(s);
    sim_step(s, profile.zones ? LOOK : SEC(5));
    while (!is_content(s, said)) {
        CHECK(s, s->now < RECOVERY, "a new cluster stays %s", said->str);
        sim_step(s, s->now + LOOK);
    }
    if (profile.zones)
        check_any_node_may_fail(s);
    check_no_alarm(s, SEC(10));
    for (enum harm harm = 0; harm < HARMS; harm++)
        play_round(s, harm);
    printf("seed %" G_GUINT64_FORMAT ": %u nodes, %u groups, %" G_GUINT64_FORMAT " snapshots\n",
           seed, s->n, profile.groups + 1, s->counters.snapshots);
    sim_destroy(s);
}

int main(void)
{
    const char *given = g_getenv("RAFTFS_SEED");
    trace_catch_signals();
    if (given)
        run(g_ascii_strtoull(given, NULL, 10));
    /* Together they have each number of nodes and groups, and both ways to catch up. */
    static const unsigned kinds[SEEDS] = {1, 13, 18, 8, 0};
    for (unsigned i = 0; !given && i < SEEDS; i++)
        run(draw_seed(32) * 24 + kinds[i]);
    return 0;
}
