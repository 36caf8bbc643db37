/* SPDX-License-Identifier: Apache-2.0 */
/* Finished items are saved while their task is still running. */
#include "tests/unit/mr/batch.h"

#include "mr/journal_rows.h"

/* Of the first task. *ret_node runs it. */
static guint count_saved(struct batch *b, uint32_t *ret_node)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct journal *saved CLEANUP(journal_destroy) = journal_create();
    struct state st;
    struct state_task t;
    T_OK(state_init(&st, b->g.client, NULL));
    T_OK(state_task(&st, &a, bytes_str("x"), 1, TASK_MAP, 0, &t));
    T_OK(journal_rows_load(&st, &a, bytes_str("x"), 1, &t.rec, saved));
    *ret_node = t.rec.attempts[0].node;
    return saved->entries->len;
}

/* The first task saves two items, one at a time, and hangs in its third. Returns its node. */
static uint32_t begin_held(struct batch *b, unsigned nodes, const char *keys)
{
    uint32_t node;
    batch_begin(b, nodes);
    batch_files(b, BATCH_ITEMS);
    batch_flag(b, "hold-101", true);
    batch_flag(b, "hold-102", true);
    batch_submit(b, keys);
    T_EVENTUALLY(strstr(batch_peek_runs(b), "101") && count_saved(b, &node) == 1);
    batch_flag(b, "hold-101", false);
    T_EVENTUALLY(count_saved(b, &node) == 2);
    (void)batch_runs(b);
    return node;
}

static void expect_no_repeat(struct batch *b)
{
    const char *runs = batch_runs(b);
    assert_false(strstr(runs, "100") || strstr(runs, "101"));
    assert_int_equal(rig_counter(&b->g, "x", "mine"), 2 * BATCH_ITEMS);
}

TEST(a_kill_keeps_them_also_behind_a_header_and_in_compressed_parts)
{
    static const char *const formats[] = {"line", "gz", "zst"};
    for (size_t i = 0; i < ARRAY_LEN(formats); i++) {
        struct batch b;
        g_autofree char *keys = g_strdup_printf(
            "each: line\nout-header: yes\nout-columns: n\nout-format: %s\n", formats[i]);
        (void)begin_held(&b, 1, keys);
        T_OK(rig_ctl(&b.g, "x", "kill"));
        batch_flag(&b, "hold-102", false);
        batch_resume(&b, "done");
        expect_no_repeat(&b);
        T_OK(rig_submit(&b.g, "y", "input: /jobs/x/out/part-00000*\nmap: cat\n"));
        assert_string_equal(rig_wait(&b.g, "y"), "done");
        assert_string_equal(rig_read(&b.g, "/jobs/y/out/part-00000"), "n\n100\n101\n102\n");
        rig_end(&b.g);
    }
}

TEST(the_loss_of_the_node_keeps_them_with_their_files)
{
    struct batch b;
    g_autoptr(GString) all = batch_numbers(BATCH_ITEMS);
    const uint32_t node = begin_held(&b, 2, "each: file\n");
    rig_lead(&b.g, 3 - node);
    rig_stop(&b.g, node);
    batch_flag(&b, "hold-102", false);
    assert_string_equal(rig_wait(&b.g, "x"), "done");
    expect_no_repeat(&b);
    batch_expect_output(&b, all->str);
    assert_string_equal(rig_read(&b.g, "/jobs/x/out/101"), "101\n");
    rig_end(&b.g);
}

TEST(the_status_of_a_killed_batch_counts_them_and_no_running_task)
{
    struct batch b;
    (void)begin_held(&b, 1, "each: file\nmode: local\n");
    T_OK(rig_ctl(&b.g, "x", "kill"));
    assert_true(batch_says(&b, "status", "items     48 done 2\n"));
    assert_false(batch_says(&b, "status", "running 1"));
    rig_end(&b.g);
}

TEST(the_final_journal_replaces_them)
{
    struct batch b;
    uint32_t node = begin_held(&b, 1, "each: file\nskip-bad: 1\n");
    batch_flag(&b, "bad-102", true);
    batch_flag(&b, "hold-102", false);
    assert_string_equal(rig_wait(&b.g, "x"), "done");
    assert_int_equal(count_saved(&b, &node), 3);
    rig_end(&b.g);
}

T_MAIN()
