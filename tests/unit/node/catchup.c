/* SPDX-License-Identifier: Apache-2.0 */
/* A follower that lacks more than the leader has in memory. */
#include <unistd.h>
#include "cluster/node/replica/space.h"
#include "tests/unit/node/cluster.h"

#define VALUE_BYTES   KIB(16)
#define SEGMENT_BYTES KIB(256)
#define MANY          300 /* values: 18 segments */

struct scene {
    struct cluster *c;
    uint64_t session, seq;
    unsigned leader, away, third;
    unsigned keys; /* that the writes go round */
};

static void begin_with(struct scene *s, struct cluster_options o)
{
    o.n = 3;
    o.flush_log_bytes = o.log_keep_bytes = KIB(64);
    o.segment_bytes = SEGMENT_BYTES;
    o.log_share_bytes = o.log_share_bytes ? o.log_share_bytes : MIB(100);
    *s = (struct scene){.c = cluster_create(&o), .keys = UINT_MAX};
    s->session = client_open_session(client_at_leader(s->c, ROLE_CLIENT));
    s->leader = cluster_leader(s->c);
    s->away = s->leader % 3 + 1;
    s->third = s->away % 3 + 1;
}

static void begin(struct scene *s)
{
    begin_with(s, (struct cluster_options){0});
}

/* Four values a tick. */
static void write_values(struct scene *s, unsigned n)
{
    static const uint8_t value[VALUE_BYTES];
    struct test_client *k = client_at_leader(s->c, ROLE_CLIENT);
    for (unsigned i = 0; i < n; i++) {
        char key[24];
        g_snprintf(key, sizeof(key), "k%u", (unsigned)(s->seq % s->keys));
        uint64_t id = client_ask_put(k, s->session, ++s->seq, key, bytes_of(value, sizeof(value)));
        if (i % 4 == 3 || i == n - 1)
            assert_int_equal(frame_status(s->c, client_wait(k, id), NULL), 0);
    }
    client_hang_up(k);
}

static void miss(struct scene *s, unsigned values)
{
    cluster_run(s->c, 10);
    cluster_kill(s->c, s->away);
    write_values(s, values);
}

static bool caught_up(struct scene *s)
{
    unsigned leader = cluster_leader(s->c);
    return leader && cluster_status(s->c, s->away).applied >= cluster_status(s->c, leader).applied;
}

static void come_back(struct scene *s)
{
    cluster_start(s->c, s->away);
    EVENTUALLY(s->c, caught_up(s));
}

static uint64_t snapshots(struct scene *s)
{
    return cluster_counter(s->c, s->away, "snapshots_installed");
}

static uint64_t archived(struct scene *s, unsigned id)
{
    return cluster_counter(s->c, id, "log_archive_bytes");
}

static void restart(struct scene *s, unsigned id)
{
    cluster_kill(s->c, id);
    cluster_start(s->c, id);
    EVENTUALLY(s->c, cluster_leader(s->c) != 0);
    cluster_run(s->c, 100);
}

TEST(a_follower_that_was_away_is_sent_what_it_missed_and_little_more)
{
    struct scene s;
    begin(&s);
    write_values(&s, MANY);
    miss(&s, MANY);
    uint64_t before = cluster_counter(s.c, s.leader, "append_bytes_sent");
    come_back(&s);
    uint64_t sent = cluster_counter(s.c, s.leader, "append_bytes_sent") - before;
    assert_in_range(sent, MANY * VALUE_BYTES, MANY * VALUE_BYTES * 12 / 10);
    assert_int_equal(snapshots(&s), 0);
    cluster_destroy(s.c);
}

TEST(a_healthy_cluster_archives_nothing)
{
    struct scene s;
    begin(&s);
    for (unsigned i = 0; i < 20; i++) {
        write_values(&s, 16);
        for (unsigned id = 1; id <= 3; id++)
            assert_int_equal(archived(&s, id), 0);
        cluster_run(s.c, 4);
    }
    cluster_destroy(s.c);
}

TEST(all_nodes_keep_the_log_until_the_follower_has_it)
{
    struct scene s;
    begin(&s);
    miss(&s, MANY);
    cluster_run(s.c, 200);
    assert_true(archived(&s, s.leader) > 10 * SEGMENT_BYTES);
    assert_true(archived(&s, s.third) > 10 * SEGMENT_BYTES);
    come_back(&s);
    EVENTUALLY(s.c, archived(&s, 1) + archived(&s, 2) + archived(&s, 3) == 0);
    cluster_destroy(s.c);
}

