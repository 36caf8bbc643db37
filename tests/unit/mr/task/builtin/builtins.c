/* SPDX-License-Identifier: Apache-2.0 */
/* What the built-in reduces give, whether map tasks begin with it or not. */
#include "tests/unit/mr/rig.h"
#include "mr/task/builtin/join.h"

#include <string.h>

struct reduced {
    const char *rest; /* of the spec */
    const char *want;
};

/* Each once with and once without combining, all at once. */
static void expect(const char *lines, const struct reduced *r, unsigned n)
{
    struct rig g;
    char name[12];
    rig_begin(&g, 1);
    rig_put(&g, "/in", lines);
    for (unsigned i = 0; i < 2 * n; i++) {
        char *spec =
            g_strdup_printf("input: /in\ncombine: %s\n%s", i % 2 ? "none" : "auto", r[i / 2].rest);
        g_snprintf(name, sizeof name, "j%u", i);
        if (rig_submit(&g, name, spec) != 0)
            fail_msg("%s", rig_cat(&g, NULL, "last-error"));
        g_free(spec);
    }
    for (unsigned i = 0; i < 2 * n; i++) {
        g_snprintf(name, sizeof name, "j%u", i);
        if (strcmp(rig_wait(&g, name), "done") != 0)
            fail_msg("%s", rig_cat(&g, name, "error"));
        assert_string_equal(rig_output(&g, name), r[i / 2].want);
    }
    rig_end(&g);
}

TEST(numbers_of_a_key_are_reduced_exactly)
{
    static const struct reduced cases[] = {
        {"reduces: 1\nreduce: @sum\n", "a\t0.00\nb\t3\n"},
        {"reduces: 1\nreduce: @min\n", "a\t-0.30\nb\t-7\n"},
        {"reduces: 1\nreduce: @max\n", "a\t0.2\nb\t10\n"},
        {"reduces: 1\nreduce: @avg\nsort: -k1,1r\n", "b\t1.5\na\t0.00\n"},
    };
    expect("a\t0.1\nb\t-7\na\t0.2\na\t-0.30\nb\t1e1\n", cases, ARRAY_LEN(cases));
}

TEST(whole_numbers_and_others_are_reduced_together)
{
    static const struct reduced cases[] = {
        {"reduces: 1\nreduce: @min\n", "a\t-9\na key of many bytes\t3\nb\t5.0\nc\t-1\n"},
        {"reduces: 1\nreduce: @max\n", "a\t7.5\na key of many bytes\t4\nb\t5.0\nc\t12\n"},
        {"reduces: 1\nreduce: @avg\n",
         "a\t1.8333333\na key of many bytes\t3.5\nb\t5.0\nc\t4.666667\n"},
    };
    expect("a\t7\nb\t5\na\t-9\nc\t-1\na key of many bytes\t4\na\t7.5\nb\t5.0\nc\t12\nc\t3\n"
           "a key of many bytes\t3\nb\t5\n",
           cases, ARRAY_LEN(cases));
}

TEST(floats_of_any_size_are_reduced_exactly)
{
    static const struct reduced cases[] = {
        {"reduces: 1\nreduce: @sum\n",
         "a\t2500000.50000000000000005551115123125783\nb\t3\nc\t-inf\nd\tnan\n"},
        {"reduces: 1\nreduce: @min\n",
         "a\t0.00000000000000005551115123125783\n"
         "b\t-10000000000000000000000000000000000000000\nc\t-inf\nd\t1\n"},
        {"reduce: @top 3 @max\n",
         "d\tnan\nb\t10000000000000000000000000000000000000000\na\t2500000.5\n"},
        {"reduces: 1\nreduce: @avg\n",
         "a\t1250000.250000000000000027755575615628915\nb\t1\nc\t-inf\nd\tnan\n"},
    };
    expect("a\t5.551115123125783e-17\nb\t1e40\nb\t  3\nc\t-Infinity\nd\tNaN\nd\t1\nc\t2\n"
           "a\t2500000.5\nb\t-1.0E+40\n",
           cases, ARRAY_LEN(cases));
}

TEST(each_value_column_is_reduced_without_its_empty_fields)
{
    static const struct reduced cases[] = {
        {"reduces: 1\nreduce: @sum\n", "a\t5\t0.5\nb\t\t7\n"},
        {"reduces: 1\nreduce: @min\n", "a\t1\t0.5\nb\t\t7\n"},
        {"reduces: 1\nreduce: @avg\n", "a\t1.666667\t0.5\nb\t\t7\n"},
        {"reduces: 1\nreduce: @distinct\nsort: -k1,1r\n", "b\t0\t1\na\t2\t1\n"},
        {"reduce: @top 1 @distinct\n", "a\t2\t1\n"},
        {"reduce: @top 2 @max\n", "a\t2\t0.5\nb\t\t7\n"},
    };
    expect("b\t\t7\na\t2\t\na\t1\t0.5\na\t2\t\n", cases, ARRAY_LEN(cases));
}

