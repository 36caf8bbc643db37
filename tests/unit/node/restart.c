/* SPDX-License-Identifier: Apache-2.0 */
/* What a replica may find on disk, and what it refuses. */
#include "tests/unit/node/cluster.h"

/* A follower applies what the others have on disk before its own log has it; its store may be
 * flushed, and the log write be lost. */
TEST(a_store_ahead_of_its_log_starts_and_catches_up)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3, .flush_log_bytes = 20000});
    EVENTUALLY(c, cluster_leader(c) != 0);
    unsigned leader = cluster_leader(c), late = leader % 3 + 1;
    struct test_client *k = client_connect(c, leader, ROLE_CLIENT, false);
    uint64_t me = client_open_session(k);
    client_put_many(k, me, 1, 5);
    cluster_run(c, 20);
    const char *dir = c->nodes[late - 1].dir;
    t_shell("cp -r %s/wal %s/old", dir, dir);
    raft_index old = cluster_status(c, late).last;
    client_put_many(k, me, 6, 60);
    cluster_run(c, 20);
    cluster_kill(c, late);
    t_shell("rm -r %s/wal && mv %s/old %s/wal", dir, dir, dir);
    cluster_start(c, late);
    assert_true(cluster_status(c, late).applied > old);
    assert_int_equal(cluster_status(c, late).last, cluster_status(c, late).applied);
    EVENTUALLY(c, cluster_status(c, late).applied >= cluster_status(c, leader).applied);
    client_put_many(k, me, 61, 70);
    cluster_run(c, 20);
    cluster_kill(c, late);
    cluster_start(c, late);
    EVENTUALLY(c, cluster_status(c, late).applied >= cluster_status(c, leader).applied);
    cluster_destroy(c);
}

/* Or a group that rests would hold its part of the log for ever. */
TEST(a_log_that_was_not_told_of_a_flush_is_told_at_the_next_start)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3, .flush_log_bytes = 1});
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    const uint64_t me = client_open_session(k);
    unsigned late = cluster_leader(c) % 3 + 1;
    client_put_many(k, me, 1, 4);
    cluster_run(c, 2000 / TICK_MS); /* the entries of a new cluster's own duties are done */
    client_put_many(k, me, 5, 5);
    raft_index last = cluster_status(c, late).last;
    assert_int_equal(cluster_status(c, late).persisted, last);
    assert_true(cluster_status(c, late).applied < last); /* it is told with the next heartbeat */
    const char *dir = c->nodes[late - 1].dir;
    t_shell("cp -r %s/wal %s/old", dir, dir);
    EVENTUALLY(c, cluster_status(c, late).applied == last);
    cluster_run(c, 5);
    cluster_kill(c, late);
    t_shell("rm -r %s/wal && mv %s/old %s/wal", dir, dir, dir);
    cluster_cut_off(c, late, true);
    for (unsigned i = 0; i < 2; i++) {
        cluster_start(c, late);
        assert_int_equal(cluster_status(c, late).applied, last);
        assert_int_equal(cluster_status(c, late).last, last);
        assert_true(i == 0 || cluster_status(c, late).first > last);
        cluster_run(c, 5);
        cluster_kill(c, late);
    }
    cluster_cut_off(c, late, false);
    cluster_start(c, late);
    client_put_many(k, client_open_session(k), 1, 5);
    EVENTUALLY(c, cluster_status(c, late).applied >= last + 5);
    cluster_destroy(c);
}

/* Else it could vote twice in one term. */
TEST(term_and_vote_are_those_of_before)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    EVENTUALLY(c, cluster_leader(c) != 0);
    unsigned leader = cluster_leader(c);
    raft_term term = cluster_status(c, leader).term;
    cluster_kill(c, leader);
    cluster_cut_off(c, leader, true);
    cluster_start(c, leader);
    assert_int_equal(cluster_status(c, leader).term, term);
    assert_int_equal(cluster_status(c, leader).vote, leader);
    cluster_destroy(c);
}

/* What a leader appended alone, and the next one replaced. */
TEST(entries_that_were_replaced_do_not_come_back)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    uint64_t me = client_open_session(k);
    unsigned old = cluster_leader(c);
    cluster_cut_off(c, old, true);
    for (uint64_t seq = 1; seq <= 5; seq++)
        client_ask_put(k, me, seq, "lost", bytes_str("x"));
    cluster_run(c, 1);
    raft_index alone = cluster_status(c, old).last;
    EVENTUALLY(c, cluster_leader(c) != 0 && cluster_leader(c) != old);
    assert_true(cluster_status(c, cluster_leader(c)).last < alone);
    cluster_cut_off(c, old, false);
    EVENTUALLY(c, cluster_status(c, old).commit == cluster_status(c, cluster_leader(c)).commit);
    raft_index last = cluster_status(c, old).last;
    cluster_kill(c, old);
    cluster_cut_off(c, old, true);
    cluster_start(c, old);
    assert_int_equal(cluster_status(c, old).last, last);
    cluster_cut_off(c, old, false);
    EVENTUALLY(c, cluster_status(c, old).applied >= last);
    cluster_destroy(c);
}

static bool caught_up(struct cluster *c, unsigned id)
{
    unsigned leader = cluster_leader(c);
    return leader != 0 && cluster_status(c, id).applied >= cluster_status(c, leader).applied;
}

/* The others have flushed what it lacks, and begin behind that. The state may be 100 GB. */
TEST(a_replica_that_stopped_first_needs_no_snapshot_for_a_few_entries)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3, .flush_log_bytes = 1});
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    uint64_t me = client_open_session(k);
    client_put_many(k, me, 1, 20);
    unsigned first = cluster_leader(c) % 3 + 1;
    cluster_kill(c, first);
    client_put_many(k, me, 21, 25);
    cluster_run(c, 20);
    for (unsigned id = 1; id <= 3; id++)
        if (id != first)
            cluster_kill(c, id);
    for (unsigned id = 1; id <= 3; id++)
        cluster_start(c, id);
    EVENTUALLY(c, caught_up(c, first));
    assert_false(cluster_logged(c, first, "snapshot-receive"));
    cluster_destroy(c);
}

TEST(an_id_that_is_no_member_is_refused)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 1});
    struct errmsg msg = {""};
    cluster_kill(c, 1);
    c->nodes[0].id = 4;
    c->n = 0; /* nobody is a member */
    T_ERR(ERR_CONFIG, cluster_try_start(c, 1, &msg));
    c->n = 1;
    c->nodes[0].id = 1;
    cluster_destroy(c);
}

T_MAIN(T(a_store_ahead_of_its_log_starts_and_catches_up),
       T(a_log_that_was_not_told_of_a_flush_is_told_at_the_next_start),
       T(term_and_vote_are_those_of_before), T(entries_that_were_replaced_do_not_come_back),
       T(a_replica_that_stopped_first_needs_no_snapshot_for_a_few_entries),
       T(an_id_that_is_no_member_is_refused))
