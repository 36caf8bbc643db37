/* SPDX-License-Identifier: Apache-2.0 */
/* Transactions over several groups (coordinate.h): one answer for all, all or nothing whoever dies,
 * and nothing that stays behind. */
#include "cluster/node/replica/store_full.h"
#include "tests/unit/node/bank.h"

/* --- one answer ------------------------------------------------------------------------------- */

TEST(a_transaction_over_two_groups_writes_in_both_and_answers_for_both)
{
    struct bank b = bank_open();
    struct kv_read r[2] = {{.op = KV_GET, .key = bank_account(&b, 1)},
                           {.op = KV_GET, .key = bank_account(&b, 0)}};
    struct msg_txn t = bank_transfer(&b, b.client, ++b.seq, 0, 1, 7);
    struct msg_txn_reply reply = {0};
    t.n_reads = 2;
    t.reads = r;
    assert_int_equal(multi_txn(b.c, &t, &reply), 0);
    assert_int_equal(reply.n_reads, 2);
    assert_int_equal(get_le64(reply.reads[0].value.p), START); /* as it was before */
    assert_int_equal(get_le64(reply.reads[1].value.p), START);
    assert_int_equal(reply.n_versions, 2);
    for (unsigned i = 0; i < 2; i++) {
        assert_true(reply.versions[i].shard == b.shards[0] ||
                    reply.versions[i].shard == b.shards[1]);
        assert_int_equal(reply.versions[i].version, 2);
    }
    assert_int_equal(bank_balance(&b, 0), START - 7);
    assert_int_equal(bank_balance(&b, 1), START + 7);
    bank_close(&b);
}

/* Account 0's compare holds, the one of account `bad` does not. */
static void fails_at(struct bank *b, unsigned bad)
{
    struct kv_compare c[3];
    struct kv_read r[2] = {{.op = KV_GET, .key = bank_account(b, 0)},
                           {.op = KV_GET, .key = bank_account(b, 1)}};
    struct msg_txn t = bank_transfer(b, b->client, ++b->seq, 0, 1, 7);
    struct msg_txn_reply reply = {0};
    for (unsigned i = 0; i < 3; i++)
        c[i] =
            (struct kv_compare){.op = i == bad ? KV_ABSENT : KV_EXISTS, .key = bank_account(b, i)};
    t.n_compares = 3;
    t.compares = c;
    t.n_reads = 2;
    t.reads = r;
    assert_int_equal(multi_txn(b->c, &t, &reply), ERR_FAILED);
    assert_int_equal(reply.failed, bad);
    assert_int_equal(reply.n_reads, 2);
    for (unsigned i = 0; i < 2; i++) {
        assert_int_equal(get_le64(reply.reads[i].value.p), START);
        assert_int_equal(bank_balance(b, i), START);
    }
}

TEST(a_compare_that_fails_in_any_group_is_told_by_its_index_and_nothing_is_written)
{
    struct bank b = bank_open();
    for (unsigned bad = 0; bad < 3; bad++)
        fails_at(&b, bad);
    bank_close(&b);
}

TEST(of_two_compares_that_fail_in_different_groups_the_first_is_told)
{
    struct bank b = bank_open();
    for (unsigned first = 0; first < 3; first++) {
        unsigned second = (first + 1) % 3;
        struct kv_compare c[2] = {{.op = KV_ABSENT, .key = bank_account(&b, first)},
                                  {.op = KV_ABSENT, .key = bank_account(&b, second)}};
        struct msg_txn t = bank_transfer(&b, b.client, ++b.seq, 0, 1, 7);
        struct msg_txn_reply reply = {0};
        t.n_compares = 2;
        t.compares = c;
        assert_int_equal(multi_txn(b.c, &t, &reply), ERR_FAILED);
        assert_int_equal(reply.failed, 0);
    }
    bank_close(&b);
}

TEST(the_time_is_the_same_in_all_groups)
{
    struct bank b = bank_open();
    struct kv_write w[GROUPS];
    struct msg_txn t = {
        .client = b.client, .seq = ++b.seq, .acked_below = b.seq, .n_writes = GROUPS, .writes = w};
    struct msg_txn_reply reply = {0};
    for (unsigned i = 0; i < GROUPS; i++)
        w[i] = (struct kv_write){.op = KV_TIME64, .key = bank_account(&b, i)};
    assert_int_equal(multi_txn(b.c, &t, &reply), 0);
    assert_int_not_equal(reply.time, 0);
    for (unsigned i = 0; i < GROUPS; i++)
        assert_int_equal(bank_balance(&b, i), reply.time);
    bank_close(&b);
}

