/* SPDX-License-Identifier: Apache-2.0 */
/*
 * emulated_task.c - stands in for a raftfs-task of another architecture (tests/arm64.sh).
 *
 * qemu-user refuses CLONE_PARENT, by which `raftfs-task start` makes each task. This native program
 * does that part, and then executes the real one, which has the same path with ".emulated" after it.
 *
 * qemu-user also lacks the calls that confine a task. Without CAP_SYS_ADMIN, the node finds that it may
 * not make mounts, and the tests let it run commands all the same.
 */
#include <glib.h>
#include <linux/capability.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>
#include "mr/task/process/fork_server.h"

int main(int argc, char **argv)
{
    g_autofree char *self = g_file_read_link("/proc/self/exe", NULL);
    g_autofree char *real = g_strconcat(self, ".emulated", NULL);
    g_autofree char *gconv = g_strconcat(self, ".gconv", NULL);

    if (argc == 2 && strcmp(argv[1], "start") == 0 && !fork_server_run(&argc, &argv))
        return 0;
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1); /* qemu 7 refuses that, too */
    (void)prctl(PR_CAPBSET_DROP, CAP_SYS_ADMIN);
    (void)g_setenv("GCONV_PATH", gconv, TRUE); /* tasks do not inherit the test's */
    execv(real, argv);
    perror(real);
    return 1;
}
