/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tcp_stall.h - tells a broken path from a slow peer.
 *
 * Both are silent. But the kernel of a process that is overloaded or stopped still accepts connections
 * and acknowledges segments. Any thread. A socket that is not TCP never stalls.
 */
#pragma once

#include "cluster/base/net.h"

/* A connect that takes longer has lost its SYN, which TCP repeats only after a second. */
#define TCP_CONNECT_MS 400

/* The connect has no answer yet, or two retransmissions or probes in a row were needed and none is
 * acknowledged. On a local network that takes less than a second from the first lost segment. */
bool tcp_is_stalled(int fd);
/* The same after one retransmission or probe: as weak a sign as a connect that takes TCP_CONNECT_MS. */
bool tcp_is_retrying(int fd);
/* How many bytes the peer has acknowledged, if further ones wait for that; else 0. */
uint64_t tcp_backlog_position(int fd);
/* `queued` bytes wait in this process for the socket. All is 0 if it is not TCP. */
struct net_backlog tcp_backlog(int fd, size_t queued);
/* While on, an idle connection is probed every second, so that it can stall, too. Best effort. */
void tcp_watch(int fd, bool on);
/* Such a probe has been unanswered for TCP_CONNECT_MS. */
bool tcp_has_lost_probe(int fd);
