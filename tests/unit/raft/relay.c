/* SPDX-License-Identifier: Apache-2.0 */
/* The appends of a leader whose follower 1 relays to follower 3 (raft_relay). */
#include "tests/lib/t.h"
#include "tests/unit/raft/leader.h"

/* One entry is under way. */
static struct raft *chained_leader(void)
{
    struct raft *r = busy_leader();
    raft_relay(r, 1, 3);
    assert_int_equal(propose(r, 100), BOTH);
    assert_int_equal(sent_via[1], RAFT_NONE);
    assert_int_equal(sent_via[3], 1);
    return r;
}

TEST(no_entry_is_relayed_before_the_middle_member_was_sent_it)
{
    struct raft *r = chained_leader();
    while (propose(r, MIB(1)) == BOTH)
        acknowledge(r, 3);
    assert_int_equal(sent[3], sent[1]);
    acknowledge(r, 1);
    assert_int_equal(appends(r), BOTH);
    raft_destroy(r);
}

TEST(a_route_changes_when_nothing_is_under_way_and_the_other_member_goes_on)
{
    struct raft *r = chained_leader();
    raft_relay(r, RAFT_NONE, RAFT_NONE);
    assert_int_equal(propose(r, KIB(100)), TO(1));
    acknowledge(r, 3);
    assert_int_equal(appends(r), TO(3));
    assert_int_equal(sent_via[3], RAFT_NONE);
    raft_destroy(r);
}

TEST(an_abort_asks_the_last_member_directly_and_at_once)
{
    struct raft *r = chained_leader();
    raft_relay_abort(r);
    assert_int_equal(appends(r), TO(3));
    assert_int_equal(sent_via[3], RAFT_NONE);
    raft_destroy(r);
}

TEST(a_route_changes_without_waiting_for_the_disk_of_its_member)
{
    struct raft *r = chained_leader();
    raft_relay(r, RAFT_NONE, RAFT_NONE);
    assert_int_equal(propose(r, KIB(100)), TO(1));
    hear(r, (struct raft_msg){.type = RAFT_HEARTBEAT_RESP, .from = 3, .index = sent[3]});
    assert_int_equal(appends(r), TO(3));
    assert_int_equal(sent_via[3], RAFT_NONE);
    raft_destroy(r);
}

T_MAIN()
