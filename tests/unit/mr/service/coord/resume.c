/* SPDX-License-Identifier: Apache-2.0 */
/* Finished items stay finished: when a job is resumed, and in the updates of an incremental one. */
#include "tests/unit/mr/batch.h"

#include <errno.h>
#include <fcntl.h>
#include "mr/service/coord/listing_threads.h"
#include "mr/work_dir.h"

#define FILES "each: file\ntries: 1\n"
#define LINES "each: line\ntries: 1\n"
#define SKIP  "skip-bad: 9\n"
#define KEEP  "every: 100ms\n"

/* The item 101 is bad during this run, and sound afterwards. */
static void run_with_bad_item(struct batch *b, const char *keys, const char *end)
{
    batch_flag(b, "bad-101", true);
    batch_run(b, keys, end);
    batch_flag(b, "bad-101", false);
    (void)batch_runs(b);
}

static void expect_refusal(struct batch *b, const char *why)
{
    assert_int_equal(rig_ctl(&b->g, "x", "resume"), -EINVAL);
    assert_true(batch_says(b, "last-error", why));
}

static size_t count_saved_rows(struct batch *b)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct state st;
    struct state_pair *rows;
    struct bytes lo, hi;
    size_t n;
    T_OK(state_init(&st, b->g.client, NULL));
    key_runs_range(&a, st.shards, 's', bytes_str("x"), &lo, &hi);
    T_OK(state_scan(&st, &a, lo, hi, &rows, &n));
    return n;
}

TEST(only_the_skipped_item_runs_and_the_result_is_that_of_a_new_job)
{
    struct batch b;
    batch_begin(&b, 1);
    g_autoptr(GString) all = batch_numbers(BATCH_ITEMS);
    batch_files(&b, BATCH_ITEMS);
    run_with_bad_item(&b, FILES SKIP "output: /www/res\n", "done");
    assert_false(rig_exists(&b.g, "/www/res/101"));
    batch_resume(&b, "done");
    assert_string_equal(batch_runs(&b), "101\n");
    batch_expect_output(&b, all->str);
    assert_string_equal(rig_read(&b.g, "/www/res/100"), "100\n");
    assert_string_equal(rig_read(&b.g, "/www/res/101"), "101\n");
    assert_int_equal(rig_counter(&b.g, "x", "mine"), 2 * BATCH_ITEMS);
    assert_int_equal(rig_counter(&b.g, "x", "map-input-bytes"), all->len);
    assert_false(rig_exists(&b.g, "/jobs/x/skipped"));
    T_EVENTUALLY(!rig_exists(&b.g, "/jobs/x/.work-1") && count_saved_rows(&b) == 0);
    expect_refusal(&b, "are finished");
    rig_end(&b.g);
}

TEST(a_failed_task_keeps_the_items_before_the_failure)
{
    struct batch b;
    batch_begin(&b, 1);
    g_autoptr(GString) all = batch_numbers(BATCH_ITEMS);
    batch_files(&b, BATCH_ITEMS);
    run_with_bad_item(&b, FILES "mode: local\n", "failed");
    assert_true(batch_says(&b, "error", "echo resume >jobs/x/ctl"));
    batch_resume(&b, "done");
    assert_string_equal(batch_runs(&b), all->str + strlen("100\n"));
    batch_expect_output(&b, all->str);
    assert_string_equal(rig_read(&b.g, "/jobs/x/out/100"), "100\n");
    rig_end(&b.g);
}

TEST(after_a_kill_only_the_running_task_repeats_work)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 4);
    batch_flag(&b, "hold-102", true);
    batch_submit(&b, FILES "mode: local\n");
    T_EVENTUALLY(strstr(batch_peek_runs(&b), "102"));
    assert_int_equal(rig_ctl(&b.g, "x", "resume"), -EBUSY);
    T_OK(rig_ctl(&b.g, "x", "kill"));
    batch_flag(&b, "hold-102", false);
    batch_resume(&b, "done");
    assert_string_equal(batch_runs(&b), "100\n101\n102\n102\n103\n");
    batch_expect_output(&b, "100\n101\n102\n103\n");
    rig_end(&b.g);
}