/* Each vote is a lawful reply, but with the request they are more than an entry of the log holds.
 */
TEST(a_transaction_that_reads_more_than_can_be_decided_is_too_big_and_writes_nothing)
{
    enum { BLOCKS = 20 };
    struct bank b = bank_open();
    struct kv_write w[BLOCKS];
    struct kv_read r[2];
    const struct bytes block = bytes_of(arena_zalloc(&b.c->arena, 65000), 65000);
    for (unsigned i = 0; i < 2; i++) {
        struct bytes large = bytes_of(block.p, 60000);
        r[i] = (struct kv_read){.op = KV_GET, .key = multi_key(b.c, b.shards[i + 1], "large")};
        assert_int_equal(multi_put(b.c, b.client, ++b.seq, b.shards[i + 1], "large", large), 0);
    }
    for (unsigned i = 0; i < BLOCKS; i++) {
        const char *name = arena_printf(&b.c->arena, "block%u", i);
        w[i] = (struct kv_write){
            .op = KV_PUT, .key = multi_key(b.c, b.shards[0], name), .value = block};
    }
    const struct msg_txn t = {.client = b.client,
                              .seq = ++b.seq,
                              .acked_below = b.seq,
                              .n_reads = 2,
                              .reads = r,
                              .n_writes = BLOCKS,
                              .writes = w};
    for (unsigned times = 0; times < 2; times++) /* a result, so it is the same for a retry */
        assert_int_equal(multi_txn(b.c, &t, NULL), ERR_TOO_BIG);
    assert_null(multi_get(b.c, b.shards[0], "block0"));
    bank_close(&b);
}

/* --- once ------------------------------------------------------------------------------------- */

static void same_answer(struct bank *b, const struct msg_txn *t, const struct msg_txn_reply *first)
{
    CLEANUP(enc_finish) struct enc one = {0}, two = {0};
    struct msg_txn_reply again = {0};
    assert_int_equal(multi_txn(b->c, t, &again), 0);
    enc_txn_reply(&one, first);
    enc_txn_reply(&two, &again);
    assert_int_equal(enc_view(&one).n, enc_view(&two).n);
    assert_memory_equal(enc_view(&one).p, enc_view(&two).p, enc_view(&one).n);
}

TEST(a_request_that_is_repeated_gets_the_same_answer_after_all_crashed_and_the_shards_moved)
{
    struct bank b = bank_open();
    struct kv_read r = {.op = KV_GET, .key = bank_account(&b, 1)};
    struct msg_txn t = bank_transfer(&b, b.client, ++b.seq, 0, 1, 7);
    struct msg_txn_reply first = {0};
    t.n_reads = 1;
    t.reads = &r;
    assert_int_equal(multi_txn(b.c, &t, &first), 0);
    same_answer(&b, &t, &first);
    cluster_restart(b.c);
    same_answer(&b, &t, &first);
    multi_change(b.c, CONFIG_MOVE, b.shards[0], "2");
    multi_change(b.c, CONFIG_MOVE, b.shards[1], "3");
    EVENTUALLY(b.c, multi_settled(b.c));
    same_answer(&b, &t, &first);
    multi_change(b.c, CONFIG_MOVE, b.shards[1], "2"); /* both in one group now */
    EVENTUALLY(b.c, multi_settled(b.c));
    same_answer(&b, &t, &first);
    assert_int_equal(bank_balance(&b, 0), START - 7);
    assert_int_equal(bank_balance(&b, 1), START + 7);
    bank_close(&b);
}

/* --- crashes ---------------------------------------------------------------------------------- */

#define STEPS 30 /* rounds; the client has its answer well before */

/* The client asks again until it knows: it was done once, as all those before it. */
static void ends_once(struct bank *b, const struct msg_txn *t, unsigned times)
{
    assert_int_equal(multi_txn(b->c, t, NULL), 0);
    assert_int_equal(bank_balance(b, 0), START - 7 * times);
    assert_int_equal(bank_balance(b, 1), START + 7 * times);
    assert_int_equal(bank_balance(b, 2), START);
}

