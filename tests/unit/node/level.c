/* SPDX-License-Identifier: Apache-2.0 */
/* The cluster's feature level: when it rises, who hears of it, who is refused then. */
#include "cluster/base/level.h"
#include "cluster/node/member/level.h"
#include "cluster/node/replica/group.h"
#include "tests/unit/node/operator.h"

/* A program of the last release. */
static struct test_client *old_program(struct cluster *c, unsigned id, enum role role)
{
    char text[LEVELS_TEXT_MAX];
    const struct net_peer peer = {.role = role, .text = "an old client"};
    const struct msg_hello hello = {
        .protocol = HELLO_PROTOCOL,
        .cluster = CLUSTER_ID,
        .software = levels_say(&(struct levels){LEVEL_FIRST, LEVEL_OLDEST, 0}, text)};
    struct test_client *k = client_raw(c, id, &peer);
    struct enc e = {0};
    FRAME(&e, hello, 0, &hello);
    client_send(k, &e);
    return k;
}

static struct test_client *old_client(struct cluster *c, unsigned id)
{
    return old_program(c, id, ROLE_CLIENT);
}

static bool all_at(struct cluster *c, unsigned level)
{
    for (unsigned i = 0; i < c->n; i++)
        if (c->nodes[i].node && level_reported(c->nodes[i].node) != level)
            return false;
    return true;
}

static struct cluster *of_old_nodes(unsigned n)
{
    struct cluster *c =
        cluster_create(&(struct cluster_options){.n = n, .level_max = LEVEL_OLDEST});
    EVENTUALLY(c, cluster_leader(c) != 0);
    cluster_run(c, 100);
    assert_true(all_at(c, LEVEL_OLDEST));
    c->options.level_max = 0;
    return c;
}

static void upgrade(struct cluster *c, unsigned id)
{
    cluster_kill(c, id);
    cluster_start(c, id);
}

/* As long as the level might take to rise, it does not. */
static void stays_down(struct cluster *c)
{
    EVENTUALLY(c, cluster_leader(c) != 0);
    cluster_run(c, 300);
    EVENTUALLY(c, cluster_leader(c) != 0);
    assert_true(all_at(c, LEVEL_OLDEST));
}

TEST(a_new_cluster_has_the_newest_level_at_once)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    EVENTUALLY(c, cluster_leader(c) != 0);
    cluster_run(c, 10);
    assert_true(all_at(c, LEVEL_NEWEST));
    cluster_destroy(c);
}

TEST(a_lone_node_has_it_too)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 1});
    EVENTUALLY(c, cluster_leader(c) != 0);
    cluster_run(c, 5);
    assert_true(all_at(c, LEVEL_NEWEST));
    cluster_destroy(c);
}

TEST(the_level_rises_when_the_last_member_is_upgraded)
{
    struct cluster *c = of_old_nodes(3);
    upgrade(c, 1);
    upgrade(c, 2);
    stays_down(c);
    upgrade(c, 3);
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    cluster_destroy(c);
}

TEST(a_member_that_is_away_keeps_the_level_down)
{
    struct cluster *c = of_old_nodes(3);
    cluster_kill(c, 3);
    upgrade(c, 1);
    upgrade(c, 2);
    cluster_run(c, 10000 / TICK_MS); /* longer than one that was never met */
    stays_down(c);
    cluster_start(c, 3);
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    cluster_destroy(c);
}

TEST(a_learner_that_is_older_keeps_the_level_down)
{
    struct cluster *c = of_old_nodes(1);
    c->options.level_max = LEVEL_OLDEST;
    unsigned id = cluster_join(c);
    DONE(add(c, id));
    c->options.level_max = 0;
    upgrade(c, 1);
    stays_down(c);
    upgrade(c, id);
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    cluster_destroy(c);
}

/* The first step of an addition, as if the leader had failed after it. */
static void log_only_the_record(struct cluster *c, unsigned id)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const char *address = arena_printf(&c->arena, "node:%u", id);
    const struct msg_node_record m = {
        .node = id, .state = NODE_MEMBER, .address = bytes_str(address)};
    struct group *g = node_group(c->nodes[cluster_leader(c) - 1].node, 0);
    enc_node_record(&e, &m);
    T_OK(group_propose(g, KV_CMD_NODE, enc_view(&e), NULL));
    EVENTUALLY(c, kv_node(g->kv, id) != NULL);
}

TEST(a_node_whose_addition_was_interrupted_does_not_keep_the_level_down)
{
    struct cluster *c = of_old_nodes(1);
    unsigned id = cluster_join(c);
    log_only_the_record(c, id);
    cluster_kill(c, id);
    upgrade(c, 1);
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    cluster_destroy(c);
}

