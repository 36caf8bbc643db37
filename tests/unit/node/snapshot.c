/* SPDX-License-Identifier: Apache-2.0 */
/* A follower that the log can no longer help. */
#include "cluster/node/replica/snapshot.h"
#include "tests/unit/node/cluster.h"

/* Small limits do not cut the log in memory below log_keep_*: write enough to pass it. */
static struct cluster *busy_at(unsigned tick_bytes, struct test_client **ret, uint64_t *ret_me)
{
    struct cluster *c =
        cluster_create(&(struct cluster_options){.n = 3,
                                                 .flush_log_bytes = 200000,
                                                 .segment_bytes = 262144,
                                                 .snapshot_tick_bytes = tick_bytes});
    *ret = client_at_leader(c, ROLE_CLIENT);
    *ret_me = client_open_session(*ret);
    return c;
}

static struct cluster *busy(struct test_client **ret, uint64_t *ret_me)
{
    return busy_at(0, ret, ret_me);
}

static void write_many(struct cluster *c, struct test_client *k, uint64_t me, unsigned rounds)
{
    static uint8_t value[64 * 1024];
    memset(value, 'x', sizeof(value));
    for (unsigned i = 0; i < rounds; i++) {
        char key[16];
        g_snprintf(key, sizeof(key), "k%u", i % 50);
        uint64_t id = client_ask_put(k, me, i + 1, key, bytes_of(value, sizeof(value)));
        assert_int_equal(frame_status(c, client_wait(k, id), NULL), 0);
    }
}

static unsigned a_follower(struct cluster *c)
{
    return cluster_leader(c) % 3 + 1;
}

/* One follower has been down while the others wrote 16 MiB, twice what the leader's log keeps. */
static struct cluster *one_is_far_behind(unsigned *ret_late)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = busy(&k, &me);
    *ret_late = a_follower(c);
    cluster_kill(c, *ret_late);
    write_many(c, k, me, 250);
    return c;
}

static bool caught_up(struct cluster *c, unsigned id)
{
    return cluster_status(c, id).applied >= cluster_status(c, cluster_leader(c)).applied;
}

TEST(a_follower_behind_the_log_gets_a_snapshot_and_then_the_log)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = busy(&k, &me);
    unsigned late = a_follower(c);
    cluster_kill(c, late);
    write_many(c, k, me, 250); /* 16 MiB, twice what is kept */
    raft_index before = cluster_status(c, cluster_leader(c)).first;
    assert_true(before > 50);
    cluster_start(c, late);
    EVENTUALLY(c, caught_up(c, late));
    T_CONTAINS(c->nodes[late - 1].log->str, "snapshot-installed");
    assert_true(cluster_status(c, late).first >= before);
    assert_int_equal(client_put(k, me, 1000, "after", "snapshot"), 0);
    EVENTUALLY(c, caught_up(c, late));
    cluster_destroy(c);
}

TEST(an_installed_snapshot_survives_crashes_and_can_lead)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = busy(&k, &me);
    unsigned late = a_follower(c), third = 6 - late - cluster_leader(c);
    cluster_kill(c, late);
    write_many(c, k, me, 200);
    assert_int_equal(client_put(k, me, 1000, "mark", "here"), 0);
    cluster_start(c, late);
    EVENTUALLY(c, caught_up(c, late));
    cluster_kill(c, late);
    cluster_start(c, late);
    EVENTUALLY(c, caught_up(c, late));
    unsigned old = cluster_leader(c);
    cluster_kill(c, third);
    cluster_run(c, 20);
    EVENTUALLY(c, caught_up(c, late));
    /* The third cannot win any more; the late one must carry the data on with it later. */
    cluster_kill(c, old);
    cluster_start(c, third);
    EVENTUALLY(c, cluster_leader(c) != 0);
    const char *got;
    k = client_at_leader(c, ROLE_CLIENT);
    assert_int_equal(client_get(k, "mark", &got, NULL), 0);
    assert_string_equal(got, "here");
    cluster_destroy(c);
}

TEST(a_transfer_goes_on_after_its_connection_broke)
{
    unsigned late;
    struct cluster *c = one_is_far_behind(&late);
    unsigned leader = cluster_leader(c);
    cluster_start(c, late);
    EVENTUALLY(c, cluster_logged(c, late, "snapshot-receive"));
    cluster_cut(c, leader, late, true);
    cluster_run(c, 5);
    cluster_cut(c, leader, late, false);
    EVENTUALLY(c, caught_up(c, late));
    const char *first = strstr(c->nodes[late - 1].log->str, "snapshot-receive");
    assert_null(strstr(first + 1, "snapshot-receive"));
    cluster_destroy(c);
}

