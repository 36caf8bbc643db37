/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of callbacks, each alone. tests/unit/fs/cache/cache_model.c plays them with mounts. */
#include "cluster/node/callback/callbacks.h"
#include <string.h>
#include "cluster/base/codec.h"
#include "tests/lib/t.h"

#define A    1
#define B    2
#define C    3
#define TERM 7

/* Keys: shard, tag, id, and for names something behind it. */
#define ROW    (struct bytes){(const uint8_t *)"\0\5I\0\0\0\0\0\0\0\1", 11}
#define OTHER  (struct bytes){(const uint8_t *)"\0\6I\0\0\0\0\0\0\0\2", 11}
#define DIR    (struct bytes){(const uint8_t *)"\0\5E\0\0\0\0\0\0\0\3", 11}
#define NAME_X (struct bytes){(const uint8_t *)"\0\5E\0\0\0\0\0\0\0\3x", 12}
#define NAME_Y (struct bytes){(const uint8_t *)"\0\5E\0\0\0\0\0\0\0\3y", 12}
#define SHARD  (struct bytes){(const uint8_t *)"\0\5", 2}

/* What the module told its user. */
static struct told {
    unsigned went, failed; /* changes */
    int err;               /* of the newest answer */
    unsigned answers;
    uint64_t term, last;
    bool all;
    size_t n;
    char keys[4][16]; /* the first of them, by length and last byte: "12x" */
    uint64_t gone;
} told;

static uint64_t now;

static void on_go(void *ctx UNUSED, void *change UNUSED, int err)
{
    told.went += err == 0;
    told.failed += err != 0;
}

static void on_answer(void *ctx UNUSED, void *listen UNUSED, int err,
                      const struct callbacks_news *news)
{
    told.answers++;
    told.err = err;
    if (!news)
        return;
    told.term = news->term;
    told.last = news->last;
    told.all = news->all;
    told.n = news->n;
    for (size_t i = 0; i < MIN(news->n, 4); i++)
        g_snprintf(told.keys[i], sizeof(told.keys[i]), "%zu.%u", news->keys[i].n,
                   news->keys[i].p[news->keys[i].n - 1]);
}

static void on_gone(void *ctx UNUSED, uint64_t client)
{
    told.gone = client;
}

static const struct callbacks_ops ops = {on_go, on_answer, on_gone};

static struct callbacks *begin(void)
{
    struct callbacks *c = callbacks_create(&ops, NULL);
    told = (struct told){0};
    now = 100;
    callbacks_lead(c, TERM, now, NULL, 0);
    return c;
}

static void wait_ticks(struct callbacks *c, uint64_t ticks)
{
    now += ticks;
    callbacks_tick(c, now);
    callbacks_run(c);
}

static void park(struct callbacks *c, uint64_t client, uint64_t term, enum callbacks_want want)
{
    const struct callbacks_listen m = {client, term, now, want, .conn = client};
    callbacks_listen(c, &m, &now);
    callbacks_run(c);
}

/* The mount has carried out everything up to `done`, and listens again. */
static void listen(struct callbacks *c, uint64_t client, uint64_t done)
{
    callbacks_heard(c, client, TERM, done, NULL, 0);
    park(c, client, TERM, CALLBACKS_LEASE);
}

/* Its first two requests: after them it has a lease, and one is parked. */
static void join(struct callbacks *c, uint64_t client)
{
    park(c, client, 0, CALLBACKS_LEASE);
    listen(c, client, 0);
}

static bool promise(struct callbacks *c, uint64_t client, struct bytes key)
{
    return callbacks_promise(c, client, UINT64_MAX, &key, 1);
}

/* True: it may be proposed at once. */
static bool change(struct callbacks *c, uint64_t client, struct bytes key, uint64_t *ret_name)
{
    bool go;
    uint64_t name = callbacks_change(c, client, &key, 1, &now, &go);
    if (ret_name)
        *ret_name = name;
    callbacks_run(c);
    return go;
}

/* --- changes and their holders ---------------------------------------------------------------- */

TEST(a_change_waits_until_its_holder_knows)
{
    struct callbacks *c = begin();
    join(c, B);
    assert_true(promise(c, B, ROW));
    assert_false(change(c, A, ROW, NULL));
    assert_int_equal(told.n, 1);
    assert_string_equal(told.keys[0], "11.1");
    assert_int_equal(told.went, 0);
    listen(c, B, told.last);
    assert_int_equal(told.went, 1);
    callbacks_destroy(c);
}

