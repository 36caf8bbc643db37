/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/user_process.h"

#include <fcntl.h>
#include <glib.h>
#include <spawn.h>
#include <unistd.h>

#define NOBODY 65534

bool user_process_start(const char *program, const char *mode, const char *option,
                        const struct volume_caller *who, const int fds[USER_PROCESS_FDS],
                        pid_t *ret)
{
    g_autofree char *uid = g_strdup_printf("--uid=%u", who->uid ? who->uid : NOBODY);
    g_autofree char *gid = g_strdup_printf("--gid=%u", who->uid ? who->gid : NOBODY);
    char *argv[6] = {(char *)"raftfs-task", (char *)mode}, **arg = argv + 2, *env[] = {NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;
    if (option)
        *arg++ = (char *)option;
    if (geteuid() == 0) {
        *arg++ = uid;
        *arg = gid;
    }
    posix_spawn_file_actions_init(&actions);
    for (int i = 0; i < USER_PROCESS_FDS; i++)
        posix_spawn_file_actions_adddup2(&actions, fds[i], i);
    posix_spawn_file_actions_addclosefrom_np(&actions, USER_PROCESS_FDS);
    posix_spawnattr_init(&attr);
    posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID);
    int no = posix_spawn(ret, program, &actions, &attr, argv, env);
    posix_spawnattr_destroy(&attr);
    posix_spawn_file_actions_destroy(&actions);
    return no == 0;
}

/* Otherwise setting up one of the process's descriptors could replace another. */
int user_process_move_fd(int fd)
{
    if (fd < 0)
        return -1;
    const int moved = fcntl(fd, F_DUPFD_CLOEXEC, USER_PROCESS_FDS);
    close(fd);
    return moved;
}
