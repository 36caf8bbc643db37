/* SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>
#include "fs/fuse/base/request_timeout.h"
#include "fs/fuse/base/setxattr.h"
#include "fs/fuse/relay/kernel.h"

#define SMALL      KIB(60)
#define MINOR_MIN  31  /* Linux 5.4 */
#define BACKGROUND 100 /* requests that no program waits for, at once */

/* Nothing here keeps data back or lets the kernel show what is old. */
#define WANTED                                                                                     \
    (FUSE_ASYNC_READ | FUSE_POSIX_LOCKS | FUSE_FLOCK_LOCKS | FUSE_ATOMIC_O_TRUNC |                 \
     FUSE_BIG_WRITES | FUSE_AUTO_INVAL_DATA | FUSE_PARALLEL_DIROPS | FUSE_MAX_PAGES |              \
     FUSE_HANDLE_KILLPRIV_V2 | FUSE_DIRECT_IO_ALLOW_MMAP | FUSE_DONT_MASK | FUSE_SETXATTR_EXT)

bool kernel_may_repeat(const struct fuse_in_header *h)
{
    return (request_classes(h->opcode, h + 1) & OPCODE_RESENT) ||
           !guest_has_effect(h->opcode, h + 1);
}

bool kernel_waits_for_lock(const struct fuse_in_header *h)
{
    return h->opcode == FUSE_SETLKW &&
           ((const struct fuse_lk_in *)(const void *)(h + 1))->lk.type != F_UNLCK;
}

bool kernel_asks_small(const struct fuse_in_header *h)
{
    switch (h->opcode) {
    case FUSE_READ:
    case FUSE_READDIR:
        return ((const struct fuse_read_in *)(const void *)(h + 1))->size < SMALL;
    case FUSE_GETXATTR:
    case FUSE_LISTXATTR:
        return ((const struct fuse_getxattr_in *)(const void *)(h + 1))->size < SMALL;
    }
    return h->len < SMALL;
}

void kernel_encode(struct fuse_in_header *h)
{
    void *in = h + 1;
    uint32_t *flags = NULL;

    switch (h->opcode) {
    case FUSE_OPEN:
    case FUSE_OPENDIR:
        flags = &((struct fuse_open_in *)in)->flags;
        break;
    case FUSE_CREATE:
    case FUSE_TMPFILE:
        flags = &((struct fuse_create_in *)in)->flags;
        break;
    case FUSE_READ:
    case FUSE_READDIR:
        flags = &((struct fuse_read_in *)in)->flags;
        break;
    case FUSE_WRITE:
        flags = &((struct fuse_write_in *)in)->flags;
        break;
    case FUSE_RELEASE:
    case FUSE_RELEASEDIR:
        flags = &((struct fuse_release_in *)in)->flags;
        break;
    }
    if (flags)
        *flags = guest_flags_encode(*flags);
}

void kernel_shorten_setxattr(struct fuse_in_header *h)
{
    struct fuse_setxattr_in *in = (void *)(h + 1);

    if (setxattr_shorten(h))
        in->flags |= GUEST_XATTR_KILL_SGID;
}

uint16_t kernel_pages_max(size_t page_size)
{
    return (uint16_t)(GUEST_IO_MAX / page_size);
}

int kernel_access_mode(const struct fuse_in_header *h)
{
    const struct fuse_open_in *in = (const void *)(h + 1); /* fuse_create_in begins so, too */

    return (int)(in->flags & O_ACCMODE);
}

/* A read(2) past the page cache names its lock owner. */
bool kernel_fills_cache(const struct fuse_in_header *h)
{
    return h->opcode == FUSE_READ &&
           !(((const struct fuse_read_in *)(const void *)(h + 1))->read_flags &
             FUSE_READ_LOCKOWNER);
}

void kernel_refuse(int device, uint64_t unique, int error)
{
    const struct fuse_out_header h = {.len = sizeof(h), .error = -error, .unique = unique};

    (void)!write(device, &h, sizeof(h)); /* ENOENT: nobody waits for it any more */
}

bool kernel_answer_fits(const struct fuse_in_header *h, struct bytes answer)
{
    struct fuse_out_header out;

    if (answer.n < sizeof(out))
        return false;
    memcpy(&out, answer.p, sizeof(out));
    return out.len == answer.n && out.unique == h->unique && out.error <= 0;
}

int kernel_error_of(struct bytes answer)
{
    struct fuse_out_header out;

    memcpy(&out, answer.p, sizeof(out));
    return -out.error;
}

uint64_t kernel_opened_by(const struct fuse_in_header *h, struct bytes answer)
{
    const size_t at = sizeof(struct fuse_out_header);
    struct fuse_entry_out entry;

    if (h->opcode == FUSE_OPEN)
        return kernel_error_of(answer) ? 0 : h->nodeid;
    if ((h->opcode != FUSE_CREATE && h->opcode != FUSE_TMPFILE) || answer.n < at + sizeof(entry))
        return 0;
    memcpy(&entry, answer.p + at, sizeof(entry));
    return entry.nodeid;
}