TEST(a_job_that_was_killed_before_its_plan_starts_from_the_beginning)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 2);
    rig_lead(&b.g, 0);
    batch_submit(&b, FILES "output: /www/res\n");
    T_OK(rig_ctl(&b.g, "x", "kill"));
    rig_lead(&b.g, 1);
    batch_resume(&b, "done");
    assert_string_equal(rig_read(&b.g, "/www/res/101"), "101\n");
    rig_end(&b.g);
}

TEST(new_and_changed_files_run_and_take_their_places_in_the_order)
{
    struct batch b;
    batch_begin(&b, 1);
    g_autoptr(GString) all = batch_numbers(BATCH_ITEMS);
    batch_files(&b, BATCH_ITEMS);
    run_with_bad_item(&b, FILES SKIP, "done");
    batch_save(&b, "103", "changed\n");
    batch_save(&b, "103a", "new\n");
    batch_resume(&b, "done");
    assert_string_equal(batch_runs(&b), "101\nchanged\nnew\n");
    g_string_replace(all, "103\n", "changed\nnew\n", 1);
    batch_expect_output(&b, all->str);
    rig_end(&b.g);
}

TEST(an_edited_list_runs_only_its_new_lines_and_equal_ones_count_apart)
{
    struct batch b;
    batch_begin(&b, 1);
    g_autoptr(GString) all = batch_numbers(BATCH_ITEMS);
    batch_save(&b, "list", all->str);
    run_with_bad_item(&b, LINES SKIP, "done");
    g_string_replace(all, "101\n", "repaired\n140\n", 1);
    batch_save(&b, "list", all->str);
    batch_resume(&b, "done");
    assert_string_equal(batch_runs(&b), "140\nrepaired\n");
    batch_expect_output(&b, all->str);
    rig_end(&b.g);
}

TEST(an_item_whose_output_was_edited_is_not_taken_over)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, BATCH_ITEMS);
    run_with_bad_item(&b, FILES SKIP, "done");
    rig_append(&b.g, "/jobs/x/out/100", "mine\n");
    batch_resume(&b, "done");
    assert_string_equal(batch_runs(&b), "100\n101\n");
    assert_string_equal(rig_read(&b.g, "/jobs/x/out/100"), "100\n");
    rig_end(&b.g);
}

/* As after `sort -o` on it. */
TEST(nothing_is_cut_out_of_a_part_that_was_edited_and_has_its_old_size)
{
    struct batch b;
    struct volume_file *part;
    batch_begin(&b, 1);
    g_autoptr(GString) all = batch_numbers(BATCH_ITEMS);
    batch_files(&b, BATCH_ITEMS);
    run_with_bad_item(&b, FILES SKIP, "done");
    T_OK(volume_file_open(b.g.v, batch_ino(&b, "/jobs/x/out/part-00000"), O_WRONLY, &b.g.who,
                          &part));
    assert_int_equal(volume_write(part, "1\n10000\n", 8, 0, &b.g.who), 8);
    T_OK(volume_flush(part));
    volume_file_close(part);
    batch_resume(&b, "done");
    batch_expect_output(&b, all->str);
    rig_end(&b.g);
}

TEST(a_changed_side_input_and_a_reduce_are_refused)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 2);
    rig_put(&b.g, "/table", "a\n");
    run_with_bad_item(&b, FILES "files: /table\n", "failed");
    rig_append(&b.g, "/table", "b\n");
    expect_refusal(&b, "/table has changed");
    run_with_bad_item(&b, FILES "reduce: @count\n", "failed");
    assert_false(batch_says(&b, "error", "echo resume"));
    expect_refusal(&b, "no reduce");
    rig_end(&b.g);
}

