/* SPDX-License-Identifier: Apache-2.0 */
/* What health and `node drain` make of the detours that nodes report. */
#include "cluster/survey/detours.h"

#include "tests/lib/t.h"

#define REPORTS 12

static struct detours detours;

static void report(uint32_t target, uint32_t node, const char *name, uint32_t via)
{
    static struct detour_report all[4][REPORTS];
    struct msg_detour_list_reply *list = &detours.of[target - 1].list;
    detours.n = MAX(detours.n, target);
    detours.of[target - 1].target = target;
    list->all = all[target - 1];
    list->all[list->n_all++] = (struct detour_report){node, via, bytes_str(name)};
}

static GArray *judge(void)
{
    GArray *findings = findings_new();
    health_detours(&(struct health_view){.detours = &detours}, findings, findings);
    return findings;
}

/* In a cluster in which the first n nodes answer. */
static bool is_needed(uint32_t node, unsigned n)
{
    static const struct msg_node_status_reply reply;
    struct status_node nodes[4];
    for (unsigned i = 0; i < ARRAY_LEN(nodes); i++)
        nodes[i] = (struct status_node){i + 1, i < n ? &reply : NULL};
    return detours_need(
        &detours, &(struct status_groups){.nodes = nodes, .n_nodes = ARRAY_LEN(nodes)}, node, NULL);
}

TEST(a_link_that_both_nodes_report_is_named_once)
{
    detours = (struct detours){0};
    report(1, 2, "", 3);
    report(2, 1, "", 3);
    report(2, 1, "", 4);
    g_autoptr(GArray) findings = judge();
    assert_int_equal(findings->len, 1);
    assert_string_equal(g_array_index(findings, struct finding, 0).text,
                        "n1 reaches n2 only through n3; check the network between them");
}

TEST(clients_beyond_ten_are_only_counted)
{
    detours = (struct detours){0};
    for (unsigned i = 0; i < REPORTS; i++)
        report(1, 0, "a mount", 2);
    g_autoptr(GArray) findings = judge();
    assert_int_equal(findings->len, 11);
    assert_true(g_str_has_suffix(g_array_index(findings, struct finding, 10).text, ": 2"));
}

TEST(a_third_node_is_needed_unless_another_one_reaches_both_ends)
{
    detours = (struct detours){0};
    report(1, 0, "a mount", 2);
    assert_false(is_needed(2, 3));
    report(3, 0, "a mount", 2);
    assert_true(is_needed(2, 3));
    assert_false(is_needed(3, 3));
    assert_false(is_needed(2, 4));
}

T_MAIN()
