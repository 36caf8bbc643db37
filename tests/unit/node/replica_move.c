/* SPDX-License-Identifier: Apache-2.0 */
/* Replicas that move to other nodes while their group serves (replica_move.h). */
#include "cluster/node/member/replica_drop.h"
#include "cluster/node/link/route.h"
#include "cluster/node/replica/damage.h"
#include "tests/unit/node/multi.h"

struct answer {
    unsigned status;
    const char *detail;
};

static struct answer ask_home(struct cluster *c, unsigned gid, const char *nodes)
{
    struct group_member members[16];
    struct msg_group_home m = {.gid = gid, .members = members};
    struct msg_status s;
    for (; *nodes; nodes++)
        members[m.n_members++].node = (uint32_t)(*nodes - '0');
    EVENTUALLY(c, cluster_leader(c) != 0);
    struct test_client *k = client_connect(c, cluster_leader(c), ROLE_ADMIN, false);
    struct frame f = client_wait(k, CLIENT_ASK(k, group_home, &m));
    client_hang_up(k);
    assert_int_equal(f.type, MSG_status);
    T_OK(dec_status(f.body, &c->arena, &s));
    return (struct answer){
        s.status, arena_printf(&c->arena, "%.*s", (int)s.detail.n, (const char *)s.detail.p)};
}

/* "v124": voters of the group, as its leader has it; learners follow as "l3". */
static const char *conf_of(struct cluster *c, unsigned gid)
{
    unsigned at = multi_leader(c, gid);
    if (at == 0)
        return "none";
    const struct raft_conf *conf = raft_get_conf(node_group(c->nodes[at - 1].node, gid)->raft);
    GString *s = g_string_new("v");
    for (unsigned id = 1; id <= c->n; id++)
        for (unsigned i = 0; i < conf->n_voters; i++)
            if (conf->voters[i] == id)
                g_string_append_printf(s, "%u", id);
    if (conf->n_learners || conf->n_outgoing)
        g_string_append(s, "...");
    const char *text = arena_printf(&c->arena, "%s", s->str);
    g_string_free(s, TRUE);
    return text;
}

static bool is_held(struct cluster *c, unsigned gid, const char *nodes)
{
    unsigned at = cluster_leader(c);
    if (at == 0)
        return false;
    const struct kv_group *row = kv_group(node_group(c->nodes[at - 1].node, 0)->kv, gid);
    GString *s = g_string_new("");
    for (unsigned i = 0; i < row->n_held; i++)
        g_string_append_printf(s, "%u", row->held[i]);
    bool same = strcmp(s->str, nodes) == 0;
    g_string_free(s, TRUE);
    return same;
}

#define LIVES_AT(c, gid, nodes)                                                                    \
    EVENTUALLY(c, strcmp(conf_of(c, gid), "v" nodes) == 0 && is_held(c, gid, nodes))

/* Five nodes; group 1 owns all shards, on nodes 1, 2 and 3, and has some data. */
static struct cluster *with_data(uint64_t *ret_client)
{
    struct cluster *c = multi_serving(5, 1);
    multi_change(c, CONFIG_JOIN, 0, "1");
    EVENTUALLY(c, multi_settled(c));
    *ret_client = multi_session(c);
    for (unsigned i = 0; i < 20; i++)
        assert_int_equal(multi_put(c, *ret_client, i + 1, i % TEST_SHARDS, "key",
                                   bytes_str(arena_printf(&c->arena, "value %u", i))),
                         0);
    return c;
}

static void has_data(struct cluster *c)
{
    for (unsigned i = 4; i < 20; i++)
        assert_string_equal(multi_get(c, i % TEST_SHARDS, "key"),
                            arena_printf(&c->arena, "value %u", i));
}

TEST(a_replica_moves_to_another_node)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    assert_int_equal(ask_home(c, 1, "124").status, 0);
    LIVES_AT(c, 1, "124");
    has_data(c);
    cluster_destroy(c);
}

