/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Detours without other faults, so that more can be demanded than in a drawn run.
 *
 *     detours          fresh seeds; RAFTFS_SEED=n replays, RAFTFS_SIM_LOG=1 prints everything
 */
#include <stdio.h>
#include "cluster/node/link/detour_list.h"
#include "cluster/node/link/forward.h"
#include "cluster/node/link/peer.h"
#include "tests/lib/draw.h"
#include "tests/sim/client.h"
#include "tests/sim/cuts.h"

#define SEEDS 4

static void pass(struct sim *s, uint64_t time)
{
    sim_step(s, s->now + time);
}

static const struct conn *link_of(struct sim *s, unsigned a, unsigned b)
{
    const struct conn *link = peer_find(sim_node(s, a)->node, b)->link;
    CHECK(s, link, "n%u has no link to n%u", a, b);
    return link;
}

static void check_only_cuts_have_detours(struct sim *s)
{
    for (unsigned a = 1; a <= s->n; a++)
        for (unsigned b = 1; b <= s->n; b++)
            CHECK(s, a == b || (link_of(s, a, b)->via != 0) == net_is_cut(s, a, b),
                  "n%u reaches n%u on the wrong path", a, b);
}

/* --- between nodes ---------------------------------------------------------------------------- */

static void nodes_that_pause_or_restart_cause_no_detour(struct sim *s)
{
    for (unsigned i = 0; i < 12; i++) {
        struct sim_node *sn = &s->nodes[rng_below(&s->rng, s->n)];
        uint64_t time = sim_spread(&s->rng, MS(700));
        if (i % 3 == 0) {
            host_pause(sn, time);
        } else {
            host_stop(sn, i % 3 == 1 ? END_KILLED : END_POWER_LOSS);
            host_restart_later(sn, time);
        }
        pass(s, time + MS(100));
        CHECK(s, !sn->node || detour_list(sn->node).n_all == 0, "a sound network has a detour");
    }
}

static void a_link_in_use_is_bridged_within_three_seconds(struct sim *s)
{
    unsigned a = host_leader(s), b = a % s->n + 1;
    net_block(s, a, b, true);
    pass(s, SEC(3));
    check_only_cuts_have_detours(s);
}

static void a_link_for_state_transfers_takes_the_detour_from_either_side(struct sim *s)
{
    net_block(s, 1, 2, true);
    pass(s, SEC(10));
    uint64_t before = s->counters.forwarded;
    for (unsigned id = 1; id <= 2; id++) {
        struct node *n = sim_node(s, id)->node;
        (void)conn_dial(n, peer_find(n, 3 - id), HELLO_BULK);
    }
    pass(s, MS(200));
    CHECK(s, s->counters.forwarded == before + 2, "it is dialed directly");
}

static void an_idle_detour_stays(struct sim *s)
{
    net_block(s, s->n, s->n - 1, true);
    pass(s, SEC(10));
    uint64_t token = link_of(s, s->n, s->n - 1)->token;
    pass(s, SEC(15));
    CHECK(s, link_of(s, s->n, s->n - 1)->token == token, "the detour was dialed again");
}

static void a_third_node_that_hangs_is_replaced(struct sim *s)
{
    if (s->n < 4)
        return;
    net_block(s, 2, 1, true);
    pass(s, SEC(10));
    uint32_t first = link_of(s, 1, 2)->via;
    host_pause(sim_node(s, first), SEC(5));
    pass(s, SEC(4));
    CHECK(s, link_of(s, 1, 2)->via != first, "the detour stays with n%u", first);
}

static void lasting_cuts_end_no_session_and_heal_no_node(struct sim *s)
{
    cuts_begin(s);
    pass(s, SEC(15));
    check_only_cuts_have_detours(s);
    pass(s, MS(SESSION_TIMEOUT_MS));
    clients_last_ops(s);
    arranger_last(s);
    for (uint64_t end = s->now + SEC(30); !clients_idle(s) || !arranger_idle(s); pass(s, MS(100)))
        CHECK(s, s->now < end, "requests or shard moves do not finish");
    CHECK(s, s->counters.sessions_lost == 0, "a session has expired");
    CHECK(s, s->counters.heals_begun + s->counters.voters_demoted == 0, "a node was healed");
    sim_judge(s);
}

static void mended_links_are_direct_again(struct sim *s)
{
    cuts_begin(s);
    pass(s, SEC(15));
    cuts_end(s);
    pass(s, SEC(6));
    check_only_cuts_have_detours(s);
}

/* --- what the third node allows --------------------------------------------------------------- */

static void on_open(struct net_user *u, struct net_conn *nc)
{
    net_user_hello(nc, HELLO_MAIN);
}

static void on_frame(struct net_user *u, struct net_conn *nc, const struct frame *f)
{
}

static void on_close(struct net_user *u, struct net_conn *nc)
{
}

static struct net_user client = {ROLE_CLIENT, on_open, on_frame, on_close, 1};
static struct net_user admin = {ROLE_ADMIN, on_open, on_frame, on_close, 2};
static struct net_user guest = {ROLE_GUEST, on_open, on_frame, on_close, 3};
static struct net_user local = {ROLE_NONE, on_open, on_frame, on_close, 0};

