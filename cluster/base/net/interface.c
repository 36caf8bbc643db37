/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/interface.h"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Unlike /sys, it always shows this process's network namespace. */
#define COUNTERS_FILE "/proc/self/net/dev"
#define SENT_COLUMN   8

/* An IPv4 address is mapped, and any other kind becomes loopback. */
static struct in6_addr as_ipv6(const void *address)
{
    const struct sockaddr_in *v4 = address;
    const struct sockaddr_in6 *v6 = address;
    if (v4->sin_family == AF_INET)
        return (struct in6_addr){.s6_addr32 = {0, 0, htonl(0xffff), v4->sin_addr.s_addr}};
    return v4->sin_family == AF_INET6 ? v6->sin6_addr : in6addr_loopback;
}

static struct in6_addr address_of(int fd, typeof(getsockname) *get)
{
    struct sockaddr_storage a = {0};
    socklen_t n = sizeof(a);
    return get(fd, (struct sockaddr *)&a, &n) == 0 ? as_ipv6(&a) : in6addr_loopback;
}

bool socket_is_remote(int fd)
{
    const struct in6_addr own = address_of(fd, getsockname), other = address_of(fd, getpeername);
    return !IN6_ARE_ADDR_EQUAL(&own, &other) && !IN6_IS_ADDR_LOOPBACK(&other) &&
           !(IN6_IS_ADDR_V4MAPPED(&other) && other.s6_addr[12] == IN_LOOPBACKNET);
}

struct interface interface_of(int fd)
{
    const struct in6_addr own = address_of(fd, getsockname);
    struct interface found = {""};
    struct ifaddrs *all;
    if (getifaddrs(&all) < 0)
        return found;
    for (const struct ifaddrs *i = all; i && !found.name[0]; i = i->ifa_next) {
        const struct in6_addr address = i->ifa_addr ? as_ipv6(i->ifa_addr) : in6addr_any;
        if (IN6_ARE_ADDR_EQUAL(&own, &address))
            g_strlcpy(found.name, i->ifa_name, sizeof(found.name));
    }
    freeifaddrs(all);
    found.name[strcspn(found.name, ":")] = 0; /* an alias has no counters of its own */
    return found;
}

struct net_traffic interface_traffic(const struct interface *i)
{
    struct net_traffic t = {0};
    char line[512];
    FILE *f = fopen(COUNTERS_FILE, "re");
    if (!f)
        return t;
    while (fgets(line, sizeof(line), f)) {
        char *rest = line + strspn(line, " ");
        if (strcmp(strsep(&rest, ":"), i->name) != 0 || !rest)
            continue;
        t.received = strtoull(rest, &rest, 10);
        for (unsigned column = 1; column <= SENT_COLUMN; column++)
            t.sent = strtoull(rest, &rest, 10);
        break;
    }
    (void)fclose(f);
    return t;
}
