/* SPDX-License-Identifier: Apache-2.0 */
/* The scrub reads all replicas, repairs a damaged one where that is safe, and reports all else. */
#include "cluster/kv/layout.h"
#include "cluster/node/scrub/pass.h"
#include "cluster/node/scrub/walk.h"
#include "tests/unit/node/multi.h"
#include "tests/unit/node/operator.h"

#define KEYS        4 /* in each shard */
#define VALUE_BYTES 2000
#define SLOW        KIB(8) /* a rate at which a shard takes a second */

static struct node *node_of(struct cluster *c, unsigned id)
{
    return c->nodes[id - 1].node;
}

static void set_rate(struct cluster *c, uint64_t rate)
{
    for (unsigned id = 1; id <= c->n; id++)
        if (node_of(c, id))
            node_of(c, id)->config.scrub_rate = rate;
}

static struct cluster *filled(struct cluster *c)
{
    static const uint8_t value[VALUE_BYTES];
    uint64_t session = multi_session(c), seq = 0;
    for (unsigned shard = 0; shard < TEST_SHARDS; shard++)
        for (unsigned i = 0; i < KEYS; i++)
            assert_int_equal(multi_put(c, session, ++seq, shard, arena_printf(&c->arena, "k%u", i),
                                       bytes_of(value, sizeof(value))),
                             0);
    EVENTUALLY(c, cluster_leader(c) != 0);
    cluster_run(c, 50);
    return c;
}

static struct cluster *in_one_group(unsigned n)
{
    return filled(serving(n));
}

static struct cluster *in_two_groups(void)
{
    struct cluster *c = multi_serving(3, 2);
    multi_change(c, CONFIG_JOIN, 0, "12");
    EVENTUALLY(c, multi_settled(c));
    return filled(c);
}

/* As the leader of group 0 knows; empty while there is none. */
static struct scrub_summary summary(struct cluster *c)
{
    struct scrub_summary s = {0};
    if (cluster_leader(c) != 0)
        scrub_summary_of(node_of(c, cluster_leader(c)), &c->arena, &s);
    return s;
}

static void start(struct cluster *c)
{
    struct test_client *k = client_at_leader(c, ROLE_ADMIN);
    const struct msg_record_set m = {bytes_str(SCRUB_REQUEST_RECORD), RECORD_ANY,
                                     bytes_of(&c->now, sizeof(c->now))};
    DONE(status_of(c, client_wait(k, CLIENT_ASK(k, record_set, &m))));
    EVENTUALLY(c, summary(c).state.running);
}

static struct msg_scrub_state result(struct cluster *c)
{
    EVENTUALLY(c, summary(c).state.pass != 0 && !summary(c).state.running);
    return summary(c).state;
}

static struct msg_scrub_state scrub(struct cluster *c)
{
    start(c);
    return result(c);
}

static struct scrub_issue issue_of(const struct msg_scrub_state *s, unsigned node)
{
    for (uint32_t i = 0; i < s->n_issues; i++)
        if (s->issues[i].node == node)
            return s->issues[i];
    fail_msg("no issue about node %u", node);
    return (struct scrub_issue){0};
}

static unsigned rebuilds(const struct cluster *c)
{
    unsigned count = 0;
    for (unsigned i = 0; i < c->n; i++)
        for (const char *p = c->nodes[i].log->str; (p = strstr(p, "rebuild gid=")) != NULL; p++)
            count++;
    return count;
}

/* --- damage ----------------------------------------------------------------------------------- */

static struct bytes last_key_of(struct cluster *c, unsigned shard)
{
    return layout_data_key(&c->arena,
                           multi_key(c, shard, arena_printf(&c->arena, "k%u", KEYS - 1)));
}

/* The last byte of the shard's last value. */
static uint8_t *stored(struct cluster *c, unsigned id, unsigned gid, unsigned shard,
                       struct bytes *ret_value)
{
    struct store *s = node_group_store(node_of(c, id), gid);
    T_OK(s->ops->get(s, NULL, last_key_of(c, shard), &c->arena, ret_value));
    return (uint8_t *)(uintptr_t)ret_value->p + ret_value->n - 1;
}

