/* SPDX-License-Identifier: Apache-2.0 */
/* All tasks of a run agree on whether the blank lines of a file are rows. */
#include "mr/spec/spec.h"
#include "tests/unit/mr/rig.h"

#include <bzlib.h>

#define COUNT "input: /t\nreduce: @count\nreduces: 1\n"
#define CSV   COUNT "format: csv\n"
#define TSV   COUNT "format: tsv\nmap: @select 1\n"
#define KEEP  "every: 100ms\n"

static struct rig g;

/* /t has a line n times, and then the rest. */
static void put(const char *line, unsigned n, const char *rest)
{
    g_autoptr(GString) file = g_string_new(NULL);
    while (n--)
        g_string_append(file, line);
    rig_put(&g, "/t", g_string_append(file, rest)->str);
}

/* /t has 100 compressed members of one blank line each, and then one with the rest. */
static void put_members(char *rest)
{
    char file[8192], blank[] = "\n";
    unsigned at = 0;
    for (unsigned i = 0; i <= 100; i++) {
        char *text = i < 100 ? blank : rest;
        unsigned n = sizeof file - at;
        T_OK(BZ2_bzBuffToBuffCompress(file + at, &n, text, (unsigned)strlen(text), 1, 0, 0));
        at += n;
    }
    rig_write(&g, "/t", file, at);
}

/* The output or the error. */
static const char *result(void)
{
    return strcmp(rig_wait(&g, "x"), "failed") == 0 ? rig_cat(&g, "x", "error")
                                                    : rig_output(&g, "x");
}

static const char *run(const char *spec)
{
    T_OK(rig_submit(&g, "x", spec));
    return result();
}

static void append_gives(const char *more, const char *want)
{
    rig_append(&g, "/t", more);
    T_EVENTUALLY(g_strcmp0(rig_output(&g, "x"), want) == 0);
}

TEST(a_blank_first_split_of_an_incremental_job_has_no_rows)
{
    rig_begin(&g, 1);
    put("\n", 2500, "a,1\n");
    assert_string_equal(run(CSV KEEP "split: 1K\n"), "a,1\n");
    rig_end(&g);
}

TEST(an_appended_first_record_decides_about_the_lines_above_it)
{
    rig_begin(&g, 1);
    put("\n", 2, "");
    assert_string_equal(run(TSV KEEP), "\t2\n");
    append_gives("a\tb\n", "a\t1\n");
    rig_end(&g);
}

TEST(blank_members_follow_the_first_record)
{
    rig_begin(&g, 1);
    put_members("a\tb\n");
    assert_string_equal(run(TSV "split: 1K\n"), "a\t1\n");
    put_members("a\n");
    assert_string_equal(run(TSV "split: 1K\n"), "\t100\na\t1\n");
    rig_end(&g);
}

TEST(a_header_after_blank_members_is_never_a_row)
{
    rig_begin(&g, 1);
    put_members("name\na\n");
    T_CONTAINS(run(TSV "header: yes\nsplit: 1K\n"), "write split: file");
    assert_string_equal(run(TSV "header: yes\nsplit: file\n"), "a\t1\n");
    rig_end(&g);
}

TEST(the_header_may_be_in_a_later_split_than_the_title)
{
    rig_begin(&g, 1);
    rig_put(&g, "/t", "title");
    g_autofree char *blank = g_strnfill(2500, '\n');
    rig_append(&g, "/t", blank);
    T_CONTAINS(run(TSV "header: 2\nsplit: 1K\n"), "ends before its header");
    rig_append(&g, "/t", "name\na\n");
    assert_string_equal(run(TSV "header: 2\nsplit: 1K\n"), "a\t1\n");
    rig_end(&g);
}

TEST(a_head_of_blank_lines_must_be_followed_by_one_column)
{
    rig_begin(&g, 1);
    put("\n", 400000, "a\n");
    assert_string_equal(run(TSV "split: 100K\n"), "\t400000\na\t1\n");
    put("\n", 400000, "a\tb\n");
    T_CONTAINS(run(TSV "split: 100K\n"), "/t:400001: ");
    T_CONTAINS(run(TSV "split: file\n"), "remove the blank lines");
    assert_string_equal(run(COUNT "format: tsv\nmap: @select 2\nsplit: 100K\n"), "b\t1\n");
    rig_end(&g);
}

TEST(comments_or_the_first_record_may_fill_the_head)
{
    rig_begin(&g, 1);
    put("#\n", 200000, "\na\tb\n\n");
    assert_string_equal(run(TSV "comment: '#'\nsplit: 100K\n"), "a\t1\n");
    put("#\n", 200000, "a\n");
    assert_string_equal(run(TSV "comment: '#'\nsplit: 100K\n"), "a\t1\n");
    put("#\n", 200000, "a\n\n");
    T_CONTAINS(run(TSV "comment: '#'\nsplit: 100K\n"), "remove the blank lines");
    put("a", 400000, "\n\n");
    assert_string_equal(run(COUNT "format: tsv\nmap: @select 1:1-1\n"), "\t1\na\t1\n");
    rig_end(&g);
}

TEST(blank_lines_of_csv_are_rows_only_with_one_column)
{
    rig_begin(&g, 1);
    put("a\n", 1, "\n");
    assert_string_equal(run(CSV), ",1\na,1\n");
    put("\n", 2, "a,b\n");
    assert_string_equal(run(CSV), "a,1\n");
    rig_end(&g);
}

T_MAIN()