TEST(what_earlier_releases_skipped_as_bad_is_still_skipped)
{
    static const struct reduced cases[] = {{"reduces: 1\nskip-bad: 9\nreduce: @sum\n", "a\t1\n"}};
    expect("a\t1\nb\t\na\tnan\nc\t1\t2\na\t 4\n", cases, ARRAY_LEN(cases));
}

TEST(several_aggregates_find_their_columns_by_number)
{
    static const struct reduced cases[] = {
        {"reduce: @min 2 @avg 2 @max 2\n", "a\t1\t1.5\t2.0\nb\t\t\t\n"},
        {"reduce: @sum 3\n", "a\t10\nb\t7\n"},
        {"reduce: @min @count @max # of all\n", "a\t1\t5\t2\t2.0\t5\nb\t\t7\t1\t\t7\n"},
        {"map: cat\nreduce: @distinct 3 @count 2, @sum 3,2\n", "a\t1\t2\t10\t3.0\nb\t1\t0\t7\t\n"},
        {"map: @select 1 3\nreduce: @max 2 @count\nsort: -k1,1r\n", "b\t7\t1\na\t5\t2\n"},
        {"map: @select 3\nreduce: @sum 3 @distinct 1\n", "5\t10\t1\n7\t7\t1\n"},
        {"reduce: @top 1 @max 3 @count\n", "b\t7\t1\n"},
    };
    expect("a\t1\t5\nb\t\t7\na\t2.0\t5\n", cases, ARRAY_LEN(cases));
}

TEST(a_later_stage_has_the_names_of_the_aggregates)
{
    static const struct reduced cases[] = {
        {"header: yes\nreduce: @sum v @count\nout-header: yes\nthen:\nheader: yes\n"
         "map: @select -\nreduce: @max sum_v @avg count\nout-header: yes\n",
         "max_sum_v\tavg_count\n7\t1.5\n"},
    };
    expect("k\tv\na\t1\nb\t7\na\t2\n", cases, ARRAY_LEN(cases));
}

TEST(aggregates_use_the_header_that_a_map_command_prints)
{
    static const struct reduced cases[] = {
        {"format: csv\nheader: yes\nfeed: files\nmap: sed s/v/w/ in/*\nreduce: @max w @sum 2\n"
         "out-header: yes\n",
         "k,max_w,sum_u\na,7,3\n"},
    };
    expect("k,u,\"v\"\na,1,7\na,2,5\n", cases, ARRAY_LEN(cases));
}

TEST(a_total_of_no_rows_has_counts_but_no_sums)
{
    static const struct reduced cases[] = {
        {"where: 2 > 1\nmap: @select -\nreduce: @sum 2 @count @distinct 1\n", "\t0\t0\n"},
    };
    expect("a\t1\n", cases, ARRAY_LEN(cases));
}

TEST(dates_and_times_are_compared_as_points_in_time)
{
    static const struct reduced cases[] = {
        {"reduce: @min\n", "a\t2024-03-01T01:00+02\nb\t09:30\n"},
        {"reduce: @max\n", "a\t2024-02-29 23:30:00.5-0100\nb\t09:30:00.000000001Z\n"},
        {"where: 1 = a\nskip-bad: 1\nreduce: @min 2:1-7\n", "a\t2024-02\n"},
    };
    expect("a\t2024-03-01\na\t2024-03-01T01:00+02\na\t2024-02-29 23:30:00.5-0100\n"
           "b\t09:30\nb\t\nb\t09:30:00.000000001Z\n",
           cases, ARRAY_LEN(cases));
}

TEST(a_time_with_the_separator_is_quoted)
{
    static const struct reduced cases[] = {
        {"format: csv\nsep: SPACE\nreduce: @max 2 @count\n", "a \"2026-09-01 12:30\" 1\n"},
    };
    expect("a \"2026-09-01 12:30\"\n", cases, ARRAY_LEN(cases));
}

TEST(a_record_with_a_bad_value_is_in_no_aggregate)
{
    static const struct reduced cases[] = {
        {"skip-bad: 1\nreduce: @count @distinct 2 @sum 2,3\n", "a\t1\t1\t1\t2\n"},
    };
    expect("a\t1\t2\na\t5\tx\n", cases, ARRAY_LEN(cases));
}

TEST(a_date_among_numbers_is_still_skipped_as_bad)
{
    static const struct reduced cases[] = {
        {"skip-bad: 1\nmap: @select 1 2\nreduce: @max\n", "a\t1\n"},
    };
    expect("a\t1\na\t2026-09-01\n", cases, ARRAY_LEN(cases));
}

