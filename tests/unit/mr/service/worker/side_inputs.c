/* SPDX-License-Identifier: Apache-2.0 */
/* Files that a job brings to its tasks: scripts, tables. */
#include "mr/service/service_impl.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SCRIPT "#!/bin/sh\nsed \"s/^/$(cat \"$1\") /\"\n"

static void set_mode(struct rig *g, const char *path, uint32_t mode)
{
    struct volume_attr a;
    T_OK(volume_resolve(g->v, NULL, path, false, &a));
    a.mode = mode;
    T_OK(volume_setattr(g->v, a.ino, &g->who, VOLUME_MODE, &a, &a));
}

/* /in, and in /s a script that writes a word before each line, and the word. */
static void begin(struct rig *g)
{
    rig_begin(g, 1);
    rig_put(g, "/in", "one\n");
    rig_mkdir(g, "/s");
    rig_put(g, "/s/m.sh", SCRIPT);
    rig_put(g, "/s/word", "old");
    set_mode(g, "/s/m.sh", 0744);
}

static const char *run(struct rig *g, const char *spec)
{
    T_OK(rig_submit(g, "x", spec));
    const char *end = rig_wait(g, "x");
    return strcmp(end, "done") == 0 ? rig_output(g, "x") : rig_cat(g, "x", "error");
}

TEST(scripts_and_tables_lie_in_the_directory_of_each_task)
{
    struct rig g;
    begin(&g);
    assert_string_equal(run(&g, "input: /in\nfiles: /s/m.sh s/word=w\nmap: ./m.sh w\n"),
                        "old one\n");
    assert_string_equal(run(&g, "input: /in\nfiles: /s/m.sh /s/word\nmap: cat\n"
                                "reduce: ./m.sh word\nreduces: 1\n"),
                        "old one\n");
    rig_end(&g);
}

TEST(a_file_is_not_taken_for_a_directory_of_the_task)
{
    struct rig g;
    begin(&g);
    T_CONTAINS(run(&g, "input: /in\nfiles: /s/word=.mr-out\ntries: 1\nmap: cat\n"),
               "directory for MR_OUT");
    rig_end(&g);
}

TEST(a_node_fetches_them_once_for_a_job)
{
    struct rig g;
    begin(&g);
    rig_mkdir(&g, "/d");
    for (unsigned i = 0; i < 7; i++)
        rig_put(&g, (char[]){'/', 'd', '/', (char)('a' + i), '\0'}, "x\n");
    const char *inodes =
        run(&g, "input: /d\nsplit: file\nfiles: /s/word\nmap: stat -c %i word\nreduce: uniq\n"
                "reduces: 1\n");
    assert_int_equal(strcspn(inodes, "\n"), strlen(inodes) - 1);
    rig_end(&g);
}

TEST(a_job_whose_files_are_missing_or_closed_is_refused_with_its_line)
{
    static const struct {
        const char *files, *want;
    } cases[] = {
        {"/s/none", "x.job:2: files: /s/none: no such file (copy it into this file system first)"},
        {"/mnt/kv/s/word", "(paths are relative to the mount point: write /s/word)"},
        {"/s", "x.job:2: files: /s is a directory (name the files in it)"},
        {"/s/closed", "may not read it (chmod a+r, or copy it)"},
        {"/s/word /in=word", "/s/word and /in would both be word in the task's directory"},
        {"/s/word=../up", "x.job:2: files: /s/word=../up"},
    };
    struct rig g;
    begin(&g);
    rig_put(&g, "/s/closed", "text");
    set_mode(&g, "/s/closed", 0);
    for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
        char *spec = g_strdup_printf("input: /in\nfiles: %s\nmap: cat\n", cases[i].files);
        assert_int_equal(rig_submit(&g, "x", spec), -EINVAL);
        T_CONTAINS(rig_cat(&g, NULL, "last-error"), cases[i].want);
        g_free(spec);
    }
    rig_end(&g);
}

/* What the node has is taken away, as if the next task ran on another one. */
TEST(no_task_gets_a_file_that_was_changed_since_the_job_began)
{
    struct rig g;
    const char *dir = t_tmpdir();
    T_OK(chmod(dir, 0755));
    begin(&g);
    rig_allow(&g, dir);
    rig_mkdir(&g, "/d");
    for (unsigned i = 0; i < 7; i++)
        rig_put(&g, (char[]){'/', 'd', '/', (char)('a' + i), '\0'}, "x\n");
    char *spec = g_strdup_printf("input: /d\nsplit: file\nfiles: /s/word\n"
                                 "map: while [ ! -e %s/go ]; do sleep 0.05; done; cat word\n",
                                 dir);
    T_OK(rig_submit(&g, "x", spec));
    T_EVENTUALLY(strstr(rig_cat(&g, "x", "status"), "done 0 running 2"));
    const char *pattern = t_path(g.node[1]->o.data, "jobs/x.1/f-000-*[!w]"); /* not .new */
    glob_t fetched;
    T_EVENTUALLY(glob(pattern, 0, NULL, &fetched) == 0);
    rig_put(&g, "/s/word", "new"); /* first, or a task might fetch the old one again */
    T_OK(unlink(fetched.gl_pathv[0]));
    globfree(&fetched);
    t_write_file(t_path(dir, "go"), "", 0);
    assert_string_equal(rig_wait(&g, "x"), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "files: /s/word is not what it was when the job began");
    g_free(spec);
    rig_end(&g);
}

TEST(a_command_that_begins_with_a_path_runs_that_file)
{
    struct rig g;
    begin(&g);
    assert_string_equal(run(&g, "input: /in\nmap: /s/m.sh /s/word | cat\n"), "old one\n");
    rig_end(&g);
}

/* There a path may mean anything, such as a pattern. */
TEST(a_command_that_begins_with_a_program_of_the_machine_runs_as_it_is_written)
{
    struct rig g;
    begin(&g);
    rig_put(&g, "/in", "GET /s/word\nGET ./s/word\n");
    assert_string_equal(run(&g, "input: /in\nmap: grep -oF /s/word\n"), "/s/word\n/s/word\n");
    assert_string_equal(run(&g, "input: /in\nmap: /bin/grep -oF /s/word\n"), "/s/word\n/s/word\n");
    rig_end(&g);
}

TEST(a_command_that_fails_for_a_path_of_the_file_system_says_what_to_write)
{
    struct rig g;
    begin(&g);
    T_CONTAINS(run(&g, "input: /in\ntries: 1\nmap: sh /s/m.sh /s/word\n"),
               "write \"files: /s/m.sh\", and ./m.sh in the command");
    T_CONTAINS(run(&g, "input: /in\ntries: 1\nmap: /mnt/none/s/m.sh x\n"),
               "write \"files: /s/m.sh\", and ./m.sh in the command");
    rig_end(&g);
}

T_MAIN()
