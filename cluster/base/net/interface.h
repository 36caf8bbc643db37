/* SPDX-License-Identifier: Apache-2.0 */
/* interface.h - the network interface of a connected socket, and its byte counters. Any thread. */
#pragma once

#include <net/if.h>
#include "cluster/base/net.h"

struct interface {
    char name[IF_NAMESIZE]; /* "": unknown */
};

/* Is the other end on another machine? False for loopback, for one address at both ends, and for errors. */
bool socket_is_remote(int fd);
/* The interface that has the socket's own address. It lists all interfaces, so keep the result. */
struct interface interface_of(int fd);
/* 0 if there is no such interface. Some drivers update their counters only once a second. */
struct net_traffic interface_traffic(const struct interface *i);
