/* SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include "cluster/base/defs.h"
#include "cluster/base/proc.h"
#include "cluster/base/thread.h"
#include "fs/fuse/base/caller.h"

/* Fields of /proc/PID/stat, as proc(5) numbers them. */
enum { STAT_STATE = 3, STAT_PGRP = 5, STAT_TPGID = 8, STAT_FLAGS = 9, STAT_EXIT_CODE = 52 };
#define PF_EXITING 0x4

#define SIGNAL_BIT(signal) (UINT64_C(1) << ((signal) - 1))
#define HARMLESS_BY_DEFAULT                                                                        \
    (SIGNAL_BIT(SIGCHLD) | SIGNAL_BIT(SIGCONT) | SIGNAL_BIT(SIGURG) | SIGNAL_BIT(SIGWINCH) |       \
     SIGNAL_BIT(SIGSTOP) | SIGNAL_BIT(SIGTSTP) | SIGNAL_BIT(SIGTTIN) | SIGNAL_BIT(SIGTTOU))

#define SLEEP_LOOKS 1000
#define LOOK_NS     50000
#define WCHAN_US    100000

#define STATUS_LINE_MAX 256
#define GROUPS_CACHED   1024 /* slots by thread ID; the latest thread wins */

static bool is_reaped(pid_t pid)
{
    return pid && kill(pid, 0) < 0 && errno == ESRCH;
}

/* A file of /proc/PID. NULL: the thread is gone, or hidden from us: it has a PID namespace that
 * ours does not see (then pid is 0), hidepid= keeps us out, or /proc is not ours. */
static FILE *proc_open(pid_t pid, const char *name, bool *ret_gone)
{
    char path[40];

    (void)snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, name);
    FILE *f = pid && proc_is_ours() ? fopen(path, "re") : NULL;
    *ret_gone = !f && is_reaped(pid);
    return f;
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

/* All of such a file; g_free it. NULL: as for proc_open. */
static char *proc_read(pid_t pid, const char *name, bool *ret_gone)
{
    FILE *f = proc_open(pid, name, ret_gone);
    char *text = NULL;
    size_t size = 0;

    if (!f)
        return NULL;
    if (getdelim(&text, &size, '\0', f) < 0)
        g_free(TAKE(text));
    (void)fclose(f);
    return text;
}

static uint64_t status_mask(const char *status, const char *label)
{
    const char *line = strstr(status, label);

    return line ? strtoull(line + strlen(label), NULL, 16) : 0;
}

/* A tracer may discard any signal but SIGKILL. */
static uint64_t fatal_signals(const char *status)
{
    if (!strstr(status, "\nTracerPid:\t0\n"))
        return SIGNAL_BIT(SIGKILL);
    return ~(HARMLESS_BY_DEFAULT | status_mask(status, "\nSigCgt:"));
}

/* Those of /proc/PID/stat from STAT_STATE on, or NULL. While a process is in execve(2), which closes files too, a
 * reader of its stat may have to wait until that is done, and so for us. */
static GStrv stat_fields(pid_t pid)
{
    bool gone;
    g_autofree char *stat = proc_read(pid, "stat", &gone);
    const char *name_end = stat ? strrchr(stat, ')') : NULL;

    if (!name_end)
        return NULL;
    g_auto(GStrv) fields = g_strsplit(name_end + strlen(") "), " ", 0);
    return g_strv_length(fields) > STAT_EXIT_CODE - STAT_STATE ? TAKE(fields) : NULL;
}

/* Only for a thread without memory, which is not in execve(2). *ret_status: as of wait(2); 0 if we may not trace it. */
static bool is_exiting(pid_t pid, int *ret_status)
{
    g_auto(GStrv) fields = stat_fields(pid);

    if (!fields || !(strtoul(fields[STAT_FLAGS - STAT_STATE], NULL, 10) & PF_EXITING))
        return false;
    *ret_status = (int)strtol(fields[STAT_EXIT_CODE - STAT_STATE], NULL, 10);
    return true;
}

static enum caller_state read_state(pid_t pid)
{
    bool gone;
    g_autofree char *status = proc_read(pid, "status", &gone);
    int exit_status;

