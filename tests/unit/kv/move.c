/* SPDX-License-Identifier: Apache-2.0 */
/* A shard that moves while it is in use, step by step (cluster/kv/README.md). */
#include "cluster/kv/shard/export.h"
#include "tests/unit/kv/mv.h"

/* --- the whole way ---------------------------------------------------------------------------- */

TEST(a_shard_arrives_with_its_keys_counter_and_results)
{
    struct mv m = mv_create();
    assert_int_equal(DO(&m, 0, WRITE(put(E, "e"), put(A, "a"))), 0);
    struct msg_txn *last = mv_named(&m, (struct msg_txn){WRITE(put(F, "f"))});
    kvc_txn(m.c, 0, last);
    struct bytes first = m.c->g[0].reply;
    kvc_move(m.c, 0, 1, MOVED, 1);
    assert_int_equal(kvc_owner(m.c, MOVED), 1);
    assert_string_equal(kvc_get(m.c, E), "e");
    assert_string_equal(kvc_get(m.c, A), "a"); /* others stay */
    kvc_txn(m.c, 1, last);                     /* a retry, at the new owner */
    assert_true(bytes_eq(m.c->g[1].reply, first));
    struct msg_txn_reply *r = kvc_txn(m.c, 1, mv_named(&m, (struct msg_txn){WRITE(put(E, "2"))}));
    assert_int_equal(r->versions[0].version, 3);
    assert_int_equal(mv_rows(&m, 0), 0);
    kvc_move(m.c, 1, 2, MOVED, 2);
    kvc_move(m.c, 2, 0, MOVED, 3);
    assert_string_equal(kvc_get(m.c, E), "2");
    mv_destroy(&m);
}

TEST(what_is_written_during_the_move_arrives)
{
    struct mv m = mv_create();
    DO(&m, 0, WRITE(put(E, "old"), put(F, "goes")));
    mv_begin(&m);
    T_OK(mv_stage(&m)); /* the pages */
    assert_int_equal(DO(&m, 0, WRITE(put(E, "new"), del(F), put(KEY("\2", "g"), "comes"))), 0);
    T_OK(mv_stage(&m)); /* a pass */
    assert_int_equal(DO(&m, 0, WRITE(put(E, "newest"))), 0);
    mv_freeze(&m);
    mv_finish(&m);
    assert_string_equal(kvc_get(m.c, E), "newest");
    assert_null(kvc_get(m.c, F));
    assert_string_equal(kvc_get(m.c, KEY("\2", "g")), "comes");
    mv_destroy(&m);
}

TEST(a_pass_that_began_before_the_freeze_is_not_the_last)
{
    struct mv m = mv_create();
    mv_begin(&m);
    T_OK(mv_stage(&m)); /* the pages: none */
    DO(&m, 0, WRITE(put(E, "e"), put(F, "f")));
    m.c->piece = SHARD_PIECE_LEAST;
    T_OK(mv_stage(&m)); /* the counter, and perhaps E */
    T_OK(mv_stage(&m));
    DO(&m, 0, WRITE(put(E, "written behind its back")));
    mv_freeze(&m);
    mv_finish(&m);
    assert_string_equal(kvc_get(m.c, E), "written behind its back");
    assert_string_equal(kvc_get(m.c, F), "f");
    mv_destroy(&m);
}

TEST(a_pass_ends_though_rows_are_added_behind_it_as_fast_as_it_goes)
{
    struct mv m = mv_create();
    unsigned pieces = 0;
    mv_begin(&m);
    T_OK(mv_stage(&m)); /* the pages */
    m.c->piece = SHARD_PIECE_LEAST;
    do {
        char *key = arena_printf(&m.c->arena, "0\2z%03u", pieces);
        key[0] = 0;
        assert_int_equal(DO(&m, 0, WRITE(put(bytes_of(key, 6), "a row for each piece"))), 0);
        T_OK(mv_stage(&m));
        assert_in_range(++pieces, 1, 20);
    } while (!m.c->ends_pass);
    mv_freeze(&m);
    mv_finish(&m);
    assert_string_equal(kvc_get(m.c, KEY("\2", "z000")), "a row for each piece");
    mv_destroy(&m);
}