/* Its next request has seq 2: both groups know it. */
static uint64_t known_client(struct bank *b)
{
    uint64_t client = multi_session(b->c);
    struct msg_txn nothing = bank_transfer(b, client, 1, 0, 1, 0);
    assert_int_equal(multi_txn(b->c, &nothing, NULL), 0);
    return client;
}

/* Which group's leader dies; 0: all nodes. One transaction for each step, in one cluster. */
static void dies_at_any_step(unsigned gid)
{
    struct bank b = bank_open();
    for (unsigned rounds = 0; rounds <= STEPS; rounds++) {
        struct msg_txn t = bank_transfer(&b, b.client, ++b.seq, 0, 1, 7);
        struct test_client *k = bank_begin(&b, &t, rounds);
        unsigned victim = gid ? multi_leader(b.c, gid) : 0;
        bool back_first = rounds % 2;
        if (gid == 0)
            cluster_restart(b.c);
        else
            cluster_kill(b.c, victim);
        if (victim && back_first)
            cluster_start(b.c, victim);
        ends_once(&b, &t, rounds + 1);
        EVENTUALLY(b.c, bank_drained(b.c)); /* also without the one that died */
        if (victim && !back_first)
            cluster_start(b.c, victim);
        client_hang_up(k);
    }
    bank_close(&b);
}

TEST(the_leader_of_the_first_group_may_die_at_any_step)
{
    dies_at_any_step(1);
}

TEST(the_leader_of_the_second_group_may_die_at_any_step)
{
    dies_at_any_step(2);
}

TEST(all_nodes_may_die_at_any_step_of_a_transaction)
{
    dies_at_any_step(0);
}

/* The leader goes on in the same term, and has forgotten what was under way. */
TEST(the_first_groups_store_may_be_opened_again_at_any_step)
{
    struct bank b = bank_open();
    for (unsigned rounds = 0; rounds <= STEPS; rounds++) {
        struct msg_txn t = bank_transfer(&b, b.client, ++b.seq, 0, 1, 7);
        struct test_client *k = bank_begin(&b, &t, rounds);
        struct group *g = multi_group(b.c, 1);
        store_full_flush_failed(g);
        store_full_house(g);
        EVENTUALLY(b.c, !group_is_full(g));
        EVENTUALLY(b.c, bank_drained(b.c));
        ends_once(&b, &t, rounds + 1);
        client_hang_up(k);
    }
    bank_close(&b);
}

TEST(a_request_that_nobody_repeats_is_all_or_nothing)
{
    struct bank b = bank_open();
    unsigned done = 0;
    for (unsigned rounds = 0; rounds <= STEPS; rounds += 2) {
        struct msg_txn t = bank_transfer(&b, b.client, ++b.seq, 0, 1, 7);
        struct test_client *k = bank_begin(&b, &t, rounds);
        cluster_restart(b.c);
        EVENTUALLY(b.c, bank_drained(b.c));
        done += bank_balance(&b, 0) != START - 7 * done;
        assert_int_equal(bank_balance(&b, 0), START - 7 * done);
        assert_int_equal(bank_balance(&b, 1), START + 7 * done);
        client_hang_up(k);
    }
    assert_in_range(done, 1, STEPS / 2); /* some died too early, some not */
    bank_close(&b);
}

TEST(what_a_session_began_that_ends_meanwhile_leaves_no_lock)
{
    struct bank b = bank_open();
    unsigned done = 0;
    for (unsigned rounds = 0; rounds <= STEPS; rounds += 2) {
        uint64_t client = known_client(&b);
        struct msg_txn t = bank_transfer(&b, client, 2, 0, 1, 7);
        struct test_client *k = bank_begin(&b, &t, rounds);
        assert_int_equal(multi_close(b.c, client), 0);
        EVENTUALLY(b.c, multi_fencing(b.c) == 0 && bank_drained(b.c));
        done += bank_balance(&b, 0) != START - 7 * done;
        assert_int_equal(bank_balance(&b, 0), START - 7 * done);
        assert_int_equal(bank_balance(&b, 1), START + 7 * done);
        client_hang_up(k);
    }
    bank_close(&b);
}

/* --- a participant that is away --------------------------------------------------------------- */

