/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes that stay down are healed (heal.h); nodes publish their zones (zone.h). */
#include "cluster/base/proto/heal_state.h"
#include "cluster/node/member/replica_drop.h"
#include "cluster/node/member/zone.h"
#include "tests/unit/node/multi.h"
#include "tests/unit/node/operator.h"

#define AFTER_S 10
#define LONG    TICKS(3 * AFTER_S * 1000)
#define KEYS    8

/* Group 1, on nodes 1 to 3, has all shards and some keys. */
static struct cluster *with_data(const struct cluster_options *o)
{
    struct cluster *c = cluster_create(o);
    multi_make(c, 1, "123");
    multi_change(c, CONFIG_JOIN, 0, "1");
    EVENTUALLY(c, multi_settled(c));
    uint64_t client = multi_session(c);
    for (unsigned i = 0; i < KEYS; i++)
        assert_int_equal(multi_put(c, client, i + 1, i, "key", bytes_str("value")), 0);
    return c;
}

static struct cluster *healing(unsigned n)
{
    return with_data(&(struct cluster_options){.n = n, .heal_after_s = AFTER_S});
}

static void has_data(struct cluster *c)
{
    for (unsigned i = 0; i < KEYS; i++)
        assert_string_equal(multi_get(c, i, "key"), "value");
}

/* "124 l5": the voters and learners, as the group's leader has applied them. */
static bool conf_is(struct cluster *c, unsigned gid, const char *text)
{
    const struct group *g = multi_group(c, gid);
    const struct raft_conf *conf = g ? raft_conf_at(g->raft, g->applied) : NULL;
    g_autoptr(GString) s = g_string_new(NULL);
    if (!conf || conf->n_outgoing > 0)
        return false;
    for (unsigned id = 1; id <= c->n; id++)
        for (unsigned i = 0; i < conf->n_voters; i++)
            if (conf->voters[i] == id)
                g_string_append_printf(s, "%u", id);
    for (unsigned i = 0; i < conf->n_learners; i++)
        g_string_append_printf(s, " l%u", conf->learners[i]);
    return strcmp(s->str, text) == 0;
}

static bool has_replica(struct cluster *c, unsigned id)
{
    return node_group(c->nodes[id - 1].node, 1) != NULL;
}

/* As the record says, at node 2. */
static uint32_t down_ms(struct cluster *c, unsigned id)
{
    const struct kv *kv = node_group(c->nodes[1].node, 0)->kv;
    const struct kv_record *r = records_find(kv_record_table(kv), bytes_str(HEAL_RECORD));
    struct heal_state s;
    heal_state_decode(r ? r->value : BYTES_NONE, &s);
    return heal_state_node(&s, id) ? heal_state_node(&s, id)->down_ms : 0;
}

/* Nodes 4 and up cannot receive group 1's replica: they hear only group 0. */
static bool block_group_1(void *ctx, unsigned from, unsigned to, const struct frame *f)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct msg_raft_batch m;
    if (to < 4 || f->type != MSG_raft_batch || dec_raft_batch(f->body, &a, &m) < 0)
        return true;
    for (uint32_t i = 0; i < m.n_messages; i++)
        if (m.messages[i].gid == 1 && m.messages[i].type == RAFT_APPEND)
            return false;
    return true;
}

/* n1 is dead, and n4 is a learner of group 1 that does not catch up. */
static struct cluster *half_way(unsigned n)
{
    struct cluster *c = healing(n);
    c->watch = block_group_1;
    cluster_kill(c, 1);
    EVENTUALLY(c, conf_is(c, 1, "123 l4"));
    return c;
}

TEST(a_dead_nodes_replica_is_rebuilt_so_that_another_node_may_fail)
{
    struct cluster *c = healing(5);
    cluster_kill(c, 1);
    EVENTUALLY(c, conf_is(c, 1, "234") && conf_is(c, 0, "2345 l1"));
    cluster_kill(c, 2);
    has_data(c);
    cluster_destroy(c);
}

TEST(a_healed_node_that_returns_votes_again_and_deletes_its_replica)
{
    struct cluster *c = healing(5);
    cluster_kill(c, 1);
    EVENTUALLY(c, conf_is(c, 1, "234") && conf_is(c, 0, "2345 l1"));
    cluster_start(c, 1);
    EVENTUALLY(c, conf_is(c, 0, "12345") && !has_replica(c, 1));
    assert_true(conf_is(c, 1, "234"));
    cluster_destroy(c);
}

