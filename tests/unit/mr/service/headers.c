/* SPDX-License-Identifier: Apache-2.0 */
/* Headers that only several tasks or stages together show to be wrong. */
#include "mr/base/column_map.h"
#include "mr/base/last_column.h"
#include "mr/spec/spec.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>

#define CSV   "format: csv\nheader: yes\n"
#define FILES "input: /t\nsplit: file\n" CSV
#define NEXT  "then:\n" CSV "map: cat\n"

static struct rig g;

static void begin(const char *a, const char *b, const char *c)
{
    rig_begin(&g, 1);
    rig_mkdir(&g, "/t");
    rig_put(&g, "/t/a", a);
    rig_put(&g, "/t/b", b);
    rig_put(&g, "/t/c", c);
}

static const char *output_of(const char *spec)
{
    if (rig_submit(&g, "x", spec) < 0)
        fail_msg("%s", rig_cat(&g, NULL, "last-error"));
    if (strcmp(rig_wait(&g, "x"), "done") != 0)
        fail_msg("%s", rig_cat(&g, "x", "error"));
    return rig_output(&g, "x");
}

static const char *warning_of(const char *spec)
{
    output_of(spec);
    const char *warning = strstr(rig_cat(&g, "x", "status"), "\nwarning ");
    return warning ? warning : "";
}

static const char *error_of(const char *spec)
{
    if (rig_submit(&g, "x", spec) == -EINVAL)
        return rig_cat(&g, NULL, "last-error");
    assert_string_equal(rig_wait(&g, "x"), "failed");
    return rig_cat(&g, "x", "error");
}

TEST(a_record_with_a_number_that_a_piped_script_passes_on_is_not_taken_for_a_header)
{
    begin("city,n\nBonn,1\nNice,2\n", "", "");
    T_CONTAINS(error_of(FILES "map: tac\n" NEXT), "out-columns");
    T_CONTAINS(error_of(FILES "reduce: tac # no header\n" NEXT), "out-columns");
    assert_string_equal(output_of(FILES "map: tac\nout-columns: a,b\n" NEXT), "Nice,2\nBonn,1\n");
    rig_end(&g);
}

TEST(piped_scripts_that_begin_with_different_rows_print_no_header)
{
    begin("city\nBonn\n", "city\nNice\n", "");
    T_CONTAINS(warning_of(FILES "map: tac | tr a-z A-Z\n" NEXT), "out-columns");
    rig_end(&g);
}

TEST(a_piped_script_may_print_the_header_of_each_file_or_a_title)
{
    begin("city,land\nBonn,DE\n", "land,city\nFR,Nice\n", "");
#define SCRIPT FILES "files: /s\nmap: sh s\nthen:\nformat: csv\nmap: @select city\n"
    rig_put(&g, "/s", "echo $MR_HEADER; cat");
    assert_string_equal(output_of(SCRIPT "header: yes\n"), "Bonn\nNice\n");
    rig_put(&g, "/s", "echo %$MR_TASK; echo $MR_HEADER; cat");
    assert_string_equal(output_of(SCRIPT "header: 2\n"), "Bonn\nNice\n");
    assert_string_equal(output_of(SCRIPT "header: yes\ncomment: %\n"), "Bonn\nNice\n");
    rig_end(&g);
}

/* Submission reads only some of so many files. */
static void begin_renamed(void)
{
    begin("", "", "");
    for (int i = 10; i < 29; i++) {
        g_autofree char *path = g_strdup_printf("/t/%d", i);
        rig_put(&g, path, "item,quantity,cost\npen,1,50\n");
    }
    rig_put(&g, "/t/13", "k,n,price\npen,1,50\n");
}

TEST(a_numbered_column_must_not_move_between_any_two_files)
{
    begin_renamed();
    rig_put(&g, "/t/14", "k,price,n\npen,50,1\n");
    T_OK(rig_submit(&g, "y", FILES "map: @select 1 2\nreduce: @sum\nmode: local\n"));
    assert_string_equal(rig_wait(&g, "y"), "failed");
    T_CONTAINS(rig_cat(&g, "y", "error"),
               "/t/14:1: \"price\" is column 2 here, but column 3 in /t/13");
    assert_string_equal(output_of(FILES "map: @select 1\nreduce: @count\n"), "pen,19\n");
    rig_end(&g);
}

