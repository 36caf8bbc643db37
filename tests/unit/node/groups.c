/* SPDX-License-Identifier: Apache-2.0 */
/* Groups besides group 0: made by a command in its log, replicas on the nodes it names
 * (replicas.h).
 */
#include "cluster/node/replica/group.h"
#include "tests/unit/node/bank.h"
#include "tests/unit/node/multi.h"
#include "tests/unit/node/operator.h"

/* "123": nodes 1, 2 and 3. */
static uint64_t ask_make(struct test_client *k, unsigned gid, const char *nodes)
{
    struct group_member members[16];
    struct msg_group_create m = {.gid = gid, .members = members};
    for (; *nodes; nodes++)
        members[m.n_members++].node = (uint32_t)(*nodes - '0');
    return CLIENT_ASK(k, group_create, &m);
}

static struct answer make(struct cluster *c, unsigned gid, const char *nodes)
{
    struct test_client *k = client_at_leader(c, ROLE_ADMIN);
    struct answer a = status_of(c, client_wait(k, ask_make(k, gid, nodes)));
    client_hang_up(k);
    return a;
}

/* Does the node have a replica of the group? */
static bool has(struct cluster *c, unsigned id, unsigned gid)
{
    struct raft_status s;
    return c->nodes[id - 1].node && node_group_status(c->nodes[id - 1].node, gid, &s);
}

static bool all_have(struct cluster *c, unsigned gid)
{
    for (unsigned id = 1; id <= c->n; id++)
        if (!has(c, id, gid))
            return false;
    return true;
}

/* --- making ----------------------------------------------------------------------------------- */

TEST(a_new_group_has_replicas_where_it_was_asked_for_and_a_leader)
{
    struct cluster *c = serving(4);
    DONE(make(c, 5, "124"));
    EVENTUALLY(c, multi_leader(c, 5) != 0);
    EVENTUALLY(c, has(c, 1, 5) && has(c, 2, 5) && has(c, 4, 5));
    assert_false(has(c, 3, 5));
    cluster_destroy(c);
}

TEST(leaders_of_many_groups_are_spread_over_the_nodes)
{
    struct cluster *c = serving(3);
    unsigned led[4] = {0};
    for (unsigned gid = 1; gid <= 12; gid++)
        DONE(make(c, gid, "123"));
    for (unsigned gid = 1; gid <= 12; gid++)
        EVENTUALLY(c, multi_leader(c, gid) != 0);
    for (unsigned gid = 1; gid <= 12; gid++)
        led[multi_leader(c, gid)]++;
    for (unsigned id = 1; id <= 3; id++)
        assert_in_range(led[id], 3, 5);
    cluster_destroy(c);
}

TEST(a_group_of_one_node_is_led_by_it)
{
    struct cluster *c = serving(3);
    DONE(make(c, 9, "2"));
    EVENTUALLY(c, multi_leader(c, 9) == 2);
    cluster_destroy(c);
}

TEST(all_groups_come_back_after_all_nodes_were_killed)
{
    struct cluster *c = serving(3);
    for (unsigned gid = 1; gid <= 5; gid++)
        DONE(make(c, gid, "123"));
    for (unsigned gid = 1; gid <= 5; gid++)
        EVENTUALLY(c, multi_leader(c, gid) != 0);
    cluster_restart(c);
    for (unsigned gid = 1; gid <= 5; gid++)
        EVENTUALLY(c, multi_leader(c, gid) != 0 && all_have(c, gid));
    cluster_destroy(c);
}

/* Whatever was durable by then: the entry, the row, the store, the first log record. */
TEST(a_crash_at_any_moment_of_the_making_leaves_something_to_go_on_from)
{
    for (unsigned ticks = 0; ticks <= 12; ticks++) {
        struct cluster *c = serving(3);
        unsigned at = cluster_leader(c);
        struct test_client *k = client_connect(c, at, ROLE_ADMIN, false);
        uint64_t id = ask_make(k, 5, "123");
        cluster_run(c, ticks);
        bool made = client_has(k, id);
        cluster_restart(c);
        if (!made)
            DONE(make(c, 5, "123"));
        EVENTUALLY(c, multi_leader(c, 5) != 0 && all_have(c, 5));
        cluster_destroy(c);
    }
}

