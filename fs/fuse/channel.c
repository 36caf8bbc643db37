/* SPDX-License-Identifier: Apache-2.0 */
/*
 * channel.c - what goes over /dev/fuse that libfuse 3.14 does not know.
 *
 * The kernel offers flags with INIT, and takes those that the answer names. libfuse names only its
 * own, so ours are added on the way out. O_TMPFILE comes as a CREATE, and STATX as a GETATTR.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <unistd.h>
#include "fs/fuse/base/linux_version.h"
#include "fs/fuse/base/lock_fence.h"
#include "fs/fuse/base/request_timeout.h"
#include "fs/fuse/base/setxattr.h"
#include "fs/fuse/daemon.h"
#include "fs/fuse/snapdir/snapdir.h"
#include "fs/fuse/status/op_stats.h"
#include "fs/statx.h"

#ifndef FOPEN_PARALLEL_DIRECT_WRITES /* Linux 6.2 */
#define FOPEN_PARALLEL_DIRECT_WRITES (1 << 6)
#endif
#ifndef FUSE_DIRECT_IO_ALLOW_MMAP /* Linux 6.6 */
#define FUSE_DIRECT_IO_ALLOW_MMAP (1ULL << 36)
#endif
#ifndef FUSE_ALLOW_IDMAP /* Linux 6.12 */
#define FUSE_ALLOW_IDMAP (1ULL << 40)
#endif

/* A shared mapping of a file that was opened with O_DIRECT, or for appending; the volume clears
 * suid, sgid and file capabilities, so the kernel asks for these once per open, not per write;
 * names of one directory are looked up, and lists of it read, at the same time; the kernel says
 * whether an ACL clears sgid. */
#define WANTED                                                                                     \
    (FUSE_DIRECT_IO_ALLOW_MMAP | FUSE_HANDLE_KILLPRIV_V2 | FUSE_PARALLEL_DIROPS | FUSE_SETXATTR_EXT)

static bool long_setxattr, killpriv_v2; /* set by INIT */

/* Of the request that this thread serves. */
static _Thread_local enum fsetid_verdict fsetid;
static _Thread_local bool may_be_fenced;
static _Thread_local const struct fuse_in_header *current;
static _Thread_local struct {
    bool asked; /* it was a STATX, and is served as a GETATTR */
    uint64_t birth_ns;
} statx_request;

void channel_set_birth(uint64_t birth_ns)
{
    statx_request.birth_ns = birth_ns;
}

/* Linux has parallel writes from 6.2 on, but only from 6.9 on does it keep them away from a file with dirty pages,
 * whose write-back they cannot wait for under a shared lock. */
static struct fuse_open_out encode_open(const struct fuse_file_info *fi)
{
    const bool parallel = (fi->flags & O_DIRECT) && linux_version() >= LINUX_VERSION(6, 9);

    return (struct fuse_open_out){.fh = fi->fh,
                                  .open_flags = (fi->direct_io ? FOPEN_DIRECT_IO : 0) |
                                                (fi->keep_cache ? FOPEN_KEEP_CACHE : 0) |
                                                (parallel ? FOPEN_PARALLEL_DIRECT_WRITES : 0)};
}

int channel_reply_open(fuse_req_t req, const struct fuse_file_info *fi)
{
    const struct fuse_open_out out = encode_open(fi);

    return fuse_reply_buf(req, (const char *)&out, sizeof(out));
}

int channel_reply_create(fuse_req_t req, uint64_t node, const struct fuse_attr *attr,
                         const struct fuse_file_info *fi)
{
    const struct {
        struct fuse_entry_out entry;
        struct fuse_open_out open;
    } out = {{.nodeid = node, .attr = *attr}, encode_open(fi)};

    return fuse_reply_buf(req, (const char *)&out, sizeof(out));
}

int channel_reply_entry(fuse_req_t req, const struct fuse_entry_out *e)
{
    return fuse_reply_buf(req, (const char *)e, sizeof(*e));
}

void channel_reply_attr(fuse_req_t req, const struct fuse_attr *attr, uint64_t timeout_ns)
{
    struct fuse_attr_out out = {.attr = *attr};

    fuse_time_split(timeout_ns, &out.attr_valid, &out.attr_valid_nsec);
    if (!statx_request.asked) {
        (void)fuse_reply_buf(req, (const char *)&out, sizeof(out));
        return;
    }
    const struct statx_reply reply = statx_reply_of(&out, statx_request.birth_ns);
    (void)fuse_reply_buf(req, (const char *)&reply, sizeof(reply));
}

/* Before Linux 5.11 no truncation has the flag that clears suid, so its absence says nothing. */
static enum fsetid_verdict verdict_without_flag(void)
{
    return killpriv_v2 ? FSETID_GRANTED : FSETID_UNTOLD;
}

/* An OPEN or CREATE tells only if it truncates a file that exists. */
static enum fsetid_verdict verdict_of_open(uint32_t flags, uint32_t open_flags)
{
    if (open_flags & FUSE_OPEN_KILL_SUIDGID)
        return FSETID_REFUSED;
    return (flags & O_TRUNC) && !(flags & O_EXCL) ? verdict_without_flag() : FSETID_UNTOLD;
}

static enum fsetid_verdict verdict_of(const struct fuse_in_header *h)
{
    const struct fuse_write_in *write = (const void *)(h + 1);
    const struct fuse_open_in *open = (const void *)(h + 1);
    const struct fuse_create_in *create = (const void *)(h + 1);
    const struct fuse_setattr_in *setattr = (const void *)(h + 1);

