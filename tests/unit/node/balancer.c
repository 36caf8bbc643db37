/* SPDX-License-Identifier: Apache-2.0 */
/* When the planner's moves run, and when they are cancelled (cluster/node/balance). */
#include "cluster/node/balance/balancer.h"
#include "cluster/node/balance/disk_reports.h"
#include "cluster/node/balance/move_batch.h"
#include "cluster/node/member/records.h"
#include "tests/unit/node/multi.h"
#include "tests/unit/node/operator.h"

#define LONG TICKS(40000) /* more than BALANCE_CALM */

/* A digit for each node: its free GiB. */
static struct cluster *automatic(const char *disks)
{
    const unsigned n = (unsigned)strlen(disks);
    struct cluster_options o = {.n = n, .groups = n, .balance_auto = true, .heal_after_s = 5};
    for (unsigned i = 0; i < ARRAY_LEN(o.disk_bytes); i++)
        o.disk_bytes[i] = GIB(i < n ? (unsigned)(disks[i] - '0') : 1);
    struct cluster *c = cluster_create(&o);
    EVENTUALLY(c, multi_config_num(c) == 1 && multi_settled(c));
    cluster_run(c, TICKS(3000));
    return c;
}

/* By the homes of their groups. */
static unsigned shards_on(struct cluster *c, unsigned id)
{
    EVENTUALLY(c, multi_kv(c, 0) != NULL);
    const struct kv *kv = multi_kv(c, 0);
    unsigned n = 0;
    for (unsigned i = 0; i < TEST_SHARDS; i++) {
        const struct kv_group *g = kv_group(kv, kv_config(kv)->owner[i]);
        const struct node_set home = node_set_of(g->home, g->n_home);
        n += node_set_has(&home, id);
    }
    return n;
}

static bool runs(struct cluster *c, struct move_batch *ret)
{
    return multi_group(c, 0) && move_batch_load(multi_group(c, 0), ret);
}

static bool logged(const struct cluster *c, const char *text)
{
    for (unsigned id = 1; id <= c->n; id++)
        if (cluster_logged(c, id, text))
            return true;
    return false;
}

static void add_node(struct cluster *c)
{
    DONE(add(c, cluster_join(c)));
    cluster_run(c, TICKS(2000));
}

static struct answer move_shard(struct cluster *c, unsigned shard, uint32_t gid)
{
    struct test_client *k = client_at_leader(c, ROLE_ADMIN);
    const struct msg_config_change m = {CONFIG_MOVE, multi_config_num(c), (uint16_t)shard, 1,
                                        &(struct group_id){gid}};
    return status_of(c, client_wait(k, CLIENT_ASK(k, config_change, &m)));
}

static bool has_entries_for_data_group(const struct frame *f)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct msg_raft_batch m;
    if (f->type != MSG_raft_batch || dec_raft_batch(f->body, &a, &m) < 0)
        return false;
    for (uint32_t i = 0; i < m.n_messages; i++)
        if (m.messages[i].gid != 0 && m.messages[i].type == RAFT_APPEND)
            return true;
    return false;
}

static bool block_replicas_of_n4(void *ctx, unsigned from, unsigned to, const struct frame *f)
{
    return to != 4 || !has_entries_for_data_group(f);
}

/* A replica is on its way to n4, and does not get there. */
static struct cluster *moving_a_replica(struct replica_step *ret)
{
    struct cluster *c = automatic("111");
    struct move_batch b = {0};
    add_node(c);
    c->watch = block_replicas_of_n4;
    balancer_hurry(multi_group(c, 0));
    EVENTUALLY(c, runs(c, &b) && b.n_replicas > 0 && shards_on(c, 4) > 0);
    *ret = b.replicas[0];
    return c;
}

static bool block_shards(void *ctx, unsigned from, unsigned to, const struct frame *f)
{
    return f->type != MSG_shard_stream_reply;
}