TEST(the_last_older_node_learns_of_its_removal_before_the_level_rises)
{
    struct cluster *c = of_old_nodes(3);
    upgrade(c, 1);
    upgrade(c, 2);
    stays_down(c);
    DONE(remove_node(c, 3));
    EVENTUALLY(c, c->nodes[2].removed[0] != 0);
    EVENTUALLY(c, node_level(c->nodes[0].node) == LEVEL_NEWEST);
    cluster_destroy(c);
}

TEST(an_older_mount_keeps_the_level_down_until_its_session_ends)
{
    struct cluster *c = of_old_nodes(1);
    uint64_t session = client_open_session(old_client(c, 1));
    upgrade(c, 1);
    EVENTUALLY(c, cluster_leader(c) != 0);
    struct test_client *k = old_client(c, 1);
    const struct msg_keepalive alive = {session};
    const struct msg_session_close end = {session};
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(frame_status(c, client_wait(k, CLIENT_ASK(k, keepalive, &alive)), NULL),
                         0);
        cluster_run(c, SESSION_KEEPALIVE_MS / TICK_MS);
    }
    assert_true(all_at(c, LEVEL_OLDEST));
    client_wait(k, CLIENT_ASK(k, session_close, &end));
    client_hang_up(k);
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    cluster_destroy(c);
}

/* It only reads, so that it has no session, and not at the leader. */
TEST(an_older_reader_at_any_node_keeps_the_level_down_until_it_goes)
{
    struct cluster *c = of_old_nodes(3);
    for (unsigned id = 1; id <= 3; id++)
        upgrade(c, id);
    struct test_client *k = old_client(c, 3);
    stays_down(c);
    client_hang_up(k);
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    cluster_destroy(c);
}

/* It meets nothing that goes by levels. */
TEST(a_guest_of_the_last_release_stays_while_the_level_rises)
{
    struct cluster *c = of_old_nodes(3);
    for (unsigned id = 1; id <= 3; id++)
        upgrade(c, id);
    struct test_client *k = old_program(c, 3, ROLE_GUEST);
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    cluster_run(c, 10);
    assert_false(client_closed(k));
    cluster_destroy(c);
}

/* It may be an old one. */
TEST(a_session_that_is_not_heard_keeps_the_level_down)
{
    struct cluster *c = of_old_nodes(1);
    uint64_t session = client_open_session(client_connect(c, 1, ROLE_CLIENT, false));
    upgrade(c, 1);
    stays_down(c);
    struct test_client *k = client_connect(c, 1, ROLE_CLIENT, false);
    const struct msg_keepalive alive = {session};
    client_wait(k, CLIENT_ASK(k, keepalive, &alive));
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    cluster_destroy(c);
}

TEST(clients_that_are_connected_hear_of_the_new_level)
{
    struct cluster *c = of_old_nodes(1);
    upgrade(c, 1);
    struct test_client *k = client_connect(c, 1, ROLE_CLIENT, false);
    struct msg_level m;
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    cluster_run(c, 2);
    T_OK(dec_level(client_told(k, MSG_level), &c->arena, &m));
    assert_int_equal(m.level, LEVEL_NEWEST);
    assert_false(client_closed(k));
    cluster_destroy(c);
}

TEST(an_older_program_is_refused_after_the_rise)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 1});
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    struct test_client *k = old_client(c, 1);
    cluster_run(c, 2);
    assert_true(client_closed(k));
    T_CONTAINS(c->nodes[0].log->str,
               arena_printf(&c->arena, "uses feature level %d; upgrade raftfs on this machine",
                            LEVEL_NEWEST));
    cluster_destroy(c);
}

TEST(an_older_node_is_refused_after_the_rise_and_takes_part_again_when_upgraded)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    c->options.level_max = LEVEL_OLDEST;
    unsigned id = cluster_join(c);
    DONE(add(c, id));
    cluster_run(c, 300);
    assert_int_equal(cluster_status(c, id).commit, 0);
    T_CONTAINS(c->nodes[id - 1].log->str, "upgrade raftfs on this machine");
    struct test_client *k = client_connect(c, id, ROLE_CLIENT, false);
    struct msg_node_status_reply reply;
    struct frame f = client_wait(k, CLIENT_ASK(k, node_status, &(struct msg_node_status){0}));
    T_OK(dec_node_status_reply(f.body, &c->arena, &reply));
    T_CONTAINS(arena_printf(&c->arena, "%.*s", (int)reply.note.n, (const char *)reply.note.p),
               "too old for this cluster");
    c->options.level_max = 0;
    upgrade(c, id);
    EVENTUALLY(c, has_all(c, id));
    cluster_destroy(c);
}

TEST(the_level_is_known_at_a_start)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 1});
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    cluster_kill(c, 1);
    cluster_start(c, 1);
    assert_true(all_at(c, LEVEL_NEWEST));
    cluster_destroy(c);
}

