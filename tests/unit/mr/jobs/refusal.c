/* SPDX-License-Identifier: Apache-2.0 */
/* What `wait` says after a spec was refused. */
#include "mr/work_dir.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <fcntl.h>

#define HALF    "input: /in\n"
#define GOOD    HALF "map: cat\n"
#define TYPO    GOOD "reduce: @cuont\n"
#define BATCH   HALF "each: file\nmap: false\ntries: 1\n"
#define REASON  ": x.job:3: reduce: @cuont"
#define FAILED  "failed to start"
#define REFUSED "refused (the earlier run stays)"

static struct rig g;

static void begin(void)
{
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
}

static struct volume_attr attr_of(const char *path)
{
    struct volume_attr a;
    T_OK(volume_resolve(g.v, NULL, path, false, &a));
    return a;
}

static int flush(struct rig *m, const char *spec)
{
    rig_put(m, "/jobs/x.job", spec);
    return m->overlay.ops->check(m->overlay.ctx, attr_of("/jobs").ino, "x.job",
                                 attr_of("/jobs/x.job").ino, &m->who);
}

static void release(struct rig *m)
{
    m->overlay.ops->settled(m->overlay.ctx, attr_of("/jobs").ino, "x.job",
                            attr_of("/jobs/x.job").ino, &m->who);
}

static void run(void)
{
    T_OK(rig_submit(&g, "x", GOOD));
    assert_string_equal(rig_wait(&g, "x"), "done");
}

static void mistype(void)
{
    assert_int_equal(rig_submit(&g, "x", TYPO), -EINVAL);
}

static const char *wait_line(void)
{
    return rig_cat(&g, "x", "wait");
}

static struct synth_file *open_wait(void)
{
    struct synth_node node;
    struct synth_file *f;
    const fs_ino dir = attr_of("/jobs/x").ino;
    T_OK(g.overlay.ops->lookup(g.overlay.ctx, dir, "wait", &node));
    T_OK(g.overlay.ops->open(g.overlay.ctx, dir, node.id, O_RDONLY, &g.who, &f));
    return f;
}

static void expect_read(struct synth_file *f, const char *text)
{
    char line[200] = "";
    assert_true(g.overlay.ops->read(f, line, sizeof line - 1, 0) > 0);
    g.overlay.ops->release(f);
    T_CONTAINS(line, text);
}

static void become_another_user(void)
{
    T_OK(volume_unlink(g.v, attr_of("/jobs").ino, "x.job", &g.who));
    g.who.uid++;
}

/* --- without an earlier run ------------------------------------------------------------------- */

TEST(a_reader_who_overtakes_the_release_gets_the_reason)
{
    begin();
    assert_int_equal(flush(&g, TYPO), -EINVAL);
    struct synth_file *f = open_wait();
    release(&g);
    expect_read(f, FAILED REASON);
    assert_string_equal(rig_cat(&g, "x", "error"), rig_cat(&g, NULL, "last-error"));
    rig_end(&g);
}

TEST(a_restarted_mount_fails_the_placeholder)
{
    begin();
    assert_int_equal(flush(&g, TYPO), -EINVAL);
    g.overlay.ops->settled_again(g.overlay.ctx, "x.job", &g.who);
    T_CONTAINS(wait_line(), FAILED REASON);
    rig_end(&g);
}

TEST(a_release_after_an_interrupted_flush_gives_the_reason)
{
    begin();
    rig_put(&g, "/jobs/x.job", TYPO);
    release(&g);
    T_CONTAINS(wait_line(), FAILED REASON);
    rig_end(&g);
}

TEST(only_the_last_flush_decides)
{
    begin();
    assert_int_equal(flush(&g, HALF), -EINVAL);
    struct synth_file *f = open_wait();
    T_OK(flush(&g, GOOD));
    assert_int_equal(flush(&g, GOOD "reduce: @cou"), -EINVAL);
    T_OK(flush(&g, GOOD "reduce: @count\n"));
    release(&g);
    expect_read(f, "done");
    rig_end(&g);
}