/* Also when it dies before the head of the stream has come. */
TEST(a_follower_that_dies_in_a_transfer_goes_on_with_it)
{
    unsigned late;
    struct cluster *c = one_is_far_behind(&late);
    cluster_start(c, late);
    EVENTUALLY(c, cluster_logged(c, late, "snapshot-receive"));
    cluster_kill(c, late);
    cluster_start(c, late);
    EVENTUALLY(c, caught_up(c, late));
    cluster_destroy(c);
}

TEST(a_transfer_does_not_wait_for_a_follower_that_was_asked_too_early)
{
    unsigned late;
    struct cluster *c = one_is_far_behind(&late);
    cluster_start(c, late);
    EVENTUALLY(c, cluster_logged(c, late, "snapshot-receive"));
    cluster_kill(c, late);
    cluster_hold_syncs(c, late, true);
    cluster_start(c, late);
    cluster_run(c, 2 * 1000 / TICK_MS); /* its first log write is under way */
    cluster_hold_syncs(c, late, false);
    cluster_run(c, 5 * 1000 / TICK_MS);
    assert_true(caught_up(c, late));
    cluster_destroy(c);
}

TEST(a_follower_catches_up_while_others_go_on_writing)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = busy(&k, &me);
    unsigned late = a_follower(c);
    cluster_kill(c, late);
    write_many(c, k, me, 250);
    cluster_start(c, late);
    static uint8_t value[64 * 1024];
    for (unsigned i = 0; !caught_up(c, late) || i < 700; i++) {
        assert_true(i < 3000);
        uint64_t id = client_ask_put(k, me, 1000 + i, "busy", bytes_of(value, sizeof(value)));
        assert_int_equal(frame_status(c, client_wait(k, id), NULL), 0);
        cluster_run(c, 1);
    }
    const char *first = strstr(c->nodes[late - 1].log->str, "snapshot-installed");
    assert_non_null(first);
    assert_null(strstr(first + 1, "snapshot-installed"));
    cluster_destroy(c);
}

/* However large the state is, and however long it takes to send: what is written meanwhile is kept
 * for the follower, within a bound that grows with it. */
TEST(a_large_state_holds_more_of_the_log_while_it_is_sent)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3,
                                                                 .flush_log_bytes = 200000,
                                                                 .snapshot_tick_bytes = KIB(256),
                                                                 .log_keep_bytes = KIB(256),
                                                                 .log_hold_bytes = KIB(512)});
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    uint64_t me = client_open_session(k), seq = 0;
    static uint8_t value[KIB(64)];
    unsigned late = a_follower(c), leader = cluster_leader(c);
    cluster_kill(c, late);
    while (seq < 400 || !cluster_logged(c, leader, "snapshot-sent")) {
        char key[16];
        assert_true(seq < 1000);
        g_snprintf(key, sizeof(key), "k%u", (unsigned)MIN(seq, 400)); /* 25 MiB, 100 ticks */
        size_t size = seq < 400 ? sizeof(value) : KIB(16);
        uint64_t id = client_ask_put(k, me, ++seq, key, bytes_of(value, size));
        assert_int_equal(frame_status(c, client_wait(k, id), NULL), 0);
        if (seq == 400)
            cluster_start(c, late);
        cluster_run(c, seq > 400);
    }
    EVENTUALLY(c, caught_up(c, late));
    assert_int_equal(cluster_counter(c, leader, "snapshots_sent"), 1);
    cluster_destroy(c);
}

TEST(a_follower_that_answers_and_lags_a_little_needs_no_snapshot)
{
    struct cluster *c = cluster_create(
        &(struct cluster_options){.n = 3, .flush_log_bytes = 200000, .log_keep_bytes = MIB(1)});
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    uint64_t me = client_open_session(k);
    static uint8_t value[KIB(64)];
    unsigned slow = a_follower(c), leader = cluster_leader(c);
    cluster_cut(c, leader, slow, true);
    for (unsigned i = 0; i < 10; i++) { /* within an election time-out */
        uint64_t last = 0;
        for (unsigned j = 0; j < 16; j++)
            last = client_ask_put(k, me, i * 16 + j + 1, "key", bytes_of(value, sizeof(value)));
        assert_int_equal(frame_status(c, client_wait(k, last), NULL), 0);
    }
    cluster_cut(c, leader, slow, false);
    EVENTUALLY(c, caught_up(c, slow));
    assert_int_equal(cluster_leader(c), leader);
    assert_int_equal(cluster_counter(c, leader, "snapshots_sent"), 0);
    cluster_destroy(c);
}

