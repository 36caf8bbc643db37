/* SPDX-License-Identifier: Apache-2.0 */
/* What specs say about joins, header rows, @distinct and sort -u; and when a join needs no shuffle. */
#include "tests/lib/t.h"
#include "mr/service/coord/plan.h"

#include <string.h>

#define TABLES "input: /a /b\nformat: csv\nheader: yes\n"

static struct spec *good(const char *text)
{
    struct spec *s;
    struct errmsg msg;
    T_OK_MSG(spec_parse("x.job", text, strlen(text), &s, &msg), &msg);
    return s;
}

static void refused(const char *text, const char *want)
{
    struct spec *s;
    struct errmsg msg;
    T_ERR(ERR_CONFIG, spec_parse("x.job", text, strlen(text), &s, &msg));
    T_CONTAINS(msg.text, want);
}

TEST(a_join_that_cannot_be_meant_is_refused)
{
    refused(TABLES "reduce: @join a,b=c\n", "x.job:4: reduce: @join has 2 key columns before =");
    refused(TABLES "reduce: @join a=\n", "a column must follow =");
    refused(TABLES "reduce: @join a=b=c\n", "unexpected \"=c\"");
    refused(TABLES "reduce: @join -v a\n", "unknown argument \"-v\"");
    spec_destroy(good(TABLES "reduce: @join '-v' a\n"));
    refused(TABLES "reduce: @join *\n", "* cannot be the key");
    refused(TABLES "reduce: @join a\nmap: cat\n", "remove map");
    refused(TABLES "reduce: @join a\nwhere: 2 > 0\n", "where needs names");
    refused("input: /a /b\nformat: csv\nreduce: @join id\n", "x.job:3: reduce: id is a name");
    refused("input: /a /b\nformat: csv\nreduce: @join 1=id\n", "x.job:3: reduce: id is a name");
    refused("input: /*.csv /b.csv\nformat: csv\nreduce: @join\n", "needs a second input");
    refused("input: /a /b\nformat: jsonl\nreduce: @join\n", "needs the members");
}

TEST(a_header_row_is_never_taken_for_data_nor_data_for_a_header)
{
    refused(TABLES "map: @select a\nout-header: yes\nthen:\nformat: csv\nreduce: @count\n",
            "stage 2 would read the header of the previous one as data");
    refused(TABLES "map: @select a\nthen:\nformat: csv\nheader: yes\nreduce: @count\n",
            "stage 2 would take data for a header");
    refused(TABLES "map: @select a\nout-header: first\nthen:\nmap: cat\n", "a header in each part");
    refused(TABLES "map: cat\nout-header: yes\n", "names of the columns are not known");
}

TEST(sort_u_needs_equal_lines_in_one_partition)
{
    struct spec *by_key CLEANUP(spec_destroy) =
        good("input: /a\nreduce: cat\nsort: -u -k1,1 -k2,2n\n");
    struct spec *by_other CLEANUP(spec_destroy) = good("input: /a\nreduce: cat\nsort: -u -k2,2\n");
    assert_false(by_key->range);
    assert_true(by_other->range);
    refused("input: /a\nreduce: cat\nsort: -u -k1,1n\npartition: hash\n", "in one partition");
    refused("input: /a\nreduce: @sum\nsort: -u -k1,1\n", "-u does not apply to @sum");
}

TEST(a_later_stage_must_repeat_sep_and_decimal)
{
    refused(TABLES "sep: ;\nmap: @select a b\nthen:\nformat: csv\nreduce: @count\n",
            "set sep in each stage");
    refused(
        "input: /a\ndecimal: comma\nmap: @select 1 2\nthen:\nmap: cat\nthen:\nreduce: @sort -n\n",
        "stage 3 reads numbers");
}

TEST(sort_n_reads_exponents_after_select_and_not_in_older_specs)
{
    const char *text = "input: /a\nmap: @select 1\nthen:\nreduce: @sort -n\n";
    struct spec *old CLEANUP(spec_destroy) = good("input: /a\nformat: csv\nreduce: @sort -n\n");
    struct spec *later CLEANUP(spec_destroy) = NULL;
    T_OK(spec_parse_stage("x.job", text, strlen(text), 1, &later, NULL));
    assert_false(old->sort.exponents);
    assert_true(later->sort.exponents);
}

TEST(where_cannot_take_the_partners_from_an_outer_join)
{
    refused("input: /a /b\nwhere: 2 = ann\nreduce: @join -a 2\n", "without their partners");
    spec_destroy(good("input: /a /b\nwhere: 1 > 7\nreduce: @join -a 2\n"));
}

/* The number of map tasks, or 0 for a shuffle. */
static unsigned maps_of(const char *rest, uint64_t small)
{
    const struct glob_file files[] = {{.path = "/a", .ino = 1, .size = small},
                                      {.path = "/b", .ino = 2, .size = GIB(1)}};
    g_autofree char *text = g_strconcat(TABLES, rest, NULL);
    struct spec *s CLEANUP(spec_destroy) = good(text);
    struct plan p;
    if (!plan_join_in_maps(s, files, ARRAY_LEN(files), 2, &p))
        return 0;
    unsigned n = p.tasks->len;
    assert_int_equal(p.bytes, small + GIB(1));
    for (unsigned i = 0; i < n; i++) {
        uint32_t first = g_array_index(p.tasks, struct plan_task, i).first;
        assert_int_equal(g_array_index(p.splits, struct split_record, first).end, small);
    }
    plan_finish(&p);
    return n;
}

TEST(each_map_reads_a_small_side_unless_the_result_or_the_cost_would_suffer)
{
    assert_int_equal(maps_of("reduce: @join -a 2 id\n", MIB(1)), 16);
    assert_int_equal(maps_of("reduce: @join id\n", MIB(60)), 2);
    assert_int_equal(maps_of("reduce: @join id\n", MIB(65)), 0);
    assert_int_equal(maps_of("reduce: @join id\n", 0), 0);
    assert_int_equal(maps_of("reduce: @join -a 1 id\n", MIB(1)), 0);
    assert_int_equal(maps_of("reduce: @join id\nmemory: 64M\n", MIB(5)), 0);
    assert_int_equal(maps_of("reduce: @join id\nsplit: 1M\n", MIB(5)), 0);
    assert_int_equal(maps_of("reduce: @join id\nmode: keep\n", MIB(1)), 0);
}

T_MAIN()
