/* SPDX-License-Identifier: Apache-2.0 */
/* The control groups of tasks. Each test is skipped where this process may make none. */
#include "mr/base/cgroup.h"
#include "mr/service/service_impl.h"
#include "tests/unit/mr/rig.h"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define HIS_UID 28217 /* whose processes are counted: nobody's else */

static bool apart; /* in a mount namespace of our own */

/* Version 2 where it belongs, whatever this machine has there. */
static void need_groups(void)
{
    if (!apart && geteuid() == 0 && unshare(CLONE_NEWNS) == 0 &&
        mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0) {
        apart = true;
        (void)mount("none", "/sys/fs/cgroup", "cgroup2", 0, NULL);
    }
    char *all = cgroup_begin(t_path(t_tmpdir(), "cgroup"));
    if (!all) {
        print_message("skipped: no control groups of version 2 that we may add to\n");
        skip();
    }
    cgroup_remove(all);
}

static unsigned processes_of(uid_t uid)
{
    DIR *d = opendir("/proc");
    struct dirent *e;
    unsigned n = 0;
    while ((e = readdir(d))) {
        char path[300];
        struct stat st;
        g_snprintf(path, sizeof path, "/proc/%s", e->d_name);
        n += *e->d_name >= '1' && *e->d_name <= '9' && stat(path, &st) == 0 && st.st_uid == uid;
    }
    closedir(d);
    return n;
}

static bool end_within(uid_t uid, int ms)
{
    for (; ms > 0 && processes_of(uid); ms -= 10)
        poll(NULL, 0, 10);
    return processes_of(uid) == 0;
}

/* Up to 30 processes, each in a session of its own, that all fork whenever there is room. */
#define FORKERS                                                                                    \
    "ulimit -p 30; exec perl -MPOSIX -e '$SIG{CHLD} = q(IGNORE); $end = time + 30;"                \
    " while (time < $end && !-e q(%s)) { $p = fork; POSIX::setsid() if defined $p && !$p }'"

static void kill_forkers(const char *job_access)
{
    struct rig g;
    need_groups();
    if (geteuid() != 0)
        skip(); /* it runs no jobs of other users */
    const char *dir = t_tmpdir(), *stop = t_path(dir, "stop");
    T_OK(chmod(dir, 0755));
    rig_begin(&g, 1);
    g.job_access = job_access;
    g.who.uid = HIS_UID;
    rig_put(&g, "/in", "one\n");
    char *spec = g_strdup_printf("input: /in\nmap: " FORKERS "\n", stop);
    T_OK(rig_submit(&g, "x", spec));
    T_EVENTUALLY(processes_of(HIS_UID) >= 20);
    T_OK(rig_ctl(&g, "x", "kill"));
    bool gone = end_within(HIS_UID, 5000);
    t_write_file(stop, "", 0);
    assert_true(end_within(HIS_UID, 30000));
    assert_true(gone);
    g_free(spec);
    rig_end(&g);
}

TEST(what_forks_without_pause_ends_with_a_job_that_is_killed)
{
    kill_forkers("all");
    kill_forkers("none");
}

TEST(a_command_that_leaves_what_forks_without_pause_succeeds_without_it)
{
    struct rig g;
    need_groups();
    if (geteuid() != 0)
        skip(); /* it runs no jobs of other users */
    const char *dir = t_tmpdir(), *stop = t_path(dir, "stop"), *go = t_path(dir, "go");
    T_OK(chmod(dir, 0755));
    rig_begin(&g, 1);
    g.job_access = "all";
    g.who.uid = HIS_UID;
    rig_put(&g, "/in", "one\n");
    char *spec = g_strdup_printf("input: /in\ntimeout: 20s\ntries: 1\n"
                                 "map: (" FORKERS ") >/dev/null 2>&1 & "
                                 "while [ ! -e %s ]; do sleep 0.01; done; cat\n",
                                 stop, go);
    T_OK(rig_submit(&g, "x", spec));
    T_EVENTUALLY(processes_of(HIS_UID) >= 20);
    t_write_file(go, "", 0);
    const char *end = rig_wait(&g, "x");
    bool gone = end_within(HIS_UID, 5000);
    t_write_file(stop, "", 0);
    assert_true(end_within(HIS_UID, 30000));
    assert_string_equal(end, "done");
    assert_true(gone);
    g_free(spec);
    rig_end(&g);
}

