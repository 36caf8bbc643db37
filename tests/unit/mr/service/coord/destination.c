/* SPDX-License-Identifier: Apache-2.0 */
/* Results that appear where `output` says, whatever becomes of the coordinator meanwhile. */
#include "mr/service/coord/coord_impl.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <string.h>

static void expect_end(struct rig *g, const char *name, const char *want)
{
    const char *end = rig_wait(g, name);
    if (strcmp(end, want) != 0)
        fail_msg("%s: %s, not %s: %s", name, end, want, rig_cat(g, name, "error"));
}

static void expect_refused(struct rig *g, const char *name, const char *spec, const char *why)
{
    assert_int_equal(rig_submit(g, name, spec), -EINVAL);
    T_CONTAINS(rig_cat(g, NULL, "last-error"), why);
}

static bool count_name(void *arg, const char *name, fs_ino ino UNUSED, uint32_t type UNUSED,
                       uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    *(unsigned *)arg += *name == '.';
    return true;
}

/* Hidden directories that a job has left. */
static unsigned hidden(struct rig *g, const char *dir)
{
    struct volume_attr a;
    unsigned n = 0;
    T_OK(volume_resolve(g->v, NULL, dir, false, &a));
    T_OK(volume_readdir(g->v, a.ino, 0, false, count_name, &n));
    return n;
}

/* As cat of a user who may do what the directory's mode says. */
static uint32_t mode_of(struct rig *g, const char *path)
{
    struct volume_attr a;
    T_OK(volume_resolve(g->v, NULL, path, false, &a));
    return a.mode & 07777;
}

/* /res is a directory of the user with a result of job `old`. */
static void begin(struct rig *g, unsigned nodes)
{
    rig_begin(g, nodes);
    rig_mkdir(g, "/data");
    rig_put(g, "/first", "one\n");
    rig_put(g, "/second", "two\n");
    T_OK(rig_submit(g, "old", "input: /first\nmap: cat\noutput: /data/res\n"));
    expect_end(g, "old", "done");
}

/* --- places ----------------------------------------------------------------------------------- */

TEST(a_result_appears_at_its_destination_and_in_out)
{
    struct rig g;
    begin(&g, 1);
    assert_string_equal(rig_read(&g, "/data/res/part-00000"), "one\n");
    assert_string_equal(rig_output(&g, "old"), "one\n");
    T_CONTAINS(rig_cat(&g, "old", "plan"), "output     /data/res\n");
    T_EVENTUALLY(!hidden(&g, "/jobs/old"));
    rig_end(&g);
}

TEST(an_existing_destination_is_refused_before_anything_is_moved)
{
    struct rig g;
    begin(&g, 1);
    expect_refused(&g, "old", "input: /second\nmap: cat\noutput: /data/res\n",
                   "old.job:3: output: /data/res exists (write overwrite: yes");
    T_CONTAINS(rig_cat(&g, "old", "status"), "run       1\n");
    assert_string_equal(rig_output(&g, "old"), "one\n");
    rig_end(&g);
}

TEST(a_job_that_reads_its_own_earlier_run_is_refused_before_anything_is_moved)
{
    struct rig g;
    begin(&g, 1);
    expect_refused(&g, "old", "input: /first /jobs/old/out/*\nmap: cat\n",
                   "old.job:1: /jobs/old/out/part-00000 belongs to this job's previous run");
    expect_refused(&g, "old", "input: /first\nfiles: /jobs/old/out/part-00000=x\nmap: cat x\n",
                   "old.job:2: /jobs/old/out/part-00000 belongs to this job's previous run");
    T_CONTAINS(rig_cat(&g, "old", "status"), "run       1\n");
    assert_string_equal(rig_output(&g, "old"), "one\n");
    rig_end(&g);
}

