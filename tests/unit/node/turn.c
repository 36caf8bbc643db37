/* SPDX-License-Identifier: Apache-2.0 */
/* Clients take turns at a row (cluster/node/write/turn.h). */
#include "cluster/node/write/turn.h"
#include "tests/unit/kv/claim.h"
#include "tests/unit/node/bank.h"
#include "tests/unit/node/mount.h"

enum { A, B, C, CLIENTS };
#define ROW 5

/* All clients share one connection. The tests let no time pass unless they say so. */
static struct rig {
    struct cluster *c;
    struct test_client *k;
    struct test_mount listener;
    unsigned shard;
    uint64_t clients[CLIENTS], seq;
    bool paced;
} x;

static void begin_on(struct cluster *c, unsigned shard)
{
    const unsigned gid = multi_owner(c, shard);
    x = (struct rig){.c = c, .shard = shard};
    for (unsigned i = 0; i < CLIENTS; i++) {
        x.clients[i] = multi_session(c);
        assert_int_equal(multi_put(c, x.clients[i], ++x.seq, shard, "known", BYTES_NONE), 0);
    }
    x.k = client_connect(c, multi_leader(c, gid), ROLE_CLIENT, false);
    x.listener = mount_join(x.k, gid, multi_session(c));
}

static void begin(void)
{
    begin_on(multi_serving(3, 1), 1);
}

static struct bytes key(uint64_t id)
{
    return unit_key(&x.c->arena, x.shard, 'I', id);
}

static void settle(void)
{
    assert_false(cluster_rounds(x.c, 100));
}

static bool is_answered(uint64_t id)
{
    settle();
    return client_has(x.k, id);
}

static uint64_t ask_with(unsigned who, uint64_t number, const struct msg_txn *t)
{
    struct enc e CLEANUP(enc_finish) = {0};
    enc_txn(&e, t);
    const struct msg_turn_read m = {x.clients[who], number, x.paced, enc_view(&e)};
    return CLIENT_ASK(x.k, turn_read, &m);
}

static uint64_t ask_as(unsigned who, uint64_t number)
{
    struct kv_read get = {.op = KV_GET, .key = key(ROW)};
    return ask_with(who, number,
                    &(struct msg_txn){.client = x.clients[who], .n_reads = 1, .reads = &get});
}

static uint64_t ask(unsigned who)
{
    const uint64_t id = ask_as(who, 1);
    settle();
    return id;
}

static uint64_t give_up(unsigned who)
{
    const struct msg_turn_end m = {x.clients[who], 1, key(ROW)};
    return CLIENT_ASK(x.k, turn_end, &m);
}

static uint64_t send_to(struct test_client *k, unsigned who, struct msg_txn t)
{
    t.client = x.clients[who];
    t.seq = t.acked_below = ++x.seq;
    return CLIENT_ASK(k, txn, &t);
}

static uint64_t change(unsigned who, struct kv_write w)
{
    return send_to(x.k, who, (struct msg_txn){.n_writes = 1, .writes = &w});
}

static uint64_t put(unsigned who, const char *value)
{
    return change(who, (struct kv_write){.op = KV_PUT, .key = key(ROW), .value = bytes_str(value)});
}

static unsigned status(uint64_t id)
{
    return frame_status(x.c, client_wait(x.k, id), NULL);
}

static bool has_read(uint64_t id, const char *value)
{
    struct msg_txn_reply reply;
    return is_answered(id) && frame_status(x.c, client_wait(x.k, id), &reply) == 0 &&
           bytes_eq(reply.reads[0].value, bytes_str(value));
}

TEST(reads_are_answered_in_order_each_after_the_write_before)
{
    begin();
    const uint64_t a = ask(A), b = ask(B), c = ask(C);
    assert_true(has_read(a, ""));
    assert_false(is_answered(b));
    put(A, "a");
    assert_true(has_read(b, "a"));
    assert_false(is_answered(c));
    put(B, "b");
    assert_true(has_read(c, "b"));
    cluster_destroy(x.c);
}

TEST(a_write_waits_for_one_turn_and_goes_before_the_next)
{
    begin();
    ask(A);
    const uint64_t b = ask(B);
    assert_false(is_answered(put(C, "c")));
    put(A, "a");
    assert_true(has_read(b, "c"));
    cluster_destroy(x.c);
}

