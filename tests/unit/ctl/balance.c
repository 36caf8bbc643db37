/* SPDX-License-Identifier: Apache-2.0 */
/* Which replicas have to move so that the nodes have equally many (balance.h, planner.h). */
#include "cluster/ctl/placement/balance.h"
#include "tests/lib/t.h"

/* "123 234": nodes 1, 2 and 3 have group 1, 2 to 4 group 2. */
static struct capacity at(const char *nodes, const char *homes)
{
    struct capacity b = {.measure = BY_COUNT};
    for (; *nodes; nodes++)
        b.nodes[b.n_nodes++] = (struct capacity_node){
            .id = (uint32_t)(*nodes - '0'), .usable = true, .room = CAPACITY_ROOM_ANY};
    b.n_groups = 1;
    for (; *homes; homes++) {
        struct capacity_group *h = &b.groups[b.n_groups - 1];
        h->gid = b.n_groups;
        if (*homes == ' ')
            b.n_groups++;
        else
            h->home.ids[h->home.n++] = (uint32_t)(*homes - '0');
    }
    return b;
}

static unsigned moves(struct capacity *b)
{
    struct planner_step m;
    unsigned n = 0;
    for (; planner_next(b, &m); planner_apply(b, &m))
        assert_true(++n < 1000);
    return n;
}

static unsigned replicas(const struct capacity *b, uint32_t node)
{
    unsigned n = 0;
    for (unsigned i = 0; i < b->n_groups; i++)
        n += node_set_has(&b->groups[i].home, node);
    return n;
}

TEST(a_new_node_gets_its_share_and_nothing_else_moves)
{
    struct capacity b = at("1234", "123 123 123 123");
    assert_int_equal(moves(&b), 3);
    for (uint32_t node = 1; node <= 4; node++)
        assert_int_equal(replicas(&b, node), 3);
}

TEST(what_is_balanced_is_left_alone)
{
    struct capacity b = at("12345", "123 234 345 451 512");
    assert_int_equal(moves(&b), 0);
    b = at("1234", "123 234 341");
    assert_int_equal(moves(&b), 0); /* 2, 2, 3 and 2 */
}

TEST(a_group_with_too_few_replicas_gets_more)
{
    struct capacity b = at("1234", "1 12 123");
    struct planner_step m;
    assert_true(planner_next(&b, &m));
    assert_int_equal(b.groups[m.group].gid, 1);
    assert_int_equal(m.from, 0);
    assert_int_equal(m.to, 4);
    (void)moves(&b);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(b.groups[i].home.n, 3);
}

TEST(where_there_are_two_nodes_a_group_has_two_replicas)
{
    struct capacity b = at("12", "1 2 12");
    assert_int_equal(moves(&b), 2);
}

TEST(a_node_that_is_away_neither_gets_nor_loses)
{
    struct capacity b = at("124", "123 123 123");
    (void)moves(&b);
    assert_int_equal(replicas(&b, 3), 3);
    for (uint32_t node = 1; node <= 4; node++)
        assert_in_range(replicas(&b, node), 2, 3);
}

TEST(a_drained_node_keeps_its_replicas)
{
    struct capacity b = at("1234", "123 123 123 123");
    b.nodes[0].usable = false;
    assert_int_equal(moves(&b), 2);
    assert_int_equal(replicas(&b, 1), 4);
}

TEST(a_repair_adds_a_missing_replica_but_does_not_even_out)
{
    struct capacity b = at("1234", "123 123 123 12");
    struct planner_step m;
    assert_true(planner_next_repair(&b, &m));
    planner_apply(&b, &m);
    assert_false(planner_next_repair(&b, &m));
    assert_true(planner_next(&b, &m));
}

/* --- zones ------------------------------------------------------------------------------------ */

/* "aabb": nodes 1 and 2 are in zone a. */
static void in_zones(struct capacity *b, const char *zones)
{
    for (uint32_t i = 0; zones[i]; i++)
        zones_add(&b->zones, i + 1, bytes_of(&zones[i], 1));
}

TEST(a_replica_that_leaves_a_node_goes_to_a_zone_that_the_group_lacks)
{
    struct capacity b = at("123456", "135 246 246");
    in_zones(&b, "aabbcc");
    assert_int_equal(planner_choose(&b, &b.groups[0], 5), 6);
}

TEST(even_numbers_are_not_bought_with_a_shared_zone)
{
    struct capacity b = at("12345", "135 245 145 235");
    in_zones(&b, "aabbc");
    assert_int_equal(moves(&b), 0);
}

TEST(in_the_end_each_group_is_in_as_many_zones_as_it_can_be)
{
    const uint32_t all[] = {1, 2, 3, 4, 5, 6, 7};
    struct rng r = t_rng();
    for (unsigned run = 0; run < 200; run++) {
        struct capacity b = at("1234567", "123 123 124 345 567 12 7");
        char zones[8] = "";
        for (unsigned i = 0; i < 7; i++)
            zones[i] = (char)('a' + rng_below(&r, 1 + run % 4));
        in_zones(&b, zones);
        (void)moves(&b);
        for (unsigned i = 0; i < b.n_groups; i++)
            assert_int_equal(zones_count(&b.zones, b.groups[i].home.ids, b.groups[i].home.n),
                             MIN(zones_count(&b.zones, all, ARRAY_LEN(all)), 3));
    }
}

TEST(filling_one_node_moves_nothing_between_the_others)
{
    struct capacity b = at("12345", "12 123 123 123");
    balance_fill_only(&b, 5);
    assert_true(moves(&b) > 0);
    assert_true(node_set_has(&b.groups[0].home, 5));
    assert_int_equal(replicas(&b, 4), 0);
}

/* --- as group 0 tells it ---------------------------------------------------------------------- */

