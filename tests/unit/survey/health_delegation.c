/* SPDX-License-Identifier: Apache-2.0 */
/* What `status` and `health` say about write delegations. */
#include "cluster/survey/health/health_delegation.h"

#include "cluster/survey/delegation_list.h"
#include "tests/lib/t.h"

#define NOW_S     UINT64_C(1800000000)
#define SECOND_NS UINT64_C(1000000000)

static void add_holder(struct delegation_list *l, struct delegation_holder h)
{
    delegation_list_add(l, &(struct msg_delegation_list_reply){.n_holders = 1, .holders = &h});
}

static void add_loss(struct delegation_list *l, uint64_t client, const char *name, uint64_t age_s)
{
    struct session_event loss = {client, bytes_str(name), (NOW_S - age_s) * SECOND_NS};
    delegation_list_add(l, &(struct msg_delegation_list_reply){.n_losses = 1, .losses = &loss});
}

/* Losses up to dismissed_s seconds ago are dismissed. */
static GArray *judge(const struct delegation_list *l, uint64_t dismissed_s)
{
    uint8_t time[8];
    struct kv_record record = {bytes_str(LOSS_DISMISSED_RECORD), 1, bytes_of(time, sizeof(time))};
    const struct msg_record_list_reply records = {.n_records = 1, .records = &record};
    GArray *findings = findings_new();
    put_le64(time, (NOW_S - dismissed_s) * SECOND_NS);
    health_delegation(&(struct health_view){.now_s = NOW_S, .records = &records, .delegations = l},
                      findings);
    return findings;
}

static void assert_only(const GArray *findings, const char *kind, const char *text)
{
    assert_int_equal(findings->len, 1);
    const struct finding *f = &g_array_index(findings, struct finding, 0);
    assert_int_equal(f->how, HEALTH_DEGRADED);
    assert_string_equal(f->kind, kind);
    assert_non_null(strstr(f->text, text));
}

TEST(status_adds_up_what_the_leaders_say_of_one_holder_and_prints_its_name_safely)
{
    struct delegation_list l CLEANUP(delegation_list_finish) = {0};
    g_autoptr(GString) text = g_string_new(NULL);
    add_holder(&l, (struct delegation_holder){7, BYTES_NONE, 2, 1, 1, 4200});
    add_holder(&l, (struct delegation_holder){7, bytes_str("a:/mnt\033"), 1, 1, 0, 0});
    delegation_list_text(&l, text);
    assert_string_equal(text->str, "session 7 (a:/mnt?): 3 write delegations, 2 dirty, 1 recalled; "
                                   "others have waited for 4 s\n");
}

TEST(health_names_only_a_holder_that_others_have_waited_for_longer_than_a_lease)
{
    struct delegation_list l CLEANUP(delegation_list_finish) = {0};
    add_holder(&l, (struct delegation_holder){7, bytes_str("a:/mnt"), 1, 1, 1, 1200});
    add_holder(&l, (struct delegation_holder){8, bytes_str("b:/mnt"), 1, 1, 1, 5000});
    g_autoptr(GArray) findings = judge(&l, NOW_S);
    assert_only(findings, "delegation-wait", "b:/mnt (session 8)");
}

/* Session 8 is held up, by a batch for groups 1 and 2. Node n has the one replica of group n. */
static GArray *judge_held_up(bool second_is_led, uint64_t room_of_second)
{
    struct delegation_list l CLEANUP(delegation_list_finish) = {0};
    struct awaited_group awaited[] = {{8, 1}, {8, 2}, {8, 2}, {9, 3}};
    struct group_status replicas[3];
    struct counter rooms[3];
    struct msg_node_status_reply replies[3];
    struct status_node nodes[3];
    struct status_groups groups;
    for (uint32_t i = 0; i < 3; i++) {
        replicas[i] = (struct group_status){.gid = i + 1, .term = 1, .role = ROLE_LEADER};
        rooms[i] = (struct counter){.name = bytes_str("disk_room"),
                                    .value = i == 1 ? room_of_second : GIB(1)};
        replies[i] = (struct msg_node_status_reply){
            .n_groups = 1, .groups = &replicas[i], .n_counters = 1, .counters = &rooms[i]};
        nodes[i] = (struct status_node){i + 1, &replies[i]};
    }
    status_groups_make(&groups, nodes, 3, 1000);
    for (uint32_t i = 0; i < 3; i++)
        g_array_index(groups.all, struct group_view, i).quorum = i != 1 || second_is_led;
    add_holder(&l, (struct delegation_holder){8, bytes_str("b:/mnt"), 1, 1, 1, 40000});
    delegation_list_add_held_up(
        &l, &(struct msg_held_up_list_reply){.n_all = ARRAY_LEN(awaited), .all = awaited});
    GArray *findings = findings_new();
    health_delegation(
        &(struct health_view){.nodes = nodes, .n = 3, .groups = &groups, .delegations = &l},
        findings);
    status_groups_finish(&groups);
    return findings;
}

TEST(health_names_the_group_that_holds_a_mount_up_and_says_what_an_eviction_costs)
{
    g_autoptr(GArray) findings = judge_held_up(false, GIB(1));
    assert_only(findings, "delegation-wait", "waits for group 2, which has no majority");
    assert_only(findings, "delegation-wait",
                "loses those changes: raftfsctl session evict --continue 8");
}

TEST(health_names_the_ways_out_if_a_full_disk_holds_a_mount_up)
{
    g_autoptr(GArray) findings = judge_held_up(true, 0);
    assert_only(findings, "delegation-wait",
                "waits for group 2, which has no space. Remove other files through another mount, "
                "or enlarge the disk. Or end its session");
}

TEST(health_names_all_groups_of_the_batch_if_none_has_a_fault)
{
    g_autoptr(GArray) findings = judge_held_up(true, GIB(1));
    assert_only(findings, "delegation-wait", "waits for group 1 or group 2, from which");
}

TEST(a_loss_in_several_groups_is_reported_once_and_for_a_day)
{
    struct delegation_list l CLEANUP(delegation_list_finish) = {0};
    add_loss(&l, 7, "", 60);
    add_loss(&l, 7, "a:/mnt", 61);
    add_loss(&l, 8, "b:/mnt", UINT64_C(24) * 3600);
    g_autoptr(GArray) findings = judge(&l, NOW_S);
    assert_only(findings, "possible-loss", "a:/mnt (session 7)");
}

TEST(a_loss_after_the_dismissed_one_is_reported)
{
    struct delegation_list l CLEANUP(delegation_list_finish) = {0};
    add_loss(&l, 7, "a:/mnt", 60);
    add_loss(&l, 8, "", 59);
    g_autoptr(GArray) findings = judge(&l, 60);
    assert_only(findings, "possible-loss", "the mount with session 8");
}

T_MAIN()