    switch (h->opcode) {
    case FUSE_WRITE:
        return write->write_flags & FUSE_WRITE_KILL_SUIDGID ? FSETID_REFUSED : FSETID_GRANTED;
    case FUSE_OPEN:
        return verdict_of_open(open->flags, open->open_flags);
    case FUSE_CREATE:
        return verdict_of_open(create->flags, create->open_flags);
    case FUSE_SETATTR: /* a chown has the flag for everybody */
        if (setattr->valid & FATTR_SIZE)
            return setattr->valid & FATTR_KILL_SUIDGID ? FSETID_REFUSED : verdict_without_flag();
    }
    return FSETID_UNTOLD;
}

bool channel_clears_setid(void)
{
    return killpriv_v2;
}

enum fsetid_verdict channel_fsetid(void)
{
    return fsetid;
}

bool channel_may_be_fenced(void)
{
    return may_be_fenced;
}

const struct fuse_in_header *channel_request(void)
{
    return current;
}

/* The flags of an INIT. Before Linux 5.17 the request ends where flags2 would begin. */
static uint64_t init_flags(const struct fuse_buf *request)
{
    const struct fuse_in_header *h = request->mem;
    const struct fuse_init_in *init = (const void *)(h + 1);
    const size_t n = request->size - MIN(request->size, sizeof(*h));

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
    h->nodeid = node_ids_resolve(d->nodes, h->pid, h->nodeid);
    if (h->opcode == FUSE_RENAME || h->opcode == FUSE_RENAME2) {
        struct fuse_rename_in *in = (void *)(h + 1); /* both begin so */
        asked_nodes.new_parent = in->newdir;
        in->newdir = node_ids_resolve(d->nodes, h->pid, in->newdir);
    }
}

struct channel_nodes channel_nodes(void)
{
    return asked_nodes;
}

void channel_serve(const struct daemon *d, struct fuse_in_header *h, size_t n)
{
    statx_request.asked = h->opcode == STATX_OPCODE;
    statx_request.birth_ns = 0;
    if (statx_request.asked)
        h->opcode = FUSE_GETATTR;
    may_be_fenced = lock_fence_covers(h->opcode, h + 1);
    current = h;
    if (h->opcode == FUSE_TMPFILE)
        h->opcode = FUSE_CREATE; /* the same, with UNNAMED for a name */
    fsetid = verdict_of(h);
    if (h->opcode == FUSE_SETXATTR && long_setxattr) {
        fsetid = setxattr_shorten(h) ? FSETID_REFUSED : FSETID_UNTOLD;
        n = h->len;
    }
    resolve_nodes(d, h);
    struct dirty_pages_request pages;
    if (!dirty_pages_begin(&pages, h))
        return;
    op_stats_begin(h);
    if (!snapdir_intercept(d, h))
        fuse_session_process_buf(d->session, &(struct fuse_buf){.mem = h, .size = n});
    op_stats_end();
    dirty_pages_end(&pages);
}

/* Has libfuse write its answer to a pipe, which takes the device's place meanwhile. Returns the length,
 * or a negative errno. */
static ssize_t capture_answer(struct fuse_session *session, const struct fuse_buf *request,
                              void *answer, size_t n)
{
    int device = fuse_session_fd(session), ends[2];
    int saved = fcntl(device, F_DUPFD_CLOEXEC, 0);

    if (saved < 0)
        return -errno;
    ssize_t got = pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0 ? -errno : 0;
    if (got == 0) {
        ASSERT(dup3(ends[1], device, O_CLOEXEC) == device);
        fuse_session_process_buf(session, request);
        ASSERT(dup3(saved, device, O_CLOEXEC) == device);
        got = read(ends[0], answer, n);
        got = got < 0 ? -errno : got;
        (void)close(ends[0]);
        (void)close(ends[1]);
    }
    (void)close(saved);
    return got;
}

int channel_greet(struct fuse_session *session, const struct fuse_buf *request, bool idmap)
{
    const struct fuse_in_header *h = request->mem;
    struct {
        struct fuse_out_header h;
        struct fuse_init_out init;
    } m;

    if (request->size < sizeof(*h) || h->opcode != FUSE_INIT)
        return -EPROTO;
    const uint64_t offered = init_flags(request);
    if (idmap && !(offered & FUSE_ALLOW_IDMAP))
        return -EOPNOTSUPP;
    const uint64_t ours = (offered & WANTED) | (idmap ? FUSE_ALLOW_IDMAP : 0);
    ssize_t n = capture_answer(session, request, &m, sizeof(m));
    if (n < 0)
        return (int)n;
    if (n == (ssize_t)sizeof(m)) {
        long_setxattr = ours & FUSE_SETXATTR_EXT;
        killpriv_v2 = ours & FUSE_HANDLE_KILLPRIV_V2;
        m.init.flags |= (uint32_t)ours;
        m.init.flags2 |= (uint32_t)(ours >> 32);
        request_timeout_extend(&m.init, offered);
    }
    return write(fuse_session_fd(session), &m, (size_t)n) < 0 ? -errno : 0;
}

uint64_t channel_features(void)
{
    return long_setxattr ? FUSE_SETXATTR_EXT : 0;
}

int channel_resume(struct fuse_session *session, const struct fuse_buf *request, uint64_t features)
{
    struct fuse_out_header h = {.error = -EPROTO};
    const ssize_t n = capture_answer(session, request, &h, sizeof(h));

    long_setxattr = features & FUSE_SETXATTR_EXT;
    /* A mount that 0.4.0 has begun lacks it in `features`, but has accepted it if it was offered. */
    killpriv_v2 = init_flags(request) & FUSE_HANDLE_KILLPRIV_V2;
    return n < 0 ? (int)n : h.error;
}
