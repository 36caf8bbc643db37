/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/confine/namespaces.h"

#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <linux/capability.h>
#include <linux/nsfs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sched.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "cluster/base/fd.h"

static int write_file(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    const int no = fd < 0 ? -errno : fd_write_all(fd, bytes_str(text));
    close_fd(&fd);
    return no;
}

int namespaces_own_user(void)
{
    g_autofree char *uids = g_strdup_printf("%u %u 1", geteuid(), geteuid());
    g_autofree char *gids = g_strdup_printf("%u %u 1", getegid(), getegid());
    int no = unshare(CLONE_NEWUSER) < 0 ? -errno : write_file("/proc/self/uid_map", uids);
    if (no == 0)
        no = write_file("/proc/self/setgroups", "deny");
    return no < 0 ? no : write_file("/proc/self/gid_map", gids);
}

int namespaces_own_mounts(bool follows)
{
    const unsigned long propagation = MS_REC | (follows ? MS_SLAVE : MS_PRIVATE);
    return unshare(CLONE_NEWNS) < 0 || mount(NULL, "/", NULL, propagation, NULL) < 0 ? -errno : 0;
}

/* With AI_ADDRCONFIG, getaddrinfo(3) finds no IPv4 address, even of localhost, while 127.0.0.1 is the
 * only one of the machine. */
static void add_second_address(int socket)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_addr = {htonl(INADDR_LOOPBACK + 1)}};
    struct ifreq request = {.ifr_name = "lo:2"};
    memcpy(&request.ifr_addr, &address, sizeof address);
    (void)ioctl(socket, SIOCSIFADDR, &request);
}

static int raise_loopback(void)
{
    struct ifreq request = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const int no = fd < 0 || ioctl(fd, SIOCSIFFLAGS, &request) < 0 ? -errno : 0;
    if (no == 0)
        add_second_address(fd);
    close_fd(&fd);
    return no;
}

int namespaces_own_network(void)
{
    const bool is_root = geteuid() == 0;
    int no = is_root ? 0 : namespaces_own_user();
    if (no == 0)
        no = unshare(CLONE_NEWNET) < 0 ? -errno : 0;
    if (no < 0)
        return no;
    no = raise_loopback();
    if (no != -EPERM || !is_root)
        return no;
    /* The unit drops CAP_NET_ADMIN, but a user namespace has it for a network of its own. Where those
     * are forbidden, commands must do without a loopback. */
    return unshare(CLONE_NEWUSER | CLONE_NEWNET) == 0 ? raise_loopback() : 0;
}

static int join_owner(int namespace)
{
    int owner = ioctl(namespace, NS_GET_USERNS);
    const int no = owner < 0 || setns(owner, CLONE_NEWUSER) < 0 ? -errno : 0;
    close_fd(&owner);
    return no;
}

int namespaces_join_network(int network)
{
    const int no = geteuid() == 0 ? 0 : join_owner(network);
    return no == 0 && setns(network, CLONE_NEWNET) < 0 ? -errno : no;
}

int namespaces_drop_capabilities(void)
{
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    const struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {0};
    return syscall(SYS_capset, &head, none) < 0 ? -errno : 0;
}
