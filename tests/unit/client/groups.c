/* SPDX-License-Identifier: Apache-2.0 */
/* Shards that lie in several groups, each with a leader of its own, and move between them. */
#include "tests/unit/client/setup.h"

#include <pthread.h>

/* n1 leads group 0, n2 group 1, n3 group 2; shard 3, that of a_key, lies in group 2. */
static int three_groups(void **state UNUSED)
{
    struct fake *f = fake_create(3);
    fake_lead_group(f, 1, 2);
    fake_lead_group(f, 2, 3);
    fake_own(f, 3, 2);
    fixture_init(&x, f);
    return 0;
}

static int put_in(unsigned shard)
{
    struct txn t CLEANUP(txn_finish) = {0};
    uint8_t key[3] = {0, (uint8_t)shard, 'k'};
    txn_put(&t, bytes_of(key, sizeof(key)), bytes_str("value"));
    return txn_run(x.client, &t, 10000, NULL);
}

static unsigned last_at(void)
{
    return fake_seen(x.fake, MSG_txn, fake_count(x.fake, MSG_txn) - 1).node;
}

TEST(a_shard_is_asked_of_its_groups_leader_from_the_second_time_on)
{
    T_OK(put_in(3));
    assert_int_equal(last_at(), 3);
    unsigned before = fake_count(x.fake, MSG_txn);
    T_OK(put_in(3));
    assert_int_equal(last_at(), 3);
    assert_int_equal(fake_count(x.fake, MSG_txn), before + 1);
}

static struct bytes key_in(struct txn *t, unsigned shard, char name)
{
    const uint8_t key[] = {0, (uint8_t)shard, (uint8_t)name};
    return arena_copy(&t->arena, bytes_of(key, sizeof(key)));
}

TEST(writes_that_were_started_together_follow_the_first_to_their_leader)
{
    struct txn t[4] = {0};
    T_OK(put_in(0)); /* opens the session */
    for (size_t i = 0; i < ARRAY_LEN(t); i++) {
        txn_put(&t[i], key_in(&t[i], 3, 'k'), bytes_str("value"));
        T_OK(txn_start(x.client, &t[i]));
    }
    for (size_t i = 0; i < ARRAY_LEN(t); i++) {
        T_OK(txn_wait(x.client, &t[i], 10000, NULL));
        txn_finish(&t[i]);
        T_EVENTUALLY(fake_executed(x.fake) == 1 + ARRAY_LEN(t));
    }
}

TEST(a_snapshot_is_read_from_each_shards_group_and_answered_in_order)
{
    struct txn t CLEANUP(txn_finish) = {.snapshot = 9, .keep = true};
    const unsigned shards[] = {3, 5, 3, 6};
    for (unsigned i = 0; i < ARRAY_LEN(shards); i++)
        txn_get_part(&t, key_in(&t, shards[i], 'k'), 10 + i, 1); /* answered with its offset */
    T_OK(txn_run(x.client, &t, 10000, NULL));
    for (unsigned i = 0; i < ARRAY_LEN(shards); i++)
        assert_int_equal(t.reply.reads[i].value.p[0], 10 + i);
    unsigned before = fake_count(x.fake, MSG_snapshot_read);
    txn_exists(&t, key_in(&t, 5, 'k'));
    txn_absent(&t, key_in(&t, 6, 'k')); /* these fail */
    txn_absent(&t, key_in(&t, 3, 'k'));
    T_ERR(ERR_FAILED, txn_run(x.client, &t, 10000, NULL));
    assert_int_equal(t.reply.failed, 1);
    assert_int_equal(t.reply.reads[3].value.p[0], 13);
    assert_int_equal(fake_count(x.fake, MSG_snapshot_read), before + 3);
    assert_int_equal(fake_seen(x.fake, MSG_snapshot_read, before).term, 9);
    assert_int_equal(fake_count(x.fake, MSG_session_open), 0);
}

TEST(a_scan_of_a_snapshot_that_has_found_nothing_yet_goes_on)
{
    struct txn t CLEANUP(txn_finish) = {.snapshot = 9};
    txn_changed(&t, key_in(&t, 5, 'a'), key_in(&t, 5, 'z'), 8, 0);
    T_OK(txn_run(x.client, &t, 10000, NULL));
    assert_false(t.reply.reads[0].more);
}

