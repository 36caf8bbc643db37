/* SPDX-License-Identifier: Apache-2.0 */
/*
 * opcodes.h - what mounts and nodes know of each request of the kernel. Pure.
 *
 * The classes overlap, and differ on purpose. An opcode without a row is in none, so it counts as a change that must
 * not be repeated.
 */
#pragma once

#include <fcntl.h>
#include "cluster/base/codec.h"
#include "fs/statx.h"

enum opcode_class {
    OPCODE_HARMLESS = 1 << 0,    /* it changes no file or lock, and closes no file */
    OPCODE_REPEATS = 1 << 1,     /* the next serving process repeats it (fuse/base/slots.h) */
    OPCODE_RESENT = 1 << 2,      /* a guest repeats it although it is not harmless */
    OPCODE_NO_BINDING = 1 << 3,  /* a guest's readers send it too, so it waits for no old node */
    OPCODE_CHANGES = 1 << 4,     /* REQUEST_CHANGES of fuse/base/interrupt.h */
    OPCODE_COMPLETES = 1 << 5,   /* .. REQUEST_COMPLETES */
    OPCODE_FENCED = 1 << 6,      /* refused under a lost lock (fuse/base/lock_fence.h) */
    OPCODE_ENDS_LEASES = 1 << 7, /* see guest_ends_leases */
    OPCODE_SILENT = 1 << 8,      /* it gets no reply */
    OPCODE_HANDLE = 1 << 9,      /* its arguments begin with the handle of a regular file */
    OPCODE_NAME = 1 << 10,       /* a name in its directory follows the fixed part */

    OPCODE_READS = OPCODE_HARMLESS | OPCODE_REPEATS,
    OPCODE_WRITES = OPCODE_CHANGES | OPCODE_FENCED,
    OPCODE_ENTRY = OPCODE_WRITES | OPCODE_ENDS_LEASES | OPCODE_NAME, /* it makes or removes one */
    OPCODE_OF_READER = OPCODE_HANDLE | OPCODE_NO_BINDING,
};

struct opcode_row {
    uint16_t classes;
    uint16_t name_at; /* the size of the fixed part, with OPCODE_NAME */
};