/* Adds files whose headers have so many bytes in all, and only the first name in common. */
static void put_wide_files(size_t bytes)
{
    for (size_t total = 0; total < bytes;) {
        g_autofree char *path = g_strdup_printf("/t/0-%08zu", total);
        g_autoptr(GString) header = g_string_new("item");
        for (int i = 0; i < 200; i++)
            g_string_append_printf(header, ",c%d_%0200zu", i, total);
        rig_put(&g, path, g_string_append_c(header, '\n')->str);
        total += header->len;
    }
}

#define SUMS "input: /t\n" CSV "map: @select 1 2\nreduce: @sum\n"

TEST(a_moved_column_is_found_after_a_megabyte_of_other_names)
{
    g_autofree char *third = g_strdup_printf("k,n,p%0300d\npen,1,50\n", 0);
    g_autofree char *second = g_strdup_printf("k,p%0300d,m\npen,50,1\n", 0);
    begin_renamed();
    put_wide_files(MIB(1));
    rig_put(&g, "/t/13", third);
    assert_string_equal(output_of(SUMS), "pen,19\n");
    rig_put(&g, "/t/14", second);
    T_CONTAINS(error_of(SUMS), "here, but column");
    T_CONTAINS(error_of(SUMS "split: file\n"), "here, but column");
    rig_end(&g);
}

TEST(more_names_than_can_be_compared_fail_the_job)
{
    begin_renamed();
    put_wide_files(COLUMN_MAP_BYTES);
    T_CONTAINS(error_of(SUMS), "too many different names");
    T_CONTAINS(error_of(SUMS "split: 3M\n"), "too many different names");
    rig_end(&g);
}

TEST(each_side_of_a_join_has_its_own_positions)
{
    begin_renamed();
    rig_put(&g, "/u", "n,k\n7,pen\n");
#define JOIN "input: /u /t\nsplit: file\n" CSV "reduce: @join 2 1 = 1 2\nreduces: 1\n"
    T_CONTAINS(output_of(JOIN), "pen,7,1\n");
    rig_put(&g, "/t/14", "k,price,n\npen,50,1\n");
    T_CONTAINS(error_of(JOIN), "here, but column");
    rig_end(&g);
}

TEST(a_name_that_a_header_has_twice_can_move)
{
    begin("id,amount,x\na,1,2\n", "id,tax,amount,amount\na,3,4,5\n", "");
    T_CONTAINS(error_of(FILES "map: @select 1 2\nreduce: @sum\n"), "here, but column");
    assert_string_equal(output_of(FILES "map: @select 1\nreduce: @count\n"), "a,2\n");
    rig_end(&g);
}

TEST(a_command_gets_all_files_in_the_order_that_their_header_names)
{
    begin("a,b\n1,10\n", "\"B\",a\r\n\"2\"\",\n0\",2\r\n", "b, a\n30, 3");
    assert_string_equal(output_of(FILES "map: echo \"$MR_HEADER\"; cat\n"),
                        "a,b\n1,10\na,\"B\"\n2,\"2\"\",\n0\"\na, b\n3, 30\n");
    assert_string_equal(output_of(FILES "where: a = 3\nfeed: files\nmap: echo h; cat in/*\n"),
                        "a,b\n3,30\n");
    assert_string_equal(output_of(FILES "where: a = 3\nfeed: files\nreduce: echo h; cat in/*\n"),
                        "a,b\n3,30\n");
    rig_end(&g);
}

TEST(a_command_that_may_rely_on_the_order_of_each_file_gets_a_warning)
{
    begin("a,b\n1,10\n", "b,a\n20,2\n", "");
    rig_put(&g, "/s", "case $MR_INPUT in */a) cut -d, -f1;; *) cut -d, -f2;; esac");
    T_CONTAINS(warning_of(FILES "files: /s\nmap: sh s\n"), "skip-lines");
    T_CONTAINS(warning_of(FILES "map: awk -F, '{ print $NR }'\n"), "column order");
    T_CONTAINS(warning_of(FILES "feed: files\nmap: cat in/*\n"), "column order");
    T_CONTAINS(warning_of(FILES "map: echo $MR_HEADER; tac\n"), "column order");
    assert_string_equal(
        warning_of("input: /t\nformat: csv\nheader: yes\nmap: echo $MR_HEADER; tac\n"), "");
    rig_end(&g);
}