/* Group 0's state store had it on the disk before the replica was made. */
TEST(a_node_that_is_alone_after_a_restart_has_its_replicas_all_the_same)
{
    struct cluster *c = serving(3);
    unsigned one = cluster_leader(c) % 3 + 1;
    DONE(make(c, 5, "123"));
    EVENTUALLY(c, has(c, one, 5));
    cluster_kill(c, one);
    cluster_cut_off(c, one, true);
    cluster_start(c, one);
    assert_true(has(c, one, 5));
    cluster_destroy(c);
}

TEST(a_group_is_made_when_its_entry_is_committed_and_not_before)
{
    struct cluster *c = serving(3);
    unsigned leader = cluster_leader(c);
    struct test_client *k = client_connect(c, leader, ROLE_ADMIN, false);
    cluster_cut_off(c, leader, true);
    uint64_t id = ask_make(k, 5, "123");
    cluster_run(c, HEARTBEAT_TICKS);
    assert_false(client_has(k, id));
    assert_false(has(c, leader, 5));
    cluster_cut_off(c, leader, false);
    assert_int_not_equal(status_of(c, client_wait(k, id)).status, ERR_INVALID);
    client_hang_up(k);
    cluster_destroy(c);
}

/* Followers still confirm the leader's read point, so the entry is proposed. */
TEST(a_request_for_a_group_is_not_answered_while_no_follower_has_synced_its_entry)
{
    struct cluster *c = serving(3);
    unsigned leader = cluster_leader(c);
    struct test_client *k = client_connect(c, leader, ROLE_ADMIN, false);
    for (unsigned id = 1; id <= 3; id++)
        cluster_hold_syncs(c, id, id != leader);
    uint64_t request = ask_make(k, 5, "123");
    cluster_run(c, 2 * HEARTBEAT_TICKS);
    assert_false(client_has(k, request));
    for (unsigned id = 1; id <= 3; id++)
        cluster_hold_syncs(c, id, false);
    DONE(status_of(c, client_wait(k, request)));
    client_hang_up(k);
    cluster_destroy(c);
}

TEST(a_node_that_was_down_makes_its_replica_when_it_is_back)
{
    struct cluster *c = serving(3);
    unsigned down = cluster_leader(c) % 3 + 1;
    cluster_kill(c, down);
    DONE(make(c, 5, "123"));
    EVENTUALLY(c, multi_leader(c, 5) != 0);
    assert_false(has(c, down, 5));
    cluster_start(c, down);
    EVENTUALLY(c, has(c, down, 5));
    struct raft_status s;
    EVENTUALLY(c, node_group_status(c->nodes[down - 1].node, 5, &s) && s.applied > 0);
    cluster_destroy(c);
}

TEST(a_node_that_gets_group_0_as_a_snapshot_makes_the_replicas_it_names)
{
    struct cluster *c = compacting(3);
    unsigned down = cluster_leader(c) % 3 + 1;
    cluster_kill(c, down);
    DONE(make(c, 5, "123"));
    write_past_the_log(c);
    cluster_start(c, down);
    EVENTUALLY(c, has(c, down, 5));
    T_CONTAINS(c->nodes[down - 1].log->str, "snapshot-installed");
    cluster_destroy(c);
}

/* Before that a crash would forget what it has said. */
TEST(a_new_replica_hears_and_says_nothing_before_its_first_log_record_is_durable)
{
    struct cluster *c = serving(3);
    unsigned slow = cluster_leader(c) % 3 + 1;
    struct raft_status s;
    cluster_hold_syncs(c, slow, true);
    DONE(make(c, 5, "123"));
    /* A later append tells it that the entry is committed. */
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    client_open_session(k);
    client_hang_up(k);
    EVENTUALLY(c, multi_leader(c, 5) != 0 && has(c, slow, 5));
    cluster_run(c, 100);
    assert_true(node_group_status(c->nodes[slow - 1].node, 5, &s));
    assert_int_equal(s.term, 0);
    cluster_hold_syncs(c, slow, false);
    EVENTUALLY(c, node_group_status(c->nodes[slow - 1].node, 5, &s) && s.applied > 0);
    cluster_destroy(c);
}