/* Shards are on their way to the planner's first group, and do not get there. */
static struct cluster *moving_shards(void)
{
    struct cluster *c = automatic("111");
    c->watch = block_shards;
    for (unsigned i = 0; i < 3; i++)
        add_node(c);
    balancer_hurry(multi_group(c, 0));
    EVENTUALLY(c, multi_config_num(c) == 2 && !multi_settled(c));
    return c;
}

TEST(a_new_cluster_fits_its_first_config_to_the_disks)
{
    struct cluster *c = automatic("1444");
    assert_in_range(shards_on(c, 1), 1, TEST_SHARDS / 4);
    assert_false(logged(c, "balance gid="));
    cluster_destroy(c);
}

TEST(an_added_node_gets_data_without_a_command_but_not_at_once)
{
    struct cluster *c = automatic("111");
    add_node(c);
    cluster_run(c, TICKS(20000));
    assert_int_equal(shards_on(c, 4), 0);
    EVENTUALLY(c, shards_on(c, 4) > TEST_SHARDS / 2);
    cluster_destroy(c);
}

TEST(an_enlarged_disk_gets_more_data)
{
    struct cluster *c = automatic("1444");
    c->options.disk_bytes[0] = GIB(4);
    EVENTUALLY(c, shards_on(c, 1) > TEST_SHARDS / 2);
    cluster_destroy(c);
}

TEST(a_healed_node_that_returns_gets_its_share_again)
{
    struct cluster *c = automatic("1111");
    cluster_kill(c, 4);
    EVENTUALLY(c, logged(c, "heal-done node=4"));
    cluster_start(c, 4);
    EVENTUALLY(c, shards_on(c, 4) > TEST_SHARDS / 2);
    cluster_destroy(c);
}

TEST(nothing_moves_while_a_node_is_drained)
{
    struct cluster *c = automatic("111");
    DONE(change(c, MEMBER_DRAIN, a_follower(c), ""));
    add_node(c);
    cluster_run(c, LONG);
    assert_int_equal(shards_on(c, 4), 0);
    cluster_destroy(c);
}

TEST(nothing_moves_after_an_administrator_has_moved_a_shard)
{
    struct cluster *c = automatic("111");
    DONE(move_shard(c, 0, 3));
    add_node(c);
    cluster_run(c, LONG);
    assert_int_equal(shards_on(c, 4), 0);
    cluster_destroy(c);
}

TEST(an_invalid_request_leaves_placement_automatic)
{
    struct cluster *c = automatic("111");
    REFUSED(move_shard(c, 0, 9), ERR_NOT_FOUND, "no group 9");
    cluster_run(c, TICKS(1000));
    assert_true(record_says_auto(multi_group(c, 0)));
    cluster_destroy(c);
}

TEST(a_replica_stays_if_its_receiver_fills_up)
{
    struct replica_step move;
    struct cluster *c = moving_a_replica(&move);
    c->options.disk_bytes[3] = MIB(17); /* less than the reserve */
    EVENTUALLY(c, shards_on(c, 4) == 0);
    cluster_destroy(c);
}

TEST(a_copy_that_has_filled_its_receiver_is_repeated_only_on_a_larger_disk)
{
    struct replica_step move;
    struct cluster *c = moving_a_replica(&move);
    c->options.disk_bytes[3] = MIB(17);
    EVENTUALLY(c, shards_on(c, 4) == 0);
    c->options.disk_bytes[3] = GIB(1);
    cluster_run(c, TICKS(5000));
    assert_int_not_equal(disk_reports_node(multi_group(c, 0), 4).too_large, 0);
    c->options.disk_bytes[3] = GIB(2);
    EVENTUALLY(c, disk_reports_node(multi_group(c, 0), 4).too_large == 0);
    cluster_destroy(c);
}

TEST(a_node_that_is_being_removed_gets_nothing)
{
    struct cluster *c = automatic("111");
    T_COUNT(record_propose(multi_group(c, 0), BALANCE_LEAVING_RECORD, bytes_str("n9 n4")));
    add_node(c);
    cluster_run(c, LONG);
    assert_int_equal(shards_on(c, 4), 0);
    cluster_destroy(c);
}

