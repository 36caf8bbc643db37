/* SPDX-License-Identifier: Apache-2.0 */
/* Inputs that others append to while a job reads them. */
#include "tests/unit/fs/volume_t.h"
#include "tests/unit/mr/rig.h"

#include <bzlib.h>
#include <string.h>
#include <sys/stat.h>
#include "cluster/base/level.h"

/* The first attempt waits for this file and fails, so the second one reads what has changed since. */
static const char *go;

static void begin(struct rig *g, const char *path, const char *text, size_t n)
{
    const char *dir = t_tmpdir();
    T_OK(chmod(dir, 0755));
    go = t_path(dir, "go");
    rig_begin(g, 1);
    rig_allow(g, dir);
    rig_write(g, path, text, n);
}

static void submit(struct rig *g, const char *spec)
{
    char *whole = g_strdup_printf("%s\nmap:\n"
                                  "  [ $MR_ATTEMPT -gt 1 ] || {\n"
                                  "    while [ ! -e %s ]; do sleep 0.05; done; exit 1; }\n"
                                  "  cat\n",
                                  spec, go);
    T_OK(rig_submit(g, "x", whole));
    T_EVENTUALLY(strstr(rig_cat(g, "x", "status"), "running 1"));
    g_free(whole);
}

static const char *finish(struct rig *g)
{
    t_write_file(go, "", 0);
    return rig_wait(g, "x");
}

static void append(struct rig *g, const char *name, const char *text, size_t n)
{
    struct volume_file *f = open_file(g->v, find(g->v, FS_ROOT, name), O_WRONLY | O_APPEND);
    assert_int_equal(volume_write(f, text, n, 0, &g->who), n);
    volume_file_close(f);
}

TEST(a_log_that_grows_is_read_up_to_its_length_at_the_start)
{
    struct rig g;
    begin(&g, "/log", "one\ntwo\nthr", 11);
    submit(&g, "input: /log");
    append(&g, "log", "ee\nfour\n", 8);
    assert_string_equal(finish(&g), "done");
    assert_string_equal(rig_output(&g, "x"), "one\ntwo\n");
    rig_end(&g);
}

TEST(so_are_small_logs_that_share_a_task)
{
    struct rig g;
    begin(&g, "/a", "one\n", 4);
    rig_put(&g, "/b", "two\n");
    submit(&g, "input: /a /b");
    append(&g, "b", "more\n", 5);
    assert_string_equal(finish(&g), "done");
    assert_string_equal(rig_output(&g, "x"), "one\ntwo\n");
    rig_end(&g);
}

TEST(a_compressed_log_that_grows_by_whole_members_is_read_as_it_was)
{
    struct rig g;
    char packed[600];
    unsigned n = sizeof packed;
    assert_int_equal(BZ2_bzBuffToBuffCompress(packed, &n, (char[]){"one\n"}, 4, 1, 0, 0), BZ_OK);
    begin(&g, "/log.bz2", packed, n);
    submit(&g, "input: /log.bz2");
    append(&g, "log.bz2", packed, n);
    assert_string_equal(finish(&g), "done");
    assert_string_equal(rig_output(&g, "x"), "one\n");
    rig_end(&g);
}

TEST(a_log_that_was_emptied_fails_the_job_though_it_is_longer_now)
{
    struct rig g;
    begin(&g, "/log", "one\n", 4);
    submit(&g, "input: /log");
    rig_put(&g, "/log", "another text\n");
    assert_string_equal(finish(&g), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"),
               "input changed: /log is not what it was when the job began");
    rig_end(&g);
}

/* It is so long that the task has not got all of it while its command waits. */
TEST(a_file_that_changes_while_it_is_read_fails_the_job)
{
    struct rig g;
    g_autofree char *text = g_strnfill(MIB(8), '\n');
    begin(&g, "/log", text, MIB(8));
    const char *dir = t_tmpdir(), *reads = t_path(dir, "reads");
    T_OK(chmod(dir, 0777));
    rig_allow(&g, dir);
    g_autofree char *spec = g_strdup_printf(
        "input: /log\nmap: read line; : >%s; while [ ! -e %s ]; do sleep 0.05; done; wc -l\n",
        reads, go);
    T_OK(rig_submit(&g, "x", spec));
    T_EVENTUALLY(g_file_test(reads, G_FILE_TEST_EXISTS));
    struct volume_file *f = open_file(g.v, find(g.v, FS_ROOT, "log"), O_WRONLY);
    put(f, "x", MIB(8) - 2);
    T_OK(volume_flush(f));
    volume_file_close(f);
    assert_string_equal(finish(&g), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "input changed: /log");
    rig_end(&g);
}

TEST(a_log_that_its_user_may_read_no_more_fails_the_job)
{
    struct rig g;
    struct volume_attr a = {.mode = 0};
    begin(&g, "/log", "one\n", 4);
    submit(&g, "input: /log");
    T_OK(volume_setattr(g.v, find(g.v, FS_ROOT, "log"), &g.who, VOLUME_MODE, &a, &a));
    assert_string_equal(finish(&g), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "reading /log: Permission denied");
    rig_end(&g);
}

/* As rsync --inplace does. */
static void rewrite_table(struct rig *g)
{
    submit(g, "input: /table");
    struct volume_file *f = open_file(g->v, find(g->v, FS_ROOT, "table"), O_WRONLY);
    put(f, "3\n4\n5\n", 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
}

TEST(a_table_that_was_rewritten_fails_the_job_though_it_is_longer_now)
{
    struct rig g;
    begin(&g, "/table", "1\n2\n", 4);
    rewrite_table(&g);
    assert_string_equal(finish(&g), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "input changed: /table");
    T_CONTAINS(rig_cat(&g, "x", "error"), "snapshot: yes");
    rig_end(&g);
}

TEST(a_run_of_the_old_rules_takes_that_table_for_a_log)
{
    struct rig g;
    begin(&g, "/table", "1\n2\n", 4);
    fake_level(g.cluster, LEVEL_OLDEST);
    rewrite_table(&g);
    assert_string_equal(finish(&g), "done");
    rig_end(&g);
}

TEST(a_database_that_was_modified_fails_the_job_though_it_is_longer_now)
{
    struct rig g;
    begin(&g, "/db", "SQLite format 3\0old", 19);
    submit(&g, "input: /db");
    struct volume_file *f = open_file(g.v, find(g.v, FS_ROOT, "db"), O_WRONLY);
    put(f, "new and more", 16);
    T_OK(volume_flush(f));
    volume_file_close(f);
    assert_string_equal(finish(&g), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "input changed: /db");
    rig_end(&g);
}

T_MAIN()
