/* SPDX-License-Identifier: Apache-2.0 */
/* A new session is open, but the link fails before it has inherited. */
#include "cluster/client/eviction.h"
#include "cluster/client/impl.h"
#include "tests/unit/client/setup.h"

static uint64_t first;      /* the test's first session; the fake counts on from there */
static bool has_record[8];  /* of an eviction, by the session's place in that order, from 1 on */
static unsigned unanswered; /* the request of this one gets no answer, once */

static unsigned place_of(uint64_t session)
{
    return (unsigned)(session - first + 1);
}

typeof(eviction_inherit) __wrap_eviction_inherit;

int __wrap_eviction_inherit(struct client *c UNUSED, uint64_t session, uint64_t previous,
                            struct client_cancel *cancel UNUSED, bool *ret_evicted)
{
    if (!previous) {
        first = session;
        return 0;
    }
    if (place_of(session) == unanswered) {
        unanswered = 0;
        return -ERR_TIMEOUT;
    }
    has_record[place_of(session)] |= has_record[place_of(previous)];
    *ret_evicted = has_record[place_of(session)];
    return 0;
}

static void fail_to_inherit(unsigned place)
{
    unanswered = place;
    T_ERR(ERR_TIMEOUT, client_new_session(x.client));
}

/* Session 1 is lost, and session 2 has not inherited. */
static int interrupted(void **state)
{
    memset(has_record, 0, sizeof(has_record));
    one_node(state);
    T_OK(put_key(x.client, 0, NULL));
    fake_expire(x.fake);
    T_ERR(ERR_NO_SESSION, put_key(x.client, 0, NULL));
    fail_to_inherit(2);
    return 0;
}

TEST(it_is_used_if_it_lives)
{
    T_OK(client_new_session(x.client));
    assert_int_equal(place_of(client_session(x.client)), 2);
}

TEST(it_is_not_used_if_it_has_expired)
{
    fake_expire(x.fake);
    T_OK(client_new_session(x.client));
    T_OK(put_key(x.client, 0, NULL));
    assert_false(client_is_evicted(x.client));
}

TEST(an_eviction_is_passed_on_through_several_that_have_expired)
{
    has_record[1] = true;
    fake_expire(x.fake);
    fail_to_inherit(2);
    fail_to_inherit(3);
    fake_expire(x.fake);
    T_OK(client_new_session(x.client));
    assert_int_equal(place_of(client_session(x.client)), 4);
    assert_true(client_is_evicted(x.client));
}

TEST(its_own_eviction_is_passed_on)
{
    has_record[2] = true;
    fake_expire(x.fake);
    T_OK(client_new_session(x.client));
    assert_true(client_is_evicted(x.client));
}

#define S(fn) cmocka_unit_test_setup_teardown(fn, interrupted, tear_down)
T_MAIN(S(it_is_used_if_it_lives), S(it_is_not_used_if_it_has_expired),
       S(an_eviction_is_passed_on_through_several_that_have_expired),
       S(its_own_eviction_is_passed_on))
