/* SPDX-License-Identifier: Apache-2.0 */
/* Submissions that a crash has interrupted, and concurrent ones. */
#include "cluster/base/level.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>

#define SPEC "input: /in\nmap: cat\n"

static struct rig g;

static void begin(void)
{
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    rig_put(&g, "/jobs/x.job", SPEC);
}

static struct volume_attr attr_of(const char *path)
{
    struct volume_attr a;
    T_OK(volume_resolve(g.v, NULL, path, false, &a));
    return a;
}

/* The first half of a submission: the job is not launched. */
static int flush_spec(struct rig *m)
{
    return m->overlay.ops->check(m->overlay.ctx, attr_of("/jobs").ino, "x.job",
                                 attr_of("/jobs/x.job").ino, &m->who);
}

static void release_spec(struct rig *m)
{
    m->overlay.ops->settled(m->overlay.ctx, attr_of("/jobs").ino, "x.job",
                            attr_of("/jobs/x.job").ino, &m->who);
}

static void crash_after_the_record(void)
{
    T_OK(flush_spec(&g));
    T_OK(volume_unlink(g.v, attr_of("/jobs/x").ino, "spec", &g.who));
}

static void expect_result(void)
{
    assert_true(rig_exists(&g, "/jobs/x/spec"));
    assert_string_equal(rig_read(&g, "/jobs/x/spec"), SPEC);
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, "x"), "one\n");
}

static void run_job(void)
{
    T_OK(rig_submit(&g, "x", SPEC));
    expect_result();
}

TEST(an_empty_directory_is_replaced_by_one_with_the_mode_of_the_new_run)
{
    begin();
    rig_mkdir(&g, "/jobs/x");
    g.who.umask = 077;
    run_job();
    assert_int_equal(attr_of("/jobs/x").mode & 0777, 0700);
    rig_end(&g);
}

TEST(an_empty_directory_does_not_block_a_later_run)
{
    begin();
    run_job();
    fs_ino jobs = attr_of("/jobs").ino;
    T_OK(volume_rename(g.v, jobs, "x", jobs, "earlier", 0, &g.who));
    rig_mkdir(&g, "/jobs/x");
    run_job();
    rig_end(&g);
}

TEST(the_empty_directory_of_another_user_stays)
{
    begin();
    g.who.uid++;
    rig_mkdir(&g, "/jobs/x");
    g.who.uid--;
    assert_int_equal(rig_submit(&g, "x", SPEC), -EEXIST);
    assert_int_equal(attr_of("/jobs/x").uid, g.who.uid + 1);
    rig_end(&g);
}

TEST(a_file_or_a_directory_with_files_stays)
{
    begin();
    rig_mkdir(&g, "/jobs/x");
    rig_put(&g, "/jobs/x/notes", "");
    rig_put(&g, "/jobs/y", "");
    assert_int_equal(rig_submit(&g, "x", SPEC), -EEXIST);
    assert_int_equal(rig_submit(&g, "y", SPEC), -EEXIST);
    assert_true(rig_exists(&g, "/jobs/x/notes") && rig_exists(&g, "/jobs/y"));
    rig_end(&g);
}

TEST(a_missing_spec_file_is_written_again)
{
    begin();
    crash_after_the_record();
    run_job();
    rig_end(&g);
}

TEST(an_empty_spec_file_is_written_again)
{
    begin();
    crash_after_the_record();
    rig_put(&g, "/jobs/x/spec", "");
    run_job();
    rig_end(&g);
}

TEST(a_record_without_its_directory_does_not_block_the_name)
{
    begin();
    crash_after_the_record();
    T_OK(volume_rmdir(g.v, attr_of("/jobs").ino, "x", &g.who));
    run_job();
    rig_end(&g);
}

/* A second mount, which acts before a given write of the first. */
struct rival {
    struct rig mount;
    int (*act)(struct rig *m);
    pthread_t first;
    unsigned writes_left; /* not 0 in the end: the first made too few */
    int result;
};

static void overtake(void *arg)
{
    struct rival *r = arg;
    if (--r->writes_left)
        fake_before_write_by(g.client, r->first, overtake, r);
    else
        r->result = r->act(&r->mount);
}

/* Submits, with the rival before write n. No job starts yet. Returns the result of close(2). */
static int begin_race(struct rival *r, unsigned n)
{
    struct rig *m = &r->mount;
    struct errmsg msg;
    *m = (struct rig){.client = fake_client_create(g.cluster), .who = g.who};
    T_OK_MSG(volume_open(&(struct volume_options){.client = m->client}, &m->v, &msg), &msg);
    T_OK_MSG(jobs_overlay_create(m->v, &m->jobs, &m->overlay, &msg), &msg);
    rig_lead(&g, 0);
    r->first = pthread_self();
    r->writes_left = n;
    fake_before_write_by(g.client, r->first, overtake, r);
    int no = flush_spec(&g);
    fake_before_write_by(g.client, r->first, NULL, NULL);
    release_spec(&g);
    T_OK(r->result);
    return no;
}

static void end_race(struct rival *r)
{
    rig_lead(&g, 1);
    expect_result();
    jobs_overlay_destroy(r->mount.jobs);
    volume_close(r->mount.v);
    client_destroy(r->mount.client);
    rig_end(&g);
}