/* Behind the node's back. */
static void change_row(struct cluster *c, unsigned id, unsigned gid, unsigned shard)
{
    struct store *s = node_group_store(node_of(c, id), gid);
    struct store_write w = {.op = STORE_PUT, .key = last_key_of(c, shard)};
    *stored(c, id, gid, shard, &w.value) = (uint8_t)id;
    T_OK(s->ops->write(s, &w, 1));
}

static bool is_changed(struct cluster *c, unsigned id, unsigned gid, unsigned shard)
{
    struct bytes value;
    return *stored(c, id, gid, shard, &value) != 0;
}

static const struct store_ops *real_ops;

static void close_real(struct store *s)
{
    s->ops = real_ops;
    s->ops->close(s);
}

static int verify_badly(struct store *s, struct bytes from, uint64_t bytes_max, struct arena *a,
                        struct bytes *ret_next, uint64_t *ret_bytes)
{
    return -ERR_CORRUPT;
}

/* Until that store is closed. */
static void damage_a_table(struct cluster *c, unsigned id)
{
    static struct store_ops ops;
    struct store *s = node_group_store(node_of(c, id), 0);
    if (!s || s->ops == &ops)
        return;
    real_ops = s->ops;
    ops = *s->ops;
    ops.close = close_real;
    ops.verify_tables = verify_badly;
    s->ops = &ops;
}

/* --- passes ----------------------------------------------------------------------------------- */

TEST(a_scrub_reads_every_row_of_every_replica)
{
    struct cluster *c = in_two_groups();
    const struct msg_scrub_state s = scrub(c);
    assert_int_equal(s.n_issues, 0);
    assert_int_equal(s.good_ended, s.last_ended);
    assert_true(s.last_bytes >= TEST_SHARDS * KEYS * VALUE_BYTES);
    for (unsigned id = 1; id <= 3; id++)
        assert_true(cluster_counter(c, id, "scrub_bytes") >= TEST_SHARDS * KEYS * VALUE_BYTES);
    cluster_destroy(c);
}

TEST(a_node_reads_no_faster_than_its_rate_for_all_groups_together)
{
    struct cluster *c = in_two_groups();
    set_rate(c, SLOW);
    const uint64_t began = c->now;
    (void)scrub(c);
    const uint64_t allowed = (c->now - began) * TICK_MS * SLOW / 1000 + 2 * SLOW;
    assert_true(cluster_counter(c, 1, "scrub_bytes") <= allowed);
    cluster_destroy(c);
}

TEST(a_scrub_begins_by_itself_after_each_period)
{
    struct cluster *c = in_one_group(3);
    for (unsigned id = 1; id <= 3; id++)
        node_of(c, id)->config.scrub_period_s = 20;
    const struct msg_scrub_state first = result(c);
    assert_in_range(first.started - first.since, 20, 21);
    EVENTUALLY(c, summary(c).state.pass > first.pass);
    assert_in_range(summary(c).state.started - first.started, 20, 21);
    cluster_destroy(c);
}

TEST(a_scrub_continues_where_it_was_after_all_nodes_restart)
{
    struct cluster *c = in_one_group(3);
    set_rate(c, SLOW);
    start(c);
    EVENTUALLY(c, summary(c).shards_done >= TEST_SHARDS / 2);
    const unsigned left = TEST_SHARDS - summary(c).shards_done;
    cluster_restart(c);
    const struct msg_scrub_state s = result(c);
    assert_int_equal(s.n_issues, 0);
    assert_true(s.last_bytes >= TEST_SHARDS * KEYS * VALUE_BYTES);
    assert_true(cluster_counter(c, 1, "scrub_bytes") < TEST_SHARDS * KEYS * VALUE_BYTES);
    assert_true(cluster_counter(c, 1, "scrub_bytes") >= (uint64_t)left * KEYS * VALUE_BYTES);
    cluster_destroy(c);
}

