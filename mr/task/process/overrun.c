/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/overrun.h"

#include <errno.h>
#include <fts.h>
#include <signal.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* --- signals ---------------------------------------------------------------------------------- */

static uint64_t soft_limit(pid_t pid, __rlimit_resource_t resource)
{
    struct rlimit limit;
    return prlimit(pid, resource, NULL, &limit) == 0 ? limit.rlim_cur : 0;
}

/* A lower limit is the script's own business. With SIGXCPU the kernel raises the soft limit, which also
 * explains the SIGKILL of a process that has blocked that signal. */
static void note_signal(struct overrun_tracer *t, pid_t pid, int signal)
{
    const struct command_limits *l = t->limits;
    if (signal == SIGXFSZ && l->disk && soft_limit(pid, RLIMIT_FSIZE) > l->disk)
        t->signal = SIGXFSZ;
    if ((signal == SIGXCPU || signal == SIGKILL) && l->cpu_s &&
        soft_limit(pid, RLIMIT_CPU) > l->cpu_s) {
        t->signal = SIGXCPU;
        kill(-t->command, SIGKILL);
    }
}

/* Lets a stopped process do what it would without a tracer. */
static void resume(struct overrun_tracer *t, pid_t pid)
{
    siginfo_t stop = {0};
    if (waitid(P_PID, (id_t)pid, &stop, WSTOPPED | WNOHANG | __WALL) < 0 || !stop.si_pid)
        return; /* it has been killed */
    int event = stop.si_status >> 8, signal = stop.si_status & 0xff;
    bool group_stop = event == PTRACE_EVENT_STOP && signal != SIGTRAP;
    note_signal(t, pid, signal);
    (void)ptrace(group_stop ? PTRACE_LISTEN : PTRACE_CONT, pid, NULL, event ? 0L : (long)signal);
}

static void *trace(void *tracer)
{
    struct overrun_tracer *t = tracer;
    const long options = PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK | PTRACE_O_TRACECLONE;
    /* Where that is forbidden, the exit status and the files must do. */
    (void)ptrace(PTRACE_SEIZE, t->command, NULL, options);
    close(t->gate);
    for (;;) {
        siginfo_t child = {0};
        if (waitid(P_ALL, 0, &child, WEXITED | WNOWAIT | __WALL) < 0) {
            ASSERT(errno == EINTR);
        } else if (child.si_code == CLD_TRAPPED) {
            resume(t, child.si_pid);
        } else {
            note_signal(t, child.si_pid, child.si_code == CLD_EXITED ? 0 : child.si_status);
            if (child.si_pid == t->command)
                return NULL;
            (void)waitpid(child.si_pid, NULL, __WALL);
        }
    }
}

int overrun_tracer_start(struct overrun_tracer *t)
{
    return pthread_create(&t->thread, NULL, trace, t);
}

int overrun_tracer_join(struct overrun_tracer *t)
{
    pthread_join(t->thread, NULL);
    return t->signal;
}

/* --- files ------------------------------------------------------------------------------------ */

uint64_t overrun_file_limit(const struct command_limits *l)
{
    return l->disk && !l->default_disk ? l->disk + 1 : 2 * l->disk;
}

bool overrun_remove_files(const struct command_limits *l, time_t since)
{
    char here[] = ".";
    FTS *tree = fts_open((char *[]){here, NULL}, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
    bool found = false;
    if (!tree)
        return false;
    for (const FTSENT *e; (e = fts_read(tree));) {
        uint64_t size = e->fts_info == FTS_F ? (uint64_t)e->fts_statp->st_size : 0;
        if (size <= l->disk || size > overrun_file_limit(l) || e->fts_statp->st_mtime < since)
            continue;
        found = true;
        unlink(e->fts_accpath);
    }
    fts_close(tree);
    return found;
}
