/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/fork_server.h"

#include <errno.h>
#include <linux/sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "mr/task/process/reaper.h"
#include "mr/task/taskio.h"

struct request {
    struct start_head head;
    int fds[START_FDS_MAX];
    unsigned n_fds;
    char *text;
};

static bool read_head(struct request *r)
{
    union {
        struct cmsghdr head;
        char bytes[CMSG_SPACE(sizeof r->fds)];
    } control;
    struct iovec v = {&r->head, sizeof r->head};
    struct msghdr m = {
        .msg_iov = &v, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    ssize_t n;
    while ((n = recvmsg(START_SOCKET, &m, MSG_WAITALL)) < 0 && errno == EINTR)
        ;
    struct cmsghdr *c = CMSG_FIRSTHDR(&m);
    if (n != sizeof r->head || !c || c->cmsg_type != SCM_RIGHTS)
        return false;
    r->n_fds = (unsigned)((c->cmsg_len - CMSG_LEN(0)) / sizeof(int));
    memcpy(r->fds, CMSG_DATA(c), r->n_fds * sizeof(int));
    return true;
}

static bool read_request(struct request *r)
{
    if (!read_head(r))
        return false;
    r->text = g_malloc(r->head.bytes + 1u);
    r->text[r->head.bytes] = '\0';
    for (size_t at = 0; at < r->head.bytes;) {
        ssize_t n = read(START_SOCKET, r->text + at, r->head.bytes - at);
        if (n <= 0 && !(n < 0 && errno == EINTR))
            return false;
        at += n > 0 ? (size_t)n : 0;
    }
    return true;
}

/* The strings lie one after another. */
static char **take_strings(char **at, uint32_t n)
{
    char **v = g_new0(char *, n + 1u);
    for (uint32_t i = 0; i < n; i++) {
        v[i] = *at;
        *at += strlen(*at) + 1;
    }
    return v;
}

static void become_task(struct request *r, int *ret_argc, char ***ret_argv)
{
    char *at = r->text;
    sigset_t none;
    setsid();
    /* They ascend, so none is overwritten before its turn. */
    for (unsigned i = 0; i < r->n_fds; i++)
        dup2(r->fds[i], (int)i);
    syscall(SYS_close_range, r->n_fds, ~0u, 0u);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    *ret_argc = (int)r->head.n_args;
    *ret_argv = take_strings(&at, r->head.n_args);
    environ = take_strings(&at, r->head.n_env);
}

/* A confined task begins as process 1, which saves it a fork. A node that is not root must first enter
 * a user namespace. There, and after a failure here, confine_start makes the namespaces. */
static pid_t fork_task(const struct request *r)
{
    static const char confine[] = "\0--confine";
    const bool as_init = geteuid() == 0 && memmem(r->text, r->head.bytes, confine, sizeof confine);
    /* Not clone3, which containers forbid. */
    const long pid =
        as_init ? syscall(SYS_clone, (long)(CLONE_PARENT | REAPER_NAMESPACES), 0L, 0L, 0L, 0L) : -1;
    return (pid_t)(pid >= 0 ? pid : syscall(SYS_clone, (long)CLONE_PARENT, 0L, 0L, 0L, 0L));
}

bool fork_server_run(int *ret_argc, char ***ret_argv)
{
    struct request r = {0};
    while (read_request(&r)) {
        int32_t pid = fork_task(&r);
        if (pid == 0) {
            become_task(&r, ret_argc, ret_argv);
            /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): arguments and environment lie in r.text */
            return true;
        }
        pid = pid < 0 ? -errno : pid;
        for (unsigned i = 0; i < r.n_fds; i++)
            close(r.fds[i]);
        g_clear_pointer(&r.text, g_free);
        if (write(START_SOCKET, &pid, sizeof pid) != sizeof pid)
            break;
    }
    g_free(r.text);
    return false;
}