TEST(a_shard_that_moves_to_a_group_that_has_finished_is_read_there)
{
    struct cluster *c = in_one_group(3);
    const unsigned last = TEST_SHARDS - 1;
    struct msg_scrub_progress p;
    multi_make(c, 1, "123");
    multi_change(c, CONFIG_JOIN, 0, "1");
    multi_make(c, 2, "123");
    multi_change(c, CONFIG_JOIN, 0, "2");
    for (unsigned shard = 0; shard < TEST_SHARDS; shard++) {
        EVENTUALLY(c, multi_settled(c));
        if (multi_owner(c, shard) != (shard == 0 ? 2 : 1))
            multi_change(c, CONFIG_MOVE, shard, shard == 0 ? "2" : "1");
    }
    EVENTUALLY(c, multi_settled(c));
    set_rate(c, SLOW);
    start(c);
    EVENTUALLY(c, scrub_progress_decode(scrub_group_record(node_of(c, 1), 2), summary(c).state.pass,
                                        &c->arena, &p) &&
                      scrub_is_done(p.done.p, SCRUB_UNIT_TABLES));
    multi_change(c, CONFIG_MOVE, last, "2");
    const struct msg_scrub_state s = result(c);
    assert_true(scrub_progress_decode(scrub_group_record(node_of(c, 1), 2), s.pass, &c->arena, &p));
    assert_true(scrub_is_done(p.done.p, last));
    cluster_destroy(c);
}

TEST(a_replica_that_is_away_is_not_reported_as_verified)
{
    struct cluster *c = in_one_group(3);
    const unsigned away = a_follower(c);
    cluster_kill(c, away);
    const struct msg_scrub_state s = scrub(c);
    assert_int_equal(s.n_issues, 1);
    assert_true(issue_of(&s, away).absent);
    assert_int_equal(s.good_ended, 0);
    cluster_destroy(c);
}

TEST(a_scrub_waits_for_a_node_that_reboots)
{
    struct cluster *c = in_one_group(3);
    const unsigned away = a_follower(c);
    cluster_kill(c, away);
    start(c);
    cluster_run(c, TICKS(SCRUB_PATIENCE_REQUESTED_MS) / 2);
    cluster_start(c, away);
    assert_int_equal(result(c).n_issues, 0);
    cluster_destroy(c);
}

/* --- repair ----------------------------------------------------------------------------------- */

static void assert_repaired(struct cluster *c, unsigned id, unsigned gid, unsigned shard)
{
    const struct msg_scrub_state s = scrub(c);
    const struct scrub_issue issue = issue_of(&s, id);
    assert_int_equal(s.n_issues, 1);
    assert_int_equal(issue.gid, gid);
    assert_int_equal(issue.unit, shard);
    assert_int_equal(issue.damage, SCRUB_DIFFERENT);
    assert_int_equal(issue.outcome, SCRUB_REPAIRED);
    assert_int_equal(s.good_ended, s.last_ended);
    for (unsigned i = 1; i <= 3; i++)
        assert_false(is_changed(c, i, gid, shard));
    assert_int_equal(rebuilds(c), 1);
}

TEST(a_follower_that_differs_is_repaired_while_its_process_runs)
{
    struct cluster *c = in_two_groups();
    const unsigned id = multi_leader(c, 1) % 3 + 1, shard = multi_shard_of(c, 1);
    change_row(c, id, 1, shard);
    assert_repaired(c, id, 1, shard);
    cluster_destroy(c);
}

TEST(a_leader_that_differs_hands_over_and_is_repaired)
{
    struct cluster *c = in_two_groups();
    const unsigned id = multi_leader(c, 2), shard = multi_shard_of(c, 2);
    change_row(c, id, 2, shard);
    assert_repaired(c, id, 2, shard);
    cluster_destroy(c);
}

