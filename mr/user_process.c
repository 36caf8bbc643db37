/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/user_process.h"

#include <unistd.h>
#include "cluster/base/spawn.h"

#define NOBODY 65534

bool user_process_start(const char *program, const char *mode, const char *option,
                        const struct volume_caller *who, const int fds[USER_PROCESS_FDS],
                        pid_t *ret)
{
    g_autofree char *uid = g_strdup_printf("--uid=%u", who->uid ? who->uid : NOBODY);
    g_autofree char *gid = g_strdup_printf("--gid=%u", who->uid ? who->gid : NOBODY);
    const char *argv[6] = {"raftfs-task", mode}, **arg = argv + 2, *env[] = {NULL};
    if (option)
        *arg++ = option;
    if (geteuid() == 0) {
        *arg++ = uid;
        *arg = gid;
    }
    const pid_t pid =
        spawn_start(&(struct spawn){program, argv, env, .fds = fds, .n_fds = USER_PROCESS_FDS,
                                    .closes_other_fds = true, .has_own_session = true});
    if (pid > 0)
        *ret = pid;
    return pid > 0;
}
