/* SPDX-License-Identifier: Apache-2.0 */
/* Configurations and their changes as an operator reads them; and how far the moves are. */
#include "cluster/ctl/placement/config_text.h"

#include "cluster/ctl/placement/progress.h"
#include "tests/lib/t.h"

#define SHARDS 8

struct config {
    struct msg_config_reply reply;
    struct group_id groups[3], owners[SHARDS];
    struct shard_from pending[SHARDS];
};

/* owners: a digit for each shard. */
static void make(struct config *c, uint64_t num, unsigned groups, const char *owners)
{
    *c = (struct config){.reply = {.num = num, .n_groups = groups, .n_owners = SHARDS}};
    for (unsigned i = 0; i < groups; i++)
        c->groups[i].gid = i + 1;
    for (unsigned i = 0; i < SHARDS; i++)
        c->owners[i].gid = (uint32_t)(owners[i] - '0');
    c->reply.groups = c->groups;
    c->reply.owners = c->owners;
    c->reply.pending = c->pending;
}

static void is_on_the_way(struct config *c, uint16_t shard, uint32_t from)
{
    c->pending[c->reply.n_pending++] = (struct shard_from){shard, from};
}

static void reads(const struct config *c, const char *text)
{
    g_autoptr(GString) s = g_string_new(NULL);
    config_text(&c->reply, s);
    assert_string_equal(s->str, text);
}

TEST(before_any_group_has_joined_group_0_owns_all)
{
    struct config c;
    make(&c, 0, 0, "00000000");
    reads(&c, "configuration 0: 8 shards, no group has joined\ngroup 0: 8 shards: 0-7\n");
}

TEST(shards_are_listed_by_owner_in_ranges)
{
    struct config c;
    make(&c, 4, 3, "11221113");
    reads(&c, "configuration 4: 8 shards, 3 groups have joined\n"
              "group 1: 5 shards: 0-1,4-6\n"
              "group 2: 2 shards: 2-3\n"
              "group 3: 1 shard: 7\n");
}

TEST(a_group_without_shards_is_listed_too)
{
    struct config c;
    make(&c, 2, 2, "11111111");
    reads(&c, "configuration 2: 8 shards, 2 groups have joined\n"
              "group 1: 8 shards: 0-7\n"
              "group 2: 0 shards\n");
}

TEST(what_is_on_the_way_is_told_from_where_to_where)
{
    struct config c;
    make(&c, 1, 1, "11111111");
    is_on_the_way(&c, 3, 0);
    reads(&c, "configuration 1: 8 shards, 1 group has joined\n"
              "group 1: 8 shards: 0-7\n"
              "1 shard is still moving:\n"
              "group 0 gives group 1 1 shard: 3\n");
}

TEST(a_change_is_told_by_pairs_of_groups)
{
    struct config a, b;
    g_autoptr(GString) s = g_string_new(NULL);
    make(&a, 4, 3, "11112222");
    make(&b, 5, 3, "11322233");
    assert_int_equal(config_moving(&a.reply, &b.reply), 4);
    config_moves_text(&a.reply, &b.reply, s);
    assert_string_equal(s->str, "group 1 gives group 3 1 shard: 2\n"
                                "group 1 gives group 2 1 shard: 3\n"
                                "group 2 gives group 3 2 shards: 6-7\n");
}

TEST(for_programs_a_configuration_is_numbers)
{
    struct config c;
    struct json j;
    make(&c, 4, 2, "11112222");
    is_on_the_way(&c, 5, 1);
    json_init(&j);
    j.one_line = true;
    config_json(&c.reply, &j);
    assert_string_equal(j.text->str, "{\"config\": 4,\"groups\": [1,2],"
                                     "\"owners\": [1,1,1,1,2,2,2,2],"
                                     "\"moving\": [{\"shard\": 5,\"from\": 1,\"to\": 2}]}");
    json_finish(&j);
}

/* --- progress --------------------------------------------------------------------------------- */

/* Group 1 has 4 shards and 40 MB, and gives two shards to group 2. */
struct move {
    struct config now, next;
    struct shard_take take;
    struct group_status replicas[2];
    struct msg_node_status_reply reply;
    struct status_node node;
    struct progress p;
};

static void see(struct move *m, bool begins)
{
    struct status_groups g;
    status_groups_make(&g, &m->node, 1, 1000);
    if (begins)
        progress_begin(&m->p, &m->now.reply, &m->next.reply, &g);
    else
        progress_see(&m->p, &m->next.reply, &g);
    status_groups_finish(&g);
}

static void begin(struct move *m)
{
    *m = (struct move){0};
    make(&m->now, 1, 2, "11112222");
    make(&m->next, 2, 2, "11222222");
    is_on_the_way(&m->next, 2, 1);
    is_on_the_way(&m->next, 3, 1);
    for (uint32_t i = 0; i < 2; i++)
        m->replicas[i] = (struct group_status){
            .gid = i + 1, .role = ROLE_LEADER, .shards = 4, .bytes = 40000000};
    m->reply = (struct msg_node_status_reply){.n_groups = 2, .groups = m->replicas};
    m->node = (struct status_node){1, &m->reply};
    see(m, true);
}

TEST(a_plan_tells_how_much_will_move)
{
    struct move m;
    g_autoptr(GString) s = g_string_new(NULL);
    begin(&m);
    progress_plan_text(&m.p, s);
    assert_string_equal(s->str, "2 shards, 20 MB if of average size: some 2 s");
}

static void is_so_far(struct move *m, const char *text)
{
    g_autoptr(GString) s = g_string_new(NULL);
    see(m, false);
    progress_text(&m->p, 3000000000u, s);
    assert_string_equal(s->str, text);
}

