/* SPDX-License-Identifier: Apache-2.0 */
/* A resume keeps the results of finished items whose input was deleted. */
#include "tests/unit/mr/batch.h"

#include <errno.h>
#include "mr/service/coord/coord_impl.h"

#define FILES "each: file\ntries: 1\nskip-bad: 9\n"

/* Runs n files from 100 on, of which 101 is skipped and stays bad. Returns what they have printed. */
static GString *begin(struct batch *b, unsigned n)
{
    GString *printed = batch_numbers(n);
    batch_begin(b, 1);
    batch_files(b, n);
    batch_flag(b, "bad-101", true);
    batch_run(b, FILES "output: /www/res\n", "done");
    (void)batch_runs(b);
    g_string_replace(printed, "101\n", "", 1);
    return printed;
}

static void delete_files(struct batch *b, unsigned from, unsigned end)
{
    for (unsigned i = from; i < end; i++) {
        g_autofree char *name = g_strdup_printf("%u", i);
        batch_save(b, name, NULL);
    }
}

static void move(struct batch *b, const char *name, const char *dir, const char *to)
{
    T_OK(volume_rename(b->g.v, batch_ino(b, "/in"), name, batch_ino(b, dir), to, 0, &b->g.who));
}

TEST(results_keep_their_places_through_several_resumes_and_status_counts_them)
{
    struct batch b;
    g_autoptr(GString) all = begin(&b, BATCH_ITEMS);
    delete_files(&b, 102, 122);
    batch_resume(&b, "done");
    batch_save(&b, "103a", "new\n");
    batch_resume(&b, "done");
    batch_flag(&b, "bad-101", false);
    batch_resume(&b, "done");
    assert_string_equal(batch_runs(&b), "101\n101\n101\nnew\n");
    g_string_replace(all, "102\n103\n", "101\n102\n103\nnew\n", 1);
    batch_expect_output(&b, all->str);
    assert_string_equal(rig_read(&b.g, "/www/res/102"), "102\n");
    assert_true(batch_says(&b, "status", "deleted   20 ") &&
                batch_says(&b, "status", "49 done 49"));
    rig_end(&b.g);
}

TEST(all_inputs_may_be_deleted_with_their_directory)
{
    struct batch b;
    g_autoptr(GString) all = begin(&b, 4);
    delete_files(&b, 100, 104);
    T_OK(volume_rmdir(b.g.v, FS_ROOT, "in", &b.g.who));
    batch_resume(&b, "done");
    batch_expect_output(&b, all->str);
    assert_false(rig_exists(&b.g, "/jobs/x/skipped"));
    rig_end(&b.g);
}

/* 100 is finished, 101 has failed, and the two others have not run. Then their directory is moved away. */
static void fail_without_input(struct batch *b)
{
    batch_begin(b, 1);
    batch_files(b, 4);
    batch_run(b, "each: file\noutput: /www/res\n", "done");
    batch_flag(b, "bad-101", true);
    batch_run(b, "each: file\ntries: 1\nmode: local\noutput: /www/res\noverwrite: yes\n", "failed");
    T_OK(volume_rename(b->g.v, FS_ROOT, "in", FS_ROOT, "away", 0, &b->g.who));
    batch_resume(b, "failed");
}

static void restore_input_and_finish(struct batch *b)
{
    T_OK(volume_rename(b->g.v, FS_ROOT, "away", FS_ROOT, "in", 0, &b->g.who));
    batch_flag(b, "bad-101", false);
    (void)batch_runs(b);
    batch_resume(b, "done");
    assert_string_equal(batch_runs(b), "101\n102\n103\n");
    batch_expect_output(b, "100\n101\n102\n103\n");
    assert_false(batch_says(b, "status", "dropped"));
}

TEST(without_any_input_unfinished_items_fail_the_resume_until_it_is_back)
{
    struct batch b;
    fail_without_input(&b);
    assert_true(rig_exists(&b.g, "/www/res/103"));
    restore_input_and_finish(&b);
    rig_end(&b.g);
}

TEST(skip_bad_lets_it_end_without_them_and_they_can_still_come_back)
{
    struct batch b;
    fail_without_input(&b);
    assert_true(batch_says(&b, "error", "echo 'resume skip-bad: 2' >jobs/x/ctl"));
    T_OK(rig_ctl(&b.g, "x", "resume skip-bad: 2"));
    assert_string_equal(rig_wait(&b.g, "x"), "failed");
    assert_true(batch_says(&b, "error", "a partial result would replace /www/res"));
    struct volume_attr www;
    T_OK(volume_lookup(b.g.v, FS_ROOT, "www", &www));
    T_OK(volume_rename(b.g.v, www.ino, "res", www.ino, "earlier", 0, &b.g.who));
    batch_resume(&b, "done");
    batch_expect_output(&b, "100\n");
    assert_true(batch_says(&b, "status", "dropped   3 "));
    restore_input_and_finish(&b);
    rig_end(&b.g);
}

