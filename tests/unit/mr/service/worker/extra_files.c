/* SPDX-License-Identifier: Apache-2.0 */
/* Files that the commands of a job leave in $MR_OUT. */
#include "mr/service/service_impl.h"
#include "tests/unit/mr/rig.h"

#include <string.h>

static void begin(struct rig *g)
{
    rig_begin(g, 2);
    rig_mkdir(g, "/in");
    rig_put(g, "/in/a", "one\n");
    rig_put(g, "/in/b", "two\n");
}

static const char *run(struct rig *g, const char *spec)
{
    if (rig_submit(g, "x", spec) < 0)
        return rig_cat(g, NULL, "last-error");
    const char *end = rig_wait(g, "x");
    return strcmp(end, "done") == 0 ? "done" : rig_cat(g, "x", "error");
}

TEST(what_maps_and_reduces_write_there_is_in_the_result)
{
    struct rig g;
    begin(&g);
    assert_string_equal(run(&g, "input: /in\nsplit: file\n"
                                "map: mkdir -p $MR_OUT/m; tee $MR_OUT/m/${MR_INPUT##*/}.txt\n"
                                "reduce: cat >$MR_OUT/all\nreduces: 1\n"),
                        "done");
    assert_string_equal(rig_read(&g, "/jobs/x/out/m/a.txt"), "one\n");
    assert_string_equal(rig_read(&g, "/jobs/x/out/m/b.txt"), "two\n");
    assert_string_equal(rig_sorted(rig_read(&g, "/jobs/x/out/all")), "one\ntwo\n");
    assert_string_equal(rig_read(&g, "/jobs/x/out/part-00000"), "");
    assert_int_equal(rig_counter(&g, "x", "raftfs\textra-files"), 3);
    rig_end(&g);
}

TEST(only_files_of_attempts_that_won_are_there)
{
    struct rig g;
    begin(&g);
    assert_string_equal(run(&g,
                            "input: /in\nsplit: file\nmap: echo x >$MR_OUT/$MR_TASK.$MR_ATTEMPT;"
                            " [ $MR_ATTEMPT = 2 ]\n"),
                        "done");
    assert_false(rig_exists(&g, "/jobs/x/out/m-00000.1"));
    assert_true(rig_exists(&g, "/jobs/x/out/m-00000.2"));
    assert_true(rig_exists(&g, "/jobs/x/out/m-00001.2"));
    rig_end(&g);
}

/* Node 2 only coordinates, so all attempts run on node 1 and none gets a backup. Node 1 restarts
 * while the second reduce hangs, and the map's first output is lost with it. */
TEST(of_a_map_that_ran_again_only_the_files_that_count_are_there)
{
    struct rig g;
    begin(&g);
    rig_lead(&g, 0);
    g.drained[2] = true;
    g.node[2]->o.lease_ms = 600000; /* a slow node 1 is not taken for dead */
    rig_lead(&g, 2);
    T_OK(rig_submit(&g, "x",
                    "input: /in/a\nreduces: 2\nmap: touch $MR_OUT/$MR_ATTEMPT; cat\n"
                    "reduce: [ $MR_PARTITION = 0 -o $MR_ATTEMPT -gt 1 ] || sleep 600\n"));
    T_EVENTUALLY(strstr(rig_cat(&g, "x", "status"), "reduces   2 done 1 running 1"));
    rig_stop(&g, 1);
    rig_start(&g, 1);
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_false(rig_exists(&g, "/jobs/x/out/1"));
    assert_true(rig_exists(&g, "/jobs/x/out/2"));
    rig_end(&g);
}

TEST(two_tasks_that_write_one_name_are_both_named)
{
    struct rig g;
    begin(&g);
    const char *error = run(&g, "input: /in\nsplit: file\nmap: cat >$MR_OUT/same\n");
    assert_non_null(strstr(error, "MR_OUT/same was written by m-0000"));
    assert_non_null(strstr(error, "m-00000"));
    assert_non_null(strstr(error, "m-00001"));
    assert_false(rig_exists(&g, "/jobs/x/out"));
    error = run(&g, "input: /in\nsplit: file\n"
                    "map: [ $MR_TASK = m-00000 ] && echo >$MR_OUT/d || { mkdir $MR_OUT/d; "
                    "echo >$MR_OUT/d/f; }\n");
    assert_non_null(strstr(error, "MR_OUT/d was written by m-00000 and by m-00001"));
    rig_end(&g);
}

TEST(what_cannot_be_published_fails_the_task_with_its_name)
{
    static const struct {
        const char *map, *want;
    } cases[] = {
        {"ln -s /etc/passwd $MR_OUT/p", "MR_OUT/p is neither a file nor a directory"},
        {"rmdir $MR_OUT; ln -s /tmp $MR_OUT", "MR_OUT cannot be read: "},
        {"mkfifo $MR_OUT/p", "MR_OUT/p is neither a file nor a directory"},
        {"echo >$MR_OUT/part-00000", "MR_OUT/part-00000 has a name that is reserved"},
        {"for i in 1 2 3; do head -c 900K /dev/zero >$MR_OUT/$i; done",
         "exceed 2 MiB together (the disk limit is reached)"},
    };
    struct rig g;
    begin(&g);
    for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
        char *spec = g_strdup_printf("input: /in/a\ntries: 1\ndisk: 2M\nmap: %s\n", cases[i].map);
        const char *error = run(&g, spec);
        if (!strstr(error, cases[i].want))
            fail_msg("%s: %s", cases[i].map, error);
        g_free(spec);
    }
    rig_end(&g);
}

TEST(they_go_where_output_says_and_are_replaced_with_the_result)
{
    struct rig g;
    begin(&g);
    rig_mkdir(&g, "/r");
    const char *spec = "input: /in\nsplit: file\nmap: mkdir $MR_OUT/d; cat >$MR_OUT/d/$MR_TASK\n"
                       "output: /r/result\noverwrite: yes\n";
    assert_string_equal(run(&g, spec), "done");
    assert_string_equal(rig_read(&g, "/r/result/d/m-00000"), "one\n");
    rig_put(&g, "/in/a", "new\n");
    assert_string_equal(run(&g, spec), "done");
    assert_string_equal(rig_read(&g, "/r/result/d/m-00000"), "new\n");
    assert_string_equal(rig_read(&g, "/jobs/x/replaced/d/m-00000"), "one\n");
    rig_put(&g, "/r/result/mine", "");
    assert_int_equal(rig_submit(&g, "x", spec), -EINVAL);
    assert_non_null(strstr(rig_cat(&g, NULL, "last-error"), "it contains mine"));
    rig_end(&g);
}

TEST(a_result_with_a_users_file_in_one_of_its_directories_is_not_replaced)
{
    struct rig g;
    begin(&g);
    rig_mkdir(&g, "/r");
    const char *spec =
        "input: /in\nsplit: file\nmap: mkdir -p $MR_OUT/d/e; cat >$MR_OUT/d/e/$MR_TASK\n"
        "output: /r/result\noverwrite: yes\n";
    assert_string_equal(run(&g, spec), "done");
    assert_string_equal(run(&g, spec), "done");
    rig_put(&g, "/r/result/d/e/mine", "");
    assert_int_equal(rig_submit(&g, "x", spec), -EINVAL);
    T_CONTAINS(rig_cat(&g, NULL, "last-error"), "it contains d/e/mine");
    rig_end(&g);
}

T_MAIN()
