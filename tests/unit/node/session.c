/* SPDX-License-Identifier: Apache-2.0 */
/* Sessions: opened, kept alive, expired by the leader, fenced. */
#include "tests/unit/node/cluster.h"

#define TIMEOUT_TICKS (SESSION_TIMEOUT_MS / TICK_MS)

static struct cluster *start(unsigned n, struct test_client **ret)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = n});
    *ret = client_at_leader(c, ROLE_CLIENT);
    return c;
}

static unsigned keepalive(struct test_client *k, struct cluster *c, uint64_t client)
{
    struct msg_keepalive m = {client};
    return frame_status(c, client_wait(k, CLIENT_ASK(k, keepalive, &m)), NULL);
}

static uint32_t live(struct test_client *k, struct cluster *c)
{
    struct msg_session_list m = {0};
    struct msg_session_reply reply;
    T_OK(
        dec_session_reply(client_wait(k, CLIENT_ASK(k, session_list, &m)).body, &c->arena, &reply));
    return reply.n_live;
}

TEST(a_silent_session_expires_and_is_fenced)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    uint64_t me = client_open_session(k);
    assert_int_equal(client_put(k, me, 1, "a", "x"), 0);
    assert_int_equal(live(k, c), 1);
    cluster_run(c, TIMEOUT_TICKS + 200);
    assert_int_equal(live(k, c), 0);
    assert_int_equal(client_put(k, me, 2, "a", "y"), ERR_NO_SESSION);
    assert_int_equal(keepalive(k, c, me), ERR_NO_SESSION);
    cluster_destroy(c);
}

TEST(a_session_that_is_heard_lives)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    uint64_t me = client_open_session(k);
    for (unsigned i = 0; i < 20; i++) {
        cluster_run(c, SESSION_KEEPALIVE_MS / TICK_MS);
        assert_int_equal(keepalive(k, c, me), 0);
    }
    assert_int_equal(client_put(k, me, 1, "a", "y"), 0);
    cluster_destroy(c);
}

static void change_leader(struct cluster *c, unsigned quiet_ticks)
{
    unsigned old = cluster_leader(c);
    cluster_kill(c, old);
    EVENTUALLY(c, cluster_leader(c) != 0);
    cluster_start(c, old);
    cluster_run(c, quiet_ticks);
}

TEST(a_silent_session_expires_though_no_leader_stays_for_the_time_out)
{
    struct test_client *k;
    struct cluster *c = start(3, &k);
    client_open_session(k);
    for (unsigned i = 0; i < 4; i++)
        change_leader(c, TIMEOUT_TICKS / 2);
    k = client_at_leader(c, ROLE_CLIENT);
    assert_int_equal(live(k, c), 0);
    cluster_destroy(c);
}

TEST(a_session_that_is_heard_after_long_silence_has_the_whole_time_again)
{
    struct test_client *k;
    struct cluster *c = start(3, &k);
    uint64_t me = client_open_session(k);
    for (unsigned i = 0; i < 4; i++) {
        cluster_run(c, TIMEOUT_TICKS - 200);
        assert_int_equal(keepalive(k, c, me), 0);
        change_leader(c, 0);
        k = client_at_leader(c, ROLE_CLIENT);
    }
    assert_int_equal(keepalive(k, c, me), 0);
    cluster_destroy(c);
}

TEST(time_without_a_leader_ends_no_session)
{
    struct test_client *k;
    struct cluster *c = start(3, &k);
    uint64_t me = client_open_session(k);
    cluster_run(c, TIMEOUT_TICKS - 200);
    for (unsigned i = 1; i <= 3; i++)
        cluster_kill(c, i);
    cluster_run(c, 5 * TIMEOUT_TICKS);
    for (unsigned i = 1; i <= 3; i++)
        cluster_start(c, i);
    EVENTUALLY(c, cluster_leader(c) != 0);
    cluster_run(c, SESSION_KEEPALIVE_MS / TICK_MS);
    k = client_at_leader(c, ROLE_CLIENT);
    assert_int_equal(keepalive(k, c, me), 0);
    cluster_destroy(c);
}

TEST(a_closed_session_is_gone)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    uint64_t me = client_open_session(k), other = client_open_session(k);
    struct msg_session_close m = {me};
    struct msg_session_reply reply;
    assert_true(me != other);
    T_OK(dec_session_reply(client_wait(k, CLIENT_ASK(k, session_close, &m)).body, &c->arena,
                           &reply));
    assert_int_equal(reply.status, 0);
    assert_int_equal(keepalive(k, c, me), ERR_NO_SESSION);
    assert_int_equal(keepalive(k, c, other), 0);
    cluster_destroy(c);
}