/* How many of so many connections n1 forwards. */
static uint64_t forwarded(struct sim *s, struct net_user *u, unsigned to, uint64_t started,
                          unsigned count)
{
    uint64_t before = s->counters.forwarded;
    for (unsigned i = 0; i < count; i++)
        (void)net_user_dial_via(s, u, to, 1, started);
    pass(s, MS(200));
    return s->counters.forwarded - before;
}

static void only_valid_certificates_are_forwarded(struct sim *s)
{
    struct node *n = sim_node(s, 1)->node;
    CHECK(s, forwarded(s, &client, 2, 0, 1), "a client is refused");
    CHECK(s, !forwarded(s, &guest, 2, 0, 1), "a guest is forwarded");
    CHECK(s, !forwarded(s, &local, 2, 0, 1), "a Unix socket is forwarded");
    n->revoked[n->n_revoked++] = client.key;
    CHECK(s, !forwarded(s, &client, 2, 0, 1), "a revoked certificate is forwarded");
}

static void only_the_offered_process_of_a_member_is_a_target(struct sim *s)
{
    uint64_t started = sim_node(s, 2)->node->started_wall_ns;
    CHECK(s, forwarded(s, &client, 2, started, 1), "a member is no target");
    CHECK(s, !forwarded(s, &client, 2, started - 1, 1), "a later process is a target");
    CHECK(s, !forwarded(s, &client, s->n + 1, 0, 1), "a stranger is a target");
    CHECK(s, !forwarded(s, &client, 1, 0, 1), "the third node is its own target");
}

static void forwarded_connections_are_limited(struct sim *s)
{
    uint64_t first = forwarded(s, &client, 2, 0, FORWARDS_MAX);
    CHECK(s, first == FORWARDS_PER_CERTIFICATE_MAX, "one certificate gets %u", (unsigned)first);
    uint64_t all = first + forwarded(s, &admin, 2, 0, FORWARDS_MAX);
    CHECK(s, all == FORWARDS_OF_CLIENTS_MAX, "all clients get %u", (unsigned)all);
}

/* --- runs ------------------------------------------------------------------------------------- */

static const struct {
    void (*play)(struct sim *s);
    bool busy; /* with clients, groups and moving shards */
} scripts[] = {
    {nodes_that_pause_or_restart_cause_no_detour},
    {a_link_in_use_is_bridged_within_three_seconds},
    {a_link_for_state_transfers_takes_the_detour_from_either_side},
    {an_idle_detour_stays},
    {a_third_node_that_hangs_is_replaced},
    {lasting_cuts_end_no_session_and_heal_no_node, true},
    {mended_links_are_direct_again},
    {only_valid_certificates_are_forwarded},
    {only_the_offered_process_of_a_member_is_a_target},
    {forwarded_connections_are_limited},
};

static void run(uint64_t seed, void (*play)(struct sim *s), bool busy)
{
    const char *log = g_getenv("RAFTFS_SIM_LOG");
    g_autofree char *replay =
        g_strdup_printf("RAFTFS_SEED=%" G_GUINT64_FORMAT " tests/sim/detours", seed);
    const struct profile profile = {
        .nodes = 3 + (unsigned)(seed % SEEDS),
        .groups = busy ? 3 : 0,
        .wide = busy ? 300 : 0,
        .heal_after_s = busy ? 10 : 0,
        .arrange_pause = SEC(3),
        .clients = busy ? 3 : 0,
        .ops_per_client = 300,
        .window = 2,
        .think = MS(400),
        .drift_ppm = 5000,
        .flush_log_bytes = KIB(64),
        .segment_bytes = KIB(64),
        .net_delay = MS(1),
        .net_jitter = MS(1),
        .sync_time = MS(1),
    };
    struct sim *s = sim_create(&(struct sim_options){.seed = seed,
                                                     .verbose = log && strcmp(log, "0") != 0,
                                                     .profile = &profile,
                                                     .replay = replay});
    s->quiet = true;
    s->options.profile = NULL; /* or the arranger would leave the groups to us */
    arranger_init(s);
    pass(s, SEC(8) + rng_below(&s->rng, SEC(5)));
    play(s);
    sim_destroy(s);
}

int main(void)
{
    const char *given = g_getenv("RAFTFS_SEED");
    trace_catch_signals();
    if (!given) /* a node starts while a third one still has a link to its earlier process */
        run(6, nodes_that_pause_or_restart_cause_no_detour, false);
    for (unsigned i = 0; i < (given ? 1 : SEEDS); i++) {
        uint64_t seed = given ? g_ascii_strtoull(given, NULL, 10) : draw_seed(32) * SEEDS + i;
        for (size_t k = 0; k < ARRAY_LEN(scripts); k++)
            run(seed, scripts[k].play, scripts[k].busy);
        printf("seed %" G_GUINT64_FORMAT ": ok\n", seed);
    }
    return 0;
}
