/* SPDX-License-Identifier: Apache-2.0 */
/* Nobody gets more rights through a job than he has without it. */
#include "mr/work_dir.h"
#include "mr/task/process/sandbox.h"
#include "mr/service/service_impl.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* --- other people's files --------------------------------------------------------------------- */

/* What who moves into a directory of his own may hold files that he could not remove. */
TEST(the_end_of_a_job_removes_nothing_that_its_user_could_not)
{
    struct rig g;
    struct state st;
    struct arena a = {0};
    struct job_record j;
    uint64_t version;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    T_EVENTUALLY(!rig_exists(&g, "/jobs/x/.work-1"));
    rig_mkdir(&g, "/jobs/x/.work-1");
    rig_put(&g, "/jobs/x/.work-1/m-00000.1", "ours");
    g.who.uid++;
    rig_mkdir(&g, "/jobs/x/.work-1/theirs");
    rig_put(&g, "/jobs/x/.work-1/theirs/file", "text");
    T_OK(state_init(&st, g.client, NULL));
    T_OK(state_job(&st, &a, bytes_str("x"), &j, &version));
    T_OK(job_clean(&st, g.v, bytes_str("x"), &j));
    assert_false(rig_exists(&g, "/jobs/x/.work-1/m-00000.1"));
    assert_true(rig_exists(&g, "/jobs/x/.work-1/theirs/file"));
    arena_finish(&a);
    rig_end(&g);
}

TEST(a_run_of_another_user_stays_where_it_is)
{
    struct rig g;
    struct volume_attr jobs;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    T_OK(volume_resolve(g.v, NULL, "/jobs", false, &jobs));
    T_OK(volume_unlink(g.v, jobs.ino, "x.job", &g.who));
    g.who.uid++;
    assert_int_equal(rig_submit(&g, "x", "input: /in\nmap: rev\n"), -EEXIST);
    T_CONTAINS(rig_cat(&g, NULL, "last-error"), "x.job: /jobs/x belongs to another user");
    assert_string_equal(rig_output(&g, "x"), "one\n");
    rig_end(&g);
}

