/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs that are submitted at level 10, and live to see level 11. */
#include "mr/service/coord/adopt_rules.h"

#include "cluster/base/clock.h"
#include "mr/jobs/old_runs.h"
#include "mr/rules.h"
#include "mr/work_dir.h"
#include "tests/unit/mr/batch.h"

#define KEEP "every: 100ms\n"
/* Prints its input, and a stamp that differs in each execution. */
#define STAMPED "cat $1; cat /proc/sys/kernel/random/uuid\n"

static struct batch b;
static struct state st;
static struct arena arena;

static void begin(void)
{
    batch_begin(&b, 1);
    fake_level(b.g.cluster, LEVEL_OLDEST);
    T_OK(state_init(&st, b.g.client, NULL));
    batch_save(&b, "a", "a\n");
    batch_save(&b, "b", "b\n");
}

static void end(void)
{
    rig_end(&b.g);
    arena_finish(&arena);
    arena = (struct arena){0};
}

static struct coord_job load(void)
{
    struct coord_job j = {.name = bytes_str("x")};
    T_OK(state_job(&st, &arena, j.name, &j.rec, &j.version));
    return j;
}

static void submit(const char *keys)
{
    T_OK(rig_submit(&b.g, "x", arena_printf(&arena, "input: /in\n%s", keys)));
}

/* Returns the first result. */
static const char *begin_incremental(const char *keys)
{
    begin();
    submit(keys);
    assert_string_equal(rig_wait(&b.g, "x"), "kept");
    assert_false(load().rec.new_rules);
    return rig_output(&b.g, "x");
}

static void await_update(void)
{
    T_EVENTUALLY(rig_counter(&b.g, "x", "updates") == 1);
    assert_true(load().rec.new_rules);
}

TEST(a_run_that_has_begun_ends_under_the_old_rules)
{
    begin();
    submit("map: cat\nthen:\nmap: cat\n");
    assert_string_equal(rig_wait(&b.g, "x"), "done");
    struct coord_job j = load();
    const struct coord c = {.state = st};
    fake_level(b.g.cluster, LEVEL_11);
    j.rec.state = JOB_QUEUED; /* as between its stages */
    assert_false(adopt_rules_is_due(&c, &j));
    end();
}

TEST(a_run_that_is_still_queued_gets_the_new_rules)
{
    begin();
    rig_lead(&b.g, 0);
    submit("map: cat\n");
    fake_level(b.g.cluster, LEVEL_11);
    rig_lead(&b.g, 1);
    assert_string_equal(rig_wait(&b.g, "x"), "done");
    assert_true(load().rec.new_rules);
    end();
}

TEST(an_incremental_job_maps_all_its_input_again)
{
    const char *first = begin_incremental(KEEP "map: " STAMPED);
    fake_level(b.g.cluster, LEVEL_11);
    await_update();
    assert_string_not_equal(rig_output(&b.g, "x"), first);
    assert_int_equal(strlen(rig_output(&b.g, "x")), strlen(first));
    end();
}

TEST(an_incremental_job_keeps_its_result_if_that_fails)
{
    const char *first = begin_incremental(KEEP "tries: 1\nmap: cat; [ $MR_ATTEMPT = 1 ]\n");
    fake_level(b.g.cluster, LEVEL_11);
    T_EVENTUALLY(batch_says(&b, "error", "The last result stays"));
    assert_string_equal(rig_output(&b.g, "x"), first);
    end();
}

TEST(an_incremental_job_repeats_no_item)
{
    const char *first = begin_incremental(KEEP "each: file\nmap: " STAMPED);
    fake_level(b.g.cluster, LEVEL_11);
    T_EVENTUALLY(load().rec.new_rules);
    batch_save(&b, "c", "c\n");
    await_update();
    assert_true(g_str_has_prefix(rig_output(&b.g, "x"), first));
    end();
}

/* An upgrade restarts each node, which loses its map output. */
TEST(an_incremental_job_of_items_does_not_run_them_for_its_reduce)
{
    const char *first = begin_incremental(KEEP "each: file\nmap: " STAMPED "reduce: cat\n");
    rig_stop(&b.g, 1);
    fake_level(b.g.cluster, LEVEL_11);
    rig_start(&b.g, 1);
    rig_lead(&b.g, 1);
    T_EVENTUALLY(load().rec.new_rules);
    const uint64_t adopted_ns = clock_wall_ns();
    uint64_t verified_ns;
    const struct coord_job j = load();
    T_EVENTUALLY(state_verified(&st, &arena, j.name, &j.rec, &verified_ns) == 0 &&
                 verified_ns > adopted_ns);
    assert_string_equal(rig_output(&b.g, "x"), first);
    end();
}