TEST(a_whole_group_moves_its_leader_too)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    assert_int_equal(ask_home(c, 1, "45").status, 0);
    LIVES_AT(c, 1, "45");
    for (unsigned id = 1; id <= 2; id++)
        cluster_kill(c, id); /* group 0 has n3, n4, n5 left */
    has_data(c);
    assert_int_equal(multi_put(c, client, 100, 3, "key", bytes_str("new")), 0);
    assert_string_equal(multi_get(c, 3, "key"), "new");
    cluster_destroy(c);
}

TEST(a_group_gets_more_replicas_and_fewer)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    assert_int_equal(ask_home(c, 1, "12345").status, 0);
    LIVES_AT(c, 1, "12345");
    assert_int_equal(ask_home(c, 1, "5").status, 0);
    LIVES_AT(c, 1, "5");
    has_data(c);
    cluster_destroy(c);
}

TEST(a_dead_nodes_replica_is_replaced)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    unsigned dead = multi_leader(c, 1);
    cluster_kill(c, dead);
    const char *home = dead == 1 ? "234" : dead == 2 ? "134" : "124";
    assert_int_equal(ask_home(c, 1, home).status, 0);
    EVENTUALLY(c, strcmp(conf_of(c, 1), arena_printf(&c->arena, "v%s", home)) == 0);
    has_data(c);
    cluster_destroy(c);
}

TEST(a_replica_moves_though_another_one_is_dead)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    unsigned dead = multi_leader(c, 1) == 3 ? 2 : 3;
    cluster_kill(c, dead);
    const char *home = dead == 3 ? "134" : "124";
    assert_int_equal(ask_home(c, 1, home).status, 0);
    EVENTUALLY(c, strcmp(conf_of(c, 1), arena_printf(&c->arena, "v%s", home)) == 0);
    has_data(c);
    cluster_destroy(c);
}

static bool no_snapshot(void *ctx, unsigned from, unsigned to, const struct frame *f)
{
    return f->type != MSG_snap_delta;
}

/* Node 3 answers, but it lacks more than the others find again in their logs, and no snapshot
 * arrives. */
static struct cluster *three_lags(uint64_t *ret_client)
{
    struct cluster *c = with_data(ret_client);
    c->options.flush_log_bytes = 500;
    cluster_restart(c);
    cluster_kill(c, 3);
    static const uint8_t value[KIB(512)];
    for (unsigned i = 0; i <= WAL_OLD_BYTES / sizeof(value); i++)
        assert_int_equal(
            multi_put(c, *ret_client, 30 + i, 3, "key", bytes_of(value, sizeof(value))), 0);
    for (unsigned id = 1; id <= 2; id++)
        cluster_kill(c, id);
    c->watch = no_snapshot;
    for (unsigned id = 1; id <= 3; id++)
        cluster_start(c, id);
    EVENTUALLY(c, multi_leader(c, 1) != 0);
    cluster_run(c, 2 * ELECTION_TICKS);
    return c;
}

TEST(no_replica_leaves_while_the_quorum_would_need_one_that_lags)
{
    uint64_t client;
    struct cluster *c = three_lags(&client);
    const char *home = multi_leader(c, 1) == 1 ? "13" : "23";
    assert_int_equal(ask_home(c, 1, home).status, 0);
    cluster_run(c, 200);
    assert_string_equal(conf_of(c, 1), "v123");
    assert_int_equal(multi_put(c, client, 100, 3, "key", bytes_str("new")), 0);
    c->watch = NULL;
    EVENTUALLY(c, strcmp(conf_of(c, 1), arena_printf(&c->arena, "v%s", home)) == 0);
    assert_string_equal(multi_get(c, 3, "key"), "new");
    cluster_destroy(c);
}

/* Any leader goes on from what is applied. */
TEST(any_node_may_die_at_any_step)
{
    for (unsigned victim = 1; victim <= 5; victim++)
        for (unsigned ticks = 0; ticks <= 60; ticks += 6) {
            uint64_t client;
            struct cluster *c = with_data(&client);
            assert_int_equal(ask_home(c, 1, "345").status, 0);
            cluster_run(c, ticks);
            cluster_kill(c, victim);
            cluster_run(c, 50);
            cluster_start(c, victim);
            LIVES_AT(c, 1, "345");
            has_data(c);
            cluster_destroy(c);
        }
}

