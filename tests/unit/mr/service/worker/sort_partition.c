/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs that say how their reduces shall get the records: `sort` and `partition`. */
#include "tests/unit/mr/rig.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static void run(struct rig *g, const char *name, const char *spec)
{
    if (rig_submit(g, name, spec) != 0)
        fail_msg("%s", rig_cat(g, NULL, "last-error"));
    const char *end = rig_wait(g, name);
    if (strcmp(end, "done") != 0)
        fail_msg("%s", rig_cat(g, name, "error"));
}

/* Lines of a letter, a number and their own number, in no order. */
static void put_visits(struct rig *g, unsigned n)
{
    struct rng r = t_rng();
    GString *s = g_string_new(NULL);
    for (unsigned i = 0; i < n; i++)
        g_string_append_printf(s, "%c\t%d\t%u\n", (char)('a' + rng_below(&r, 20)),
                               (int)rng_below(&r, 400) - 200, i);
    rig_write(g, "/visits", s->str, s->len);
    g_string_free(s, TRUE);
}

static char **part(struct rig *g, const char *name, unsigned i)
{
    char *path = g_strdup_printf("/jobs/%s/out/part-%05u", name, i);
    const char *text = rig_read(g, path);
    assert_non_null(text);
    g_free(path);
    return g_strsplit(text, "\n", -1);
}

TEST(a_reduce_gets_one_group_after_the_other_each_in_the_order_of_another_field)
{
    struct rig g;
    unsigned lines = 0;
    bool seen[256] = {false};
    rig_begin(&g, 2);
    put_visits(&g, 3000);
    run(&g, "visits", "input: /visits\nsplit: 4K\nreduces: 3\nsort: -k1,1 -k2,2nr\nreduce: cat\n");
    for (unsigned p = 0; p < 3; p++) {
        char **l = part(&g, "visits", p);
        for (unsigned i = 0; l[i][0]; i++) {
            bool goes_on = i && l[i - 1][0] == l[i][0];
            assert_true(goes_on ? atoi(l[i - 1] + 2) >= atoi(l[i] + 2) : !seen[(uint8_t)l[i][0]]);
            assert_true(!i || l[i - 1][0] <= l[i][0]);
            seen[(uint8_t)l[i][0]] = true;
        }
        lines += g_strv_length(l) - 1;
        g_strfreev(l);
    }
    assert_int_equal(lines, 3000);
    assert_string_equal(rig_sorted(rig_output(&g, "visits")), rig_sorted(rig_read(&g, "/visits")));
    rig_end(&g);
}

TEST(lines_of_equal_fields_come_to_one_reduce)
{
    struct rig g;
    GHashTable *where = g_hash_table_new(NULL, NULL);
    rig_begin(&g, 2);
    put_visits(&g, 1000);
    run(&g, "parts",
        "input: /visits\nsplit: 4K\nreduces: 4\npartition: hash -k2,2\nreduce: @identity\n");
    for (unsigned p = 0; p < 4; p++) {
        char **l = part(&g, "parts", p);
        assert_non_null(l[1]); /* each has its share */
        for (unsigned i = 0; l[i][0]; i++) {
            gpointer number = GINT_TO_POINTER(atoi(l[i] + 2) + 1000);
            gpointer had = g_hash_table_lookup(where, number);
            assert_true(!had || had == GUINT_TO_POINTER(p + 1));
            g_hash_table_insert(where, number, GUINT_TO_POINTER(p + 1));
        }
        g_strfreev(l);
    }
    g_hash_table_unref(where);
    rig_end(&g);
}

TEST(sums_come_in_the_order_that_is_asked_for_combined_or_not)
{
    struct rig g;
    rig_begin(&g, 2);
    rig_put(&g, "/in", "9\t1\n10\t2\n-1\t3\n9\t4\n010\t5\n10\t6\n");
    for (const char *const *combine = (const char *const[]){"auto", "none", NULL}; *combine;
         combine++) {
        char *spec = g_strdup_printf(
            "input: /in\nreduces: 1\nsort: -k1,1nr\nreduce: @sum\ncombine: %s\n", *combine);
        run(&g, *combine, spec);
        assert_string_equal(rig_output(&g, *combine), "010\t5\n10\t8\n9\t5\n-1\t3\n");
        g_free(spec);
    }
    run(&g, "words",
        "input: /in\nmap: echo b a c b |\n  tr ' ' '\\n'\nreduces: 1\nsort: -r -k1,1\n"
        "reduce: @count\n");
    assert_string_equal(rig_output(&g, "words"), "c\t1\nb\t2\na\t1\n");
    rig_end(&g);
}

TEST(a_value_that_cannot_be_summed_is_named_with_its_own_key)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "size\tlarge\n");
    T_OK(rig_submit(&g, "sum", "input: /in\nsort: -k1,1r\nreduce: @sum\ntries: 1\n"));
    assert_string_equal(rig_wait(&g, "sum"), "failed");
    T_CONTAINS(rig_cat(&g, "sum", "error"), "the value \"large\" of key \"size\"");
    rig_end(&g);
}

TEST(groups_of_fields_as_sort_separates_them_are_not_spread)
{
    struct rig g;
    GString *s = g_string_new(NULL);
    rig_begin(&g, 1);
    for (unsigned i = 0; i < 400; i++)
        g_string_append_printf(s, "%c,%u\n", (char)('a' + i % 10), i);
    rig_write(&g, "/in", s->str, s->len);
    run(&g, "comma",
        "input: /in\nreduces: 4\nsort: -t, -k1,1 -k2,2nr\nreduce: cut -d, -f1 | uniq\n");
    assert_string_equal(rig_sorted(rig_output(&g, "comma")), "a\nb\nc\nd\ne\nf\ng\nh\ni\nj\n");
    g_string_free(s, TRUE);
    rig_end(&g);
}

