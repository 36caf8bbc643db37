/* SPDX-License-Identifier: Apache-2.0 */
/* tcp_window.h - lets a new TCP connection receive at full speed over a network with latency. */
#pragma once

#include <sys/socket.h>

#define TCP_WINDOW_BYTES (4 << 20) /* a round trip of 10 ms at 400 MB/s */

/* Linux starts with a receive buffer of 128 KiB, and takes dozens of round trips to grow it. SO_RCVBUF
 * is limited to about as much, and ends all growth. But a low-water mark makes the buffer large enough
 * for it, within net.ipv4.tcp_rmem, and it stays so. That is only a limit, and takes no memory. Call it
 * before the socket is polled. Best effort. */
static inline void tcp_open_window(int fd)
{
    const int bytes = TCP_WINDOW_BYTES, one = 1;
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof(bytes));
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &one, sizeof(one));
}