TEST(all_nodes_may_die_at_any_step)
{
    for (unsigned ticks = 0; ticks <= 60; ticks += 6) {
        uint64_t client;
        struct cluster *c = with_data(&client);
        assert_int_equal(ask_home(c, 1, "345").status, 0);
        cluster_run(c, ticks);
        for (unsigned id = 1; id <= 5; id++)
            cluster_kill(c, id);
        for (unsigned id = 1; id <= 5; id++)
            cluster_start(c, id);
        LIVES_AT(c, 1, "345");
        has_data(c);
        cluster_destroy(c);
    }
}

TEST(a_move_may_be_taken_back_before_it_is_done)
{
    for (unsigned ticks = 0; ticks <= 40; ticks += 4) {
        uint64_t client;
        struct cluster *c = with_data(&client);
        assert_int_equal(ask_home(c, 1, "345").status, 0);
        cluster_run(c, ticks);
        assert_int_equal(ask_home(c, 1, "123").status, 0);
        LIVES_AT(c, 1, "123");
        has_data(c);
        cluster_destroy(c);
    }
}

static unsigned remove_node(struct cluster *c, unsigned node)
{
    struct msg_member_change m = {.op = MEMBER_REMOVE, .node = node};
    struct msg_status s;
    EVENTUALLY(c, cluster_leader(c) != 0);
    struct test_client *k = client_connect(c, cluster_leader(c), ROLE_ADMIN, false);
    T_OK(dec_status(client_wait(k, CLIENT_ASK(k, member_change, &m)).body, &c->arena, &s));
    client_hang_up(k);
    return s.status;
}

TEST(a_node_is_removed_once_no_group_lives_there)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    unsigned gone = cluster_leader(c) == 2 ? 3 : 2;
    assert_int_equal(remove_node(c, gone), ERR_MOVING);
    const char *home = gone == 2 ? "134" : "124";
    assert_int_equal(ask_home(c, 1, home).status, 0);
    EVENTUALLY(c, is_held(c, 1, home));
    EVENTUALLY(c, cluster_leader(c) != 0 && cluster_leader(c) != gone);
    assert_int_equal(remove_node(c, gone), 0);
    has_data(c);
    cluster_destroy(c);
}

TEST(a_dead_node_is_removed_though_a_group_without_shards_died_with_it)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    multi_make(c, 2, "5");
    assert_int_equal(remove_node(c, 5), ERR_MOVING);
    cluster_kill(c, 5);
    cluster_run(c, 1000); /* it may be starting again */
    assert_int_equal(remove_node(c, 5), ERR_MOVING);
    assert_int_equal(ask_home(c, 2, "1").status, 0);
    EVENTUALLY(c, node_group(c->nodes[0].node, 2));
    cluster_run(c, 3000);
    assert_int_equal(remove_node(c, 5), 0);
    EVENTUALLY(c, !node_group(c->nodes[0].node, 2)); /* there is nothing to wait for */
    has_data(c);
    cluster_destroy(c);
}

TEST(a_group_that_was_given_up_with_a_node_and_comes_back_lives_on_without_it)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    multi_make(c, 2, "345");
    cluster_kill(c, 4);
    cluster_kill(c, 5);
    cluster_run(c, 4000);
    assert_int_equal(remove_node(c, 5), 0);
    cluster_start(c, 4);
    LIVES_AT(c, 2, "34");
    cluster_destroy(c);
}

TEST(a_node_that_lives_is_removed_with_what_is_left_of_a_group_that_is_gone)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    assert_int_equal(ask_home(c, 1, "12").status, 0);
    LIVES_AT(c, 1, "12");
    multi_make(c, 2, "345");
    cluster_kill(c, 4);
    cluster_kill(c, 5);
    cluster_run(c, 4000);
    assert_int_equal(remove_node(c, 5), 0);
    assert_int_equal(remove_node(c, 3), ERR_MOVING); /* n4 may come back */
    assert_int_equal(remove_node(c, 4), 0);
    EVENTUALLY(c, remove_node(c, 3) == 0); /* if it leads, it hands over first */
    has_data(c);
    cluster_destroy(c);
}