static inline struct opcode_row opcode_row(uint32_t opcode)
{
    static const struct opcode_row rows[] = {
        [FUSE_LOOKUP] = {OPCODE_READS | OPCODE_NAME},
        [FUSE_MKNOD] = {OPCODE_ENTRY, sizeof(struct fuse_mknod_in)},
        [FUSE_MKDIR] = {OPCODE_ENTRY, sizeof(struct fuse_mkdir_in)},
        [FUSE_SYMLINK] = {OPCODE_ENTRY},
        [FUSE_LINK] = {OPCODE_ENTRY, sizeof(struct fuse_link_in)},
        [FUSE_CREATE] = {OPCODE_ENTRY, sizeof(struct fuse_create_in)},
        [FUSE_TMPFILE] = {OPCODE_CHANGES | OPCODE_ENDS_LEASES},
        [FUSE_UNLINK] = {OPCODE_ENTRY},
        [FUSE_RMDIR] = {OPCODE_ENTRY},
        [FUSE_RENAME] = {OPCODE_ENTRY, sizeof(struct fuse_rename_in)},
        [FUSE_RENAME2] = {OPCODE_ENTRY, sizeof(struct fuse_rename2_in)},
        [FUSE_OPENDIR] = {OPCODE_READS},
        [FUSE_READDIR] = {OPCODE_READS},
        [FUSE_RELEASEDIR] = {OPCODE_READS},
        [FUSE_FSYNCDIR] = {OPCODE_READS | OPCODE_COMPLETES},
        [FUSE_GETATTR] = {OPCODE_READS},
        [STATX_OPCODE] = {OPCODE_READS},
        [FUSE_READLINK] = {OPCODE_READS},
        [FUSE_ACCESS] = {OPCODE_READS},
        [FUSE_STATFS] = {OPCODE_READS},
        [FUSE_GETXATTR] = {OPCODE_READS},
        [FUSE_LISTXATTR] = {OPCODE_READS},
        [FUSE_SETATTR] = {OPCODE_WRITES | OPCODE_ENDS_LEASES},
        [FUSE_SETXATTR] = {OPCODE_CHANGES | OPCODE_ENDS_LEASES},
        [FUSE_REMOVEXATTR] = {OPCODE_CHANGES | OPCODE_ENDS_LEASES},
        [FUSE_OPEN] = {OPCODE_READS},
        [FUSE_READ] = {OPCODE_READS | OPCODE_HANDLE},
        [FUSE_LSEEK] = {OPCODE_READS | OPCODE_HANDLE},
        [FUSE_GETLK] = {OPCODE_READS | OPCODE_HANDLE},
        [FUSE_WRITE] = {OPCODE_WRITES | OPCODE_HANDLE},
        [FUSE_FALLOCATE] = {OPCODE_WRITES | OPCODE_HANDLE},
        [FUSE_COPY_FILE_RANGE] = {OPCODE_WRITES},
        [FUSE_FLUSH] = {OPCODE_OF_READER | OPCODE_REPEATS | OPCODE_RESENT},
        [FUSE_RELEASE] = {OPCODE_OF_READER | OPCODE_REPEATS | OPCODE_RESENT},
        /* A restart does not repeat it: it may have used up the report of a loss. */
        [FUSE_FSYNC] = {OPCODE_OF_READER | OPCODE_RESENT | OPCODE_COMPLETES},
        [FUSE_SETLK] = {OPCODE_OF_READER | OPCODE_REPEATS | OPCODE_CHANGES},
        [FUSE_SETLKW] = {OPCODE_OF_READER | OPCODE_REPEATS | OPCODE_CHANGES},
        [FUSE_IOCTL] = {OPCODE_REPEATS | OPCODE_NO_BINDING}, /* no node implements these two */
        [FUSE_POLL] = {OPCODE_REPEATS | OPCODE_NO_BINDING},
        [FUSE_FORGET] = {OPCODE_HARMLESS | OPCODE_SILENT},
        [FUSE_BATCH_FORGET] = {OPCODE_HARMLESS | OPCODE_SILENT},
        [FUSE_INTERRUPT] = {OPCODE_HARMLESS | OPCODE_SILENT},
    };

    return opcode < ARRAY_LEN(rows) ? rows[opcode] : (struct opcode_row){0};
}

/* Those of its row, unless the arguments change them. in: its fixed part, at any alignment. */
static inline unsigned request_classes(uint32_t opcode, const void *in)
{
    const unsigned classes = opcode_row(opcode).classes;
    const uint8_t *p = in;

    if (opcode == FUSE_OPEN) {
        const uint32_t flags = get_le32(p + offsetof(struct fuse_open_in, flags));
        return (flags & O_TRUNC ? OPCODE_WRITES : classes) |
               (flags & (O_ACCMODE | O_TRUNC) ? OPCODE_ENDS_LEASES : 0);
    }
    /* The page of a mapping names no process, and the kernel may write it at any time. */
    if (opcode == FUSE_WRITE &&
        (get_le32(p + offsetof(struct fuse_write_in, write_flags)) & FUSE_WRITE_CACHE))
        return OPCODE_HANDLE | OPCODE_CHANGES | OPCODE_REPEATS;
    if ((opcode == FUSE_SETLK || opcode == FUSE_SETLKW) &&
        get_le32(p + offsetof(struct fuse_lk_in, lk.type)) == F_UNLCK)
        return OPCODE_OF_READER | OPCODE_REPEATS | OPCODE_RESENT | OPCODE_COMPLETES;
    return classes;
}

/* The first name of a request; NULL without OPCODE_NAME. */
static inline const char *request_first_name(const struct fuse_in_header *h)
{
    const struct opcode_row row = opcode_row(h->opcode);

    return row.classes & OPCODE_NAME ? (const char *)(h + 1) + row.name_at : NULL;
}
