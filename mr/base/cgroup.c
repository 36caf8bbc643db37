/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glib.h>
#include <linux/magic.h>
#include <linux/sched.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/defs.h"

#define ROOT            "/sys/fs/cgroup"
#define NAME            "raftfs-jobs-"
#define REMOVE_TRIES    100 /* what was killed still has to end */
#define REMOVE_PAUSE_MS 10
#define DEPTH_FDS       16

/* --- the group of all ------------------------------------------------------------------------- */

/* The control group of this process, or NULL if there is none of version 2. */
static char *own_group(void)
{
    char *text = NULL, *path = NULL;
    struct statfs fs;
    if (!g_file_get_contents("/proc/self/cgroup", &text, NULL, NULL))
        return NULL;
    char **lines = g_strsplit(text, "\n", -1);
    for (char **l = lines; *l && !path; l++)
        if (g_str_has_prefix(*l, "0::/"))
            path = g_build_filename(ROOT, *l + 3, NULL);
    g_strfreev(lines);
    g_free(text);
    if (path && statfs(path, &fs) == 0 && fs.f_type == CGROUP2_SUPER_MAGIC)
        return path;
    g_free(path);
    return NULL;
}

/* Removes the group that an earlier process has noted. The note is only a file, so it counts only
 * if the name is one of ours. */
static void remove_noted(const char *note)
{
    char *old = g_file_read_link(note, NULL);
    const char *name = old ? strrchr(old, '/') : NULL;
    if (name && g_str_has_prefix(old, ROOT "/") && g_str_has_prefix(name + 1, NAME))
        cgroup_remove(TAKE(old));
    g_free(old);
    unlink(note);
}

char *cgroup_begin(const char *note)
{
    remove_noted(note);
    char *own = own_group();
    if (!own)
        return NULL;
    char *name = g_strdup_printf(NAME "%08x%08x", g_random_int(), g_random_int());
    char *all = g_build_filename(own, name, NULL);
    char *kill_file = g_build_filename(all, "cgroup.kill", NULL);
    /* The note first, so that no group is forgotten. */
    bool ok = symlink(all, note) == 0 && mkdir(all, 0755) == 0 && access(kill_file, W_OK) == 0;
    g_free(kill_file);
    g_free(name);
    g_free(own);
    if (ok)
        return all;
    rmdir(all);
    unlink(note);
    g_free(all);
    return NULL;
}

/* --- the group of a task ---------------------------------------------------------------------- */

char *cgroup_make(const char *all, const char *name)
{
    char *path = all ? g_strdup_printf("%s/%s", all, name) : NULL;
    if (path && mkdir(path, 0755) == 0)
        return path;
    g_free(path);
    return NULL;
}

static void write_control(const char *group, const char *file, char value)
{
    g_autofree char *path = g_build_filename(group, file, NULL);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)!write(fd, &value, 1);
        close(fd);
    }
}

/* True if the child has written its byte; else it has ended, and is collected. */
static bool has_started(pid_t child, int from)
{
    char byte;
    ssize_t got;
    while ((got = read(from, &byte, 1)) < 0 && errno == EINTR)
        ;
    while (got == 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR)
        ;
    return got != 0;
}

/* As fork(2), but the kernel starts the child in the group. Some kernels, 6.1 among them, kill that
 * child before it runs if our own group was ever killed: that is a failure, too. */
static pid_t clone_into(const char *group, int namespaces)
{
    int started[2];
    if (pipe2(started, O_CLOEXEC) < 0)
        return -1;
    int fd = open(group, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct clone_args a = {.flags = CLONE_INTO_CGROUP | (unsigned)namespaces,
                           .exit_signal = SIGCHLD,
                           .cgroup = (unsigned)fd};
    pid_t pid = fd < 0 ? -1 : (pid_t)syscall(SYS_clone3, &a, sizeof a);
    if (pid == 0)
        (void)!write(started[1], "", 1);
    close(started[1]);
    if (pid > 0 && !has_started(pid, started[0]))
        pid = -1;
    close(started[0]);
    if (fd >= 0)
        close(fd);
    return pid;
}

/* A child that moves to the group by itself takes some 10 ms, until the kernel has seen all other
 * processes pass. So that comes second. */
pid_t cgroup_fork(const char *group, int namespaces)
{
    pid_t pid = group ? clone_into(group, namespaces) : -1;
    if (pid >= 0)
        return pid;
    pid = namespaces ? (pid_t)syscall(SYS_clone, (long)(namespaces | SIGCHLD), 0L, 0L, 0L, 0L)
                     : fork();
    if (pid == 0 && group)
        write_control(group, "cgroup.procs", '0');
    return pid;
}

void cgroup_kill(const char *group)
{
    if (group)
        write_control(group, "cgroup.kill", '1');
}

static int remove_one(const char *path, const struct stat *st UNUSED, int type,
                      struct FTW *f UNUSED)
{
    if (type == FTW_DP)
        rmdir(path);
    return 0;
}

void cgroup_remove(char *group)
{
    for (int i = 0; group && i < REMOVE_TRIES && access(group, F_OK) == 0; i++) {
        if (i)
            poll(NULL, 0, REMOVE_PAUSE_MS);
        cgroup_kill(group);
        (void)nftw(group, remove_one, DEPTH_FDS, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
    }
    g_free(group);
}