TEST(a_dead_node_stays_while_a_group_with_shards_needs_it)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    multi_make(c, 2, "5");
    multi_change(c, CONFIG_JOIN, 0, "2");
    EVENTUALLY(c, multi_settled(c));
    cluster_kill(c, 5);
    cluster_run(c, 4000);
    assert_int_equal(remove_node(c, 5), ERR_MOVING);
    cluster_destroy(c);
}

TEST(what_cannot_be_a_home_is_refused)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    struct answer a = ask_home(c, 7, "123");
    assert_int_equal(a.status, ERR_NOT_FOUND);
    T_CONTAINS(a.detail, "there is no group 7");
    a = ask_home(c, 1, "129");
    assert_int_equal(a.status, ERR_NOT_FOUND);
    T_CONTAINS(a.detail, "n9 is not a node of this cluster");
    assert_int_equal(ask_home(c, 1, "").status, ERR_INVALID);
    assert_int_equal(ask_home(c, 1, "11").status, ERR_INVALID);
    assert_int_equal(ask_home(c, 1, "123").status, 0); /* it lives there */
    cluster_destroy(c);
}

/* --- what is left behind ---------------------------------------------------------------------- */

static struct group *replica(struct cluster *c, unsigned id, unsigned gid)
{
    return node_group(c->nodes[id - 1].node, gid);
}

static bool is_on_disk(struct cluster *c, unsigned id)
{
    struct store_maker *stores = c->nodes[id - 1].stores;
    uint64_t index, term, time;
    const char *dir = arena_printf(&c->arena, "%s/groups/1", c->nodes[id - 1].dir);
    return kv_peek_applied(stores, dir, &index, &term, &time) != -ERR_NOT_FOUND;
}

static bool all_know_that_it_lives_at_4_and_5(struct cluster *c)
{
    for (unsigned id = 1; id <= c->n; id++) {
        const struct kv_group *row = kv_group(node_group(c->nodes[id - 1].node, 0)->kv, 1);
        if (group_home_has(row, 1) || group_home_has(row, 2) || group_home_has(row, 3))
            return false;
    }
    return true;
}

TEST(no_node_names_a_leader_from_before_a_group_moved)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    assert_int_equal(ask_home(c, 1, "45").status, 0);
    EVENTUALLY(c, all_know_that_it_lives_at_4_and_5(c));
    for (unsigned id = 1; id <= 3; id++) {
        route_learn(c->nodes[id - 1].node, 1, 2); /* an answer that was long under way */
        assert_int_equal(route_leader(c->nodes[id - 1].node, 1), 0);
        route_learn(c->nodes[id - 1].node, 1, 4);
        assert_int_equal(route_leader(c->nodes[id - 1].node, 1), 4);
    }
    cluster_destroy(c);
}

/* It has no replica of the group, and so hears of no other one. */
TEST(no_node_names_a_leader_that_is_dead_for_long)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    unsigned leader = multi_leader(c, 1);
    route_learn(c->nodes[4].node, 1, leader);
    assert_int_equal(route_leader(c->nodes[4].node, 1), leader);
    cluster_kill(c, leader);
    cluster_run(c, 2 * ELECTION_TICKS);
    assert_int_equal(route_leader(c->nodes[4].node, 1), 0);
    cluster_start(c, leader);
    cluster_destroy(c);
}

TEST(a_replica_that_was_left_behind_is_removed)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    assert_int_equal(ask_home(c, 1, "345").status, 0);
    for (unsigned id = 1; id <= 2; id++)
        EVENTUALLY(c, !replica(c, id, 1) && !is_on_disk(c, id));
    cluster_run(c, 2 * DROP_QUIET * ELECTION_TICKS);
    for (unsigned id = 3; id <= 5; id++)
        assert_non_null(replica(c, id, 1));
    has_data(c);
    cluster_destroy(c);
}