TEST(a_key_that_one_change_writes_twice_is_told_once)
{
    struct callbacks *c = begin();
    const struct bytes keys[] = {ROW, ROW};
    bool go;
    join(c, B);
    assert_true(promise(c, B, ROW));
    callbacks_change(c, A, keys, 2, &now, &go);
    callbacks_run(c);
    assert_int_equal(told.n, 1);
    callbacks_destroy(c);
}

TEST(a_change_of_what_nobody_else_holds_goes_on_at_once)
{
    struct callbacks *c = begin();
    assert_true(change(c, A, ROW, NULL)); /* nobody listens */
    callbacks_done(c, 0);
    callbacks_lead(c, TERM, now, NULL, 0);
    join(c, A);
    join(c, B);
    assert_true(promise(c, A, ROW));
    assert_true(promise(c, B, OTHER));
    assert_true(change(c, A, ROW, NULL));
    callbacks_destroy(c);
}

TEST(a_holder_who_is_silent_is_waited_for_until_his_lease_ends)
{
    struct callbacks *c = begin();
    join(c, B);
    promise(c, B, ROW);
    change(c, A, ROW, NULL);
    wait_ticks(c, CALLBACK_LEASE_TICKS - 1);
    assert_int_equal(told.went, 0);
    wait_ticks(c, 1);
    assert_int_equal(told.went, 1);
    callbacks_destroy(c);
}

/* chronyd makes a clock up to 8.3 % faster or slower until it is right. */
TEST(a_lease_ends_later_at_the_leader_though_both_clocks_are_being_corrected)
{
    const unsigned counted_ms = (CALLBACK_LEASE_TICKS - 1) * TICK_MS;
    double passed_ms = CALLBACK_LEASE_MS / (1 - 0.083); /* until a slow mount gives it up */
    assert_true(counted_ms >= passed_ms * (1 + 0.083));
}

TEST(a_mount_that_never_acknowledges_holds_nobody_up_for_longer)
{
    struct callbacks *c = begin();
    join(c, B);
    promise(c, B, ROW);
    change(c, A, ROW, NULL);
    for (unsigned i = 0; i < CALLBACK_LEASE_TICKS; i++) {
        assert_int_equal(told.went, 0);
        listen(c, B, 0);
        assert_int_equal(told.n, 1); /* B is told again each time */
        wait_ticks(c, 1);
    }
    assert_int_equal(told.went, 1);
    callbacks_destroy(c);
}

TEST(a_second_change_waits_for_the_holders_of_the_first)
{
    struct callbacks *c = begin();
    join(c, B);
    promise(c, B, ROW);
    change(c, A, ROW, NULL);
    assert_false(change(c, C, ROW, NULL));
    listen(c, B, told.last);
    assert_int_equal(told.went, 1); /* the second recall came after that answer */
    listen(c, B, told.last);
    assert_int_equal(told.went, 2);
    assert_true(change(c, A, ROW, NULL)); /* now nobody holds it */
    callbacks_destroy(c);
}

TEST(a_recall_that_is_late_holds_up_only_its_own_change)
{
    struct callbacks *c = begin();
    join(c, B);
    promise(c, B, ROW);
    promise(c, B, OTHER);
    change(c, A, ROW, NULL);
    const uint64_t late = told.last;
    callbacks_heard(c, B, TERM, late, &late, 1);
    park(c, B, TERM, CALLBACKS_LEASE);
    change(c, A, OTHER, NULL);
    assert_int_equal(told.n, 1); /* B knows of the other */
    callbacks_heard(c, B, TERM, told.last, &late, 1);
    park(c, B, TERM, CALLBACKS_LEASE);
    assert_int_equal(told.went, 1);
    callbacks_heard(c, B, TERM, late, NULL, 0); /* overtaken, and wrong */
    callbacks_run(c);
    assert_int_equal(told.went, 1);
    listen(c, B, told.last);
    assert_int_equal(told.went, 2);
    callbacks_destroy(c);
}

TEST(a_change_that_is_given_up_while_it_waits_does_not_go)
{
    struct callbacks *c = begin();
    uint64_t name;
    join(c, B);
    promise(c, B, ROW);
    change(c, A, ROW, &name);
    callbacks_done(c, name);
    listen(c, B, told.last);
    assert_int_equal(told.went, 0);
    assert_true(promise(c, B, ROW));
    callbacks_destroy(c);
}

/* --- promises --------------------------------------------------------------------------------- */