TEST(a_typo_after_a_valid_beginning_is_private_too)
{
    begin();
    T_OK(flush(&g, GOOD));
    mistype();
    T_CONTAINS(wait_line(), FAILED REASON);
    assert_int_equal(attr_of("/jobs/x").mode & 0777, 0711);
    rig_end(&g);
}

TEST(a_correction_leaves_no_trace_of_the_typo)
{
    begin();
    mistype();
    run();
    T_CONTAINS(rig_cat(&g, "x", "status"), "run       1\n");
    assert_string_equal(rig_cat(&g, "x", "error"), "");
    assert_int_equal(attr_of("/jobs/x").mode & 0777, 0755);
    assert_false(rig_exists(&g, "/jobs/.history"));
    rig_end(&g);
}

static pthread_t submitter; /* hooks run on another thread */
static unsigned writes_left;

static void release_late(void *mount)
{
    struct rig *m = mount;
    if (--writes_left)
        fake_before_write_by(g.client, submitter, release_late, m);
    else /* after a FLUSH, the RELEASE does not look at the directory */
        m->overlay.ops->settled(m->overlay.ctx, 0, "x.job", attr_of("/jobs/x.job").ino, &m->who);
}

TEST(the_late_release_of_a_typo_neither_fails_nor_launches_its_correction)
{
    submitter = pthread_self();
    for (unsigned n = 1; !writes_left; n++) {
        struct errmsg msg;
        begin();
        struct rig m = {.client = fake_client_create(g.cluster), .who = g.who};
        T_OK_MSG(volume_open(&(struct volume_options){.client = m.client}, &m.v, &msg), &msg);
        T_OK_MSG(jobs_overlay_create(m.v, &m.jobs, &m.overlay, &msg), &msg);
        assert_int_equal(flush(&m, TYPO), -EINVAL);
        rig_put(&g, "/jobs/x.job", GOOD);
        writes_left = n;
        fake_before_write_by(g.client, submitter, release_late, &m);
        T_OK(g.overlay.ops->check(g.overlay.ctx, attr_of("/jobs").ino, "x.job",
                                  attr_of("/jobs/x.job").ino, &g.who));
        fake_before_write_by(g.client, submitter, NULL, NULL);
        T_CONTAINS(rig_cat(&g, "x", "status"), "state     submitted");
        jobs_overlay_destroy(m.jobs);
        volume_close(m.v);
        client_destroy(m.client);
        rig_end(&g);
    }
}

TEST(files_that_were_put_into_a_placeholder_are_kept)
{
    begin();
    mistype();
    rig_put(&g, "/jobs/x/notes", "mine");
    run();
    assert_true(rig_exists(&g, "/jobs/.history/x.1/notes"));
    rig_end(&g);
}

TEST(a_placeholder_does_not_keep_the_name_from_another_user)
{
    begin();
    mistype();
    become_another_user();
    assert_string_equal(wait_line(), FAILED "\n");
    T_OK(rig_submit(&g, "x", GOOD));
    rig_end(&g);
}

TEST(a_placeholder_cannot_be_resumed_or_awaited)
{
    begin();
    assert_int_equal(rig_submit(&g, "x", BATCH "files: /none\n"), -EINVAL);
    assert_int_equal(rig_ctl(&g, "x", "resume"), -EINVAL);
    T_CONTAINS(rig_cat(&g, NULL, "last-error"), "was refused");
    assert_int_equal(rig_submit(&g, "y", GOOD "after: x\n"), -EINVAL);
    rig_end(&g);
}

/* --- after a run ------------------------------------------------------------------------------ */

TEST(a_refusal_shows_before_the_release_and_changes_only_wait)
{
    begin();
    run();
    const char *status = rig_cat(&g, "x", "status");
    assert_int_equal(flush(&g, TYPO), -EINVAL);
    T_CONTAINS(wait_line(), REFUSED REASON);
    release(&g);
    assert_string_equal(rig_cat(&g, "x", "status"), status);
    assert_string_equal(rig_output(&g, "x"), "one\n");
    T_OK(rig_submit(&g, "y", GOOD "after: x\n"));
    assert_string_equal(rig_wait(&g, "y"), "done");
    rig_end(&g);
}