TEST(the_failed_item_may_be_deleted_with_all_finished_ones)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 2);
    batch_flag(&b, "bad-101", true);
    batch_run(&b, "each: file\ntries: 1\nmode: local\n", "failed");
    delete_files(&b, 100, 102);
    batch_resume(&b, "done");
    batch_expect_output(&b, "100\n");
    assert_true(batch_says(&b, "status", "dropped   1 "));
    rig_end(&b.g);
}

TEST(a_failed_batch_counts_no_skipped_item_as_done)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 3);
    batch_flag(&b, "bad-101", true);
    batch_flag(&b, "bad-102", true);
    batch_run(&b, "each: file\ntries: 1\nmode: local\nskip-bad: 1\n", "failed");
    assert_true(batch_says(&b, "status", "items     3 done 1\n"));
    rig_end(&b.g);
}

TEST(the_finished_items_of_a_failed_task_are_kept)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, BATCH_ITEMS);
    batch_flag(&b, "bad-101", true);
    batch_run(&b, "each: file\ntries: 1\nmode: local\n", "failed");
    assert_true(batch_says(&b, "status", "items     48 done 1\n"));
    delete_files(&b, 100, 99 + BATCH_ITEMS);
    batch_resume(&b, "done");
    batch_expect_output(&b, "100\n147\n");
    assert_true(batch_says(&b, "status", "dropped   46 "));
    rig_end(&b.g);
}

TEST(a_file_is_deleted_only_if_the_listing_has_it_under_no_name)
{
    struct batch b;
    struct volume_attr attr;
    g_autoptr(GString) all = begin(&b, 5);
    move(&b, "102", "/in", "102-renamed");
    T_OK(volume_link(b.g.v, batch_ino(&b, "/in/103"), batch_ino(&b, "/in"), "103-linked", &b.g.who,
                     &attr));
    batch_save(&b, "103", NULL);
    move(&b, "104", "/www", "archived");
    batch_resume(&b, "done");
    batch_expect_output(&b, all->str);
    assert_false(rig_exists(&b.g, "/www/res/102") || rig_exists(&b.g, "/www/res/103"));
    assert_true(rig_exists(&b.g, "/www/res/102-renamed") && rig_exists(&b.g, "/www/res/104"));
    rig_end(&b.g);
}

TEST(a_compressed_file_that_was_an_item_of_its_own_replaces_no_deleted_one)
{
    struct batch b;
    g_string_free(begin(&b, 3), TRUE);
    batch_save(&b, "100.gz", "packed\n");
    batch_resume(&b, "done");
    batch_save(&b, "100", NULL);
    batch_resume(&b, "done");
    batch_expect_output(&b, "100\npacked\n102\n");
    rig_end(&b.g);
}

/* Each item writes its path to the file that it names, and to one of its own. */
static void begin_naming(struct batch *b, unsigned n)
{
    batch_begin(b, 1);
    batch_files(b, n);
    batch_save(b, "bad", "");
    T_OK(rig_submit(&b->g, "x",
                    FILES
                    "input: /in\nmap: read -r t <$1 && cd $MR_OUT && "
                    "case $t in */*) mkdir ${t%/*};; esac && echo $MR_INPUT >$t && : >$2.own\n"));
    assert_string_equal(rig_wait(&b->g, "x"), "done");
}

TEST(a_new_item_wins_the_name_and_the_other_files_stay)
{
    struct batch b;
    begin_naming(&b, BATCH_ITEMS);
    delete_files(&b, 100, 103);
    batch_save(&b, "100-same-task", "100\nno copy\n");
    batch_save(&b, "other-task", "101\nno copy\n");
    batch_save(&b, "directory", "102/a\n");
    for (unsigned i = 0; i < 2; i++) {
        batch_resume(&b, "done");
        assert_string_equal(rig_read(&b.g, "/jobs/x/out/100"), "/in/100-same-task\n");
        assert_string_equal(rig_read(&b.g, "/jobs/x/out/101"), "/in/other-task\n");
        assert_string_equal(rig_read(&b.g, "/jobs/x/out/102/a"), "/in/directory\n");
        assert_true(rig_exists(&b.g, "/jobs/x/out/100.own"));
    }
    rig_end(&b.g);
}

TEST(two_present_items_still_clash_and_of_two_deleted_ones_the_newer_wins)
{
    struct batch b;
    begin_naming(&b, 2);
    batch_save(&b, "101", NULL);
    batch_save(&b, "0", "100\n");
    batch_resume(&b, "failed");
    assert_true(batch_says(&b, "error", "same output"));
    batch_save(&b, "0", NULL);
    batch_save(&b, "100", NULL);
    batch_resume(&b, "done");
    assert_string_equal(rig_read(&b.g, "/jobs/x/out/100"), "/in/0\n");
    rig_end(&b.g);
}

