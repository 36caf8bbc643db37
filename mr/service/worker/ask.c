/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/ask.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"

#define ANSWER_MS 30000

void ask_init(struct question *q, const char *question)
{
    *q = (struct question){.argv = g_ptr_array_new_with_free_func(g_free), .fd = -1, .socket = -1};
    for (size_t i = 0; i < ARRAY_LEN(q->fds); i++)
        q->fds[i] = -1;
    g_ptr_array_add(q->argv, g_strdup("raftfs-task"));
    g_ptr_array_add(q->argv, g_strconcat("--ask=", question, NULL));
}

int ask_begin(struct question *q, struct fork_server *server)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
        return errmsg_set(&q->text, -ERR_FAILED, "socketpair: %s", strerror(errno));
    const int fds[] = {ends[1], ends[1], ends[1], [ASK_FD] = q->fd};
    g_ptr_array_add(q->argv, NULL);
    const int no = fork_server_spawn(server, (char **)q->argv->pdata, (char *[]){NULL}, fds,
                                     ASK_FD + (q->fd >= 0), &q->pid);
    close(ends[1]);
    q->socket = ends[0];
    if (no == 0)
        return 0;
    return errmsg_set(&q->text, no == -ESRCH ? -ERR_UNREACHABLE : -ERR_FAILED,
                      "starting raftfs-task: %s", strerror(-no));
}

static int receive_answer(struct question *q)
{
    union {
        struct cmsghdr head;
        char bytes[CMSG_SPACE(sizeof q->fds)];
    } control;
    struct task_answer answer;
    struct iovec v = {&answer, sizeof answer};
    struct msghdr m = {.msg_iov = &v,
                       .msg_iovlen = 1,
                       .msg_control = &control,
                       .msg_controllen = CMSG_LEN(sizeof q->fds)};
    const ssize_t n = recvmsg(q->socket, &m, MSG_CMSG_CLOEXEC);
    const struct cmsghdr *c = n > 0 ? CMSG_FIRSTHDR(&m) : NULL;
    if (c && c->cmsg_type == SCM_RIGHTS)
        memcpy(q->fds, CMSG_DATA(c), c->cmsg_len - CMSG_LEN(0));
    if (n != sizeof answer || m.msg_flags & (MSG_TRUNC | MSG_CTRUNC))
        return errmsg_set(&q->text, -ERR_FAILED, "raftfs-task ended without an answer");
    q->text = answer.text;
    return answer.rc;
}

int ask_wait(struct question *q, uint64_t deadline_ms)
{
    struct pollfd p = {q->socket, POLLIN, 0};
    uint64_t now;
    do
        now = clock_mono_ms();
    while (poll(&p, 1, (int)(deadline_ms - MIN(deadline_ms, now))) < 0 && errno == EINTR);
    const int rc = p.revents ? receive_answer(q)
                             : errmsg_set(&q->text, -ERR_TIMEOUT, "raftfs-task gives no answer");
    if (!p.revents)
        kill(q->pid, SIGKILL);
    else if (waitpid(q->pid, NULL, 0) == q->pid)
        q->pid = 0;
    return rc;
}

int ask(struct question *q, struct fork_server *server)
{
    const int rc = ask_begin(q, server);
    return rc < 0 ? rc : ask_wait(q, clock_mono_ms() + ANSWER_MS);
}

bool ask_has_ended(struct question *q)
{
    if (q->pid && waitpid(q->pid, NULL, WNOHANG) != 0)
        q->pid = 0;
    return !q->pid;
}

void ask_finish(struct question *q)
{
    if (!ask_has_ended(q))
        fork_server_abandon(q->pid);
    g_ptr_array_unref(q->argv);
    close_fd(&q->socket);
    for (size_t i = 0; i < ARRAY_LEN(q->fds); i++)
        close_fd(&q->fds[i]);
}