TEST(nothing_is_promised_from_the_coming_of_a_change_until_it_is_applied)
{
    struct callbacks *c = begin();
    uint64_t name;
    join(c, B);
    assert_true(change(c, A, ROW, &name));
    assert_false(promise(c, B, ROW));
    callbacks_proposed(c, name, 10);
    callbacks_applied(c, 9);
    assert_false(promise(c, B, ROW));
    callbacks_applied(c, 10);
    assert_true(promise(c, B, ROW));
    callbacks_destroy(c);
}

TEST(the_only_writer_of_a_unit_may_be_promised_it_meanwhile)
{
    struct callbacks *c = begin();
    uint64_t mine, other;
    join(c, A);
    join(c, B);
    assert_true(change(c, A, NAME_X, &mine));
    assert_true(promise(c, A, DIR));
    assert_false(promise(c, B, DIR));
    assert_false(change(c, B, NAME_Y, &other));
    assert_false(promise(c, A, DIR) || promise(c, B, DIR));
    callbacks_done(c, other);
    assert_false(promise(c, A, DIR)); /* the owners of the rest are not counted */
    callbacks_done(c, mine);
    assert_true(promise(c, A, DIR));
    callbacks_destroy(c);
}

TEST(what_came_while_nobody_listened_is_applied_before_anything_is_promised)
{
    struct callbacks *c = begin();
    uint64_t name, refused;
    assert_true(change(c, A, ROW, &name));
    assert_true(change(c, A, OTHER, &refused));
    join(c, B);
    assert_false(promise(c, B, ROW));
    callbacks_proposed(c, name, 10);
    callbacks_done(c, refused);
    assert_false(promise(c, B, ROW));
    callbacks_applied(c, 10);
    assert_true(promise(c, B, ROW));
    callbacks_destroy(c);
}

TEST(what_was_read_before_the_newest_entry_is_not_promised)
{
    struct callbacks *c = begin();
    const struct bytes key = ROW;
    join(c, B);
    callbacks_applied(c, 10);
    assert_false(callbacks_promise(c, B, 9, &key, 1));
    assert_true(callbacks_promise(c, B, 10, &key, 1));
    callbacks_destroy(c);
}

TEST(a_mount_that_does_not_listen_is_promised_nothing)
{
    struct callbacks *c = begin();
    assert_false(promise(c, B, ROW));
    join(c, A);
    assert_false(promise(c, B, ROW));
    callbacks_destroy(c);
}

TEST(all_units_of_a_read_are_promised_or_none)
{
    struct callbacks *c = begin();
    const struct bytes keys[] = {ROW, OTHER};
    uint64_t name;
    join(c, B);
    change(c, A, OTHER, &name);
    assert_false(callbacks_promise(c, B, 0, keys, 2));
    callbacks_done(c, name);
    assert_true(change(c, A, ROW, NULL));
    callbacks_destroy(c);
}

/* --- directories and shards ------------------------------------------------------------------- */

TEST(of_a_directory_one_name_is_recalled_and_the_rest_stays_promised)
{
    struct callbacks *c = begin();
    join(c, B);
    promise(c, B, DIR);
    assert_false(change(c, A, NAME_X, NULL));
    assert_string_equal(told.keys[0], "12.120");
    listen(c, B, told.last);
    assert_int_equal(told.went, 1);
    assert_false(change(c, A, NAME_Y, NULL));
    callbacks_destroy(c);
}

TEST(a_mount_that_is_told_of_many_names_and_reads_none_loses_the_directory)
{
    struct callbacks *c = begin();
    unsigned told_of = 0;
    uint64_t name;
    join(c, B);
    promise(c, B, DIR);
    while (!change(c, A, NAME_X, &name)) {
        assert_in_range(++told_of, 1, 128);
        listen(c, B, told.last);
        callbacks_done(c, name);
    }
    assert_in_range(told_of, 64, 128);
    assert_string_equal(told.keys[0], "11.3"); /* the last time, all of it */
    callbacks_destroy(c);
}

TEST(the_freeze_of_a_shard_recalls_it_from_all_and_ends_promises_there)
{
    struct callbacks *c = begin();
    uint64_t name;
    join(c, B);
    promise(c, B, ROW);
    assert_false(change(c, 0, SHARD, &name));
    assert_string_equal(told.keys[0], "2.5");
    listen(c, B, told.last);
    assert_int_equal(told.went, 1);
    callbacks_applied(c, 10);
    assert_false(promise(c, B, ROW));
    assert_true(promise(c, B, OTHER));
    callbacks_done(c, name); /* it stays after all */
    assert_true(promise(c, B, ROW));
    callbacks_destroy(c);
}