/* Node 4 goes down `rounds` after the transaction was prepared there. */
static void away(struct bank *b, unsigned rounds, bool coordinator_dies, unsigned times)
{
    struct msg_txn t = bank_transfer(b, known_client(b), 2, 0, 1, 7); /* sessions end with time */
    struct test_client *k = bank_begin(b, &t, 0);
    for (unsigned i = 0; i < 100 && multi_prepared(b->c, 2) == 0; i++)
        (void)cluster_rounds(b->c, 1);
    assert_int_equal(multi_prepared(b->c, 2), 1);
    (void)cluster_rounds(b->c, rounds);
    cluster_kill(b->c, 4);
    unsigned victim = multi_leader(b->c, 1);
    if (coordinator_dies) {
        cluster_kill(b->c, victim);
        cluster_run(b->c, 50);
        cluster_start(b->c, victim);
    }
    cluster_run(b->c, 1000);
    cluster_start(b->c, 4);
    EVENTUALLY(b->c, bank_drained(b->c));
    ends_once(b, &t, times);
    client_hang_up(k);
}

TEST(a_participant_that_was_down_for_long_finds_out_what_became_of_it)
{
    struct cluster *c = multi_serving(4, 1);
    multi_make(c, 2, "4"); /* there alone */
    multi_make(c, 3, "123");
    struct bank b = bank_on(c);
    for (unsigned rounds = 0; rounds < 12; rounds++) {
        away(&b, rounds, false, 2 * rounds + 1);
        EVENTUALLY(c, bank_drained(c));
        away(&b, rounds, true, 2 * rounds + 2);
        EVENTUALLY(c, bank_drained(c));
    }
    bank_close(&b);
}

/* --- load, moves, crashes --------------------------------------------------------------------- */

#define CLIENTS 4

struct teller {
    uint64_t client, seq;
    bool busy;
    unsigned from, to;
    uint64_t amount;
    struct msg_txn txn;
    struct test_client *link; /* NULL: to be sent (again) */
    uint64_t id, sent_at;
};

struct load {
    struct bank bank;
    struct rng rng;
    struct teller tellers[CLIENTS];
    uint64_t expect[GROUPS];
    unsigned down, acked, moved, killed;
    bool stopping;
};

/* The node that serves the shard; 0: none does now. */
static unsigned serving(struct cluster *c, unsigned shard)
{
    for (unsigned gid = 0; gid <= GROUPS; gid++) {
        const struct kv *kv = multi_kv(c, gid);
        if (kv && kv_shard(kv, shard)->state == SHARD_OWNED)
            return multi_leader(c, gid);
    }
    return 0;
}

static void teller_begin(struct load *l, struct teller *w)
{
    w->from = (unsigned)rng_below(&l->rng, GROUPS);
    w->to = (w->from + 1 + (unsigned)rng_below(&l->rng, GROUPS - 1)) % GROUPS;
    w->amount = 1 + rng_below(&l->rng, 9);
    w->txn = bank_transfer(&l->bank, w->client, ++w->seq, w->from, w->to, w->amount);
    w->busy = true;
}

static void teller_send(struct load *l, struct teller *w)
{
    struct cluster *c = l->bank.c;
    const unsigned *shards = l->bank.shards;
    unsigned node = serving(c, MIN(shards[w->from], shards[w->to]));
    if (node == 0)
        return;
    w->link = client_connect(c, node, ROLE_CLIENT, false);
    w->id = CLIENT_ASK(w->link, txn, &w->txn);
    w->sent_at = c->now;
}

static void teller_hear(struct load *l, struct teller *w)
{
    struct cluster *c = l->bank.c;
    bool has = client_has(w->link, w->id);
    if (!has && !client_closed(w->link) && c->now - w->sent_at < 300)
        return;
    unsigned status = has ? frame_status(c, client_wait(w->link, w->id), NULL) : ERR_TIMEOUT;
    client_hang_up(w->link);
    w->link = NULL;
    if (status == ERR_BUSY || status == ERR_NOT_LEADER || status == ERR_WRONG_GROUP ||
        status == ERR_TIMEOUT)
        return;
    assert_int_equal(status, 0);
    l->expect[w->from] -= w->amount;
    l->expect[w->to] += w->amount;
    l->acked++;
    w->busy = false;
}

static void tellers_step(struct load *l)
{
    for (unsigned i = 0; i < CLIENTS; i++) {
        struct teller *w = &l->tellers[i];
        if (!w->busy && !l->stopping)
            teller_begin(l, w);
        if (w->busy && !w->link)
            teller_send(l, w);
        if (w->link)
            teller_hear(l, w);
    }
}