TEST(the_log_is_enough_after_the_others_were_restarted_in_turn)
{
    struct scene s;
    begin(&s);
    write_values(&s, MANY);
    miss(&s, MANY);
    restart(&s, s.leader);
    write_values(&s, MANY / 3);
    restart(&s, s.third);
    write_values(&s, MANY / 3);
    come_back(&s);
    assert_int_equal(snapshots(&s), 0);
    cluster_destroy(s.c);
}

TEST(a_follower_that_has_become_leader_sends_its_own_log)
{
    struct scene s;
    begin(&s);
    miss(&s, MANY);
    cluster_run(s.c, 10);
    cluster_kill(s.c, s.leader);
    come_back(&s);
    assert_int_equal(cluster_leader(s.c), s.third);
    assert_int_equal(snapshots(&s), 0);
    cluster_destroy(s.c);
}

TEST(a_follower_catches_up_while_the_writes_go_on)
{
    struct scene s;
    begin(&s);
    miss(&s, MANY);
    cluster_start(s.c, s.away);
    for (unsigned i = 0; cluster_status(s.c, s.away).last < cluster_status(s.c, s.leader).first;
         i++) {
        assert_true(i < MANY);
        write_values(&s, 1);
        cluster_run(s.c, 1);
    }
    assert_int_equal(snapshots(&s), 0);
    cluster_destroy(s.c);
}

TEST(beyond_the_share_nothing_is_kept_and_a_snapshot_is_sent)
{
    struct scene s;
    begin_with(&s, (struct cluster_options){.log_share_bytes = 4 * SEGMENT_BYTES});
    miss(&s, MANY);
    EVENTUALLY(s.c, archived(&s, s.leader) + archived(&s, s.third) == 0);
    come_back(&s);
    assert_int_equal(snapshots(&s), 1);
    cluster_destroy(s.c);
}

TEST(a_damaged_archive_costs_a_snapshot_and_nothing_else)
{
    struct scene s;
    begin(&s);
    miss(&s, MANY);
    g_autofree char *path =
        g_strdup_printf("%s/wal/0000000000000005.old", s.c->nodes[s.leader - 1].dir);
    assert_int_equal(truncate(path, SEGMENT_BYTES / 2), 0);
    come_back(&s);
    assert_int_equal(snapshots(&s), 1);
    assert_true(cluster_logged(s.c, s.leader, "log-read-failed"));
    assert_int_equal(cluster_leader(s.c), s.leader);
    assert_false(cluster_status(s.c, s.leader).suspect);
    cluster_destroy(s.c);
}

TEST(a_state_that_is_much_smaller_than_the_log_is_sent_instead)
{
    struct scene s;
    begin_with(&s, (struct cluster_options){.log_hold_bytes = MIB(1)});
    s.keys = 4;
    miss(&s, MANY);
    EVENTUALLY(s.c, archived(&s, s.leader) + archived(&s, s.third) == 0);
    come_back(&s);
    assert_int_equal(snapshots(&s), 1);
    cluster_destroy(s.c);
}

/* Much more is written meanwhile than memory holds, and than the state takes. */
TEST(what_is_written_during_a_snapshot_follows_from_the_log_on_disk)
{
    struct scene s;
    begin_with(&s,
               (struct cluster_options){.log_hold_bytes = KIB(128), .snapshot_tick_bytes = KIB(2)});
    s.keys = 60;
    miss(&s, MANY);
    cluster_start(s.c, s.away);
    EVENTUALLY(s.c, cluster_logged(s.c, s.leader, "snapshot-start"));
    write_values(&s, MANY);
    assert_int_equal(snapshots(&s), 0);
    EVENTUALLY(s.c, caught_up(&s));
    assert_int_equal(snapshots(&s), 1);
    assert_true(cluster_counter(s.c, s.leader, "log_bytes_read") > MANY * VALUE_BYTES / 2);
    cluster_destroy(s.c);
}

TEST(the_archive_counts_as_free_space_and_goes_when_the_disk_fills)
{
    struct scene s;
    begin(&s);
    miss(&s, MANY);
    cluster_fill_disk(s.c, s.third, true);
    assert_true(space_free(s.c->nodes[s.third - 1].node) > 10 * SEGMENT_BYTES);
    EVENTUALLY(s.c, archived(&s, s.third) == 0);
    cluster_destroy(s.c);
}

T_MAIN()