static bool lose_disk_reports(void *ctx UNUSED, unsigned from UNUSED, unsigned to UNUSED,
                              const struct frame *f)
{
    return f->type != MSG_disk_report;
}

TEST(nodes_that_send_no_disk_reports_are_healed)
{
    struct cluster *c = with_data(&(struct cluster_options){.n = 4, .heal_after_s = AFTER_S});
    c->watch = lose_disk_reports;
    cluster_kill(c, 1);
    EVENTUALLY(c, conf_is(c, 1, "234"));
    cluster_destroy(c);
}

static int large_disk(struct disk *d, const char *path, uint64_t *ret)
{
    *ret = GIB(100);
    return 0;
}

TEST(a_small_replica_is_rebuilt_on_a_disk_with_less_than_a_tenth_free)
{
    struct cluster *c = with_data(
        &(struct cluster_options){.n = 4, .heal_after_s = AFTER_S, .disk_bytes[3] = GIB(8)});
    c->nodes[3].disk_ops.total_bytes = large_disk;
    cluster_kill(c, 1);
    EVENTUALLY(c, conf_is(c, 1, "234"));
    cluster_destroy(c);
}

TEST(a_drained_node_is_left_alone)
{
    struct cluster *c = healing(5);
    DONE(change(c, MEMBER_DRAIN, 1, ""));
    cluster_kill(c, 1);
    cluster_run(c, LONG);
    assert_true(conf_is(c, 1, "123") && conf_is(c, 0, "12345"));
    cluster_destroy(c);
}

TEST(the_count_survives_a_restart_and_stands_still_without_a_leader)
{
    struct cluster *c = healing(5);
    cluster_kill(c, 1);
    EVENTUALLY(c, down_ms(c, 1) >= AFTER_S * 1000 / 2);
    for (unsigned id = 2; id <= 5; id++)
        cluster_kill(c, id);
    cluster_start(c, 2);
    cluster_start(c, 3);
    cluster_run(c, LONG);
    cluster_start(c, 4);
    cluster_start(c, 5);
    EVENTUALLY(c, cluster_leader(c) != 0);
    cluster_run(c, TICKS(2000));
    assert_in_range(down_ms(c, 1), AFTER_S * 1000 / 2, AFTER_S * 1000 - 1);
    EVENTUALLY(c, conf_is(c, 1, "234"));
    cluster_destroy(c);
}

TEST(the_swap_waits_until_the_new_replica_has_caught_up)
{
    struct cluster *c = half_way(5);
    cluster_run(c, LONG);
    assert_true(conf_is(c, 1, "123 l4"));
    assert_int_equal(cluster_counter(c, 2, "heal_groups_rebuilding"), 1);
    c->watch = NULL;
    EVENTUALLY(c, conf_is(c, 1, "234") && cluster_counter(c, 2, "heal_groups_rebuilding") == 0);
    cluster_destroy(c);
}

TEST(a_node_that_returns_half_way_keeps_its_replica)
{
    struct cluster *c = half_way(5);
    cluster_start(c, 1);
    EVENTUALLY(c, conf_is(c, 1, "123") && !has_replica(c, 4));
    assert_false(cluster_logged(c, 1, "drop gid=1"));
    cluster_destroy(c);
}

TEST(a_node_that_returns_with_the_last_replica_keeps_it)
{
    struct cluster *c = half_way(7);
    cluster_kill(c, 2);
    cluster_kill(c, 3);
    cluster_start(c, 1);
    cluster_run(c, 3 * DROP_QUIET * ELECTION_TICKS);
    assert_int_not_equal(cluster_leader(c), 0);
    assert_false(cluster_logged(c, 1, "drop gid=1"));
    cluster_start(c, 2);
    has_data(c);
    cluster_destroy(c);
}

TEST(a_target_whose_disk_fills_up_is_replaced)
{
    struct cluster *c = half_way(5);
    cluster_fill_disk(c, 4, true);
    EVENTUALLY(c, conf_is(c, 1, "123 l5"));
    c->watch = NULL;
    EVENTUALLY(c, conf_is(c, 1, "235"));
    cluster_destroy(c);
}

