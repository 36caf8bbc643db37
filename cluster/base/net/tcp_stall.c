/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/tcp_stall.h"

#include <linux/sockios.h>
#include <linux/tcp.h> /* the tcp_info of glibc lacks the counts of bytes */
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#define SYN_SENT   2 /* the state; only glibc's header names it */
#define UNANSWERED 2
#define PROBE_MS   1000
#define PROBES_MAX 127 /* the most that Linux allows: the caller decides when to give up */

static bool has_unanswered(int fd, unsigned count, unsigned silent_ms)
{
    struct tcp_info info = {0};
    socklen_t n = sizeof(info);
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &n) < 0 || info.tcpi_last_ack_recv < silent_ms)
        return false;
    /* Without a route nothing is sent, and so nothing retransmitted: TCP counts probes then. */
    return info.tcpi_state == SYN_SENT || info.tcpi_retransmits >= count ||
           info.tcpi_probes >= count;
}

bool tcp_is_stalled(int fd)
{
    return has_unanswered(fd, UNANSWERED, 0);
}

bool tcp_is_retrying(int fd)
{
    return has_unanswered(fd, 1, 0);
}

bool tcp_has_lost_probe(int fd)
{
    return has_unanswered(fd, 1, PROBE_MS + TCP_CONNECT_MS);
}

uint64_t tcp_backlog_position(int fd)
{
    struct tcp_info info = {0};
    socklen_t n = sizeof(info);
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &n) < 0)
        return 0;
    return info.tcpi_unacked || info.tcpi_notsent_bytes ? info.tcpi_bytes_acked : 0;
}

struct net_backlog tcp_backlog(int fd, size_t queued)
{
    struct tcp_info info = {0};
    socklen_t n = sizeof(info);
    int unacked = 0;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &n) < 0 || ioctl(fd, SIOCOUTQ, &unacked) < 0)
        return (struct net_backlog){0};
    return (struct net_backlog){
        .unsent = queued + info.tcpi_notsent_bytes,
        .unacked = queued + (size_t)unacked,
        .acked = info.tcpi_bytes_acked,
        .received = info.tcpi_bytes_received,
        .round_trip_us = info.tcpi_min_rtt,
        .segments = info.tcpi_data_segs_out,
        .retransmitted = info.tcpi_total_retrans - info.tcpi_dsack_dups,
    };
}

void tcp_watch(int fd, bool on)
{
    const int second = PROBE_MS / 1000, count = PROBES_MAX, value = on;
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &value, sizeof(value));
    if (!on)
        return;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof(count));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &second, sizeof(second));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &second, sizeof(second));
}
