/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stalled_worker.so - with LD_PRELOAD, stalls a mount's worker at the start of a request, as a busy machine may.
 *
 * If there is a file $RAFTFS_STALL.OPCODE, the worker removes it, and waits while somebody has an exclusive flock on it.
 * The process aborts if the request was overwritten meanwhile.
 */
#define FUSE_USE_VERSION 312
#include <dlfcn.h>
#include <fuse_lowlevel.h>
#include <limits.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#define EXPORTED       __attribute__((visibility("default")))
#define REAL(function) ((typeof(function) *)dlsym(RTLD_NEXT, #function))

static _Thread_local struct fuse_in_header current;

EXPORTED void fuse_session_process_buf(struct fuse_session *se, const struct fuse_buf *buf)
{
    current = *(const struct fuse_in_header *)buf->mem;
    REAL(fuse_session_process_buf)(se, buf);
}

/* request_begin calls it once the request is watched. */
EXPORTED const struct fuse_ctx *fuse_req_ctx(fuse_req_t req)
{
    char path[PATH_MAX];
    const struct fuse_ctx *ctx = REAL(fuse_req_ctx)(req);

    (void)snprintf(path, sizeof(path), "%s.%u", getenv("RAFTFS_STALL") ?: "", current.opcode);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return ctx;
    if (unlink(path) < 0 || flock(fd, LOCK_SH) < 0 || ctx->pid != (pid_t)current.pid)
        abort();
    (void)close(fd);
    return ctx;
}
