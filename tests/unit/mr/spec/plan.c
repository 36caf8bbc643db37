/* SPDX-License-Identifier: Apache-2.0 */
/* Specs of earlier releases keep their meaning, and the plan of any spec describes that spec. */
#include "tests/lib/t.h"
#include "tests/lib/specs.h"

#include <string.h>

static void expect_round_trip(const char *spec)
{
    g_autofree char *why = specs_round_trip(bytes_str(spec));
    if (why)
        fail_msg("%s\n%s", spec, why);
}

/* Today's plan may have more lines. */
static void expect_plan(const char *spec, const char *old_plan)
{
    struct spec *s CLEANUP(spec_destroy) = NULL;
    struct errmsg msg;
    if (spec_parse("old.job", spec, strlen(spec), &s, &msg) < 0)
        fail_msg("%s\n%s", spec, msg.text);
    g_autofree char *plan = specs_plan(bytes_str(spec));
    g_auto(GStrv) lines = g_strsplit(plan, "\n", -1);
    g_auto(GStrv) old_lines = g_strsplit(old_plan, "\n", -1);
    char **missing = old_lines;
    for (char **l = lines; *l && *missing; l++)
        missing += strcmp(*l, *missing) == 0;
    if (*missing)
        fail_msg("%s\nhas no line \"%s\" in its plan:\n%s", spec, *missing, plan);
    expect_round_trip(spec);
}

TEST(specs_of_the_first_release_keep_their_meaning)
{
    specs_of_release("d97c76f", expect_plan);
}

TEST(specs_of_the_second_release_keep_their_meaning)
{
    specs_of_release("1709617a", expect_plan);
}

TEST(specs_of_the_fourth_release_keep_their_meaning)
{
    specs_of_release("5368616e", expect_plan);
}

TEST(specs_of_the_fifth_release_keep_their_meaning)
{
    specs_of_release("6b41d847", expect_plan);
}

TEST(specs_of_the_sixth_release_keep_their_meaning)
{
    specs_of_release("bffc5595", expect_plan);
}

TEST(specs_of_the_seventh_release_keep_their_meaning)
{
    specs_of_release("abe2c656", expect_plan);
}

TEST(any_byte_but_a_blank_can_be_written_as_the_separator)
{
    for (int c = 1; c < 256; c++) {
        struct spec *s CLEANUP(spec_destroy) = NULL;
        g_autofree char *spec = g_strdup_printf("input: /a\nsep: %c\nreduce: @sum\n", c);
        if (g_ascii_isspace(c))
            continue;
        T_OK(spec_parse("x.job", spec, strlen(spec), &s, NULL));
        assert_int_equal((uint8_t)s->sep, c);
    }
}

TEST(the_plan_of_a_job_on_tables_describes_the_same_job)
{
    static const char *const specs[] = {
        "format: csv\nreduce: @join -a 1\n",
        "header: yes\nwhere: x > 0\nreduce: @join a,b c = d,e\nout-header: first\n",
        "format: jsonl\nreduce: @join .a .b = .c\nout-columns: a,'b c'\n",
        "sep: BLANKS\nmap: @select 1,2 3\nreduce: cat\n",
        "map: @select 1,2 3\nreduce: @top 2 @distinct\nsort: -k2,2g\n",
        "header: yes\nreduce: @sort -u -k2,2h\nout-header: yes\n",
        "reduce: cat\nsort: -u -k2,2\n"};
    for (unsigned i = 0; i < ARRAY_LEN(specs); i++) {
        g_autofree char *spec = g_strconcat("input: /a /b\n", specs[i], NULL);
        expect_round_trip(spec);
    }
}

/* Keys affect each other, in ways that a fuzzer of bytes is slow to find. */
TEST(the_plan_of_any_combination_of_keys_describes_the_same_job)
{
    static const char *const keys[][12] = {
        {"map", "cat", "@words", "@grep -n x", "@identity", "native: /x.so", "/m.py /table"},
        {"reduce", "cat", "none", "@identity", "@count", "@uniq", "@sort", "@sort -t: -k2", "@join",
         "@top 3 @max", "native: /x.so"},
        {"sort", "-k1,1", "-t,", "-t, -k2,2n", "-t, -k1,1", "-r", "-k1,1n", "-t TAB -k1,1"},
        {"partition", "hash", "range", "hash -k2", "hash -t: -k1,1", "range -k1,1"},
        {"sep", ",", "|", "SPACE", "TAB"},
        {"format", "csv", "nul", "fixed 9", "csv to line", "line to csv", "csv to fixed 3"},
        {"split", "file", "1M"},
        {"combine", "none", "auto", "uniq"},
        {"files", "/a=b 'c d'", "\"/two\n  lines\"", "/x.so"},
        {"mode", "keep", "check", "local"},
        {"timeout", "999999h"},
        {"output", "/o\noverwrite: yes", "/blank /", "\"/it's # no comment\""},
    };
    struct rng r = t_rng();
    unsigned accepted = 0;
    for (unsigned round = 0; round < t_rounds(20000); round++) {
        struct spec *s CLEANUP(spec_destroy) = NULL;
        g_autoptr(GString) spec = g_string_new("input: /a\n");
        g_string_append(spec, rng_below(&r, 8) ? "" : "map: cat\nthen:\n");
        for (unsigned k = 0; k < ARRAY_LEN(keys); k++) {
            const char *value = keys[k][1 + rng_below(&r, ARRAY_LEN(keys[k]) - 1)];
            if (value)
                g_string_append_printf(spec, "%s: %s\n", keys[k][0], value);
        }
        if (spec_parse("x.job", spec->str, spec->len, &s, NULL) == 0) {
            accepted++;
            expect_round_trip(spec->str);
        }
    }
    assert_true(accepted > t_rounds(2000));
}

T_MAIN()