TEST(it_needs_the_rights_of_kill_and_is_admitted_like_a_submission)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 2);
    run_with_bad_item(&b, FILES SKIP, "done");
    const struct volume_caller owner = b.g.who;
    b.g.who = (struct volume_caller){.uid = owner.uid + 1};
    const int denied = rig_ctl(&b.g, "x", "kill");
    assert_true(denied < 0 && rig_ctl(&b.g, "x", "resume") == denied);
    b.g.who = owner;
    b.g.jobs_off = true;
    batch_resume(&b, "failed");
    b.g.jobs_off = false;
    batch_resume(&b, "done");
    assert_string_equal(batch_runs(&b), "101\n");
    rig_end(&b.g);
}

TEST(an_older_result_is_replaced_but_never_a_newer_one)
{
    struct batch b;
    batch_begin(&b, 1);
    const char *other = "input: /in/100\nmap: echo other\noutput: /www/res\noverwrite: yes\n";
    batch_files(&b, 2);
    T_OK(rig_submit(&b.g, "y", other));
    assert_string_equal(rig_wait(&b.g, "y"), "done");
    run_with_bad_item(&b, FILES "output: /www/res\noverwrite: yes\n", "failed");
    batch_resume(&b, "done");
    assert_true(rig_exists(&b.g, "/www/res/101"));

    run_with_bad_item(&b, FILES SKIP "output: /www/res\noverwrite: yes\n", "done");
    batch_flag(&b, "hold-101", true);
    T_OK(rig_ctl(&b.g, "x", "resume"));
    T_OK(rig_submit(&b.g, "y", other));
    assert_string_equal(rig_wait(&b.g, "y"), "done");
    batch_flag(&b, "hold-101", false);
    assert_string_equal(rig_wait(&b.g, "x"), "failed");
    expect_refusal(&b, "newer than this job");
    assert_string_equal(rig_read(&b.g, "/www/res/part-00000"), "other\n");
    rig_end(&b.g);
}

TEST(saved_work_goes_when_the_job_is_submitted_again_or_removed)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 2);
    batch_flag(&b, "bad-101", true);
    batch_run(&b, FILES SKIP, "done");
    batch_run(&b, FILES SKIP, "done");
    assert_string_equal(batch_runs(&b), "100\n100\n101\n101\n");
    assert_false(rig_exists(&b.g, "/jobs/.history/x.1/.work-1"));
    remove_dir_as(b.g.v, batch_ino(&b, "/jobs/x"), ".work-2", &b.g.who, UINT64_MAX);
    expect_refusal(&b, "saved work was removed");
    assert_true(count_saved_rows(&b) > 0);
    remove_dir_as(b.g.v, batch_ino(&b, "/jobs"), "x", &b.g.who, UINT64_MAX);
    T_EVENTUALLY(state_ring(&(struct state){b.g.client}) == 0 && count_saved_rows(&b) == 0);
    rig_end(&b.g);
}

TEST(in_an_incremental_job_a_change_runs_only_its_own_item)
{
    struct batch b;
    batch_begin(&b, 1);
    g_autoptr(GString) all = batch_numbers(128);
    batch_files(&b, 128);
    run_with_bad_item(&b, FILES SKIP KEEP, "kept");
    assert_string_equal(batch_update(&b, "100", NULL), "");
    assert_string_equal(batch_update(&b, "102", "changed\n"), "changed\n");
    assert_non_null(strstr(rig_read(&b.g, "/jobs/x/skipped"), "/in/101\texit status 1"));
    batch_resume(&b, "kept");
    assert_string_equal(batch_runs(&b), "101\n");
    g_string_replace(all, "100\n101\n102\n", "101\nchanged\n", 1);
    batch_expect_output(&b, all->str);
    assert_string_equal(rig_read(&b.g, "/jobs/x/out/103"), "103\n");
    const size_t rows = count_saved_rows(&b);
    assert_string_equal(batch_update(&b, "102", "again\n"), "again\n");
    assert_true(count_saved_rows(&b) <= rows);
    rig_end(&b.g);
}

static uint64_t count_entries(struct batch *b, const char *dir)
{
    struct volume_attr a;
    T_OK(volume_getattr(b->g.v, batch_ino(b, dir), &a));
    return a.entries;
}

