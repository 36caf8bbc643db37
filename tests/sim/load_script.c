/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/load_script.h"
#include "tests/lib/draw.h"

unsigned a_follower(struct sim *s)
{
    return (host_leader(s) + (unsigned)rng_below(&s->rng, s->n - 1)) % s->n + 1;
}

struct raft_status status_of(struct sim *s, unsigned id, uint32_t gid)
{
    struct raft_status st = {0};
    if (sim_node(s, id)->node)
        (void)node_group_status(sim_node(s, id)->node, gid, &st);
    return st;
}

uint64_t sum_of_terms(struct sim *s)
{
    uint64_t sum = 0;
    for (uint32_t gid = 0; gid <= s->profile.groups; gid++) {
        raft_term term = 0;
        for (unsigned id = 1; id <= s->n; id++)
            term = MAX(term, status_of(s, id, gid).term);
        sum += term;
    }
    return sum;
}

struct bulk_writer *writer(struct sim *s, unsigned i)
{
    return g_ptr_array_index(s->writers, i);
}

struct bulk_writer *add_writer(struct sim *s, unsigned n, unsigned machine, uint32_t bytes)
{
    struct bulk_writer *w = bulk_add(s, machine, bytes);
    while (s->profile.groups > 0 && check_owner_of(s, w->shard) != 1 + n % s->profile.groups)
        w->shard--;
    return w;
}

void await_sessions(struct sim *s)
{
    for (unsigned i = 0; i < s->writers->len; i++)
        AWAIT(s, SEC(15), writer(s, i)->client->session > 0);
}

void reset_writers(struct sim *s)
{
    for (unsigned i = 0; i < s->writers->len; i++)
        writer(s, i)->answers = writer(s, i)->written = writer(s, i)->longest_gap = 0;
}

uint64_t longest_hold(struct sim *s)
{
    uint64_t held = 0;
    for (unsigned i = 0; i < s->writers->len; i++)
        if (writer(s, i)->bytes == SMALL_BYTES)
            held = MAX(held, writer(s, i)->longest_gap);
    return held;
}

/* --- runs ------------------------------------------------------------------------------------- */

uint64_t script_seed(void)
{
    const char *given = g_getenv("RAFTFS_SEED");
    return given ? g_ascii_strtoull(given, NULL, 10) : draw_seed(32);
}

/* What a run's options point to. */
struct borrowed {
    struct profile profile;
    char replay[200];
};

struct sim *script_create(const char *program, const char *name, uint64_t seed,
                          struct profile profile)
{
    const char *log = g_getenv("RAFTFS_SIM_LOG");
    struct borrowed *b = g_new(struct borrowed, 1);
    profile.lease = 1000;
    profile.flush_log_bytes = MIB(4);
    profile.segment_bytes = MIB(2);
    profile.link_rate = RATE;
    profile.net_delay = profile.net_jitter = US(100);
    profile.sync_time = MS(1);
    b->profile = profile;
    g_snprintf(b->replay, sizeof(b->replay), "RAFTFS_SEED=%" G_GUINT64_FORMAT " tests/sim/%s %s",
               seed, program, name);
    struct sim *s = sim_create(&(struct sim_options){.seed = seed,
                                                     .verbose = log && strcmp(log, "0") != 0,
                                                     .profile = &b->profile,
                                                     .replay = b->replay});
    s->quiet = true;
    return s;
}

void script_destroy(struct sim *s)
{
    struct borrowed *b = container_of(s->options.profile, struct borrowed, profile);
    sim_destroy(s);
    g_free(b);
}

static bool each_group_has_its_own_leader(struct sim *s)
{
    unsigned leaders = 0;
    for (uint32_t gid = 1; gid <= s->profile.groups; gid++)
        leaders |= 1U << host_leader_of(s, gid);
    return (unsigned)__builtin_popcount(leaders >> 1) == s->profile.groups;
}

void script_set_up(struct sim *s)
{
    arranger_spread(s);
    AWAIT(s, SEC(120), host_leader(s) && arranger_idle(s) && each_group_has_its_own_leader(s));
    for (unsigned i = 0; i < MAX(s->profile.groups, 1); i++)
        add_writer(s, i, 0, SMALL_BYTES);
    await_sessions(s);
    for (unsigned i = 0; i < s->writers->len; i++)
        writer(s, i)->window = 1;
}

void script_wind_down(struct sim *s)
{
    s->loses = NULL;
    fault_heal(s);
    bulk_last(s);
    for (unsigned id = 1; id <= s->n; id++) {
        bandwidth_set(s, id, FAST);
        sim_node(s, id)->disk->rate = 0;
        sim_node(s, id)->distance = 0;
    }
    AWAIT(s, SEC(10), clients_idle(s));
    sim_settle(s);
}
