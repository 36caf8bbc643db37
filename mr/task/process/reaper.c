/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/reaper.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "cluster/base/proc.h"
#include "mr/base/cgroup.h"
#include "mr/task/confine/raftfs_mounts.h"
#include "mr/task/taskio.h"

/* The parent of a process is the second field after its name's last ')' in /proc/PID/stat. */
static pid_t parent_of(const char *pid)
{
    char path[300], line[1024];
    int parent = 0;
    (void)snprintf(path, sizeof path, "/proc/%s/stat", pid);
    FILE *f = fopen(path, "re");
    if (!f)
        return 0;
    size_t n = fread(line, 1, sizeof line - 1, f);
    (void)fclose(f);
    line[n] = '\0';
    const char *after = strrchr(line, ')');
    return after && sscanf(after + 1, " %*c %d", &parent) == 1 ? parent : 0;
}

/* number: as /proc has it. If that is not ours, kill(2) would hit another process. */
static void kill_listed(pid_t number)
{
    char path[32];
    if (proc_is_ours()) {
        kill(number, SIGKILL);
        return;
    }
    (void)snprintf(path, sizeof path, "/proc/%d", (int)number);
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0)
        (void)syscall(SYS_pidfd_send_signal, fd, SIGKILL, NULL, 0U);
    close_fd(&fd);
}

/* For kernels that do not list a process's children: looks at all processes. */
static bool find_and_kill_children(void)
{
    const pid_t self = proc_number(getpid());
    DIR *d = self ? opendir("/proc") : NULL;
    struct dirent *e;
    while (d && (e = readdir(d)))
        if (*e->d_name >= '1' && *e->d_name <= '9' && parent_of(e->d_name) == self)
            kill_listed((pid_t)atoi(e->d_name));
    if (d)
        closedir(d);
    return d != NULL;
}

/* Only we wait for our children, so their PIDs cannot have been reused. Other processes are not
 * examined: reading the state of one that is stuck in a file system may hang. */
static bool kill_children(void)
{
    FILE *f = fopen("/proc/thread-self/children", "re");
    int pid;
    if (!f)
        return find_and_kill_children();
    while (fscanf(f, "%d", &pid) == 1)
        kill_listed(pid);
    (void)fclose(f);
    return true;
}

void reaper_kill_children(unsigned tries)
{
    pid_t pid;
    unsigned n = 0;
    while ((pid = waitpid(-1, NULL, WNOHANG)) >= 0 || errno == EINTR) {
        if (pid != 0)
            continue;
        if ((tries && n++ == tries) || !kill_children())
            return;
        (void)waitpid(-1, NULL, 0); /* at least one was killed, or ended by itself */
    }
}

/* Follows unmounts until one of the signals is pending. */
static void watch_mounts(int mounts, const sigset_t *signals)
{
    struct pollfd p[2] = {{signalfd(-1, signals, SFD_CLOEXEC), POLLIN, 0}, {mounts, POLLPRI, 0}};
    while (p[0].fd >= 0 && !p[0].revents && poll(p, 2, -1) > 0)
        if (p[1].revents)
            raftfs_mounts_follow(mounts);
    close_fd(&p[0].fd);
}

/* true: the child has ended, with *ret_status; false: we were asked to end. */
static bool wait_for_child(pid_t child, const sigset_t *signals, int mounts, int *ret_status)
{
    for (;;) {
        pid_t pid;
        int status;
        while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
            if (pid == child) {
                *ret_status = status;
                return true;
            }
        }
        if (mounts >= 0)
            watch_mounts(mounts, signals);
        if (sigwaitinfo(signals, NULL) == SIGTERM)
            return false;
    }
}

static void end_as(int status)
{
    const struct rlimit none = {0, 0};
    if (WIFSIGNALED(status)) {
        sigset_t all;
        setrlimit(RLIMIT_CORE, &none);
        sigfillset(&all);
        sigprocmask(SIG_UNBLOCK, &all, NULL);
        raise(WTERMSIG(status));
    }
    _exit(WEXITSTATUS(status));
}

/* Returns the child, or 0 in it, or a negative errno. The parent has *ret_signals blocked. */
static pid_t start_child(const char *cgroup, int namespaces, int mounts, sigset_t *ret_signals)
{
    sigset_t was;
    sigemptyset(ret_signals);
    sigaddset(ret_signals, SIGTERM);
    sigaddset(ret_signals, SIGCHLD);
    sigprocmask(SIG_BLOCK, ret_signals, &was);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    const pid_t child = cgroup_fork(cgroup, namespaces);
    if (child > 0)
        return child;
    const int no = child < 0 ? -errno : 0;
    prctl(PR_SET_CHILD_SUBREAPER, 1); /* the child is not one by inheritance */
    sigprocmask(SIG_SETMASK, &was, NULL);
    close_fd(&mounts);
    return no;
}

/* Returns the child's wait status, or one for SIGTERM if that comes first. */
static int supervise(pid_t child, const sigset_t *signals, int mounts)
{
    int status = W_EXITCODE(TASK_EXIT_SIGNALED + SIGTERM, 0);
    if (mounts >= 0)
        mounts = dup2(mounts, 0);
    /* The task's pipes end with the task. */
    syscall(SYS_close_range, mounts < 0 ? 0u : 1u, ~0u, 0u);
    (void)wait_for_child(child, signals, mounts, &status);
    return status;
}

int reaper_start(const char *cgroup, int namespaces, int mounts)
{
    sigset_t signals;
    const pid_t child = start_child(cgroup, namespaces, mounts, &signals);
    if (child <= 0)
        return child;
    int status = supervise(child, &signals, mounts);
    cgroup_kill(cgroup); /* a process that forks without pause is faster than we are */
    reaper_kill_children(0);
    end_as(status);
    return 0;
}

/* Until now, changes of the fsuid have cleared the signal for the worker's death. */
static bool is_worker_gone(void)
{
    struct pollfd p = {STDERR_FILENO, 0, 0};
    return poll(&p, 1, 0) > 0 && p.revents & POLLERR;
}

int reaper_start_as_init(int cgroup, int mounts)
{
    sigset_t signals;
    char group[32];
    (void)snprintf(group, sizeof group, "/proc/self/fd/%d", cgroup);
    const pid_t child = start_child(cgroup < 0 ? NULL : group, 0, mounts, &signals);
    close_fd(&cgroup);
    if (child <= 0)
        return child;
    if (is_worker_gone())
        _exit(TASK_EXIT_SIGNALED + SIGTERM);
    prctl(PR_SET_DUMPABLE, 0); /* Its uid may be that of the commands. */
    const int status = supervise(child, &signals, mounts);
    _exit(WIFSIGNALED(status) ? TASK_EXIT_SIGNALED + WTERMSIG(status) : WEXITSTATUS(status));
}