TEST(a_replica_is_repaired_by_a_snapshot_when_the_log_was_cut)
{
    struct cluster *c = filled(compacting(3));
    write_past_the_log(c);
    const unsigned id = cluster_leader(c);
    change_row(c, id, 0, 7);
    assert_repaired(c, id, 0, 7);
    assert_true(cluster_logged(c, id, "snapshot-installed"));
    cluster_destroy(c);
}

TEST(a_log_that_is_replayed_repairs_nothing_again)
{
    struct cluster *c = in_one_group(3);
    const unsigned id = a_follower(c);
    change_row(c, id, 0, 7);
    assert_repaired(c, id, 0, 7);
    cluster_restart(c);
    assert_int_equal(scrub(c).n_issues, 0);
    assert_int_equal(rebuilds(c), 1);
    cluster_destroy(c);
}

TEST(the_other_groups_of_a_node_serve_on_while_its_group_0_is_repaired)
{
    struct cluster *c = in_two_groups();
    const unsigned id = multi_leader(c, 1), shard = multi_shard_of(c, 1);
    damage_a_table(c, id);
    start(c);
    EVENTUALLY(c, rebuilds(c) == 1);
    assert_int_equal(multi_put(c, multi_session(c), 1, shard, "new", bytes_str("value")), 0);
    const struct msg_scrub_state s = result(c);
    assert_int_equal(issue_of(&s, id).damage, SCRUB_UNREADABLE);
    assert_int_equal(issue_of(&s, id).outcome, SCRUB_REPAIRED);
    assert_false(cluster_logged(c, id, "drop gid="));
    assert_string_equal(multi_get(c, shard, "new"), "value");
    cluster_destroy(c);
}

TEST(a_repaired_replica_counts_for_no_majority_until_it_is_filled)
{
    struct cluster *c = in_one_group(3);
    const unsigned id = a_follower(c);
    change_row(c, id, 0, 7);
    start(c);
    EVENTUALLY(c, cluster_logged(c, cluster_leader(c), "scrub-repair gid=0") &&
                      node_group(node_of(c, id), 0)->rebuild);
    cluster_cut_off(c, id, true);
    EVENTUALLY(c, rebuilds(c) == 1);
    assert_true(cluster_status(c, id).suspect);
    cluster_run(c, 5);
    cluster_kill(c, id);
    cluster_start(c, id);
    assert_true(cluster_status(c, id).suspect);
    cluster_cut_off(c, id, false);
    const struct msg_scrub_state s = result(c);
    assert_int_equal(issue_of(&s, id).outcome, SCRUB_REPAIRED);
    cluster_destroy(c);
}

TEST(unreadable_replicas_are_refilled_also_where_the_scrub_orders_no_repair)
{
    for (unsigned n = 2; n <= 3; n++) {
        struct cluster *c = in_one_group(n);
        for (unsigned id = 2; id <= n; id++)
            damage_a_table(c, id);
        assert_int_equal(scrub(c).good_ended, 0);
        EVENTUALLY(c, rebuilds(c) == n - 1 && cluster_leader(c) != 0);
        cluster_run(c, 2 * ELECTION_TICKS);
        assert_int_equal(scrub(c).n_issues, 0);
        cluster_destroy(c);
    }
}

TEST(a_follower_that_differed_refills_nobody)
{
    struct cluster *c =
        filled(cluster_create(&(struct cluster_options){.n = 3, .flush_log_bytes = 20000}));
    change_row(c, 1, 0, 7);
    change_row(c, 2, 0, 7);
    (void)scrub(c);
    cluster_run(c, ELECTION_TICKS);
    const unsigned id = a_follower(c);
    struct test_node *tn = &c->nodes[id - 1];
    cluster_kill(c, cluster_leader(c));
    cluster_kill(c, id);
    T_OK(tn->stores->destroy(tn->stores, t_path(tn->dir, "groups/0")));
    cluster_start(c, id);
    cluster_run(c, 10 * ELECTION_TICKS);
    assert_true(group_is_stateless(node_group(tn->node, 0)));
    cluster_destroy(c);
}

/* --- what is only reported -------------------------------------------------------------------- */

