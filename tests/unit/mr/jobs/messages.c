/* SPDX-License-Identifier: Apache-2.0 */
/* What a user reads when a job is refused or fails, and what to do about it. */
#include "fs/schema/schema.h"
#include "mr/state.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <string.h>

static void refused(struct rig *g, const char *input, const char *want)
{
    char *spec = g_strdup_printf("input: %s\nmap: cat\n", input);
    assert_int_equal(rig_submit(g, "x", spec), -EINVAL);
    T_CONTAINS(rig_cat(g, NULL, "last-error"), want);
    g_free(spec);
}

TEST(an_input_that_matches_nothing_says_what_to_write)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/logs");
    rig_mkdir(&g, "/logs/may");
    rig_put(&g, "/logs/may/a", "x\n");
    refused(&g, "/mnt/kv/logs/may/*", "paths are relative to the mount point: write /logs/may/*)");
    refused(&g, "/logs", "/logs has only directories (for the files in them write /logs/**)");
    refused(&g, "/lo*",
            "/lo* matches no file but directories (for the files in them write /lo*/**)");
    refused(&g, "/lgos/*", "matches no file (there is /logs)");
    rig_end(&g);
}

static const char *error_of(struct rig *g, const char *spec)
{
    T_OK(rig_submit(g, "x", spec));
    assert_string_equal(rig_wait(g, "x"), "failed");
    return rig_cat(g, "x", "error");
}

TEST(a_command_that_fails_is_told_with_its_file_and_grep_with_ok_exit)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/d");
    rig_put(&g, "/d/a", "1\n");
    rig_put(&g, "/d/b", "x\n");
    T_CONTAINS(error_of(&g, "input: /d\ntries: 1\nmap: grep 1\n"),
               "exit status 1 (if grep found nothing, write ok-exit: 0 1) at /d/b");
    rig_end(&g);
}

TEST(a_limit_that_ends_a_part_of_a_command_is_named)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "1\n");
    T_CONTAINS(error_of(&g, "input: /in\ntries: 1\ndisk: 1M\nmap: (cat /dev/zero >big); exit\n"),
               "exit status 153 (the disk limit is reached) at /in");
    T_CONTAINS(error_of(&g, "input: /in\ntries: 1\nmemory: 64M\nmap: dd if=/dev/zero bs=100M\n"),
               "; if it needs more memory than 64M, write for example memory: 128M");
    rig_end(&g);
}

TEST(a_failure_anywhere_in_a_pipeline_counts_if_that_is_wished)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "it's\n");
    T_CONTAINS(error_of(&g, "input: /in\ntries: 1\npipefail: yes\nmap: (exit 3) | cat\n"),
               "command: (exit 3) | cat\nreason:  exit status 3 at /in");
    T_OK(rig_submit(&g, "x", "input: /in\npipefail: yes\nmap: cat | sed 's/$/ \"it'\"'\"'\"/'\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, "x"), "it's \"it'\"\n");
    rig_end(&g);
}

TEST(last_error_tells_of_a_spec_that_cannot_be_written_because_its_job_runs)
{
    struct rig g;
    struct volume_attr jobs, spec;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "1\n");
    T_OK(rig_submit(&g, "x", "input: /in\nmap: sleep 1000\n"));
    T_OK(volume_resolve(g.v, NULL, "/jobs", false, &jobs));
    T_OK(volume_resolve(g.v, NULL, "/jobs/x.job", false, &spec));
    assert_int_equal(g.overlay.ops->opening(g.overlay.ctx, jobs.ino, "x.job", spec.ino), -ETXTBSY);
    T_CONTAINS(rig_cat(&g, NULL, "last-error"), "x.job: the job has not ended");
    T_OK(rig_ctl(&g, "x", "kill"));
    rig_end(&g);
}

TEST(a_file_that_is_not_what_its_suffix_says_is_named)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/log.gz", "there is text in this file\n");
    T_OK(rig_submit(&g, "find", "input: /log.gz\nmap: @grep -n text\n"));
    assert_string_equal(rig_wait(&g, "find"), "failed");
    T_CONTAINS(rig_cat(&g, "find", "error"), "/log.gz is not in gzip format");
    T_OK(rig_submit(&g, "whole", "input: /log.gz\nsplit: file\nmap: cat\n"));
    assert_string_equal(rig_wait(&g, "whole"), "done");
    rig_end(&g);
}

/* --- the status page -------------------------------------------------------------------------- */

T_MAIN()
