/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/restart/command.h"

#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include "cluster/base/log.h"
#include "cluster/base/proc.h"
#include "fs/fuse/mount.h"
#include "fs/fuse/restart/ipc.h"
#include "fs/fuse/umount_helper.h"

#define BACKLOG   16
#define ANSWER_MS 120000 /* more than all of a holder's own limits */
#define TYPE      (SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK)

static socklen_t address_of(off_t lock_offset, struct sockaddr_un *ret)
{
    *ret = (struct sockaddr_un){.sun_family = AF_UNIX};
    int n = snprintf(ret->sun_path + 1, sizeof(ret->sun_path) - 1, "raftfs-restart/%lld",
                     (long long)lock_offset);
    return (socklen_t)offsetof(struct sockaddr_un, sun_path) + 1 + (socklen_t)n;
}

static struct ucred peer_of(int fd)
{
    struct ucred peer = {.pid = -1, .uid = (uid_t)-1};

    (void)getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof(peer)});
    return peer;
}

int restart_listen(off_t lock_offset)
{
    struct sockaddr_un address;
    const socklen_t size = address_of(lock_offset, &address);
    const int fd = socket(AF_UNIX, TYPE, 0);

    if (fd >= 0 && bind(fd, (struct sockaddr *)&address, size) == 0 && listen(fd, BACKLOG) == 0)
        return fd;
    log_event(LOG_WARN, "raftfs --restart will not work: no socket: %s", strerror(errno));
    if (fd >= 0)
        (void)close(fd);
    return -1;
}

int restart_accept(int listener)
{
    const int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);

    if (fd < 0)
        return -1;
    const uid_t uid = peer_of(fd).uid;
    if (uid == 0 || uid == geteuid())
        return fd;
    ipc_say(fd, IPC_FAILED, "only root and the user who has mounted it may do that");
    (void)close(fd);
    return -1;
}

/* An abstract socket belongs to a network namespace. Only root can follow the holder into another. */
static void join_network(pid_t holder)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/ns/net", (int)proc_number(holder));
    const int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return;
    (void)setns(fd, CLONE_NEWNET);
    (void)close(fd);
}

static int ask(int fd, const struct mount_holder *holder, struct errmsg *msg)
{
    struct sockaddr_un address;
    const socklen_t size = address_of(holder->lock_offset, &address);
    struct ipc_message answer;

    if (connect(fd, (struct sockaddr *)&address, size) < 0 || peer_of(fd).pid != holder->pid)
        return errmsg_set(msg, -ERR_UNREACHABLE,
                          "raftfs (process %d) does not take the request; if it is older than "
                          "0.4.0, unmount and mount again",
                          (int)holder->pid);
    if (poll(&(struct pollfd){fd, POLLIN, 0}, 1, ANSWER_MS) <= 0)
        return errmsg_set(msg, -ERR_TIMEOUT, "raftfs (process %d) does not answer",
                          (int)holder->pid);
    if (!ipc_receive(fd, &answer))
        return errmsg_set(msg, -ERR_CLOSED, "the mount has ended; see the log of raftfs");
    return answer.type == IPC_READY ? 0 : errmsg_set(msg, -ERR_FAILED, "%s", answer.text);
}

int restart_command(const char *mount_point)
{
    g_autofree char *path = mount_absolute(mount_point);
    struct mount_holder holder;
    struct errmsg msg = {0};
    int r = umount_helper_find(path ? path : mount_point, &holder, &msg);

    if (r == 0) {
        join_network(holder.pid);
        const int fd = socket(AF_UNIX, TYPE, 0);
        r = fd < 0 ? errmsg_set(&msg, -ERR_IO, "socket: %s", strerror(errno))
                   : ask(fd, &holder, &msg);
        if (fd >= 0)
            (void)close(fd);
    }
    if (r < 0)
        (void)fprintf(stderr, "raftfs: cannot restart %s: %s\n", mount_point, msg.text);
    return r < 0;
}
