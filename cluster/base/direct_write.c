/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/direct_write.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

void direct_write_finish(struct direct_write *w)
{
    g_aligned_free(TAKE(w->p));
    w->n = 0;
}

/* Turns O_DIRECT on or off. Returns false if the flag has not changed. */
static bool set_direct(int fd, bool on)
{
    int was = fcntl(fd, F_GETFL), flags = on ? was | O_DIRECT : was & ~O_DIRECT;

    return was >= 0 && flags != was && fcntl(fd, F_SETFL, flags) == 0;
}

int direct_write_out(struct direct_write *w)
{
    size_t done = 0, n = w->n;

    w->n = 0;
    if (!w->asked)
        (void)set_direct(w->fd, true);
    w->asked = true;
    while (done < n) {
        ssize_t put = pwrite(w->fd, w->p + done, n - done, (off_t)(w->at + done));
        int no = put < 0 ? errno : EIO;
        if (put > 0)
            done += (size_t)put;
        /* EINVAL: the disk has larger blocks, or a short write has ended inside one. */
        else if (no != EINTR && !(no == EINVAL && set_direct(w->fd, false)))
            return -no;
    }
    return 0;
}

static int gather(struct direct_write *w, const uint8_t *p, size_t n, uint64_t off)
{
    while (n > 0) {
        int err = w->n == DIRECT_GATHER_MAX || off != w->at + w->n ? direct_write_out(w) : 0;
        if (err < 0)
            return err;
        if (w->n == 0)
            w->at = off;
        size_t part = MIN(n, DIRECT_GATHER_MAX - w->n);
        memcpy(w->p + w->n, p, part);
        w->n += part;
        p += part;
        off += part;
        n -= part;
    }
    return 0;
}

int direct_write_add(struct direct_write *w, const struct iovec *iov, int n, uint64_t off)
{
    ASSERT(off % DIRECT_BLOCK == 0);
    if (!w->p)
        w->p = g_aligned_alloc(1, DIRECT_GATHER_MAX, DIRECT_BLOCK);
    for (int i = 0; i < n; i++) {
        int err = gather(w, iov[i].iov_base, iov[i].iov_len, off);
        if (err < 0)
            return err;
        off += iov[i].iov_len;
    }
    ASSERT(off % DIRECT_BLOCK == 0);
    return 0;
}
