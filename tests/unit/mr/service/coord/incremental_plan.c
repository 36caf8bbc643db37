/* SPDX-License-Identifier: Apache-2.0 */
/* What an incremental job decides without running anything. */
#include "mr/service/coord/incremental.h"
#include "mr/service/coord/replan.h"
#include "tests/lib/t.h"

#include <stdio.h>
#include <string.h>
#include "cluster/base/clock.h"

/* --- which task goes on with which input ------------------------------------------------------ */

/* Each letter is a file and a task; one that repeats is the next split of its file. */
static void expect_match(const char *old, const char *inputs, const char *want)
{
    struct plan p = {.splits = g_array_new(FALSE, FALSE, sizeof(struct split_record)),
                     .tasks = g_array_new(FALSE, FALSE, sizeof(struct plan_task))};
    uint32_t n = (uint32_t)strlen(inputs), to[9] = {0};
    char got[10] = "";
    for (uint32_t i = 0; i < n; i++) {
        const char *had = strchr(inputs, inputs[i]) == inputs + i ? strchr(old, inputs[i]) : NULL;
        g_array_append_vals(p.splits, &(struct split_record){.path = bytes_of(inputs + i, 1)}, 1);
        g_array_append_vals(p.tasks, (&(struct plan_task){.first = i, .n = 1}), 1);
        to[i] = had ? (uint32_t)(had - old) : REPLAN_NONE;
    }
    replan_number(&p, (uint32_t)strlen(old), to);
    for (uint32_t i = 0; i < n; i++)
        got[i] = (char)('0' + to[i]);
    assert_string_equal(got, want);
    plan_finish(&p);
}

TEST(the_splits_of_a_file_stay_in_ascending_tasks)
{
    expect_match("-a-", "aaaX", "1230");
}

TEST(an_input_that_was_mapped_stays_with_its_task)
{
    expect_match("abc", "abc", "012");
    expect_match("abc", "cab", "201");
}

TEST(a_changed_input_goes_to_the_task_whose_own_is_gone)
{
    expect_match("abc", "aXc", "012");
    expect_match("a-c", "aXc", "012");
}

TEST(a_new_input_gets_a_new_task)
{
    expect_match("abc", "aXbc", "0312");
    expect_match("", "ab", "01");
}

TEST(a_task_that_has_not_ended_keeps_no_input)
{
    expect_match("-", "a", "0");
}

/* --- items ------------------------------------------------------------------------------------ */

/* The items that run when one file is added to a job whose n files have come one by one. */
static uint32_t items_to_run(uint32_t n)
{
    const struct spec spec = {.each = EACH_FILE, .incremental = true};
    struct arena a CLEANUP(arena_finish) = {0};
    struct glob_file *files = arena_array(&a, n + 1, sizeof *files);
    struct split_record *splits = arena_array(&a, n + 1, sizeof *splits);
    struct replan_task *old = arena_array(&a, n + 1, sizeof *old);
    struct plan fresh, p;
    for (uint32_t i = 0; i <= n; i++) {
        files[i] = (struct glob_file){.path = arena_printf(&a, "/%u", i), .ino = i + 1};
        splits[i] = (struct split_record){bytes_str(files[i].path), files[i].ino};
        old[i] = (struct replan_task){&splits[i], 1};
    }
    T_OK(plan_items(&spec, files, n + 1, 0, &fresh));
    replan(&(struct replan){&spec, files, n + 1, old, n, true}, &fresh, &p);
    assert_int_equal(p.splits->len, n + 1);
    assert_true(p.tasks->len <= PLAN_MAPS_MAX);
    uint32_t items = n + 1;
    for (guint i = 0; i < p.tasks->len; i++)
        items -= g_array_index(p.tasks, struct plan_task, i).retained != 0;
    plan_finish(&fresh);
    plan_finish(&p);
    return items;
}

TEST(tasks_of_items_are_merged_only_at_the_limit_and_only_a_few)
{
    assert_int_equal(items_to_run(PLAN_MAPS_MAX - 1), 1);
    assert_in_range(items_to_run(PLAN_MAPS_MAX), 2, PLAN_MAPS_MAX / 20);
}