/* The node does nothing else until the piece is there, and a long move leaves millions of them. */
TEST(for_one_piece_only_some_of_the_rows_that_came_already_are_looked_at)
{
    enum { ROWS = 200 };
    struct mv m = mv_create();
    unsigned pieces = 0;
    mv_begin(&m);
    T_OK(mv_stage(&m)); /* the pages */
    for (unsigned i = 0; i < ROWS; i++) {
        const uint8_t key[] = {0, MOVED, 'z', (uint8_t)i};
        assert_int_equal(DO(&m, 0, WRITE(put(bytes_of(key, sizeof(key)), "a row"))), 0);
    }
    do
        T_OK(mv_stage(&m));
    while (!m.c->ends_pass);
    m.c->piece = SHARD_PIECE_LEAST;
    do
        T_OK(mv_stage(&m));
    while (++pieces < 2 * ROWS && !m.c->ends_pass);
    assert_in_range(pieces, ROWS / 4, ROWS);
    mv_freeze(&m);
    mv_finish(&m);
    assert_string_equal(kvc_get(m.c, KEY("\2", "z\7")), "a row");
    mv_destroy(&m);
}

TEST(a_shard_in_tiny_pieces_arrives_whole_whatever_changes_meanwhile)
{
    struct mv m = mv_create();
    char text[120];
    memset(text, 'x', sizeof(text));
    text[119] = 0;
    DO(&m, 0, WRITE(put(E, text), put(F, text)));
    m.c->piece = SHARD_PIECE_LEAST;
    mv_begin(&m);
    for (unsigned i = 0; i < 60; i++) {
        T_OK(mv_stage(&m));
        if (i % 7 == 0)
            DO(&m, 0, WRITE(i % 2 ? del(E) : put(E, text + i % 100), put(F, text + i)));
    }
    DO(&m, 0, WRITE(put(E, text + 3), put(F, text + 90)));
    mv_freeze(&m);
    mv_finish(&m);
    assert_string_equal(kvc_get(m.c, E), text + 3);
    assert_string_equal(kvc_get(m.c, F), text + 90);
    mv_destroy(&m);
}

TEST(a_piece_tells_how_much_lies_before_it)
{
    struct mv m = mv_create();
    struct msg_shard_piece p = {0};
    unsigned last = 0, steps = 0;
    for (unsigned i = 0; i < 40; i++) {
        const uint8_t key[] = {0, MOVED, (uint8_t)i};
        DO(&m, 0, WRITE(put(bytes_of(key, sizeof(key)), "a value")));
    }
    T_OK(kv_settle(m.c->g[0].kv));
    mv_begin(&m);
    while (last < UINT16_MAX) {
        T_OK(kv_export(m.c->g[0].kv, MOVED, 1, p.next, SHARD_PIECE_LEAST, &m.c->arena, &p));
        assert_in_range(p.before, last, UINT16_MAX);
        steps += p.before > last;
        last = p.before;
    }
    assert_in_range(steps, 10, 41);
    mv_destroy(&m);
}

TEST(the_results_of_the_last_requests_before_the_freeze_arrive)
{
    struct mv m = mv_create();
    mv_begin(&m);
    T_OK(mv_stage(&m));
    struct msg_txn *last = mv_named(&m, (struct msg_txn){WRITE(put(E, "once"))});
    kvc_txn(m.c, 0, last);
    struct bytes first = m.c->g[0].reply;
    mv_freeze(&m);
    mv_finish(&m);
    kvc_txn(m.c, 1, last);
    assert_true(bytes_eq(m.c->g[1].reply, first));
    mv_destroy(&m);
}

