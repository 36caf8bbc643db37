/* SPDX-License-Identifier: Apache-2.0 */
/* Headers that only several tasks or stages together show to be wrong. */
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

T_MAIN(T(a_record_that_a_piped_script_passes_on_is_not_taken_for_a_header),
       T(piped_scripts_that_begin_with_different_rows_print_no_header),
       T(a_piped_script_may_print_the_header_of_each_file_or_a_title),
       T(a_numbered_column_must_not_move_between_any_two_files),
       T(each_side_of_a_join_has_its_own_positions))