/* --- ranges ----------------------------------------------------------------------------------- */

/* The numbers in the second field of all parts, one after the other, do not fall. */
static void expect_rising(struct rig *g, const char *name)
{
    char **l = g_strsplit(rig_output(g, name), "\n", -1);
    for (unsigned i = 1; l[i - 1][0] && l[i][0]; i++)
        assert_true(atoi(strchr(l[i - 1], '\t') + 1) <= atoi(strchr(l[i], '\t') + 1));
    g_strfreev(l);
}

TEST(ranges_follow_each_other_and_each_has_its_share)
{
    struct rig g;
    rig_begin(&g, 2);
    put_visits(&g, 4000);
    run(&g, "all",
        "input: /visits\nsplit: 4K\nreduces: 4\nsort: -k2,2n\npartition: range\nreduce: cat\n");
    expect_rising(&g, "all");
    assert_string_equal(rig_sorted(rig_output(&g, "all")), rig_sorted(rig_read(&g, "/visits")));
    for (unsigned p = 0; p < 4; p++) {
        char **l = part(&g, "all", p);
        assert_in_range(g_strv_length(l), 700, 1300);
        g_strfreev(l);
    }
    rig_end(&g);
}

TEST(a_range_ends_with_a_whole_group)
{
    struct rig g;
    rig_begin(&g, 2);
    put_visits(&g, 2000);
    run(&g, "groups",
        "input: /visits\nreduces: 7\nsort: -k1,1r -k2,2n\npartition: range\nreduce: cut -f1 | "
        "uniq\n");
    assert_string_equal(rig_output(&g, "groups"),
                        "t\ns\nr\nq\np\no\nn\nm\nl\nk\nj\ni\nh\ng\nf\ne\nd\nc\nb\na\n");
    rig_end(&g);
}

TEST(counts_by_ranges_are_sorted_as_a_whole)
{
    struct rig g;
    rig_begin(&g, 2);
    put_visits(&g, 2000);
    run(&g, "plain", "input: /visits\nmap: @words\nreduce: @count\nreduces: 1\n");
    run(&g, "parts",
        "input: /visits\nmap: @words\nreduce: @count\nreduces: 5\npartition: range\nsplit: 4K\n");
    assert_string_equal(rig_output(&g, "parts"), rig_output(&g, "plain"));
    rig_end(&g);
}

TEST(a_key_of_most_lines_has_a_range_of_its_own)
{
    struct rig g;
    GString *s = g_string_new(NULL);
    rig_begin(&g, 1);
    for (unsigned i = 0; i < 1000; i++)
        g_string_append_printf(s, "%u\n", i % 5 < 3 ? 0 : i);
    rig_write(&g, "/in", s->str, s->len);
    run(&g, "most",
        "input: /in\nreduces: 2\nsort: -n\npartition: range\nreduce: sort -u | wc -l\n");
    assert_string_equal(rig_output(&g, "most"), "1\n400\n");
    g_string_free(s, TRUE);
    rig_end(&g);
}

TEST(many_files_of_one_line_are_cut_into_ranges)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    for (unsigned i = 0; i < 211; i++) {
        char *path = g_strdup_printf("/in/%u", i), *line = g_strdup_printf("line %03u\n", i);
        rig_put(&g, path, line);
        g_free(path);
        g_free(line);
    }
    run(&g, "small", "input: /in\nreduces: 4\npartition: range\nreduce: cat\n");
    for (unsigned p = 0; p < 4; p++) {
        char **l = part(&g, "small", p);
        assert_in_range(g_strv_length(l), 20, 90);
        g_strfreev(l);
    }
    rig_end(&g);
}

/* Here each task sees other keys in its sample than the others do. */
TEST(all_tasks_cut_their_output_at_the_same_keys)
{
    struct rig g;
    rig_begin(&g, 2);
    put_visits(&g, 2000);
    run(&g, "cut",
        "input: /visits\nsplit: 4K\nreduces: 4\nsort: -k2,2n\npartition: range\nreduce: cat\n"
        "map: awk -v add=\"${MR_TASK#m-}\" '{ print $1 \"\\t\" $2 + 1000 * add }'\n");
    expect_rising(&g, "cut");
    rig_end(&g);
}

TEST(a_sample_without_a_match_does_not_fail_the_job)
{
    struct rig g;
    GString *s = g_string_new(NULL);
    rig_begin(&g, 1);
    for (unsigned i = 0; i < 2000; i++)
        g_string_append_printf(s, "%u\n", i);
    rig_write(&g, "/in", s->str, s->len);
    run(&g, "grep", "input: /in\nmap: grep -x 1234\nreduces: 2\npartition: range\nreduce: cat\n");
    assert_string_equal(rig_output(&g, "grep"), "1234\n");
    g_string_free(s, TRUE);
    rig_end(&g);
}

/* Starting a command may take longer than all that it does. */
TEST(a_sample_runs_the_map_once_for_a_file)
{
    struct rig g;
    const char *dir = t_tmpdir(), *log = t_path(dir, "runs");
    char *text, *spec;
    T_OK(chmod(dir, 0777)); /* whoever the command runs as */
    rig_begin(&g, 1);
    rig_allow(&g, dir);
    put_visits(&g, 2000);
    spec = g_strdup_printf("input: /visits\nreduces: 3\npartition: range\nreduce: cat\n"
                           "map: echo run >>%s; cat\n",
                           log);
    run(&g, "runs", spec);
    assert_true(g_file_get_contents(log, &text, NULL, NULL));
    assert_string_equal(text, "run\nrun\n"); /* the sample, and the only map task */
    g_free(text);
    g_free(spec);
    rig_end(&g);
}

T_MAIN()
