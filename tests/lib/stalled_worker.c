/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stalled_worker.so - with LD_PRELOAD, stalls the workers of a mount as a busy machine may: at the start of each request,
 * for as long as somebody has an exclusive flock on the file $RAFTFS_STALL.
 */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#pragma GCC visibility push(default)

typedef void register_fn(void *request, void *callback, void *data);
register_fn fuse_req_interrupt_func;

void fuse_req_interrupt_func(void *request, void *callback, void *data)
{
    const char *path = getenv("RAFTFS_STALL");
    const int fd = path && callback ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd >= 0) {
        (void)flock(fd, LOCK_SH);
        (void)close(fd);
    }
    ((register_fn *)dlsym(RTLD_NEXT, __func__))(request, callback, data);
}
