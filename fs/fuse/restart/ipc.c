/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/restart/ipc.h"

#include <errno.h>
#include <glib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

union control {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(IPC_FDS * sizeof(int))];
};

void ipc_send(int socket, const struct ipc_message *m)
{
    union control control = {.bytes = {0}};
    struct msghdr packet = {.msg_iov = &(struct iovec){(void *)m, sizeof(*m)}, .msg_iovlen = 1};
    int fds[IPC_FDS];
    size_t n = 0;

    for (unsigned i = 0; i < IPC_FDS; i++)
        if (m->fds[i] > 0)
            fds[n++] = m->fds[i];
    if (n) {
        control.header.cmsg_level = SOL_SOCKET;
        control.header.cmsg_type = SCM_RIGHTS;
        control.header.cmsg_len = CMSG_LEN(n * sizeof(int));
        memcpy(control.bytes + CMSG_LEN(0), fds, n * sizeof(int));
        packet.msg_control = &control;
        packet.msg_controllen = CMSG_SPACE(n * sizeof(int));
    }
    /* Or the peer would wait for ever for its descriptors. */
    if (sendmsg(socket, &packet, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 && n)
        (void)shutdown(socket, SHUT_WR);
}

void ipc_say(int socket, enum ipc_type type, const char *text)
{
    struct ipc_message m = {.type = type};

    g_strlcpy(m.text, text, sizeof(m.text));
    ipc_send(socket, &m);
}

bool ipc_receive(int socket, struct ipc_message *ret)
{
    struct ipc_message m = {0};
    union control control = {.bytes = {0}};
    struct msghdr packet = {.msg_iov = &(struct iovec){&m, sizeof(m)},
                            .msg_iovlen = 1,
                            .msg_control = &control,
                            .msg_controllen = sizeof(control)};
    int fds[IPC_FDS];
    size_t named = 0;
    ssize_t got;

    do /* ECONNRESET: the peer has left a message unread, and its own last ones may still follow */
        got = recvmsg(socket, &packet, MSG_CMSG_CLOEXEC);
    while (got < 0 && (errno == EINTR || errno == ECONNRESET));
    const size_t n = control.header.cmsg_type == SCM_RIGHTS
                         ? (control.header.cmsg_len - CMSG_LEN(0)) / sizeof(int)
                         : 0;
    memcpy(fds, control.bytes + CMSG_LEN(0), sizeof(fds));
    for (unsigned i = 0; i < IPC_FDS; i++)
        m.fds[i] = m.fds[i] > 0 ? fds[named++] : 0;
    if (got != sizeof(m) || named != n) {
        for (size_t i = 0; i < MIN(n, IPC_FDS); i++)
            (void)close(fds[i]);
        return false;
    }
    m.text[sizeof(m.text) - 1] = m.mount_point[PATH_MAX - 1] = m.store[PATH_MAX - 1] = '\0';
    *ret = m;
    return true;
}
