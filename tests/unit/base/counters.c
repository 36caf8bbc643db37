/* SPDX-License-Identifier: Apache-2.0 */
/* The names of a node's counters, which released programs know, and what readers make of them. */
#include "tests/lib/t.h"

#include "cluster/base/proto/counters.h"

struct node_status {
    struct arena arena;
    struct counter all[16];
    struct counter_list list;
    struct msg_node_status_reply reply;
};

static struct node_status status;

static struct counter_list *begin(uint32_t max)
{
    arena_reset(&status.arena);
    status.list = (struct counter_list){.arena = &status.arena, .all = status.all, .max = max};
    return &status.list;
}

static const struct msg_node_status_reply *reply(void)
{
    status.reply =
        (struct msg_node_status_reply){.n_counters = status.list.n, .counters = status.all};
    return &status.reply;
}

static const char *sent(void)
{
    const char *text = "";
    for (const struct counter *c = status.all; c < status.all + status.list.n; c++)
        text = arena_printf(&status.arena, "%s%.*s=%u ", text, (int)c->name.n,
                            (const char *)c->name.p, (unsigned)c->value);
    return text;
}

TEST(a_fixed_counter_travels_under_its_own_name)
{
    counter_add(begin(16), COUNTER_disk_room, 5);
    assert_string_equal(sent(), "disk_room=5 ");
    assert_int_equal(counter_value(reply(), COUNTER_disk_room, 9), 5);
}

TEST(a_counter_that_a_node_lacks_has_the_value_that_the_reader_chooses)
{
    counter_add(begin(16), COUNTER_disk_room, 5);
    assert_int_equal(counter_value(reply(), COUNTER_disk_total, 9), 9);
    assert_int_equal(counter_value(nullptr, COUNTER_disk_room, 9), 9);
}

TEST(a_flag_names_its_peer)
{
    struct counter_list *l = begin(16);
    uint32_t peers[NODES_MAX];
    counter_add_flag(l, PEER_REFUSES, 1);
    counter_add_flag(l, PEER_REFUSED_BY, 2);
    counter_add_flag(l, PEER_AWAITS, 30);
    counter_add_flag(l, PEER_VOTES_WITHOUT, 4);
    assert_string_equal(sent(), "refuses_n1=1 refused_by_n2=1 awaits_n30=1 votes_without_n4=1 ");
    assert_true(counter_flag(reply(), PEER_AWAITS, 30));
    assert_false(counter_flag(reply(), PEER_AWAITS, 3));
    assert_int_equal(counter_flagged_peers(reply(), PEER_AWAITS, peers), 1);
    assert_int_equal(peers[0], 30);
}

TEST(a_stage_has_four_counters)
{
    const struct stage_counters added = {.waiting = 1, .longest_ms = 2, .waits = 3, .waited_ms = 4};
    counter_add_stage(begin(16), STAGE_LOCK, added);
    assert_string_equal(sent(), "stage_lock_waiting=1 stage_lock_longest_ms=2 stage_lock_waits=3 "
                                "stage_lock_waited_ms=4 ");
    const struct stage_counters found = counter_stage(reply(), STAGE_LOCK);
    assert_memory_equal(&found, &added, sizeof(added));
}

TEST(a_verdict_that_is_repeated_for_a_peer_is_not_the_nodes_own)
{
    counter_add_verdict(begin(16), 3, (struct slow_verdict){SLOW_LINK, 1, 2, 7});
    assert_string_equal(sent(), "n3_slow_link=1 n3_slow_link_others=2 n3_slow_link_age_s=7 ");
    const struct slow_verdict found = counter_verdict(reply(), 3, SLOW_LINK);
    assert_true(found.own == 1 && found.others == 2 && found.age_s == 7);
    assert_int_equal(counter_verdict(reply(), 0, SLOW_LINK).own, 0);
}

TEST(a_setting_is_sent_only_if_it_differs_from_the_default)
{
    struct counter_list *l = begin(16);
    counter_add_setting(l, SETTING_HEAL_AFTER, 5);
    counter_add_setting(l, SETTING_SCRUB_RATE, setting_default(SETTING_SCRUB_RATE));
    assert_string_equal(sent(), "file_heal_after=5 ");
    assert_int_equal(counter_setting(reply(), SETTING_HEAL_AFTER), 5);
    assert_int_equal(counter_setting(reply(), SETTING_SCRUB_RATE),
                     setting_default(SETTING_SCRUB_RATE));
}

TEST(sent_messages_are_named_by_their_type_in_lower_case)
{
    counter_add_sent(begin(16), "VOTE_RESP", 2);
    assert_string_equal(sent(), "sent_vote_resp=2 ");
    g_autofree char *type = counter_sent_type(&status.all[0]);
    assert_string_equal(type, "vote_resp");
}

TEST(counters_that_belong_together_are_left_out_together_when_the_list_is_full)
{
    struct counter_list *l = begin(2);
    counter_add_stage(l, STAGE_LOCK, (struct stage_counters){});
    counter_add_verdict(l, 0, (struct slow_verdict){});
    counter_add(l, COUNTER_reads, 1);
    counter_add_flag(l, PEER_AWAITS, 2);
    counter_add(l, COUNTER_turns, 1);
    counter_add_flag(l, PEER_AWAITS, 3);
    assert_string_equal(sent(), "reads=1 awaits_n2=1 ");
}

T_MAIN()