TEST(plain_reads_and_other_rows_do_not_wait)
{
    begin();
    ask(A);
    assert_true(is_answered(mount_asks_leased(&x.listener, key(ROW))));
    assert_true(is_answered(change(B, (struct kv_write){.op = KV_PUT, .key = key(ROW + 1)})));
    cluster_destroy(x.c);
}

TEST(a_turn_begins_after_a_write_that_waits_for_a_recall)
{
    begin();
    assert_true(mount_reads(&x.listener, key(ROW), NULL));
    mount_listen(&x.listener, LISTEN_LEASE);
    put(B, "b");
    const uint64_t a = ask(A);
    assert_int_equal(mount_hear(&x.listener).n_keys, 1);
    mount_listen(&x.listener, LISTEN_LEASE);
    assert_true(has_read(a, "b"));
    cluster_destroy(x.c);
}

TEST(no_read_waits_for_the_lease_of_a_dead_mount)
{
    begin();
    assert_true(mount_reads(&x.listener, key(ROW), NULL));
    const uint64_t written = put(B, "b");
    ask(A);
    assert_int_equal(status(ask(C)), 0);
    assert_false(is_answered(written));
    cluster_destroy(x.c);
}

/* A has the turn, and its write waits for a recall, which B has listed as late. */
static uint64_t write_against_late_recall(void)
{
    const uint64_t written = put(A, "a");
    x.listener.late = mount_hear(&x.listener).last;
    mount_listen(&x.listener, LISTEN_LEASE);
    settle();
    return written;
}

TEST(a_client_with_a_late_recall_does_not_wait_for_the_write_that_waits_for_it)
{
    for (int is_parked = 0; is_parked <= 1; is_parked++) {
        begin();
        x.clients[B] = x.listener.client;
        assert_true(mount_reads(&x.listener, key(ROW), NULL));
        mount_listen(&x.listener, LISTEN_LEASE);
        ask(A);
        uint64_t b = is_parked ? put(B, "b") : 0;
        assert_false(is_parked && is_answered(b));
        const uint64_t a = write_against_late_recall();
        assert_true(is_answered(is_parked ? b : put(B, "b")));
        assert_false(is_answered(a));
        x.listener.late = 0;
        mount_listen(&x.listener, LISTEN_LEASE);
        assert_true(is_answered(a));
        assert_true(has_read(ask(C), "a"));
        cluster_destroy(x.c);
    }
}

TEST(a_failed_write_ends_the_turn)
{
    begin();
    ask(A);
    const uint64_t b = ask(B);
    const struct kv_write of_absent = {.op = KV_TIME64, .key = key(ROW)};
    assert_int_equal(status(change(A, of_absent)), ERR_FAILED);
    assert_true(is_answered(b));
    cluster_destroy(x.c);
}

TEST(a_turn_can_be_given_up_at_any_stage)
{
    begin();
    ask(A);
    ask(B);
    ask_as(C, 1);
    give_up(C);
    give_up(B);
    const uint64_t next = ask_as(A, 2);
    assert_false(is_answered(next));
    give_up(A);
    assert_true(is_answered(next));
    cluster_destroy(x.c);
}

TEST(a_read_that_is_sent_again_gets_one_turn)
{
    begin();
    ask(A);
    assert_true(is_answered(ask(A)));
    put(A, "a");
    assert_true(has_read(ask(B), "a"));
    cluster_destroy(x.c);
}

TEST(a_client_that_dies_with_many_requests_costs_one_turn)
{
    begin();
    ask(A);
    const uint64_t queued = ask_as(A, 2), b = put(B, "b");
    cluster_run(x.c, TICKS(TURN_MIN_MS) - 1);
    assert_false(is_answered(b));
    cluster_run(x.c, 2);
    assert_true(is_answered(b) && is_answered(queued));
    assert_int_equal(client_counter(x.k, "turns"), 1);
    assert_int_equal(client_counter(x.k, "turns_expired"), 1);
    cluster_destroy(x.c);
}

/* A asks for a turn and does not use it. Returns how long that delays B, rounded down to 100 ms. */
static unsigned unused_turn_ms(void)
{
    unsigned ms = 0;
    assert_int_equal(status(ask(A)), 0);
    for (const uint64_t b = put(B, "b"); !is_answered(b); ms += TICK_MS)
        cluster_run(x.c, 1);
    return ms - ms % 100;
}

