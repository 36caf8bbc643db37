/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs while nodes are drained, for their machines are about to be stopped. */
#include "mr/service/service_impl.h"
#include "tests/unit/mr/rig.h"

#include <string.h>
#include <sys/stat.h>

#define FILES 12

/* With nodes that are never taken for dead, however slow this machine is. */
static void begin(struct rig *g, bool first, bool second)
{
    rig_begin(g, 2);
    rig_lead(g, 0);
    g->node[1]->o.lease_ms = g->node[2]->o.lease_ms = 600000;
    g->drained[1] = first;
    g->drained[2] = second;
    rig_mkdir(g, "/in");
    for (int i = 0; i < FILES; i++) {
        char path[20];
        g_snprintf(path, sizeof path, "/in/%d", i);
        rig_put(g, path, "one\n");
    }
    rig_lead(g, 1);
}

/* How many attempts of maps, or of reduces, have begun on the node. */
static unsigned begun_on(struct rig *g, const char *job, enum task_kind kind, uint32_t node)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct state s;
    struct job_record j;
    struct state_task *maps, *reduces;
    uint64_t version;
    unsigned found = 0;
    T_OK(state_init(&s, g->client, NULL));
    T_OK(state_job(&s, &a, bytes_str(job), &j, &version));
    T_OK(state_tasks(&s, &a, bytes_str(job), &j, &maps, &reduces));
    const struct state_task *t = kind == TASK_MAP ? maps : reduces;
    for (uint32_t i = 0; i < (kind == TASK_MAP ? j.maps : j.reduces); i++)
        for (uint32_t k = 0; k < t[i].rec.n_attempts; k++)
            found += t[i].rec.attempts[k].node == node;
    return found;
}

TEST(a_drained_node_gets_no_task)
{
    struct rig g;
    begin(&g, false, true);
    T_OK(rig_submit(&g, "x", "input: /in\nsplit: file\nmap: cat\nreduce: @count\nreduces: 4\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, "x"), "one\t12\n");
    assert_int_equal(begun_on(&g, "x", TASK_MAP, 2) + begun_on(&g, "x", TASK_REDUCE, 2), 0);
    rig_end(&g);
}

/* The only map runs on the second node, and the reduce on the first. */
TEST(a_task_of_a_node_that_is_drained_ends_in_peace_and_its_output_is_read_there)
{
    struct rig g;
    const char *dir = t_tmpdir();
    T_OK(chmod(dir, 0777));
    begin(&g, true, false);
    rig_allow(&g, dir);
    char *spec = g_strdup_printf("input: /in/0\nreduce: @count\nreduces: 1\nmap: touch %s/runs; "
                                 "while [ ! -e %s/go ]; do sleep 0.02; done; cat\n",
                                 dir, dir);
    T_OK(rig_submit(&g, "x", spec));
    T_EVENTUALLY(g_file_test(t_path(dir, "runs"), G_FILE_TEST_EXISTS));
    g.drained[2] = true;
    T_EVENTUALLY(
        strstr(rig_cat(&g, "x", "status"), "\nwaits     all nodes are drained, or jobs are off\n"));
    g.drained[1] = false;
    t_write_file(t_path(dir, "go"), "", 0);
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, "x"), "one\t1\n");
    assert_int_equal(begun_on(&g, "x", TASK_MAP, 1), 0);
    assert_int_equal(begun_on(&g, "x", TASK_MAP, 2), 1);
    assert_int_equal(begun_on(&g, "x", TASK_REDUCE, 1), 1);
    g_free(spec);
    rig_end(&g);
}

TEST(while_all_nodes_are_drained_a_job_waits_and_says_why)
{
    struct rig g;
    begin(&g, true, true);
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\n"));
    T_EVENTUALLY(
        strstr(rig_cat(&g, "x", "status"), "\nwaits     all nodes are drained, or jobs are off\n"));
    g.drained[2] = false; /* it is resumed */
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_null(strstr(rig_cat(&g, "x", "status"), "waits"));
    assert_int_equal(begun_on(&g, "x", TASK_MAP, 1), 0);
    rig_end(&g);
}

TEST(a_task_that_failed_does_not_wait_for_a_drained_node)
{
    struct rig g;
    begin(&g, false, true);
    T_OK(rig_submit(&g, "x", "input: /in\nmap: [ $MR_ATTEMPT != 1 ] || exit 3; cat\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    rig_end(&g);
}

static uint32_t reported_slots(struct rig *g, uint32_t node)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct state s;
    struct worker_record r;
    struct bytes value;
    uint64_t version;
    T_OK(state_init(&s, g->client, NULL));
    T_OK(state_get(&s, &a, key_worker(&a, node), &value, &version));
    return dec_worker_record(value, &a, &r) < 0 ? 0 : r.slots;
}

/* The next job is planned before the workers wake. */
TEST(a_worker_that_falls_asleep_while_jobs_are_off_leaves_its_slots_on_record)
{
    struct rig g;
    begin(&g, true, true);
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\n"));
    T_EVENTUALLY(strstr(rig_cat(&g, "x", "status"), "\nwaits "));
    g.jobs_off = true;
    g.drained[1] = false;
    T_OK(rig_ctl(&g, "x", "kill"));
    T_EVENTUALLY(reported_slots(&g, 1) > 0);
    rig_end(&g);
}

T_MAIN()
