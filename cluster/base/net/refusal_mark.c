/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/refusal_mark.h"

#include <inttypes.h>
#include "cluster/base/fd.h"
#include "cluster/base/net/addr.h"

static struct addr_sock address_of(uint64_t cluster, const char *mount_point)
{
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, mount_point, -1);
    struct addr_sock s = {.un = {.sun_family = AF_UNIX}};
    const int n = g_snprintf(s.un.sun_path + 1, sizeof(s.un.sun_path) - 1,
                             "raftfs-refused/%016" PRIx64 "/%s", cluster, hash);
    s.len = (socklen_t)offsetof(struct sockaddr_un, sun_path) + 1 + (socklen_t)n;
    return s;
}

int refusal_mark_open(uint64_t cluster, const char *mount_point)
{
    const struct addr_sock s = address_of(cluster, mount_point);
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && (shutdown(fd, SHUT_RD) < 0 || bind(fd, &s.any, s.len) < 0))
        close_fd(&fd);
    return fd;
}

bool refusal_mark_exists(uint64_t cluster, const char *mount_point)
{
    const struct addr_sock s = address_of(cluster, mount_point);
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const bool exists = fd >= 0 && connect(fd, &s.any, s.len) == 0;
    close_fd(&fd);
    return exists;
}
