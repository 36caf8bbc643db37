/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/restart/guard.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <unistd.h>
#include "cluster/base/log.h"
#include "cluster/base/spawn.h"
#include "fs/fuse/kcache/kcache.h"

enum { DEVICE, WAKE, USERS, GUARD_FDS }; /* the guard's descriptors */

/* False: the connection has ended. */
static bool fail_next_request(void *buf, size_t n)
{
    const struct fuse_in_header *in = buf;

    if (read(DEVICE, buf, n) < 0)
        return errno != ENODEV && errno != ECONNABORTED;
    struct fuse_out_header out = {.len = sizeof(out), .error = -ENOTCONN, .unique = in->unique};
    (void)!write(DEVICE, &out, sizeof(out));
    return true;
}

int guard_main(void)
{
    struct pollfd wake = {WAKE, POLLIN, 0}, next[] = {{DEVICE, POLLIN, 0}, {USERS, POLLIN, 0}};
    const size_t n = KERNEL_IO_MAX + KIB(64);
    g_autofree void *buf = g_malloc(n);

    (void)prctl(PR_SET_NAME, GUARD_NAME);
    while (poll(&wake, 1, -1) < 0)
        ;
    while (poll(next, 2, -1) < 0 || (!next[1].revents && fail_next_request(buf, n)))
        ;
    (void)close(DEVICE); /* before the socket of auto_unmount */
    return 0;
}

/* It must outlive raftfs, even if both get a signal. It inherits the socket of auto_unmount. 0 or an errno. */
static int spawn(const int fds[GUARD_FDS])
{
    const pid_t pid = spawn_start(&(struct spawn){
        "/proc/self/exe", (const char *[]){GUARD_NAME, NULL}, .dir = "/", .fds = fds,
        .n_fds = GUARD_FDS, .has_own_session = true, .signals = SPAWN_SIGNALS_BLOCKED});

    return pid < 0 ? -pid : 0;
}

void guard_start(struct guard *g, int first_device)
{
    uint32_t first = (uint32_t)first_device;
    int wake[2] = {-1, -1}, users[2] = {-1, -1};
    const int device = open("/dev/fuse", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    const bool ok = device >= 0 && pipe2(wake, O_CLOEXEC) == 0 && pipe2(users, O_CLOEXEC) == 0 &&
                    ioctl(device, FUSE_DEV_IOC_CLONE, &first) == 0;
    const int err = ok ? spawn((const int[]){device, wake[0], users[0]}) : errno;

    if (ok && err == 0) {
        *g = (struct guard){.device = device, .wake = wake[1], .users = users[1], .woken = wake[0]};
        (void)close(users[0]);
        return;
    }
    log_event(LOG_WARN,
              "cannot start " GUARD_NAME ": open files may show other mounts' writes late, and "
              "removed files may keep their space: %s",
              strerror(err));
    const int left[] = {device, wake[0], wake[1], users[0], users[1]};
    for (size_t i = 0; i < ARRAY_LEN(left); i++)
        if (left[i] >= 0)
            (void)close(left[i]);
}

void guard_wake(const struct guard *g)
{
    if (g->wake)
        (void)!write(g->wake, "", 1);
}

bool guard_is_awake(const struct guard *g)
{
    return g->woken && poll(&(struct pollfd){g->woken, POLLIN, 0}, 1, 0) > 0;
}
