/* SPDX-License-Identifier: Apache-2.0 */
/* The reaper kills what a task has started, even while another process is stuck. */
#include "mr/task/process/reaper.h"
#include "tests/lib/t.h"

#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* A read of the state of this process never ends. */
static bool hide_state(pid_t pid)
{
    char path[64];
    const char *pipe = t_path(t_tmpdir(), "pipe");
    (void)snprintf(path, sizeof path, "/proc/%d/stat", pid);
    return mkfifo(pipe, 0600) == 0 && unshare(CLONE_NEWNS) == 0 &&
           mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
           mount(pipe, path, NULL, MS_BIND, NULL) == 0;
}

TEST(children_end_though_another_process_is_stuck)
{
    pid_t stuck = getppid();
    if (geteuid() != 0 || access("/proc/thread-self/children", R_OK) < 0)
        skip();
    pid_t pid = fork();
    if (pid == 0) {
        if (!hide_state(stuck))
            _exit(77);
        if (fork() == 0)
            for (;;)
                pause();
        alarm(10);
        reaper_kill_children(0);
        _exit(waitpid(-1, NULL, 0) >= 0);
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    if (WIFEXITED(status) && WEXITSTATUS(status) == 77)
        skip();
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
}

T_MAIN()
