/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Disks are put back in time: one, a majority, all. In each script some disk still has all that was
 * committed, so the usual checks apply: no leader lacks any of it, and the clients' histories are
 * linearizable. In the end the cluster serves, and no replica is suspect.
 *
 *     back_in_time [N [TEXT]]    N fresh seeds, or 3, of the scripts whose fact contains the text;
 *                                RAFTFS_SEED=n replays, RAFTFS_SIM_LOG=1 prints everything
 */
#include <stdio.h>
#include "tests/lib/draw.h"
#include "tests/sim/client.h"
#include "tests/sim/disk.h"
#include "tests/sim/image.h"

#define PATIENCE SEC(120)
/* Within this time a node's peers have stored how far it has got. */
#define KNOWN_AFTER SEC(13)
#define NODES       5

/* Nodes have places from 0 on, in a random order. So any of them may be a leader. */
struct scene {
    struct sim *sim;
    unsigned n, majority;
    struct sim_node *at[NODES];
    struct disk_image *images[NODES];
};

static const struct profile busy = {
    .arrange_pause = SEC(1),
    .clients = 2,
    .ops_per_client = 100000,
    .window = 1,
    .think = MS(400),
    .flush_log_bytes = KIB(8),
    .segment_bytes = KIB(64),
    .net_delay = MS(2),
    .net_jitter = MS(1),
    .sync_time = MS(2),
    .lease = 500,
    .lease_drift = 3,
};

/* --- steps ------------------------------------------------------------------------------------ */

static void pass(struct scene *c, uint64_t time)
{
    sim_step(c->sim, c->sim->now + time);
}

static uint64_t draw(struct scene *c, uint64_t below)
{
    return rng_below(&c->sim->rng, below);
}

static void take_image(struct scene *c, unsigned place)
{
    c->images[place] = image_take(c->at[place]);
}

/* These three work on the places [from, to). */
static void cut_power(struct scene *c, unsigned from, unsigned to)
{
    for (unsigned i = from; i < to; i++)
        host_stop(c->at[i], END_POWER_LOSS);
}

static void restore(struct scene *c, unsigned from, unsigned to)
{
    for (unsigned i = from; i < to; i++)
        image_restore(c->at[i], c->images[i], NULL);
}

static void start(struct scene *c, unsigned from, unsigned to)
{
    for (unsigned i = from; i < to; i++)
        host_restart_later(c->at[i], draw(c, MS(500)));
}

static bool loses_all(struct sim *s, const struct raft_wire *m)
{
    return true;
}

/* Nothing is committed from now on. */
static void silence_raft(struct scene *c)
{
    c->sim->loses = loses_all;
    pass(c, SEC(2));
}

static void isolate(struct scene *c, unsigned place, bool isolated)
{
    for (unsigned id = 1; id <= c->n; id++) {
        net_block(c->sim, c->at[place]->id, id, isolated);
        net_block(c->sim, id, c->at[place]->id, isolated);
    }
}

static bool is_served(struct scene *c)
{
    for (uint32_t gid = 0; gid <= c->sim->profile.groups; gid++)
        if (!host_leader_of(c->sim, gid))
            return false;
    return true;
}

static void await_service(struct scene *c)
{
    for (const uint64_t end = c->sim->now + PATIENCE; !is_served(c); pass(c, MS(100)))
        CHECK(c->sim, c->sim->now < end, "some group has no leader");
}

/* Place 0 helps a bare majority to commit, and is put back. The places from `majority` on are behind,
 * and all nodes are down. */
static void forget_commits(struct scene *c)
{
    take_image(c, 0);
    pass(c, KNOWN_AFTER);
    cut_power(c, c->majority, c->n);
    pass(c, SEC(5));
    cut_power(c, 0, c->majority);
    restore(c, 0, 1);
}

static void start_wrong_majority(struct scene *c)
{
    start(c, 0, 1);
    start(c, c->majority, c->n);
    pass(c, SEC(5));
}

/* --- scripts ---------------------------------------------------------------------------------- */

static void one_goes_back(struct scene *c)
{
    take_image(c, 0);
    pass(c, SEC(2) + draw(c, SEC(5)));
    cut_power(c, 0, 1);
    restore(c, 0, 1);
    start(c, 0, 1);
}

static void meets_nodes_that_are_behind(struct scene *c)
{
    forget_commits(c);
    start_wrong_majority(c);
    start(c, 1, c->majority);
}

static void crashes_again(struct scene *c)
{
    forget_commits(c);
    start_wrong_majority(c);
    for (unsigned i = 0; i < 12; i++) {
        if (i == 4)
            start(c, 1, c->majority);
        cut_power(c, 0, 1);
        host_start(c->at[0]);
        pass(c, draw(c, 2) ? draw(c, MS(100)) : draw(c, SEC(2)));
    }
}

static void goes_back_twice(struct scene *c)
{
    forget_commits(c);
    start_wrong_majority(c);
    cut_power(c, 0, 1);
    restore(c, 0, 1);
    start(c, 0, 1);
    pass(c, SEC(5));
    start(c, 1, c->majority);
}

