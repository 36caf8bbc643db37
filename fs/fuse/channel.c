/* SPDX-License-Identifier: Apache-2.0 */
/*
 * channel.c - what goes over /dev/fuse that libfuse 3.14 does not know.
 *
 * The kernel offers flags with INIT, and takes those that the answer names. libfuse names only its
 * own, so ours are added on the way out. O_TMPFILE comes as a CREATE, and STATX as a GETATTR.
 */
#include <errno.h>
#include <linux/fuse.h>
#include <sys/uio.h>
#include <unistd.h>
#include "fs/fuse/daemon.h"
#include "fs/statx.h"
#include "fs/fuse/times.h"

#ifndef FUSE_DIRECT_IO_ALLOW_MMAP /* Linux 6.6 */
#define FUSE_DIRECT_IO_ALLOW_MMAP (1ULL << 36)
#endif

/* A shared mapping of a file that was opened with O_DIRECT, or for appending; the volume clears
 * suid, sgid and file capabilities, so the kernel asks for these once per open, not per write;
 * names of one directory are looked up, and lists of it read, at the same time. */
#define WANTED (FUSE_DIRECT_IO_ALLOW_MMAP | FUSE_HANDLE_KILLPRIV_V2 | FUSE_PARALLEL_DIROPS)

int channel_forget_attr(int device, fuse_ino_t ino)
{
    struct {
        struct fuse_out_header h;
        struct fuse_notify_inval_inode_out what;
    } m = {{.len = sizeof(m), .error = FUSE_NOTIFY_INVAL_INODE}, {.ino = ino, .off = -1}};

    return write(device, &m, sizeof(m)) < 0 ? -errno : 0;
}

int channel_forget_pages(int device, fuse_ino_t ino)
{
    struct {
        struct fuse_out_header h;
        struct fuse_notify_inval_inode_out what;
    } m = {{.len = sizeof(m), .error = FUSE_NOTIFY_INVAL_INODE}, {.ino = ino}};

    return write(device, &m, sizeof(m)) < 0 ? -errno : 0;
}

/* No message tells a size alone. One that stores a byte in a page does, and the kernel takes the size
 * first. Then it finds no byte at this address, and leaves the page as it is: a real one might replace
 * what a process has just written there. */
void channel_grow(int device, fuse_ino_t ino, uint64_t size)
{
    struct {
        struct fuse_out_header h;
        struct fuse_notify_store_out what;
    } m = {{.len = sizeof(m) + 1, .error = FUSE_NOTIFY_STORE},
           {.nodeid = ino, .offset = size - 1, .size = 1}};
    const struct iovec parts[] = {{&m, sizeof(m)}, {NULL, 1}};

    if (size)
        (void)!writev(device, parts, 2);
}

/* Of the INIT that this thread has read and not answered yet. */
static _Thread_local uint64_t offered;
static _Thread_local bool kills_privilege; /* the request that it has read last */

/* The STATX that this thread serves as a GETATTR. */
static _Thread_local struct {
    uint64_t unique; /* 0: none */
    uint64_t birth_ns;
} pending_statx;

void channel_set_birth(uint64_t birth_ns)
{
    pending_statx.birth_ns = birth_ns;
}

static ssize_t write_statx(int fd, const struct fuse_out_header *h,
                           const struct fuse_attr_out *attr)
{
    struct {
        struct fuse_out_header h;
        struct statx_reply reply;
    } m = {{.len = sizeof(m), .unique = h->unique}, statx_reply_of(attr, pending_statx.birth_ns)};

    pending_statx.unique = 0;
    return write(fd, &m, sizeof(m));
}

