/* SPDX-License-Identifier: Apache-2.0 */
/* How the nodes' lists of refused programs are merged, and what `health` says of them. */
#include "cluster/survey/refused_programs.h"

#include "cluster/base/level.h"
#include "cluster/base/net.h"
#include "tests/lib/t.h"

#define NODES    3
#define MINUTE   UINT64_C(60000)
#define HOUR     (60 * MINUTE)
#define TOO_OLD  (LEVEL_OLDEST - 1)
#define LIST_MAX 4

static struct fake_node {
    struct refused_program list[LIST_MAX];
    unsigned n;
    bool is_down, fails;
    unsigned asked;
} fakes[NODES];

int __wrap_client_query(struct client *c, uint32_t node, unsigned timeout_ms, unsigned type,
                        struct bytes body, unsigned answer_type, struct arena *a, struct bytes *ret,
                        struct errmsg *msg);

int __wrap_client_query(struct client *c UNUSED, uint32_t node, unsigned timeout_ms UNUSED,
                        unsigned type, struct bytes body UNUSED, unsigned answer_type UNUSED,
                        struct arena *a, struct bytes *ret, struct errmsg *msg UNUSED)
{
    struct fake_node *f = &fakes[node - 1];
    struct enc e CLEANUP(enc_finish) = {0};
    assert_int_equal(type, MSG_refused_list);
    f->asked++;
    if (f->fails)
        return -ERR_TIMEOUT;
    enc_refused_list_reply(&e, &(struct msg_refused_list_reply){.n_all = f->n, .all = f->list});
    *ret = arena_copy(a, enc_view(&e));
    return 0;
}

static void forget_all(void)
{
    memset(fakes, 0, sizeof(fakes));
}

static void refuses(uint32_t node, struct refused_program p)
{
    struct fake_node *f = &fakes[node - 1];
    f->list[f->n++] = p;
}

static void ask(struct refused_programs *ret)
{
    struct counter counters[NODES];
    struct msg_node_status_reply replies[NODES];
    struct status_node nodes[NODES];
    for (unsigned i = 0; i < NODES; i++) {
        counters[i] = (struct counter){bytes_str("refused_programs"), fakes[i].n};
        replies[i] = (struct msg_node_status_reply){.n_counters = 1, .counters = &counters[i]};
        nodes[i] = (struct status_node){i + 1, fakes[i].is_down ? NULL : &replies[i]};
    }
    refused_programs_ask(NULL, nodes, NODES, 1000, ret);
}

static struct refused_program program(enum role role, uint64_t silent_ms)
{
    return (struct refused_program){.key = 7,
                                    .machine = 8,
                                    .role = (uint8_t)role,
                                    .level = TOO_OLD,
                                    .silent_ms = silent_ms,
                                    .from = bytes_str("10.0.0.9"),
                                    .version = bytes_str("0.6.0")};
}

/* The text of the notice of that program; NULL: there is none. */
static char *notice_at(unsigned cluster_level, struct refused_program p)
{
    const struct refused_programs one = {.all = &p, .n = 1};
    const struct status_level level = {.level = cluster_level, .next = LEVEL_NEWEST};
    g_autoptr(GArray) findings = findings_new();
    health_refused_programs(&(struct health_view){.level = &level, .refused_programs = &one},
                            findings);
    if (findings->len == 0)
        return NULL;
    const struct finding *f = &g_array_index(findings, struct finding, 0);
    assert_int_equal(findings->len, 1);
    assert_int_equal(f->how, HEALTH_WELL);
    assert_int_equal(f->node, p.node);
    assert_string_equal(f->kind, "too-old");
    return g_strdup(f->text);
}

static bool notice_has(struct refused_program p, const char *part)
{
    g_autofree char *text = notice_at(LEVEL_NEWEST, p);
    return text && strstr(text, part);
}

static bool has_notice(struct refused_program p)
{
    return notice_has(p, "");
}