/* --- packs ------------------------------------------------------------------------------------ */

#define FILES 2000

static GHashTable *packs_of(const struct glob_file *f, size_t n)
{
    GHashTable *packs = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    struct plan p;
    T_OK(plan_stable_maps(f, n, MIB(16), MIB(16), &p));
    for (guint i = 0; i < p.tasks->len; i++) {
        const struct plan_task *t = &g_array_index(p.tasks, struct plan_task, i);
        GString *s = g_string_new(NULL);
        for (uint32_t k = 0; k < t->n; k++) {
            const struct split_record *r =
                &g_array_index(p.splits, struct split_record, t->first + k);
            g_string_append_printf(s, "%.*s ", (int)r->path.n, (const char *)r->path.p);
        }
        g_hash_table_add(packs, g_string_free(s, FALSE));
    }
    plan_finish(&p);
    return packs;
}

TEST(a_file_among_thousands_that_comes_changes_one_pack_or_two)
{
    static struct glob_file f[FILES + 1];
    static char names[FILES + 1][16];
    for (int i = 0; i <= FILES; i++) {
        g_snprintf(names[i], sizeof names[i], "/logs/%05d", i);
        f[i] = (struct glob_file){.path = names[i], .ino = 100 + (uint64_t)i, .size = 1000};
    }
    GHashTable *all = packs_of(f, FILES + 1);
    assert_in_range(g_hash_table_size(all), FILES / 256, FILES / 16);
    for (int gone = 0; gone < FILES; gone += 100) {
        struct glob_file fewer[FILES];
        memcpy(fewer, f, (size_t)gone * sizeof *f);
        memcpy(fewer + gone, f + gone + 1, (size_t)(FILES - gone) * sizeof *f);
        GHashTable *now = packs_of(fewer, FILES);
        GHashTableIter it;
        gpointer pack;
        unsigned changed = 0;
        g_hash_table_iter_init(&it, now);
        while (g_hash_table_iter_next(&it, &pack, NULL))
            changed += !g_hash_table_contains(all, pack);
        assert_in_range(changed, 0, 2);
        g_hash_table_unref(now);
    }
    g_hash_table_unref(all);
}

/* --- when, and which files -------------------------------------------------------------------- */

TEST(a_time_that_a_wrong_clock_has_noted_does_not_hold_up_a_list)
{
    const char *text = "input: /in\nmap: cat\nevery: 10s\n";
    uint64_t now = clock_wall_ns(), hour = UINT64_C(3600000000000);
    struct coord c = {.jobs = g_array_new(FALSE, FALSE, sizeof(struct running_record))};
    struct coord_job j = {.name = bytes_str("top")};
    struct incremental soon = {.next_ns = now + hour / 60}, late = {.next_ns = now + hour},
                       begun = {.began_ns = now + hour};
    T_OK(spec_parse("top.job", text, strlen(text), &j.spec, NULL));
    assert_false(incremental_is_due(&c, &j, &soon));
    assert_true(incremental_is_due(&c, &j, &late));
    assert_true(incremental_is_due(&c, &j, &begun));
    assert_in_range(begun.began_ns, now, clock_wall_ns());
    spec_destroy(j.spec);
    g_array_unref(c.jobs);
}

static void expect_reads(const char *input, const char *file, bool want)
{
    struct spec *s;
    char *text = g_strdup_printf("input: %s\nmap: cat\n", input);
    T_OK(spec_parse("x.job", text, strlen(text), &s, NULL));
    if (incremental_reads(s, file) != want)
        fail_msg("%s and %s", input, file);
    spec_destroy(s);
    g_free(text);
}

TEST(a_pattern_reads_the_files_that_it_would_match)
{
    expect_reads("/r", "/r/part-00000", true);
    expect_reads("/r/*", "/r/part-00000", true);
    expect_reads("/**/part-*", "/a/b/part-00000", true);
    expect_reads("/a/**/b/*", "/a/b/part-00000", true);
    expect_reads("/*", "/r/part-00000", false);
    expect_reads("/r/*.txt", "/r/part-00000", false);
    expect_reads("/**/part-*", "/.a/part-00000", false);
}

T_MAIN()