/* It may be what fills the disk: there it is removed to make room. */
TEST(so_is_one_whose_state_store_is_full)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    c->options.rows_held = 1;
    cluster_kill(c, 3);
    cluster_start(c, 3);
    EVENTUALLY(c, replica(c, 3, 1) && replica(c, 3, 1)->applied == multi_applied(c, 1));
    struct group *g = replica(c, 3, 1);
    cluster_run(c, HOUSE_TICKS);
    store_mem_disk_set_room(c->nodes[2].mem, STORE_MEM_NO_FLUSH);
    group_want_flush(g);
    EVENTUALLY(c, group_is_full(g));
    store_mem_disk_set_room(c->nodes[2].mem, STORE_MEM_ROOM); /* group 0 has met nothing yet */
    cluster_fill_disk(c, 3, true);
    assert_int_equal(multi_put(c, client, 100, 3, "key", bytes_str("new")), 0);
    EVENTUALLY(c, group_is_paused(g));
    assert_int_equal(ask_home(c, 1, "124").status, 0);
    EVENTUALLY(c, !replica(c, 3, 1) && !is_on_disk(c, 3));
    assert_string_equal(multi_get(c, 3, "key"), "new");
    cluster_destroy(c);
}

TEST(a_node_does_not_open_again_what_it_has_removed)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    assert_int_equal(ask_home(c, 1, "345").status, 0);
    EVENTUALLY(c, !replica(c, 1, 1) && !is_on_disk(c, 1));
    cluster_kill(c, 1);
    cluster_start(c, 1);
    assert_null(replica(c, 1, 1));
    cluster_run(c, 100);
    assert_null(replica(c, 1, 1));
    cluster_destroy(c);
}

TEST(a_node_may_die_at_any_moment_of_a_removal)
{
    for (unsigned ticks = 0; ticks < 6; ticks++)
        for (unsigned rounds = 0; rounds < 3; rounds++) {
            uint64_t client;
            struct cluster *c = with_data(&client);
            assert_int_equal(ask_home(c, 1, "345").status, 0);
            EVENTUALLY(c, c->nodes[0].node->replica_drop);
            cluster_run(c, ticks);
            cluster_tick(c);
            (void)cluster_rounds(c, rounds);
            cluster_kill(c, 1);
            cluster_start(c, 1);
            EVENTUALLY(c, !replica(c, 1, 1) && !is_on_disk(c, 1));
            cluster_destroy(c);
        }
}

/* Its state is from then, and what was logged since is lost. */
TEST(a_replica_that_was_the_only_one_once_is_repaired_by_those_that_came)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    struct raft_status s;
    assert_int_equal(ask_home(c, 1, "1").status, 0);
    LIVES_AT(c, 1, "1");
    struct group *g = node_group(c->nodes[0].node, 1);
    group_want_flush(g);
    EVENTUALLY(c, g->flushed == g->applied);
    assert_int_equal(ask_home(c, 1, "123").status, 0);
    LIVES_AT(c, 1, "123");
    /* The test must not wait for this flush, because an idle group is flushed anyway. */
    assert_int_equal(raft_conf_at(g->raft, g->flushed)->n_voters, 3);
    cluster_kill(c, 1);
    t_shell("rm -r %s/wal", c->nodes[0].dir);
    cluster_start(c, 1);
    assert_true(node_group_status(c->nodes[0].node, 1, &s) && s.suspect);
    EVENTUALLY(c, node_group_status(c->nodes[0].node, 1, &s) && !s.suspect);
    has_data(c);
    cluster_destroy(c);
}

/* Its state would have told which node came. */
TEST(so_is_one_that_has_lost_its_state)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    struct test_node *tn = &c->nodes[0];
    multi_make(c, 2, "1");
    assert_int_equal(ask_home(c, 2, "123").status, 0);
    LIVES_AT(c, 2, "123");
    const struct group *g = node_group(tn->node, 2), *g0 = node_group(tn->node, 0);
    EVENTUALLY(c, raft_conf_at(g->raft, g->flushed)->n_voters == 3);
    EVENTUALLY(c,
               kv_group(g0->kv, 2)->n_held == 3 && g0->flushed >= kv_group(g0->kv, 2)->home_index);
    cluster_kill(c, 1);
    T_OK(tn->stores->destroy(tn->stores, t_path(tn->dir, "groups/2")));
    cluster_start(c, 1);
    assert_true(group_is_stateless(node_group(tn->node, 2)));
    EVENTUALLY(c, !group_is_damaged(node_group(tn->node, 2)));
    cluster_destroy(c);
}

