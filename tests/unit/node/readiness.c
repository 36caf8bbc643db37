/* SPDX-License-Identifier: Apache-2.0 */
/* Whether a replica could acknowledge an entry now, as its leader and the replica itself see it. */
#include "cluster/node/replica/readiness.h"
#include "tests/unit/node/cluster.h"

#define VALUE_BYTES KIB(64)

struct play {
    struct cluster *c;
    struct test_client *k;
    uint64_t me, seq;
    unsigned leader, follower;
};

static struct group *replica(const struct play *p, unsigned id)
{
    return node_group(p->c->nodes[id - 1].node, 0);
}

static struct member_readiness seen(const struct play *p)
{
    struct member_readiness all[NODES_MAX];
    unsigned n = readiness_members(replica(p, p->leader), all);
    for (unsigned i = 0; i < n; i++)
        if (all[i].node == p->follower)
            return all[i];
    fail_msg("n%u does not lead n%u", p->leader, p->follower);
    return all[0];
}

static struct play begin(void)
{
    struct play p = {.c = cluster_create(&(struct cluster_options){
                         .n = 3, .flush_log_bytes = 200000, .snapshot_tick_bytes = KIB(16)})};
    p.k = client_at_leader(p.c, ROLE_CLIENT);
    p.me = client_open_session(p.k);
    p.leader = cluster_leader(p.c);
    p.follower = p.leader % 3 + 1;
    EVENTUALLY(p.c, seen(&p).state == REPLICA_READY);
    return p;
}

static void write_values(struct play *p, unsigned n)
{
    static uint8_t value[VALUE_BYTES];
    struct rng r;
    rng_seed(&r, p->seq);
    for (size_t i = 0; i < sizeof(value); i++)
        value[i] = (uint8_t)rng_next(&r);
    for (unsigned i = 0; i < n; i++) {
        char key[16];
        g_snprintf(key, sizeof(key), "k%u", i % 50);
        uint64_t id = client_ask_put(p->k, p->me, ++p->seq, key, bytes_of(value, sizeof(value)));
        assert_int_equal(frame_status(p->c, client_wait(p->k, id), NULL), 0);
    }
}

TEST(a_follower_that_keeps_up_is_ready_at_every_moment)
{
    struct play p = begin();
    for (unsigned i = 0; i < 4 * ELECTION_TICKS; i++) {
        write_values(&p, 2);
        cluster_run(p.c, 1);
        assert_int_equal(seen(&p).state, REPLICA_READY);
        assert_int_equal(readiness_own(replica(&p, p.follower)), REPLICA_READY);
    }
    cluster_destroy(p.c);
}

TEST(a_follower_is_down_as_soon_as_its_connection_is_gone)
{
    struct play p = begin();
    cluster_kill(p.c, p.follower);
    cluster_run(p.c, 1);
    assert_int_equal(seen(&p).state, REPLICA_DOWN);
    cluster_destroy(p.c);
}

TEST(a_follower_whose_disk_hangs_is_behind_after_an_election_time_out_and_knows_why)
{
    struct play p = begin();
    cluster_hold_syncs(p.c, p.follower, true);
    write_values(&p, 20);
    cluster_run(p.c, 2 * ELECTION_TICKS);
    assert_int_equal(seen(&p).state, REPLICA_BEHIND);
    assert_in_range(seen(&p).bytes_left, 10 * VALUE_BYTES, 30 * VALUE_BYTES);
    assert_int_equal(seen(&p).rate, 0);
    assert_int_equal(readiness_own(replica(&p, p.follower)), REPLICA_DISK_HUNG);
    cluster_hold_syncs(p.c, p.follower, false);
    EVENTUALLY(p.c, seen(&p).state == REPLICA_READY);
    cluster_destroy(p.c);
}

TEST(a_follower_that_returns_is_not_ready_before_it_has_what_it_missed)
{
    struct play p = begin();
    cluster_kill(p.c, p.follower);
    write_values(&p, 3);
    raft_index missed = cluster_status(p.c, p.leader).commit;
    cluster_start(p.c, p.follower);
    EVENTUALLY(p.c, seen(&p).state != REPLICA_DOWN);
    cluster_hold_syncs(p.c, p.follower, true);
    for (unsigned i = 0; i < ELECTION_TICKS; i++, cluster_run(p.c, 1))
        assert_true(seen(&p).state != REPLICA_READY ||
                    cluster_status(p.c, p.follower).persisted >= missed);
    cluster_hold_syncs(p.c, p.follower, false);
    cluster_destroy(p.c);
}

TEST(a_snapshot_is_reported_with_its_size_and_the_rate_at_which_it_goes)
{
    struct play p = begin();
    cluster_kill(p.c, p.follower);
    write_values(&p, 250); /* twice what the log keeps */
    cluster_start(p.c, p.follower);
    EVENTUALLY(p.c, seen(&p).state == REPLICA_SNAPSHOT && seen(&p).rate > 0);
    struct member_readiness m = seen(&p);
    assert_true(m.bytes_done > 0 && m.bytes_done + m.bytes_left >= 50 * VALUE_BYTES);
    assert_in_range(m.rate, KIB(16) * HOUSE_TICKS / 2, KIB(16) * HOUSE_TICKS * 2);
    EVENTUALLY(p.c, seen(&p).state == REPLICA_READY);
    T_CONTAINS(p.c->nodes[p.follower - 1].log->str, "snapshot-installed");
    cluster_destroy(p.c);
}

static bool passes_one_large_frame(void *ctx, unsigned from, unsigned to, const struct frame *f)
{
    unsigned *large = ctx;
    return f->body.n < VALUE_BYTES || ++*large == 1;
}

/* Nothing commits meanwhile, and health must say so. */
TEST(a_follower_for_which_a_new_leader_waits_is_behind)
{
    struct play p = begin();
    cluster_kill(p.c, p.follower);
    write_values(&p, 12);
    cluster_run(p.c, 2 * ELECTION_TICKS);
    cluster_kill(p.c, p.leader);
    p.leader = 1 + 2 + 3 - p.leader - p.follower;
    unsigned large = 0;
    p.c->watch_ctx = &large;
    p.c->watch = passes_one_large_frame;
    cluster_start(p.c, p.follower);
    EVENTUALLY(p.c, cluster_status(p.c, p.leader).role == RAFT_LEADER);
    EVENTUALLY(p.c, seen(&p).state == REPLICA_BEHIND);
    assert_int_equal(cluster_leader(p.c), 0);
    cluster_destroy(p.c);
}

T_MAIN()
