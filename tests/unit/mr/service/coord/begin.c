/* SPDX-License-Identifier: Apache-2.0 */
/* What comes in between while a job begins. */
#include "mr/service/coord/coord_impl.h"
#include "tests/unit/mr/rig.h"

#include <sys/stat.h>

struct meanwhile {
    struct rig *g;
    struct client *client;
    _Atomic bool done;
};

/* --- a kill ----------------------------------------------------------------------------------- */

static void kill_it(void *arg)
{
    struct meanwhile *m = arg;
    T_OK(rig_ctl(m->g, "x", "kill"));
    m->done = true;
}

/* Nothing may be published any more when `kill` has returned. */
TEST(a_job_that_is_killed_as_it_is_taken_over_stays_killed)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_EVENTUALLY(g.node[1]->coord->idle);
    struct meanwhile m = {&g, g.node[1]->door->client, false};
    fake_after_write_by(m.client, g.node[1]->coord->thread, kill_it, &m);
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\n"));
    T_EVENTUALLY(m.done && g.node[1]->coord->idle);
    T_CONTAINS(rig_cat(&g, "x", "status"), "state     killed");
    assert_null(rig_output(&g, "x"));
    rig_end(&g);
}

/* close(2) has returned, and the kernel has not told yet that nobody has the file open. */
TEST(a_job_that_is_killed_before_its_file_is_released_does_not_run)
{
    struct rig g;
    struct volume_attr jobs, spec;
    rig_begin(&g, 1);
    const struct synth_ops *ops = g.overlay.ops;
    rig_put(&g, "/in", "one\n");
    rig_put(&g, "/jobs/x.job", "input: /in\nmap: cat\n");
    T_OK(volume_resolve(g.v, NULL, "/jobs", false, &jobs));
    T_OK(volume_resolve(g.v, NULL, "/jobs/x.job", false, &spec));
    T_OK(ops->check(g.overlay.ctx, jobs.ino, "x.job", spec.ino, &g.who));
    T_OK(rig_ctl(&g, "x", "kill"));
    ops->settled(g.overlay.ctx, jobs.ino, "x.job", spec.ino, &g.who);
    T_CONTAINS(rig_cat(&g, "x", "status"), "state     killed");
    T_CONTAINS(rig_cat(&g, "x", "status"), "run       1\n");
    /* Closed once more, it is submitted again. */
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    rig_end(&g);
}

/* --- another specification -------------------------------------------------------------------- */

TEST(last_error_tells_of_a_spec_that_was_moved_over_that_of_a_running_job)
{
    struct rig g;
    struct volume_attr jobs, spec;
    rig_begin(&g, 1);
    rig_lead(&g, 0);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\n"));
    rig_put(&g, "/new", "input: /in\nmap: rev\n");
    T_OK(volume_resolve(g.v, NULL, "/jobs", false, &jobs));
    T_OK(volume_rename(g.v, FS_ROOT, "new", jobs.ino, "x.job", 0, &g.who));
    T_OK(volume_resolve(g.v, NULL, "/jobs/x.job", false, &spec));
    g.overlay.ops->settled(g.overlay.ctx, jobs.ino, "x.job", spec.ino, &g.who);
    T_CONTAINS(rig_cat(&g, NULL, "last-error"), "x.job: not submitted");
    rig_lead(&g, 1);
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, "x"), "one\n");
    rig_end(&g);
}

/* --- what was asked for before ---------------------------------------------------------------- */

struct late {
    struct meanwhile m;
    int before; /* writes since the planning began, until the one whose time is over */
};

static bool is_registered(struct rig *g)
{
    struct state st;
    struct arena a CLEANUP(arena_finish) = {0};
    struct bytes v;
    uint64_t version;
    T_OK(state_init(&st, g->client, NULL));
    T_OK(state_get(&st, &a, key_worker(&a, 1), &v, &version));
    return version;
}

static bool has_tasks(struct rig *g)
{
    struct state st;
    struct arena a CLEANUP(arena_finish) = {0};
    struct bytes lo, hi;
    struct state_pair *p;
    size_t n;
    T_OK(state_init(&st, g->client, NULL));
    key_tasks_range(&a, st.shards, 't', bytes_str("x"), 1, &lo, &hi);
    T_OK(state_scan(&st, &a, lo, hi, &p, &n));
    return n;
}

