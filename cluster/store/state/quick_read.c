/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/state/quick_read.h"

#include <errno.h>
#include <sys/uio.h>
#include "cluster/base/clock.h"

struct attempt {
    int fd;
    struct iovec to;
    off_t offset;
    ssize_t got;
};

/* False: the disk has yet to deliver. */
static bool try_read(void *attempt)
{
    struct attempt *a = attempt;
    a->got = preadv2(a->fd, &a->to, 1, a->offset, RWF_NOWAIT);
    return a->got < 0 ? errno != EAGAIN : (size_t)a->got == a->to.iov_len;
}

ssize_t quick_read(struct quick_reader *r, int fd, void *p, size_t n, uint64_t offset)
{
    struct attempt a = {.fd = fd, .to = {p, n}, .offset = (off_t)offset};
    if (try_read(&a))
        return a.got;
    const uint64_t began_ns = clock_mono_ns();
    const bool is_worth_it = n <= QUICK_READ_BYTES && began_ns - r->missed_ns >= 2 * r->took_ns;
    const bool came = is_worth_it && busy_poll_take(&r->polling) &&
                      busy_poll_retry(&r->polling, try_read, &a, QUICK_READ_NS);
    r->missed_ns = clock_mono_ns();
    if (came)
        r->took_ns = MIN(r->missed_ns - began_ns, QUICK_READ_NS);
    return a.got;
}
