/* SPDX-License-Identifier: Apache-2.0 */
/* What `status` makes of the answers of three nodes with a group besides group 0. */
#include "cluster/survey/status_replicas.h"

#include "cluster/base/text/key_text.h"
#include "cluster/survey/balance_status.h"
#include "tests/lib/t.h"

#define HEARD_MS_MAX 3000

struct play {
    struct member_status members[2]; /* of group 1, as its leader n2 sees them */
    struct shard_take takes[1];
    struct group_status replicas[3][2]; /* by node: group 0, group 1 */
    struct msg_node_status_reply replies[3];
    struct status_node nodes[3];
    struct status_groups groups;
};

/* n1 leads group 0, n2 leads group 1; all are up and hold the same. */
static void begin(struct play *p)
{
    *p = (struct play){
        .members = {{.node = 1, .match = 50, .voter = 1}, {.node = 3, .match = 50, .voter = 1}}};
    for (unsigned i = 0; i < 3; i++) {
        for (uint32_t gid = 0; gid < 2; gid++)
            p->replicas[i][gid] = (struct group_status){.gid = gid,
                                                        .term = 4,
                                                        .last = 50,
                                                        .applied = 50,
                                                        .n_voters = 3,
                                                        .shards = gid ? 100 : 0,
                                                        .bytes = gid ? 200000000 : 5000,
                                                        .load = 10};
        p->replies[i] = (struct msg_node_status_reply){.n_groups = 2, .groups = p->replicas[i]};
        p->nodes[i] = (struct status_node){i + 1, &p->replies[i]};
    }
    p->replicas[0][0].role = ROLE_LEADER;
    p->replicas[1][1].role = ROLE_LEADER;
    p->replicas[1][1].n_members = 2;
    p->replicas[1][1].members = p->members;
}

static char *text(struct play *p)
{
    GString *s = g_string_new(NULL);
    status_groups_make(&p->groups, p->nodes, 3, HEARD_MS_MAX);
    status_groups_text(&p->groups, s);
    return g_string_free(s, FALSE);
}

static void tells(struct play *p, const char *line)
{
    g_autofree char *said = text(p);
    T_CONTAINS(said, line);
    status_groups_finish(&p->groups);
}

TEST(a_line_tells_who_leads_a_group_and_how_large_and_busy_it_is)
{
    struct play p;
    begin(&p);
    tells(&p, "\n1      n2      n1 n2 n3    100   200 MB         30\n");
}

TEST(of_two_leaders_the_one_of_the_later_term_is_believed)
{
    struct play p;
    begin(&p);
    p.replicas[2][1].role = ROLE_LEADER;
    p.replicas[2][1].term = 3;
    tells(&p, "\n1      n2 ");
    p.replicas[2][1].term = 5;
    tells(&p, "\n1      n3 ");
}

TEST(a_member_that_is_silent_or_lacks_many_entries_is_named)
{
    struct play p;
    begin(&p);
    p.replicas[1][1].last = 5000;
    p.members[0].match = 4990; /* on their way */
    p.members[1].match = 38;
    tells(&p, "30  n3 is 4962 entries behind\n");
    p.members[1].match = 5000;
    p.members[1].heard_ms = 12000;
    tells(&p, "30  n3 has been silent for 12 s\n");
}

TEST(a_learner_makes_no_voters_of_its_own)
{
    struct play p;
    begin(&p);
    p.replicas[1][1].n_voters = 2;
    p.members[1].voter = 0;
    p.members[0].heard_ms = HEARD_MS_MAX + 1;
    tells(&p, "NO QUORUM: 1 of 2 up\n");
}

/* --- where groups live ------------------------------------------------------------------------ */

/* Of group `gid`, as group 0 tells it: a digit for each node. */
struct place {
    struct group_member home[9], held[9];
    struct group_place group;
    struct msg_groups_reply reply;
};

static uint32_t list(const char *digits, struct group_member *ret)
{
    uint32_t n = 0;
    for (; digits[n]; n++)
        ret[n].node = (uint32_t)(digits[n] - '0');
    return n;
}