static void takes(struct move *m, uint64_t bytes, uint64_t expected)
{
    m->take = (struct shard_take){.shard = 2, .from = 1, .bytes = bytes, .expected = expected};
    m->replicas[1].n_takes = 1;
    m->replicas[1].takes = &m->take;
}

TEST(progress_counts_what_is_copied_of_a_shard)
{
    struct move m;
    begin(&m);
    is_so_far(&m, "0 of 2 shards have moved, 0 %");
    takes(&m, 5000000, 0);
    is_so_far(&m, "0 of 2 shards have moved, 0 %"); /* of how many nobody knows */
    takes(&m, 5000000, 10000000);
    is_so_far(&m, "0 of 2 shards have moved, 25 %, about 9 s left");
    takes(&m, 0, 0); /* another leader, who does not know yet */
    is_so_far(&m, "0 of 2 shards have moved, 25 %, about 9 s left");
    m.take.phase = TAKE_DELETES_OLD;
    is_so_far(&m, "0 of 2 shards have moved, 50 %, about 3 s left");
    m.next.pending[0].shard = 3;
    m.next.reply.n_pending = 1;
    is_so_far(&m, "1 of 2 shards have moved, 50 %, about 3 s left");
    m.next.reply.n_pending = 0;
    is_so_far(&m, "2 of 2 shards have moved, 100 %");
}

TEST(a_shard_larger_than_most_counts_for_what_it_is_once_that_is_known)
{
    struct move m;
    begin(&m);
    takes(&m, 9000000, 90000000);
    is_so_far(&m, "0 of 2 shards have moved, 8 %, about 30 s left");
    assert_int_equal(m.p.bytes, 100000000);
    takes(&m, 45000000, 90000000);
    is_so_far(&m, "0 of 2 shards have moved, 44 %, about 4 s left");
    takes(&m, 45000000, 60000000); /* less than it seemed */
    is_so_far(&m, "0 of 2 shards have moved, 64 %, about 2 s left");
    assert_int_equal(m.p.bytes, 70000000);
}

TEST(a_shard_smaller_than_most_gets_on_evenly)
{
    struct move m;
    begin(&m);
    takes(&m, 50000, 100000);
    is_so_far(&m, "0 of 2 shards have moved, 25 %, about 9 s left");
}

static bool gets_on(struct move *m)
{
    uint64_t before = m->p.pulse;
    see(m, false);
    return m->p.pulse != before;
}

TEST(a_large_shard_and_the_deletion_of_an_old_copy_are_seen_to_get_on)
{
    struct move m;
    begin(&m);
    takes(&m, 90000000, 0);
    (void)gets_on(&m);
    assert_false(gets_on(&m));
    m.take.bytes += 1000;
    assert_true(gets_on(&m));
    m.take.bytes = 0; /* a new leader counts anew */
    assert_true(gets_on(&m));
    m.take.phase = TAKE_DELETES_OLD;
    (void)gets_on(&m);
    assert_false(gets_on(&m));
    m.replicas[0].applied++;
    assert_true(gets_on(&m));
}

TEST(a_later_configuration_means_that_all_have_arrived)
{
    struct move m;
    begin(&m);
    m.next.reply.num = 3;
    is_so_far(&m, "2 of 2 shards have moved, 100 %");
}

TEST(of_replicas_progress_counts_what_nodes_have_got_and_who_has_arrived)
{
    struct progress p;
    g_autoptr(GString) s = g_string_new(NULL);
    progress_begin_replicas(&p);
    progress_add(&p, 30000000);
    progress_add(&p, 10000000);
    progress_plan_text(&p, s);
    assert_string_equal(s->str, "2 replicas, about 40 MB: some 3 s");
    progress_see_replicas(&p, 0, 0, 10000000);
    g_string_truncate(s, 0);
    progress_text(&p, 3000000000u, s);
    assert_string_equal(s->str, "0 of 2 replicas have moved, 24 %, about 9 s left");
    progress_see_replicas(&p, 1, 30000000, 10000000);
    g_string_truncate(s, 0);
    progress_text(&p, 3000000000u, s);
    assert_string_equal(s->str, "1 of 2 replicas have moved, 74 %, about 1 s left");
    progress_see_replicas(&p, 1, 30000000, 90000000); /* larger than it was thought to be */
    assert_true(p.done < p.total);
    progress_see_replicas(&p, 2, 40000000, 90000000);
    assert_int_equal(p.done, p.total);
}

TEST(the_bar_is_as_full_as_the_work_is_done)
{
    struct progress p = {.total = 100, .done = 50};
    g_autoptr(GString) s = g_string_new(NULL);
    progress_bar(&p, s);
    assert_string_equal(s->str, "[############............]");
}

T_MAIN(T(before_any_group_has_joined_group_0_owns_all), T(shards_are_listed_by_owner_in_ranges),
       T(a_group_without_shards_is_listed_too), T(what_is_on_the_way_is_told_from_where_to_where),
       T(a_change_is_told_by_pairs_of_groups), T(for_programs_a_configuration_is_numbers),
       T(a_plan_tells_how_much_will_move), T(progress_counts_what_is_copied_of_a_shard),
       T(a_shard_larger_than_most_counts_for_what_it_is_once_that_is_known),
       T(a_shard_smaller_than_most_gets_on_evenly),
       T(a_large_shard_and_the_deletion_of_an_old_copy_are_seen_to_get_on),
       T(a_later_configuration_means_that_all_have_arrived),
       T(of_replicas_progress_counts_what_nodes_have_got_and_who_has_arrived),
       T(the_bar_is_as_full_as_the_work_is_done))