static bool says_kill(const struct fuse_in_header *h)
{
    const uint32_t truncates = FATTR_SIZE | FATTR_KILL_SUIDGID; /* a chown does it for everybody */
    const void *in = h + 1;

    switch (h->opcode) {
    case FUSE_WRITE:
        return ((const struct fuse_write_in *)in)->write_flags & FUSE_WRITE_KILL_SUIDGID;
    case FUSE_OPEN:
        return ((const struct fuse_open_in *)in)->open_flags & FUSE_OPEN_KILL_SUIDGID;
    case FUSE_CREATE:
        return ((const struct fuse_create_in *)in)->open_flags & FUSE_OPEN_KILL_SUIDGID;
    case FUSE_SETATTR:
        return (((const struct fuse_setattr_in *)in)->valid & truncates) == truncates;
    }
    return false;
}

bool channel_kills_privilege(void)
{
    return kills_privilege;
}

/* The flags of an INIT of `n` bytes. Before Linux 5.17 the request ends where flags2 would begin. */
static uint64_t init_flags(const struct fuse_init_in *init, size_t n)
{
    if (n < offsetof(struct fuse_init_in, flags2))
        return 0;
    bool extended = n >= sizeof(*init) && (init->flags & FUSE_INIT_EXT);
    return init->flags | (extended ? (uint64_t)init->flags2 << 32 : 0);
}

static _Thread_local struct channel_nodes asked_nodes;

/* Operations get the numbers of inodes. */
static void resolve_nodes(const struct daemon *d, struct fuse_in_header *h)
{
    asked_nodes = (struct channel_nodes){.node = h->nodeid};
    if (h->nodeid == 0 || h->opcode == FUSE_FORGET)
        return;
    h->nodeid = nodes_resolve(d->nodes, h->pid, h->nodeid);
    if (h->opcode == FUSE_RENAME || h->opcode == FUSE_RENAME2) {
        struct fuse_rename_in *in = (void *)(h + 1); /* both begin so */
        asked_nodes.new_parent = in->newdir;
        in->newdir = nodes_resolve(d->nodes, h->pid, in->newdir);
    }
}

struct channel_nodes channel_nodes(void)
{
    return asked_nodes;
}

static ssize_t channel_read(int fd UNUSED, void *buf, size_t n, void *userdata)
{
    const struct daemon *d = userdata;
    struct fuse_in_header *h = buf;
    ssize_t got = intake_read(d->intake, buf, n);

    if (got >= (ssize_t)sizeof(*h) && h->opcode == FUSE_INIT)
        offered = init_flags((const void *)(h + 1), (size_t)got - sizeof(*h));
    if (got >= (ssize_t)sizeof(*h) && h->opcode == FUSE_TMPFILE)
        h->opcode = FUSE_CREATE; /* the same, with UNNAMED for a name */
    if (got >= (ssize_t)sizeof(*h) && h->opcode == STATX_OPCODE) {
        h->opcode = FUSE_GETATTR;
        pending_statx.unique = h->unique;
        pending_statx.birth_ns = 0;
    }
    kills_privilege = got >= (ssize_t)sizeof(*h) && says_kill(h);
    if (got >= (ssize_t)sizeof(*h)) {
        resolve_nodes(d, h);
        times_begin(h);
    }
    return got;
}

static ssize_t channel_writev(int fd, struct iovec *iov, int count, void *userdata UNUSED)
{
    const struct fuse_out_header *h = iov[0].iov_base;

    if (offered && count == 2 && iov[1].iov_len == sizeof(struct fuse_init_out)) {
        struct fuse_init_out *init = iov[1].iov_base;
        init->flags |= (uint32_t)(offered & WANTED);
        init->flags2 |= (uint32_t)((offered & WANTED) >> 32);
    }
    offered = 0;
    times_end(h);
    if (h->unique && h->unique == pending_statx.unique && h->error == 0) {
        ASSERT(count == 2 && iov[1].iov_len == sizeof(struct fuse_attr_out));
        return write_statx(fd, h, iov[1].iov_base);
    }
    return writev(fd, iov, count);
}

int channel_attach(struct fuse_session *session)
{
    static const struct fuse_custom_io io = {.read = channel_read, .writev = channel_writev};

    return fuse_session_custom_io(session, &io, fuse_session_fd(session));
}