static bool all_idle(const struct load *l)
{
    for (unsigned i = 0; i < CLIENTS; i++)
        if (l->tellers[i].busy)
            return false;
    return true;
}

static struct load load_open(void)
{
    struct load l = {.bank = bank_open(), .rng = t_rng()};
    for (unsigned i = 0; i < CLIENTS; i++)
        l.tellers[i].client = multi_session(l.bank.c);
    for (unsigned i = 0; i < GROUPS; i++)
        l.expect[i] = START;
    return l;
}

/* All is back; what is under way is asked for until it is known; each was done once. */
static void load_close(struct load *l)
{
    struct cluster *c = l->bank.c;
    if (l->down)
        cluster_start(c, l->down);
    l->stopping = true;
    for (unsigned i = 0; i < PATIENCE && !all_idle(l); i++) {
        tellers_step(l);
        cluster_run(c, 1);
    }
    assert_true(all_idle(l));
    EVENTUALLY(c, multi_settled(c));
    for (unsigned i = 0; i < GROUPS; i++)
        assert_int_equal(bank_balance(&l->bank, i), l->expect[i]);
    bank_close(&l->bank);
}

static void move_one(struct load *l)
{
    static const char *const gids[GROUPS] = {"1", "2", "3"};
    struct cluster *c = l->bank.c;
    if (!multi_settled(c))
        return;
    unsigned shard = l->bank.shards[rng_below(&l->rng, GROUPS)], to;
    unsigned owner = multi_owner(c, shard);
    to = (owner + (unsigned)rng_below(&l->rng, GROUPS - 1)) % GROUPS; /* gid - 1, another */
    multi_change(c, CONFIG_MOVE, shard, gids[to]);
    l->moved++;
}

TEST(shards_move_while_transactions_run_over_them)
{
    struct load l = load_open();
    for (unsigned i = 0; i < 400; i++) {
        tellers_step(&l);
        cluster_run(l.bank.c, 1);
        if (i % 10 == 9)
            move_one(&l);
    }
    assert_in_range(l.acked, 20, 100000);
    assert_in_range(l.moved, 5, 100000);
    load_close(&l);
}

static void crash_or_start(struct load *l)
{
    if (l->down) {
        cluster_start(l->bank.c, l->down);
        l->down = 0;
        return;
    }
    l->down = 1 + (unsigned)rng_below(&l->rng, 3);
    cluster_kill(l->bank.c, l->down);
    l->killed++;
}

TEST(nothing_is_lost_or_done_twice_whatever_moves_and_dies)
{
    struct load l = load_open();
    for (unsigned i = 0; i < 1000; i++) {
        tellers_step(&l);
        (void)cluster_rounds(l.bank.c, (unsigned)rng_below(&l.rng, 4)); /* crashes within a tick */
        if (rng_below(&l.rng, 40) == 0)
            crash_or_start(&l);
        cluster_run(l.bank.c, 1);
        if (rng_below(&l.rng, 30) == 0)
            move_one(&l);
    }
    assert_in_range(l.acked, 20, 100000);
    load_close(&l);
}

T_MAIN(T(a_transaction_over_two_groups_writes_in_both_and_answers_for_both),
       T(a_compare_that_fails_in_any_group_is_told_by_its_index_and_nothing_is_written),
       T(of_two_compares_that_fail_in_different_groups_the_first_is_told),
       T(the_time_is_the_same_in_all_groups),
       T(a_transaction_that_reads_more_than_can_be_decided_is_too_big_and_writes_nothing),
       T(a_request_that_is_repeated_gets_the_same_answer_after_all_crashed_and_the_shards_moved),
       T(the_leader_of_the_first_group_may_die_at_any_step),
       T(the_leader_of_the_second_group_may_die_at_any_step),
       T(all_nodes_may_die_at_any_step_of_a_transaction),
       T(the_first_groups_store_may_be_opened_again_at_any_step),
       T(a_request_that_nobody_repeats_is_all_or_nothing),
       T(what_a_session_began_that_ends_meanwhile_leaves_no_lock),
       T(a_participant_that_was_down_for_long_finds_out_what_became_of_it),
       T(shards_move_while_transactions_run_over_them),
       T(nothing_is_lost_or_done_twice_whatever_moves_and_dies))