TEST(a_job_may_read_the_output_that_it_replaces)
{
    struct rig g;
    begin(&g, 1);
    for (int i = 0; i < 3; i++) {
        T_OK(rig_submit(&g, "grow",
                        "input: /data/res\nmap: sed s/$/e/\noutput: /data/res\noverwrite: yes\n"));
        expect_end(&g, "grow", "done");
    }
    assert_string_equal(rig_read(&g, "/data/res/part-00000"), "oneeee\n");
    T_CONTAINS(rig_cat(&g, "grow", "status"), "warning   the input includes the earlier result");
    rig_end(&g);
}

TEST(an_earlier_result_is_replaced_and_kept_for_those_who_read_it)
{
    struct rig g;
    begin(&g, 1);
    T_OK(rig_submit(&g, "new", "input: /second\nmap: cat\noutput: data//res/\noverwrite: yes\n"));
    expect_end(&g, "new", "done");
    assert_string_equal(rig_read(&g, "/data/res/part-00000"), "two\n");
    assert_string_equal(rig_read(&g, "/jobs/new/replaced/part-00000"), "one\n");
    T_EVENTUALLY(!hidden(&g, "/jobs/new"));
    rig_end(&g);
}

TEST(only_results_are_replaced)
{
    struct rig g;
    begin(&g, 1);
    rig_put(&g, "/data/res/notes", "mine\n");
    rig_put(&g, "/data/file", "mine\n");
    expect_refused(&g, "new", "input: /second\nmap: cat\noutput: /data/res\noverwrite: yes\n",
                   "/data/res is not the result of a job: it contains notes");
    expect_refused(&g, "new", "input: /second\nmap: cat\noutput: /data/file\noverwrite: yes\n",
                   "/data/file is not a directory");
    rig_end(&g);
}

TEST(a_result_goes_only_where_its_user_may_write)
{
    struct rig g;
    struct volume_attr a;
    const struct volume_caller root = {.capable = true};
    begin(&g, 1);
    T_OK(volume_mkdir(g.v, FS_ROOT, "roots", &root, 0755, &a));
    expect_refused(&g, "new", "input: /first\nmap: cat\noutput: /roots/res\n",
                   "may not write to /roots");
    expect_refused(&g, "new", "input: /first\nmap: cat\noutput: /none/res\n",
                   "there is no directory /none");
    expect_refused(&g, "new", "input: /first\nmap: cat\noutput: /.snap/monday/res\n",
                   "snapshots are read-only");
    rig_end(&g);
}

TEST(a_result_that_only_its_owner_may_move_is_refused_before_the_work)
{
    struct rig g;
    struct volume_attr a;
    const struct volume_caller other = {.uid = 2000, .gid = 2000}, root = {.capable = true};
    begin(&g, 1);
    T_OK(volume_mkdir(g.v, FS_ROOT, "team", &root, 01777, &a));
    T_OK(volume_mkdir(g.v, a.ino, "res", &other, 0777, &a));
    expect_refused(&g, "new", "input: /first\nmap: cat\noutput: /team/res\noverwrite: yes\n",
                   "/team/res belongs to another user");
    rig_end(&g);
}

TEST(a_destination_that_was_taken_meanwhile_costs_no_result)
{
    struct rig g;
    begin(&g, 1);
    rig_lead(&g, 0);
    T_OK(rig_submit(&g, "late", "input: /second\nmap: cat\noutput: /data/more\n"));
    rig_mkdir(&g, "/data/more");
    rig_lead(&g, 1);
    expect_end(&g, "late", "failed");
    T_CONTAINS(rig_cat(&g, "late", "error"), "The complete result is in /jobs/late/out");
    assert_string_equal(rig_output(&g, "late"), "two\n");
    T_EVENTUALLY(!hidden(&g, "/jobs/late"));
    rig_end(&g);
}

TEST(a_directory_that_a_user_has_made_is_not_taken_for_the_result)
{
    struct rig g;
    begin(&g, 1);
    rig_lead(&g, 0);
    T_OK(rig_submit(&g, "new", "input: /second\nmap: cat\n"));
    rig_mkdir(&g, "/jobs/new/out");
    rig_lead(&g, 1);
    expect_end(&g, "new", "done");
    assert_string_equal(rig_output(&g, "new"), "two\n");
    rig_end(&g);
}