TEST(a_row_larger_than_a_piece_and_many_small_ones_arrive)
{
    struct mv m = mv_create();
    uint8_t big[KIB(50)] = {1}, name[40] = {0, MOVED};
    DO(&m, 0, WRITE(put_bytes(E, bytes_of(big, sizeof(big)))));
    for (unsigned i = 0; i < 40; i++) { /* results that together are larger than a piece */
        struct msg_txn *t = mv_named(&m, (struct msg_txn){READ(get(E)), WRITE(put(F, "f"))});
        t->acked_below = 2;
        assert_int_equal(kvc_txn(m.c, 0, t)->status, 0);
    }
    uint64_t other = kvc_session(m.c);
    for (unsigned i = 0; i < 5000; i++) {
        struct kv_write w = put_bytes(bytes_of(name, sizeof(name)), bytes_of(name, sizeof(name)));
        struct msg_txn t = {.client = other, .seq = i + 1, .acked_below = i + 1, .n_writes = 1};
        t.writes = &w;
        put_be64(name + 2, i);
        assert_int_equal(kvc_txn(m.c, 0, &t)->status, 0);
    }
    mv_begin(&m);
    unsigned before = mv_rows(&m, 0), pieces = 0;
    mv_freeze(&m);
    do
        T_OK(mv_stage(&m));
    while (pieces++ < 20 && kv_shard(m.c->g[1].kv, MOVED)->cursor.n);
    assert_in_range(pieces, 4, 20);
    assert_int_equal(kvc_install(m.c, 1, MOVED, 1), 0);
    assert_int_equal(mv_rows(&m, 1), before);
    unsigned steps = 1;
    while (mv_step(&m, KV_CMD_MOVE_DELETE) == ERR_BUSY && steps++ < 10)
        assert_int_equal(mv_state(&m, 0), SHARD_DELETING);
    assert_int_equal(mv_state(&m, 0), SHARD_FOREIGN);
    assert_in_range(steps, 2, 9);
    assert_int_equal(mv_rows(&m, 0), 0);
    kvc_check_replica(m.c, 1);
    kvc_destroy(m.c);
}

TEST(large_rows_are_deleted_in_several_steps)
{
    struct mv m = mv_create();
    static uint8_t big[KIB(400)];
    const struct bytes keys[] = {
        E, F, KEY("\2", "g"), KEY("\2", "h"), KEY("\2", "i"), KEY("\2", "j"), KEY("\2", "k")};
    for (unsigned i = 0; i < ARRAY_LEN(keys); i++)
        assert_int_equal(DO(&m, 0, WRITE(put_bytes(keys[i], bytes_of(big, sizeof(big))))), 0);
    mv_begin(&m);
    mv_freeze(&m);
    mv_finish(&m);
    unsigned steps = 1;
    while (mv_step(&m, KV_CMD_MOVE_DELETE) == ERR_BUSY && steps++ < 10)
        assert_int_equal(mv_state(&m, 0), SHARD_DELETING);
    assert_int_equal(steps, 3); /* 1.2 MB and 1.2 MB, and the rest */
    assert_int_equal(mv_rows(&m, 0), 0);
    mv_destroy(&m);
}

/* --- who serves when -------------------------------------------------------------------------- */