TEST(a_row_of_another_width_is_not_reordered)
{
    begin("a,b,c\n", "c,a,b\n3\n3,1,2\n3,1,2,4\n# end\n", "");
    T_CONTAINS(error_of(FILES "map: cat\n"), "/t/b:2: the record has another number of fields");
    assert_string_equal(output_of(FILES "map: cat\nskip-bad: 2\n"), "1,2,3\n# end\n");
    rig_end(&g);
}

TEST(a_task_finds_a_column_that_has_moved_for_a_command)
{
    begin_renamed();
    rig_put(&g, "/t/14", "item,shop,quantity\npen,7,1\n");
    T_CONTAINS(error_of("input: /t\n" CSV "map: sed s/pen//\n"),
               "/t/14:1: \"quantity\" is column 3 here, but column 2 in the first file");
    rig_put(&g, "/s", "echo $MR_HEADER");
    T_CONTAINS(output_of("input: /t\n" CSV "files: /s\nmap: sh s\n"), "item,shop,quantity\n");
    rig_end(&g);
}

TEST(an_update_in_which_a_column_has_moved_keeps_the_last_result)
{
    begin("a,b\n1,10\n", "", "");
    T_OK(rig_submit(&g, "x", "input: /t\n" CSV "every: 100ms\nmap: cut -d, -f2\n"));
    assert_string_equal(rig_wait(&g, "x"), "kept");
    rig_append(&g, "/t/b", "a,x,b\n2,7,20\n");
    T_EVENTUALLY(strstr(rig_cat(&g, "x", "status"), "the last update failed"));
    T_CONTAINS(rig_cat(&g, "x", "error"), "is column 3 here");
    assert_string_equal(rig_output(&g, "x"), "10\n");
    rig_end(&g);
}

TEST(an_update_finds_that_an_added_column_has_moved)
{
    begin("a,b\n1,10\n", "a,b,x\n2,20,7\n", "");
    T_OK(rig_submit(&g, "x", "input: /t\n" CSV "every: 100ms\nmap: cut -d, -f3\n"));
    assert_string_equal(rig_wait(&g, "x"), "kept");
    rig_append(&g, "/t/c", "a,b,y,x\n3,30,0,8\n");
    T_EVENTUALLY(strstr(rig_cat(&g, "x", "status"), "the last update failed"));
    T_CONTAINS(rig_cat(&g, "x", "error"), "\"x\" is column 4 here, but column 3 in /t/b");
    rig_end(&g);
}

TEST(under_the_old_rules_an_objection_is_only_a_warning)
{
    begin("a,b,c\n", "c,a,b\n3\n3,1\n3,1,2,4\n# end\n", "");
    fake_level(g.cluster, LEVEL_OLDEST);
    T_CONTAINS(warning_of(FILES "map: cat\n"), "/t/b:2: the record has another number of fields");
    assert_string_equal(rig_output(&g, "x"), ",,3\n1,,3\n1,2,3,4\n# end\n");
    rig_put(&g, "/t/b", "a,x,b\n2,7,20\n");
    T_CONTAINS(warning_of(FILES "map: cut -d, -f2\n"), "/t/b:1: the columns differ");
    rig_end(&g);
}

