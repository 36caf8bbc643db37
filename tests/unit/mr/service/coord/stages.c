/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs of several stages. */
#include "mr/service/coord/coord_impl.h"
#include "mr/stage.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

/* --- the text --------------------------------------------------------------------------------- */

static struct spec *good(const char *text, unsigned stage)
{
    struct spec *s;
    struct errmsg msg;
    T_OK_MSG(spec_parse("wc.job", text, strlen(text), &s, &msg), &msg);
    spec_destroy(s);
    T_OK_MSG(spec_parse_stage("wc.job", text, strlen(text), stage, &s, &msg), &msg);
    return s;
}

static void bad(const char *text, const char *want)
{
    struct spec *s;
    struct errmsg msg;
    T_ERR(ERR_CONFIG, spec_parse("wc.job", text, strlen(text), &s, &msg));
    assert_string_equal(msg.text, want);
}

#define FIRST "input: /a\nmap: cat\n"

TEST(each_stage_has_keys_of_its_own)
{
    const char *text = FIRST "tries: 2\n\nthen:\nmap: rev\nthen:\nreduce: @count\ntries: 7\n";
    struct spec *second CLEANUP(spec_destroy) = good(text, 1);
    struct spec *third CLEANUP(spec_destroy) = good(text, 2);
    assert_int_equal(second->stages, 3);
    assert_string_equal(second->map.text, "rev");
    assert_null(second->reduce.text);
    assert_int_equal(second->tries, 4);
    assert_int_equal(third->reduce.builtin, BUILTIN_COUNT);
    assert_int_equal(third->tries, 7);
}

TEST(what_is_said_of_the_whole_job_holds_in_each_stage)
{
    const char *text = FIRST "priority: 3\nthen:\nmap: rev\nthen:\nmap: cat\noutput: /x\n";
    for (unsigned i = 0; i < 3; i++) {
        struct spec *s CLEANUP(spec_destroy) = good(text, i);
        assert_int_equal(s->priority, 3);
        assert_string_equal(s->output, "/x");
    }
}

TEST(only_the_result_is_compressed)
{
    const char *text = FIRST "out-format: gz\nthen:\nmap: rev\n";
    struct spec *first CLEANUP(spec_destroy) = good(text, 0);
    struct spec *last CLEANUP(spec_destroy) = good(text, 1);
    assert_int_equal(first->out_compression, COMPRESSION_NONE);
    assert_int_equal(last->out_compression, COMPRESSION_GZ);
}

TEST(errors_in_any_stage_name_their_line)
{
    bad(FIRST "then:\nmap: cat\nthen:\nmpa: cat\n",
        "wc.job:6: mpa: unknown key (did you mean \"map\"?)");
    bad(FIRST "then:\ntries: 3\n\nthen:\nmap: cat\n",
        "wc.job:6: map: missing (a job needs map or reduce, for example map: @words)");
    bad(FIRST "then:\nmap: cat\nmap: rev\n", "wc.job:5: map: given twice (first in line 4)");
    bad(FIRST "then:\ninput: /b\nmap: cat\n", "wc.job:4: input: only allowed in the first stage; "
                                              "later stages read the output of the previous one");
    bad(FIRST "then: map: cat\n",
        "wc.job:3: then: takes no value; the keys of the next stage follow without indentation");
    bad(FIRST "then:\nreduce: @join\n",
        "wc.job:4: reduce: @join needs two inputs, and a later stage has only one");
}

TEST(what_is_said_of_the_whole_job_stands_in_its_first_or_last_stage)
{
    bad(FIRST "then:\noutput: /x\nmap: cat\nthen:\nmap: cat\n",
        "wc.job:4: output: applies to the whole job, and belongs in its first or last stage");
    bad(FIRST "output: /x\nthen:\nmap: cat\noutput: /x\n",
        "wc.job:6: output: given twice (first in line 3)");
}

TEST(a_job_of_several_stages_cannot_be_incremental_and_the_error_says_what_to_do)
{
    bad(FIRST "mode: keep\nthen:\nmap: cat\n",
        "wc.job:3: mode: an incremental job can have only one stage (write a job for each; the "
        "second has input: /jobs/FIRST/out)");
}