/* --- what is refused -------------------------------------------------------------------------- */

TEST(the_same_group_again_is_there_already)
{
    struct cluster *c = serving(3);
    DONE(make(c, 5, "123"));
    struct answer a = make(c, 5, "321");
    assert_int_equal(a.status, 0);
    assert_string_equal(a.detail, "it already exists");
    cluster_destroy(c);
}

TEST(what_cannot_be_a_group_is_refused_with_the_reason)
{
    struct cluster *c = serving(3);
    DONE(make(c, 5, "123"));
    REFUSED(make(c, 5, "12"), ERR_EXISTS, "gid 5 is in use: group 5 was made with n1, n2, n3");
    REFUSED(make(c, 6, "124"), ERR_NOT_FOUND, "n4 is not a node of this cluster");
    REFUSED(make(c, 0, "123"), ERR_INVALID, "a gid of 1 to");
    REFUSED(make(c, 6, ""), ERR_INVALID, "1 to 7 different nodes");
    REFUSED(make(c, 6, "12345678"), ERR_INVALID, "1 to 7 different nodes"); /* it could not move */
    REFUSED(make(c, 6, "11"), ERR_INVALID, "different nodes");
    cluster_destroy(c);
}

TEST(a_group_that_could_not_elect_a_leader_is_refused)
{
    struct cluster *c = serving(3);
    unsigned leader = cluster_leader(c), down = leader % 3 + 1;
    cluster_kill(c, down);
    cluster_run(c, 100);
    const char *both = arena_printf(&c->arena, "%u%u", leader, down);
    REFUSED(make(c, 6, both), ERR_UNREACHABLE, arena_printf(&c->arena, "n%u of 2", down));
    cluster_destroy(c);
}

TEST(only_an_administrator_makes_groups)
{
    struct cluster *c = serving(3);
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    assert_int_equal(status_of(c, client_wait(k, ask_make(k, 5, "123"))).status, ERR_DENIED);
    client_hang_up(k);
    cluster_destroy(c);
}

TEST(a_follower_names_the_leader_to_ask)
{
    struct cluster *c = serving(3);
    struct test_client *k = client_connect(c, cluster_leader(c) % 3 + 1, ROLE_ADMIN, false);
    assert_int_equal(status_of(c, client_wait(k, ask_make(k, 5, "123"))).status, ERR_NOT_LEADER);
    client_hang_up(k);
    cluster_destroy(c);
}

static uint64_t ask_home(struct test_client *k, unsigned gid, const char *nodes)
{
    struct group_member members[16];
    struct msg_group_home m = {.gid = gid, .members = members};
    for (; *nodes; nodes++)
        members[m.n_members++].node = (uint32_t)(*nodes - '0');
    return CLIENT_ASK(k, group_home, &m);
}

TEST(a_deposed_leader_does_not_say_that_a_group_lives_where_it_lived)
{
    struct cluster *c = multi_serving(3, 1);
    struct test_client *old = client_connect(c, a_deposed_leader(c), ROLE_ADMIN, false);
    struct test_client *k = client_at_leader(c, ROLE_ADMIN);
    DONE(status_of(c, client_wait(k, ask_home(k, 1, "12"))));
    struct answer a = status_of(c, client_wait(old, ask_home(old, 1, "123")));
    assert_int_equal(a.status, ERR_NOT_LEADER);
    cluster_destroy(c);
}

TEST(a_node_with_a_replica_of_another_group_is_not_removed)
{
    struct cluster *c = serving(4);
    unsigned other = cluster_leader(c) % 4 + 1;
    DONE(make(c, 5, arena_printf(&c->arena, "%u", other)));
    REFUSED(remove_node(c, other), ERR_MOVING, "replicas of other groups (5)");
    cluster_destroy(c);
}