/* The last item of the first task fails, and is tried again in each update. */
TEST(updates_that_keep_failing_take_no_more_room_and_lose_no_item)
{
    for (unsigned skips = 0; skips < 2; skips++) {
        struct batch b;
        uint64_t used = 0;
        batch_begin(&b, 1);
        batch_files(&b, 128);
        batch_run(&b, skips ? FILES KEEP "skip-bad: 1\n" : FILES KEEP, "kept");
        batch_flag(&b, "bad-bad", true);
        if (skips)
            (void)batch_update(&b, "110", "bad\n");
        batch_save(&b, "102", "bad\n");
        T_EVENTUALLY(batch_says(&b, "error", "last result stays"));
        for (unsigned i = 0; i < 4; i++) {
            batch_resume(&b, "kept");
            const uint64_t now = count_saved_rows(&b) + count_entries(&b, "/jobs/x/.work-1");
            assert_true(i < 2 || now <= used);
            used = now;
        }
        assert_string_equal(batch_update(&b, "102", "good\n"), skips ? "bad\ngood\n" : "good\n");
        assert_string_equal(rig_read(&b.g, "/jobs/x/out/103"), "103\n");
        rig_end(&b.g);
    }
}

TEST(an_incremental_job_that_was_killed_is_kept_again)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_save(&b, "list", "a\nb\n");
    batch_run(&b, LINES KEEP "output: /www/res\n", "kept");
    T_OK(rig_ctl(&b.g, "x", "kill"));
    assert_string_equal(rig_wait(&b.g, "x"), "killed");
    batch_save(&b, "list", "a\nc\nb\n");
    batch_resume(&b, "kept");
    assert_string_equal(batch_runs(&b), "a\nb\nc\n");
    assert_string_equal(batch_update(&b, "list", "d\nc\nb"), "d\n");
    batch_expect_output(&b, "d\nc\nb\n");
    rig_end(&b.g);
}

TEST(its_own_result_is_no_new_input)
{
    struct batch b;
    batch_begin(&b, 1);
    const char *spec =
        "input: /in/**\nmap: grep 100 $1 >$2\noutput: /in/res\noverwrite: yes\n" FILES SKIP;
    batch_files(&b, 2);
    T_OK(rig_submit(&b.g, "x", spec));
    assert_string_equal(rig_wait(&b.g, "x"), "done");
    batch_resume(&b, "done");
    assert_false(rig_exists(&b.g, "/in/res/res"));
    g_autofree char *names_it = g_strconcat("input: /in/** /in/res", strchr(spec, '\n'), NULL);
    T_OK(rig_submit(&b.g, "x", names_it));
    assert_string_equal(rig_wait(&b.g, "x"), "done");
    expect_refusal(&b, "replaced some of its input");
    rig_end(&b.g);
}

/* How many inputs a coordinator finds for the job as its record is now. */
static unsigned count_inputs(struct batch *b, struct coord *c)
{
    struct coord_job j = {.name = bytes_str("x")};
    const struct search_result *found;
    T_OK(state_job(&c->state, &c->arena, j.name, &j.rec, &j.version));
    T_OK(spec_parse("x.job", (const char *)j.rec.spec.p, j.rec.spec.n, &j.spec, NULL));
    T_EVENTUALLY((found = search_inputs(c, &j, &b->g.who)));
    spec_destroy(j.spec);
    T_OK(found->rc);
    return found->files->len;
}

/* An incremental job lists its inputs on its own, so a listing may be under way at any resume. */
TEST(a_resume_uses_no_listing_that_began_before_it)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 2);
    run_with_bad_item(&b, FILES SKIP "every: 1h\n", "kept");
    struct coord slow = {.s = b.g.node[1],
                         .door = b.g.node[1]->door,
                         .searches = g_ptr_array_new_with_free_func(search_end)};
    T_OK(state_init(&slow.state, b.g.client, NULL));
    assert_int_equal(count_inputs(&b, &slow), 2);
    batch_resume(&b, "kept");
    /* Any earlier, this could begin an update, during which a resume is refused. */
    batch_save(&b, "new", "new\n");
    assert_int_equal(count_inputs(&b, &slow), 3);
    g_ptr_array_unref(slow.searches);
    arena_finish(&slow.arena);
    rig_end(&b.g);
}

