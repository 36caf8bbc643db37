/* SPDX-License-Identifier: Apache-2.0 */
/* Which sessions listen to a group, as its state machine keeps it for the next leader. */
#include "tests/unit/kv/fixture.h"
#include "cluster/kv/layout.h"

static unsigned listener(struct kvt *f, uint64_t client, unsigned gone)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_listener m = {client, (uint8_t)gone};

    enc_listener(&e, &m);
    return kvt_command(f, KV_CMD_LISTENER, enc_view(&e));
}

TEST(a_session_that_listens_is_remembered_after_a_restart_too)
{
    struct kvt *f = kvt_create();
    assert_false(kv_listens(f->kv, f->client));
    assert_int_equal(listener(f, f->client, 0), 0);
    assert_true(kv_listens(f->kv, f->client));
    kvt_reopen(f);
    assert_true(kv_listens(f->kv, f->client));
    kvt_destroy(f);
}

TEST(a_client_that_listens_is_listed_once_and_by_id)
{
    struct kvt *f = kvt_create();
    uint64_t second = kvt_session(f, "second"), third = kvt_session(f, "third");
    unsigned n;
    assert_int_equal(listener(f, third, 0), 0);
    assert_int_equal(listener(f, f->client, 0), 0);
    assert_int_equal(listener(f, third, 0), 0);
    for (int i = 0; i < 2; i++) {
        const uint64_t *all = kv_listeners(f->kv, &n);
        assert_int_equal(n, 2);
        assert_int_equal(all[0], f->client);
        assert_int_equal(all[1], third);
        kvt_reopen(f);
    }
    assert_false(kv_listens(f->kv, second));
    kvt_destroy(f);
}

TEST(a_session_that_ended_is_listed_until_the_leader_says_that_it_is_gone)
{
    struct kvt *f = kvt_create();
    uint64_t client = kvt_session(f, "mount");
    assert_int_equal(listener(f, client, 0), 0);
    assert_int_equal(kvt_close_session(f, client), 0);
    kvt_reopen(f);
    assert_true(kv_listens(f->kv, client));
    assert_int_equal(listener(f, client, 1), 0);
    assert_false(kv_listens(f->kv, client));
    kvt_reopen(f);
    assert_false(kv_listens(f->kv, client));
    kvt_destroy(f);
}

TEST(only_a_living_session_can_begin_to_listen)
{
    struct kvt *f = kvt_create();
    uint64_t client = kvt_session(f, "mount");
    assert_int_equal(kvt_close_session(f, client), 0);
    assert_int_equal(listener(f, client, 0), ERR_NO_SESSION);
    assert_int_equal(listener(f, 0, 0), ERR_NO_SESSION);
    assert_false(kv_listens(f->kv, client));
    kvt_destroy(f);
}

TEST(that_somebody_is_gone_who_never_listened_changes_nothing)
{
    struct kvt *f = kvt_create();
    unsigned n;
    assert_int_equal(listener(f, 77, 1), 0);
    kv_listeners(f->kv, &n);
    assert_int_equal(n, 0);
    kvt_destroy(f);
}

/* Sessions come and go; their rows stay if no leader says that they are gone. */
TEST(no_more_than_the_greatest_number_of_sessions_listen)
{
    struct kvt *f = kvt_create();
    uint64_t client = 0, last;
    kvt_hold_rows(f, 4096);
    for (unsigned i = 0; i < SESSIONS_MAX; i++) {
        client = kvt_session(f, "mount");
        assert_int_equal(listener(f, client, 0), 0);
        assert_int_equal(kvt_close_session(f, client), 0);
    }
    last = kvt_session(f, "mount");
    assert_int_equal(listener(f, last, 0), ERR_BUSY);
    assert_int_equal(listener(f, client, 1), 0);
    assert_int_equal(listener(f, last, 0), 0);
    kvt_destroy(f);
}

TEST(nonsense_about_listeners_is_refused)
{
    struct kvt *f = kvt_create();
    assert_int_equal(listener(f, f->client, 2), ERR_INVALID);
    assert_int_equal(kvt_command(f, KV_CMD_LISTENER, bytes_str("x")), ERR_INVALID);
    assert_false(kv_listens(f->kv, f->client));
    kvt_destroy(f);
}

TEST(a_damaged_row_of_a_listener_is_refused)
{
    struct kvt *f = kvt_create();
    kvt_damage(f, layout_listener_key(&f->arena, 7), "more", "listen");
    kvt_destroy(f);
}

T_MAIN()