TEST(one_checkpoint_serves_all_who_need_one)
{
    /* The first transfer is slow enough to last until the second follower needs one. */
    struct cluster *c = cluster_create(&(struct cluster_options){
        .n = 5, .flush_log_bytes = 200000, .segment_bytes = 262144, .snapshot_tick_bytes = 65536});
    EVENTUALLY(c, cluster_leader(c) != 0);
    unsigned leader = cluster_leader(c), one = leader % 5 + 1, other = one % 5 + 1;
    struct test_client *k = client_connect(c, leader, ROLE_CLIENT, false);
    uint64_t me = client_open_session(k);
    cluster_kill(c, one);
    cluster_kill(c, other);
    write_many(c, k, me, 250);
    cluster_start(c, one);
    cluster_start(c, other);
    EVENTUALLY(c, caught_up(c, one) && caught_up(c, other));
    assert_int_equal(client_counter(k, "snapshots_sent"), 2);
    assert_int_equal(client_counter(k, "checkpoints"), 1);
    cluster_destroy(c);
}

TEST(a_transfer_takes_no_more_than_its_share_of_each_tick)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = busy_at(KIB(32), &k, &me);
    unsigned late = a_follower(c), ticks = 0;
    cluster_kill(c, late);
    write_many(c, k, me, 250);
    cluster_start(c, late);
    for (; !cluster_logged(c, late, "snapshot-installed"); ticks++) {
        assert_true(ticks < PATIENCE);
        cluster_run(c, 1);
    }
    uint64_t sent = client_counter(k, "snapshot_bytes_sent");
    assert_true(sent > MIB(3));
    /* The last chunk may begin as long as something is left. */
    assert_true(sent <= ticks * KIB(32) + SNAPSHOT_CHUNK);
    cluster_destroy(c);
}

static unsigned times_logged(const struct cluster *c, unsigned id, const char *text)
{
    unsigned n = 0;
    for (const char *at = c->nodes[id - 1].log->str; (at = strstr(at, text)) != NULL; at++)
        n++;
    return n;
}

TEST(a_follower_that_needs_a_snapshot_while_enough_are_sent_waits_for_its_turn)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 2 * SNAP_SENDS_MAX + 3,
                                                                 .flush_log_bytes = 200000,
                                                                 .segment_bytes = 262144,
                                                                 .snapshot_tick_bytes = KIB(256)});
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    uint64_t me = client_open_session(k);
    unsigned leader = cluster_leader(c), late[SNAP_SENDS_MAX + 1], sent = 0;
    for (unsigned i = 0; i < ARRAY_LEN(late); i++) {
        late[i] = (leader + i) % c->n + 1;
        cluster_kill(c, late[i]);
    }
    write_many(c, k, me, 250);
    for (unsigned i = 0; i < ARRAY_LEN(late); i++)
        cluster_start(c, late[i]);
    for (unsigned ticks = 0; sent < ARRAY_LEN(late); ticks++) {
        assert_true(ticks < PATIENCE);
        cluster_run(c, 1);
        sent = times_logged(c, leader, "snapshot-sent");
        assert_true(times_logged(c, leader, "snapshot-start") - sent <= SNAP_SENDS_MAX);
    }
    cluster_destroy(c);
}

TEST(a_follower_that_dies_is_given_up_while_another_one_is_sent_its_state)
{
    struct cluster *c = cluster_create(
        &(struct cluster_options){.n = 5,
                                  .flush_log_bytes = 200000,
                                  .segment_bytes = 262144,
                                  .snapshot_tick_bytes = KIB(2)}); /* 3 MiB take half a minute */
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    uint64_t me = client_open_session(k);
    unsigned leader = cluster_leader(c), late = leader % 5 + 1, dead = late % 5 + 1;
    cluster_kill(c, late);
    cluster_kill(c, dead);
    write_many(c, k, me, 250);
    cluster_start(c, late);
    cluster_start(c, dead);
    EVENTUALLY(c, times_logged(c, leader, "snapshot-start") == 2);
    cluster_run(c, 10);
    cluster_kill(c, dead);
    cluster_run(c, (SNAP_IDLE_MS + 1000) / TICK_MS);
    assert_false(cluster_logged(c, leader, "snapshot-sent"));
    assert_true(cluster_logged(c, leader, "snapshot-failed"));
    cluster_destroy(c);
}