/* --- the job ---------------------------------------------------------------------------------- */

static void begin(struct rig *g, unsigned nodes)
{
    rig_begin(g, nodes);
    rig_put(g, "/in", "b 1\na 1\nb 1\nc 1\nc 1\nc 1\n");
}

static void expect_end(struct rig *g, const char *name, const char *want)
{
    const char *end = rig_wait(g, name);
    if (strcmp(end, want) != 0)
        fail_msg("%s: %s, not %s: %s", name, end, want, rig_cat(g, name, "error"));
}

#define THREE                                                                                      \
    "input: /in\nsep: SPACE\nreduce: @count\nreduces: 3\n"                                         \
    "then:\nmap: awk '$2 > 1 { print $2 \"\\t\" $1 }'\n"                                           \
    "then:\nreduce: @sort -k1,1nr\nreduces: 1\n"

TEST(each_stage_reads_what_the_one_before_it_has_made)
{
    struct rig g;
    begin(&g, 2);
    T_OK(rig_submit(&g, "top", THREE));
    expect_end(&g, "top", "done");
    assert_string_equal(rig_output(&g, "top"), "3\tc\n2\tb\n");
    rig_end(&g);
}

TEST(the_files_of_a_job_tell_which_stage_they_are_about)
{
    struct rig g;
    begin(&g, 1);
    T_OK(rig_submit(&g, "top", "input: /in\nmap: cat\nthen:\nmap: echo hi >&2; cat\n"));
    expect_end(&g, "top", "done");
    T_CONTAINS(rig_cat(&g, "top", "status"), "\nstage     2 of 2\n");
    T_CONTAINS(rig_cat(&g, "top", "status"), "\nrun       1\n");
    T_CONTAINS(rig_cat(&g, "top", "progress"), "done  stage 2/2  map 1/1");
    T_CONTAINS(rig_cat(&g, "top", "plan"), "m-00000    /in bytes 0-23");
    T_CONTAINS(rig_cat(&g, "top", "plan"), "\nthen\nmap        echo hi");
    T_CONTAINS(rig_cat(&g, "top", "plan"), "2-m-00000    stage-1/part-00000 bytes 0-23");
    assert_int_equal(rig_counter(&g, "top", "raftfs\tmap-input-records"),
                     rig_counter(&g, "top", "2-raftfs\tmap-input-records"));
    assert_string_equal(rig_read(&g, "/jobs/top/tasks/2-m-00000/1/stderr"), "hi\n");
    rig_end(&g);
}

TEST(a_failure_names_the_task_of_its_stage)
{
    struct rig g;
    begin(&g, 1);
    T_OK(rig_submit(&g, "bad", "input: /in\nmap: cat\nthen:\ntries: 1\nmap: exit 3\n"));
    expect_end(&g, "bad", "failed");
    T_CONTAINS(rig_cat(&g, "bad", "error"), "of map task 2-m-00000\ncommand: exit 3\n");
    T_CONTAINS(rig_cat(&g, "bad", "status"), "\nstage     2 of 2\n");
    assert_false(rig_exists(&g, "/jobs/bad/out"));
    rig_end(&g);
}

TEST(a_check_plans_the_first_stage_and_shows_the_others)
{
    struct rig g;
    begin(&g, 1);
    T_OK(rig_submit(&g, "top", "mode: check\n" THREE));
    expect_end(&g, "top", "done");
    T_CONTAINS(rig_cat(&g, "top", "plan"), "reduces    3\nmaps       1\nm-00000    /in");
    T_CONTAINS(rig_cat(&g, "top", "plan"),
               "\nthen\nmap        @identity\nreduce     @sort -k1,1nr\n");
    T_CONTAINS(rig_cat(&g, "top", "plan"), "reduces    not planned yet");
    rig_end(&g);
}

static bool has_hidden(struct rig *g, const char *job)
{
    bool any = false;
    for (int i = 1; i <= 3; i++) {
        char path[80];
        g_snprintf(path, sizeof path, i == 1 ? "/jobs/%s/.work-1" : "/jobs/%s/.work-1.%d", job, i);
        any |= rig_exists(g, path);
    }
    return any;
}