TEST(the_old_owner_serves_until_the_freeze_and_the_new_one_from_the_install)
{
    struct mv m = mv_create();
    struct msg_txn ask = {READ(get(E))};
    struct msg_txn_reply r;
    DO(&m, 0, WRITE(put(E, "e")));
    mv_begin(&m);
    assert_int_equal(DO(&m, 0, WRITE(put(E, "1"))), 0);
    T_OK(mv_stage(&m));
    assert_int_equal(DO(&m, 1, WRITE(put(E, "x"))), ERR_WRONG_GROUP);
    assert_int_equal(mv_step(&m, KV_CMD_MOVE_CLOSE), 0);
    assert_int_equal(DO(&m, 0, WRITE(put(E, "2"))), 0);
    T_OK(kv_read(m.c->g[0].kv, &ask, &m.c->arena, &r));
    assert_int_equal(mv_step(&m, KV_CMD_MOVE_FREEZE), 0);
    assert_int_equal(DO(&m, 0, WRITE(put(E, "x"))), ERR_WRONG_GROUP);
    T_ERR(ERR_WRONG_GROUP, kv_read(m.c->g[0].kv, &ask, &m.c->arena, &r));
    T_ERR(ERR_WRONG_GROUP, kv_read(m.c->g[1].kv, &ask, &m.c->arena, &r));
    mv_finish(&m);
    assert_int_equal(DO(&m, 1, COMPARE(holds(E, 0, "2")), WRITE(put(E, "3"))), 0);
    assert_int_equal(DO(&m, 0, WRITE(put(E, "x"))), ERR_WRONG_GROUP);
    assert_string_equal(kvc_get(m.c, E), "3");
    mv_destroy(&m);
}

TEST(a_prepared_transaction_holds_the_freeze_up_and_closing_lets_no_new_one_in)
{
    struct mv m = mv_create();
    const struct txid id = {2, 1, 1}, late = {2, 1, 2};
    mv_begin(&m);
    struct msg_txn *part = mv_named(&m, (struct msg_txn){WRITE(put(E, "prepared"))});
    assert_int_equal(kvc_prepare(m.c, 0, id, part)->status, 0);
    part = mv_named(&m, (struct msg_txn){WRITE(put(F, "free of locks"))});
    assert_int_equal(mv_step(&m, KV_CMD_MOVE_CLOSE), 0);
    assert_int_equal(kvc_prepare(m.c, 0, late, part)->status, ERR_BUSY);
    assert_int_equal(mv_step(&m, KV_CMD_MOVE_FREEZE), ERR_BUSY);
    assert_int_equal(DO(&m, 0, WRITE(put(F, "still served"))), 0);
    assert_int_equal(kvc_outcome(m.c, 0, id, true, 1), 0);
    assert_int_equal(mv_step(&m, KV_CMD_MOVE_FREEZE), 0);
    mv_finish(&m);
    assert_string_equal(kvc_get(m.c, E), "prepared");
    assert_string_equal(kvc_get(m.c, F), "still served");
    mv_destroy(&m);
}

TEST(a_decide_on_a_frozen_shard_aborts_and_is_decided_at_the_new_owner)
{
    struct mv m = mv_create();
    const struct txid id = {0, 1, 1}, again = {1, 1, 1};
    kvc_move(m.c, 0, 2, 15, 1); /* Z is group 2's */
    struct msg_txn *t = mv_named(&m, (struct msg_txn){WRITE(put(E, "e"), put(Z, "z"))});
    struct msg_txn_reply *vote = kvc_prepare(m.c, 2, id, kvc_part(m.c, 2, t));
    mv_begin(&m);
    mv_freeze(&m);
    struct msg_decided *d = kvc_decide(m.c, 0, id, t, (unsigned[]){2}, &vote, 1);
    assert_int_equal(d->commit, 0);
    assert_int_equal(kvc_reply(m.c, d->reply)->status, ERR_WRONG_GROUP);
    kvc_outcome(m.c, 2, id, false, 0);
    mv_finish(&m);
    vote = kvc_prepare(m.c, 2, again, kvc_part(m.c, 2, t));
    assert_int_equal(kvc_decide(m.c, 1, again, t, (unsigned[]){2}, &vote, 1)->commit, 1);
    assert_int_equal(kvc_outcome(m.c, 2, again, true, 1), 0);
    assert_string_equal(kvc_get(m.c, Z), "z");
    mv_destroy(&m);
}

/* --- again, late, out of order ---------------------------------------------------------------- */