/* 3 MiB of state would take five minutes. */
#define CRAWL 200

static struct cluster *one_is_sent_its_state_slowly(unsigned *ret_late)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = busy_at(CRAWL, &k, &me);
    *ret_late = a_follower(c);
    cluster_kill(c, *ret_late);
    write_many(c, k, me, 250);
    cluster_start(c, *ret_late);
    EVENTUALLY(c, c->nodes[*ret_late - 1].node->counters.snapshot_bytes_received > 0);
    return c;
}

static struct group *group_at(struct cluster *c, unsigned id)
{
    return node_group(c->nodes[id - 1].node, 0);
}

TEST(the_leader_knows_how_far_a_transfer_is)
{
    unsigned late;
    struct snapshot_progress p;
    struct cluster *c = one_is_sent_its_state_slowly(&late);
    unsigned leader = cluster_leader(c);
    cluster_run(c, 5);
    assert_true(snapshot_progress(group_at(c, leader), late, &p));
    assert_int_equal(p.sent, cluster_counter(c, late, "snapshot_bytes_received"));
    assert_true(p.sent < p.total && !p.waiting);
    /* The page files count once the follower has the tables, and has said which of them it needs. */
    EVENTUALLY(c, snapshot_progress(group_at(c, leader), late, &p) && p.total > MIB(3));
    assert_false(snapshot_progress(group_at(c, leader), 6 - leader - late, &p));
    cluster_destroy(c);
}

/* It takes a tick. */
static unsigned put_new_key(struct test_client *k, uint64_t me, unsigned seq, size_t bytes)
{
    static const uint8_t value[KIB(64)];
    struct cluster *c = client_cluster(k);
    const char *key = arena_printf(&c->arena, "new%u", seq);
    return frame_status(c, client_wait(k, client_ask_put(k, me, seq, key, bytes_of(value, bytes))),
                        NULL);
}

/* A state of 10 MiB goes at 24 KiB a tick, and so many bytes are written in each. Returns how many
 * of these writes were BUSY. */
static unsigned repair_beside_writer(size_t bytes)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = busy_at(KIB(24), &k, &me);
    unsigned late = a_follower(c), seq = 0, refused = 0;
    cluster_kill(c, late);
    cluster_run(c, 2 * ELECTION_TICKS);
    while (seq < 160)
        assert_int_equal(put_new_key(k, me, ++seq, KIB(64)), 0);
    cluster_start(c, late);
    for (unsigned tick = 0; c->nodes[late - 1].node->counters.snapshots_installed == 0; tick++) {
        assert_true(tick < PATIENCE);
        refused += put_new_key(k, me, ++seq, bytes) == ERR_BUSY;
        if (tick % 10 == 0)
            assert_int_equal(put_new_key(k, me, ++seq, 100), 0);
    }
    EVENTUALLY(c, caught_up(c, late));
    cluster_run(c, HOUSE_TICKS);
    for (unsigned i = 0; i < 10; i++)
        assert_int_equal(put_new_key(k, me, ++seq, KIB(64)), 0);
    assert_int_equal(client_counter(k, "writes_busy_repair"), refused);
    cluster_destroy(c);
    return refused;
}

TEST(writers_are_slowed_until_a_repair_ends_that_does_not_gain_on_them)
{
    assert_in_range(repair_beside_writer(KIB(32)), 20, 120);
}

TEST(a_repair_that_gains_on_the_writers_does_not_slow_them)
{
    assert_int_equal(repair_beside_writer(KIB(16)), 0);
}

TEST(no_rate_limit_applies_while_the_majority_needs_the_follower)
{
    unsigned late;
    struct cluster *c = one_is_sent_its_state_slowly(&late);
    cluster_kill(c, 6 - cluster_leader(c) - late);
    EVENTUALLY(c, cluster_logged(c, late, "snapshot-installed"));
    cluster_destroy(c);
}

/* A suspect does not count, so its leader steps down when the third node is gone. */
TEST(a_transfer_outlasts_a_leadership_that_ends_for_want_of_a_majority)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = busy_at(CRAWL, &k, &me);
    unsigned leader = cluster_leader(c), late = a_follower(c);
    write_many(c, k, me, 250);
    cluster_kill(c, late);
    struct test_node *tn = &c->nodes[late - 1];
    T_OK(tn->stores->destroy(tn->stores, t_path(tn->dir, "groups/0")));
    t_shell("rm -r %s/wal", tn->dir);
    cluster_start(c, late);
    EVENTUALLY(c, cluster_logged(c, late, "snapshot-receive"));
    cluster_cut_off(c, leader, true);
    cluster_kill(c, 6 - leader - late);
    EVENTUALLY(c, cluster_status(c, leader).role != RAFT_LEADER);
    cluster_cut(c, leader, late, false);
    EVENTUALLY(c, cluster_logged(c, late, "snapshot-installed"));
    cluster_destroy(c);
}

