/* SPDX-License-Identifier: Apache-2.0 */
/* What `health` says of healing (health_heal.h), in a cluster that n1 leads and where n2 is down. */
#include "cluster/survey/health/health_heal.h"

#include "cluster/base/proto/heal_state.h"
#include "cluster/base/proto/zones.h"
#include "tests/lib/t.h"

#define NODES 5

struct play {
    unsigned n;
    uint64_t after_s[NODES];
    struct heal_state state;
    uint32_t drained;
    const char *zones; /* a letter for each node; NULL: they have none */
};

static struct play n2_is(enum heal_phase phase, uint32_t down_s)
{
    return (struct play){
        .n = NODES,
        .after_s = {1800, 1800, 1800, 1800, 1800},
        .state = {.n_nodes = 1, .nodes = {{2, (uint8_t)phase, down_s * 1000}}},
    };
}

static void says(const struct play *p, const char *text)
{
    CLEANUP(enc_finish) struct enc value = {0};
    struct counter counters[NODES];
    struct msg_node_status_reply replies[NODES];
    struct status_node nodes[NODES];
    struct member members[NODES];
    struct kv_record records[NODES + 1];
    char names[NODES][ZONE_RECORD_MAX];
    uint32_t n_records = 1;
    for (uint32_t i = 0; i < p->n; i++) {
        counters[i] = (struct counter){bytes_str("heal_after_s"), p->after_s[i]};
        replies[i] = (struct msg_node_status_reply){.n_counters = 1, .counters = &counters[i]};
        nodes[i] = (struct status_node){.node = i + 1, .reply = i == 1 ? NULL : &replies[i]};
        members[i] = (struct member){.node = i + 1, .roles = MEMBER_VOTER};
        if (i + 1 == p->drained)
            members[i].roles |= MEMBER_DRAINED;
        if (p->zones)
            records[n_records++] =
                (struct kv_record){zone_record_name(i + 1, names[i]), 1, bytes_of(&p->zones[i], 1)};
    }
    heal_state_encode(&p->state, &value);
    records[0] = (struct kv_record){bytes_str(HEAL_RECORD), 1, enc_view(&value)};
    const struct health_view v = {
        .nodes = nodes,
        .n = p->n,
        .groups = &(struct status_groups){0},
        .level = &(struct status_level){0},
        .members = &(struct msg_members_reply){.leader = 1, .n_members = p->n, .members = members},
        .records = &(struct msg_record_list_reply){.n_records = n_records, .records = records},
    };
    g_autoptr(GArray) findings = findings_new();
    g_autoptr(GString) out = g_string_new(NULL);
    health_judge_healing(&v, findings);
    for (guint i = 0; i < findings->len; i++) {
        const struct finding *f = &g_array_index(findings, struct finding, i);
        assert_int_equal(f->how, HEALTH_WELL);
        g_string_append_printf(out, "%s\n", f->text);
    }
    assert_string_equal(out->str, text);
}

TEST(it_says_when_healing_begins)
{
    const struct play p = n2_is(HEAL_WAITING, 610);
    says(&p, "n2: unless it returns, healing begins in 20m (heal-after 30m)\n");
}

/* The record of the nodes that are down lags behind by a moment. */
TEST(a_node_that_answers_is_not_expected_back)
{
    struct play p = n2_is(HEAL_WAITING, 3);
    p.state.nodes[0].node = 3;
    says(&p, "");
}

TEST(it_promises_no_healing_to_three_nodes)
{
    struct play p = n2_is(HEAL_WAITING, 610);
    p.n = 3;
    says(&p, "n2 must be started or replaced: no other node can take its place\n");
}

TEST(groups_that_fare_alike_share_a_line)
{
    struct play p = n2_is(HEAL_DUE, 1800);
    p.state.groups[p.state.n_groups++] = (struct heal_group){1, HEAL_REBUILDING, 2, 4};
    p.state.groups[p.state.n_groups++] = (struct heal_group){2, HEAL_NO_SPACE, 2, 0};
    p.state.groups[p.state.n_groups++] = (struct heal_group){3, HEAL_REBUILDING, 2, 5};
    says(&p, "n2: healing rebuilds its replicas of groups 1 on n4, 3 on n5\n"
             "n2 cannot be healed in group 2: no other node has the space; remove files, or add a "
             "node: raftfsctl node add\n");
}

TEST(a_pause_names_the_nodes_that_cause_it)
{
    struct play p = n2_is(HEAL_WAITING, 10);
    p.state.pause = HEAL_PAUSED_NODES;
    p.state.nodes[p.state.n_nodes++] = (struct heal_node){4, HEAL_DONE};
    p.state.nodes[p.state.n_nodes++] = (struct heal_node){5, HEAL_DRAINED};
    says(&p, "healing is paused while several nodes are down (n2, n5); start them, or replace "
             "those that are lost\n");
}

TEST(it_says_that_healing_is_off_and_whose_setting_holds)
{
    struct play p = n2_is(HEAL_WAITING, 10);
    p.after_s[0] = 0;
    says(&p, "healing is off (heal-after never), so no replica is rebuilt automatically; see "
             "raftfs.conf(5)\n"
             "heal-after is 30m on n3, and never on n1, whose value applies while it leads group "
             "0; give all nodes the same\n");
}

TEST(it_promises_no_healing_to_a_node_that_has_just_been_drained)
{
    struct play p = n2_is(HEAL_WAITING, 10);
    p.drained = 2;
    says(&p, "");
}

TEST(the_only_node_of_one_of_three_zones_is_named_before_it_fails)
{
    struct play p = n2_is(HEAL_DRAINED, 0);
    p.zones = "aabbc";
    says(&p, "n5 is the only node of zone c, so healing would pause if it failed; add a second "
             "node there: raftfsctl node add --zone c\n");
    p.zones = "aabcd"; /* three zones would be left */
    says(&p, "");
    p.zones = "abc"; /* no node could take over anyway */
    p.n = 3;
    says(&p, "");
}

T_MAIN()