TEST(only_a_node_that_counts_a_refusal_is_asked)
{
    struct refused_programs all;
    forget_all();
    refuses(2, program(ROLE_CLIENT, 0));
    refuses(3, program(ROLE_CLIENT, 0));
    fakes[2].is_down = true;
    ask(&all);
    assert_int_equal(fakes[0].asked, 0);
    assert_int_equal(fakes[1].asked, 1);
    assert_int_equal(fakes[2].asked, 0);
    refused_programs_finish(&all);
}

TEST(a_program_that_several_nodes_refuse_is_listed_once_with_its_last_call)
{
    struct refused_programs all;
    forget_all();
    refuses(1, program(ROLE_CLIENT, 5000));
    refuses(2, program(ROLE_CLIENT, 1000));
    refuses(3, program(ROLE_CLIENT, 9000));
    ask(&all);
    assert_int_equal(all.n, 1);
    assert_int_equal(all.all[0].silent_ms, 1000);
    assert_true(bytes_eq(all.all[0].from, bytes_str("10.0.0.9")));
    refused_programs_finish(&all);
}

TEST(another_key_machine_or_node_is_another_program)
{
    struct refused_programs all;
    forget_all();
    for (unsigned i = 0; i < LIST_MAX; i++)
        refuses(1, program(ROLE_CLIENT, 0));
    fakes[0].list[1].key++;
    fakes[0].list[2].machine++;
    fakes[0].list[3].node++;
    ask(&all);
    assert_int_equal(all.n, LIST_MAX);
    refused_programs_finish(&all);
}

TEST(a_node_that_fails_to_answer_does_not_hide_the_list_of_the_next)
{
    struct refused_programs all;
    forget_all();
    refuses(1, program(ROLE_CLIENT, 1000));
    refuses(2, program(ROLE_CLIENT, 2000));
    fakes[0].fails = true;
    ask(&all);
    assert_int_equal(all.n, 1);
    assert_int_equal(all.all[0].silent_ms, 2000);
    refused_programs_finish(&all);
}

TEST(a_notice_names_the_machine_the_time_and_the_version)
{
    assert_true(notice_has(program(ROLE_CLIENT, 3500),
                           "the client at 10.0.0.9 was turned away 3 s ago, because it ran 0.6.0"));
}

TEST(a_refused_node_is_named_by_its_id)
{
    struct refused_program p = program(ROLE_NODE, 0);
    p.node = 4;
    assert_true(notice_has(p, "n4 at 10.0.0.9"));
    assert_true(notice_has(p, "restart the node"));
}

TEST(below_the_floor_nobody_is_told_to_upgrade_another_node)
{
    struct refused_program p = program(ROLE_NODE, 0);
    p.node = 4;
    g_autofree char *text = notice_at(TOO_OLD, p);
    T_CONTAINS(text, "stop it, or go back to that version");
}

TEST(only_a_mount_of_the_last_release_is_told_to_restart_in_place)
{
    struct refused_program p = program(ROLE_CLIENT, 0);
    assert_true(notice_has(p, "unmount there"));
    assert_false(notice_has(p, "--restart"));
    p.level = LEVEL_OLDEST;
    assert_true(notice_has(p, "raftfs --restart"));
}

TEST(a_program_without_a_version_is_of_the_first_release)
{
    struct refused_program p = program(ROLE_CLIENT, 0);
    p.version = BYTES_NONE;
    assert_true(notice_has(p, "it ran the first release"));
}

TEST(what_a_program_says_of_itself_cannot_control_the_terminal)
{
    struct refused_program p = program(ROLE_GUEST, 0);
    p.version = p.from = bytes_str("1\033[2J\nwell");
    assert_true(has_notice(p));
    assert_false(notice_has(p, "\033"));
    assert_false(notice_has(p, "\n"));
}

TEST(a_client_is_a_notice_for_a_minute)
{
    assert_true(has_notice(program(ROLE_CLIENT, MINUTE)));
    assert_false(has_notice(program(ROLE_CLIENT, MINUTE + 1)));
}

TEST(a_guest_is_a_notice_for_an_hour)
{
    assert_true(notice_has(program(ROLE_GUEST, HOUR), "the guest at"));
    assert_false(has_notice(program(ROLE_GUEST, HOUR + 1)));
}

T_MAIN()
