/* SPDX-License-Identifier: Apache-2.0 */
/* No row of a table is lost or changed between splits and stages. */
#include "mr/spec/spec.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>

#define CSV   "format: csv\nheader: yes\n"
#define FIRST "input: /t\n" CSV "map: @select k n\nout-header: yes\nthen:\n"
#define JSON  "input: /t\nformat: jsonl\nmap: @select .p\nthen:\n"
#define COUNT "input: /t\nsplit: 1K\nmap: @select 1\nreduce: @count\nreduces: 1\n"

static struct rig g;

static void begin(const char *file)
{
    rig_begin(&g, 1);
    rig_put(&g, "/t", file);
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

TEST(no_row_of_a_piped_command_is_taken_for_a_header)
{
    begin("k,n\na,1\nb,2\n");
    T_CONTAINS(error_of(FIRST CSV "repeat: 3\nmap: cat\n"), "out-columns");
    T_CONTAINS(error_of(FIRST CSV "map: awk 1\nthen:\n" CSV "map: cat\n"), "out-columns");
    T_CONTAINS(error_of(FIRST CSV "map: tac\nthen:\n" CSV "map: cat\n"), "out-columns");
    assert_string_equal(output_of(FIRST CSV "repeat: 3\nmap: cat\nout-columns: k,n\n"),
                        "k,n\na,1\nb,2\n");
    assert_string_equal(output_of(FIRST CSV "map: sed 1ik,2026\nthen:\n" CSV "map: cat\n"),
                        "a,1\nb,2\n");
    rig_end(&g);
}

TEST(selected_json_reaches_a_command_as_it_was)
{
    begin("{\"p\":{\"s\":\"a\\nb\"}}\n");
    assert_string_equal(output_of(JSON "format: jsonl\nfeed: files\nmap: cat in/*\n"),
                        "{\"s\":\"a\\nb\"}\n");
    assert_string_equal(
        output_of(JSON
                  "format: jsonl\nmap: @identity\nthen:\nformat: jsonl to csv\nmap: @select .s\n"),
        "\"a\nb\"\n");
    rig_end(&g);
}

TEST(a_later_stage_reads_selected_fields_without_their_escapes)
{
    begin("{\"p\":\"C:\\\\x\"}\n");
    assert_string_equal(output_of(JSON "format: line to csv\nmap: @select 1\nreduce: @count\n"),
                        "C:\\x,1\n");
    rig_end(&g);
}

TEST(after_a_silent_pipe_a_column_has_its_number_as_name)
{
#define SILENT "input: /t\nformat: csv\nmap: sed d\nthen:\n" CSV "out-header: yes\n"
    begin("a,1\n");
    assert_string_equal(output_of(SILENT "map: @select 1\nreduce: @count\n"), "1,count\n");
    T_CONTAINS(error_of(SILENT "map: @select -\nreduce: @sum 2\n"), "the total has no names");
    rig_end(&g);
}

TEST(splits_above_the_first_record_change_no_result)
{
    g_autofree char *blank = g_strnfill(2500, '\n');
    g_autofree char *file = g_strconcat("\"May\n", blank, "a,1\n", blank, "a,2\n", NULL);
    begin(file);
    assert_string_equal(output_of(COUNT "format: csv\nskip-lines: 1\n"), "a,2\n");
    assert_string_equal(output_of(COUNT "format: csv\nskip-lines: 2048\n"), "a,2\n");
    assert_string_equal(output_of(COUNT "format: tsv\nsep: ,\nskip-lines: 1\n"), "a,2\n");
    assert_string_equal(output_of(COUNT "format: tsv\nskip-lines: 1\n"),
                        "\t5000\na,1\t1\na,2\t1\n");
    rig_end(&g);
}

TEST(a_blank_file_has_rows_if_its_side_of_a_join_has_one_column)
{
    begin("\n\n");
    rig_put(&g, "/t2", "a,1\n");
    rig_put(&g, "/u", "a,2\n");
    assert_string_equal(output_of("input: /t /u\nformat: csv\nreduce: @join -a 1 1 = 1\n"),
                        ",\n,\n");
    assert_string_equal(output_of("input: /t* /u\nformat: csv\nreduce: @join -a 1 1 = 1\n"),
                        "a,1,2\n");
    rig_end(&g);
}

TEST(an_error_shows_utf_8_as_it_is)
{
    begin("a\tKöln\n");
    T_CONTAINS(error_of("input: /t\nreduce: @sum\n"), "Köln");
    rig_end(&g);
}

T_MAIN()