TEST(a_move_does_not_hold_up_the_healing_of_its_group)
{
    struct replica_step move;
    struct cluster *c = moving_a_replica(&move);
    const unsigned other = move.from % 3 + 1;
    cluster_kill(c, other);
    EVENTUALLY(c, shards_on(c, other) == 0);
    cluster_destroy(c);
}

TEST(shard_moves_give_way_to_an_administrator_and_their_group_stays_joined)
{
    struct cluster *c = moving_shards();
    struct move_batch b;
    REFUSED(move_shard(c, 0, GID_MAX), ERR_MOVING, "being cancelled");
    EVENTUALLY(c, !runs(c, &b));
    assert_int_equal(config_count(kv_config(multi_kv(c, 0)), GID_MAX), 0);
    DONE(move_shard(c, 0, GID_MAX));
    cluster_destroy(c);
}

TEST(shards_do_not_go_to_a_group_that_has_lost_a_node)
{
    struct cluster *c = moving_shards();
    cluster_kill(c, 6);
    EVENTUALLY(c, multi_settled(c));
    assert_true(logged(c, "a node is due for healing"));
    cluster_destroy(c);
}

/* The shards could arrive, but a node of their group is away for maintenance. */
static struct cluster *moving_shards_without_n6(void)
{
    struct cluster *c = moving_shards();
    DONE(change(c, MEMBER_DRAIN, 6, ""));
    cluster_kill(c, 6);
    cluster_run(c, TICKS(3000));
    c->watch = NULL;
    cluster_run(c, TICKS(10000));
    return c;
}

TEST(a_shard_move_outlasts_the_restart_of_a_receiver)
{
    struct cluster *c = moving_shards_without_n6();
    cluster_start(c, 6);
    EVENTUALLY(c, multi_settled(c));
    assert_false(logged(c, "balance-cancel"));
    cluster_destroy(c);
}

TEST(shards_keep_their_three_copies_while_a_receiver_is_down)
{
    struct cluster *c = moving_shards_without_n6();
    for (unsigned shard = 0; shard < TEST_SHARDS; shard++)
        assert_int_not_equal(multi_state(c, GID_MAX, shard), SHARD_OWNED);
    cluster_destroy(c);
}

static bool block_replicas_of_n6(void *ctx, unsigned from, unsigned to, const struct frame *f)
{
    return to != 6 || !has_entries_for_data_group(f);
}

TEST(shards_are_not_handed_over_before_a_restarted_receiver_has_them)
{
    struct cluster *c = moving_shards_without_n6();
    c->watch = block_replicas_of_n6;
    cluster_start(c, 6);
    cluster_run(c, TICKS(10000));
    for (unsigned shard = 0; shard < TEST_SHARDS; shard++)
        assert_int_not_equal(multi_state(c, GID_MAX, shard), SHARD_OWNED);
    cluster_destroy(c);
}

TEST(a_shard_move_is_cancelled_if_a_receiver_stays_down)
{
    struct cluster *c = moving_shards_without_n6();
    cluster_run(c, TICKS(MOVE_RECEIVER_WAIT_MS));
    EVENTUALLY(c, multi_settled(c));
    assert_true(logged(c, "the receiver is down"));
    cluster_destroy(c);
}

TEST(a_shard_move_is_cancelled_if_its_group_loses_the_majority)
{
    struct cluster *c = moving_shards_without_n6();
    cluster_kill(c, 5);
    EVENTUALLY(c, logged(c, "the receiving group has no majority"));
    cluster_destroy(c);
}

TEST(the_next_leader_cancels_the_moves_of_the_last)
{
    struct cluster *c = moving_shards();
    cluster_restart(c);
    EVENTUALLY(c, multi_config_num(c) >= 2);
    (void)move_shard(c, 0, 1);
    EVENTUALLY(c, multi_settled(c));
    cluster_destroy(c);
}

T_MAIN()
