/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/tcp_stall.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#define UNANSWERED 2
#define PROBES_MAX 127 /* the most that Linux allows: the caller decides when to give up */

bool tcp_is_stalled(int fd)
{
    struct tcp_info info = {0};
    socklen_t n = sizeof(info);
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &n) < 0)
        return false;
    /* Without a route nothing is sent, and so nothing retransmitted: TCP counts probes then. */
    return info.tcpi_state == TCP_SYN_SENT || info.tcpi_retransmits >= UNANSWERED ||
           info.tcpi_probes >= UNANSWERED;
}

void tcp_watch(int fd, bool on)
{
    const int second = 1, count = PROBES_MAX, value = on;
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &value, sizeof(value));
    if (!on)
        return;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof(count));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &second, sizeof(second));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &second, sizeof(second));
}
