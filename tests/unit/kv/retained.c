/* SPDX-License-Identifier: Apache-2.0 */
/* The results of sessions that have timed out. */
#include "cluster/kv/retained.h"

#include "tests/unit/kv/mv.h"

#define DATA_ROWS 2 /* the shard's counter, and E */

static void raise_level(struct mv *m, unsigned level)
{
    struct enc e = {0};

    enc_level(&e, &(struct msg_level){level});
    assert_int_equal(kvc_status(m->c, 0, KV_CMD_LEVEL, &e), 0);
}

/* Its client has sent one write. */
static struct mv begin(void)
{
    struct mv m = mv_create();

    raise_level(&m, 9);
    assert_int_equal(DO(&m, 0, WRITE(put(E, "1"))), 0);
    return m;
}

/* Only group 0 hears of it. */
static void end_session(struct mv *m, enum kv_command cmd)
{
    struct enc e CLEANUP(enc_finish) = {0};

    enc_session_close(&e, &(struct msg_session_close){m->client});
    kvc_entry(m->c, 0, cmd, enc_view(&e));
}

static int ask(struct mv *m, unsigned group, uint64_t seq)
{
    const struct msg_result_get get = {m->client, seq, MOVED};
    struct bytes result;
    const int err = kv_try_retained_result(m->c->g[group].kv, NULL, &get, &m->c->arena, &result);

    return err ? err : -(int)kvc_reply(m->c, result)->status;
}

TEST(stored_missing_and_released_results_are_told_apart)
{
    struct mv m = begin();

    assert_int_equal(DO(&m, 0, WRITE(put(E, "2"))), 0);
    end_session(&m, KV_CMD_SESSION_TIME_OUT);
    kvc_restart(m.c, 0);
    T_ERR(ERR_STALE, ask(&m, 0, m.seq - 1));
    T_OK(ask(&m, 0, m.seq));
    T_ERR(ERR_NOT_FOUND, ask(&m, 0, m.seq + 1));
    mv_destroy(&m);
}

TEST(a_group_answers_only_once_it_refuses_the_session)
{
    struct mv m = begin();

    kvc_move(m.c, 0, 1, MOVED, 1);
    end_session(&m, KV_CMD_SESSION_TIME_OUT);
    T_ERR(ERR_WRONG_GROUP, ask(&m, 0, m.seq));
    T_ERR(ERR_NO_SESSION, ask(&m, 1, m.seq + 1));
    kvc_tell_sessions(m.c);
    assert_int_equal(DO(&m, 1, WRITE(put(E, "2"))), ERR_NO_SESSION);
    T_ERR(ERR_NOT_FOUND, ask(&m, 1, m.seq));
    mv_destroy(&m);
}

static void stage(struct mv *m)
{
    T_OK(mv_stage(m));
}

static void move_on(struct mv *m)
{
    kvc_move(m->c, 1, 2, MOVED, 2);
}

TEST(results_move_with_their_shard_whenever_the_session_times_out)
{
    void (*const steps[])(struct mv *) = {mv_begin, stage, mv_freeze, mv_finish, move_on};

    for (size_t at = 0; at < ARRAY_LEN(steps); at++) {
        struct mv m = begin();
        for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
            if (i == at)
                end_session(&m, KV_CMD_SESSION_TIME_OUT);
            kvc_tell_sessions(m.c);
            steps[i](&m);
        }
        kvc_restart(m.c, 2);
        T_OK(ask(&m, 2, m.seq));
        mv_destroy(&m);
    }
}

TEST(a_group_that_never_knew_the_session_keeps_them_too)
{
    struct mv m = begin();
    struct enc e CLEANUP(enc_finish) = {0};

    enc_session_open(&e, &(struct msg_session_open){.name = bytes_str("new"), .nonce = 7});
    kvc_entry(m.c, 0, KV_CMD_SESSION_OPEN, enc_view(&e));
    m.client = kv_sessions_as_of(m.c->g[0].kv);
    assert_int_equal(DO(&m, 0, WRITE(put(E, "2"))), 0);
    kvc_move(m.c, 0, 1, MOVED, 1);
    end_session(&m, KV_CMD_SESSION_TIME_OUT);
    kvc_tell_sessions(m.c);
    T_OK(ask(&m, 1, m.seq));
    mv_destroy(&m);
}

TEST(an_eviction_drops_them_for_good)
{
    for (unsigned group = 0; group < 2; group++) {
        struct mv m = begin();
        if (group)
            kvc_move(m.c, 0, group, MOVED, 1);
        end_session(&m, KV_CMD_SESSION_TIME_OUT);
        kvc_tell_sessions(m.c);
        end_session(&m, KV_CMD_SESSION_CLOSE);
        end_session(&m, KV_CMD_SESSION_TIME_OUT);
        kvc_tell_sessions(m.c);
        T_ERR(ERR_NO_SESSION, ask(&m, group, m.seq));
        assert_int_equal(mv_rows(&m, group), DATA_ROWS);
        mv_destroy(&m);
    }
}

TEST(a_time_out_in_a_log_of_level_8_retains_nothing)
{
    struct mv m = mv_create();

    raise_level(&m, 8);
    assert_int_equal(DO(&m, 0, WRITE(put(E, "1"))), 0);
    end_session(&m, KV_CMD_SESSION_TIME_OUT);
    raise_level(&m, 9);
    end_session(&m, KV_CMD_SESSION_TIME_OUT);
    T_ERR(ERR_NO_SESSION, ask(&m, 0, m.seq));
    mv_destroy(&m);
}

TEST(rows_stop_growing)
{
    const unsigned time_outs =
        g_strcmp0(g_getenv("RAFTFS_TIER"), "long") ? RETAINED_MAX + 20 : 5000;

    for (unsigned group = 0; group < 2; group++) {
        struct mv m = begin(), first = m;
        if (group)
            kvc_move(m.c, 0, group, MOVED, 1);
        for (unsigned i = 0; i < time_outs; i++) {
            assert_int_equal(DO(&m, group, WRITE(put(E, "2"))), 0);
            end_session(&m, KV_CMD_SESSION_TIME_OUT);
            m.client = kvc_session(m.c);
        }
        assert_int_equal(mv_rows(&m, group), DATA_ROWS + RETAINED_MAX);
        T_ERR(ERR_NO_SESSION, ask(&first, group, first.seq + 1));
        mv_destroy(&m);
    }
}

T_MAIN()