TEST(expired_turns_double_and_two_of_the_longest_bring_a_ban)
{
    static const unsigned expected_ms[] = {200, 400, 800, 800, 0};
    begin();
    for (unsigned i = 0; i < ARRAY_LEN(expected_ms); i++)
        assert_int_equal(unused_turn_ms(), expected_ms[i]);
    cluster_run(x.c, TICKS(TURN_BAN_MS) + 1);
    assert_int_equal(unused_turn_ms(), TURN_MAX_MS);
    assert_int_equal(unused_turn_ms(), 0);
    cluster_destroy(x.c);
}

TEST(a_client_that_cannot_write_does_not_queue)
{
    begin();
    ask(A);
    x.clients[C] = UINT32_MAX;
    assert_true(has_read(ask(C), ""));
    x.k = client_connect(x.c, multi_leader(x.c, 0), ROLE_CLIENT, true);
    assert_true(has_read(ask(B), ""));
    assert_int_equal(status(give_up(A)), ERR_DENIED);
    cluster_destroy(x.c);
}

TEST(a_request_for_a_turn_reads_a_key_and_writes_none)
{
    begin();
    struct kv_write w = {.op = KV_PUT, .key = key(ROW)};
    struct kv_read get = {.op = KV_GET, .key = key(ROW)};
    const struct msg_txn both = {.n_reads = 1, .reads = &get, .n_writes = 1, .writes = &w};
    assert_int_equal(status(ask_with(A, 1, &both)), ERR_INVALID);
    assert_int_equal(status(ask_with(A, 1, &(struct msg_txn){0})), ERR_INVALID);
    x.shard = TEST_SHARDS;
    assert_int_equal(status(ask(A)), ERR_INVALID);
    assert_int_equal(status(give_up(A)), ERR_INVALID);
    cluster_destroy(x.c);
}

TEST(requests_pass_a_full_queue)
{
    begin();
    for (unsigned i = 0; i <= TURN_QUEUE_MAX; i++) {
        if (i % 32 == 0)
            x.k = client_connect(x.c, multi_leader(x.c, 0), ROLE_CLIENT, false);
        assert_int_equal(is_answered(ask_as(A, i)), i == 0);
    }
    assert_true(is_answered(put(B, "b")));
    assert_true(has_read(ask(C), "b"));
    cluster_destroy(x.c);
}

/* C waits for it. */
static void hold_turn(unsigned who, unsigned ticks)
{
    assert_true(is_answered(ask(who)));
    assert_false(is_answered(put(C, "c")));
    cluster_run(x.c, ticks);
}

static void take_slow_turn(unsigned who, unsigned ticks)
{
    hold_turn(who, ticks);
    assert_true(is_answered(put(who, "v")));
}

/* The ticks until A gets its next turn, while B keeps writing. */
static unsigned rest_of_a(void)
{
    unsigned ticks = 0;
    for (const uint64_t again = ask(A); !is_answered(again); ticks++) {
        assert_true(is_answered(put(B, "b")));
        cluster_run(x.c, 1);
    }
    return ticks;
}

TEST(a_distant_client_rests_three_times_as_long_while_others_go_on)
{
    begin();
    take_slow_turn(A, 5);
    assert_in_range(rest_of_a(), 15, 16);
    cluster_destroy(x.c);
}

TEST(so_does_one_that_gives_its_turn_up)
{
    begin();
    hold_turn(A, 5);
    assert_true(is_answered(give_up(A)));
    assert_in_range(rest_of_a(), 15, 16);
    cluster_destroy(x.c);
}

TEST(it_does_not_rest_if_only_its_own_requests_waited)
{
    begin();
    ask(A);
    const uint64_t next = ask_as(A, 2);
    cluster_run(x.c, 5);
    put(A, "a");
    assert_true(is_answered(next));
    cluster_destroy(x.c);
}

TEST(a_resting_client_is_not_promised_the_row)
{
    begin();
    x.clients[A] = x.listener.client;
    hold_turn(A, 5);
    assert_true(is_answered(give_up(A)));
    assert_false(mount_reads(&x.listener, key(ROW), NULL));
    assert_true(mount_reads(&x.listener, key(ROW + 1), NULL));
    cluster_destroy(x.c);
}