TEST(a_learner_with_a_replica_of_another_group_is_not_removed)
{
    struct cluster *c = serving(3);
    unsigned id = cluster_join(c);
    DONE(add(c, id));
    DONE(make(c, 5, "4"));
    REFUSED(remove_node(c, id), ERR_MOVING, "replicas of other groups (5)");
    cluster_destroy(c);
}

/* --- what is told ----------------------------------------------------------------------------- */

TEST(every_node_tells_which_groups_there_are)
{
    struct cluster *c = serving(3);
    DONE(make(c, 7, "123"));
    DONE(make(c, 5, "12"));
    for (unsigned id = 1; id <= 3; id++) {
        struct msg_groups m = {0};
        struct msg_groups_reply r = {0};
        for (unsigned tries = 0; r.n_groups < 2 && tries < 100; tries++) {
            struct test_client *k = client_connect(c, id, ROLE_CLIENT, false);
            T_OK(dec_groups_reply(client_wait(k, CLIENT_ASK(k, groups, &m)).body, &c->arena, &r));
            client_hang_up(k);
            cluster_run(c, 1);
        }
        assert_int_equal(r.n_groups, 2);
        assert_int_equal(r.groups[0].gid, 5);
        assert_int_equal(r.groups[0].n_members, 2);
        assert_int_equal(r.groups[1].gid, 7);
        assert_int_equal(r.groups[1].members[2].node, 3);
    }
    cluster_destroy(c);
}

/* --- the log that all share ------------------------------------------------------------------- */

#define SMALL_SEGMENT 65536

/* What it has appended and cannot commit must stay, but not all that others log after it. */
TEST(a_group_without_a_majority_does_not_hold_the_log)
{
    struct cluster *c = cluster_create(&(struct cluster_options){
        .n = 5, .segment_bytes = SMALL_SEGMENT, .flush_log_bytes = 20000});
    multi_make(c, 1, "123");
    unsigned left = multi_leader(c, 1);
    cluster_run(c, 2 * HOUSE_TICKS); /* the leader logs PAGES */
    for (unsigned id = 1; id <= 3; id++)
        if (id != left)
            cluster_kill(c, id);
    struct node *n = c->nodes[left - 1].node;
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(group_propose(node_group(n, 1), KV_CMD_CHECK, BYTES_NONE, NULL), 0);
    cluster_run(c, 5);
    struct raft_status before, after;
    assert_true(node_group_status(n, 1, &before));
    assert_int_equal(before.last, before.commit + 3);
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    uint64_t me = client_open_session(k);
    for (unsigned i = 0; i < 10; i++) {
        client_put_many(k, me, i * 30 + 1, i * 30 + 30);
        cluster_run(c, 2 * HOUSE_TICKS);
    }
    assert_true(wal_bytes(n->wal) <= 8 * SMALL_SEGMENT);
    cluster_kill(c, left);
    cluster_start(c, left);
    assert_true(node_group_status(c->nodes[left - 1].node, 1, &after));
    assert_int_equal(after.last, before.last);
    for (unsigned id = 1; id <= 3; id++)
        if (id != left)
            cluster_start(c, id);
    EVENTUALLY(c, multi_applied(c, 1) > before.last);
    cluster_destroy(c);
}

/* --- groups that are gone --------------------------------------------------------------------- */

/* An account in each: group 1 is on node 5, group 2 on node 4. */
static struct bank two_alone(void)
{
    struct cluster *c = multi_serving(5, 0);
    multi_make(c, 1, "5");
    multi_make(c, 2, "4");
    multi_make(c, 3, "123");
    return bank_on(c);
}

/* It gives its shards to group 3 and leaves; then its node dies and is removed. */
static void goes(struct cluster *c, unsigned gid, unsigned node)
{
    for (unsigned shard = 0; shard < TEST_SHARDS; shard++)
        if (multi_state(c, gid, shard) == SHARD_OWNED)
            multi_change(c, CONFIG_MOVE, shard, "3");
    multi_change(c, CONFIG_LEAVE, 0, gid == 1 ? "1" : "2");
    cluster_kill(c, node);
    cluster_run(c, 2000); /* it is not just starting again */
    DONE(remove_node(c, node));
}