TEST(aggregates_without_one_answer_say_what_to_do)
{
    static const struct reduced cases[] = {
        {"reduce: @min @max 2\n", "@min needs a column"},
        {"reduce: @min 2 @mean 2\n", "@mean is not @count"},
        {"reduce: @sum v\n", "write header: yes"},
        {"map: cat\nreduce: @sum 1\n", "from 2 on"},
        {"map: @select 1 4\nreduce: @sum 4\n", "from 1 to 2"},
        {"map: @select 1 3,2\nreduce: @min 2 @max 3\n", "give @select only the keys"},
        {"map: cat\nreduce: @sum 5\n", "key \"a\" has no column 5"},
        {"reduce: @sum 2\n", "/in:2: @sum 2: the value \"2026-09-01\""},
        {"reduce: @max 2\n", "key \"a\" has the values "},
        {"reduce: @max 3\n", "nor a valid date"},
        {"reduce: @max 4\n", "cannot compare"},
    };
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "a\t1\t2026-02-28\t12:30\na\t2026-09-01\t2026-02-29\t2026-09\n");
    for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
        g_autofree char *name = g_strdup_printf("j%u", i);
        g_autofree char *spec = g_strconcat("input: /in\ntries: 1\n", cases[i].rest, NULL);
        bool refused = rig_submit(&g, name, spec) != 0;
        if (!refused)
            assert_string_equal(rig_wait(&g, name), "failed");
        T_CONTAINS(refused ? rig_cat(&g, NULL, "last-error") : rig_cat(&g, name, "error"),
                   cases[i].want);
    }
    rig_end(&g);
}

TEST(sort_u_keeps_the_first_of_equal_lines_in_all_partitions)
{
    static const struct reduced cases[] = {
        {"reduces: 3\nreduce: @sort -u -k2,2g\n", "c\t2\na\t1e1\n"},
        {"reduces: 3\nsort: -u -k2,2n\nreduce: cat\n", "a\t1e1\nc\t2\nb\t10\n"},
        {"reduces: 1\nsort: -u -k1,1\nreduce: @identity\n", "a\t1e1\nb\t10\nc\t2\nd\t2\n"},
    };
    expect("a\t1e1\nb\t10\nc\t2\nd\t2\na\t2\n", cases, ARRAY_LEN(cases));
}

TEST(whole_lines_are_sorted_and_told_apart)
{
    static const struct reduced cases[] = {
        {"reduces: 1\nreduce: @uniq\n", "a\na b\nab\nb\t10\nb\t9\n"},
        {"reduces: 1\nreduce: @uniq\nsort: -k2,2n -k1,1r\n", "ab\na b\na\nb\t9\nb\t10\n"},
        {"reduces: 1\nmap: @words\nreduce: @uniq\n", "a\nab\nb\n"},
        {"reduce: @sort\n", "a\na\na b\nab\nb\t10\nb\t10\nb\t9\n"},
        {"reduce: @sort -k2,2nr\n", "b\t10\nb\t10\nb\t9\na\nab\na b\na\n"},
    };
    expect("b\t10\na\nb\t9\nab\nb\t10\na b\na\n", cases, ARRAY_LEN(cases));
}

TEST(no_word_goes_on_in_the_next_record)
{
    static const struct reduced cases[] = {
        {"reduces: 1\nformat: fixed 3 to line\nmap: @words\nreduce: @count\n", "abc\t2\nd\t1\n"},
    };
    expect("abcabcd  ", cases, ARRAY_LEN(cases));
}

TEST(the_top_keys_come_largest_first_and_equal_ones_in_their_order)
{
    static const struct reduced cases[] = {
        {"reduce: @top 2\n", "b\t2\nc\t2\n"},
        {"reduce: @top 3 @sum\n", "a\t9\nd\t9.0\nb\t3\n"},
        {"reduce: @top 9 @min\n", "a\t9\nd\t4.5\nb\t1\ne\t1\nc\t-4\n"},
    };
    expect("a\t9\nb\t1\nc\t-4\nb\t2\nd\t4.5\nc\t0\nd\t4.5\ne\t1\n", cases, ARRAY_LEN(cases));
}

