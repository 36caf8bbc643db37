/* SPDX-License-Identifier: Apache-2.0 */
/* Taking and removing snapshots (cluster/node/snapshot), on three groups with an account each. */
#include "cluster/kv/meta/snapshot_catalog.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/node/hold.h"
#include "tests/unit/node/bank.h"

static struct bank bank;
static struct snapshot_catalog catalog;

static struct cluster *begin(void)
{
    bank = bank_open();
    return bank.c;
}

static unsigned status_of(struct frame f)
{
    struct dec d = dec_of(f.body);
    assert_true(f.body.n >= 2);
    return dec_u16(&d);
}

#define ASK(ROLE, NAME, ...)                                                                       \
    ({                                                                                             \
        struct test_client *k_ = client_at_leader(bank.c, ROLE);                                   \
        client_wait(k_, CLIENT_ASK(k_, NAME, (&(struct msg_##NAME){__VA_ARGS__})));                \
    })

static uint64_t ask_take(struct test_client *k, const char *name, unsigned kind, uint64_t nonce)
{
    const struct msg_snapshot_take m = {nonce, (uint8_t)kind, bytes_str(name)};
    return CLIENT_ASK(k, snapshot_take, &m);
}

static uint64_t number_of(struct frame f)
{
    struct msg_snapshot_taken reply;
    struct snapshot_info s;
    assert_int_equal(status_of(f), 0);
    T_OK(dec_snapshot_taken(f.body, &bank.c->arena, &reply));
    T_OK(snapshot_info_decode(reply.record, &s));
    return s.number;
}

static struct frame try_take(const char *name, unsigned kind)
{
    struct test_client *k = client_at_leader(bank.c, ROLE_CLIENT);
    return client_wait(k, ask_take(k, name, kind, ++bank.c->last_nonce));
}

static uint64_t take(const char *name)
{
    return number_of(try_take(name, SNAPSHOT_MANUAL));
}

/* As group 0's leader has it. */
static const struct snapshot_catalog *listed(void)
{
    EVENTUALLY(bank.c, multi_leader(bank.c, 0) != 0);
    kv_snapshot_catalog(multi_kv(bank.c, 0), &catalog);
    return &catalog;
}

static void set_schedule(unsigned hourly)
{
    struct enc e CLEANUP(enc_finish) = {0};
    snapshot_schedule_encode(&e, &(struct snapshot_schedule){{hourly}});
    assert_int_equal(status_of(ASK(ROLE_ADMIN, record_set, bytes_str(SNAPSHOT_SCHEDULE_RECORD),
                                   RECORD_ANY, enc_view(&e))),
                     0);
}

static uint64_t balance_at(uint64_t number, unsigned i)
{
    struct kv_read get = {.op = KV_GET, .key = bank_account(&bank, i)};
    struct msg_txn_reply reply;
    T_OK(kv_read_at(multi_group(bank.c, multi_owner(bank.c, bank.shards[i]))->kv, NULL, number,
                    &(struct msg_txn){.n_reads = 1, .reads = &get}, &bank.c->arena, &reply));
    assert_int_equal(reply.reads[0].value.n, 8);
    return get_le64(reply.reads[0].value.p);
}

static void transfer(unsigned from, unsigned to, uint64_t amount)
{
    struct msg_txn t = bank_transfer(&bank, bank.client, ++bank.seq, from, to, amount);
    assert_int_equal(multi_txn(bank.c, &t, NULL), 0);
}

/* In all replicas that run. */
static unsigned count_marks(void)
{
    unsigned sum = 0, n;
    for (unsigned id = 0; id < bank.c->n; id++)
        for (unsigned gid = 0; gid <= GROUPS && bank.c->nodes[id].node; gid++)
            for (unsigned shard = 0; shard < TEST_SHARDS; shard++) {
                const struct kv *kv = node_group(bank.c->nodes[id].node, gid)->kv;
                if (shard_served(kv_shard(kv, shard)) && kv_marks(kv, shard, &n))
                    sum += n;
            }
    return sum;
}

static bool any_hold(void)
{
    for (unsigned gid = 0; gid <= GROUPS; gid++)
        if (multi_group(bank.c, gid) && multi_group(bank.c, gid)->hold)
            return true;
    return false;
}

static void hold_for_backup(unsigned gid, uint64_t name, bool let_go)
{
    struct test_client *k = client_connect(bank.c, multi_leader(bank.c, gid), ROLE_ADMIN, false);
    const struct msg_moment_hold m = {gid, name, let_go};
    assert_int_equal(client_wait(k, CLIENT_ASK(k, moment_hold, &m)).type,
                     let_go ? MSG_status : MSG_moment_held);
}

static bool lose_type(void *ctx, unsigned from, unsigned to, const struct frame *f)
{
    return f->type != GPOINTER_TO_UINT(ctx);
}

static void lose(unsigned type)
{
    bank.c->watch = type ? lose_type : NULL;
    bank.c->watch_ctx = GUINT_TO_POINTER(type);
}

/* A group that is led by another node than group 0. */
static unsigned remote_group(void)
{
    for (unsigned gid = 1; gid <= GROUPS; gid++)
        if (multi_leader(bank.c, gid) != multi_leader(bank.c, 0))
            return gid;
    fail_msg("one node leads all groups");
    return 0;
}

/* --- taking ----------------------------------------------------------------------------------- */

TEST(a_snapshot_keeps_what_was_written_before_it_through_a_restart)
{
    struct cluster *c = begin();
    transfer(0, 1, 10);
    uint64_t number = take("monday");
    transfer(1, 2, 500);
    cluster_restart(c);
    EVENTUALLY(c, multi_leader(c, 1) && multi_leader(c, 2) && multi_leader(c, 3));
    assert_string_equal(snapshot_by_number(listed(), number)->name, "monday");
    assert_int_equal(balance_at(number, 0), START - 10);
    assert_int_equal(balance_at(number, 1), START + 10);
    assert_int_equal(balance_at(number, 2), START);
    bank_close(&bank);
}

TEST(a_transfer_under_way_is_in_a_snapshot_whole_or_not_at_all)
{
    struct cluster *c = begin();
    for (unsigned rounds = 0; rounds < 24; rounds++) {
        struct test_client *k = client_at_leader(c, ROLE_CLIENT);
        uint64_t id = ask_take(k, arena_printf(&c->arena, "s%u", rounds), SNAPSHOT_MANUAL, rounds);
        struct msg_txn t = bank_transfer(&bank, bank.client, ++bank.seq, 0, 1 + rounds % 2, 7);
        (void)cluster_rounds(c, rounds);
        (void)bank_begin(&bank, &t, 0);
        uint64_t number = number_of(client_wait(k, id));
        assert_int_equal(multi_txn(c, &t, NULL), 0);
        assert_int_equal(balance_at(number, 0) + balance_at(number, 1) + balance_at(number, 2),
                         3 * START);
    }
    bank_close(&bank);
}

TEST(snapshots_in_a_row_wait_for_no_timer)
{
    struct cluster *c = begin();
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    cluster_run(c, 10);
    for (unsigned i = 0; i < 10; i++) {
        uint64_t id = ask_take(k, arena_printf(&c->arena, "s%u", i), SNAPSHOT_MANUAL, i);
        (void)cluster_rounds(c, 1000);
        assert_true(client_has(k, id));
    }
    assert_int_equal(listed()->n, 10);
    bank_close(&bank);
}

TEST(a_repeated_request_takes_one_snapshot_and_another_one_finds_the_name_taken)
{
    struct cluster *c = begin();
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    uint64_t first = ask_take(k, "a", SNAPSHOT_MANUAL, 5),
             copy = ask_take(k, "a", SNAPSHOT_MANUAL, 5),
             rival = ask_take(k, "a", SNAPSHOT_MANUAL, 6);
    uint64_t number = number_of(client_wait(k, first));
    assert_int_equal(number_of(client_wait(k, copy)), number);
    assert_int_equal(status_of(client_wait(k, rival)), ERR_EXISTS);
    cluster_restart(c);
    k = client_at_leader(c, ROLE_CLIENT);
    assert_int_equal(number_of(client_wait(k, ask_take(k, "a", SNAPSHOT_MANUAL, 5))), number);
    assert_int_equal(listed()->n, 1);
    bank_close(&bank);
}

TEST(a_bad_name_is_refused_and_changes_nothing)
{
    g_autofree char *long_name = g_strnfill(SNAPSHOT_NAME_MAX + 1, 'x');
    const char *const names[] = {"",     "a..b", "a/b",    ".a",     "a.",
                                 "a\nb", "\xff", "auto-1", long_name};
    begin();
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        assert_int_equal(status_of(try_take(names[i], SNAPSHOT_MANUAL)), ERR_INVALID);
    assert_int_equal(status_of(try_take("a", 0)), ERR_INVALID);
    assert_int_equal(listed()->next, 1);
    take(long_name + 1);
    take("größer als v1.2");
    bank_close(&bank);
}

TEST(there_are_limits_for_all_snapshots_and_for_those_of_jobs)
{
    struct cluster *c = begin();
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    for (unsigned i = 0; i < SNAPSHOTS_MAX; i++) {
        const char *name = arena_printf(&c->arena, "s%u", i);
        if (i == SNAPSHOT_JOBS_MAX)
            assert_int_equal(status_of(try_take(name, SNAPSHOT_JOB)), ERR_TOO_BIG);
        unsigned kind = i < SNAPSHOT_JOBS_MAX ? SNAPSHOT_JOB : SNAPSHOT_MANUAL;
        number_of(client_wait(k, ask_take(k, name, kind, i)));
    }
    assert_int_equal(status_of(try_take("more", SNAPSHOT_MANUAL)), ERR_TOO_BIG);
    assert_int_equal(status_of(ASK(ROLE_CLIENT, snapshot_remove, listed()->all[20].number)), 0);
    take("more");
    bank_close(&bank);
}

TEST(a_snapshot_waits_for_a_backup_whose_moment_has_its_number_as_name)
{
    struct cluster *c = begin();
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    hold_for_backup(2, listed()->next, false);
    uint64_t id = ask_take(k, "a", SNAPSHOT_MANUAL, 1);
    cluster_run(c, TICKS(HOLD_MS) / 2);
    (void)cluster_rounds(c, 1000);
    assert_false(client_has(k, id));
    assert_non_null(multi_group(c, 2)->hold);
    assert_null(multi_group(c, 1)->hold);
    assert_int_equal(count_marks(), 0);
    hold_for_backup(2, 1, true);
    number_of(client_wait(k, id));
    bank_close(&bank);
}

TEST(a_group_that_does_not_answer_keeps_no_writer_waiting)
{
    struct cluster *c = begin();
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    remote_group();
    lose(MSG_snapshot_probe);
    uint64_t id = ask_take(k, "a", SNAPSHOT_MANUAL, 1);
    struct frame f = client_wait(k, id);
    assert_int_equal(status_of(f), ERR_TIMEOUT);
    for (unsigned gid = 1; gid <= GROUPS; gid++)
        assert_int_equal(multi_group(c, gid)->last_hold, 0);
    assert_int_equal(listed()->next, 1);
    bank_close(&bank);
}

TEST(the_marks_of_a_failed_attempt_are_dropped_and_the_next_one_has_a_new_number)
{
    struct cluster *c = begin();
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    remote_group();
    lose(MSG_marked);
    uint64_t id = ask_take(k, "a", SNAPSHOT_MANUAL, 1);
    EVENTUALLY(c, count_marks() == 3 * TEST_SHARDS);
    uint64_t failed = listed()->taking;
    EVENTUALLY(c, listed()->taking != failed);
    lose(0);
    uint64_t number = number_of(client_wait(k, id));
    assert_true(number > failed);
    EVENTUALLY(c, count_marks() == 3 * TEST_SHARDS);
    assert_int_equal(balance_at(number, 0), START);
    bank_close(&bank);
}

TEST(a_new_leader_ends_the_attempt_of_the_one_before)
{
    struct cluster *c = begin();
    unsigned leader = multi_leader(c, 0);
    remote_group();
    lose(MSG_marked);
    ask_take(client_at_leader(c, ROLE_CLIENT), "a", SNAPSHOT_MANUAL, 1);
    EVENTUALLY(c, count_marks() == 3 * TEST_SHARDS);
    cluster_kill(c, leader);
    EVENTUALLY(c, count_marks() == 0 && !any_hold());
    assert_int_equal(listed()->n, 0);
    cluster_start(c, leader);
    bank_close(&bank);
}

TEST(a_snapshot_has_every_shard_while_shards_move)
{
    struct cluster *c = begin();
    multi_change(c, CONFIG_LEAVE, 0, "2");
    for (unsigned i = 0; !multi_settled(c) || i < 3; i++)
        take(arena_printf(&c->arena, "s%u", i));
    EVENTUALLY(c, count_marks() == listed()->n * 3 * TEST_SHARDS);
    for (unsigned i = 0; i < catalog.n; i++)
        assert_int_equal(balance_at(catalog.all[i].number, 1), START);
    bank_close(&bank);
}

TEST(a_snapshot_is_not_listed_while_a_shard_is_between_two_groups)
{
    struct cluster *c = begin();
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    unsigned shard = bank.shards[1];
    for (unsigned rounds = 0; rounds < 60; rounds++) {
        EVENTUALLY(c, multi_settled(c));
        multi_change(c, CONFIG_MOVE, shard, multi_owner(c, shard) == 2 ? "3" : "2");
        cluster_tick(c);
        (void)cluster_rounds(c, rounds);
        uint64_t id = ask_take(k, arena_printf(&c->arena, "s%u", rounds), SNAPSHOT_MANUAL, rounds);
        uint64_t number = number_of(client_wait(k, id));
        EVENTUALLY(c, multi_settled(c));
        assert_int_equal(balance_at(number, 1), START);
    }
    assert_true(listed()->next > 1 + catalog.n); /* some attempts got as far as the marks */
    bank_close(&bank);
}

/* --- removing --------------------------------------------------------------------------------- */

static uint64_t usage_of(uint64_t number, unsigned account)
{
    unsigned shard = bank.shards[account];
    struct test_client *k =
        client_connect(bank.c, multi_leader(bank.c, multi_owner(bank.c, shard)), ROLE_CLIENT, true);
    struct msg_snapshot_usage_reply reply;
    uint8_t numbers[8];
    put_le64(numbers, number);
    const struct msg_snapshot_usage m = {(uint16_t)shard, bytes_of(numbers, sizeof(numbers))};
    struct frame f = client_wait(k, CLIENT_ASK(k, snapshot_usage, &m));
    T_OK(dec_snapshot_usage_reply(f.body, &bank.c->arena, &reply));
    return reply.bytes;
}

TEST(removing_frees_what_only_that_snapshot_holds)
{
    struct cluster *c = begin();
    uint64_t older = take("older");
    transfer(0, 1, 10);
    uint64_t newer = take("newer");
    transfer(0, 2, 10);
    EVENTUALLY(c, bank_drained(c));
    cluster_run(c, 20);
    uint64_t all = cluster_counter(c, 1, "history_bytes");
    uint64_t only_older = usage_of(older, 0) + usage_of(older, 1) + usage_of(older, 2);
    assert_true(only_older > 0 && only_older < all);

    assert_int_equal(status_of(ASK(ROLE_CLIENT, snapshot_remove, older)), 0);
    assert_int_equal(status_of(ASK(ROLE_CLIENT, snapshot_remove, older)), 0);
    EVENTUALLY(c, cluster_counter(c, 1, "history_bytes") == all - only_older);
    assert_int_equal(balance_at(newer, 0), START - 10);
    assert_int_equal(balance_at(newer, 2), START);

    assert_int_equal(status_of(ASK(ROLE_CLIENT, snapshot_remove, newer)), 0);
    EVENTUALLY(c, count_marks() == 0 && cluster_counter(c, 1, "history_bytes") == 0);
    bank_close(&bank);
}

static uint64_t now_ms(void)
{
    const struct node *n = multi_group(bank.c, 0)->node;
    return n->env.mono_ns(n->env.ctx) / 1000000;
}

/* Returns when the client asked for the list. */
static uint64_t list_and_remove(uint64_t number)
{
    cluster_run(bank.c, TICKS(SNAPSHOT_NAME_LEASE_MS));
    uint64_t asked = now_ms();
    assert_int_equal(status_of(ASK(ROLE_CLIENT, snapshot_list, 0)), 0);
    assert_int_equal(status_of(ASK(ROLE_CLIENT, snapshot_remove, number)), 0);
    return asked;
}

TEST(a_name_is_used_again_only_when_no_client_has_it_cached)
{
    begin();
    uint64_t expiry = list_and_remove(take("a")) + SNAPSHOT_NAME_LEASE_MS;
    take("b");
    assert_true(now_ms() < expiry);
    take("a");
    assert_true(now_ms() >= expiry);
    bank_close(&bank);
}

TEST(a_new_leader_waits_for_the_names_that_the_one_before_has_listed)
{
    struct cluster *c = begin();
    uint64_t expiry = list_and_remove(take("a")) + SNAPSHOT_NAME_LEASE_MS;
    unsigned old = multi_leader(c, 0);
    T_OK(raft_transfer(multi_group(c, 0)->raft, old % 3 + 1));
    EVENTUALLY(c, multi_leader(c, 0) == old % 3 + 1);
    take("a");
    assert_true(now_ms() >= expiry);
    bank_close(&bank);
}

TEST(the_snapshot_of_a_job_expires_unless_it_is_renewed)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 1});
    bank = (struct bank){.c = c};
    EVENTUALLY(c, multi_kv(c, 0) && kv_stores_bodies(multi_kv(c, 0), 0));
    uint64_t renewed = number_of(try_take("job-1", SNAPSHOT_JOB));
    uint64_t forgotten = number_of(try_take("job-2", SNAPSHOT_JOB)), manual = take("manual");
    cluster_run(c, TICKS(SNAPSHOT_JOB_LEASE_MS) - HOUSE_TICKS);
    assert_int_equal(listed()->n, 3);
    assert_int_equal(status_of(ASK(ROLE_CLIENT, snapshot_renew, renewed)), 0);
    EVENTUALLY(c, listed()->n == 2);
    assert_true(snapshot_by_number(&catalog, renewed) && snapshot_by_number(&catalog, manual));
    assert_int_equal(status_of(ASK(ROLE_CLIENT, snapshot_renew, forgotten)), ERR_NOT_FOUND);
    cluster_destroy(c);
}

/* --- permissions and the schedule ------------------------------------------------------------- */

TEST(a_read_only_certificate_only_lists_and_a_guest_not_even_that)
{
    struct cluster *c = begin();
    uint64_t number = number_of(try_take("a", SNAPSHOT_JOB));
    for (unsigned guest = 0; guest <= 1; guest++) {
        struct test_client *k =
            client_connect(c, multi_leader(c, 0), guest ? ROLE_GUEST : ROLE_CLIENT, !guest);
        const uint64_t denied[] = {
            ask_take(k, "b", SNAPSHOT_MANUAL, 1),
            CLIENT_ASK(k, snapshot_remove, &(struct msg_snapshot_remove){number}),
            CLIENT_ASK(k, snapshot_renew, &(struct msg_snapshot_renew){number}),
        };
        for (size_t i = 0; i < ARRAY_LEN(denied); i++)
            assert_int_equal(status_of(client_wait(k, denied[i])), ERR_DENIED);
        uint64_t list = CLIENT_ASK(k, snapshot_list, &(struct msg_snapshot_list){0});
        assert_int_equal(status_of(client_wait(k, list)), guest ? ERR_DENIED : 0);
    }
    assert_int_equal(status_of(ASK(ROLE_CLIENT, snapshot_hold, 1, 99)), ERR_DENIED);
    assert_int_equal(listed()->n, 1);
    bank_close(&bank);
}

TEST(only_an_administrator_changes_the_schedule_or_removes_what_it_took)
{
    struct cluster *c = begin();
    assert_int_equal(status_of(try_take("auto-1", SNAPSHOT_SCHEDULED)), ERR_DENIED);
    set_schedule(2);
    EVENTUALLY(c, listed()->n == 1);
    assert_int_equal(
        status_of(ASK(ROLE_CLIENT, record_set, bytes_str(SNAPSHOT_SCHEDULE_RECORD), RECORD_ANY)),
        ERR_DENIED);
    set_schedule(0);
    uint64_t number = listed()->all[0].number;
    assert_int_equal(status_of(ASK(ROLE_CLIENT, snapshot_remove, number)), ERR_DENIED);
    assert_int_equal(status_of(ASK(ROLE_NODE, snapshot_remove, number)), ERR_DENIED);
    assert_int_equal(listed()->n, 1);
    assert_int_equal(status_of(ASK(ROLE_ADMIN, snapshot_remove, number)), 0);
    assert_int_equal(listed()->n, 0);
    bank_close(&bank);
}

TEST(the_schedule_takes_one_each_hour_and_keeps_the_last)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 1});
    bank = (struct bank){.c = c};
    EVENTUALLY(c, multi_kv(c, 0) && kv_stores_bodies(multi_kv(c, 0), 0));
    uint64_t manual = take("manual");
    set_schedule(2);
    for (unsigned hour = 1; hour <= 4; hour++) {
        EVENTUALLY(c, listed()->next == manual + 1 + hour && catalog.taking == 0);
        cluster_run(c, 3 * HOUSE_TICKS);
        assert_int_equal(listed()->next, manual + 1 + hour);
        assert_int_equal(snapshot_count(&catalog, SNAPSHOT_SCHEDULED), MIN(hour, 2));
        assert_non_null(snapshot_by_number(&catalog, manual + hour));
        c->nodes[0].slept += TICKS(3600 * 1000);
    }
    assert_non_null(snapshot_by_number(&catalog, manual));
    cluster_destroy(c);
}

TEST(a_failure_of_the_schedule_is_recorded_until_it_works_again)
{
    struct cluster *c = begin();
    remote_group();
    lose(MSG_snapshot_probe);
    set_schedule(1);
    EVENTUALLY(c, listed()->failing_since_s > 0);
    T_CONTAINS(catalog.failure, "has no leader that answers");
    assert_int_equal(cluster_counter(c, multi_leader(c, 0), "schedule_failing"), 1);
    lose(0);
    EVENTUALLY(c, listed()->n == 1 && catalog.failing_since_s == 0);
    bank_close(&bank);
}

T_MAIN()