TEST(when_the_target_dies_too_healing_pauses_until_it_returns)
{
    struct cluster *c = half_way(5);
    cluster_kill(c, 4);
    c->watch = NULL;
    cluster_run(c, LONG);
    assert_true(conf_is(c, 1, "123 l4"));
    assert_int_equal(cluster_counter(c, 2, "heal_paused"), 1);
    cluster_start(c, 4);
    EVENTUALLY(c, conf_is(c, 1, "234"));
    cluster_destroy(c);
}

TEST(a_learner_takes_the_vote_of_one_of_three_voters_and_gives_it_back)
{
    struct cluster *c = healing(3);
    DONE(add(c, cluster_join(c)));
    cluster_kill(c, 1);
    EVENTUALLY(c, conf_is(c, 0, "234 l1") && conf_is(c, 1, "234"));
    while (cluster_leader(c) != 4) { /* it must hand over first */
        unsigned leader = cluster_leader(c);
        if (leader != 0)
            (void)!raft_transfer(node_group(c->nodes[leader - 1].node, 0)->raft, 4);
        cluster_run(c, ELECTION_TICKS);
    }
    cluster_start(c, 1);
    EVENTUALLY(c, conf_is(c, 0, "123 l4"));
    cluster_destroy(c);
}

/* --- zones ------------------------------------------------------------------------------------ */

static bool zone_is(struct cluster *c, unsigned id, const char *name)
{
    struct zones z;
    zone_list(c->nodes[1].node, &z);
    return g_strcmp0(zones_name(&z, id), name) == 0;
}

TEST(a_nodes_zone_follows_its_configuration_and_is_known_while_it_is_down)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3, .zones = {"a", "b", "c"}});
    EVENTUALLY(c, zone_is(c, 1, "a"));
    cluster_kill(c, 1);
    cluster_run(c, LONG);
    assert_true(zone_is(c, 1, "a"));
    c->options.zones[0] = NULL;
    cluster_start(c, 1);
    EVENTUALLY(c, zone_is(c, 1, NULL));
    cluster_destroy(c);
}

TEST(a_new_cluster_spreads_its_groups_over_the_zones_even_if_a_node_starts_late)
{
    struct cluster *c = cluster_create(
        &(struct cluster_options){.n = 6, .groups = 6, .zones = {"a", "a", "b", "b", "c", "c"}});
    unsigned replicas[7] = {0};
    struct zones z;
    cluster_kill(c, 6);
    cluster_run(c, LONG);
    cluster_start(c, 6);
    EVENTUALLY(c, multi_config_num(c) > 0);
    zone_list(c->nodes[0].node, &z);
    for (uint32_t gid = 1; gid <= 6; gid++) {
        const struct kv_group *row = kv_group(multi_kv(c, 0), gid);
        assert_int_equal(zones_count(&z, row->home, row->n_home), 3);
        for (unsigned i = 0; i < row->n_home; i++)
            replicas[row->home[i]]++;
    }
    for (unsigned id = 1; id <= 6; id++)
        assert_int_equal(replicas[id], 3);
    cluster_destroy(c);
}

TEST(a_node_that_joins_can_learn_the_address_of_a_demoted_first_member)
{
    struct cluster *c = healing(5);
    cluster_kill(c, 1);
    cluster_run(c, LONG);
    EVENTUALLY(c, kv_node(multi_kv(c, 0), 1) != NULL);
    cluster_destroy(c);
}

TEST(a_new_cluster_survives_the_loss_of_a_zone_with_most_of_its_nodes)
{
    struct cluster *c = cluster_create(
        &(struct cluster_options){.n = 5, .groups = 5, .zones = {"a", "a", "a", "b", "c"}});
    cluster_run(c, LONG);
    EVENTUALLY(c, multi_config_num(c) > 0 && multi_settled(c));
    for (unsigned id = 1; id <= 3; id++) {
        assert_true(c->nodes[id - 1].node->groups->len > 1);
        cluster_kill(c, id);
    }
    uint64_t client = multi_session(c);
    for (unsigned i = 0; i < KEYS; i++)
        assert_int_equal(multi_put(c, client, i + 1, i, "key", bytes_str("value")), 0);
    cluster_destroy(c);
}

/* The host of all nodes here is "node". */
TEST(a_node_without_a_zone_joins_that_of_its_host)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3, .zones = {"node", "b"}});
    EVENTUALLY(c, zone_is(c, 1, "node") && zone_is(c, 2, "b"));
    assert_true(zone_is(c, 3, "node"));
    cluster_destroy(c);
}

T_MAIN()
