/* SPDX-License-Identifier: Apache-2.0 */
/* The planner (planner.h) and its figures (capacity.h), on clusters that exist only on paper. */
#include "cluster/base/placement/planner.h"
#include "tests/lib/t.h"

#define TB     (UINT64_C(1) << 40)
#define SHARDS 256
#define ROUNDS 30

static struct capacity c;

/* A digit for each disk: its size in TB. zones: 0, or how many they are dealt to. */
static void add_disks(const char *sizes, unsigned zones)
{
    for (; *sizes; sizes++) {
        const uint64_t size = (uint64_t)(*sizes - '0') * TB;
        const uint32_t id = ++c.n_nodes;
        c.nodes[id - 1] = (struct capacity_node){id, true, size, size, size / 10};
        if (zones > 0)
            zones_add(&c.zones, id, bytes_of(&"abcd"[id % zones], 1));
    }
    c.started = false;
}

/* A group for each node, and equally many shards in each. */
static void new_cluster(const char *sizes, unsigned zones)
{
    c = (struct capacity){.next_gid = GID_MAX, .n_shards = SHARDS};
    add_disks(sizes, zones);
    for (; c.n_groups < c.n_nodes; c.n_groups++) {
        struct capacity_group *g = &c.groups[c.n_groups];
        g->gid = c.n_groups + 1;
        for (; g->home.n < MIN(c.n_nodes, 3); g->home.n++)
            g->home.ids[g->home.n] = 1 + (c.n_groups + g->home.n) % c.n_nodes;
    }
    for (unsigned i = 0; i < SHARDS; i++)
        c.shards[i].group = i * c.n_groups / SHARDS;
}

static void random_cluster(struct rng *r, unsigned *ret_zones)
{
    char sizes[25] = "";
    for (uint64_t i = 4 + rng_below(r, 21); i > 0; i--)
        sizes[i - 1] = "1248"[rng_below(r, 4)];
    *ret_zones = (unsigned[]){0, 3, 4}[rng_below(r, 3)];
    new_cluster(sizes, *ret_zones);
}

/* To this percentage of what it can hold now. Returns the bytes. */
static uint64_t fill(unsigned percent)
{
    const uint64_t bytes = capacity_usable(&c) / 100 * percent;
    for (unsigned i = 0; i < SHARDS; i++)
        c.shards[i].bytes = bytes / SHARDS;
    return bytes;
}

static struct loads loads(void)
{
    struct loads l;
    capacity_weigh(&c, &l);
    return l;
}

static uint64_t percent_usable(void)
{
    return capacity_usable(&c) / (loads().maximum / 100);
}

static bool has_step(void)
{
    struct planner_step s;
    return planner_next(&c, &s);
}

static unsigned zones_of(unsigned group)
{
    return zones_count(&c.zones, c.groups[group].home.ids, c.groups[group].home.n);
}

TEST(the_maximum_has_one_copy_in_a_zone_at_most)
{
    new_cluster("1119", 0);
    assert_int_equal(loads().maximum, 3 * TB / 2);
    new_cluster("199199", 3);
    assert_int_equal(loads().maximum, 2 * TB);
    new_cluster("111111", 2);
    assert_int_equal(loads().maximum, 2 * TB);
}

TEST(a_new_cluster_of_equal_disks_is_left_alone)
{
    for (const char *sizes = "111111111"; *sizes; sizes++) {
        new_cluster(sizes, 0);
        assert_false(has_step());
    }
}

TEST(a_small_disk_does_not_limit_the_large_ones)
{
    new_cluster("1444", 0);
    assert_in_range(percent_usable(), 0, 35);
    (void)planner_run(&c);
    assert_in_range(percent_usable(), 95, 100);
}

