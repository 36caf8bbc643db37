/* SPDX-License-Identifier: Apache-2.0 */
/* States that a node lends to other threads (node_lend). */
#include "cluster/base/local_read.h"
#include "tests/unit/node/bank.h"

struct borrower {
    bool answered;
    struct loan *loan;
};

static void on_lent(void *arg, struct loan *loan)
{
    struct borrower *b = arg;
    assert_false(b->answered);
    *b = (struct borrower){true, loan};
}

/* For the key, and those that begin with it. */
static void ask(struct cluster *c, unsigned id, struct bytes key, struct borrower *b)
{
    uint8_t *hi = arena_zalloc(&c->arena, key.n + 1);
    memcpy(hi, key.p, key.n);
    hi[key.n] = 0xff;
    node_lend(c->nodes[id - 1].node, key, bytes_of(hi, key.n + 1), on_lent, b);
}

static struct loan *borrow(struct cluster *c, unsigned id, struct bytes key)
{
    struct borrower b = {0};
    ask(c, id, key, &b);
    EVENTUALLY(c, b.answered);
    return b.loan;
}

/* Up to 15 bytes. */
static const char *text_in(struct cluster *c, struct loan *l, const char *name, size_t off)
{
    char *text = arena_zalloc(&c->arena, 16);
    struct local_read read = {test_key(c, name), off, 15, (uint8_t *)text};
    assert_non_null(l);
    T_OK(loan_read(l, &read));
    assert_int_equal(read.got, strlen(text));
    return text;
}

struct rig {
    struct cluster *c;
    struct test_client *k;
    uint64_t me;
    unsigned leader, follower;
};

/* The key "a" is "first". */
static struct rig rig_open(void)
{
    struct rig r = {.c = cluster_create(&(struct cluster_options){.n = 3})};
    r.k = client_at_leader(r.c, ROLE_CLIENT);
    r.me = client_open_session(r.k);
    r.leader = cluster_leader(r.c);
    r.follower = r.leader % 3 + 1;
    assert_int_equal(client_put(r.k, r.me, 1, "a", "first"), 0);
    return r;
}

TEST(a_loan_shows_parts_of_values_as_they_were_when_it_was_given)
{
    struct rig r = rig_open();
    struct loan *l = borrow(r.c, r.leader, test_key(r.c, "a"));
    assert_int_equal(client_put(r.k, r.me, 2, "a", "second"), 0);
    loan_end(borrow(r.c, r.leader, test_key(r.c, "a")));
    assert_string_equal(text_in(r.c, l, "a", 0), "first");
    assert_string_equal(text_in(r.c, l, "a", 3), "st");
    assert_string_equal(text_in(r.c, l, "a", 9), "");
    assert_string_equal(text_in(r.c, l, "ab", 0), "");
    loan_end(l);
    cluster_destroy(r.c);
}

TEST(a_borrower_may_pass_over_values_and_ask_for_keys_that_are_not_there)
{
    struct rig r = rig_open();
    assert_int_equal(client_put(r.k, r.me, 2, "a2", "second"), 0);
    assert_int_equal(client_put(r.k, r.me, 3, "a4", "fourth"), 0);
    struct loan *l = borrow(r.c, r.leader, test_key(r.c, "a"));
    assert_string_equal(text_in(r.c, l, "a3", 0), "");
    assert_string_equal(text_in(r.c, l, "a4", 0), "fourth");
    assert_string_equal(text_in(r.c, l, "a5", 0), "");
    loan_end(l);
    cluster_destroy(r.c);
}

TEST(a_loan_that_does_not_end_is_recalled_after_ten_seconds)
{
    struct rig r = rig_open();
    struct local_read read = {test_key(r.c, "a")};
    struct loan *l = borrow(r.c, r.leader, read.key);
    cluster_run(r.c, 9000 / TICK_MS);
    T_OK(loan_read(l, &read));
    cluster_run(r.c, 3000 / TICK_MS);
    T_ERR(ERR_CLOSED, loan_read(l, &read));
    loan_end(l);
    cluster_destroy(r.c);
}