/* It cannot record what it has learned, so its peers must not forget it. */
static void has_a_full_disk(struct scene *c)
{
    forget_commits(c);
    host_start(c->at[0]);
    c->at[0]->disk->full = true;
    start(c, c->majority, c->n);
    pass(c, KNOWN_AFTER);
    cut_power(c, 0, 1);
    c->at[0]->disk->full = false;
    start(c, 0, 1);
    pass(c, SEC(5));
    start(c, 1, c->majority);
}

/* Only the last place knows. Place 0 works with the others for a long time before the two meet. */
static void overtakes_what_is_known(struct scene *c)
{
    silence_raft(c);
    cut_power(c, 1, c->n - 1);
    take_image(c, 0);
    cut_power(c, 0, 1);
    start(c, 0, 1);
    pass(c, KNOWN_AFTER);
    cut_power(c, 0, c->n);
    restore(c, 0, 1);
    c->sim->loses = NULL;
    start(c, 0, c->n - 1);
    pass(c, SEC(5));
    cut_power(c, 0, 1);
    start(c, 0, 1);
    pass(c, SEC(5));
    start(c, c->n - 1, c->n);
}

/* A node that was away still knows the node's lost time, which is no reason to distrust it again. */
static void is_refilled_once(struct scene *c)
{
    take_image(c, 0);
    pass(c, KNOWN_AFTER);
    cut_power(c, 0, 1);
    cut_power(c, c->n - 1, c->n);
    restore(c, 0, 1);
    start(c, 0, 1);
    pass(c, SEC(10));
    cut_power(c, 1, c->majority);
    start(c, c->n - 1, c->n);
    pass(c, SEC(5));
    await_service(c);
    start(c, 1, c->majority);
}

/* The images are of different ages. */
static void take_images(struct scene *c, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        take_image(c, i);
        pass(c, KNOWN_AFTER);
    }
}

/* From now on the last place has all that is committed. */
static void commit_through_last(struct scene *c)
{
    cut_power(c, 0, c->n - c->majority);
    pass(c, SEC(5));
}

static void majority_goes_back(struct scene *c)
{
    take_images(c, c->majority);
    commit_through_last(c);
    cut_power(c, 0, c->n);
    restore(c, 0, c->majority);
    start(c, 0, c->majority);
    pass(c, SEC(5));
    start(c, c->majority, c->n);
}

/* They know nothing newer of each other, so only their patience at the start saves the others' data. */
static void majority_goes_back_to_one_moment(struct scene *c)
{
    for (unsigned i = 0; i < c->majority; i++)
        take_image(c, i);
    pass(c, KNOWN_AFTER);
    commit_through_last(c);
    cut_power(c, 0, c->n);
    restore(c, 0, c->majority);
    start(c, 0, c->majority);
    pass(c, SEC(1));
    start(c, c->majority, c->n);
}

static void all_go_back_but_for(struct scene *c, const char *kept)
{
    take_images(c, c->n - 1);
    commit_through_last(c);
    silence_raft(c);
    take_image(c, c->n - 1);
    pass(c, 2 * KNOWN_AFTER);
    cut_power(c, 0, c->n);
    for (unsigned i = 0; i < c->n; i++)
        image_restore(c->at[i], c->images[i], kept);
    c->sim->loses = NULL;
    isolate(c, c->n - 1, true);
    start(c, 0, c->n);
    pass(c, SEC(5));
    isolate(c, c->n - 1, false);
}

static void all_go_back(struct scene *c)
{
    all_go_back_but_for(c, NULL);
}

/* As on disks that ignore flushes, and have kept one write but not another. */
static void all_logs_go_back(struct scene *c)
{
    all_go_back_but_for(c, "/d/lives");
}

/* The last place is the spare one, so nothing is lost with it. */
static void a_machine_is_lost_too(struct scene *c)
{
    take_image(c, 0);
    pass(c, KNOWN_AFTER);
    cut_power(c, c->majority, c->n);
    pass(c, SEC(5));
    cut_power(c, 0, c->majority);
    restore(c, 0, 1);
    start(c, 0, c->majority);
    pass(c, SEC(10));
    CHECK(c->sim, !host_leader(c->sim), "it does not wait for all voters");
    cut_power(c, 0, 1);
    for (unsigned i = c->majority; i < c->n; i++)
        c->at[0]->vote_without[c->at[0]->n_vote_without++] = c->at[i]->id;
    start(c, 0, 1);
    await_service(c);
    start(c, c->majority, c->n);
}

/* Does every group have a settled membership, with a voter besides place 0? */
static bool is_dispensable(struct scene *c)
{
    for (uint32_t gid = 1; is_served(c) && gid <= c->sim->profile.groups; gid++) {
        const struct sim_node *leader = sim_node(c->sim, host_leader_of(c->sim, gid));
        const struct raft_conf *conf = &leader->seen[gid].conf, *own = &c->at[0]->seen[gid].conf;
        if (conf->n_outgoing + conf->n_learners > 0 || conf->n_voters < 2 || own->n_voters == 1)
            return false;
    }
    return is_served(c);
}

