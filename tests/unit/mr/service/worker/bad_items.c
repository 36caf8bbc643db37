/* SPDX-License-Identifier: Apache-2.0 */
/* Which items of `each` are bad: not those that fail on some nodes only. */
#include "tests/unit/mr/batch.h"

#define SKIP "each: file\nskip-bad: 99\n"

/* The item 101 is bad everywhere, and all are on the nodes 1 and 2. */
static void run_on_broken_nodes(struct batch *b, const char *keys)
{
    g_autofree char *spec =
        g_strdup_printf(SKIP "%senv: BROKEN=%s\n  BROKEN2=%s\n", keys, b->g.data[1], b->g.data[2]);
    g_autoptr(GString) all = batch_numbers(BATCH_ITEMS);
    batch_files(b, BATCH_ITEMS);
    batch_flag(b, "bad-101", true);
    batch_run(b, spec, "done");
    g_string_replace(all, "101\n", "", 1);
    batch_expect_output(b, all->str);
    assert_int_equal(rig_counter(&b->g, "x", "mine"), 2 * (BATCH_ITEMS - 1));
}

/* Deletes a file after the job is planned, and before any task runs. */
static void run_without(struct batch *b, const char *name, const char *keys, const char *end)
{
    b->g.drained[1] = true;
    batch_submit(b, keys);
    T_EVENTUALLY(batch_says(b, "status", "state     running"));
    batch_save(b, name, NULL);
    b->g.drained[1] = false;
    assert_string_equal(rig_wait(&b->g, "x"), end);
}

static void run_with_deletion(struct batch *b, const char *keys, const char *end)
{
    batch_files(b, 3);
    run_without(b, "102", keys, end);
}

TEST(sound_items_find_the_one_node_that_works_and_status_names_the_others)
{
    struct batch b;
    batch_begin(&b, 3);
    run_on_broken_nodes(&b, "");
    assert_true(batch_says(&b, "status", "items have failed on node"));
    assert_false(batch_says(&b, "status", "on node 3"));
    rig_end(&b.g);
}

TEST(the_same_holds_before_a_reduce)
{
    struct batch b;
    batch_begin(&b, 3);
    run_on_broken_nodes(&b, "reduce: sort\nreduces: 1\n");
    rig_end(&b.g);
}

TEST(a_bad_item_gets_its_tries_and_no_other_runs_twice)
{
    struct batch b;
    batch_begin(&b, 2);
    g_autoptr(GString) all = batch_numbers(BATCH_ITEMS);
    batch_files(&b, BATCH_ITEMS);
    batch_flag(&b, "bad-101", true);
    batch_run(&b, SKIP "reduce: @count\n", "done");
    g_string_replace(all, "101\n", "101\n101\n101\n101\n", 1);
    assert_string_equal(batch_runs(&b), all->str);
    assert_string_equal(rig_read(&b.g, "/jobs/x/out/100"), "100\n");
    assert_false(batch_says(&b, "status", "warning"));
    rig_end(&b.g);
}

TEST(an_item_does_not_wait_for_a_drained_or_stopped_node)
{
    struct batch b;
    batch_begin(&b, 3);
    b.g.drained[2] = true;
    rig_stop(&b.g, 3);
    batch_files(&b, 2);
    batch_flag(&b, "bad-101", true);
    batch_run(&b, SKIP, "done");
    assert_string_equal(batch_runs(&b), "100\n101\n101\n101\n101\n");
    rig_end(&b.g);
}

TEST(a_deleted_input_is_skipped)
{
    struct batch b;
    batch_begin(&b, 1);
    run_with_deletion(&b, SKIP, "done");
    assert_string_equal(rig_read(&b.g, "/jobs/x/skipped"),
                        "/in/102\tinput changed: the file was deleted\t\n");
    rig_end(&b.g);
}

TEST(a_deleted_input_fails_a_job_that_may_skip_nothing)
{
    struct batch b;
    batch_begin(&b, 1);
    run_with_deletion(&b, "each: line\n", "failed");
    assert_true(batch_says(&b, "error", "deleted at /in/102"));
    rig_end(&b.g);
}

TEST(each_line_of_a_deleted_list_counts)
{
    struct batch b;
    g_autoptr(GString) list = batch_numbers(100);
    batch_begin(&b, 1);
    batch_files(&b, 2);
    batch_save(&b, "100-list", list->str);
    run_without(&b, "100-list", "each: line\nskip-bad: 100\n", "done");
    assert_int_equal(rig_counter(&b.g, "x", "skipped-records"), 100);
    rig_end(&b.g);
}

TEST(a_job_whose_only_list_is_deleted_fails_instead_of_giving_an_empty_result)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 1);
    run_without(&b, "100", "each: line\nskip-bad: 99\n", "failed");
    assert_true(batch_says(&b, "error", "every item failed"));
    rig_end(&b.g);
}

TEST(a_deleted_list_fails_the_job_if_its_lines_are_too_many_or_unknown)
{
    g_autoptr(GString) list = batch_numbers(100);
    for (unsigned compressed = 0; compressed < 2; compressed++) {
        const char *name = compressed ? "list.gz" : "list";
        struct batch b;
        batch_begin(&b, 1);
        batch_files(&b, 1);
        batch_save(&b, name, list->str);
        run_without(&b, name, "each: line\nskip-bad: 99\n", "failed");
        assert_true(batch_says(&b, "error", compressed ? "cannot count" : "100 bad records"));
        rig_end(&b.g);
    }
}

TEST(an_incremental_job_leaves_a_deleted_input_out)
{
    struct batch b;
    batch_begin(&b, 1);
    run_with_deletion(&b, "each: file\nmode: keep\n", "kept");
    batch_expect_output(&b, "100\n101\n");
    rig_end(&b.g);
}

TEST(a_run_without_a_good_item_fails_and_the_last_result_stays)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 1);
    batch_run(&b, SKIP "output: /www/res\n", "done");
    batch_flag(&b, "bad-100", true);
    batch_run(&b, SKIP "output: /www/res\noverwrite: yes\n", "failed");
    assert_true(batch_says(&b, "error", "every item failed"));
    assert_true(rig_exists(&b.g, "/www/res/100") && rig_exists(&b.g, "/jobs/x/skipped"));
    rig_end(&b.g);
}

TEST(an_incremental_job_without_a_good_item_goes_on)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 1);
    batch_flag(&b, "bad-100", true);
    batch_run(&b, SKIP "every: 100ms\noutput: /www/res\n", "kept");
    assert_true(batch_says(&b, "error", "no result yet"));
    batch_save(&b, "good", "good\n");
    T_EVENTUALLY(rig_exists(&b.g, "/www/res/good") && !*rig_cat(&b.g, "x", "error"));
    (void)batch_update(&b, "bad", "100\n"); /* The retained item counts. */
    batch_save(&b, "good", NULL);
    T_EVENTUALLY(batch_says(&b, "error", "every item failed"));
    assert_true(rig_exists(&b.g, "/www/res/good"));
    rig_end(&b.g);
}

T_MAIN()