TEST(nothing_is_left_between_the_stages_of_a_job_that_has_ended)
{
    struct rig g;
    begin(&g, 1);
    T_OK(rig_submit(&g, "top", THREE));
    expect_end(&g, "top", "done");
    T_EVENTUALLY(!has_hidden(&g, "top"));
    T_OK(rig_submit(&g, "top", "input: /in\nmap: cat\n")); /* its run has the next number */
    expect_end(&g, "top", "done");
    T_CONTAINS(rig_read(&g, "/jobs/.history/top.1/status"), "\nstage     3 of 3\n");
    T_CONTAINS(rig_cat(&g, "top", "status"), "\nrun       2\n");
    rig_end(&g);
}

/* The state in which a coordinator leaves a job that dies between two stages. */
static bool is_in_stage(struct rig *g, const char *name, unsigned stage)
{
    struct state st;
    struct arena a CLEANUP(arena_finish) = {0};
    struct job_record j;
    uint64_t version;
    T_OK(state_init(&st, g->client, NULL));
    T_OK(state_job(&st, &a, bytes_str(name), &j, &version));
    return stage_of(j.epoch) == stage;
}

TEST(other_nodes_go_on_in_the_stage_where_the_coordinator_died)
{
    struct rig g;
    begin(&g, 3);
    T_OK(rig_submit(&g, "top", THREE));
    for (unsigned i = 1; i < 3; i++) {
        T_EVENTUALLY(is_in_stage(&g, "top", i) || rig_output(&g, "top"));
        rig_lead(&g, i + 1);
        rig_stop(&g, i);
    }
    expect_end(&g, "top", "done");
    assert_string_equal(rig_output(&g, "top"), "3\tc\n2\tb\n");
    rig_end(&g);
}

TEST(a_job_that_has_begun_waits_for_no_other_one_again)
{
    struct rig g;
    const char *dir = t_tmpdir();
    T_OK(chmod(dir, 0777));
    begin(&g, 1);
    rig_allow(&g, dir);
    T_OK(rig_submit(&g, "first", "input: /in\nmap: cat\n"));
    expect_end(&g, "first", "done");
    char *spec = g_strdup_printf(
        "after: first\ninput: /jobs/first/out\nmap: until [ -e %s/go ]; do sleep 0.02; done; cat\n"
        "then:\nmap: head -n 1\n",
        dir);
    T_OK(rig_submit(&g, "second", spec));
    g_free(spec);
    T_EVENTUALLY(strstr(rig_cat(&g, "second", "status"), "state     running"));
    T_OK(rig_submit(&g, "first", "input: /in\ntries: 1\nmap: exit 3\n"));
    expect_end(&g, "first", "failed");
    t_write_file(t_path(dir, "go"), "", 0);
    expect_end(&g, "second", "done");
    assert_string_equal(rig_output(&g, "second"), "b 1\n");
    rig_end(&g);
}

TEST(bad_records_are_kept_for_each_stage)
{
    struct rig g;
    begin(&g, 1);
    T_OK(rig_submit(&g, "x",
                    "input: /in\nskip-bad: 1\nmap: awk '/^a/ { exit 1 } 1'\n"
                    "then:\nskip-bad: 2\nmap: awk '/^b/ { exit 1 } 1'\n"
                    "then:\nmap: cat\n"));
    expect_end(&g, "x", "done");
    assert_string_equal(rig_output(&g, "x"), "c 1\nc 1\nc 1\n");
    T_CONTAINS(rig_read(&g, "/jobs/x/skipped"), "a 1\n");
    T_CONTAINS(rig_read(&g, "/jobs/x/2-skipped"), "b 1\n");
    rig_end(&g);
}

TEST(a_job_is_killed_in_any_stage)
{
    struct rig g;
    begin(&g, 1);
    T_OK(rig_submit(&g, "slow", "input: /in\nmap: cat\nthen:\nmap: cat; sleep 1000\n"));
    T_EVENTUALLY(is_in_stage(&g, "slow", 1));
    T_OK(rig_ctl(&g, "slow", "kill"));
    expect_end(&g, "slow", "killed");
    T_EVENTUALLY(!has_hidden(&g, "slow"));
    rig_end(&g);
}

T_MAIN()
