/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/t.h"
#include "mr/service/coord/plan.h"

#include <string.h>
#include "mr/service/line_index.h"

static struct spec *parse(const char *text)
{
    struct spec *s;
    struct errmsg msg;
    T_OK_MSG(spec_parse("a.job", text, strlen(text), &s, &msg), &msg);
    return s;
}

static struct glob_file *files_of_size(size_t n, uint64_t size)
{
    struct glob_file *files = g_new(struct glob_file, n);
    for (size_t i = 0; i < n; i++)
        files[i] = (struct glob_file){.path = "/a", .ino = i + 1, .size = size};
    return files;
}

TEST(sixty_lines_fill_six_slots_evenly)
{
    struct line_group lines[60];
    uint64_t busy[6] = {0}, end = 0;
    for (unsigned i = 0; i < ARRAY_LEN(lines); i++)
        lines[i] = (struct line_group){end += i < 5 ? 1000 : 2, 1};
    const struct glob_file file = {.path = "/a", .size = end, .groups = lines};
    struct plan p;
    T_OK(plan_items(&(struct spec){.each = EACH_LINE}, &file, 1, ARRAY_LEN(busy), &p));
    assert_int_equal(p.tasks->len, p.splits->len);
    for (guint i = 0; i < p.splits->len; i++) {
        unsigned idle = 0;
        for (unsigned k = 0; k < ARRAY_LEN(busy); k++)
            idle = busy[k] < busy[idle] ? k : idle;
        busy[idle] += g_array_index(p.splits, struct split_record, i).items;
    }
    for (unsigned k = 0; k < ARRAY_LEN(busy); k++)
        assert_int_equal(busy[k], 10);
    plan_finish(&p);
}

TEST(a_plan_made_before_any_worker_has_reported_suits_several_nodes)
{
    g_autofree struct glob_file *files = files_of_size(60, 1);
    struct plan p;
    T_OK(plan_items(&(struct spec){.each = EACH_FILE}, files, 60, 0, &p));
    assert_true(g_array_index(p.tasks, struct plan_task, 0).n <= 60 / 12);
    plan_finish(&p);
}

TEST(a_million_files_of_any_size_share_tasks)
{
    const uint64_t sizes[] = {0, GIB(1)};
    for (unsigned i = 0; i < ARRAY_LEN(sizes); i++) {
        g_autofree struct glob_file *files = files_of_size(GLOB_FILES_MAX, sizes[i]);
        struct plan p;
        T_OK(plan_items(&(struct spec){.each = EACH_FILE}, files, GLOB_FILES_MAX, 5000, &p));
        assert_int_equal(p.splits->len, GLOB_FILES_MAX);
        assert_true(p.tasks->len < 20000);
        plan_finish(&p);
    }
}

TEST(large_files_among_small_ones_do_not_share_a_task)
{
    g_autofree struct glob_file *files = files_of_size(1000, 100);
    files[0].size = files[1].size = MIB(50);
    struct plan p;
    T_OK(plan_items(&(struct spec){.each = EACH_FILE}, files, 1000, 2, &p));
    assert_int_equal(g_array_index(p.tasks, struct plan_task, 0).n, 1);
    plan_finish(&p);
}

TEST(an_item_is_named_below_the_fixed_part_of_its_pattern)
{
    static const char *const cases[][2] = {{"/p/may/a.jpg", "may/a.jpg"},
                                           {"/dir/a", "a"},
                                           {"/one/file", "file"},
                                           {"/y/2026/raw/a", "2026/raw/a"},
                                           {"/up/a/../../b", "b"}};
    struct spec *s CLEANUP(spec_destroy) =
        parse("input: /p/**/*.jpg dir/ /one/file /y/202?/raw /up/*/../../b\neach: file\nmap: :\n");
    for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
        g_autofree char *name = spec_item_name(s, cases[i][0]);
        assert_string_equal(name, cases[i][1]);
    }
}

TEST(keys_that_contradict_each_are_refused)
{
    static const char *const cases[][2] = {
        {"map: @words", "2: each: needs a map"},
        {"map: :\nsplit: 1M", "4: split: cannot"},
        {"map: :\nheader: yes", "4: header: cannot"},
        {"map: :\nformat: csv", "4: format: each does not"},
        {"map: :\nreduce: cat\npartition: range\nreduces: 2", "6: reduces: ranges"},
        {"map: :\nthen:\neach: file\nmap: :", "5: each: a later stage"}};
    for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
        g_autofree char *text = g_strconcat("input: /a\neach: line\n", cases[i][0], NULL);
        struct spec *s;
        struct errmsg msg;
        T_ERR(ERR_CONFIG, spec_parse("a.job", text, strlen(text), &s, &msg));
        T_CONTAINS(msg.text, cases[i][1]);
    }
}

T_MAIN()