TEST(random_disks_are_used_almost_in_full)
{
    struct rng r = t_rng();
    uint64_t sum = 0;
    for (unsigned i = 0, zones; i < ROUNDS; i++) {
        random_cluster(&r, &zones);
        (void)planner_run(&c);
        assert_false(has_step());
        assert_in_range(percent_usable(), 75, 100);
        sum += percent_usable();
    }
    assert_in_range(sum / ROUNDS, 94, 100);
}

TEST(no_step_leaves_data_in_fewer_zones_or_on_a_node_without_space)
{
    struct rng r = t_rng();
    for (unsigned i = 0, zones; i < ROUNDS; i++) {
        random_cluster(&r, &zones);
        (void)fill(1 + (unsigned)rng_below(&r, 100));
        add_disks("28", zones);
        for (struct planner_step s; planner_next(&c, &s);) {
            const unsigned before =
                zones_of(s.kind == PLAN_SHARD ? c.shards[s.shard].group : s.group);
            planner_apply(&c, &s);
            assert_in_range(zones_of(s.group), before, 3);
            const struct loads l = loads();
            for (unsigned k = 0; k < c.n_nodes; k++)
                assert_true(l.nodes[k].bytes <= c.nodes[k].size);
        }
    }
}

TEST(three_more_nodes_double_a_full_cluster_and_get_little_more_than_their_share)
{
    new_cluster("111", 0);
    const uint64_t bytes = fill(100), least = 3 * bytes / 2;
    add_disks("111", 0);
    assert_in_range(planner_run(&c).bytes, 1, least + least / 4);
    assert_in_range(percent_usable(), 95, 100);
}

TEST(one_large_node_relieves_three_full_ones)
{
    new_cluster("111", 0);
    (void)fill(100);
    add_disks("4", 0);
    assert_int_equal(planner_run(&c).replicas, 3);
    assert_in_range(percent_usable(), 98, 100);
}

TEST(sizes_that_waver_cause_no_moves)
{
    struct rng r = t_rng();
    new_cluster("22488", 0);
    (void)planner_run(&c);
    (void)fill(60);
    const struct capacity settled = c;
    for (unsigned i = 0; i < ROUNDS; i++) {
        c = settled;
        c.started = false;
        for (unsigned k = 0; k < c.n_nodes; k++)
            c.nodes[k].size = c.nodes[k].size / 1000 * (990 + rng_below(&r, 21));
        assert_false(has_step());
    }
}

TEST(a_cluster_that_grew_node_by_node_can_be_healed_when_half_full)
{
    new_cluster("111", 0);
    while (c.n_nodes < 16) {
        add_disks("1", 0);
        (void)planner_run(&c);
        (void)fill(55);
        assert_int_equal(capacity_unhealable(&c), 0);
    }
    (void)fill(95);
    assert_int_not_equal(capacity_unhealable(&c), 0);
}

TEST(a_third_node_gives_each_group_its_third_replica)
{
    new_cluster("11", 0);
    add_disks("1", 0);
    (void)planner_run(&c);
    assert_int_equal(loads().nodes[2].shards, SHARDS);
}

TEST(a_node_that_is_down_neither_gives_nor_gets)
{
    for (unsigned down = 0; down < 6; down++) {
        new_cluster("114488", 0);
        c.nodes[down].usable = false;
        const unsigned before = loads().nodes[down].shards;
        assert_true(has_step());
        (void)planner_run(&c);
        assert_int_equal(loads().nodes[down].shards, before);
    }
}

TEST(a_message_that_names_an_unknown_node_or_group_is_refused)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct msg_capacity_reply m = {0};
    struct capacity back;
    new_cluster("1444", 3);
    capacity_encode(&c, &a, &m);
    assert_true(capacity_decode(&m, &back));
    assert_int_equal(capacity_usable(&back), capacity_usable(&c));
    m.n_disks--;
    assert_false(capacity_decode(&m, &back));
    m.n_disks++;
    m.n_groups--;
    assert_false(capacity_decode(&m, &back));
}

T_MAIN()