static int little_room(struct disk *d UNUSED, const char *path UNUSED, uint64_t *ret)
{
    *ret = 1000000;
    return 0;
}

/* Else it would fill the disk under all other replicas of the node, again and again. */
TEST(a_state_that_does_not_fit_is_refused_at_once)
{
    unsigned late;
    struct cluster *c = one_is_far_behind(&late); /* 3 MiB of state */
    struct test_node *tn = &c->nodes[late - 1];
    tn->disk_ops.free_bytes = little_room;
    cluster_cut_off(c, late, true);
    cluster_start(c, late);
    cluster_run(c, HOUSE_TICKS); /* it has looked */
    cluster_cut_off(c, late, false);
    EVENTUALLY(c, cluster_logged(c, late, "snapshot-refused"));
    assert_true(tn->node->counters.snapshot_bytes_received <= SNAPSHOT_CHUNK);
    tn->disk_ops.free_bytes = tn->real_disk.free_bytes;
    EVENTUALLY(c, caught_up(c, late));
    cluster_destroy(c);
}

/* Set by the test: the one whose store was damaged. */
static struct test_node *spoilt;

static int room_but_for_what_is_aside(struct disk *d, const char *path, uint64_t *ret)
{
    uint64_t index, term, time;
    const char *aside = t_path(spoilt->dir, "groups/0.damaged");
    if (kv_peek_applied(spoilt->stores, aside, &index, &term, &time) < 0)
        return spoilt->real_disk.free_bytes(d, path, ret);
    return little_room(d, path, ret);
}

/* Else a replica larger than half of its disk would never be repaired. */
TEST(a_damaged_store_makes_room_for_the_state_that_replaces_it)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = busy(&k, &me);
    unsigned late = a_follower(c);
    spoilt = &c->nodes[late - 1];
    write_many(c, k, me, 20);
    cluster_run(c, HOUSE_TICKS);
    cluster_kill(c, late);
    write_many(c, k, client_open_session(k), 250); /* pages that it has would need no room */
    T_OK(spoilt->stores->replace(spoilt->stores, t_path(spoilt->dir, "groups/0"),
                                 t_path(spoilt->dir, "groups/0.damaged")));
    cluster_cut_off(c, late, true);
    spoilt->disk_ops.free_bytes = room_but_for_what_is_aside;
    cluster_start(c, late);
    cluster_run(c, HOUSE_TICKS); /* it has looked */
    cluster_cut_off(c, late, false);
    EVENTUALLY(c, cluster_logged(c, late, "repaired gid=0") && caught_up(c, late));
    assert_true(cluster_logged(c, late, "snapshot-refused"));
    cluster_destroy(c);
}

T_MAIN(T(a_follower_behind_the_log_gets_a_snapshot_and_then_the_log),
       T(an_installed_snapshot_survives_crashes_and_can_lead),
       T(a_transfer_goes_on_after_its_connection_broke),
       T(a_follower_that_dies_in_a_transfer_goes_on_with_it),
       T(a_transfer_does_not_wait_for_a_follower_that_was_asked_too_early),
       T(a_follower_catches_up_while_others_go_on_writing),
       T(a_large_state_holds_more_of_the_log_while_it_is_sent),
       T(a_follower_that_answers_and_lags_a_little_needs_no_snapshot),
       T(one_checkpoint_serves_all_who_need_one),
       T(a_transfer_takes_no_more_than_its_share_of_each_tick),
       T(a_follower_that_needs_a_snapshot_while_enough_are_sent_waits_for_its_turn),
       T(a_follower_that_dies_is_given_up_while_another_one_is_sent_its_state),
       T(the_leader_knows_how_far_a_transfer_is),
       T(writers_are_slowed_until_a_repair_ends_that_does_not_gain_on_them),
       T(a_repair_that_gains_on_the_writers_does_not_slow_them),
       T(no_rate_limit_applies_while_the_majority_needs_the_follower),
       T(a_transfer_outlasts_a_leadership_that_ends_for_want_of_a_majority),
       T(a_state_that_does_not_fit_is_refused_at_once),
       T(a_damaged_store_makes_room_for_the_state_that_replaces_it))
