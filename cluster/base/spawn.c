/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

/* Appends the duplicates that it makes to `copies`. Returns 0 or a positive errno, as posix_spawn does. */
static int add_fds(const struct spawn *s, posix_spawn_file_actions_t *actions, GArray *copies)
{
    int no = 0;
    for (int i = 0; no == 0 && i < s->n_fds; i++) {
        int fd = s->fds[i];
        if (fd >= 0 && fd < i) { /* the child replaces it before this turn */
            fd = fcntl(fd, F_DUPFD_CLOEXEC, s->n_fds);
            if (fd < 0)
                return errno;
            g_array_append_val(copies, fd);
        }
        no = fd == SPAWN_DEV_NULL
                 ? posix_spawn_file_actions_addopen(actions, i, "/dev/null", O_RDWR, 0)
                 : posix_spawn_file_actions_adddup2(actions, fd, i);
    }
    if (no == 0 && s->closes_other_fds)
        no = posix_spawn_file_actions_addclosefrom_np(actions, s->n_fds);
    return no;
}

static void set_attributes(const struct spawn *s, posix_spawnattr_t *attr)
{
    short flags = s->has_own_session ? POSIX_SPAWN_SETSID : 0;
    sigset_t blocked, defaults;
    sigemptyset(&blocked);
    if (s->signals == SPAWN_SIGNALS_BLOCKED)
        sigfillset(&blocked);
    defaults = blocked;
    sigaddset(&defaults, SIGPIPE);
    posix_spawnattr_setsigmask(attr, &blocked);
    posix_spawnattr_setsigdefault(attr, &defaults);
    if (s->signals != SPAWN_SIGNALS_INHERITED)
        flags |= POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF;
    posix_spawnattr_setflags(attr, flags);
}

pid_t spawn_start(const struct spawn *s)
{
    g_autoptr(GArray) copies = g_array_new(FALSE, FALSE, sizeof(int));
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;
    pid_t pid = 0;
    posix_spawnattr_init(&attr);
    posix_spawn_file_actions_init(&actions);
    set_attributes(s, &attr);
    int no = add_fds(s, &actions, copies);
    if (no == 0 && s->dir)
        no = posix_spawn_file_actions_addchdir_np(&actions, s->dir);
    if (no == 0)
        no = posix_spawnp(&pid, s->program, &actions, &attr, (char *const *)s->argv,
                          s->env ? (char *const *)s->env : environ);
    for (guint i = 0; i < copies->len; i++)
        close(g_array_index(copies, int, i));
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attr);
    return no == 0 ? pid : -no;
}

int spawn_wait(pid_t pid)
{
    int status;
    ASSERT(pid > 0);
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return -errno;
    return status;
}