TEST(the_level_rises_without_a_first_member_that_was_never_met)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    cluster_kill(c, 3);
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    c->options.level_max = LEVEL_OLDEST;
    cluster_start(c, 3);
    EVENTUALLY(c, cluster_logged(c, 3, "upgrade raftfs on this machine"));
    c->options.level_max = 0;
    upgrade(c, 3);
    EVENTUALLY(c, has_all(c, 3));
    cluster_destroy(c);
}

/* --- holds ------------------------------------------------------------------------------------ */

static uint64_t ask_hold(struct test_client *k, const char *value)
{
    const struct msg_record_set m = {bytes_str(LEVEL_HOLD_RECORD), RECORD_ANY, bytes_str(value)};
    return CLIENT_ASK(k, record_set, &m);
}

static struct cluster *upgraded_and_held(void)
{
    struct cluster *c =
        cluster_create(&(struct cluster_options){.n = 3, .level_max = LEVEL_OLDEST});
    EVENTUALLY(c, all_at(c, LEVEL_OLDEST));
    struct test_client *k = client_at_leader(c, ROLE_ADMIN);
    DONE(status_of(c, client_wait(k, ask_hold(k, "yes"))));
    c->options.level_max = 0;
    for (unsigned id = 1; id <= 3; id++)
        upgrade(c, id);
    EVENTUALLY(c, cluster_leader(c) != 0);
    cluster_run(c, 300);
    return c;
}

TEST(a_held_level_rises_only_when_the_hold_ends)
{
    struct cluster *c = upgraded_and_held();
    assert_true(all_at(c, LEVEL_OLDEST));
    struct test_client *k = client_at_leader(c, ROLE_ADMIN);
    DONE(status_of(c, client_wait(k, ask_hold(k, ""))));
    EVENTUALLY(c, all_at(c, LEVEL_NEWEST));
    cluster_destroy(c);
}

/* A proposal that ends the hold is applied, while the next hold waits for the followers' disks. */
TEST(a_hold_counts_before_it_is_committed)
{
    struct cluster *c = upgraded_and_held();
    struct test_client *k = client_at_leader(c, ROLE_ADMIN);
    const unsigned leader = cluster_leader(c);
    const uint64_t end = ask_hold(k, "");
    while (!client_has(k, end))
        if (!cluster_rounds(c, 1) && !client_has(k, end))
            cluster_tick(c);
    for (unsigned id = 1; id <= 3; id++)
        cluster_hold_syncs(c, id, id != leader);
    const uint64_t hold = ask_hold(k, "yes");
    (void)cluster_rounds(c, 10);
    cluster_run(c, 5);
    for (unsigned id = 1; id <= 3; id++)
        cluster_hold_syncs(c, id, false);
    DONE(status_of(c, client_wait(k, hold)));
    cluster_run(c, 100);
    assert_true(all_at(c, LEVEL_OLDEST));
    cluster_destroy(c);
}

T_MAIN()

/* The running process of node 1 seems to dial node 3 again. */
static struct test_client *second_dial(struct cluster *c)
{
    char text[LEVELS_TEXT_MAX];
    const struct net_peer peer = {.role = ROLE_NODE, .node = 1, .text = "a second dial"};
    const struct msg_hello hello = {
        .protocol = HELLO_PROTOCOL,
        .cluster = CLUSTER_ID,
        .node = 1,
        .incarnation = c->nodes[0].incarnation,
        .started = c->nodes[0].node->started_wall_ns,
        .software = levels_say(&(struct levels){LEVEL_FIRST, LEVEL_OLDEST, LEVEL_OLDEST}, text)};
    struct test_client *k = client_raw(c, 3, &peer);
    struct enc e = {0};
    FRAME(&e, hello, 0, &hello);
    client_send(k, &e);
    return k;
}

TEST(a_dial_of_the_last_release_replaces_a_link_only_once_it_is_used)
{
    struct cluster *c = of_old_nodes(3);
    struct test_client *astray = second_dial(c), *meant = second_dial(c), *late = second_dial(c);
    (void)CLIENT_ASK(astray, status, &(struct msg_status){.status = ERR_WRONG_CLUSTER});
    client_hang_up(astray);
    cluster_run(c, 5);
    assert_false(cluster_logged(c, 3, "link node=1 peer=\"a second dial\""));
    (void)CLIENT_ASK(meant, clock, &(struct msg_clock){.asked = 1});
    (void)CLIENT_ASK(late, clock, &(struct msg_clock){.asked = 1});
    EVENTUALLY(c, client_closed(late));
    assert_true(cluster_logged(c, 3, "link node=1 peer=\"a second dial\""));
    assert_false(client_closed(meant));
    cluster_destroy(c);
}
