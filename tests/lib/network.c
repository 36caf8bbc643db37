/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/network.h"

#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

static bool raise_loopback(void)
{
    struct ifreq request = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    bool is_up = ioctl(fd, SIOCSIFFLAGS, &request) == 0;
    close(fd);
    return is_up;
}

void network_isolate(void)
{
    if (geteuid() == 0 && (unshare(CLONE_NEWNET) < 0 || !raise_loopback())) {
        perror("cannot make a network for this test; run it with CAP_SYS_ADMIN, or not as root");
        exit(1);
    }
}