static int submit(struct rig *m)
{
    return rig_submit(m, "x", SPEC);
}

TEST(concurrent_submissions_make_one_run)
{
    struct rival r = {.act = submit};
    for (unsigned n = 1; !r.writes_left; n++) {
        begin();
        (void)begin_race(&r, n);
        assert_false(rig_exists(&g, "/jobs/.history"));
        end_race(&r);
    }
}

TEST(the_loser_neither_fails_nor_launches_the_job_of_the_winner)
{
    struct rival r = {.act = flush_spec};
    for (unsigned n = 1; !r.writes_left; n++) {
        begin();
        if (begin_race(&r, n) < 0) {
            T_CONTAINS(rig_cat(&g, "x", "status"), "state     submitted");
            T_CONTAINS(rig_cat(&g, NULL, "last-error"), "x.job: ");
            release_spec(&r.mount);
        }
        end_race(&r);
    }
}

TEST(the_loser_does_not_move_the_run_of_the_winner_into_the_history)
{
    struct rival r = {.act = submit};
    for (unsigned n = 1; !r.writes_left; n++) {
        begin();
        run_job();
        fs_ino earlier = attr_of("/jobs/x").ino;
        (void)begin_race(&r, n);
        assert_int_equal(attr_of("/jobs/.history/x.1").ino, earlier);
        end_race(&r);
    }
}

/* Its first write removes saved work, after which it may wait for seconds. */
TEST(a_submission_that_is_overtaken_while_it_removes_saved_work_learns_of_the_new_run)
{
    struct rival r = {.act = submit};
    begin();
    rig_put(&g, "/items", "good\nbad\n");
    T_OK(rig_submit(&g, "x", "input: /items\neach: line\ntries: 1\nmap: [ $1 = good ]\n"));
    assert_string_equal(rig_wait(&g, "x"), "failed");
    rig_put(&g, "/jobs/x.job", SPEC);
    assert_int_equal(begin_race(&r, 1), -ETXTBSY);
    T_CONTAINS(rig_cat(&g, NULL, "last-error"), "the previous run has not ended");
    end_race(&r);
}

/* All that remains of a rival that replaces the directory, but loses the race for the record. */
static int remove_dir(struct rig *m)
{
    (void)!volume_rmdir(m->v, attr_of("/jobs").ino, "x", &m->who);
    return 0;
}

TEST(a_submission_succeeds_although_the_loser_removes_its_directory)
{
    struct rival r = {.act = remove_dir};
    for (unsigned n = 1; !r.writes_left; n++) {
        begin();
        T_OK(begin_race(&r, n));
        end_race(&r);
    }
}

TEST(each_open_file_keeps_the_result_of_its_own_close)
{
    begin();
    struct rig other = {.overlay = g.overlay, .who = g.who};
    rig_put(&g, "/jobs/x", "");
    assert_int_equal(flush_spec(&other), -EEXIST);
    T_OK(volume_unlink(g.v, attr_of("/jobs").ino, "x", &g.who));
    T_OK(flush_spec(&g));
    release_spec(&g);
    expect_result();
    release_spec(&other);
    assert_false(rig_exists(&g, "/jobs/.history"));
    rig_end(&g);
}

TEST(a_job_that_was_refused_for_lack_of_space_does_not_run)
{
    begin();
    fake_full(g.cluster, true);
    assert_int_equal(flush_spec(&g), -ENOSPC);
    fake_full(g.cluster, false);
    release_spec(&g);
    assert_false(rig_exists(&g, "/jobs/x/spec"));
    run_job();
    rig_end(&g);
}

static pthread_t submitter; /* hooks run on another thread */

static void refuse_one_write(void *arg)
{
    int *writes_left = arg;
    fake_full(g.cluster, --*writes_left == 0);
    fake_before_write_by(g.client, submitter, refuse_one_write, arg);
}

/* After an interrupted close(2), nothing else can tell the user. */
TEST(a_submission_that_fails_at_the_release_writes_last_error)
{
    unsigned refused = 0;
    submitter = pthread_self();
    for (int n = 1, writes_left = 0; writes_left <= 0; n++) {
        begin();
        rig_lead(&g, 0);
        writes_left = n;
        fake_before_write_by(g.client, submitter, refuse_one_write, &writes_left);
        release_spec(&g);
        fake_before_write_by(g.client, submitter, NULL, NULL);
        fake_full(g.cluster, false);
        if (!rig_exists(&g, "/jobs/x/spec")) {
            T_CONTAINS(rig_cat(&g, NULL, "last-error"), "x.job: not submitted: No space left");
            refused++;
        }
        rig_end(&g);
    }
    assert_true(refused > 0);
}

TEST(a_spec_of_level_11_is_refused_below_it_with_a_remedy)
{
    const char *spec = "input: /in\nmap: cat\nthen:\nmap: cat\nmemory: 1GiB\n";
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    fake_level(g.cluster, LEVEL_OLDEST);
    assert_int_equal(rig_submit(&g, "x", spec), -EINVAL);
    T_CONTAINS(rig_cat(&g, NULL, "last-error"), "such as 1G; or finish the upgrade");
    fake_level(g.cluster, LEVEL_11);
    T_OK(rig_submit(&g, "x", spec));
    assert_string_equal(rig_wait(&g, "x"), "done");
    rig_end(&g);
}

T_MAIN()