/* --- what is left ----------------------------------------------------------------------------- */

static unsigned groups_below(const char *path)
{
    GDir *d = g_dir_open(path, 0, NULL);
    const char *name;
    unsigned n = 0;
    while (d && (name = g_dir_read_name(d))) {
        char *at = g_build_filename(path, name, NULL);
        n += g_file_test(at, G_FILE_TEST_IS_DIR) != 0;
        g_free(at);
    }
    if (d)
        g_dir_close(d);
    return n;
}

TEST(each_task_has_a_group_that_goes_with_it)
{
    struct rig g;
    need_groups();
    const char *dir = t_tmpdir();
    T_OK(chmod(dir, 0755));
    rig_begin(&g, 1);
    rig_allow(&g, dir);
    char *all = g_strdup(g.node[1]->cgroup);
    assert_non_null(all);
    rig_put(&g, "/in", "one\n");
    char *spec = g_strdup_printf(
        "input: /in\nmap: while [ ! -e %s/go ]; do sleep 0.01; done; cat /proc/self/cgroup\n", dir);
    T_OK(rig_submit(&g, "x", spec));
    T_EVENTUALLY(groups_below(all) == 1);
    t_shell("touch %s/go", dir);
    assert_string_equal(rig_wait(&g, "x"), "done");
    T_CONTAINS(rig_output(&g, "x"), strrchr(all, '/'));
    T_CONTAINS(rig_output(&g, "x"), "/x.1.m-00000.1\n");
    T_EVENTUALLY(groups_below(all) == 0);
    rig_end(&g);
    assert_false(g_file_test(all, G_FILE_TEST_EXISTS));
    g_free(all);
    g_free(spec);
}

TEST(what_a_crashed_node_left_ends_when_it_starts_again)
{
    int status;
    need_groups();
    const char *note = t_path(t_tmpdir(), "cgroup");
    char *old = cgroup_begin(note), *task = cgroup_make(old, "x.1.m-00000.1");
    pid_t pid = cgroup_fork(task, 0);
    if (pid == 0)
        for (;;)
            pause();
    char *new = cgroup_begin(note);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSIGNALED(status));
    assert_false(g_file_test(old, G_FILE_TEST_EXISTS));
    assert_true(g_file_test(new, G_FILE_TEST_IS_DIR));
    cgroup_remove(new);
    g_free(task);
    g_free(old);
}

/* In a process that has moved to `home`: 0 if its child runs, and does so in `task`. */
static int fork_from(const char *home, const char *task)
{
    g_autofree char *procs = g_strconcat(home, "/cgroup.procs", NULL);
    g_autofree char *own = NULL;
    int fd = open(procs, O_WRONLY | O_CLOEXEC), status;
    if (write(fd, "0", 1) != 1)
        return 1;
    pid_t pid = cgroup_fork(task, 0);
    if (pid == 0 && g_file_get_contents("/proc/self/cgroup", &own, NULL, NULL))
        _exit(strstr(own, strrchr(task, '/')) ? 0 : 2);
    return pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status) ? WEXITSTATUS(status)
                                                                           : 3;
}

/* systemd kills the group of a unit, and starts the unit in it again if it could not remove it. */
TEST(tasks_run_though_the_group_of_the_node_was_once_killed)
{
    int status;
    need_groups();
    char *all = cgroup_begin(t_path(t_tmpdir(), "cgroup"));
    g_autofree char *home = cgroup_make(all, "node"), *task = cgroup_make(all, "x.1.m-00000.1");
    cgroup_kill(home);
    pid_t pid = fork();
    if (pid == 0)
        _exit(fork_from(home, task));
    assert_int_equal(waitpid(pid, &status, 0), pid);
    cgroup_remove(all);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
}

TEST(without_the_right_to_make_groups_there_are_none)
{
    const char *note = t_path(t_tmpdir(), "cgroup");
    need_groups();
    if (!apart || mount(NULL, "/sys/fs/cgroup", NULL, MS_REMOUNT | MS_BIND | MS_RDONLY, NULL) < 0)
        skip();
    char *all = cgroup_begin(note);
    (void)mount(NULL, "/sys/fs/cgroup", NULL, MS_REMOUNT | MS_BIND, NULL);
    assert_null(all);
    assert_false(g_file_test(note, G_FILE_TEST_IS_SYMLINK));
}

T_MAIN()
