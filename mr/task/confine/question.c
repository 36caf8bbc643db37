/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/confine/question.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/task/confine/namespaces.h"
#include "mr/task/confine/view.h"
#include "mr/task/taskio.h"

struct answer {
    struct task_answer body;
    int fds[TASK_ANSWER_FDS_MAX];
    unsigned n_fds;
};

static void send_answer(struct answer *a)
{
    union {
        struct cmsghdr head;
        char bytes[CMSG_SPACE(sizeof a->fds)];
    } control = {0};
    const size_t n = a->n_fds * sizeof(int);
    struct iovec v = {&a->body, sizeof a->body};
    const struct msghdr m = {.msg_iov = &v,
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = n ? CMSG_SPACE(n) : 0};
    control.head = (struct cmsghdr){
        .cmsg_len = CMSG_LEN(n), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(&control.head), a->fds, n);
    (void)sendmsg(TASK_IN, &m, MSG_NOSIGNAL);
}

static int add_file(struct answer *a, const char *path)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    a->fds[a->n_fds++] = fd;
    return 0;
}

static int create_network(struct answer *a)
{
    int no = namespaces_own_network();
    if (no == 0)
        no = add_file(a, "/proc/self/ns/net");
    if (no == 0)
        no = add_file(a, "/proc/self/net/snmp");
    if (no == 0)
        (void)add_file(a, "/proc/self/net/snmp6"); /* IPv6 may be off */
    const char *what = geteuid() == 0 ? "a network namespace" : "user and network namespaces";
    return no < 0 ? view_error(&a->body.text, what, no) : 0;
}

/* Copies the line of a file in the mount's .raftfs that begins with "cluster ". -ERR_DENIED: the mount has answered,
 * but does not show that file. */
static int find_cluster_line(const char *mount, const char *name, struct errmsg *ret)
{
    g_autofree char *path = g_build_filename(mount, ".raftfs", name, NULL);
    char text[sizeof ret->text] = "\n";
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 && (errno == ENOENT || errno == EACCES))
        return -ERR_DENIED;
    const bool was_read = fd >= 0 && read(fd, text + 1, sizeof text - 2) > 0;
    close_fd(&fd);
    const char *line = was_read ? strstr(text, "\ncluster ") : NULL;
    if (line)
        g_strlcpy(ret->text, line + 1, sizeof ret->text);
    return line ? 0 : -ERR_NOT_FOUND;
}

/* An open file would let an unmount fail, but not in a private copy of the mount. A mount of 0.7.0 names
 * its cluster only in `status`, which is slower and closed to other users. */
static int read_cluster(const char *mount, struct errmsg *text)
{
    if (geteuid() == 0 || namespaces_own_user() == 0)
        (void)!namespaces_own_mounts(false);
    int rc = find_cluster_line(mount, "restarts", text);
    if (rc < 0)
        rc = find_cluster_line(mount, "status", text);
    return rc < 0 ? errmsg_set(text, rc, "%s does not name its cluster", mount) : 0;
}

/* -EINVAL: in a chroot, whose root is no mount. */
static int try_mounts(struct errmsg *msg)
{
    int no = namespaces_own_mounts(true);
    if (no == 0)
        no = mount_fd_create("tmpfs", "", 0);
    const bool is_refused = no == -EPERM || no == -EACCES || no == -EINVAL;
    if (no >= 0)
        return 0;
    return errmsg_set(msg, is_refused ? -ERR_DENIED : -ERR_FAILED, "making mounts: %s",
                      strerror(-no));
}

static int try_confining(const struct confinement *c, const char *dir, const struct sandbox *user,
                         struct errmsg *msg)
{
    const int rc = confine_start(c, dir, NULL, user, msg);
    return rc < 0 ? rc : confine_complete(msg);
}

void question_answer(const char *question, const char *path, const struct confinement *c,
                     const struct sandbox *user)
{
    struct answer a = {0};
    struct errmsg *text = &a.body.text;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (strcmp(question, TASK_ASK_NETWORK) == 0)
        a.body.rc = create_network(&a);
    else if (strcmp(question, TASK_ASK_CLUSTER) == 0 && path)
        a.body.rc = read_cluster(path, text);
    else if (strcmp(question, TASK_ASK_MOUNTS) == 0)
        a.body.rc = try_mounts(text);
    else if (strcmp(question, TASK_ASK_CONFINE) == 0)
        a.body.rc = try_confining(c, path, user, text);
    else
        a.body.rc = errmsg_set(text, -ERR_INVALID, "no such question: %s", question);
    send_answer(&a);
    _exit(0);
}