TEST(nobody_is_asked_where_a_shard_lies_as_long_as_requests_are_answered)
{
    T_OK(put_in(3));
    T_OK(put_in(5));
    assert_int_equal(fake_count(x.fake, MSG_locate), 0);
}

TEST(each_shard_goes_to_its_own_leader)
{
    T_OK(put_in(3));
    T_OK(put_in(5));
    unsigned before = fake_count(x.fake, MSG_txn);
    T_OK(put_in(3));
    assert_int_equal(last_at(), 3);
    T_OK(put_in(5));
    assert_int_equal(last_at(), 1);
    assert_int_equal(fake_count(x.fake, MSG_txn), before + 2);
}

TEST(a_new_leader_of_one_group_says_nothing_about_the_others)
{
    T_OK(put_in(3));
    T_OK(put_in(5));
    fake_lead_group(x.fake, 2, 2);
    T_OK(put_in(3));
    assert_int_equal(last_at(), 2);
    unsigned before = fake_count(x.fake, MSG_txn);
    T_OK(put_in(5));
    assert_int_equal(last_at(), 1);
    assert_int_equal(fake_count(x.fake, MSG_txn), before + 1);
}

TEST(sessions_are_group_0s_wherever_the_first_write_goes)
{
    T_OK(put_in(3));
    unsigned n = fake_count(x.fake, MSG_session_open);
    assert_int_equal(fake_seen(x.fake, MSG_session_open, n - 1).node, 1);
    assert_int_equal(last_at(), 3);
}

TEST(a_request_for_a_shard_on_its_way_is_repeated_under_its_name_until_it_has_arrived)
{
    struct putter p;
    T_OK(put_in(3));
    unsigned first = fake_count(x.fake, MSG_txn), executed = fake_executed(x.fake);
    fake_freeze(x.fake, 3, 1);
    putter_start(&p, x.client, 0);
    T_EVENTUALLY(fake_count(x.fake, MSG_txn) >= first + 3);
    fake_own(x.fake, 3, 1);
    T_OK(putter_join(&p));
    assert_int_equal(last_at(), 2);
    assert_int_equal(fake_executed(x.fake), executed + 1);
    for (unsigned i = first + 1; i < fake_count(x.fake, MSG_txn); i++)
        assert_int_equal(fake_seen(x.fake, MSG_txn, i).seq, fake_seen(x.fake, MSG_txn, first).seq);
}

TEST(where_a_shard_goes_is_asked_of_others_if_the_node_that_refused_it_does_not_know)
{
    struct putter p;
    T_OK(put_in(3));
    fake_lag(x.fake, 3);
    fake_freeze(x.fake, 3, 1);
    fake_script(x.fake, 2, EXECUTE_HANG_UP, 0); /* at the next owner it has arrived */
    putter_start(&p, x.client, 2000);
    T_EVENTUALLY(fake_executed(x.fake) == 2);
    fake_own(x.fake, 3, 1);
    T_OK(putter_join(&p));
}

TEST(a_shard_that_never_arrives_is_a_time_out)
{
    T_OK(put_in(3));
    fake_freeze(x.fake, 3, 1);
    T_ERR(ERR_TIMEOUT, put_key(x.client, 300, NULL));
}

TEST(a_group_whose_leader_hangs_is_asked_for_at_the_others)
{
    struct putter p;
    T_OK(put_in(3));
    T_OK(put_in(5));
    fake_hang(x.fake, 3, true);
    putter_start(&p, x.client, 0);
    fake_lead_group(x.fake, 2, 2);
    T_OK(putter_join(&p));
    assert_int_equal(last_at(), 2);
    T_OK(put_in(5));
    assert_int_equal(last_at(), 1);
    fake_hang(x.fake, 3, false);
}

/* Its group has lost its majority, say. */
TEST(a_write_without_an_answer_holds_up_none_to_other_shards)
{
    struct txn t CLEANUP(txn_finish) = {0};
    T_OK(put_in(3));
    fake_hang(x.fake, 3, true);
    txn_put(&t, a_key(), bytes_str("value"));
    T_OK(txn_start(x.client, &t));
    for (unsigned i = 0; i < 3 * SESSION_WINDOW; i++)
        T_OK(put_in(5));
    struct fake_seen last = fake_seen(x.fake, MSG_txn, fake_count(x.fake, MSG_txn) - 1);
    assert_int_equal(last.acked_below, last.seq); /* so nothing piles up there */
    fake_hang(x.fake, 3, false);
    T_OK(txn_wait(x.client, &t, 0, NULL));
}

