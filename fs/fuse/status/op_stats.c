/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/status/op_stats.h"

#include <linux/fuse.h>
#include "cluster/base/clock.h"
#include "fs/opcodes.h"

enum kind {
    OTHER, /* also rare requests */
    LOOKUP,
    GETATTR,
    SETATTR,
    CREATE,
    REMOVE,
    RENAME,
    OPEN,
    READ,
    WRITE,
    CLOSE,
    SYNC,
    LIST,
    XATTR,
    LOCK,
    KINDS
};

static const char *const names[KINDS] = {
    "other", "lookup", "getattr", "setattr", "create", "remove", "rename", "open",
    "read",  "write",  "close",   "sync",    "list",   "xattr",  "lock",
};

static const uint8_t kinds[] = {
    [FUSE_LOOKUP] = LOOKUP,    [FUSE_GETATTR] = GETATTR,  [FUSE_SETATTR] = SETATTR,
    [FUSE_SYMLINK] = CREATE,   [FUSE_MKNOD] = CREATE,     [FUSE_MKDIR] = CREATE,
    [FUSE_LINK] = CREATE,      [FUSE_CREATE] = CREATE,    [FUSE_UNLINK] = REMOVE,
    [FUSE_RMDIR] = REMOVE,     [FUSE_RENAME] = RENAME,    [FUSE_RENAME2] = RENAME,
    [FUSE_OPEN] = OPEN,        [FUSE_OPENDIR] = OPEN,     [FUSE_READ] = READ,
    [FUSE_WRITE] = WRITE,      [FUSE_FLUSH] = CLOSE,      [FUSE_RELEASE] = CLOSE,
    [FUSE_RELEASEDIR] = CLOSE, [FUSE_FSYNC] = SYNC,       [FUSE_FSYNCDIR] = SYNC,
    [FUSE_READDIR] = LIST,     [FUSE_READDIRPLUS] = LIST, [FUSE_GETXATTR] = XATTR,
    [FUSE_SETXATTR] = XATTR,   [FUSE_LISTXATTR] = XATTR,  [FUSE_REMOVEXATTR] = XATTR,
    [FUSE_GETLK] = LOCK,       [FUSE_SETLK] = LOCK,       [FUSE_SETLKW] = LOCK,
};

static struct histogram times[KINDS];
static uint64_t read_bytes, written_bytes; /* atomic */

/* The request that this thread serves. */
static _Thread_local struct {
    bool pending;
    uint64_t began_ns;
    enum kind kind;
} current;

void op_stats_begin(const struct fuse_in_header *h)
{
    current.pending = !(opcode_row(h->opcode).classes & OPCODE_SILENT);
    current.began_ns = clock_mono_ns();
    current.kind = h->opcode < ARRAY_LEN(kinds) ? (enum kind)kinds[h->opcode] : OTHER;
}

void op_stats_end(void)
{
    if (current.pending)
        histogram_add(&times[current.kind], clock_mono_ns() - current.began_ns);
    current.pending = false;
}

void op_stats_count_read(size_t bytes)
{
    __atomic_add_fetch(&read_bytes, bytes, __ATOMIC_RELAXED);
}

void op_stats_count_written(size_t bytes)
{
    __atomic_add_fetch(&written_bytes, bytes, __ATOMIC_RELAXED);
}

void op_stats_write(struct exposition *e)
{
    expose(e, "raftfs_operation_duration_seconds", HISTOGRAM,
           "Time from a kernel request to its reply.");
    for (unsigned i = 0; i < KINDS; i++)
        expose_histogram(e, &times[i], "operation", names[i], NULL);
    expose(e, "raftfs_read_bytes_total", COUNTER,
           "Bytes read by programs, excluding hits in the kernel's cache.");
    expose_value(e, (double)__atomic_load_n(&read_bytes, __ATOMIC_RELAXED), NULL);
    expose(e, "raftfs_written_bytes_total", COUNTER, "Bytes written by programs.");
    expose_value(e, (double)__atomic_load_n(&written_bytes, __ATOMIC_RELAXED), NULL);
}