TEST(only_the_plainest_commands_show_which_columns_they_read)
{
    static const struct {
        const char *command;
        unsigned last;
    } known[] = {{"wc -l", 0},
                 {"grep -i 'a b' | wc -l", 0},
                 {"grep -c x", 0},
                 {"cut -d ',' -f 4,1-2 | sort -k9", 4},
                 {"awk -F, '$3 > 70 { n += $2 } END { print n }'", 3},
                 {"grep -v x | cut -f2 -d,", 2},
                 {"awk -F, -v OFS=, '{ print $1, $2 / 100, n/NR }'", 2},
                 {"awk -F, '$4 ~ /^\"{$/ { if (length($1)) { print \"NF $9\" } }'", 4},
                 {"awk 'BEGIN { FS = OFS = \",\" } { print $2 }'", 2}};
    static const char *const unknown[] = {"wc -l; cat",
                                          "grep x",
                                          "grep -c ,x$",
                                          "cut -d, -f2-",
                                          "cut -d, -f1 --complement",
                                          "cut -d: -f1",
                                          "cut -d, -f1 || cat",
                                          "awk -F, '$1'",
                                          "awk -F, '$1 # { n++ }'",
                                          "awk -F, '$1 == \"{}\"'",
                                          "awk -F, '{ print /,x$/ }'",
                                          "awk -F, '{ n += /,x$/ }'",
                                          "awk -F, '{ print length }'",
                                          "awk -F, -v FS=: '{ print $1 }'",
                                          "awk -F, -v n=7 '{ print $n }'",
                                          "awk 'BEGIN { FS = \",\" \"x\" } { print $2 }'",
                                          "awk -F, '{ n = $1 } 1'",
                                          "awk -F, '$1; { n++ }'",
                                          "awk -F, '$1 { print }'",
                                          "awk -F, '{ print $(1 + 8) }'",
                                          "awk -F, '/,x$/ { print $1 }'",
                                          "awk -F, 'NF > 2 { print $1 }'"};
    for (size_t i = 0; i < ARRAY_LEN(known); i++)
        assert_int_equal(last_column_of(known[i].command, ',', false), known[i].last);
    for (size_t i = 0; i < ARRAY_LEN(unknown); i++)
        if (last_column_of(unknown[i], ',', false) != LAST_COLUMN_UNKNOWN)
            fail_msg("%s", unknown[i]);
}

TEST(with_split_file_other_names_reach_a_command_as_they_are_with_one_warning)
{
    begin("a,b\n1,10\n", "b,x\n20,2\n", "b,a,y\n30,3,0\n");
    const char *warning = warning_of(FILES "map: cat\n");
    T_CONTAINS(warning, "/t/b:1: the columns differ");
    assert_null(strstr(warning, "/t/c"));
    assert_string_equal(rig_output(&g, "x"), "1,10\n20,2\n30,3,0\n");
    rig_end(&g);
}

TEST(the_order_is_found_behind_many_blank_files)
{
    begin("a,b\n1,10\n", "b,a\n20,2\n", "");
    for (char path[] = "/t/0"; path[3] <= '8'; path[3]++)
        rig_put(&g, path, "\n");
    assert_string_equal(output_of(FILES "map: cat\n"), "1,10\n2,20\n");
    rig_end(&g);
}

TEST(each_side_of_a_join_has_its_own_order)
{
    begin("a,b\n1,10\n", "b,a\n1,x\n", "a,b\ny,1\n");
    assert_string_equal(
        output_of("input: /t/a /t/[bc]\nsep: ,\nheader: yes\nmap: cat\nreduce: @join\n"),
        "1,10,x\n1,10,y\n");
    rig_end(&g);
}

TEST(an_incremental_job_keeps_its_order_when_another_file_comes_first)
{
    begin("", "a,b\n1,10\n", "");
    T_OK(rig_submit(&g, "x", FILES "every: 100ms\nmap: cat\nreduce: @sort\n"));
    assert_string_equal(rig_wait(&g, "x"), "kept");
    rig_append(&g, "/t/a", "b,a\n20,2\n");
    T_EVENTUALLY(g_strcmp0(rig_output(&g, "x"), "1,10\n2,20\n") == 0);
    rig_end(&g);
}

TEST(an_odd_constant_fails_the_job_unless_some_task_finds_it)
{
    begin("k,n\n6,1\n", "k,n\n>5,2\n", "");
    assert_string_equal(warning_of(FILES "where: n = 1 and k=>5\nmap: cat\n"), "");
    T_CONTAINS(error_of(FILES "where: k=>4\nmap: cat\n"), "is not one of");
    rig_end(&g);
}