TEST(an_administrator_ends_a_session_and_no_client_does)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    struct test_client *admin = client_at_leader(c, ROLE_ADMIN);
    uint64_t me = client_open_session(k);
    struct msg_session_evict m = {me};
    struct msg_session_reply reply;
    assert_int_equal(frame_status(c, client_wait(k, CLIENT_ASK(k, session_evict, &m)), NULL),
                     ERR_DENIED);
    assert_int_equal(keepalive(k, c, me), 0);
    T_OK(dec_session_reply(client_wait(admin, CLIENT_ASK(admin, session_evict, &m)).body, &c->arena,
                           &reply));
    assert_int_equal(reply.status, 0);
    assert_int_equal(keepalive(k, c, me), ERR_NO_SESSION);
    cluster_destroy(c);
}

static struct session_state ask_state(struct test_client *k, struct cluster *c)
{
    struct msg_session_states m = {0};
    struct msg_session_states_reply reply;
    T_OK(dec_session_states_reply(client_wait(k, CLIENT_ASK(k, session_states, &m)).body, &c->arena,
                                  &reply));
    assert_int_equal(reply.n_all, 1);
    return reply.all[0];
}

TEST(a_session_that_was_heard_tells_where_it_is)
{
    struct test_client *k;
    struct cluster *c = start(1, &k);
    uint64_t me = client_open_session(k);
    struct session_state before = ask_state(k, c);
    assert_true(before.client == me && before.opened > 0);
    assert_int_equal(before.from.n, 0);
    assert_int_equal(keepalive(k, c, me), 0);
    assert_int_not_equal(ask_state(k, c).from.n, 0);
    cluster_destroy(c);
}

static struct msg_session_end_reply ask_end(struct cluster *c, uint64_t client)
{
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    struct msg_session_end m = {client};
    struct msg_session_end_reply reply;
    T_OK(dec_session_end_reply(client_wait(k, CLIENT_ASK(k, session_end, &m)).body, &c->arena,
                               &reply));
    return reply;
}

TEST(each_leader_knows_that_a_session_timed_out_until_it_is_evicted)
{
    struct test_client *k;
    struct cluster *c = start(3, &k);
    uint64_t me = client_open_session(k);
    assert_int_equal(keepalive(k, c, me), 0); /* the level rises once it was heard */
    assert_true(ask_end(c, me).listed);
    cluster_run(c, TIMEOUT_TICKS + 400);
    change_leader(c, 0);
    assert_true(ask_end(c, me).timed_out && !ask_end(c, me).listed);
    k = client_at_leader(c, ROLE_ADMIN);
    client_wait(k, CLIENT_ASK(k, session_evict, &(struct msg_session_evict){me}));
    assert_false(ask_end(c, me).timed_out);
    cluster_destroy(c);
}

static unsigned eviction(struct cluster *c, unsigned role, struct msg_eviction m)
{
    struct test_client *k = client_at_leader(c, role);
    return frame_status(c, client_wait(k, CLIENT_ASK(k, eviction, &m)), NULL);
}

TEST(each_leader_knows_of_an_eviction_which_only_an_administrator_records)
{
    struct test_client *k;
    struct cluster *c = start(3, &k);
    const struct msg_eviction record = {.op = EVICTION_RECORD, .client = client_open_session(k)};
    assert_int_equal(keepalive(k, c, record.client), 0); /* the level rises once it was heard */
    cluster_run(c, 400);
    assert_int_equal(eviction(c, ROLE_CLIENT, record), ERR_DENIED);
    assert_int_equal(eviction(c, ROLE_ADMIN, record), 0);
    assert_int_equal(keepalive(k, c, record.client), ERR_NO_SESSION);
    change_leader(c, 0);
    const struct msg_eviction inherit = {
        EVICTION_INHERIT, client_open_session(client_at_leader(c, ROLE_CLIENT)), record.client};
    assert_int_equal(eviction(c, ROLE_CLIENT, inherit), 0);
    cluster_destroy(c);
}

T_MAIN(T(each_leader_knows_of_an_eviction_which_only_an_administrator_records),
       T(each_leader_knows_that_a_session_timed_out_until_it_is_evicted),
       T(an_administrator_ends_a_session_and_no_client_does),
       T(a_session_that_was_heard_tells_where_it_is), T(a_silent_session_expires_and_is_fenced),
       T(a_session_that_is_heard_lives),
       T(a_silent_session_expires_though_no_leader_stays_for_the_time_out),
       T(a_session_that_is_heard_after_long_silence_has_the_whole_time_again),
       T(time_without_a_leader_ends_no_session), T(a_closed_session_is_gone))