TEST(an_edited_file_stays)
{
    struct batch b;
    g_string_free(begin(&b, BATCH_ITEMS), TRUE);
    rig_append(&b.g, "/jobs/x/out/100", "mine\n");
    batch_save(&b, "100", NULL);
    batch_resume(&b, "done");
    assert_string_equal(rig_read(&b.g, "/jobs/x/out/100"), "100\nmine\n");
    rig_end(&b.g);
}

TEST(an_edited_part_fails_the_resume_until_the_input_is_restored)
{
    struct batch b;
    g_autoptr(GString) all = begin(&b, 3);
    rig_append(&b.g, "/jobs/x/out/part-00000", "mine\n");
    batch_save(&b, "100", NULL);
    for (unsigned i = 0; i < 2; i++) {
        batch_resume(&b, "failed");
        assert_true(batch_says(&b, "error", "/in/100 was deleted") &&
                    rig_exists(&b.g, "/www/res/100"));
    }
    batch_save(&b, "100", "100\n");
    batch_resume(&b, "done");
    batch_expect_output(&b, all->str);
    rig_end(&b.g);
}

TEST(the_lines_of_a_deleted_list_are_dropped)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 3);
    batch_flag(&b, "bad-101", true);
    batch_run(&b, "each: line\nskip-bad: 1\n", "done");
    batch_save(&b, "100", NULL);
    batch_resume(&b, "done");
    batch_expect_output(&b, "102\n");
    rig_end(&b.g);
}

TEST(the_input_of_an_item_without_output_may_be_deleted)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 3);
    T_OK(rig_submit(&b.g, "x", FILES "input: /in\nmap: grep -qv 101 $1\n"));
    assert_string_equal(rig_wait(&b.g, "x"), "done");
    batch_save(&b, "100", NULL);
    batch_resume(&b, "done");
    rig_end(&b.g);
}

TEST(status_needs_no_read_for_each_task_that_a_stopped_resume_has_not_begun)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 4 * BATCH_ITEMS);
    batch_flag(&b, "bad-101", true);
    batch_run(&b, "each: file\ntries: 1\nmode: local\n", "failed");
    batch_resume(&b, "failed");
    const unsigned before = fake_reads(b.g.client);
    assert_true(batch_says(&b, "status", "items     192 done 1\n"));
    assert_in_range(fake_reads(b.g.client) - before, 1, 15);
    rig_end(&b.g);
}

struct ambush {
    struct rig *g;
    unsigned writes; /* that the coordinator may still make */
    _Atomic bool done;
};

static bool has_ended(struct rig *g)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct state st;
    struct job_record j;
    uint64_t version;
    return state_init(&st, g->client, NULL) < 0 ||
           state_job(&st, &a, bytes_str("x"), &j, &version) < 0 || job_ended(j.state);
}

static void kill_later(void *ambush)
{
    struct ambush *x = ambush;
    const struct mr_service *s = x->g->node[1];
    if (has_ended(x->g) || x->writes-- > 0)
        fake_before_write_by(s->door->client, s->coord->thread, kill_later, x);
    else
        x->done = rig_ctl(x->g, "x", "kill") == 0;
}

static void move_by_copying(struct batch *b, unsigned number)
{
    g_autofree char *name = g_strdup_printf("0%u", number), *copy = g_strconcat(name, "c", NULL);
    batch_save(b, copy, "new\n");
    batch_save(b, name, NULL);
}

/* Each new file moves all items to later tasks. A kill leaves the records as the loss of the coordinator does. */
TEST(a_plan_may_be_interrupted_at_any_write)
{
    struct batch b;
    g_autoptr(GString) all = begin(&b, 18);
    delete_files(&b, 102, 118);
    for (unsigned writes = 1; writes <= 9; writes++) {
        struct ambush x = {&b.g, writes};
        g_autofree char *name = g_strdup_printf("0%u", 99 - writes);
        batch_save(&b, name, "new\n");
        if (writes > 1)
            move_by_copying(&b, 99 - (writes - 1));
        batch_flag(&b, "hold-101", true);
        kill_later(&x);
        T_OK(rig_ctl(&b.g, "x", "resume"));
        T_EVENTUALLY(x.done);
        batch_flag(&b, "hold-101", false);
        batch_resume(&b, "done");
        batch_expect_output(&b, g_string_prepend(all, "new\n")->str);
    }
    rig_end(&b.g);
}

TEST(an_earlier_result_stays_even_if_only_the_failed_item_is_missing)
{
    struct batch b;
    batch_begin(&b, 1);
    batch_files(&b, 2);
    batch_run(&b, "each: file\noutput: /www/res\n", "done");
    batch_flag(&b, "bad-101", true);
    batch_run(&b, "each: file\ntries: 1\nmode: local\noutput: /www/res\noverwrite: yes\n",
              "failed");
    T_OK(volume_rename(b.g.v, FS_ROOT, "in", FS_ROOT, "away", 0, &b.g.who));
    batch_resume(&b, "failed");
    assert_true(rig_exists(&b.g, "/www/res/101"));
    rig_end(&b.g);
}

T_MAIN()