TEST(every_step_may_come_again_at_any_time)
{
    struct mv m = mv_create();
    struct bytes stale = BYTES_NONE;
    DO(&m, 0, WRITE(put(E, "e")));
    mv_begin(&m);
    mv_begin(&m);
    T_OK(mv_stage(&m));
    const struct kv_entry *staged =
        &g_array_index(m.c->g[1].log, struct kv_entry, m.c->g[1].log->len - 1);
    stale = bytes_of(staged->data.p + 1, staged->data.n - 1);
    DO(&m, 0, WRITE(put(E, "newer")));
    mv_freeze(&m);
    mv_freeze(&m);
    mv_begin(&m); /* what was frozen stays frozen */
    assert_int_equal(mv_state(&m, 0), SHARD_FROZEN);
    kvc_restart(m.c, 0);
    mv_finish(&m);
    kvc_entry(m.c, 1, KV_CMD_MOVE_STAGE, stale);
    assert_int_equal(DO(&m, 1, WRITE(put(F, "f"))), 0);
    assert_int_equal(kvc_install(m.c, 1, MOVED, 1), 0);
    kvc_entry(m.c, 1, KV_CMD_MOVE_STAGE, stale);
    assert_string_equal(kvc_get(m.c, E), "newer");
    assert_string_equal(kvc_get(m.c, F), "f");
    for (unsigned i = 0; i < 4; i++)
        assert_int_equal(mv_step(&m, KV_CMD_MOVE_DELETE), 0);
    mv_freeze(&m);
    mv_begin(&m);
    assert_int_equal(mv_state(&m, 0), SHARD_FOREIGN);
    mv_destroy(&m);
}

TEST(steps_that_do_not_follow_are_refused)
{
    struct mv m = mv_create();
    assert_int_equal(mv_step(&m, KV_CMD_MOVE_FREEZE), ERR_CONFIG_NUM);
    assert_int_equal(mv_step(&m, KV_CMD_MOVE_DELETE), ERR_CONFIG_NUM);
    assert_int_equal(kvc_step(m.c, 1, KV_CMD_MOVE_BEGIN, MOVED, 1, 2), ERR_WRONG_GROUP);
    assert_int_equal(kvc_step(m.c, 0, KV_CMD_MOVE_BEGIN, KVT_SHARDS, 1, 2), ERR_INVALID);
    assert_int_equal(kvc_install(m.c, 1, MOVED, 1), ERR_NOT_FOUND);
    T_ERR(ERR_CONFIG_NUM, mv_stage(&m));
    mv_begin(&m);
    assert_int_equal(mv_step(&m, KV_CMD_MOVE_FREEZE), ERR_INVALID);
    assert_int_equal(mv_step(&m, KV_CMD_MOVE_DELETE), ERR_INVALID);
    T_OK(mv_stage(&m));
    assert_int_equal(kvc_install(m.c, 1, MOVED, 1), ERR_INVALID); /* not all is here */
    assert_int_equal(mv_state(&m, 0), SHARD_MOVING);
    mv_destroy(&m);
}

TEST(a_step_for_an_older_configuration_is_refused)
{
    struct mv m = mv_create();
    kvc_move(m.c, 0, 1, MOVED, 5);
    kvc_move(m.c, 1, 0, MOVED, 6);
    assert_int_equal(kvc_step(m.c, 0, KV_CMD_MOVE_BEGIN, MOVED, 5, 1), ERR_CONFIG_NUM);
    assert_int_equal(kvc_step(m.c, 0, KV_CMD_MOVE_BEGIN, MOVED, 4, 1), ERR_CONFIG_NUM);
    assert_int_equal(kvc_step(m.c, 0, KV_CMD_MOVE_DELETE, MOVED, 5, 1), ERR_CONFIG_NUM);
    assert_int_equal(kvc_install(m.c, 1, MOVED, 5), ERR_CONFIG_NUM);
    assert_int_equal(kvc_step(m.c, 0, KV_CMD_MOVE_BEGIN, MOVED, 7, 1), 0);
    assert_int_equal(kvc_step(m.c, 0, KV_CMD_MOVE_BEGIN, MOVED, 8, 2), ERR_MOVING);
    assert_int_equal(kvc_owner(m.c, MOVED), 0);
    mv_destroy(&m);
}