TEST(the_next_update_of_a_job_of_items_runs_all_reduces)
{
    begin_incremental(KEEP "each: file\nmap: cat $1\nreduce: sed s/.*/$MR_ATTEMPT/\nreduces: 8\n");
    fake_level(b.g.cluster, LEVEL_11);
    T_EVENTUALLY(load().rec.new_rules);
    batch_save(&b, "c", "c\n");
    await_update();
    assert_string_equal(rig_output(&b.g, "x"), "2\n2\n2\n");
    assert_int_equal(rig_counter(&b.g, "x", "update-maps"), 1);
    end();
}

TEST(a_line_that_names_the_separator_does_not_remain_the_header)
{
    begin();
    batch_save(&b, "a", "sep=,\nx,y\n1,2\n");
    batch_save(&b, "b", "sep=,\ny,x\n4,3\n");
    submit(KEEP "header: yes\nsep: ,\nmap: cut -d, -f1\n");
    assert_string_equal(rig_wait(&b.g, "x"), "kept");
    fake_level(b.g.cluster, LEVEL_11);
    await_update();
    assert_string_equal(rig_sorted(rig_output(&b.g, "x")), "1\n3\n");
    end();
}

TEST(a_resume_runs_only_the_remaining_items_and_has_the_new_rules)
{
    begin();
    submit("each: file\nskip-bad: 1\ntries: 1\nmap: grep a $1 || exit; " STAMPED);
    assert_string_equal(rig_wait(&b.g, "x"), "done");
    const char *first = rig_output(&b.g, "x");
    fake_level(b.g.cluster, LEVEL_11);
    batch_save(&b, "b", "ab\n");
    batch_resume(&b, "done");
    assert_true(load().rec.new_rules);
    assert_true(g_str_has_prefix(rig_output(&b.g, "x"), first));
    end();
}

/* As if the job had so much input that the old rules gave it three reduces. */
static void begin_with_three_reduces(void)
{
    begin_incremental(KEEP "map: cat\nreduce: wc -l\nreduces: 3\n");
    rig_lead(&b.g, 0);
    struct coord_job j = load();
    j.rec.spec = bytes_str("input: /in\n" KEEP "map: cat\nreduce: wc -l\n");
    T_OK(state_put_job(&st, j.name, &j.rec, j.version));
    fake_level(b.g.cluster, LEVEL_11);
}

static void expect_one_reduce(void)
{
    rig_lead(&b.g, 1);
    await_update();
    assert_string_equal(rig_output(&b.g, "x"), "2\n");
    assert_false(rig_exists(&b.g, "/jobs/x/out/part-00001"));
    assert_false(rig_exists(&b.g, "/jobs/x/.work-1/r-00001.1"));
    end();
}

TEST(the_reduce_command_of_an_incremental_job_then_runs_once)
{
    begin_with_three_reduces();
    assert_true(rig_exists(&b.g, "/jobs/x/.work-1/r-00001.1"));
    expect_one_reduce();
}

TEST(another_coordinator_completes_an_interrupted_change)
{
    int rc = -1;
    for (unsigned n = 1; rc < 0; n++) {
        begin_with_three_reduces();
        struct door door = {.client = b.g.client, .volume = b.g.v};
        g_autoptr(GPtrArray) searches = g_ptr_array_new();
        struct coord c = {.s = b.g.node[1], .door = &door, .state = st, .searches = searches};
        struct coord_job j = load();
        T_OK(job_parse_stage(&j.rec, 0, &j.spec, NULL));
        fake_fail_write(b.g.client, n, -ERR_TIMEOUT);
        rc = adopt_rules(&c, &j);
        fake_fail_write(b.g.client, 0, 0);
        assert_int_equal(load().rec.new_rules, rc == 0);
        spec_destroy(j.spec);
        arena_finish(&c.arena);
        expect_one_reduce();
    }
}

TEST(only_active_jobs_with_commands_are_listed_for_the_upgrade)
{
    g_autoptr(GPtrArray) lines = g_ptr_array_new_with_free_func(g_free);
    begin_incremental(KEEP "map: cat\n");
    T_OK(rig_submit(&b.g, "ended", "input: /in\nmap: cat\n"));
    assert_string_equal(rig_wait(&b.g, "ended"), "done");
    rig_lead(&b.g, 0);
    T_OK(rig_submit(&b.g, "built-in", "input: /in\nmap: @words\n"));
    T_OK(rig_submit(&b.g, "later", "input: /in\nmap: @words\nthen:\nreduce: uniq\n"));
    T_OK(old_runs_with_user_code(b.g.client, 0, lines));
    assert_int_equal(lines->len, 2);
    T_CONTAINS(lines->pdata[0], "/jobs/later ");
    T_CONTAINS(lines->pdata[1], "incremental");
    end();
}

T_MAIN()
