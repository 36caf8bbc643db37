/* SPDX-License-Identifier: Apache-2.0 */
/* A job whose commands lose data does not end `done`: in a pipeline, or in a reduce that sees only a part. */
#include "mr/jobs/text.h"
#include "mr/service/coord/plan.h"
#include "mr/service/coord/task_error.h"
#include "tests/unit/mr/rig.h"

#define HALF "sh -c 'head -n 1; exit 3' | cat\n"

static struct rig g;

static void begin(void)
{
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "1\n0\n2\n");
}

static const char *finish(const char *keys, const char *state)
{
    g_autofree char *spec = g_strconcat("input: /in\ntries: 1\n", keys, NULL);
    if (rig_submit(&g, "x", spec) < 0)
        fail_msg("%s", rig_cat(&g, NULL, "last-error"));
    if (strcmp(rig_wait(&g, "x"), state) != 0)
        fail_msg("not %s: %s%s", state, keys, rig_cat(&g, "x", "status"));
    return strcmp(state, "done") == 0 ? rig_output(&g, "x") : rig_cat(&g, "x", "error");
}

static struct spec *parse(const char *keys)
{
    g_autofree char *text = g_strconcat("input: /in\n", keys, NULL);
    struct spec *s;
    struct errmsg msg;
    T_OK_MSG(spec_parse("spec", text, strlen(text), &s, &msg), &msg);
    return s;
}

/* --- pipelines -------------------------------------------------------------------------------- */

TEST(a_failure_before_a_pipe_fails_each_kind_of_command)
{
    static const char *const specs[] = {
        "map: " HALF,
        "reduce: " HALF,
        "reduce: cat\ncombine: " HALF,
        "each: file\nmap: <\"$1\" " HALF,
        "each: line\nmap: echo \"$1\" | " HALF,
        "feed: files\nmap: cat in/* | " HALF,
        "feed: files\nreduce: cat in/* | " HALF,
        "map: cat\nthen:\ntries: 1\nmap: " HALF,
        "cpu: 1m\nmap: true; " HALF "  true\n",
    };
    begin();
    for (size_t i = 0; i < ARRAY_LEN(specs); i++) {
        const char *error = finish(specs[i], "failed");
        T_CONTAINS(error, "exit status 3 of \"");
        T_CONTAINS(error, "exit 3'\" (if that is no failure, write ok-exit: 0 3)");
    }
    rig_end(&g);
}

TEST(ok_exit_and_pipefail_no_allow_a_failure_before_a_pipe)
{
    begin();
    assert_string_equal(finish("ok-exit: 0 3\nmap: " HALF, "done"), "1\n");
    assert_string_equal(finish("pipefail: no\nmap: " HALF, "done"), "1\n");
    T_CONTAINS(finish("pipefail: no\nmap: no-such | cat\n", "failed"), "command not found");
    T_CONTAINS(finish("ok-exit: 0 1\nmap: false | grep 1\n", "failed"),
               "exit status 1 of \"false\"");
    rig_end(&g);
}

TEST(skip_bad_finds_what_fails_before_a_pipe)
{
    begin();
    assert_string_equal(finish("skip-bad: 1\nmap: awk '$1 == 0 { exit 2 } 1' | sort -r\n", "done"),
                        "2\n1\n");
    T_CONTAINS(rig_read(&g, "/jobs/x/skipped"), "exit status 2\t0\n");
    assert_string_equal(
        finish("skip-bad: 1\neach: line\nmap: awk \"BEGIN { print $1; exit !$1 }\" | cat\n",
               "done"),
        "1\n2\n");
    rig_end(&g);
}

/* --- reduces ---------------------------------------------------------------------------------- */

static unsigned reduces_of(const char *keys, bool old_rules)
{
    struct spec *s CLEANUP(spec_destroy) = parse(keys);
    s->old_rules = old_rules;
    return plan_command_reduces(s, MIB(200), 12);
}

TEST(a_reduce_command_runs_once_unless_the_spec_says_otherwise)
{
    assert_int_equal(reduces_of("reduce: wc -l\n", false), 1);
    assert_int_equal(reduces_of("sort: -u -k2,2\nreduce: wc -l\n", false), 1);
    assert_int_equal(reduces_of("feed: files\nmap: @words\nreduce: wc -l in/*\n", false), 1);
    assert_int_equal(reduces_of("reduce: uniq -c\nreduces: auto\n", false), 12);
    assert_int_equal(reduces_of("reduce: uniq -c\npartition: hash\n", false), 4);
    assert_int_equal(reduces_of("reduce: wc -l\n", true), 4);
    begin();
    assert_string_equal(finish("feed: files\nmap: cat in/*\nreduce: cat in/* | wc -l\n", "done"),
                        "3\n");
    rig_end(&g);
}

static bool advises_auto(const char *keys, uint64_t input, const char *reason)
{
    struct spec *s CLEANUP(spec_destroy) = parse(keys);
    const struct job_record j = {.state = JOB_RUNNING, .reduces = 1, .input_bytes = input};
    struct task_record t = {.kind = TASK_REDUCE, .failures = 1, .n_attempts = 1};
    t.attempts[0] =
        (struct attempt_record){.state = ATTEMPT_FAILED, .text = bytes_str(reason ? reason : "")};
    g_autoptr(GString) text = g_string_new(NULL);
    if (reason)
        task_error_text(text, bytes_str("x"), s, &j, &t);
    else
        text_plan(text, s, &j, NULL, 0);
    return strstr(text->str, "write reduces: auto");
}

TEST(reduces_auto_is_suggested_only_where_it_would_help)
{
    assert_true(advises_auto("reduce: uniq -c\n", MIB(65), NULL));
    assert_false(advises_auto("reduce: uniq -c\n", MIB(64), NULL));
    assert_false(advises_auto("reduce: uniq -c\nreduces: 1\n", MIB(65), NULL));
    assert_false(advises_auto("reduce: @count\n", MIB(65), NULL));
    assert_true(
        advises_auto("reduce: sort\n", MIB(65), "exit status 2\nsort: No space left on device\n"));
    assert_true(advises_auto("reduce: ./r.py\n", MIB(65), "exit status 1\nMemoryError\n"));
    assert_false(advises_auto("reduce: ./r.py\n", MIB(65), "exit status 1\nKeyError\n"));
}

T_MAIN()
