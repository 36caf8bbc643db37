/* SPDX-License-Identifier: Apache-2.0 */
/* notify.c - notifications to the kernel, written straight to a descriptor of /dev/fuse. */
#include <errno.h>
#include <linux/fuse.h>
#include <sys/uio.h>
#include <unistd.h>
#include "fs/fuse/kcache/kcache.h"

/* Drops the pages from `off` on; -1: none. len 0: up to the end. */
static int inval_inode(int device, uint64_t id, int64_t off, int64_t len)
{
    struct {
        struct fuse_out_header h;
        struct fuse_notify_inval_inode_out what;
    } m = {{.len = sizeof(m), .error = FUSE_NOTIFY_INVAL_INODE},
           {.ino = id, .off = off, .len = len}};

    return write(device, &m, sizeof(m)) < 0 ? -errno : 0;
}

int notify_inval_attr(int device, uint64_t id)
{
    return inval_inode(device, id, -1, 0);
}

int notify_inval_pages(int device, uint64_t id, uint64_t from, uint64_t n)
{
    return inval_inode(device, id, (int64_t)from, (int64_t)n);
}

/* No notification sets only the size. STORE does it before it copies the data, and here the copy fails on
 * a null address. So the page stays as it is: a real byte might overwrite what a process has just written. */
void notify_grow(int device, uint64_t id, uint64_t size)
{
    struct {
        struct fuse_out_header h;
        struct fuse_notify_store_out what;
    } m = {{.len = sizeof(m) + 1, .error = FUSE_NOTIFY_STORE},
           {.nodeid = id, .offset = size - 1, .size = 1}};
    const struct iovec parts[] = {{&m, sizeof(m)}, {NULL, 1}};

    if (size)
        (void)!writev(device, parts, 2);
}