TEST(a_freeze_counts_though_nobody_listens_yet)
{
    struct callbacks *c = begin();
    assert_true(change(c, 0, SHARD, NULL));
    join(c, B);
    assert_false(promise(c, B, ROW));
    assert_true(promise(c, B, OTHER));
    callbacks_destroy(c);
}

/* --- leaders ---------------------------------------------------------------------------------- */

TEST(a_new_leader_holds_changes_back_until_each_mount_has_named_its_term)
{
    const uint64_t before[] = {A, B};
    struct callbacks *c = begin();
    callbacks_lead(c, TERM, now, before, 2);
    assert_false(change(c, C, ROW, NULL));
    join(c, A);
    park(c, B, TERM - 1, CALLBACKS_LEASE);
    assert_true(told.all);
    assert_int_equal(told.went, 0); /* it may have been sent long ago */
    listen(c, B, 0);
    assert_int_equal(told.went, 1);
    callbacks_destroy(c);
}

TEST(a_new_leader_waits_for_a_dead_mount_for_one_lease)
{
    const uint64_t before[] = {B};
    struct callbacks *c = begin();
    callbacks_lead(c, TERM, now, before, 1);
    assert_false(change(c, A, ROW, NULL));
    wait_ticks(c, CALLBACK_LEASE_TICKS - 1);
    assert_int_equal(told.went, 0);
    wait_ticks(c, 1);
    assert_int_equal(told.went, 1);
    callbacks_destroy(c);
}

TEST(when_leadership_ends_all_that_waits_is_told_so)
{
    struct callbacks *c = begin();
    uint64_t name;
    join(c, B);
    promise(c, B, ROW);
    change(c, A, ROW, &name);
    park(c, B, TERM, CALLBACKS_TELL);
    listen(c, C, 0);
    listen(c, C, 0);
    unsigned before = told.answers;
    callbacks_yield(c, -ERR_NOT_LEADER);
    assert_int_equal(told.failed, 1);
    assert_int_equal(told.answers, before + 1);
    assert_int_equal(told.err, -ERR_NOT_LEADER);
    callbacks_done(c, name); /* nothing happens */
    callbacks_destroy(c);
}

/* --- mounts that come and go ------------------------------------------------------------------ */

TEST(a_parked_request_is_answered_in_time_to_renew_the_lease)
{
    struct callbacks *c = begin();
    join(c, B);
    unsigned before = told.answers;
    wait_ticks(c, CALLBACK_PARK_MS / TICK_MS - 1);
    assert_int_equal(told.answers, before);
    wait_ticks(c, 1);
    assert_int_equal(told.answers, before + 1);
    callbacks_destroy(c);
}

TEST(an_idle_mount_stays_parked_and_no_change_waits_for_it)
{
    struct callbacks *c = begin();
    join(c, B);
    promise(c, B, ROW);
    park(c, B, TERM, CALLBACKS_TELL);
    unsigned before = told.answers;
    wait_ticks(c, 10 * CALLBACK_LEASE_TICKS);
    assert_int_equal(told.answers, before);
    assert_true(change(c, A, ROW, NULL));
    assert_int_equal(told.answers, before + 1);
    assert_int_equal(told.n, 1);
    callbacks_destroy(c);
}

TEST(a_mount_without_a_lease_gets_one_at_once)
{
    struct callbacks *c = begin();
    join(c, B);
    wait_ticks(c, 2 * CALLBACK_LEASE_TICKS);
    unsigned before = told.answers;
    listen(c, B, 0);
    assert_int_equal(told.answers, before + 1);
    callbacks_destroy(c);
}

/* Its own lease ends earlier than the leader's. */
TEST(so_does_one_that_has_just_given_its_lease_up)
{
    struct callbacks *c = begin();
    join(c, B);
    park(c, B, TERM, CALLBACKS_TELL);
    unsigned before = told.answers;
    listen(c, B, 0);
    assert_int_equal(told.answers, before + 2);
    callbacks_destroy(c);
}

TEST(a_mount_that_was_away_for_many_recalls_forgets_all)
{
    struct callbacks *c = begin();
    uint64_t name;
    join(c, B);
    promise(c, B, DIR);
    park(c, B, TERM, CALLBACKS_LEASE);
    callbacks_conn_gone(c, B);
    assert_int_equal(told.err, -ERR_CLOSED);
    for (unsigned i = 0; i <= CALLBACK_RECALLS; i++) {
        change(c, A, NAME_X, &name);
        callbacks_done(c, name); /* given up, so it goes on holding the directory */
    }
    park(c, B, TERM, CALLBACKS_LEASE);
    assert_true(told.all);
    assert_int_equal(told.last, CALLBACK_RECALLS + 1);
    listen(c, B, told.last);
    change(c, A, NAME_X, NULL);
    assert_false(told.all);
    assert_int_equal(told.n, 1);
    callbacks_destroy(c);
}