/* One write of the planning is not answered in time, and executed when the next planning has got so
 * far that it has written records. */
static void be_late(void *arg)
{
    struct late *l = arg;
    struct meanwhile *m = &l->m;
    if (rig_exists(m->g, "/jobs/x/tasks") && l->before-- == 0) {
        fake_fail_write(m->client, 1, -ERR_TIMEOUT);
    } else if (l->before < 0 && has_tasks(m->g)) {
        fake_finish_write(m->client);
        m->done = true;
        return;
    }
    fake_before_write_by(m->client, m->g->node[1]->coord->thread, be_late, l);
}

TEST(a_write_of_an_earlier_planning_that_comes_late_changes_nothing)
{
    for (int before = 0; before < 5; before++) {
        struct rig g;
        rig_begin(&g, 1);
        rig_put(&g, "/in", "one\n");
        T_EVENTUALLY(is_registered(&g) && g.node[1]->coord->idle);
        struct late l = {{&g, g.node[1]->door->client, false}, before};
        fake_before_write_by(l.m.client, g.node[1]->coord->thread, be_late, &l);
        T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\nreduce: @identity\n"));
        assert_string_equal(rig_wait(&g, "x"), "done");
        assert_true(l.m.done);
        assert_string_equal(rig_output(&g, "x"), "one\n");
        rig_end(&g);
    }
}

TEST(a_check_shows_the_tasks_and_runs_none)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/a", "one\n");
    rig_put(&g, "/b", "two\n");
    rig_mkdir(&g, "/data");
    T_OK(rig_submit(&g, "x",
                    "mode: check\ninput: /a /b\nsplit: file\nmap: exit 1\n"
                    "reduce: exit 1\nreduces: 3\noutput: /data/result\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    const char *plan = rig_cat(&g, "x", "plan");
    T_CONTAINS(plan, "reduces    3\nmaps       2\n");
    T_CONTAINS(plan, "m-00001    /b bytes 0-3");
    T_CONTAINS(rig_cat(&g, "x", "status"), "state     done");
    assert_false(rig_exists(&g, "/jobs/x/out"));
    assert_false(rig_exists(&g, "/data/result"));
    rig_end(&g);
}

TEST(with_mode_local_tasks_run_one_after_another_in_order)
{
    struct rig g;
    const char *dir = t_tmpdir();
    char *log = g_strdup_printf("%s/log", dir), *text = NULL;
    GString *want = g_string_new(NULL);
    T_OK(chmod(dir, 0777));
    rig_begin(&g, 2);
    rig_allow(&g, dir);
    rig_mkdir(&g, "/in");
    for (unsigned i = 0; i < 12; i++) {
        char path[20];
        g_snprintf(path, sizeof path, "/in/%02u", i);
        rig_put(&g, path, "x\n");
        g_string_append_printf(want, "m-%05u begins\nm-%05u ends\n", i, i);
    }
    char *spec = g_strdup_printf("input: /in\nsplit: file\nmode: local\nreduce: cat\n"
                                 "map: echo $MR_TASK begins >>%s; cat; echo $MR_TASK ends >>%s\n",
                                 log, log);
    T_OK(rig_submit(&g, "x", spec));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_true(g_file_get_contents(log, &text, NULL, NULL));
    assert_string_equal(text, want->str);
    assert_false(rig_exists(&g, "/jobs/x/out/part-00001"));
    rig_end(&g);
    g_string_free(want, TRUE);
    g_free(spec);
    g_free(text);
    g_free(log);
}

T_MAIN(T(a_check_shows_the_tasks_and_runs_none),
       T(a_job_that_is_killed_as_it_is_taken_over_stays_killed),
       T(a_job_that_is_killed_before_its_file_is_released_does_not_run),
       T(last_error_tells_of_a_spec_that_was_moved_over_that_of_a_running_job),
       T(a_write_of_an_earlier_planning_that_comes_late_changes_nothing),
       T(with_mode_local_tasks_run_one_after_another_in_order))
