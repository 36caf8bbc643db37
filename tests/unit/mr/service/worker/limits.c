/* SPDX-License-Identifier: Apache-2.0 */
/* What a task may take of its node: time, and room on the disk. */
#include "fs/schema/schema.h"
#include "mr/service/service_impl.h"
#include "tests/unit/mr/rig.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>

/* --- time ------------------------------------------------------------------------------------- */

TEST(a_task_whose_input_cannot_be_read_fails_when_its_time_is_over)
{
    struct rig g;
    struct volume_attr in;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_OK(volume_resolve(g.v, NULL, "/in", false, &in));
    T_EVENTUALLY(g.node[1]->door);
    struct key block =
        key_block(schema_block_shard(content_default(in.ino), 0, FAKE_SHARDS), in.ino, 0);
    fake_mute(g.node[1]->door->client, key_view(&block));
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\ntimeout: 500ms\ntries: 1\n"));
    T_EVENTUALLY(strstr(rig_cat(&g, "x", "status"), "state     failed"));
    T_CONTAINS(rig_cat(&g, "x", "error"), "no progress");
    fake_mute(g.node[1]->door->client, BYTES_NONE);
    rig_end(&g);
}

TEST(a_command_that_takes_too_much_of_the_processor_hears_why_it_ends)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "x", "input: /in\nmap: while :; do :; done\ncpu: 1s\ntries: 1\n"));
    assert_string_equal(rig_wait(&g, "x"), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "the cpu limit is reached");
    rig_end(&g);
}

TEST(a_command_may_reserve_more_addresses_than_it_may_use_memory)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "x\n");
    T_OK(rig_submit(&g, "x", "input: /in\nmemory: 64M\nmap: ulimit -v; ulimit -d\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, "x"), "unlimited\n65536\n");
    rig_end(&g);
}

TEST(a_task_that_hangs_on_one_node_is_done_on_another_and_ended_there)
{
    struct rig g;
    const char *dir = t_tmpdir(), *note = t_path(dir, "lock");
    T_OK(chmod(dir, 0777));
    rig_begin(&g, 2);
    rig_allow(&g, dir);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/1", "one\n");
    rig_put(&g, "/in/2", "two\n");
    char *spec =
        g_strdup_printf("input: /in\nsplit: file\nmap: if [ $MR_TASK$MR_ATTEMPT = m-000001 ]; "
                        "then exec flock %s sleep 1000; fi; cat\n",
                        note);
    T_OK(rig_submit(&g, "x", spec));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_sorted(rig_output(&g, "x")), "one\ntwo\n");
    T_EVENTUALLY(!rig_is_locked(note));
    g_free(spec);
    rig_end(&g);
}

/* The first attempt of a map ends once there is a backup, which never does. */
TEST(a_reduce_reads_the_output_of_the_attempt_that_was_faster)
{
    struct rig g;
    const char *dir = t_tmpdir();
    T_OK(chmod(dir, 0777));
    rig_begin(&g, 2);
    rig_allow(&g, dir);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/1", "one\n");
    rig_put(&g, "/in/2", "two\n");
    char *spec = g_strdup_printf("input: /in\nsplit: file\nreduce: cat\nmap:\n"
                                 "    case $MR_TASK.$MR_ATTEMPT in\n"
                                 "    m-00000.1) until [ -e %s/2 ]; do sleep 0.02; done ;;\n"
                                 "    m-00000.2) : > %s/2; exec sleep 1000 ;;\n"
                                 "    esac\n"
                                 "    echo $(cat) $MR_ATTEMPT\n",
                                 dir, dir);
    T_OK(rig_submit(&g, "x", spec));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_sorted(rig_output(&g, "x")), "one 1\ntwo 1\n");
    g_free(spec);
    rig_end(&g);
}

/* --- disk ------------------------------------------------------------------------------------- */

static _Atomic bool full_disk;

/* In the place of libc's. */
int statvfs(const char *path UNUSED, struct statvfs *ret)
{
    *ret = (struct statvfs){.f_frsize = 4096, .f_bavail = full_disk ? 50000 : 500000};
    return 0;
}

TEST(a_job_that_would_fill_the_disk_fails)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    full_disk = true;
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\nreduce: @identity\n"));
    assert_string_equal(rig_wait(&g, "x"), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "disk is nearly full");
    full_disk = false;
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\nreduce: @identity\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    rig_end(&g);
}

TEST(a_job_whose_result_does_not_fit_into_the_cluster_fails_and_says_so)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    fake_nearly_full(g.cluster, 1000000);
    T_OK(rig_submit(&g, "x", "input: /in\nmap: yes | head -c 5000000\ntries: 1\n"));
    assert_string_equal(rig_wait(&g, "x"), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "writing the output: No space left on device");
    fake_full(g.cluster, false);
    T_OK(rig_submit(&g, "x", "input: /in\nmap: yes | head -c 5000000\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    rig_end(&g);
}

TEST(a_command_may_raise_its_limit_of_open_files_to_that_of_the_node)
{
    struct rig g;
    struct rlimit node;
    T_OK(getrlimit(RLIMIT_NOFILE, &node));
    g_autofree char *want = g_strdup_printf("%ju\n%ju\n", (uintmax_t)MIN(node.rlim_max, 1024), (uintmax_t)node.rlim_max);
    rig_begin(&g, 1);
    rig_put(&g, "/in", "x\n");
    T_OK(rig_submit(&g, "x", "input: /in\nmap: ulimit -n; ulimit -n $(ulimit -Hn); ulimit -n\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, "x"), want);
    rig_end(&g);
}

TEST(the_error_after_a_timeout_says_how_to_raise_it)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "x\n");
    T_OK(rig_submit(&g, "x", "input: /in\neach: file\nmap: sleep 99\ntimeout: 200ms\ntries: 1\n"));
    assert_string_equal(rig_wait(&g, "x"), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "write timeout: 1m ");
    rig_end(&g);
}

T_MAIN(T(a_task_whose_input_cannot_be_read_fails_when_its_time_is_over),
       T(a_command_that_takes_too_much_of_the_processor_hears_why_it_ends),
       T(a_command_may_reserve_more_addresses_than_it_may_use_memory),
       T(a_task_that_hangs_on_one_node_is_done_on_another_and_ended_there),
       T(a_reduce_reads_the_output_of_the_attempt_that_was_faster),
       T(a_job_that_would_fill_the_disk_fails),
       T(a_job_whose_result_does_not_fit_into_the_cluster_fails_and_says_so),
       T(a_command_may_raise_its_limit_of_open_files_to_that_of_the_node),
       T(the_error_after_a_timeout_says_how_to_raise_it))