TEST(lines_of_two_inputs_are_joined_by_their_keys)
{
    static const struct {
        const char *reduce, *want;
    } cases[] = {
        {"@join", "a\tann\tpen\na\tann\tink\nb\tbob\tpen\nb\tben\tpen\n"},
        {"@join -a 1", "a\tann\tpen\na\tann\tink\nb\tbob\tpen\nb\tben\tpen\nc\tcid\n"},
        {"@join -v1 -v2", "\tnobody\nab\tcap\nc\tcid\n"},
    };
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/sold");
    rig_mkdir(&g, "/sold/may");
    rig_put(&g, "/sold/may/1", "a\tpen\nb\tpen\n");
    rig_put(&g, "/sold/may/2", "a\tink\nab\tcap\n\tnobody\n");
    rig_put(&g, "/users", "b\tbob\nc\tcid\na\tann\nb\tben\n");
    for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
        char *name = g_strdup_printf("join%u", i);
        char *spec =
            g_strdup_printf("input: /users /sold/**/*\nreduces: 1\nreduce: %s\n", cases[i].reduce);
        T_OK(rig_submit(&g, name, spec));
        assert_string_equal(rig_wait(&g, name), "done");
        assert_string_equal(rig_output(&g, name), cases[i].want);
        g_free(spec);
        g_free(name);
    }
    rig_end(&g);
}

TEST(what_a_command_makes_of_two_inputs_is_joined)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/users", "ann,a\nbob,b\n");
    rig_put(&g, "/sold", "pen,b\nink,a\npen,a\n");
    T_OK(rig_submit(&g, "join",
                    "input: /users /sold\nmap: awk -F, -v OFS='\t' '{ print $2, $1 }'\n"
                    "reduces: 1\nreduce: @join\n"));
    assert_string_equal(rig_wait(&g, "join"), "done");
    assert_string_equal(rig_output(&g, "join"), "a\tann\tink\na\tann\tpen\nb\tbob\tpen\n");
    rig_end(&g);
}

TEST(the_first_pattern_of_an_input_names_its_left_side)
{
    static const struct {
        const char *pattern, *path;
        enum join_side side;
    } cases[] = {
        {"/a", "/a", JOIN_LEFT},           {"/a", "/b", JOIN_RIGHT},
        {"/a", "/a/x", JOIN_LEFT},         {"/a", "/a/b/x", JOIN_RIGHT},
        {"/a/*.t", "/a/x.t", JOIN_LEFT},   {"/a/*", "/a/b/x", JOIN_RIGHT},
        {"/**/x/*", "/x/y", JOIN_LEFT},    {"/**/x/*", "/a/x/b/x/y", JOIN_LEFT},
        {"/**/x/*", "/a/x", JOIN_RIGHT},   {"/a/**/b", "/a/b", JOIN_LEFT},
        {"/a/**/b", "/a/c/d", JOIN_RIGHT}, {"/a[12]/", "/a2/x", JOIN_LEFT},
        {"/**/x", "/.a/x", JOIN_RIGHT},    {"/a", "/a/.x", JOIN_RIGHT},
        {"/a[1]", "/a[1]", JOIN_RIGHT},    {"/a\\b", "/a\\b", JOIN_LEFT},
    };
    for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
        gpointer pattern = (gpointer)(uintptr_t)cases[i].pattern;
        GPtrArray inputs = {.pdata = &pattern, .len = 1};
        const struct spec s = {.inputs = &inputs};
        if (join_side(&s, cases[i].path) != cases[i].side)
            fail_msg("%s is on the wrong side of %s", cases[i].path, cases[i].pattern);
    }
}

/* The command prints its keys in no order, as awk does, and a total for the reduce. */
TEST(a_command_combines_the_output_of_each_map_task)
{
    static const char sum[] = "awk '{ n[$1] += $2 } END { for (k in n) print k \"\\t\" n[k] }'";
    struct rig g;
    GString *lines = g_string_new(NULL);
    rig_begin(&g, 1);
    for (unsigned i = 0; i < 4000; i++)
        g_string_append_printf(lines, "%c\t1\n", (char)('a' + i % 4));
    rig_put(&g, "/in", lines->str);
    char *spec = g_strdup_printf("input: /in\nsplit: 8K\nreduces: 1\nsort: -k1,1r\nmap: cat\n"
                                 "combine: %s\nreduce: %s | sort\n",
                                 sum, sum);
    T_OK(rig_submit(&g, "sum", spec));
    assert_string_equal(rig_wait(&g, "sum"), "done");
    assert_string_equal(rig_output(&g, "sum"), "a\t1000\nb\t1000\nc\t1000\nd\t1000\n");
    assert_int_equal(rig_counter(&g, "sum", "raftfs\tmap-output-records"), 4000);
    assert_int_equal(rig_counter(&g, "sum", "raftfs\treduce-input-records"), 8);
    T_OK(rig_submit(&g, "bad", "input: /in\ntries: 1\ncombine: cat; exit 3\nreduce: cat\n"));
    assert_string_equal(rig_wait(&g, "bad"), "failed");
    T_CONTAINS(rig_cat(&g, "bad", "error"), "combine: exit status 3");
    g_free(spec);
    g_string_free(lines, TRUE);
    rig_end(&g);
}

T_MAIN()