static void await_dispensable(struct scene *c)
{
    for (const uint64_t end = c->sim->now + 5 * PATIENCE; !is_dispensable(c); pass(c, MS(100)))
        CHECK(c->sim, c->sim->now < end, "the groups do not come to rest");
}

static void replicas_have_moved(struct scene *c)
{
    await_dispensable(c);
    take_image(c, 0);
    pass(c, 2 * KNOWN_AFTER);
    await_dispensable(c);
    cut_power(c, 0, c->n);
    restore(c, 0, 1);
    start(c, 0, c->n);
    pass(c, SEC(10));
}

static const struct script {
    const char *fact;
    void (*play)(struct scene *c);
    unsigned nodes; /* 0: three or five */
    bool moves;
} scripts[] = {
    {"one node goes back while the others serve", one_goes_back},
    {"it elects nobody with nodes that are behind", meets_nodes_that_are_behind},
    {"it crashes again and again", crashes_again},
    {"it goes back twice", goes_back_twice},
    {"its disk is full", has_a_full_disk},
    {"it has overtaken what its peer knows", overtakes_what_is_known},
    {"it is refilled only once", is_refilled_once, 5},
    {"its replicas have moved since the image", replicas_have_moved, .moves = true},
    {"a machine is lost too", a_machine_is_lost_too},
    {"a majority goes back", majority_goes_back},
    {"a majority goes back to one moment, and all start together",
     majority_goes_back_to_one_moment},
    {"all nodes go back", all_go_back},
    {"all logs go back", all_logs_go_back},
    {"one of two nodes goes back", one_goes_back, 2},
    {"both of two nodes go back", all_logs_go_back, 2},
};

/* --- runs ------------------------------------------------------------------------------------- */

static void await_idle(struct scene *c)
{
    struct sim *s = c->sim;
    for (const uint64_t end = s->now + PATIENCE; !clients_idle(s) || !arranger_idle(s);) {
        CHECK(s, s->now < end, "the clients do not finish");
        pass(c, MS(100));
    }
}

static void note_alarm(struct sim_node *sn, const char *text)
{
    *(bool *)sn->sim->user |= g_str_has_prefix(text, "went-back");
}

static void cast(struct scene *c, struct sim *s)
{
    *c = (struct scene){.sim = s, .n = s->n, .majority = s->n / 2 + 1};
    for (unsigned i = 0; i < c->n; i++) {
        const uint64_t k = draw(c, i + 1);
        c->at[i] = c->at[k];
        c->at[k] = &s->nodes[i];
    }
}

static void run(const struct script *script, uint64_t seed)
{
    const char *log = g_getenv("RAFTFS_SIM_LOG");
    g_autofree char *replay = g_strdup_printf(
        "RAFTFS_SEED=%" G_GUINT64_FORMAT " tests/sim/back_in_time 1 '%s'", seed, script->fact);
    struct profile profile = busy;
    profile.nodes = script->nodes ? script->nodes : seed % 2 ? 5 : 3;
    profile.groups = script->moves || seed % 3 ? 2 : 0;
    profile.homes = script->moves;
    if (seed / 6 % 2) /* a state transfer refills it */
        profile.keep_bytes = profile.keep_entries = 1;
    struct sim *s = sim_create(&(struct sim_options){.seed = seed,
                                                     .verbose = log && strcmp(log, "0") != 0,
                                                     .profile = &profile,
                                                     .replay = replay});
    struct scene c;
    bool was_noticed = false;
    s->options.profile = NULL; /* or the arranger would leave the groups to us */
    s->on_log = note_alarm;
    s->user = &was_noticed;
    arranger_init(s);
    fault_heal(s); /* no faults but ours */
    cast(&c, s);
    pass(&c, SEC(8));
    script->play(&c);
    pass(&c, SEC(5));
    clients_last_ops(s);
    arranger_last(s);
    await_idle(&c);
    clients_audit(s);
    await_idle(&c);
    sim_settle(s);
    sim_judge(s);
    CHECK(s, was_noticed, "no node has noticed that it went back");
    for (unsigned i = 0; i < c.n; i++)
        image_free(c.images[i]);
    sim_destroy(s);
}

int main(int argc, char **argv)
{
    const char *given = g_getenv("RAFTFS_SEED");
    const uint64_t first = given ? g_ascii_strtoull(given, NULL, 10) : draw_seed(32);
    const uint64_t count = argc > 1 ? g_ascii_strtoull(argv[1], NULL, 10) : 3;
    trace_catch_signals();
    for (const struct script *script = scripts; script < scripts + ARRAY_LEN(scripts); script++) {
        if (argc > 2 && !strstr(script->fact, argv[2]))
            continue;
        for (uint64_t seed = first; seed < first + count; seed++)
            run(script, seed);
        printf("seed %" G_GUINT64_FORMAT ": nothing is lost where %s\n", first, script->fact);
    }
    return 0;
}
