/* SPDX-License-Identifier: Apache-2.0 */
/* A job reads each file of its input once, or says what it cannot read. */
#include "mr/glob.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>

#define SUM "reduce: @sum\n"

static fs_ino ino_of(struct rig *g, const char *path)
{
    struct volume_attr a;
    T_OK(volume_resolve(g->v, NULL, path, false, &a));
    return a.ino;
}

static void put_link(struct rig *g, const char *dir, const char *name, const char *target)
{
    struct volume_attr a;
    T_OK(volume_mknod(g->v, ino_of(g, dir), name, &g->who, S_IFLNK, 0, target, &a));
}

static void expect_output(struct rig *g, const char *spec, const char *want)
{
    T_OK(rig_submit(g, "x", spec));
    assert_string_equal(rig_wait(g, "x"), "done");
    assert_string_equal(rig_sorted(rig_output(g, "x")), want);
}

static void expect_refusal(struct rig *g, const char *spec, const char *why)
{
    assert_int_equal(rig_submit(g, "x", spec), -EINVAL);
    T_CONTAINS(rig_cat(g, NULL, "last-error"), why);
}

static void begin(struct rig *g)
{
    rig_begin(g, 1);
    rig_mkdir(g, "/in");
    rig_mkdir(g, "/in/old");
    rig_put(g, "/in/a", "x\t1\n");
}

/* --- what would stay unread ------------------------------------------------------------------- */

TEST(a_directory_is_refused_if_a_subdirectory_holds_data_that_no_pattern_reads)
{
    struct rig g;
    begin(&g);
    rig_mkdir(&g, "/in/old/may");
    rig_put(&g, "/in/old/may/b", "x\t10\n");
    expect_refusal(&g, "input: /in\n" SUM,
                   "in /in/old would not be read (write /in/* to leave them out, or /in/** to");
    expect_refusal(&g, "input: /in /in/old/../a\n" SUM, "/in/old would not be read");
    expect_output(&g, "input: /in/*\n" SUM, "x\t1\n");
    expect_output(&g, "input: /in/**\n" SUM, "x\t11\n");
    expect_output(&g, "input: /in /in/old/may\n" SUM, "x\t11\n");
    expect_output(&g, "input: /in /in/old/may/b\n" SUM, "x\t11\n");
    rig_end(&g);
}

TEST(a_link_to_a_directory_is_a_subdirectory)
{
    struct rig g;
    begin(&g);
    rig_mkdir(&g, "/store");
    rig_put(&g, "/store/b", "x\t10\n");
    put_link(&g, "/in", "more", "../store");
    expect_refusal(&g, "input: /in\n" SUM, "add /in/more/** to read them");
    expect_output(&g, "input: /in /in/more/**\n" SUM, "x\t11\n");
    expect_output(&g, "input: /in /store\n" SUM, "x\t11\n");
    rig_end(&g);
}

TEST(a_subdirectory_without_further_data_is_passed)
{
    static const char *const others[] = {"/in/.git", "/in/lost+found", "/in/_temporary",
                                         "/in/old/total"};
    struct rig g;
    begin(&g);
    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        g_autofree char *file = g_strconcat(others[i], "/part-00000", NULL);
        rig_mkdir(&g, others[i]);
        rig_put(&g, file, "x\t10\n");
    }
    rig_put(&g, "/in/old/_SUCCESS", "");
    rig_put(&g, "/in/old/.keep", "text");
    put_link(&g, "/in/old", "first", "../a");
    expect_output(&g, "input: /in\noutput: /in/old/total\noverwrite: yes\n" SUM, "x\t1\n");
    rig_end(&g);
}

TEST(jobs_is_no_data_of_the_top_directory)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/a", "x\t1\n");
    expect_output(&g, "input: /\n" SUM, "x\t1\n");
    rig_end(&g);
}

