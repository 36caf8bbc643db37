/* SPDX-License-Identifier: Apache-2.0 */
/* A leader whose reads hang hands over to a voter whose reads work. */
#include "cluster/node/replica/read_hang.h"
#include "cluster/node/member/fitness.h"
#include "tests/unit/node/refill_scene.h"

#define NOTICED (TICKS(READ_HANG_MS) + 3 * HOUSE_TICKS)

static uint64_t always_the_same(struct store_maker *m)
{
    return 1;
}

static uint64_t always_another(struct store_maker *m)
{
    static uint64_t read;
    return ++read;
}

static uint64_t each_times_out(struct store_maker *m)
{
    static uint64_t looks;
    return 1 + looks++ / 30;
}

static int probe_fails(struct store_maker *m, const char *dir)
{
    return -ERR_IO;
}

static struct store_maker *stores_of(const struct scene *s, unsigned id)
{
    return s->c->nodes[id - 1].stores;
}

static struct scene *leader_hangs(struct scene *s)
{
    stores_of(s, s->leader)->oldest_read = always_the_same;
    return s;
}

static void leads_on(struct scene *s)
{
    const raft_term term = cluster_status(s->c, s->leader).term;
    cluster_run(s->c, 2 * NOTICED);
    write_keys(s, 1);
    assert_int_equal(cluster_status(s->c, s->leader).term, term);
    cluster_destroy(s->c);
}

TEST(a_leader_whose_reads_hang_hands_over_to_the_voter_whose_reads_work)
{
    struct scene *s = leader_hangs(three());
    const raft_term term = cluster_status(s->c, s->leader).term;
    stores_of(s, s->a)->probe = probe_fails;
    EVENTUALLY(s->c, cluster_leader(s->c) == s->b);
    assert_int_equal(cluster_status(s->c, s->b).term, term + 1);
    cluster_destroy(s->c);
}

TEST(it_leads_on_if_no_voter_can_read)
{
    struct scene *s = leader_hangs(three());
    stores_of(s, s->a)->probe = stores_of(s, s->b)->probe = probe_fails;
    leads_on(s);
}

TEST(it_leads_on_if_other_reads_of_the_voters_hang)
{
    struct scene *s = leader_hangs(three());
    stores_of(s, s->a)->oldest_read = stores_of(s, s->b)->oldest_read = always_the_same;
    leads_on(s);
}

TEST(a_busy_disk_causes_no_hand_over)
{
    struct scene *s = three();
    stores_of(s, s->leader)->oldest_read = always_another;
    leads_on(s);
}

TEST(the_status_tells_of_a_hang_as_long_as_it_lasts)
{
    struct scene *s = leader_hangs(three());
    cluster_run(s->c, NOTICED);
    assert_true(cluster_counter(s->c, s->leader, "read_hang_ms") >= READ_HANG_MS);
    stores_of(s, s->leader)->oldest_read = always_another;
    cluster_run(s->c, NOTICED);
    assert_int_equal(cluster_counter(s->c, s->leader, "read_hang_ms"), 0);
    cluster_destroy(s->c);
}

TEST(a_disk_that_times_out_each_read_never_looks_well)
{
    struct scene *s = three();
    stores_of(s, s->a)->oldest_read = each_times_out;
    cluster_run(s->c, NOTICED);
    for (unsigned i = 0; i < 60; i++) {
        assert_true(read_hang_ms(s->c->nodes[s->a - 1].node) >= READ_HANG_MS);
        cluster_run(s->c, HOUSE_TICKS);
    }
    cluster_destroy(s->c);
}

TEST(a_follower_whose_reads_hang_lets_the_others_campaign_first)
{
    struct scene *s = three();
    stores_of(s, s->a)->oldest_read = always_the_same;
    cluster_run(s->c, NOTICED);
    assert_true(fitness_has_better(replica(s, s->a), s->a));
    cluster_kill(s->c, s->leader);
    EVENTUALLY(s->c, cluster_leader(s->c) != 0);
    assert_int_equal(cluster_leader(s->c), s->b);
    cluster_destroy(s->c);
}

TEST(a_follower_whose_reads_hang_sends_readers_to_the_leader)
{
    struct scene *s = three();
    stores_of(s, s->a)->oldest_read = always_the_same;
    cluster_run(s->c, NOTICED);
    assert_int_equal(get_at(s, s->a, "k1"), ERR_NOT_LEADER);
    cluster_destroy(s->c);
}

T_MAIN()