/* Zeroed if the answer opens no file. */
static struct guest_open_out open_out_of(const struct fuse_in_header *h, struct bytes answer)
{
    const size_t at = sizeof(struct fuse_out_header) +
                      (h->opcode == FUSE_OPEN ? 0 : sizeof(struct fuse_entry_out));
    struct guest_open_out out = {0};

    if (kernel_opened_by(h, answer) && answer.n >= at + sizeof(out))
        memcpy(&out, answer.p + at, sizeof(out));
    return out;
}

uint64_t kernel_handle_opened(const struct fuse_in_header *h, struct bytes answer)
{
    return open_out_of(h, answer).fh;
}

uint32_t kernel_stamp_opened(const struct fuse_in_header *h, struct bytes answer)
{
    return open_out_of(h, answer).stamp;
}

/* False: the answer is too short, as that with an error is. */
static bool copy_body(struct bytes answer, void *ret, size_t n)
{
    if (answer.n < sizeof(struct fuse_out_header) + n)
        return false;
    memcpy(ret, answer.p + sizeof(struct fuse_out_header), n);
    return true;
}

struct inode_size kernel_size_shown(const struct fuse_in_header *h, struct bytes answer)
{
    struct fuse_entry_out entry;
    struct fuse_attr_out attr;
    struct statx_reply extended;

    if (h->opcode == FUSE_LOOKUP && copy_body(answer, &entry, sizeof(entry)))
        return (struct inode_size){entry.nodeid, entry.attr.size};
    if (h->opcode == FUSE_GETATTR && copy_body(answer, &attr, sizeof(attr)))
        return (struct inode_size){h->nodeid, attr.attr.size};
    if (h->opcode == STATX_OPCODE && copy_body(answer, &extended, sizeof(extended)))
        return (struct inode_size){h->nodeid, extended.stat.stx_size};
    return (struct inode_size){0};
}

int64_t kernel_bytes_done(const struct fuse_in_header *h, struct bytes answer)
{
    const size_t at = sizeof(struct fuse_out_header);
    struct fuse_write_out written;

    if (answer.n < at || kernel_error_of(answer))
        return -1;
    if (h->opcode == FUSE_READ)
        return (int64_t)(answer.n - at);
    return copy_body(answer, &written, sizeof(written)) ? (int64_t)written.size : -1;
}

bool kernel_answer(int device, const struct fuse_in_header *h, struct bytes answer,
                   uint32_t open_flags)
{
    struct guest_open_out opened; /* ends each answer that opens a file */
    const bool opens = guest_opens_file(h->opcode);

    if (!opens || answer.n < sizeof(struct fuse_out_header) + sizeof(opened))
        return write(device, answer.p, answer.n) >= 0;
    const struct iovec parts[] = {{(void *)answer.p, answer.n - sizeof(opened)},
                                  {&opened, sizeof(opened)}};
    memcpy(&opened, answer.p + parts[0].iov_len, sizeof(opened));
    opened.open_flags |= open_flags;
    opened.stamp = 0;
    return writev(device, parts, 2) >= 0;
}

static int answer_init(int device, const struct fuse_in_header *h, bool checks,
                       unsigned readahead_kib, uint64_t *ret_flags)
{
    const struct fuse_init_in *in = (const void *)(h + 1);
    uint64_t offered = in->flags;
    struct {
        struct fuse_out_header h;
        struct fuse_init_out out;
    } a = {.h = {.len = sizeof(a), .unique = h->unique}};

    if (in->flags & FUSE_INIT_EXT)
        offered |= (uint64_t)in->flags2 << 32;
    uint64_t taken = offered & (WANTED | FUSE_INIT_EXT | (checks ? FUSE_POSIX_ACL : 0));
    a.out = (struct fuse_init_out){.major = FUSE_KERNEL_VERSION,
                                   .minor = MIN(in->minor, FUSE_KERNEL_MINOR_VERSION),
                                   .max_readahead = MIN(in->max_readahead, readahead_kib * 1024),
                                   .flags = (uint32_t)taken,
                                   .flags2 = (uint32_t)(taken >> 32),
                                   .max_background = BACKGROUND,
                                   .congestion_threshold = BACKGROUND / 4 * 3,
                                   .max_write = KERNEL_WRITE_MAX,
                                   .max_pages = kernel_pages_max((size_t)getpagesize()),
                                   .time_gran = 1};
    request_timeout_extend(&a.out, offered);
    if (write(device, &a, sizeof(a)) < 0)
        return errno;
    *ret_flags = taken;
    return 0;
}

int kernel_greet(int device, const struct fuse_in_header *h, size_t n, bool checks,
                 unsigned readahead_kib, uint64_t *ret_flags)
{
    const struct fuse_init_in *in = (const void *)(h + 1);

    if (n < sizeof(*h) + offsetof(struct fuse_init_in, flags2) || h->opcode != FUSE_INIT)
        return EPROTO;
    if (in->major != FUSE_KERNEL_VERSION || in->minor < MINOR_MIN)
        return EPROTONOSUPPORT;
    return answer_init(device, h, checks, readahead_kib, ret_flags);
}
