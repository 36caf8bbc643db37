/* SPDX-License-Identifier: Apache-2.0 */
/* Headers that only several tasks or stages together show to be wrong. */
#include "mr/base/column_map.h"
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

static const char *error_of(const char *spec)
{
    if (rig_submit(&g, "x", spec) == -EINVAL)
        return rig_cat(&g, NULL, "last-error");
    assert_string_equal(rig_wait(&g, "x"), "failed");
    return rig_cat(&g, "x", "error");
}

TEST(a_record_that_a_piped_script_passes_on_is_not_taken_for_a_header)
{
    begin("city,land\nBonn,DE\nNice,FR\n", "", "");
    T_CONTAINS(error_of(FILES "map: tac\n" NEXT), "out-columns");
    T_CONTAINS(error_of(FILES "reduce: tac\n" NEXT), "out-columns");
    assert_string_equal(output_of(FILES "map: tac\nout-columns: a,b\n" NEXT), "Nice,FR\nBonn,DE\n");
    rig_end(&g);
}

TEST(piped_scripts_that_begin_with_different_rows_print_no_header)
{
    begin("city\nBonn\n", "city\nNice\n", "");
    T_CONTAINS(error_of(FILES "map: tac | tr a-z A-Z\n" NEXT), "out-columns");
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

TEST(a_column_that_a_standard_filter_uses_must_not_move)
{
    begin("a,b,c\n1,10,x\n", "b,a,c\n20,2,y\n", "");
    T_CONTAINS(error_of(FILES "map: cut -d, -f1\n"), "here, but column");
    T_CONTAINS(error_of(FILES "map: awk -F, '{ print $2 }'\n"), "here, but column");
    T_CONTAINS(error_of(FILES "map: cat\n"), "here, but column");
    assert_string_equal(output_of(FILES "map: cut -d, -f3-\n"), "x\ny\n");
    assert_string_equal(output_of(FILES "map: awk -F, '{ print $3 }'\n"), "x\ny\n");
    T_CONTAINS(output_of(FILES "map: cut -d, -f1 | wc -l\n"), "1\n1\n");
    rig_end(&g);
}

TEST(a_standard_filter_is_checked_up_to_the_last_column)
{
    g_autofree char *empty = g_strnfill(COLUMNS_MAX - 2, ',');
    g_autofree char *a = g_strdup_printf("k%sa,b\nx%s1,10\n", empty, empty);
    g_autofree char *b = g_strdup_printf("k%sb,a\ny%s20,2\n", empty, empty);
    begin(a, b, "");
#define LAST G_STRINGIFY(COLUMNS_MAX)
    T_CONTAINS(error_of(FILES "map: cat\n"), "here, but column");
    T_CONTAINS(error_of(FILES "map: cut -d, -f2-\n"), "here, but column");
    T_CONTAINS(error_of(FILES "map: awk -F, '{ print $" LAST " }'\n"), "here, but column");
    assert_string_equal(output_of(FILES "map: cut -d, -f1,100\n"), "x,\ny,\n");
    rig_end(&g);
}

TEST(a_word_within_a_name_is_no_name)
{
    begin("city,member (Y/N)\nBonn,Y\nNice,Y\n", "", "");
    T_CONTAINS(error_of(FILES "map: tac\n" NEXT), "looks like data");
    T_CONTAINS(error_of(FILES "feed: files\nmap: tail -qn +2 in/*\n"), "looks like data");
    rig_end(&g);
}

TEST(copied_rows_are_found_in_any_kind_of_stage)
{
    begin("city,land\nBonn,DE\nNice,FR\n", "", "");
    T_CONTAINS(error_of(FILES "map: while read l; do echo $l; done\n" NEXT), "looks like data");
    T_CONTAINS(error_of(FILES "map: env cut -d, -f2\nskip-bad: 1\n" NEXT), "looks like data");
    T_CONTAINS(error_of(FILES "reduce: tac\nskip-bad: 1\n" NEXT), "looks like data");
    T_CONTAINS(error_of(FILES "map: @select city\nthen:\nformat: csv\nmap: grep .\n" NEXT),
               "looks like data");
    rig_end(&g);
}

TEST(a_reduce_command_must_begin_with_a_header_whatever_the_map_prints)
{
    begin("city,land\nBonn,DE\nNice,FR\n", "", "");
    T_CONTAINS(error_of(FILES "map: tac\nreduce: tac\n" NEXT), "looks like data");
    T_CONTAINS(error_of(FILES "map: echo x,y; cat\nreduce: cat\n" NEXT), "looks like data");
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
    assert_string_equal(output_of(RUNS "map: env cat\n"), "1,10\n20,2\n");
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

T_MAIN(T(a_record_that_a_piped_script_passes_on_is_not_taken_for_a_header),
       T(piped_scripts_that_begin_with_different_rows_print_no_header),
       T(a_piped_script_may_print_the_header_of_each_file_or_a_title),
       T(a_numbered_column_must_not_move_between_any_two_files),
       T(a_moved_column_is_found_after_a_megabyte_of_other_names),
       T(more_names_than_can_be_compared_fail_the_job),
       T(each_side_of_a_join_has_its_own_positions), T(a_name_that_a_header_has_twice_can_move),
       T(a_column_that_a_standard_filter_uses_must_not_move), T(a_word_within_a_name_is_no_name),
       T(a_standard_filter_is_checked_up_to_the_last_column),
       T(copied_rows_are_found_in_any_kind_of_stage),
       T(a_reduce_command_must_begin_with_a_header_whatever_the_map_prints),
       T(a_stage_without_header_may_pass_one_on), T(parts_may_order_new_names_differently),
       T(a_single_name_of_a_piped_script_may_be_a_value),
       T(a_stage_is_told_to_set_format_before_sep))