static void lives(struct place *p, uint32_t gid, const char *home, const char *held)
{
    *p = (struct place){.group = {.gid = gid, .home = p->home, .held = p->held}};
    p->group.n_home = list(home, p->home);
    p->group.n_held = list(held, p->held);
    p->reply = (struct msg_groups_reply){.n_groups = 1, .groups = &p->group};
}

TEST(a_group_of_which_no_replica_answers_is_told_with_its_nodes_and_is_not_well)
{
    struct play p;
    struct place place;
    begin(&p);
    g_autoptr(GString) s = g_string_new(NULL);
    lives(&place, 2, "456", "456");
    status_groups_make(&p.groups, p.nodes, 3, HEARD_MS_MAX);
    assert_true(status_groups_well(&p.groups));
    status_groups_place(&p.groups, &place.reply);
    assert_false(status_groups_well(&p.groups));
    status_groups_text(&p.groups, s);
    T_CONTAINS(s->str, "\n2      -       n4 n5 n6 ");
    T_CONTAINS(s->str, " ?        ?          ?  NO REPLICA ANSWERS\n");
    status_groups_finish(&p.groups);
}

TEST(a_group_all_of_whose_nodes_were_removed_is_not_missed)
{
    struct play p;
    struct place place;
    begin(&p);
    lives(&place, 2, "", "456");
    status_groups_make(&p.groups, p.nodes, 3, HEARD_MS_MAX);
    status_groups_place(&p.groups, &place.reply);
    assert_true(status_groups_well(&p.groups));
    assert_null(status_group(&p.groups, 2));
    status_groups_finish(&p.groups);
}

static void moves_are(struct play *p, const struct place *place, const char *text)
{
    g_autoptr(GString) s = g_string_new(NULL);
    status_groups_make(&p->groups, p->nodes, 3, HEARD_MS_MAX);
    status_groups_place(&p->groups, &place->reply);
    status_replicas_text(&p->groups, s);
    assert_string_equal(s->str, text);
    status_groups_finish(&p->groups);
}

TEST(a_replica_on_its_way_is_told_until_it_votes)
{
    struct play p;
    struct place place;
    begin(&p);
    lives(&place, 1, "123", "123");
    moves_are(&p, &place, "");
    lives(&place, 1, "234", "123");
    moves_are(&p, &place, "1 replica is moving\n  group 1, from n1 to n4: waits for its turn\n");
    struct member_status members[] = {p.members[0], p.members[1], {.node = 4}};
    p.replicas[1][1].n_members = 3;
    p.replicas[1][1].members = members;
    lives(&place, 1, "234", "1234");
    moves_are(&p, &place,
              "1 replica is moving\n  group 1, from n1 to n4: is being copied, about 200 MB\n");
    members[2].match = 40;
    moves_are(&p, &place, "1 replica is moving\n  group 1, from n1 to n4: lacks 10 entries\n");
    members[2].voter = 1;
    moves_are(&p, &place,
              "1 replica is moving\n"
              "  group 1, the one on n1: will be removed when the others no longer need it\n");
    lives(&place, 1, "234", "234");
    moves_are(&p, &place, "");
}

TEST(one_more_replica_is_on_its_way_though_its_group_holds_it)
{
    struct play p;
    struct place place;
    begin(&p);
    p.members[1].voter = 0;
    lives(&place, 1, "123", "123");
    moves_are(
        &p, &place,
        "1 replica is moving\n  group 1, one more on n3: has caught up and is about to vote\n");
}

TEST(a_group_without_a_leader_or_a_quorum_is_not_well)
{
    struct play p;
    begin(&p);
    p.members[0].heard_ms = p.members[1].heard_ms = HEARD_MS_MAX + 1;
    tells(&p, "NO QUORUM: 1 of 3 up\n");
    p.replicas[1][1].role = 0;
    g_autofree char *said = text(&p);
    T_CONTAINS(said, "\n1      -       n1 n2 n3 ");
    T_CONTAINS(said, "NO LEADER\n");
    assert_false(status_groups_well(&p.groups));
    status_groups_finish(&p.groups);
}

