/* SPDX-License-Identifier: Apache-2.0 */
/* When a group that `rebalance` moves is asked, has arrived, or is left alone (rehome.h). */
#include "cluster/ctl/placement/rehome.h"
#include "tests/lib/t.h"

static unsigned members(const char *digits, struct group_member *ret)
{
    unsigned n = 0;
    for (; digits[n]; n++)
        ret[n].node = (uint32_t)(digits[n] - '0');
    return n;
}

/* The group moves from nodes 1 and 2 to 1, 2 and 4. */
static struct rehome begin(void)
{
    return (struct rehome){.was = {1, {2, {1, 2}}}, .to = {1, {3, {1, 2, 4}}}};
}

/* Group 0 says that the group shall live at `home`, and that `held` are its members. */
static bool see(struct rehome *r, const char *home, const char *held, unsigned n_voters)
{
    struct group_member a[VOTERS_MAX], b[VOTERS_MAX];
    struct group_place now = {.gid = 1, .home = a, .held = b};
    now.n_home = members(home, a);
    now.n_held = members(held, b);
    return rehome_see(r, &now, n_voters);
}

TEST(a_group_is_asked_until_group_0_has_taken_it)
{
    struct rehome r = begin();
    assert_true(see(&r, "12", "12", 2));
    assert_true(see(&r, "12", "12", 2)); /* BUSY was the answer */
    r.state = REHOME_MOVES;
    assert_false(see(&r, "421", "12", 2));
    assert_int_equal(r.state, REHOME_MOVES);
}

TEST(a_new_replica_has_arrived_when_it_votes)
{
    struct rehome r = begin();
    (void)see(&r, "124", "124", 2); /* a learner, which is empty yet */
    assert_int_equal(r.state, REHOME_MOVES);
    (void)see(&r, "124", "124", 0); /* an election */
    assert_int_equal(r.state, REHOME_MOVES);
    (void)see(&r, "124", "124", 3);
    assert_int_equal(r.state, REHOME_MOVED);
}

TEST(a_group_that_somebody_else_sends_elsewhere_is_never_asked_again)
{
    struct rehome r = begin();
    r.state = REHOME_MOVES;
    for (unsigned i = 0; i < 3; i++)
        assert_false(see(&r, "12", "124", 3)); /* node remove n4 */
    assert_int_equal(r.state, REHOME_GIVEN_UP);
    r = begin();
    for (unsigned i = 0; i < 3; i++)
        assert_false(see(&r, "15", "12", 2)); /* before it was asked */
    assert_int_equal(r.state, REHOME_GIVEN_UP);
}

TEST(a_new_leader_of_group_0_may_lag_for_a_moment)
{
    struct rehome r = begin();
    r.state = REHOME_MOVES;
    assert_false(see(&r, "12", "12", 2));
    assert_false(see(&r, "124", "12", 2));
    assert_false(see(&r, "12", "12", 2));
    assert_int_equal(r.state, REHOME_MOVES);
}

T_MAIN(T(a_group_is_asked_until_group_0_has_taken_it), T(a_new_replica_has_arrived_when_it_votes),
       T(a_group_that_somebody_else_sends_elsewhere_is_never_asked_again),
       T(a_new_leader_of_group_0_may_lag_for_a_moment))