static unsigned reads_to_refuse(struct rig *g)
{
    struct glob_listing l;
    char pattern[] = "/in";
    GPtrArray patterns = {(gpointer[]){pattern}, 1};
    struct volume_requests before, after;
    volume_get_requests(g->v, &before);
    assert_int_equal(glob_list(&(struct glob_request){g->v, &g->who, &patterns, 600000}, &l, NULL),
                     -ERR_CONFIG);
    volume_get_requests(g->v, &after);
    return (unsigned)(after.reads - before.reads);
}

TEST(the_size_of_a_subdirectory_does_not_add_to_the_requests)
{
    struct rig g;
    unsigned few = 0;
    begin(&g);
    for (unsigned i = 0; i < 2000; i++) {
        g_autofree char *path = g_strdup_printf("/in/old/%u", i);
        rig_put(&g, path, "x");
        if (i == 300)
            few = reads_to_refuse(&g);
    }
    assert_in_range(reads_to_refuse(&g), 1, few + 2);
    rig_end(&g);
}

TEST(a_broken_link_is_refused_if_it_matches_and_the_job_skips_nothing)
{
    struct rig g;
    begin(&g);
    put_link(&g, "/in", "b", "moved");
    expect_refusal(&g, "input: /in\n" SUM, "/in/b is a symbolic link to moved, which is not there");
    expect_refusal(&g, "input: /in/**\n" SUM, "/in/b is a symbolic link");
    expect_output(&g, "input: /in/**/a*\n" SUM, "x\t1\n");
    expect_output(&g, "input: /in\nskip-bad: 1\n" SUM, "x\t1\n");
    rig_end(&g);
}

static void leave_things_unread(struct rig *g)
{
    rig_put(g, "/in/old/b", "x\t10\n");
    put_link(g, "/in", "gone", "moved");
}

TEST(an_update_only_counts_subdirectories_and_broken_links)
{
    struct rig g;
    begin(&g);
    T_OK(rig_submit(&g, "x", "input: /in\nevery: 100ms\n" SUM));
    assert_string_equal(rig_wait(&g, "x"), "kept");
    leave_things_unread(&g);
    rig_append(&g, "/in/a", "x\t1\n");
    T_EVENTUALLY(g_strcmp0(rig_read(&g, "/jobs/x/out/part-00000"), "x\t2\n") == 0);
    T_CONTAINS(rig_cat(&g, "x", "status"), "directories 1 broken-links 1");
    rig_end(&g);
}

TEST(a_resume_only_counts_them_if_the_job_has_started)
{
    const char *spec = "input: /in\neach: file\ntries: 1\nmap: grep y \"$1\"\n";
    struct rig g;
    begin(&g);
    T_OK(rig_submit(&g, "started", spec));
    assert_string_equal(rig_wait(&g, "started"), "failed");
    rig_lead(&g, 0);
    T_OK(rig_submit(&g, "queued", spec));
    leave_things_unread(&g);
    rig_put(&g, "/in/a", "y\n");
    rig_lead(&g, 1);
    for (int i = 0; i < 2; i++) {
        assert_string_equal(rig_wait(&g, "queued"), "failed");
        T_CONTAINS(rig_cat(&g, "queued", "error"), "/in/gone is a symbolic link");
        T_OK(rig_ctl(&g, "queued", "resume"));
    }
    T_OK(rig_ctl(&g, "started", "resume"));
    assert_string_equal(rig_wait(&g, "started"), "done");
    rig_end(&g);
}

/* --- what would be read twice ----------------------------------------------------------------- */

TEST(a_link_to_a_file_of_the_input_is_not_read_again)
{
    struct rig g;
    begin(&g);
    put_link(&g, "/in", "0-current", "a");
    put_link(&g, "/in/old", "first", "../a");
    put_link(&g, "/in/old", "second", "../a");
    expect_output(&g, "input: /in/**\n" SUM, "x\t1\n");
    T_CONTAINS(rig_cat(&g, "x", "status"), "\nskipped   repeated-links 3\n");
    expect_output(&g, "input: /in/old\n" SUM, "x\t1\n");
    expect_output(&g, "input: /in\nsplit: file\nmap: echo \"$MR_INPUT\"; cat\n", "/in/a\nx\t1\n");
    rig_end(&g);
}