TEST(an_open_reader_gets_the_end_of_its_run)
{
    begin();
    T_OK(flush(&g, GOOD));
    struct synth_file *f = open_wait();
    release(&g);
    assert_string_equal(rig_wait(&g, "x"), "done");
    mistype();
    expect_read(f, "done");
    rig_end(&g);
}

TEST(the_earlier_spec_outdates_a_refusal)
{
    begin();
    run();
    mistype();
    run();
    assert_string_equal(rig_wait(&g, "x"), "done");
    rig_end(&g);
}

TEST(a_resume_outdates_a_refusal)
{
    begin();
    T_OK(rig_submit(&g, "x", BATCH));
    assert_string_equal(rig_wait(&g, "x"), "failed");
    mistype();
    T_OK(rig_ctl(&g, "x", "resume"));
    for (int i = 0; i < 2; i++) /* the second reader comes after the end */
        assert_string_equal(rig_wait(&g, "x"), "failed");
    rig_end(&g);
}

TEST(another_user_is_not_told_the_reason)
{
    begin();
    run();
    mistype();
    become_another_user();
    assert_string_equal(wait_line(), REFUSED "\n");
    rig_end(&g);
}

TEST(the_typo_of_another_user_does_not_show)
{
    begin();
    run();
    become_another_user();
    mistype();
    assert_string_equal(rig_wait(&g, "x"), "done");
    rig_end(&g);
}

TEST(a_typo_during_a_run_does_not_show)
{
    begin();
    rig_lead(&g, 0);
    T_OK(rig_submit(&g, "x", GOOD));
    assert_int_equal(flush(&g, TYPO), -EINVAL);
    release(&g);
    rig_lead(&g, 1);
    for (int i = 0; i < 2; i++)
        assert_string_equal(rig_wait(&g, "x"), "done");
    rig_end(&g);
}

TEST(a_typo_shows_after_the_run_was_removed)
{
    begin();
    run();
    const fs_ino jobs = attr_of("/jobs").ino;
    remove_dir_as(g.v, jobs, "x", &g.who, UINT64_MAX);
    mistype();
    T_CONTAINS(wait_line(), FAILED REASON);
    rig_end(&g);
}

TEST(a_run_that_was_moved_stays_done_after_a_typo)
{
    begin();
    run();
    const fs_ino jobs = attr_of("/jobs").ino;
    T_OK(volume_rename(g.v, jobs, "x", jobs, "saved", 0, &g.who));
    mistype();
    T_OK(rig_submit(&g, "next", GOOD "after: x\n"));
    assert_string_equal(rig_wait(&g, "next"), "done");
    rig_end(&g);
}

TEST(a_typo_does_not_fail_a_job_that_waits_for_a_removed_run)
{
    begin();
    run();
    rig_lead(&g, 0);
    T_OK(rig_submit(&g, "next", GOOD "after: x\n"));
    remove_dir_as(g.v, attr_of("/jobs").ino, "x", &g.who, UINT64_MAX);
    mistype();
    rig_lead(&g, 1);
    assert_string_equal(rig_wait(&g, "next"), "done");
    rig_end(&g);
}

TEST(a_typo_does_not_stop_another_user_from_searching_all_directories)
{
    begin();
    mistype();
    g.who.uid++;
    T_OK(rig_submit(&g, "all", "input: /**/in\nmap: cat\n"));
    rig_end(&g);
}

TEST(a_typo_under_umask_077_does_not_stop_another_user_from_reading_all_outputs)
{
    begin();
    T_OK(rig_submit(&g, "y", GOOD));
    assert_string_equal(rig_wait(&g, "y"), "done");
    g.who.umask = 077;
    mistype();
    g.who.uid++;
    T_OK(rig_submit(&g, "all", "input: /jobs/*/out/part-*\nmap: cat\n"));
    assert_string_equal(rig_wait(&g, "all"), "done");
    rig_end(&g);
}

T_MAIN()
