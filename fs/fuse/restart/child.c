/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/restart/child.h"

#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <poll.h>
#include <signal.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"

#define SELF "/proc/self/exe"

char *program_installed_path(void)
{
    const char *called = GSIZE_TO_POINTER(getauxval(AT_EXECFN));
    g_autofree char *path = g_canonicalize_filename(called ? called : SELF, NULL);
    struct stat self, found;

    if (stat(SELF, &self) == 0 && stat(path, &found) == 0 && self.st_dev == found.st_dev &&
        self.st_ino == found.st_ino)
        return TAKE(path);
    char *real = g_file_read_link(SELF, NULL);
    return real ? real : TAKE(path);
}

int program_open(const char *path)
{
    return open(path, O_PATH | O_CLOEXEC);
}

static _Noreturn void execute(int program, char **argv, int socket, pid_t holder)
{
    struct errmsg msg;

    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != holder)
        _exit(1);
    program = fcntl(program, F_DUPFD_CLOEXEC, SERVER_SOCKET + 1);
    argv[0] = (char *)SERVER_NAME;
    if (program >= 0 && dup2(socket, SERVER_SOCKET) >= 0 && fcntl(SERVER_SOCKET, F_SETFD, 0) == 0)
        (void)fexecve(program, argv, environ);
    (void)errmsg_set(&msg, -ERR_IO, "the installed raftfs cannot be executed: %s",
                     errno == ENOENT ? "it must be the program itself, not a script"
                                     : strerror(errno));
    ipc_say(socket, IPC_FAILED, msg.text);
    _exit(1);
}

int child_start(struct child *c, int program, char **argv, const struct ipc_message *m,
                struct errmsg *msg)
{
    const pid_t holder = getpid();
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
        return errmsg_set(msg, -ERR_IO, "socketpair: %s", strerror(errno));
    const pid_t pid = fork();
    if (pid == 0)
        execute(program, argv, ends[1], holder);
    const int r = pid < 0 ? errmsg_set(msg, -ERR_IO, "fork: %s", strerror(errno)) : 0;
    (void)close(ends[1]);
    if (r < 0) {
        (void)close(ends[0]);
        return r;
    }
    *c = (struct child){.pid = pid, .socket = ends[0], .started_ns = clock_mono_ns()};
    ipc_send(c->socket, m);
    return 0;
}

void child_signal(const struct child *c, int signal)
{
    if (c->pid)
        (void)kill(c->pid, signal);
}

void child_close(struct child *c)
{
    child_signal(c, SIGKILL); /* the status of one that is exiting stays */
    close_fd(&c->socket);
}

void child_await(struct child *c, int ms)
{
    for (int waited_ms = 0; c->pid && waited_ms != ms; waited_ms++) {
        if (waitpid(c->pid, &c->status, ms < 0 ? 0 : WNOHANG) != 0)
            c->pid = 0;
        else
            (void)poll(NULL, 0, 1);
    }
}

void children_reap(struct child *a, struct child *b)
{
    int status;

    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        struct child *c = pid == a->pid ? a : pid == b->pid ? b : NULL;
        if (c) {
            c->pid = 0;
            c->status = status;
        }
    }
}