TEST(hard_links_count_each_but_not_again_below_a_link)
{
    struct rig g;
    struct volume_attr a;
    begin(&g);
    T_OK(volume_link(g.v, ino_of(&g, "/in/a"), ino_of(&g, "/in/old"), "a", &g.who, &a));
    T_OK(volume_link(g.v, a.ino, ino_of(&g, "/in/old"), "b", &g.who, &a));
    put_link(&g, "/in", "latest", "old");
    expect_output(&g, "input: /in/latest\n" SUM, "x\t2\n");
    expect_output(&g, "input: /in/*/*\n" SUM, "x\t2\n");
    expect_output(&g, "input: /in/a /in/*/*\n" SUM, "x\t3\n");
    rig_end(&g);
}

TEST(a_link_is_read_where_its_name_has_a_result_of_its_own)
{
    struct rig g;
    begin(&g);
    put_link(&g, "/in", "b", "a");
    expect_output(&g, "input: /in\neach: file\nmap: cat \"$1\"\n", "x\t1\nx\t1\n");
    T_OK(rig_submit(&g, "x", "input: /in\nsplit: file\nmap: cat >\"$MR_OUT/${MR_INPUT##*/}\"\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_true(rig_exists(&g, "/jobs/x/out/a") && rig_exists(&g, "/jobs/x/out/b"));
    put_link(&g, "/in", "c", "a");
    expect_output(&g, "input: /in/a /in/[bc]\nreduce: @join\n", "x\t1\t1\n");
    rig_end(&g);
}

TEST(failed_attempts_of_spark_are_read_only_by_name)
{
    struct rig g;
    begin(&g);
    rig_mkdir(&g, "/in/_temporary");
    rig_put(&g, "/in/_temporary/a", "x\t10\n");
    rig_put(&g, "/in/old/_temporary", "x\t100\n");
    expect_output(&g, "input: /in/**\n" SUM, "x\t101\n");
    T_CONTAINS(rig_cat(&g, "x", "status"), "\nskipped   hidden 1\n");
    expect_output(&g, "input: /in/*/*\n" SUM, "x\t100\n");
    expect_output(&g, "input: /in/_temporary\n" SUM, "x\t10\n");
    expect_output(&g, "input: /in/_t*/*\n" SUM, "x\t10\n");
    rig_end(&g);
}

#define TOTAL SUM "overwrite: yes\noutput: /in/total[1]\n"

TEST(no_wildcard_enters_the_own_output_but_a_pattern_that_names_it_does)
{
    struct rig g;
    begin(&g);
    expect_output(&g, "input: /in/**\n" TOTAL, "x\t1\n");
    expect_output(&g, "input: /in/**\n" TOTAL, "x\t1\n");
    T_CONTAINS(rig_cat(&g, "x", "status"), "\nskipped   own-output 1\n");
    expect_refusal(&g, "input: /i*/total[[]1]/*\n" TOTAL, "but the job's own output");
    put_link(&g, "/in", "latest", "total[1]/part-00000");
    expect_output(&g, "input: /in\n" TOTAL, "x\t1\n");
    expect_output(&g, "input: /in/** /in/total[[]1]/part-*\n" TOTAL, "x\t2\n");
    expect_output(&g, "input: /in/a /in/latest\n" TOTAL, "x\t3\n");
    rig_end(&g);
}

#define RUNNING SUM "overwrite: yes\noutput: /in/total\n"

static void replace_input(struct rig *g, const char *text)
{
    T_OK(volume_unlink(g->v, ino_of(g, "/in"), "a", &g->who));
    rig_put(g, "/in/a", text);
}

TEST(a_running_total_that_only_a_wildcard_reaches_is_not_replaced)
{
    static const char *const specs[] = {"input: /in/**\n" RUNNING, "input: /in/**/[ap]*\n" RUNNING,
                                        "input: /in/** /fixed\n" RUNNING};
    struct rig g;
    begin(&g);
    rig_put(&g, "/fixed", "y\t1\n");
    rig_put(&g, "/spooled", "x\t100\n");
    expect_output(&g, specs[0], "x\t1\n");
    replace_input(&g, "x\t10\n");
    for (size_t i = 0; i < ARRAY_LEN(specs); i++)
        expect_refusal(&g, specs[i], "for a running total, add /in/total to input");
    expect_output(&g, "input: /in/** /in/total\n" RUNNING, "x\t11\n");
    rig_put(&g, "/in/a", "x\t100\n"); /* in place */
    expect_refusal(&g, specs[0], "for a running total");
    T_OK(volume_rename(g.v, FS_ROOT, "spooled", ino_of(&g, "/in"), "a", 0, &g.who));
    expect_refusal(&g, specs[0], "for a running total");
    put_link(&g, "/in", "latest", "total/part-00000");
    expect_refusal(&g, "input: /in\n" RUNNING, "for a running total");
    rig_end(&g);
}

TEST(a_total_is_replaced_if_earlier_input_remains_or_the_pattern_does_not_match_it)
{
    struct rig g;
    begin(&g);
    expect_output(&g, "input: /in/**\n" RUNNING, "x\t1\n");
    rig_append(&g, "/in/a", "x\t1\n");
    rig_put(&g, "/in/old/b", "x\t10\n");
    expect_output(&g, "input: /in/**\n" RUNNING, "x\t12\n");
    replace_input(&g, "x\t100\n");
    expect_output(&g, "input: /in/**/a*\n" RUNNING, "x\t100\n");
    replace_input(&g, "x\t200\n");
    expect_output(&g, "input: /in/*\n" RUNNING, "x\t200\n");
    rig_end(&g);
}

TEST(the_old_rules_pass_and_repeat_what_the_new_ones_do_not)
{
    struct rig g;
    struct spec *s CLEANUP(spec_destroy) = NULL;
    struct glob_listing l;
    const char *text = "input: /in /in/*/c\noutput: /in/_temporary\n" SUM;
    begin(&g);
    leave_things_unread(&g);
    put_link(&g, "/in", "current", "a");
    rig_mkdir(&g, "/in/_temporary");
    rig_put(&g, "/in/_temporary/c", "x\t1\n");
    T_OK(spec_parse("spec", text, strlen(text), &s, NULL));
    s->old_rules = true;
    const struct glob_request q = {
        g.v, &g.who, s->inputs, 600000, .output = s->output, .rules = glob_rules_of(s, false)};
    T_OK(glob_list(&q, &l, NULL));
    assert_int_equal(l.files->len, 3);
    glob_listing_finish(&l);
    rig_end(&g);
}

T_MAIN(T(a_directory_is_refused_if_a_subdirectory_holds_data_that_no_pattern_reads),
       T(a_link_to_a_directory_is_a_subdirectory), T(a_subdirectory_without_further_data_is_passed),
       T(jobs_is_no_data_of_the_top_directory),
       T(the_size_of_a_subdirectory_does_not_add_to_the_requests),
       T(a_broken_link_is_refused_if_it_matches_and_the_job_skips_nothing),
       T(an_update_only_counts_subdirectories_and_broken_links),
       T(a_resume_only_counts_them_if_the_job_has_started),
       T(a_link_to_a_file_of_the_input_is_not_read_again),
       T(hard_links_count_each_but_not_again_below_a_link),
       T(a_link_is_read_where_its_name_has_a_result_of_its_own),
       T(failed_attempts_of_spark_are_read_only_by_name),
       T(no_wildcard_enters_the_own_output_but_a_pattern_that_names_it_does),
       T(a_running_total_that_only_a_wildcard_reaches_is_not_replaced),
       T(a_total_is_replaced_if_earlier_input_remains_or_the_pattern_does_not_match_it),
       T(the_old_rules_pass_and_repeat_what_the_new_ones_do_not))