/* The participant is down when it has prepared what comes to nothing. */
TEST(what_a_group_that_is_gone_never_decided_locks_nothing_for_ever)
{
    struct bank b = two_alone();
    struct kv_compare no = {.op = KV_ABSENT, .key = bank_account(&b, 0)};
    struct msg_txn t = bank_transfer(&b, b.client, ++b.seq, 0, 1, 7);
    t.n_compares = 1;
    t.compares = &no;
    struct test_client *k = bank_begin(&b, &t, 0);
    for (unsigned i = 0; i < 100 && multi_prepared(b.c, 2) == 0; i++)
        (void)cluster_rounds(b.c, 1);
    cluster_kill(b.c, 4);
    client_hang_up(k);
    goes(b.c, 1, 5);
    cluster_start(b.c, 4);
    EVENTUALLY(b.c, multi_prepared(b.c, 2) == 1);
    EVENTUALLY(b.c, multi_prepared(b.c, 2) == 0);
    assert_int_equal(bank_balance(&b, 1), START);
    cluster_destroy(b.c);
}

static bool no_status_of_4(void *ctx, unsigned from, unsigned to, const struct frame *f)
{
    return from != 4 || f->type != MSG_status;
}

static unsigned untold(struct cluster *c)
{
    unsigned n = 1;
    if (multi_kv(c, 1))
        (void)kv_decisions(multi_kv(c, 1), &n);
    return n;
}

/* The coordinator does not hear that the participant has done it, and is down. */
TEST(a_coordinator_waits_for_no_answer_of_a_group_that_is_gone)
{
    struct bank b = two_alone();
    struct msg_txn t = bank_transfer(&b, b.client, ++b.seq, 0, 1, 7);
    b.c->watch = no_status_of_4;
    assert_int_equal(multi_txn(b.c, &t, NULL), 0);
    EVENTUALLY(b.c, multi_prepared(b.c, 2) == 0);
    assert_int_equal(untold(b.c), 1);
    cluster_kill(b.c, 5);
    b.c->watch = NULL;
    goes(b.c, 2, 4);
    cluster_start(b.c, 5);
    EVENTUALLY(b.c, untold(b.c) == 0);
    cluster_destroy(b.c);
}

T_MAIN(T(what_a_group_that_is_gone_never_decided_locks_nothing_for_ever),
       T(a_coordinator_waits_for_no_answer_of_a_group_that_is_gone),
       T(a_group_without_a_majority_does_not_hold_the_log),
       T(a_new_group_has_replicas_where_it_was_asked_for_and_a_leader),
       T(leaders_of_many_groups_are_spread_over_the_nodes), T(a_group_of_one_node_is_led_by_it),
       T(all_groups_come_back_after_all_nodes_were_killed),
       T(a_crash_at_any_moment_of_the_making_leaves_something_to_go_on_from),
       T(a_node_that_is_alone_after_a_restart_has_its_replicas_all_the_same),
       T(a_group_is_made_when_its_entry_is_committed_and_not_before),
       T(a_request_for_a_group_is_not_answered_while_no_follower_has_synced_its_entry),
       T(a_node_that_was_down_makes_its_replica_when_it_is_back),
       T(a_node_that_gets_group_0_as_a_snapshot_makes_the_replicas_it_names),
       T(a_new_replica_hears_and_says_nothing_before_its_first_log_record_is_durable),
       T(the_same_group_again_is_there_already),
       T(what_cannot_be_a_group_is_refused_with_the_reason),
       T(a_group_that_could_not_elect_a_leader_is_refused), T(only_an_administrator_makes_groups),
       T(a_follower_names_the_leader_to_ask),
       T(a_deposed_leader_does_not_say_that_a_group_lives_where_it_lived),
       T(a_node_with_a_replica_of_another_group_is_not_removed),
       T(a_learner_with_a_replica_of_another_group_is_not_removed),
       T(every_node_tells_which_groups_there_are))