/* Node 3 has got a state transfer, so it cannot rebuild its state from its own log. */
TEST(a_group_shrinks_to_a_damaged_replica_once_that_is_refilled)
{
    uint64_t client;
    struct cluster *c = three_lags(&client);
    c->watch = NULL;
    EVENTUALLY(c, replica(c, 3, 1)->applied == multi_group(c, 1)->applied);
    assert_int_equal(ask_home(c, 1, "3").status, 0);
    EVENTUALLY(c, multi_leader(c, 1) == 3);
    damage_found(replica(c, 3, 1), -ERR_CORRUPT, "a test");
    EVENTUALLY(c, is_held(c, 1, "3"));
    assert_true(cluster_logged(c, 3, "repaired gid=1"));
    cluster_destroy(c);
}

/* A hand-over holds up all writes until it times out. */
TEST(a_leader_stays_while_the_new_home_has_only_dead_and_damaged_replicas)
{
    uint64_t client;
    struct cluster *c = three_lags(&client);
    c->watch = NULL;
    EVENTUALLY(c, replica(c, 3, 1)->applied == multi_group(c, 1)->applied);
    const struct group *leader = multi_group(c, 1);
    const unsigned dead = 3 - leader->node->config.id;
    cluster_kill(c, dead);
    cluster_run(c, 2 * ELECTION_TICKS);
    damage_found(replica(c, 3, 1), -ERR_CORRUPT, "a test");
    assert_int_equal(ask_home(c, 1, dead == 1 ? "13" : "23").status, 0);
    for (unsigned i = 0; i < 10 * ELECTION_TICKS; i++) {
        cluster_run(c, 1);
        assert_true(leader->leading && !group_hands_over(leader));
    }
    cluster_destroy(c);
}

TEST(a_group_comes_back_to_a_node_that_it_had_left)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(ask_home(c, 1, "345").status, 0);
        EVENTUALLY(c, !replica(c, 1, 1) && !replica(c, 2, 1));
        if (i > 0) { /* what the log remembers outlives a restart */
            cluster_kill(c, 1);
            cluster_start(c, 1);
        }
        assert_int_equal(ask_home(c, 1, "123").status, 0);
        LIVES_AT(c, 1, "123");
        for (unsigned id = 1; id <= 2; id++) {
            struct raft_status s;
            raft_get_status(replica(c, id, 1)->raft, &s);
            assert_false(s.suspect);
        }
        EVENTUALLY(c, !replica(c, 4, 1) && !replica(c, 5, 1));
    }
    cluster_kill(c, 3);
    has_data(c);
    cluster_destroy(c);
}

/* Node 3 has slept since the group lived at 1, 2 and 3, and thinks that it does. */
TEST(what_comes_back_empty_elects_nobody_whose_log_is_old)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    EVENTUALLY(c, multi_leader(c, 1) != 0);
    cluster_cut_off(c, 3, true);
    EVENTUALLY(c, multi_leader(c, 1) != 0 && multi_leader(c, 1) != 3);
    assert_int_equal(ask_home(c, 1, "245").status, 0);
    LIVES_AT(c, 1, "245");
    EVENTUALLY(c, !replica(c, 1, 1));
    assert_int_equal(multi_put(c, client, 100, 3, "key", bytes_str("new")), 0);
    assert_int_equal(ask_home(c, 1, "1245").status, 0);
    EVENTUALLY(c, replica(c, 1, 1));
    cluster_cut_off(c, 1, true);
    cluster_cut(c, 1, 3, false);
    cluster_run(c, 1000);
    assert_false(replica(c, 3, 1)->leading);
    cluster_cut_off(c, 1, false);
    cluster_cut_off(c, 3, false);
    LIVES_AT(c, 1, "1245");
    assert_string_equal(multi_get(c, 3, "key"), "new");
    cluster_destroy(c);
}

/* --- while the new store is created ----------------------------------------------------------- */

static struct {
    struct store_maker real;
    struct store_job *job;
} held;

static void hold_job(struct store_maker *m, struct store_job *j)
{
    m->submit = held.real.submit;
    held.job = j;
}

/* Group 1 is moving to n4, where held.job would create its store. */
static struct cluster *with_creation_held(void)
{
    uint64_t client;
    struct cluster *c = with_data(&client);
    held = (typeof(held)){*c->nodes[3].stores};
    c->nodes[3].stores->submit = hold_job;
    assert_int_equal(ask_home(c, 1, "124").status, 0);
    EVENTUALLY(c, held.job);
    assert_non_null(c->nodes[3].node->new_store);
    return c;
}