TEST(nodes_that_are_away_or_have_not_caught_up_are_given_nothing)
{
    struct member members[] = {
        {.node = 1, .roles = MEMBER_VOTER},
        {.node = 2, .roles = MEMBER_VOTER, .heard_ms = AWAY_MS},
        {.node = 3, .roles = MEMBER_LEARNER, .caught_up = 1},
        {.node = 4, .roles = MEMBER_LEARNER},
        {.node = 5},
        {.node = 6, .roles = MEMBER_VOTER | (unsigned)MEMBER_DRAINED},
    };
    const struct msg_members_reply r = {.n_members = ARRAY_LEN(members), .members = members};
    const struct msg_groups_reply none = {0};
    struct capacity b;
    balance_begin(&b, &r, &none);
    for (uint32_t node = 1; node <= 6; node++)
        assert_int_equal(capacity_node_of(&b, node)->usable, node == 1 || node == 3);
}

TEST(replicas_are_counted_where_they_shall_live_not_where_they_were_made)
{
    struct member members[] = {{.node = 1, .roles = MEMBER_VOTER},
                               {.node = 2, .roles = MEMBER_VOTER}};
    struct group_member first = {1}, home = {2};
    struct group_place group = {1, 1, &first, 1, &home, 1, &first};
    const struct msg_members_reply r = {.n_members = 2, .members = members};
    const struct msg_groups_reply groups = {.n_groups = 1, .groups = &group};
    const struct capacity_group none = {0};
    struct capacity b;
    balance_begin(&b, &r, &groups);
    assert_int_equal(planner_choose(&b, &none, 0), 1);
}

TEST(a_group_whose_nodes_are_mostly_gone_is_left_alone)
{
    struct member members[] = {{.node = 1, .roles = MEMBER_VOTER},
                               {.node = 2, .roles = MEMBER_VOTER},
                               {.node = 3, .roles = MEMBER_VOTER, .heard_ms = AWAY_MS}};
    struct group_member dead[] = {{1}, {3}, {4}}; /* n4 was removed */
    struct group_place group = {1, 3, dead, 2, dead, 3, dead};
    const struct msg_members_reply r = {.n_members = 3, .members = members};
    const struct msg_groups_reply groups = {.n_groups = 1, .groups = &group};
    struct capacity b;
    balance_begin(&b, &r, &groups);
    assert_int_equal(moves(&b), 0);
    group.n_home = group.n_held = 1;
    balance_begin(&b, &r, &groups);
    assert_int_equal(moves(&b), 1);
}

/* --- a hint ----------------------------------------------------------------------------------- */

static void hints(const char *nodes, const char *homes, unsigned joined, const char *text)
{
    const struct capacity b = at(nodes, homes);
    struct group_id gids[] = {{1}, {2}, {3}, {4}};
    const struct msg_config_reply config = {.n_groups = joined, .groups = gids, .n_owners = 256};
    g_autoptr(GString) s = g_string_new(NULL);
    balance_hint(&b, &config, s);
    assert_string_equal(s->str, text);
}

TEST(fewer_groups_than_nodes_are_told_with_what_to_run)
{
    hints("123", "123 123 123", 3, "");
    hints("12345", "123 234 345", 3,
          "5 nodes share 3 groups, so some lead none; for more: raftfsctl group create --count 2, "
          "then "
          "raftfsctl group join 4 5\n");
    hints("1234", "123 234 341 412", 3, /* it was made and has not joined */
          "4 nodes share 3 groups, so some lead none; for more: raftfsctl group join 4\n");
    hints("123", "123", 0, ""); /* all in group 0, as it was asked for */
}

/* Each replica has 100 bytes, and n4 a disk of `total`. */
static struct capacity with_disk_of_n4(uint64_t total, uint64_t available)
{
    struct capacity b = at("1234", "123 123 123 123");
    for (unsigned i = 0; i < b.n_groups; i++)
        b.groups[i].bytes = 100;
    b.nodes[3].room = available;
    b.nodes[3].kept = total / 100 * PLACEMENT_SPACE_KEPT;
    return b;
}

TEST(a_node_gets_only_the_replicas_that_leave_a_tenth_of_its_disk_free)
{
    struct capacity b = with_disk_of_n4(1000, 350);
    assert_int_equal(moves(&b), 2);
    assert_int_equal(planner_choose(&b, &b.groups[3], 1), 0);
}

TEST(tiny_replicas_fit_on_a_crowded_disk)
{
    struct capacity b = with_disk_of_n4(1000000, 50000);
    assert_int_equal(moves(&b), 3);
}

T_MAIN(T(a_new_node_gets_its_share_and_nothing_else_moves), T(what_is_balanced_is_left_alone),
       T(a_group_with_too_few_replicas_gets_more),
       T(where_there_are_two_nodes_a_group_has_two_replicas),
       T(a_node_that_is_away_neither_gets_nor_loses), T(a_drained_node_keeps_its_replicas),
       T(a_repair_adds_a_missing_replica_but_does_not_even_out),
       T(a_replica_that_leaves_a_node_goes_to_a_zone_that_the_group_lacks),
       T(even_numbers_are_not_bought_with_a_shared_zone),
       T(in_the_end_each_group_is_in_as_many_zones_as_it_can_be),
       T(filling_one_node_moves_nothing_between_the_others),
       T(nodes_that_are_away_or_have_not_caught_up_are_given_nothing),
       T(replicas_are_counted_where_they_shall_live_not_where_they_were_made),
       T(a_group_whose_nodes_are_mostly_gone_is_left_alone),
       T(a_node_gets_only_the_replicas_that_leave_a_tenth_of_its_disk_free),
       T(tiny_replicas_fit_on_a_crowded_disk), T(fewer_groups_than_nodes_are_told_with_what_to_run))