TEST(group_0_without_a_leader_has_all_nodes_as_members)
{
    struct play p;
    begin(&p);
    p.nodes[0].reply = p.nodes[1].reply = NULL;
    tells(&p, "\n0      -       all ");
}

TEST(a_node_that_does_not_answer_is_a_member_if_the_leader_says_so)
{
    struct play p;
    begin(&p);
    p.nodes[0].reply = NULL;
    tells(&p, "\n1      n2      n1 n2 n3 ");
}

static char *moves(struct play *p, uint32_t pending)
{
    const struct msg_config_reply config = {.num = 7, .n_owners = 256, .n_pending = pending};
    GString *s = g_string_new(NULL);
    status_groups_make(&p->groups, p->nodes, 3, HEARD_MS_MAX);
    status_moves_text(&p->groups, &config, s);
    status_groups_finish(&p->groups);
    return g_string_free(s, FALSE);
}

TEST(a_shard_on_its_way_is_told_with_how_far_it_is)
{
    struct play p;
    begin(&p);
    g_autofree char *none = moves(&p, 0);
    assert_string_equal(none, "configuration 7: 256 shards\n");
    p.takes[0] = (struct shard_take){.shard = 9, .from = 1, .bytes = 1500000};
    p.replicas[0][0].n_takes = 1;
    p.replicas[0][0].takes = p.takes;
    g_autofree char *some = moves(&p, 3);
    assert_string_equal(some, "configuration 7: 256 shards, 3 moving\n"
                              "  shard 9, from group 1 to 0: 1.5 MB copied\n"
                              "  2 more are queued\n");
    p.takes[0].expected = 90000000;
    g_autofree char *large = moves(&p, 1);
    T_CONTAINS(large, ": 1.5 MB of about 90 MB copied\n");
}

TEST(what_is_left_to_copy_shrinks_while_a_shard_moves)
{
    static const struct balance_status moving = {
        .automatic = true, .phase = BALANCE_MOVING, .complete = true, .moving_bytes = 90000000};
    g_autoptr(GString) text = g_string_new(NULL);
    struct play p;
    begin(&p);
    p.takes[0] = (struct shard_take){.shard = 9, .from = 1, .bytes = 10000000};
    p.replicas[0][0].n_takes = 1;
    p.replicas[0][0].takes = p.takes;
    status_groups_make(&p.groups, p.nodes, 3, HEARD_MS_MAX);
    balance_status_activity(&moving, &p.groups, text);
    status_groups_finish(&p.groups);
    T_CONTAINS(text->str, "60 MB to copy");
}

TEST(a_size_has_three_digits_at_most)
{
    static const struct {
        uint64_t bytes;
        const char *text;
    } all[] = {{0, "0 B"},         {999, "999 B"},      {1000, "1.0 kB"},
               {9949, "9.9 kB"},   {9950, "10 kB"},     {999499, "999 kB"},
               {999500, "1.0 MB"}, {47123456, "47 MB"}, {UINT64_MAX, "18 EB"}};
    char s[SIZE_TEXT];
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        assert_string_equal(size_text(all[i].bytes, s), all[i].text);
}

T_MAIN(T(a_line_tells_who_leads_a_group_and_how_large_and_busy_it_is),
       T(of_two_leaders_the_one_of_the_later_term_is_believed),
       T(a_member_that_is_silent_or_lacks_many_entries_is_named),
       T(a_learner_makes_no_voters_of_its_own),
       T(a_group_of_which_no_replica_answers_is_told_with_its_nodes_and_is_not_well),
       T(a_group_all_of_whose_nodes_were_removed_is_not_missed),
       T(a_replica_on_its_way_is_told_until_it_votes),
       T(one_more_replica_is_on_its_way_though_its_group_holds_it),
       T(a_group_without_a_leader_or_a_quorum_is_not_well),
       T(group_0_without_a_leader_has_all_nodes_as_members),
       T(a_node_that_does_not_answer_is_a_member_if_the_leader_says_so),
       T(a_shard_on_its_way_is_told_with_how_far_it_is),
       T(what_is_left_to_copy_shrinks_while_a_shard_moves),
       T(a_size_has_three_digits_at_most))