TEST(the_result_of_a_private_job_is_private)
{
    struct rig g;
    struct volume_attr a, job = {.mode = 0700};
    begin(&g, 1);
    rig_lead(&g, 0);
    T_OK(rig_submit(&g, "secret", "input: /second\nmap: cat\noutput: /data/secret\n"));
    T_OK(volume_resolve(g.v, NULL, "/jobs/secret", false, &a));
    T_OK(volume_setattr(g.v, a.ino, &g.who, VOLUME_MODE, &job, &a));
    rig_lead(&g, 1);
    expect_end(&g, "secret", "done");
    assert_int_equal(mode_of(&g, "/data/secret"), 0700);
    assert_int_equal(mode_of(&g, "/data/res"), 0755);
    rig_end(&g);
}

/* --- coordinators ----------------------------------------------------------------------------- */

struct stall {
    struct rig *g;
    struct client *client;
    pthread_t thread;    /* of the first coordinator */
    int before;          /* writes after the result came into `out` */
    const char *another; /* a job that runs meanwhile; NULL: none */
    _Atomic bool done;
};

/* The coordinator stands still right before a write. Another one does all that is left, and more. Then
 * the first goes on as if nothing had happened. */
static void stall(void *arg)
{
    struct stall *s = arg;
    if (!rig_exists(s->g, "/jobs/new/out") || s->before-- > 0) {
        fake_before_write_by(s->client, s->thread, stall, s);
        return;
    }
    mr_service_lead(s->g->node[2], true);
    expect_end(s->g, "new", "done");
    if (s->another) {
        T_OK(rig_submit(s->g, "newer", s->another));
        expect_end(s->g, "newer", "done");
    }
    s->done = true;
}

/* From now on results are copied to /data. */
static void set_quota(struct rig *g)
{
    const struct volume_caller root = {.capable = true};
    struct volume_attr data;
    T_OK(volume_resolve(g->v, NULL, "/data", false, &data));
    T_OK(volume_rename(g->v, data.ino, "res", FS_ROOT, "res", 0, &root));
    T_OK(volume_setxattr(g->v, data.ino, "raftfs.quota.bytes", "1M", 2, 0, &root));
    T_OK(rig_submit(g, "copied", "input: /first\nmap: cat\noutput: /data/res\n"));
    expect_end(g, "copied", "done");
}

/* From now on jobs that publish in /data are private. */
static void close_data(struct rig *g)
{
    struct volume_attr data, closed = {.mode = 0700};
    T_OK(volume_resolve(g->v, NULL, "/data", false, &data));
    T_OK(volume_setattr(g->v, data.ino, &g->who, VOLUME_MODE, &closed, &data));
}

/* Whether there was such a write. prepare: NULL, or it has results staged in /data. */
static bool expect_one_result(int before, void (*prepare)(struct rig *), const char *another,
                              const char *want)
{
    struct rig g;
    begin(&g, 2);
    if (prepare)
        prepare(&g);
    struct stall s = {&g,   g.node[1]->door->client, g.node[1]->coord->thread, before, another,
                      false};
    fake_before_write_by(s.client, s.thread, stall, &s);
    T_OK(rig_submit(&g, "new", "input: /second\nmap: cat\noutput: /data/res\noverwrite: yes\n"));
    expect_end(&g, "new", "done");
    T_EVENTUALLY(s.done || g.node[1]->coord->idle);
    bool found = s.done;
    if (found) {
        rig_lead(&g, 0); /* returns when the first coordinator has ended its step */
        assert_string_equal(rig_read(&g, "/data/res/part-00000"), want);
        assert_string_equal(rig_output(&g, "new"), "two\n");
        if (prepare != set_quota)
            assert_string_equal(rig_read(&g, "/jobs/new/replaced/part-00000"), "one\n");
        /* The first may be stopped right after a late mkdir for its copy. */
        assert_in_range(hidden(&g, "/data"), 0, prepare ? 1 : 0);
    }
    fake_before_write_by(s.client, s.thread, NULL, NULL);
    mr_service_lead(g.node[2], false);
    rig_end(&g);
    return found;
}