TEST(rows_that_are_only_remembered_make_room)
{
    begin();
    for (unsigned i = 1; i <= TURN_ROWS_MAX; i++) {
        struct kv_read get = {.op = KV_GET, .key = key(ROW + i)};
        const struct kv_write w = {.op = KV_PUT, .key = get.key};
        assert_true(is_answered(ask_with(A, 1, &(struct msg_txn){.n_reads = 1, .reads = &get})));
        change(B, w);
        assert_true(is_answered(change(A, w)));
    }
    ask(A);
    assert_false(is_answered(put(B, "b")));
    cluster_destroy(x.c);
}

TEST(a_row_that_another_client_is_about_to_write_is_not_promised)
{
    begin();
    x.paced = true;
    ask(A);
    assert_false(mount_reads(&x.listener, key(ROW), NULL));
    assert_true(is_answered(put(A, "a")));
    assert_true(mount_reads(&x.listener, key(ROW), NULL));
    cluster_destroy(x.c);
}

static void delegate_to_a(uint64_t id)
{
    struct msg_txn_reply reply;
    x.clients[A] = x.listener.client;
    assert_true(
        mount_takes(&x.listener, change(A, take(&x.c->arena, x.shard, CLAIM(IDS(id)))), &reply));
}

TEST(a_delegated_row_has_no_turns)
{
    begin();
    delegate_to_a(ROW);
    assert_true(is_answered(ask(A)));
    assert_int_equal(client_counter(x.k, "turns"), 0);
    cluster_destroy(x.c);
}

TEST(the_holder_of_other_rows_gets_its_turn)
{
    begin();
    delegate_to_a(ROW + 1);
    ask(A);
    assert_false(is_answered(put(B, "b")));
    cluster_destroy(x.c);
}

TEST(those_that_wait_are_sent_to_the_next_leader)
{
    begin();
    const unsigned leader = multi_leader(x.c, 0);
    struct test_client *admin = client_connect(x.c, leader, ROLE_ADMIN, false);
    const struct msg_leader_move move = {.node = leader % 3 + 1};
    ask(A);
    const uint64_t b = ask(B), c = put(C, "c");
    (void)CLIENT_ASK(admin, leader_move, &move);
    assert_int_equal(status(b), ERR_NOT_LEADER);
    assert_int_equal(status(c), ERR_NOT_LEADER);
    cluster_destroy(x.c);
}

TEST(or_to_the_next_owner_of_the_shard)
{
    struct bank bank = bank_open();
    begin_on(bank.c, bank.shards[0]);
    mount_listen(&x.listener, LISTEN_LEAVE);
    ask(A);
    ask(B);
    const uint64_t c = ask(C);
    multi_change(x.c, CONFIG_MOVE, x.shard, "2");
    assert_int_equal(status(c), ERR_WRONG_GROUP);
    cluster_destroy(x.c);
}

/* Writes the row in the first `groups` groups; the first one coordinates. True: it is done. */
static bool put_across(const struct bank *bank, unsigned who, unsigned groups, const char *value)
{
    struct test_client *k = client_connect(x.c, multi_leader(x.c, 1), ROLE_CLIENT, false);
    struct kv_write puts[GROUPS];
    for (unsigned i = 0; i < groups; i++)
        puts[i] = (struct kv_write){.op = KV_PUT,
                                    .key = unit_key(&x.c->arena, bank->shards[i], 'I', ROW),
                                    .value = bytes_str(value)};
    const uint64_t id = send_to(k, who, (struct msg_txn){.n_writes = groups, .writes = puts});
    settle();
    return client_has(k, id);
}

TEST(writes_across_groups_take_turns_at_the_coordinator_and_at_a_participant)
{
    for (unsigned at = 0; at < 2; at++) {
        struct bank bank = bank_open();
        begin_on(bank.c, bank.shards[at]);
        ask(A);
        const uint64_t b = ask(B);
        assert_false(put_across(&bank, C, 2, "c"));
        assert_true(put_across(&bank, A, 2, "a"));
        assert_true(has_read(b, "c"));
        cluster_destroy(x.c);
    }
}

TEST(one_that_holds_locks_elsewhere_does_not_wait)
{
    struct bank bank = bank_open();
    begin_on(bank.c, bank.shards[1]);
    ask(A);
    assert_true(put_across(&bank, C, 3, "c"));
    cluster_destroy(x.c);
}

T_MAIN()
