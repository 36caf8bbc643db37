/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/own_address.h"

#include <ifaddrs.h>
#include <string.h>
#include "cluster/base/fd.h"

struct resolved {
    struct addr_sock sock;
    struct addr numeric;
};

static bool resolve(const char *address, struct resolved *ret)
{
    struct addr a;
    if (addr_parse(address, NULL, &a) < 0 || a.local || addr_resolve(&a, NULL, &ret->sock, 1) < 0)
        return false;
    addr_of_sockaddr(&ret->sock.any, ret->sock.len, &ret->numeric);
    return true;
}

bool address_is_loopback(const struct addr_sock *s)
{
    if (s->any.sa_family == AF_INET)
        return ntohl(s->v4.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
    return s->any.sa_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&s->v6.sin6_addr);
}

bool own_address(const char *address)
{
    struct resolved r;
    struct ifaddrs *all;
    if (!resolve(address, &r) || getifaddrs(&all) < 0)
        return false;
    const char *host = r.numeric.host;
    bool found =
        address_is_loopback(&r.sock) || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
    for (const struct ifaddrs *i = all; i && !found; i = i->ifa_next) {
        struct addr own;
        if (!i->ifa_addr || i->ifa_addr->sa_family != r.sock.any.sa_family)
            continue;
        addr_of_sockaddr(i->ifa_addr, r.sock.len, &own);
        found = strcmp(own.host, host) == 0;
    }
    freeifaddrs(all);
    return found;
}

/* Connecting a UDP socket chooses the route and sends nothing. */
static struct addr source_towards(const struct addr_sock *peer)
{
    struct addr source = {.host = "ADDRESS"};
    struct addr_sock own = {.len = sizeof(own.un)};
    int fd = socket(peer->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && connect(fd, &peer->any, peer->len) == 0 &&
        getsockname(fd, &own.any, &own.len) == 0)
        addr_of_sockaddr(&own.any, own.len, &source);
    close_fd(&fd);
    return source;
}

int own_address_check_name(const char *listen, const char *peer, struct errmsg *msg)
{
    struct addr name;
    struct resolved own, other;
    if (addr_parse(listen, NULL, &name) < 0 || addr_is_numeric(&name) || !resolve(listen, &own) ||
        !address_is_loopback(&own.sock) || !resolve(peer, &other) || own_address(peer))
        return 0;
    const struct addr source = source_towards(&other.sock);
    return errmsg_set(msg, -ERR_CONFIG,
                      "on this machine %s is the loopback address %s, which other nodes cannot "
                      "reach: in /etc/hosts, replace that line by `%s %s`",
                      name.host, own.numeric.host, source.host, name.host);
}