TEST(a_follower_that_lags_lends_only_a_state_with_all_that_was_acknowledged)
{
    struct rig r = rig_open();
    struct borrower b = {0};
    cluster_cut(r.c, r.leader, r.follower, true);
    assert_int_equal(client_put(r.k, r.me, 2, "a", "second"), 0);
    ask(r.c, r.follower, test_key(r.c, "a"), &b);
    cluster_run(r.c, 2);
    assert_false(b.answered);
    cluster_cut(r.c, r.leader, r.follower, false);
    EVENTUALLY(r.c, b.answered);
    assert_string_equal(text_in(r.c, b.loan, "a", 0), "second");
    loan_end(b.loan);
    cluster_destroy(r.c);
}

TEST(a_leader_that_is_cut_off_lends_nothing)
{
    struct rig r = rig_open();
    cluster_cut_off(r.c, r.leader, true);
    assert_null(borrow(r.c, r.leader, test_key(r.c, "a")));
    cluster_destroy(r.c);
}

TEST(a_node_that_ends_refuses_what_waits_and_recalls_what_it_has_lent)
{
    struct rig r = rig_open();
    struct local_read read = {test_key(r.c, "a")};
    struct loan *l = borrow(r.c, r.leader, read.key);
    struct borrower b = {0};
    ask(r.c, r.leader, read.key, &b);
    cluster_kill(r.c, r.leader);
    assert_true(b.answered && !b.loan);
    T_ERR(ERR_CLOSED, loan_read(l, &read));
    loan_end(l);
    cluster_destroy(r.c);
}

TEST(a_snapshot_that_comes_in_recalls_the_loans_of_the_old_state)
{
    static uint8_t value[KIB(64)];
    struct cluster *c =
        cluster_create(&(struct cluster_options){.n = 3, .flush_log_bytes = 200000});
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    uint64_t me = client_open_session(k);
    unsigned late = cluster_leader(c) % 3 + 1;
    struct local_read read = {test_key(c, "a")};
    struct loan *l = borrow(c, late, read.key);
    cluster_cut_off(c, late, true);
    cluster_run(c, 2 * ELECTION_TICKS);
    for (unsigned seq = 1; seq <= 250; seq++)
        (void)client_wait(k, client_ask_put(k, me, seq, "a", bytes_of(value, sizeof(value))));
    T_OK(loan_read(l, &read));
    cluster_cut_off(c, late, false);
    EVENTUALLY(c, cluster_status(c, late).applied > 250);
    T_ERR(ERR_CLOSED, loan_read(l, &read));
    loan_end(l);
    cluster_destroy(c);
}

TEST(a_node_without_a_replica_of_the_shard_lends_nothing)
{
    struct cluster *c = multi_serving(4, 1);
    multi_change(c, CONFIG_JOIN, 0, "1");
    EVENTUALLY(c, multi_settled(c));
    assert_null(borrow(c, 4, test_key(c, "a")));
    cluster_destroy(c);
}

/* The second group cannot know whether the transfer has happened. */
TEST(a_key_that_a_transaction_has_locked_is_not_lent)
{
    struct bank b = bank_open();
    EVENTUALLY(b.c, multi_leader(b.c, 1) != multi_leader(b.c, 2));
    unsigned coordinator = multi_leader(b.c, 1), participant = multi_leader(b.c, 2);
    struct msg_txn t = bank_transfer(&b, b.client, ++b.seq, 0, 1, 7);
    (void)bank_begin(&b, &t, 0);
    for (unsigned i = 0; i < 100 && multi_prepared(b.c, 2) == 0; i++)
        (void)cluster_rounds(b.c, 1);
    cluster_kill(b.c, coordinator);
    assert_null(borrow(b.c, participant, bank_account(&b, 1)));
    struct loan *other = borrow(b.c, participant, multi_key(b.c, b.shards[1], "other"));
    assert_non_null(other);
    loan_end(other);
    cluster_destroy(b.c);
}

T_MAIN()
