/* SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include "cluster/base/defs.h"
#include "fs/fuse/base/caller.h"

#define PF_EXITING 0x4 /* of the flags in /proc/PID/stat */

#define HIDDEN_NS   UINT64_C(10000000000) /* longer than it takes to replace a leader */
#define SLEEP_LOOKS 1000
#define LOOK_NS     50000

#define STATUS_LINE_MAX 256

/* A file of /proc/PID. NULL: the thread is gone, or hidden from us: it has a PID namespace that
 * ours does not see (then pid is 0), or hidepid= keeps us out. */
static FILE *proc_open(pid_t pid, const char *name, bool *ret_gone)
{
    char path[40];

    (void)snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, name);
    FILE *f = pid ? fopen(path, "re") : NULL;
    *ret_gone = !f && pid && kill(pid, 0) < 0 && errno == ESRCH;
    return f;
}

/* Does it have a pending signal that asks it to end? `hidden`: if nobody can tell. */
static bool asked_to_end(pid_t pid, bool hidden)
{
    static const int ending[] = {SIGINT, SIGTERM, SIGQUIT, SIGHUP, SIGKILL, SIGPIPE, SIGABRT};
    char line[256];
    uint64_t pending = 0;
    bool gone;
    FILE *f = proc_open(pid, "status", &gone);

    if (!f)
        return gone || hidden; /* nobody waits for the answer */
    while (fgets(line, sizeof(line), f))
        if (strncmp(line, "SigPnd:", 7) == 0 || strncmp(line, "ShdPnd:", 7) == 0)
            pending |= strtoull(line + 7, NULL, 16);
    (void)fclose(f);
    for (size_t i = 0; i < ARRAY_LEN(ending); i++)
        if (pending & (UINT64_C(1) << (ending[i] - 1)))
            return true;
    return false;
}

/* The line of /proc/PID/status that begins so. False: there is none, or it cannot be read. */
static bool status_line(pid_t pid, const char *prefix, char line[STATUS_LINE_MAX])
{
    bool gone, found = false;
    FILE *f = proc_open(pid, "status", &gone);

    while (f && !found && fgets(line, STATUS_LINE_MAX, f))
        found = g_str_has_prefix(line, prefix);
    if (f)
        (void)fclose(f);
    return found;
}

/* A process that ends has no memory any more when its files are closed. */
static bool has_memory(pid_t pid)
{
    char line[STATUS_LINE_MAX];

    return status_line(pid, "VmSize:", line);
}

/* Field 9 of its stat, counted after the name's last ')'. While a
 * process is in execve(2), which closes files too, a reader of its stat may have to wait until that
 * is done, and so for us: only one without memory is asked. */
static bool is_exiting(pid_t pid)
{
    char line[1024];
    unsigned long flags = 0;
    bool gone;

    if (has_memory(pid))
        return false;
    FILE *f = proc_open(pid, "stat", &gone);

    if (!f)
        return gone;
    size_t n = fread(line, 1, sizeof(line) - 1, f);
    (void)fclose(f);
    line[n] = '\0';
    const char *after = strrchr(line, ')');
    if (after && sscanf(after + 1, " %*c %*d %*d %*d %*d %*d %lu", &flags) == 1)
        return (flags & PF_EXITING) != 0;
    return false;
}

bool caller_is_let_go(const struct caller_wait *w)
{
    if (w->unbounded && w->interrupted)
        return true;
    if (w->ns < CALLER_PATIENCE_NS)
        return false;
    /* The signal of a hidden caller may be a timer's. */
    return w->unmounting || (w->interrupted && asked_to_end(w->pid, w->ns > HIDDEN_NS)) ||
           (w->unread && asked_to_end(w->pid, false)) || (w->flushes && is_exiting(w->pid));
}

bool caller_acts_as(pid_t pid, uid_t uid)
{
    char line[STATUS_LINE_MAX];
    unsigned for_files;

    return status_line(pid, "Uid:", line) && sscanf(line, "Uid: %*u %*u %*u %u", &for_files) == 1 &&
           for_files == uid;
}

bool caller_is_runnable(pid_t pid)
{
    char line[STATUS_LINE_MAX];

    return status_line(pid, "State:\tR", line);
}

bool caller_may_await_answer(pid_t pid)
{
    char line[256];
    bool gone, busy = false;
    FILE *f = proc_open(pid, "status", &gone);

    if (!f)
        return !gone;
    while (fgets(line, sizeof(line), f))
        if (strncmp(line, "State:\t", 7) == 0) {
            busy = line[7] == 'R' || line[7] == 'D';
            gone = line[7] == 'Z' || line[7] == 'X';
        }
    (void)fclose(f);
    if (busy || gone)
        return busy;
    /* The function in which it sleeps; "0" if it runs by now, or we may not know. */
    f = proc_open(pid, "wchan", &gone);
    bool known = f && fgets(line, sizeof(line), f) && strcmp(line, "0") != 0;
    if (f)
        (void)fclose(f);
    return known ? strstr(line, "request_wait_answer") || strstr(line, "fuse") : !gone;
}

/* The number, six arguments, stack pointer and program counter. We may have got the request before its thread went
 * to sleep, and only then the kernel tells them. */
static bool read_call(pid_t pid, char *line, int size)
{
    const struct timespec pause = {.tv_nsec = LOOK_NS};

    for (unsigned looks = 0; looks < SLEEP_LOOKS; looks++) {
        bool gone;
        FILE *f = proc_open(pid, "syscall", &gone);
        bool got = f && fgets(line, size, f);
        if (f)
            (void)fclose(f);
        if (!got || strncmp(line, "running", 7) != 0)
            return got;
        (void)nanosleep(&pause, NULL);
    }
    return false;
}

static struct caller_call call_of(long number, uint64_t id)
{
    switch (number) {
#ifdef SYS_rename
    case SYS_rename:
#endif
#ifdef SYS_renameat
    case SYS_renameat:
#endif
    case SYS_renameat2:
        return (struct caller_call){CALL_RENAMES, id};
#ifdef SYS_mkdir
    case SYS_mkdir:
    case SYS_mknod:
    case SYS_link:
    case SYS_symlink:
#endif
    case SYS_mkdirat:
    case SYS_mknodat:
    case SYS_linkat:
    case SYS_symlinkat:
    case SYS_bind:
        return (struct caller_call){CALL_CREATES, id};
    default:
        return (struct caller_call){CALL_OTHER, id};
    }
}

static _Atomic uint64_t hidden_calls;

static struct caller_call hidden_call(void)
{
    hidden_calls++;
    return (struct caller_call){CALL_UNKNOWN, 0};
}

uint64_t caller_hidden_calls(void)
{
    return hidden_calls;
}

struct caller_call caller_call(pid_t pid)
{
    char line[256], *at = line;
    uint64_t id = 0, word = 0, stack = 0;

    if (!read_call(pid, line, sizeof(line)))
        return hidden_call();
    long number = strtol(line, &at, 10);
    for (unsigned i = 0; i < 8; i++) {
        stack = word;
        word = strtoull(at, &at, 16);
        id = (id ^ word ^ (uint64_t)number) * UINT64_C(0x9e3779b97f4a7c15);
    }
    /* The calls of 32-bit programs have other numbers, and threads of the kernel have no stack here. */
    if (number < 0 || stack <= UINT32_MAX)
        return hidden_call();
    return call_of(number, id | 1);
}