static void assert_left_alone(struct cluster *c, unsigned node, enum scrub_outcome why)
{
    const struct msg_scrub_state s = result(c);
    assert_int_equal(issue_of(&s, node).outcome, why);
    assert_int_equal(s.good_ended, 0);
    assert_int_equal(rebuilds(c), 0);
    cluster_destroy(c);
}

/* To repair the first one as soon as it is found could fill it from the second. */
TEST(two_replicas_that_are_damaged_in_different_shards_are_not_repaired)
{
    struct cluster *c = in_one_group(3);
    const unsigned id = a_follower(c);
    change_row(c, id, 0, 1);
    change_row(c, cluster_leader(c), 0, TEST_SHARDS - 1);
    start(c);
    assert_left_alone(c, id, SCRUB_SEVERAL);
}

TEST(three_replicas_that_all_differ_are_not_repaired)
{
    struct cluster *c = in_one_group(3);
    change_row(c, 1, 0, 7);
    change_row(c, 2, 0, 7);
    start(c);
    assert_left_alone(c, 0, SCRUB_SEVERAL);
}

TEST(the_only_replica_is_not_repaired)
{
    struct cluster *c = in_one_group(1);
    damage_a_table(c, 1);
    start(c);
    assert_left_alone(c, 1, SCRUB_TOO_FEW);
}

TEST(a_replica_is_not_repaired_while_another_is_down)
{
    struct cluster *c = in_one_group(5);
    const unsigned id = a_follower(c),
                   down = id % 5 + 1 == cluster_leader(c) ? (id + 1) % 5 + 1 : id % 5 + 1;
    change_row(c, id, 0, 7);
    cluster_kill(c, down);
    start(c);
    assert_left_alone(c, id, SCRUB_UNSAFE);
}

TEST(a_replica_is_not_repaired_from_one_that_missed_a_part_of_the_scrub)
{
    struct cluster *c = in_one_group(3);
    const unsigned id = a_follower(c), away = 6 - id - cluster_leader(c);
    damage_a_table(c, id);
    cluster_kill(c, away);
    set_rate(c, SLOW);
    start(c);
    EVENTUALLY(c, summary(c).n_found > 0);
    cluster_start(c, away);
    assert_left_alone(c, id, SCRUB_UNSAFE);
}

TEST(a_replica_is_not_repaired_while_another_node_is_drained)
{
    struct cluster *c = in_one_group(3);
    const unsigned id = a_follower(c);
    DONE(change(c, MEMBER_DRAIN, 6 - id - cluster_leader(c), ""));
    change_row(c, id, 0, 7);
    start(c);
    assert_left_alone(c, id, SCRUB_UNSAFE);
}

TEST(a_replica_that_is_intact_at_the_second_look_is_not_repaired)
{
    struct cluster *c = in_one_group(3);
    const unsigned id = a_follower(c);
    change_row(c, id, 0, 1);
    set_rate(c, SLOW);
    start(c);
    EVENTUALLY(c, summary(c).n_found > 0);
    assert_int_equal(multi_put(c, multi_session(c), 1, 1, arena_printf(&c->arena, "k%u", KEYS - 1),
                               bytes_str("overwritten")),
                     0);
    const struct msg_scrub_state s = result(c);
    assert_int_equal(issue_of(&s, id).outcome, SCRUB_VANISHED);
    assert_int_equal(rebuilds(c), 0);
    cluster_destroy(c);
}

TEST(a_replica_that_is_damaged_again_after_each_repair_is_given_up)
{
    struct cluster *c = in_one_group(3);
    const unsigned id = a_follower(c);
    start(c);
    while (summary(c).state.running) {
        damage_a_table(c, id);
        if (!cluster_rounds(c, 1))
            cluster_tick(c);
        assert_true(rebuilds(c) < 10);
    }
    const struct msg_scrub_state s = result(c);
    assert_int_equal(issue_of(&s, id).outcome, SCRUB_REPAIR_FAILED);
    cluster_destroy(c);
}

T_MAIN()