TEST(a_coordinator_that_stands_still_at_any_step_is_taken_over)
{
    int steps = 0;
    while (expect_one_result(steps, NULL, NULL, "two\n"))
        steps++;
    assert_in_range(steps, 5, 100);
}

TEST(what_a_coordinator_does_late_brings_no_earlier_result_back)
{
    int steps = 0;
    while (expect_one_result(steps, NULL,
                             "input: /first /second\nmap: cat\noutput: /data/res\noverwrite: yes\n",
                             "one\ntwo\n"))
        steps++;
    assert_in_range(steps, 5, 100);
}

TEST(a_copy_under_a_quota_arrives_once_wherever_a_coordinator_stands_still)
{
    int steps = 0;
    while (expect_one_result(steps, set_quota,
                             "input: /first /second\nmap: cat\noutput: /data/res\noverwrite: yes\n",
                             "one\ntwo\n"))
        steps++;
    assert_in_range(steps, 10, 100);
}

TEST(a_private_result_arrives_once_wherever_a_coordinator_stands_still)
{
    int steps = 0;
    while (expect_one_result(steps, close_data, NULL, "two\n"))
        steps++;
    assert_in_range(steps, 5, 100);
}

/* A user moves the new result away as soon as it is there. */
static void take_away(void *arg)
{
    struct stall *s = arg;
    const char *now = rig_read(s->g, "/data/res/part-00000");
    struct volume_attr data;
    if (!now || strcmp(now, "two\n") != 0) {
        fake_before_write_by(s->client, s->thread, take_away, s);
        return;
    }
    T_OK(volume_resolve(s->g->v, NULL, "/data", false, &data));
    T_OK(volume_rename(s->g->v, data.ino, "res", data.ino, "mine", 0, &s->g->who));
    s->done = true;
}

static void expect_one_delivery(const char *spec, const char *replaced)
{
    struct rig g;
    begin(&g, 1);
    struct stall s = {&g, g.node[1]->door->client, g.node[1]->coord->thread, 0, NULL, false};
    fake_before_write_by(s.client, s.thread, take_away, &s);
    T_OK(rig_submit(&g, "new", spec));
    expect_end(&g, "new", "done");
    assert_true(s.done);
    assert_false(rig_exists(&g, "/data/res"));
    assert_string_equal(rig_read(&g, "/data/mine/part-00000"), "two\n");
    if (replaced)
        assert_string_equal(rig_read(&g, "/jobs/new/replaced/part-00000"), replaced);
    rig_end(&g);
}

TEST(a_result_that_is_moved_away_at_once_is_not_delivered_again)
{
    expect_one_delivery("input: /second\nmap: cat\noutput: /data/res\noverwrite: yes\n", "one\n");
}

TEST(only_the_exact_name_of_a_part_passes_for_one)
{
    static const char *const mine[] = {
        "part-1.wav",        "part-1",       "part-00001.wav", "part-20260901",
        "part-00001.gz.bak", "part-r-00000", "part-00001.xz"};
    const char *spec = "input: /second\nmap: cat\noutput: /data/res\noverwrite: yes\n";
    struct rig g;
    struct volume_attr res;
    begin(&g, 1);
    T_OK(volume_resolve(g.v, NULL, "/data/res", false, &res));
    for (size_t i = 0; i < ARRAY_LEN(mine); i++) {
        rig_put(&g, t_path("/data/res", mine[i]), "mine\n");
        expect_refused(&g, "new", spec, mine[i]);
        T_OK(volume_unlink(g.v, res.ino, mine[i], &g.who));
    }
    rig_put(&g, "/data/res/part-00001.gz", "");
    rig_put(&g, "/data/res/part-99999.zst", "");
    T_OK(rig_submit(&g, "new", spec));
    expect_end(&g, "new", "done");
    rig_end(&g);
}

T_MAIN()