TEST(the_lease_of_an_ended_session_counts_and_its_row_stays_as_long)
{
    struct callbacks *c = begin();
    join(c, B);
    promise(c, B, ROW);
    callbacks_ended(c, B);
    assert_int_equal(told.err, -ERR_NO_SESSION);
    assert_false(promise(c, B, OTHER));
    assert_false(change(c, A, ROW, NULL));
    wait_ticks(c, CALLBACK_LEASE_TICKS - 1);
    assert_int_equal(told.went, 0);
    assert_int_equal(told.gone, 0);
    wait_ticks(c, 1);
    assert_int_equal(told.went, 1);
    assert_int_equal(told.gone, B);
    callbacks_destroy(c);
}

TEST(nobody_waits_for_a_mount_that_leaves)
{
    struct callbacks *c = begin();
    join(c, B);
    promise(c, B, ROW);
    change(c, A, ROW, NULL);
    callbacks_leave(c, B);
    callbacks_run(c);
    assert_int_equal(told.went, 1);
    assert_int_equal(told.gone, B);
    callbacks_destroy(c);
}

TEST(a_mount_that_acknowledges_slowly_again_and_again_gets_no_promises_for_a_while)
{
    struct callbacks *c = begin();
    struct callbacks_stats s;
    uint64_t name;
    join(c, B);
    for (unsigned i = 0; i < 3; i++) {
        assert_true(promise(c, B, ROW));
        change(c, A, ROW, &name);
        wait_ticks(c, 10);
        listen(c, B, told.last);
        callbacks_done(c, name);
    }
    assert_false(promise(c, B, ROW));
    callbacks_stats(c, &s);
    assert_int_equal(s.n_slow, 1);
    assert_int_equal(s.slow[0], B);
    wait_ticks(c, 10000 / TICK_MS);
    assert_true(promise(c, B, ROW));
    callbacks_destroy(c);
}

TEST(mounts_that_share_a_slot_are_all_told)
{
    struct callbacks *c = begin();
    for (uint64_t client = 1; client <= 70; client++)
        join(c, client);
    promise(c, 70, ROW);
    assert_false(change(c, 69, ROW, NULL)); /* it has the same slot */
    for (uint64_t client = 64; client < 69; client++)
        listen(c, client, 1);
    assert_int_equal(told.went, 0);
    listen(c, 70, 1);
    assert_int_equal(told.went, 1);
    callbacks_destroy(c);
}

TEST(a_full_table_takes_back_what_was_promised_longest_ago)
{
    struct callbacks *c = begin();
    uint8_t key[CALLBACK_UNIT] = {0};
    const struct bytes view = bytes_of(key, sizeof(key));
    join(c, B);
    for (uint64_t i = 0; i < CALLBACK_UNITS; i++) {
        put_be64(key + 3, i);
        assert_true(promise(c, B, view));
    }
    put_be64(key + 3, 0);
    assert_false(promise(c, B, view));
    callbacks_run(c);
    assert_in_range(told.n, 1, 1000);
    assert_false(promise(c, B, view)); /* B may rely on it still */
    listen(c, B, told.last);
    assert_true(promise(c, B, view));
    assert_int_equal(told.went, 0);
    put_be64(key + 3, 1);
    assert_true(change(c, A, view, NULL));
    put_be64(key + 3, CALLBACK_UNITS - 1);
    assert_false(change(c, A, view, NULL));
    callbacks_destroy(c);
}

/* As find(1) does: many rows at a time. The mount hears of recalls while it reads the next ones. */
TEST(a_mount_that_reads_more_than_the_table_holds_is_promised_each_read)
{
    struct callbacks *c = begin();
    uint8_t keys[64][CALLBACK_UNIT] = {{0}};
    struct bytes views[ARRAY_LEN(keys)];
    join(c, B);
    for (uint64_t next = 0; next < CALLBACK_UNITS + 20000;) {
        for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
            put_be64(keys[i] + 3, next++);
            views[i] = bytes_of(keys[i], CALLBACK_UNIT);
        }
        listen(c, B, told.last);
        assert_true(callbacks_promise(c, B, UINT64_MAX, views, ARRAY_LEN(views)));
        callbacks_run(c);
    }
    assert_false(told.all);
    callbacks_destroy(c);
}

T_MAIN()