TEST(a_second_resume_is_refused_while_the_first_has_not_begun)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 2);
    run_with_bad_item(&b, FILES SKIP "every: 1h\n", "kept");
    rig_stop(&b.g, 1);
    T_OK(rig_ctl(&b.g, "x", "resume"));
    assert_int_equal(rig_ctl(&b.g, "x", "resume"), -EBUSY);
    assert_true(batch_says(&b, "last-error", "an earlier resume is pending"));
    rig_end(&b.g);
}

struct ambush {
    struct batch *b;
    _Atomic bool done;
};

/* Kills the job once its record names a work directory, which is before any task has a record. */
static void kill_in_first_plan(void *ambush)
{
    struct ambush *x = ambush;
    struct rig *g = &x->b->g;
    struct arena a CLEANUP(arena_finish) = {0};
    struct state st;
    struct job_record j;
    uint64_t version;
    if (state_init(&st, g->client, NULL) == 0 &&
        state_job(&st, &a, bytes_str("x"), &j, &version) == 0 && j.work_dir)
        x->done = rig_ctl(g, "x", "kill") == 0;
    else
        fake_before_write_by(g->node[1]->door->client, g->node[1]->coord->thread,
                             kill_in_first_plan, x);
}

TEST(a_job_that_was_killed_during_its_plan_gets_its_side_inputs)
{
    struct batch b;
    struct ambush x = {&b};
    batch_begin(&b, 1);
    batch_files(&b, 1);
    rig_put(&b.g, "/table", "a\n");
    T_OK(rig_submit(&b.g, "y", "input: /in\nmap: cat\n")); /* The coordinator must be up. */
    assert_string_equal(rig_wait(&b.g, "y"), "done");
    kill_in_first_plan(&x);
    T_OK(rig_submit(&b.g, "x", "input: /in\nmap: cat $1 table\nfiles: /table\n" FILES));
    T_EVENTUALLY(x.done);
    batch_resume(&b, "done");
    batch_expect_output(&b, "100\na\n");
    rig_end(&b.g);
}

struct stall {
    struct client *client;
    pthread_t thread; /* of the first coordinator */
    unsigned writes;  /* that it may still make */
    _Atomic bool stalled, released;
};

static void stall(void *arg)
{
    struct stall *s = arg;
    if (s->writes-- > 0 && !s->released) {
        fake_before_write_by(s->client, s->thread, stall, s);
        return;
    }
    s->stalled = true;
    while (!s->released) /* Each step that the test takes meanwhile has its own deadline. */
        t_pause(UINT64_MAX, "released", __FILE__, __LINE__);
}

/* The new line moves all others to other tasks, in several transactions. */
TEST(a_coordinator_may_be_replaced_while_it_plans_a_resumed_job)
{
    for (unsigned writes = 1; writes < 10; writes += 2) {
        struct batch b;
        batch_begin(&b, 2);
        g_autoptr(GString) all = batch_numbers(20);
        batch_save(&b, "list", all->str);
        run_with_bad_item(&b, LINES SKIP "output: /www/res\n", "done");
        batch_save(&b, "list", g_string_prepend(all, "new\n")->str);
        struct stall s = {b.g.node[1]->door->client, b.g.node[1]->coord->thread, writes};
        fake_before_write_by(s.client, s.thread, stall, &s);
        T_OK(rig_ctl(&b.g, "x", "resume"));
        T_EVENTUALLY(s.stalled);
        mr_service_lead(b.g.node[2], true);
        assert_string_equal(rig_wait(&b.g, "x"), "done");
        s.released = true;
        rig_lead(&b.g, 0);
        assert_string_equal(batch_runs(&b), "101\nnew\n");
        batch_expect_output(&b, all->str);
        mr_service_lead(b.g.node[2], false);
        rig_end(&b.g);
    }
}

T_MAIN()
