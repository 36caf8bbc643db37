/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/join/subprocess.h"

#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/fd.h"

#define OUTPUT_MAX KIB(64)

/* Returns the status, or a negative errno. */
static int spawn_and_wait(const char *const *argv, int in, int out)
{
    posix_spawn_file_actions_t actions;
    pid_t pid;
    int status;
    (void)fflush(stdout);
    /* If our parent has left SIGCHLD ignored, waitpid would get no status. */
    (void)signal(SIGCHLD, SIG_DFL);
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, in, STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, out, STDOUT_FILENO);
    int no = posix_spawnp(&pid, argv[0], &actions, NULL, (char *const *)argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    if (no != 0)
        return -no;
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return -errno;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* Unlike pipes, files in memory never fill up, and a daemon that inherits one does not keep us waiting. */
int subprocess_run(const char *const *argv, const char *input, GString *output, struct errmsg *msg)
{
    int in = memfd_create("input", MFD_CLOEXEC), out = memfd_create("output", MFD_CLOEXEC);
    int status = in < 0 || out < 0 ? -errno : fd_write_all_at(in, bytes_str(input), 0);
    if (status == 0)
        status = spawn_and_wait(argv, in, out);
    if (status >= 0 && output) {
        g_autofree char *text = g_malloc(OUTPUT_MAX);
        const int64_t n = fd_read_all_at(out, text, OUTPUT_MAX, 0);
        g_string_append_len(output, text, MAX(n, 0));
    }
    close_fd(&in);
    close_fd(&out);
    return status < 0 ? errmsg_set(msg, -ERR_IO, "run %s: %s", argv[0], strerror(-status)) : status;
}