    if (!status)
        return gone ? CALLER_GONE : CALLER_HIDDEN;
    if (strstr(status, "\nState:\tZ") || strstr(status, "\nState:\tX"))
        return CALLER_GONE;
    const uint64_t wanted = ~(status_mask(status, "\nSigBlk:") | status_mask(status, "\nSigIgn:"));
    const uint64_t shared = status_mask(status, "\nShdPnd:") & wanted;
    const uint64_t own = status_mask(status, "\nSigPnd:") & wanted;
    if (shared & fatal_signals(status))
        return CALLER_KILLED;
    /* A normal exit, too, gives each other thread a SIGKILL of its own. */
    if (!strstr(status, "\nVmSize:") && is_exiting(pid, &exit_status))
        return WIFSIGNALED(exit_status) ? CALLER_KILLED : CALLER_EXITS;
    if (own & fatal_signals(status))
        return CALLER_KILLED;
    return (own | shared) & SIGNAL_BIT(SIGINT) ? CALLER_HAS_SIGINT : CALLER_LIVES;
}

/* A thread that is reaped while its files are read would pass for hidden or alive. */
enum caller_state caller_state(pid_t pid)
{
    const enum caller_state state = read_state(pid);

    return is_reaped(pid) ? CALLER_GONE : state;
}

bool caller_is_in_foreground(pid_t pid)
{
    g_auto(GStrv) fields = stat_fields(pid);

    return fields && strcmp(fields[STAT_PGRP - STAT_STATE], fields[STAT_TPGID - STAT_STATE]) == 0;
}

/* Signal 0 is not sent. */
static bool is_in_group(pid_t thread, pid_t group)
{
    return tgkill(group, thread, 0) == 0 || errno == EPERM;
}

pid_t caller_thread_group(pid_t pid)
{
    static _Atomic pid_t groups[GROUPS_CACHED];
    _Atomic pid_t *cached = &groups[(unsigned)pid % GROUPS_CACHED];
    const pid_t guess = *cached;
    char line[STATUS_LINE_MAX];

    if (guess && is_in_group(pid, guess))
        return guess;
    pid_t group = pid;
    if (!is_in_group(pid, pid) && status_line(pid, "Tgid:", line))
        group = (pid_t)strtol(line + strlen("Tgid:"), NULL, 10);
    *cached = group;
    return group;
}

bool caller_exists(pid_t process)
{
    return is_in_group(process, process);
}

enum caller_teardown caller_teardown(pid_t process)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/task", (int)process);
    g_autoptr(GDir) threads = proc_is_ours() ? g_dir_open(path, 0, NULL) : NULL;
    enum caller_teardown found = TEARDOWN_NONE;
    char line[STATUS_LINE_MAX];

    for (const char *name; threads && (name = g_dir_read_name(threads));) {
        const pid_t thread = (pid_t)strtol(name, NULL, 10);
        const enum caller_state state = caller_state(thread);
        if ((state != CALLER_KILLED && state != CALLER_EXITS) ||
            !status_line(thread, "State:", line))
            continue;
        if (g_str_has_prefix(line, "State:\tR"))
            return TEARDOWN_RUNS;
        if (g_str_has_prefix(line, "State:\tD"))
            found = TEARDOWN_WAITS_FOR_IO;
    }
    return found;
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

/* Returns whether that thread may sleep for an answer. Its wchan is "0" if it runs by now, or we may not know. */
static void *read_wchan(void *pid)
{
    bool gone;
    g_autofree char *function = proc_read(GPOINTER_TO_INT(pid), "wchan", &gone);

    if (!function || strcmp(function, "0") == 0)
        return GINT_TO_POINTER(!gone);
    return GINT_TO_POINTER(strstr(function, "request_wait_answer") || strstr(function, "fuse"));
}

/* New kernels make a reader of wchan wait while the process is in execve(2), which may itself wait for us. No look
 * beforehand can rule that out, so the reader is a thread that can be left behind. */
static bool may_sleep_for_answer(pid_t pid)
{
    const int64_t until_us = g_get_real_time() + WCHAN_US;
    const struct timespec until = clock_timespec((uint64_t)until_us * 1000);
    pthread_t reader;
    void *may = NULL;

    if (thread_start_masked(&reader, read_wchan, GINT_TO_POINTER(pid)) < 0)
        return true;
    if (pthread_timedjoin_np(reader, &may, &until) == 0)
        return may != NULL;
    (void)pthread_detach(reader);
    return true;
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
    return busy || (!gone && may_sleep_for_answer(pid));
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

int caller_descriptor(pid_t pid)
{
    char line[256], *at = line;

    if (!read_call(pid, line, sizeof(line)) || strtol(line, &at, 10) < 0)
        return -1;
    return (int)strtoull(at, NULL, 16);
}