TEST(leaders_of_both_groups_die_after_each_step_and_the_move_goes_on)
{
    struct mv m = mv_create();
    DO(&m, 0, WRITE(put(E, "e"), put(F, "f")));
    kvc_restart(m.c, 0);
    mv_begin(&m);
    for (unsigned i = 0; i < 3; i++) {
        DO(&m, 0, WRITE(put(E, "again")));
        kvc_restart(m.c, 0);
        T_OK(mv_stage(&m));
        kvc_restart(m.c, 1);
    }
    mv_freeze(&m);
    kvc_restart(m.c, 0);
    mv_finish(&m);
    kvc_restart(m.c, 1);
    assert_int_equal(mv_step(&m, KV_CMD_MOVE_DELETE), 0);
    kvc_restart(m.c, 0);
    assert_int_equal(mv_step(&m, KV_CMD_MOVE_DELETE), 0);
    assert_string_equal(kvc_get(m.c, E), "again");
    assert_int_equal(kvc_owner(m.c, MOVED), 1);
    mv_destroy(&m);
}

TEST(pieces_and_cursors_that_are_none_are_refused)
{
    struct mv m = mv_create();
    struct msg_shard_piece p;
    const uint8_t junk[30] = {9};
    struct shard_row bad[] = {
        {.key = bytes_str("\x50 session")}, /* no row of a shard */
        {.key = BYTES_NONE},
        {.key = bytes_str("\x41touched")},
        {.at = 5, .key = bytes_str("\x10rest of nothing")},
    };
    mv_begin(&m);
    T_ERR(ERR_INVALID, kv_export(m.c->g[0].kv, MOVED, 1, bytes_of(junk, 30), 99, &m.c->arena, &p));
    T_ERR(ERR_INVALID, kv_export(m.c->g[0].kv, KVT_SHARDS, 1, BYTES_NONE, 99, &m.c->arena, &p));
    T_ERR(ERR_CONFIG_NUM, kv_export(m.c->g[0].kv, MOVED, 2, BYTES_NONE, 99, &m.c->arena, &p));
    for (unsigned i = 0; i < ARRAY_LEN(bad); i++) {
        struct enc e = {0};
        struct msg_shard_stage s = {MOVED, 1, 0, 0, bytes_str("c"), 1, &bad[i]};
        enc_shard_stage(&e, &s);
        assert_int_equal(kvc_status(m.c, 1, KV_CMD_MOVE_STAGE, &e), ERR_INVALID);
    }
    assert_int_equal(mv_state(&m, 1), SHARD_FOREIGN);
    mv_destroy(&m);
}

T_MAIN(T(a_shard_arrives_with_its_keys_counter_and_results),
       T(what_is_written_during_the_move_arrives),
       T(a_pass_that_began_before_the_freeze_is_not_the_last),
       T(a_pass_ends_though_rows_are_added_behind_it_as_fast_as_it_goes),
       T(for_one_piece_only_some_of_the_rows_that_came_already_are_looked_at),
       T(a_shard_in_tiny_pieces_arrives_whole_whatever_changes_meanwhile),
       T(a_piece_tells_how_much_lies_before_it),
       T(the_results_of_the_last_requests_before_the_freeze_arrive),
       T(a_row_larger_than_a_piece_and_many_small_ones_arrive),
       T(large_rows_are_deleted_in_several_steps),
       T(the_old_owner_serves_until_the_freeze_and_the_new_one_from_the_install),
       T(a_prepared_transaction_holds_the_freeze_up_and_closing_lets_no_new_one_in),
       T(a_decide_on_a_frozen_shard_aborts_and_is_decided_at_the_new_owner),
       T(every_step_may_come_again_at_any_time), T(steps_that_do_not_follow_are_refused),
       T(a_step_for_an_older_configuration_is_refused),
       T(leaders_of_both_groups_die_after_each_step_and_the_move_goes_on),
       T(pieces_and_cursors_that_are_none_are_refused))
