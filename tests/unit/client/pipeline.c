/* SPDX-License-Identifier: Apache-2.0 */
/* A thread starts several writes, and waits for the first one, whose group is down. */
#include "cluster/client/impl.h"
#include "tests/unit/client/setup.h"

#include <stdatomic.h>

enum { DOWN = 5, UP = 3 }; /* shards; put_key writes to UP */
#define WRITES_MAX  (2 * SESSION_WINDOW)
#define DEADLINE_MS 30000

static struct {
    pthread_t thread;
    uint16_t shards[WRITES_MAX]; /* of its writes */
    unsigned n;
    atomic_bool has_started;
    unsigned failures;
} writer;

static void put_in(struct txn *t, uint16_t shard)
{
    const uint8_t key[] = {0, (uint8_t)shard, 'k'};
    txn_put(t, arena_copy(&t->arena, bytes_of(key, sizeof(key))), bytes_str("value"));
}

/* n2 leads group 1, which has UP, and n3 group 2, which has DOWN. The client knows that. */
static int two_groups(void **state UNUSED)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct fake *f = fake_create(3);
    fake_lead_group(f, 1, 2);
    fake_lead_group(f, 2, 3);
    fake_own(f, UP, 1);
    fake_own(f, DOWN, 2);
    fixture_init(&x, f);
    put_in(&t, DOWN);
    T_OK(txn_run(x.client, &t, 0, NULL));
    T_OK(put_key(x.client, 0, NULL));
    writer = (typeof(writer)){.shards = {DOWN}, .n = 1};
    return 0;
}

static void *writer_main(void *arg UNUSED)
{
    struct txn t[WRITES_MAX] = {0};
    for (unsigned i = 0; i < writer.n; i++) {
        put_in(&t[i], writer.shards[i]);
        writer.failures += txn_start(x.client, &t[i]) < 0;
    }
    writer.has_started = true;
    for (unsigned i = 0; i < writer.n; i++) {
        writer.failures += txn_wait(x.client, &t[i], 0, NULL) < 0;
        txn_finish(&t[i]);
    }
    return NULL;
}

static void add_writes(uint16_t shard, unsigned n)
{
    while (n-- > 0)
        writer.shards[writer.n++] = shard;
}

static void start_writer(uint16_t shard, unsigned n_more)
{
    add_writes(shard, n_more);
    assert_int_equal(pthread_create(&writer.thread, NULL, writer_main, NULL), 0);
    T_EVENTUALLY(writer.has_started);
}

static void end_outage(void)
{
    fake_hang(x.fake, 2, false);
    fake_hang(x.fake, 3, false);
    fake_lead_group(x.fake, 2, 3);
    assert_int_equal(pthread_join(writer.thread, NULL), 0);
    assert_int_equal(writer.failures, 0);
}

/* The writer has n_started writes in UP. More than a window of others follow them, and each is executed once. */
static void expect_others_to_pass(unsigned n_started)
{
    const unsigned before = fake_executed(x.fake), n_others = 2 * SESSION_WINDOW;
    int r = 0;
    start_writer(UP, n_started);
    for (unsigned i = 0; i < n_others && r == 0; i++)
        r = put_key(x.client, DEADLINE_MS, NULL);
    end_outage();
    T_OK(r);
    assert_int_equal(fake_executed(x.fake), before + writer.n + n_others);
}

TEST_WITH(a_wait_for_a_leader_holds_up_no_other_shard, two_groups, tear_down)
{
    fake_lead_group(x.fake, 2, 0);
    expect_others_to_pass(2);
}

TEST_WITH(a_wait_for_a_silent_node_holds_up_no_other_shard, two_groups, tear_down)
{
    fake_hang(x.fake, 3, true);
    expect_others_to_pass(2);
}

TEST_WITH(a_started_write_follows_a_new_leader_during_the_wait, two_groups, tear_down)
{
    fake_lead_group(x.fake, 2, 0);
    fake_lead_group(x.fake, 1, 1);
    expect_others_to_pass(2);
}

TEST_WITH(a_started_write_whose_reply_is_lost_is_sent_again_during_the_wait, two_groups, tear_down)
{
    fake_hang(x.fake, 3, true);
    fake_script(x.fake, 2, EXECUTE_HANG_UP, 0);
    expect_others_to_pass(1);
}

TEST_WITH(a_started_write_leaves_a_node_that_answers_no_dial, two_groups, tear_down)
{
    fake_lead_group(x.fake, 2, 0);
    fake_restart(x.fake, 2);
    T_EVENTUALLY(fake_conns(x.fake, 2) == 0);
    fake_hang(x.fake, 2, true);
    fake_lead_group(x.fake, 1, 1);
    expect_others_to_pass(1);
}

TEST_WITH(further_shards_that_are_down_starve_no_healthy_one, two_groups, tear_down)
{
    fake_lead_group(x.fake, 2, 0);
    for (unsigned shard = DOWN + 1; shard <= DOWN + 3; shard++) {
        fake_own(x.fake, shard, 2);
        add_writes((uint16_t)shard, SESSION_WINDOW / 3);
    }
    expect_others_to_pass(1);
}

TEST_WITH(started_writes_that_fill_a_window_by_themselves_are_collected, two_groups, tear_down)
{
    fake_lead_group(x.fake, 2, 0);
    expect_others_to_pass(SESSION_WINDOW);
}

TEST_WITH(started_writes_are_not_sent_again_to_the_shard_that_is_down, two_groups, tear_down)
{
    const unsigned first = fake_count(x.fake, MSG_txn), n_more = SESSION_WINDOW / 2;
    const uint64_t awaited = fake_seen(x.fake, MSG_txn, first - 1).seq + 1;
    const unsigned n_retries = 80; /* by then the other writes are overdue */
    unsigned copies = 0;
    fake_lead_group(x.fake, 2, 0);
    start_writer(DOWN, n_more);
    T_EVENTUALLY(fake_count(x.fake, MSG_txn) >= first + n_more + n_retries);
    for (unsigned i = first; i < first + n_more + n_retries; i++)
        copies += fake_seen(x.fake, MSG_txn, i).seq != awaited;
    end_outage();
    assert_int_equal(copies, n_more);
}

T_MAIN()
