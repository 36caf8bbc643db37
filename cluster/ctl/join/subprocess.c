/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/join/subprocess.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "cluster/base/spawn.h"

#define OUTPUT_MAX KIB(64)
#define POLL_US    10000

struct error_filter {
    int fd;         /* the program's standard error; negative if that is ours */
    uint64_t shown; /* bytes of it */
    const char *hold_from;
};

static void append_file(int fd, uint64_t offset, GString *to)
{
    g_autofree char *text = g_malloc(OUTPUT_MAX);
    const int64_t n = fd_read_all_at(fd, text, OUTPUT_MAX, offset);
    g_string_append_len(to, text, MAX(n, 0));
}

static void show_new_lines(struct error_filter *f)
{
    g_autoptr(GString) text = g_string_new(NULL);
    append_file(f->fd, f->shown, text);
    const char *held = strstr(text->str, f->hold_from);
    const char *last = memrchr(text->str, '\n', held ? (size_t)(held - text->str) : text->len);
    if (last)
        f->shown += fwrite(text->str, 1, (size_t)(last + 1 - text->str), stderr);
}

/* Returns the status, or a negative errno. */
static int spawn_and_wait(const char *const *argv, int in, int out, struct error_filter *errors)
{
    int status = 0;
    (void)fflush(stdout);
    /* If our parent has left SIGCHLD ignored, waitpid would get no status. */
    (void)signal(SIGCHLD, SIG_DFL);
    const pid_t pid =
        spawn_start(&(struct spawn){argv[0], argv, .fds = (const int[]){in, out, errors->fd},
                                    .n_fds = errors->fd >= 0 ? 3 : 2});
    if (pid < 0)
        return pid;
    for (pid_t ended = -1; ended != pid;) {
        ended = waitpid(pid, &status, errors->fd >= 0 ? WNOHANG : 0);
        if (ended < 0 && errno != EINTR)
            return -errno;
        if (errors->fd >= 0)
            show_new_lines(errors);
        if (ended == 0)
            g_usleep(POLL_US);
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* Unlike pipes, files in memory never fill up, and a daemon that inherits one does not keep us waiting. */
int subprocess_run_io(const char *const *argv, const struct subprocess_io *io, struct errmsg *msg)
{
    int in = memfd_create("input", MFD_CLOEXEC), out = memfd_create("output", MFD_CLOEXEC);
    struct error_filter errors = {.fd = io->errors ? memfd_create("errors", MFD_CLOEXEC) : -1,
                                  .hold_from = io->hold_from ? io->hold_from : ""};
    int status = in < 0 || out < 0 ? -errno : fd_write_all_at(in, io->input, 0);
    if (status == 0)
        status = spawn_and_wait(argv, in, out, &errors);
    if (status >= 0 && io->output)
        append_file(out, 0, io->output);
    if (status >= 0 && io->errors)
        append_file(errors.fd, errors.shown, io->errors);
    close_fd(&in);
    close_fd(&out);
    close_fd(&errors.fd);
    return status < 0 ? errmsg_set(msg, -ERR_IO, "run %s: %s", argv[0], strerror(-status)) : status;
}

int subprocess_run(const char *const *argv, const char *input, GString *output, struct errmsg *msg)
{
    const struct subprocess_io io = {.input = bytes_str(input), .output = output};
    return subprocess_run_io(argv, &io, msg);
}