TEST(a_store_is_created_only_when_the_new_home_is_durable)
{
    struct cluster *c = with_creation_held();
    const struct group *g0 = replica(c, 4, 0);
    assert_true(g0->flushed >= kv_group(g0->kv, 1)->home_index);
    held.real.submit(c->nodes[3].stores, held.job);
    cluster_destroy(c);
}

TEST(a_store_is_removed_if_its_group_moved_away_while_it_was_created)
{
    struct cluster *c = with_creation_held();
    assert_int_equal(ask_home(c, 1, "123").status, 0);
    EVENTUALLY(c, !group_home_has(kv_group(replica(c, 4, 0)->kv, 1), 4));
    held.real.submit(c->nodes[3].stores, held.job);
    EVENTUALLY(c, replica(c, 4, 1));
    EVENTUALLY(c, !replica(c, 4, 1) && !is_on_disk(c, 4));
    cluster_destroy(c);
}

static int fail_open_once(struct store_maker *m, const char *dir, struct store **ret,
                          struct errmsg *msg)
{
    m->open = held.real.open;
    return -ERR_NO_SPACE;
}

TEST(a_store_that_found_no_room_is_created_again)
{
    struct cluster *c = with_creation_held();
    c->nodes[3].stores->open = fail_open_once;
    held.real.submit(c->nodes[3].stores, held.job);
    LIVES_AT(c, 1, "124");
    has_data(c);
    cluster_destroy(c);
}

TEST(a_move_survives_a_disk_that_fills_up_right_after_the_store_is_created)
{
    struct cluster *c = with_creation_held();
    held.real.submit(c->nodes[3].stores, held.job);
    cluster_fill_disk(c, 4, true);
    cluster_run(c, 3 * HOUSE_TICKS);
    cluster_fill_disk(c, 4, false);
    LIVES_AT(c, 1, "124");
    has_data(c);
    cluster_destroy(c);
}

T_MAIN(T(a_replica_moves_to_another_node), T(a_whole_group_moves_its_leader_too),
       T(a_group_gets_more_replicas_and_fewer), T(a_dead_nodes_replica_is_replaced),
       T(a_group_shrinks_to_a_damaged_replica_once_that_is_refilled),
       T(a_leader_stays_while_the_new_home_has_only_dead_and_damaged_replicas),
       T(a_replica_moves_though_another_one_is_dead),
       T(no_replica_leaves_while_the_quorum_would_need_one_that_lags),
       T(any_node_may_die_at_any_step), T(all_nodes_may_die_at_any_step),
       T(a_move_may_be_taken_back_before_it_is_done),
       T(a_node_is_removed_once_no_group_lives_there),
       T(a_dead_node_is_removed_though_a_group_without_shards_died_with_it),
       T(a_group_that_was_given_up_with_a_node_and_comes_back_lives_on_without_it),
       T(a_node_that_lives_is_removed_with_what_is_left_of_a_group_that_is_gone),
       T(a_dead_node_stays_while_a_group_with_shards_needs_it), T(what_cannot_be_a_home_is_refused),
       T(no_node_names_a_leader_from_before_a_group_moved),
       T(no_node_names_a_leader_that_is_dead_for_long),
       T(a_replica_that_was_left_behind_is_removed), T(so_is_one_whose_state_store_is_full),
       T(a_node_does_not_open_again_what_it_has_removed),
       T(a_node_may_die_at_any_moment_of_a_removal),
       T(a_replica_that_was_the_only_one_once_is_repaired_by_those_that_came),
       T(so_is_one_that_has_lost_its_state), T(a_group_comes_back_to_a_node_that_it_had_left),
       T(what_comes_back_empty_elects_nobody_whose_log_is_old),
       T(a_store_is_created_only_when_the_new_home_is_durable),
       T(a_store_is_removed_if_its_group_moved_away_while_it_was_created),
       T(a_store_that_found_no_room_is_created_again),
       T(a_move_survives_a_disk_that_fills_up_right_after_the_store_is_created))
