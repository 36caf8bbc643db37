/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/fd.h"

#include <errno.h>
#include <sys/resource.h>
#include <unistd.h>

int fd_write_all(int fd, struct bytes data)
{
    for (size_t done = 0; done < data.n;) {
        ssize_t n = TEMP_FAILURE_RETRY(write(fd, data.p + done, data.n - done));
        if (n < 0)
            return -errno;
        done += (size_t)n;
    }
    return 0;
}

int fd_write_all_at(int fd, struct bytes data, uint64_t offset)
{
    for (size_t done = 0; done < data.n;) {
        const off_t at = (off_t)(offset + done);
        ssize_t n = TEMP_FAILURE_RETRY(pwrite(fd, data.p + done, data.n - done, at));
        if (n < 0)
            return -errno;
        done += (size_t)n;
    }
    return 0;
}

int64_t fd_read_all_at(int fd, void *p, size_t n, uint64_t offset)
{
    size_t done = 0;
    while (done < n) {
        const off_t at = (off_t)(offset + done);
        ssize_t got = TEMP_FAILURE_RETRY(pread(fd, (uint8_t *)p + done, n - done, at));
        if (got < 0)
            return -errno;
        if (got == 0)
            break;
        done += (size_t)got;
    }
    return (int64_t)done;
}

void fd_raise_limit(void)
{
    struct rlimit r;
    if (getrlimit(RLIMIT_NOFILE, &r) == 0 && r.rlim_cur < r.rlim_max) {
        r.rlim_cur = r.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &r);
    }
}

void close_fd(int *fd)
{
    if (*fd >= 0)
        (void)close(*fd);
    *fd = -1;
}