TEST(a_users_directory_of_that_name_gives_way_to_the_history)
{
    struct rig g;
    struct volume_attr history;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    g.who.uid++;
    rig_mkdir(&g, "/jobs/.history");
    g.who.uid--;
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    T_OK(rig_submit(&g, "x", "input: /in\nmap: rev\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, "x"), "eno\n");
    assert_string_equal(rig_output(&g, ".history/x.1"), "one\n");
    T_OK(volume_resolve(g.v, NULL, "/jobs/.history", false, &history));
    assert_int_equal(history.uid, 0);
    rig_end(&g);
}

TEST(nobody_takes_the_place_of_a_run_in_the_history)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    for (int i = 0; i < 2; i++) {
        T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\n"));
        assert_string_equal(rig_wait(&g, "x"), "done");
    }
    rig_mkdir(&g, "/jobs/.history/x.2");
    rig_put(&g, "/jobs/.history/x.2/file", "text");
    T_OK(rig_submit(&g, "x", "input: /in\nmap: rev\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, ".history/x.2"), "one\n");
    rig_end(&g);
}

TEST(users_of_the_system_run_no_jobs)
{
    struct rig g;
    if (geteuid() != 0)
        skip(); /* it runs only its own user's anyhow */
    rig_begin(&g, 1);
    g.node[1]->o.min_uid = 1000;
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    g.who.uid = 999;
    T_OK(rig_submit(&g, "y", "input: /in\nmap: cat\n"));
    assert_string_equal(rig_wait(&g, "y"), "failed");
    T_CONTAINS(rig_cat(&g, "y", "error"), "runs no jobs of uids below 1000");
    rig_end(&g);
}

/* --- whose text it is ------------------------------------------------------------------------- */

static fs_ino put_spec(struct rig *g, uint32_t mode)
{
    struct volume_attr a;
    rig_put(g, "/in", "one\n");
    rig_put(g, "/jobs/x.job", "input: /in\nmap: cat\n");
    T_OK(volume_resolve(g->v, NULL, "/jobs/x.job", false, &a));
    a.mode = mode;
    T_OK(volume_setattr(g->v, a.ino, &g->who, VOLUME_MODE, &a, &a));
    return a.ino;
}

/* The writer closes the file. */
static int close_spec(struct rig *g, fs_ino ino, bool release)
{
    struct volume_attr jobs;
    const struct synth_ops *ops = g->overlay.ops;
    T_OK(volume_resolve(g->v, NULL, "/jobs", false, &jobs));
    if (!release)
        return ops->check(g->overlay.ctx, jobs.ino, "x.job", ino, &g->who);
    ops->settled(g->overlay.ctx, jobs.ino, "x.job", ino, &g->who);
    return 0;
}

TEST(a_spec_that_others_can_write_is_refused)
{
    struct rig g;
    rig_begin(&g, 1);
    assert_int_equal(close_spec(&g, put_spec(&g, 0666), false), -EPERM);
    T_CONTAINS(rig_cat(&g, NULL, "last-error"), "x.job: it must belong to the user who submits it");
    fs_ino ino = put_spec(&g, 0644);
    g.who.uid++;
    assert_int_equal(close_spec(&g, ino, false), -EPERM);
    g.who.uid--;
    assert_false(rig_exists(&g, "/jobs/x/spec"));
    assert_int_equal(close_spec(&g, ino, false), 0);
    assert_true(rig_exists(&g, "/jobs/x/spec"));
    rig_end(&g);
}

TEST(a_spec_that_the_submitters_group_can_write_is_refused)
{
    struct rig g;
    rig_begin(&g, 1);
    g.who.gid = 54321; /* not one of his own, which no one else is in */
    assert_int_equal(close_spec(&g, put_spec(&g, 0664), false), -EPERM);
    T_CONTAINS(rig_cat(&g, NULL, "last-error"), "nobody else may write to it");
    assert_false(rig_exists(&g, "/jobs/x/spec"));
    rig_end(&g);
}

TEST(what_was_checked_runs_whatever_becomes_of_the_file)
{
    struct rig g;
    rig_begin(&g, 1);
    fs_ino ino = put_spec(&g, 0644);
    T_OK(close_spec(&g, ino, false));
    rig_put(&g, "/jobs/x.job", "input: /in\nmap: echo not what was checked\n");
    close_spec(&g, ino, true);
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, "x"), "one\n");
    rig_end(&g);
}

TEST(a_user_who_may_not_read_the_spec_may_not_see_the_run)
{
    struct rig g;
    struct volume_attr a;
    rig_begin(&g, 1);
    T_OK(close_spec(&g, put_spec(&g, 0640), false));
    T_OK(volume_resolve(g.v, NULL, "/jobs/x", false, &a));
    assert_int_equal(a.mode & 07777, 0750);
    rig_end(&g);
}

TEST(the_submitters_group_may_not_see_the_run_of_a_spec_that_another_group_may_read)
{
    struct rig g;
    struct volume_attr a;
    rig_begin(&g, 1);
    fs_ino ino = put_spec(&g, 0640);
    a.gid = g.who.gid + 1;
    T_OK(volume_setattr(g.v, ino, &g.who, VOLUME_GID, &a, &a));
    T_OK(close_spec(&g, ino, false));
    T_OK(volume_resolve(g.v, NULL, "/jobs/x", false, &a));
    assert_int_equal(a.gid, g.who.gid);
    assert_int_equal(a.mode & 07777, 0700);
    rig_end(&g);
}

TEST(what_was_a_spec_once_is_written_without_a_job)
{
    struct rig g;
    struct volume_attr jobs, a;
    rig_begin(&g, 1);
    fs_ino ino = put_spec(&g, 0644);
    T_OK(volume_resolve(g.v, NULL, "/jobs", false, &jobs));
    T_OK(volume_link(g.v, ino, FS_ROOT, "log", &g.who, &a));
    assert_int_equal(close_spec(&g, ino, false), 0);
    T_OK(volume_unlink(g.v, jobs.ino, "x.job", &g.who));
    assert_int_equal(close_spec(&g, ino, false), 0);
    close_spec(&g, ino, true);
    assert_false(rig_exists(&g, "/jobs/x"));
    rig_end(&g);
}

TEST(a_spec_that_is_removed_as_soon_as_it_is_closed_runs)
{
    struct rig g;
    struct volume_attr jobs;
    rig_begin(&g, 1);
    fs_ino ino = put_spec(&g, 0644);
    T_OK(close_spec(&g, ino, false));
    T_OK(volume_resolve(g.v, NULL, "/jobs", false, &jobs));
    T_OK(volume_unlink(g.v, jobs.ino, "x.job", &g.who));
    close_spec(&g, ino, true);
    assert_string_equal(rig_wait(&g, "x"), "done");
    rig_end(&g);
}

TEST(nobody_reads_why_the_spec_of_another_was_refused)
{
    struct rig g;
    rig_begin(&g, 1);
    assert_int_equal(rig_submit(&g, "x", "input: /in\nenv: password=secret word\n  and more\n"),
                     -EINVAL);
    T_CONTAINS(rig_cat(&g, NULL, "last-error"), "and more");
    g.who.uid++;
    assert_string_equal(rig_cat(&g, NULL, "last-error"), "");
    rig_end(&g);
}

TEST(no_text_of_a_user_moves_the_terminal_of_another)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in\033[2J\nm-00007    etc", "one\n");
    assert_int_equal(rig_submit(&g, "x", "input: /in*\n\033]0;title\007: x\n"), -EINVAL);
    assert_null(strchr(rig_cat(&g, NULL, "last-error"), 0x1b));
    T_OK(rig_submit(&g, "x",
                    "input: /in*\nmap: : \033[31m \302\23331m \23331m Gr\303\274\303\237e; exit "
                    "3\ntries: 1\n"));
    assert_string_equal(rig_wait(&g, "x"), "failed");
    static const char *const files[] = {"error", "plan", "status"};
    for (unsigned i = 0; i < ARRAY_LEN(files); i++) {
        const char *text = rig_cat(&g, "x", files[i]);
        assert_true(g_utf8_validate(text, -1, NULL));
        assert_null(strchr(text, 0x1b));
        assert_null(strstr(text, "\302\233"));
        assert_null(strstr(text, "\nm-00007"));
    }
    T_CONTAINS(rig_cat(&g, "x", "plan"), "Gr\303\274\303\237e");
    rig_end(&g);
}

/* --- records that a mount's host has forged --------------------------------------------------- */

TEST(no_task_stays_root_because_its_user_is_nobody_at_all)
{
    const struct sandbox s[] = {{.change_identity = true, .uid = (uid_t)-1, .gid = 1000},
                                {.change_identity = true, .uid = 1000, .gid = (gid_t)-1}};
    for (unsigned i = 0; i < ARRAY_LEN(s); i++) {
        struct errmsg msg;
        int status;
        pid_t pid = fork();
        if (pid == 0)
            _exit(sandbox_enter(&s[i], &msg) == -ERR_DENIED ? 0 : 1);
        assert_int_equal(waitpid(pid, &status, 0), pid);
        assert_int_equal(status, 0);
    }
}

TEST(a_job_whose_name_is_a_path_does_not_run)
{
    struct rig g;
    struct state st;
    struct arena a = {0};
    struct job_record j;
    uint64_t version;
    struct bytes name = bytes_str("../x");
    rig_begin(&g, 1);
    rig_lead(&g, 0);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\ntries: 1\n"));
    T_OK(state_init(&st, g.client, NULL));
    T_OK(state_job(&st, &a, bytes_str("x"), &j, &version));
    T_OK(state_delete(&st, key_active(&a, bytes_str("x"))));
    T_OK(state_put_job(&st, name, &j, 0));
    T_OK(state_put(&st, key_active(&a, name), BYTES_NONE));
    rig_lead(&g, 1);
    T_EVENTUALLY(state_job(&st, &a, name, &j, &version) == 0 && job_ended(j.state));
    assert_int_equal(j.state, JOB_FAILED);
    arena_finish(&a);
    rig_end(&g);
}

T_MAIN(T(the_end_of_a_job_removes_nothing_that_its_user_could_not),
       T(a_users_directory_of_that_name_gives_way_to_the_history),
       T(nobody_takes_the_place_of_a_run_in_the_history),
       T(a_run_of_another_user_stays_where_it_is), T(a_spec_that_others_can_write_is_refused),
       T(a_spec_that_the_submitters_group_can_write_is_refused),
       T(what_was_checked_runs_whatever_becomes_of_the_file),
       T(a_user_who_may_not_read_the_spec_may_not_see_the_run),
       T(the_submitters_group_may_not_see_the_run_of_a_spec_that_another_group_may_read),
       T(what_was_a_spec_once_is_written_without_a_job),
       T(a_spec_that_is_removed_as_soon_as_it_is_closed_runs),
       T(no_task_stays_root_because_its_user_is_nobody_at_all),
       T(a_job_whose_name_is_a_path_does_not_run),
       T(nobody_reads_why_the_spec_of_another_was_refused),
       T(no_text_of_a_user_moves_the_terminal_of_another), T(users_of_the_system_run_no_jobs))