TEST(as_many_as_one_shard_takes_hold_up_none_to_other_shards_either)
{
    struct txn t[SESSION_WINDOW] = {0};
    T_OK(put_in(3));
    fake_hang(x.fake, 3, true);
    for (unsigned i = 0; i < ARRAY_LEN(t); i++) {
        txn_put(&t[i], a_key(), bytes_str("value"));
        T_OK(txn_start(x.client, &t[i]));
    }
    struct putter p;
    putter_start(&p, x.client, 20); /* another one has no place: it waits outside */
    T_ERR(ERR_TIMEOUT, putter_join(&p));
    for (unsigned i = 0; i < 3 * SESSION_WINDOW; i++)
        T_OK(put_in(5));
    fake_hang(x.fake, 3, false);
    for (unsigned i = 0; i < ARRAY_LEN(t); i++) {
        T_OK(txn_wait(x.client, &t[i], 0, NULL));
        txn_finish(&t[i]);
    }
}

/* To shards 5 and 9, of which 5 has the result. */
static void *put_in_two(void *arg)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_put(&t, bytes_of("\0\5k", 3), bytes_str("value"));
    txn_put(&t, bytes_of("\0\11k", 3), bytes_str("value"));
    *(int *)arg = txn_run(x.client, &t, 0, NULL);
    return NULL;
}

/* The first node does `step` with a write to shards 5 and 9, whose group has no leader then. Meanwhile
 * writes to shard 5 go on. Returns how many were executed before. */
static unsigned put_beside_one_that_waits(enum fake_step step)
{
    pthread_t thread;
    int rc = -1;
    T_OK(put_in(5));
    unsigned before = fake_count(x.fake, MSG_txn), executed = fake_executed(x.fake);
    fake_script(x.fake, 1, step, 0);
    fake_own(x.fake, 9, 1);
    fake_lead_group(x.fake, 1, 0);
    assert_int_equal(pthread_create(&thread, NULL, put_in_two, &rc), 0);
    T_EVENTUALLY(fake_count(x.fake, MSG_txn) == before + 1);
    for (unsigned i = 0; i < 3 * SESSION_WINDOW; i++)
        T_OK(put_in(5));
    pthread_join(thread, NULL);
    T_OK(rc);
    return executed;
}

TEST(a_write_that_waits_for_another_group_holds_up_none_to_its_own_shard)
{
    unsigned executed = put_beside_one_that_waits(HOLD);
    fake_release(x.fake); /* too late: its name was used up */
    T_OK(put_in(5));
    assert_int_equal(fake_executed(x.fake), executed + 3 * SESSION_WINDOW + 3);
}

TEST(a_write_that_waits_for_another_group_and_was_executed_after_all_is_not_executed_again)
{
    unsigned executed = put_beside_one_that_waits(EXECUTE_SILENT);
    assert_int_equal(fake_executed(x.fake), executed + 3 * SESSION_WINDOW + 1);
}

#define S(fn) cmocka_unit_test_setup_teardown(fn, three_groups, tear_down)
T_MAIN(S(a_shard_is_asked_of_its_groups_leader_from_the_second_time_on),
       S(nobody_is_asked_where_a_shard_lies_as_long_as_requests_are_answered),
       S(a_snapshot_is_read_from_each_shards_group_and_answered_in_order),
       S(a_scan_of_a_snapshot_that_has_found_nothing_yet_goes_on),
       S(writes_that_were_started_together_follow_the_first_to_their_leader),
       S(each_shard_goes_to_its_own_leader),
       S(a_new_leader_of_one_group_says_nothing_about_the_others),
       S(sessions_are_group_0s_wherever_the_first_write_goes),
       S(a_request_for_a_shard_on_its_way_is_repeated_under_its_name_until_it_has_arrived),
       S(where_a_shard_goes_is_asked_of_others_if_the_node_that_refused_it_does_not_know),
       S(a_shard_that_never_arrives_is_a_time_out),
       S(a_group_whose_leader_hangs_is_asked_for_at_the_others),
       S(a_write_without_an_answer_holds_up_none_to_other_shards),
       S(as_many_as_one_shard_takes_hold_up_none_to_other_shards_either),
       S(a_write_that_waits_for_another_group_holds_up_none_to_its_own_shard),
       S(a_write_that_waits_for_another_group_and_was_executed_after_all_is_not_executed_again))