TEST(rows_are_reordered_up_to_the_last_column)
{
    g_autofree char *empty = g_strnfill(COLUMNS_MAX - 2, ',');
    g_autofree char *a = g_strdup_printf("k%sa,b\nx%s1,10\n", empty, empty);
    g_autofree char *b = g_strdup_printf("k%sb,a\ny%s20,2\n", empty, empty);
    begin(a, b, "");
    assert_string_equal(output_of(FILES "map: cut -d, -f" G_STRINGIFY(COLUMNS_MAX) "\n"),
                        "10\n20\n");
    rig_end(&g);
}

TEST(a_word_within_a_name_is_no_name)
{
    begin("city,member (Y/N)\nBonn,Y\nNice,Y\n", "", "");
    T_CONTAINS(error_of(FILES "map: tac\n" NEXT), "out-columns");
    T_CONTAINS(error_of(FILES "feed: files\nmap: tail -qn +2 in/*\n"), "looks like data");
    rig_end(&g);
}

TEST(copied_rows_are_found_in_any_kind_of_stage)
{
    begin("city,land\nBonn,DE\nNice,FR\n", "", "");
    T_CONTAINS(error_of(FILES "map: while read l; do echo $l; done\n" NEXT), "out-columns");
    T_CONTAINS(error_of(FILES "map: env cut -d, -f2\nskip-bad: 1\n" NEXT), "out-columns");
    T_CONTAINS(error_of(FILES "reduce: tac\nskip-bad: 1\n" NEXT), "out-columns");
    T_CONTAINS(warning_of(FILES "map: @select city\nthen:\nformat: csv\nmap: grep .\n" NEXT),
               "out-columns");
    rig_end(&g);
}

TEST(a_reduce_command_must_begin_with_a_header_whatever_the_map_prints)
{
    begin("city,land\nBonn,DE\nNice,FR\n", "", "");
    T_CONTAINS(warning_of(FILES "map: tac\nreduce: tac\n" NEXT), "out-columns");
    T_CONTAINS(warning_of(FILES "map: echo x,y; cat\nreduce: cat\n" NEXT), "out-columns");
    assert_string_equal(output_of(FILES "map: echo A,B; cat\nreduce: uniq\n" NEXT),
                        "Bonn,DE\nNice,FR\n");
    assert_string_equal(output_of(FILES "map: tac\nreduce: echo x,y; cat\n" NEXT),
                        "Bonn,DE\nNice,FR\n");
    rig_end(&g);
}

TEST(a_stage_without_header_may_pass_one_on)
{
    begin("city,land\nBonn,DE\n", "", "");
#define PASSES "then:\nformat: csv\nmap: cat\n" NEXT
    assert_string_equal(output_of("input: /t/a\nformat: csv\nmap: cat\n" PASSES), "Bonn,DE\n");
    assert_string_equal(output_of("input: /t/a\n" CSV "map: echo a,b; cat\n" PASSES), "Bonn,DE\n");
    rig_end(&g);
}

#define RUNS FILES "files: /s\nmap: sh s\nthen:\n" CSV

TEST(parts_may_order_new_names_differently)
{
    begin("a,b\n1,10\n", "b,a\n20,2\n", "");
    rig_put(&g, "/s", "echo $MR_HEADER | tr ab xy; cat");
    assert_string_equal(output_of(RUNS "map: @select x\n"), "1\n2\n");
    assert_string_equal(output_of(RUNS "map: env cat\n"), "1,10\n2,20\n");
    rig_end(&g);
}

TEST(a_single_name_of_a_piped_script_may_be_a_value)
{
    begin("k,v\nsize,big\ncolor,red\n", "", "");
    rig_put(&g, "/s", "echo size; cat >/dev/null");
    assert_string_equal(output_of(RUNS "map: @select 1\n"), "");
    rig_put(&g, "/s", "echo color; cut -d, -f1");
    assert_string_equal(output_of(RUNS "map: @select 1\n"), "size\ncolor\n");
    rig_end(&g);
}

TEST(a_stage_is_told_to_set_format_before_sep)
{
    begin("a,b\n1,10\n", "", "");
    T_CONTAINS(error_of(FILES "map: @select a b\nthen:\nreduce: @count\n"), "set format");
    rig_end(&g);
}

T_MAIN()
