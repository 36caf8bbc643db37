/* SPDX-License-Identifier: Apache-2.0 */
/*
 * protocol.h - the protocol between a guest's mount and a node, carried in FILES messages.
 *
 * Requests and replies are those of linux/fuse.h on x86-64. The other supported architectures
 * differ only in some flags of open(2), which both ends translate.
 *
 * The mount adds requests of its own, with the same headers. Guests do not hold the feature
 * level back, and a mount must expect ENOSYS for a request that the previous release lacks.
 */
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include "cluster/base/codec.h"
#include "cluster/base/defs.h"
#include "fs/opcodes.h"

#define GUEST_IO_MAX MIB(1) /* of a READ or WRITE */

/* Byte order, error numbers and lock types are not translated: false on s390x, MIPS, SPARC and the like. */
#define GUEST_ARCHITECTURE_FITS                                                                    \
    (__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ && ESTALE == 116 && F_WRLCK == 1 &&                 \
     O_APPEND == 02000)

/* --- flags of open(2) --- */

#define GUEST_O_EXEC   040 /* the kernel's own, for execve(2) */
#define GUEST_O_DIRECT 040000
/* Equal on all supported architectures. O_DIRECTORY, O_NOFOLLOW and O_LARGEFILE are not, and no
 * node needs them. */
#define GUEST_O_COMMON                                                                             \
    (O_ACCMODE | O_CREAT | O_EXCL | O_TRUNC | O_APPEND | O_SYNC | O_DSYNC | O_NOATIME |            \
     GUEST_O_EXEC)

/* from, to: the value of O_DIRECT on either side. */
static inline uint32_t guest_flags_convert(uint32_t flags, uint32_t from, uint32_t to)
{
    return (flags & GUEST_O_COMMON) | (flags & from ? to : 0);
}

static inline uint32_t guest_flags_encode(uint32_t flags)
{
    return guest_flags_convert(flags, O_DIRECT, GUEST_O_DIRECT);
}

static inline int guest_flags_decode(uint32_t flags)
{
    return (int)guest_flags_convert(flags, GUEST_O_DIRECT, O_DIRECT);
}

/* Among the flags of a SETXATTR, whose fixed part has 8 bytes: the kernel's FUSE_SETXATTR_ACL_KILL_SGID. */
#define GUEST_XATTR_KILL_SGID (1U << 16)

/* In an INTERRUPT, instead of a request's number: all of the mount that wait for a lock. */
#define GUEST_ALL_WAITERS UINT64_MAX

/* The uid of a LOOKUP from a workstation that is to succeed if it would for any of its users. */
#define GUEST_ANY_USER UINT32_MAX

/* --- former owners --- */

/* The gid of a SETXATTR, a REMOVEXATTR or a SETATTR without a size, which need none: the node is to check that the
 * caller owns the file, where that is required. A node of level 10 does not. */
#define GUEST_CHECK_OWNER UINT32_MAX

/* The error of such a request that was not executed, because the caller needs a capability. Unlike other errors it has a
 * body, a guest_owner. No operation fails with this number. */
#define GUEST_NOT_OWNER EOWNERDEAD

struct guest_owner {
    uint32_t uid, gid;
};

/* --- generations --- */

/* A mount moves to its next generation, modulo 2^16, when it abandons a request that has an effect
 * or ends leases, and when its serving process restarts (fence.c). A request carries the generation in
 * the padding at the end of its header. */
#define GUEST_GENERATION_AT (sizeof(struct fuse_in_header) - sizeof(uint16_t))

static inline uint16_t guest_generation(const void *header)
{
    return get_be16((const uint8_t *)header + GUEST_GENERATION_AT);
}

static inline void guest_set_generation(void *header, uint16_t generation)
{
    put_be16((uint8_t *)header + GUEST_GENERATION_AT, generation);
}

/* The error of a request that was not executed because the node has seen a later generation. The
 * mount sends it again. No operation fails with this number. */
#define GUEST_FENCED ERESTART

/* --- bindings (binding.c) --- */

/* A change carries the epoch of its mount's binding, where the kernel would put the length of
 * extensions. 0: it has none. */
#define GUEST_EPOCH_AT (GUEST_GENERATION_AT - sizeof(uint16_t))

static inline uint16_t guest_epoch(const void *header)
{
    return get_be16((const uint8_t *)header + GUEST_EPOCH_AT);
}

static inline void guest_set_epoch(void *header, uint16_t epoch)
{
    put_be16((uint8_t *)header + GUEST_EPOCH_AT, epoch);
}

/* The error of a change that was not executed because its binding has ended. The mount binds and
 * sends it again. No operation fails with this number. */
#define GUEST_UNBOUND EREMCHG

/* Among the write_flags of a mapped page: it may be buffered, because an unlock of the file follows. */
#define GUEST_WRITE_MAY_BUFFER (1U << 31)

/* --- losses --- */

/* Flags of a FLUSH, in its field `unused`. */

/* If it succeeds although an FSYNC of the handle would report a loss, the reply has a body: that errno (uint32_t).
 * Each loss is told once for each handle. */
#define GUEST_FLUSH_TELL_LOSS 1U
/* It is the mount's own. No descriptor was closed, so it ends no lock and no rewrite, and does not wait for an outage.
 * EBUSY: data of the file is still buffered. */
#define GUEST_FLUSH_NO_CLOSE 2U
/* With that one: it waits until what is buffered now is stored or lost. A node of level 10 ignores it. */
#define GUEST_FLUSH_URGENT 4U
/* Also among the flags of an FSYNC. The mount has abandoned a FLUSH or FSYNC of this handle, so a loss since its
 * last successful FSYNC counts as neither told nor reported. */
#define GUEST_REPLY_MISSED (1U << 16)

/* Among the flags of a GETATTR or FLUSH of the mount's own: each reply that is about a file (guest_file_of) is to be
 * followed by a guest_file_state, which the length in its header does not count. That lasts for this generation. */
#define GUEST_WANTS_STATES (1U << 17)

/* As of the end of the request. It is zero if the mount does not have the file open on this node. */
struct guest_file_state {
    uint64_t opening; /* random, and constant for as long as it does */
    uint64_t losses;  /* rises within an opening whenever buffered writes may be lost */
    uint64_t from,
        size; /* the lowest offset and the end of those that are buffered; size 0: none */
    uint8_t rolled_back; /* the last rewrite was */
    uint8_t revocable;   /* it was, or still may be */
    uint8_t locked;      /* by this mount */
    uint8_t lock_lost;   /* those locks have ended with the node's session */
    uint8_t padding[4];
};

/* A fuse_open_out, whose last field the kernel does not use. */
struct guest_open_out {
    uint64_t fh;
    uint32_t open_flags;
    uint32_t stamp; /* as after GUEST_BY_OTHERS; 0 from a node of 0.7.0 */
};
static_assert(sizeof(struct guest_open_out) == sizeof(struct fuse_open_out), "guest_open_out");

/* Its reply ends with a guest_open_out. */
static inline bool guest_opens_file(uint32_t opcode)
{
    return opcode == FUSE_OPEN || opcode == FUSE_CREATE || opcode == FUSE_TMPFILE;
}

/* Its arguments begin with the handle of a regular file. */
static inline bool guest_names_handle(uint32_t opcode)
{
    return opcode_row(opcode).classes & OPCODE_HANDLE;
}

/* --- the mount's own requests --- */

enum guest_opcode {
    /* Asks whether the mount should move to another node. In: guest_watch_in and the mount's name.
     * Out: guest_watch_out and the numbers (uint64_t) of unlinked files that the kernel should
     * forget. */
    GUEST_WATCH = 8192,
    /* Flushes all files and ends the mount on this node. No other request may be in flight. In:
     * guest_leave_in. Out: a guest_open_file for each file whose writes are all stored. */
    GUEST_LEAVE,
    /* Reopens those files under the same handles, if this node finds that the guest is allowed to.
     * After a failover the mount describes a file itself, without a name. The reply is empty. */
    GUEST_REOPEN,
    /* In: at most GUEST_STAMPS_MAX node ids (uint64_t). Out: a guest_stamp for each. */
    GUEST_STAMPS,
    /* Like FUSE_LINK, for a call with a path: if the file has been replaced under that name, the
     * replacement is linked. */
    GUEST_RELINK,
    /* Replaces the mount's binding on this node. In: guest_bind_in. Out: guest_binding. */
    GUEST_BIND,
    /* To any node. Succeeds once no change under a binding can take effect any more; until then
     * EAGAIN. In: guest_settle_in. The reply is empty. */
    GUEST_SETTLE,
    /* In: at most GUEST_PROGRESS_MAX handles (uint64_t). Out: for each a number (uint64_t) that
     * rises while a flush of its file advances. */
    GUEST_PROGRESS,
    /* Asks for the state of inodes, and for a lease on each. In: guest_lease_in, and at most
     * GUEST_LEASES_MAX times a guest_lease_item with its name. Out: a guest_lease_out for each. The
     * first is the inode that the header names. The others are directories, which the node skips
     * if they would delay the reply. */
    GUEST_LEASE,
    /* Asks whether a RENAME has succeeded whose reply the mount has missed. In: guest_renamed_in. The reply is empty.
     * EIO: it has not, as far as the node knows. ESTALE: the node knows nothing of that binding. */
    GUEST_RENAMED,
    /* Like GUEST_LEAVE, but the node keeps the locked and the unlinked files for the next node. In: guest_leave_in.
     * Out: guest_parking, and the list of GUEST_LEAVE. ENOSYS: below level 11. EAGAIN: the node is neither drained
     * nor stopping, and the mount stays. */
    GUEST_PARK,
    /* Like GUEST_REOPEN, and takes over the parked files from the old node. In: guest_parking, and the list. Out: a
     * guest_resumed for each parked handle that has moved. */
    GUEST_RESUME,
    /* To the old node, if no next one is found: drops the parked files. In: guest_parking. The reply is empty. */
    GUEST_UNPARK,
    /* Only from the next node to the old one (move.h). Gives out the state of a parked mount, once. EAGAIN: not yet. */
    GUEST_FETCH,
    /* The same, once the next node has the files. Succeeds if the old one has held them until now, and drops them. */
    GUEST_CONFIRM,
    /* A LOOKUP of the first name in the header's directory, which also leases that entry and those of the other names.
     * In: guest_walk_in, its guest_returns, and at most GUEST_WALK_NAMES_MAX NUL-terminated names; without any it only
     * returns. Out: a guest_entry for each name up to where the node has stopped. A node of 0.7.0 answers ENOSYS. */
    GUEST_WALK,
};

struct guest_bind_in {
    uint16_t epoch; /* not 0, and a new one for each attempt */
    uint16_t padding[3];
};
struct guest_binding {
    uint64_t session; /* the node's */
    uint64_t ticket;  /* not 0; names the binding, and other guests cannot guess it */
};
struct guest_settle_in {
    struct guest_binding binding;
    uint32_t node;   /* that made it */
    uint32_t retire; /* else it stays valid, and the reply covers only changes that have arrived */
};

struct guest_renamed_in {
    uint64_t unique; /* of the RENAME */
    uint64_t ticket; /* of the binding under which it was sent */
};

#define GUEST_EVICTIONS_MAX 4096
struct guest_watch_in {
    uint32_t wait;  /* GUEST_STAY is answered only after a second or two */
    uint32_t parks; /* 1: the mount sends GUEST_PARK */
};
enum guest_advice { GUEST_STAY, GUEST_DRAINED, GUEST_STOPPING };
struct guest_watch_out {
    uint32_t advice;
    uint32_t wants_callers; /* always 1; a mount of 0.7.0 sends FILES_FROM only after that */
};

struct guest_leave_in {
    uint32_t force; /* else EBUSY, and nothing is done, while the mount holds a lock */
    uint32_t padding;
};
/* Among the flags of a guest_open_file of a workstation: a guest_user precedes the name, and counts in name_len.
 * Without it, the opener is the caller of the GUEST_REOPEN. */
#define GUEST_HAS_OPENER (1U << 31)
/* Among those of any handle that moves: it was opened ahead, and the mount has not claimed it (guest_return). */
#define GUEST_IS_UNCLAIMED (1U << 30)
struct guest_user {
    uint32_t uid, gid;
};
struct guest_open_file {
    uint64_t handle;
    uint64_t ino; /* 0: it must not be reopened */
    uint64_t dir; /* where a file was last seen */
    uint32_t flags;
    uint32_t name_len; /* the length of its name there, which follows */
};

#define GUEST_PARKED_MS 10000 /* a node awaits GUEST_FETCH for so long, and then GUEST_CONFIRM */
struct guest_parking {
    uint64_t ticket; /* random; 0: there was nothing to park */
    uint32_t node;   /* the old one */
    uint32_t padding;
};
struct guest_resumed {
    uint64_t left_opening; /* of the file on the old node */
    uint64_t handle;
    struct guest_file_state state;
};

#define GUEST_PROGRESS_MAX 1024

#define GUEST_STAMPS_MAX 1024
/* Instead of a node id, with a zeroed reply: the stamps after it leave out the mount's own changes (stamps.h). A node of
 * 0.7.0 ignores it. A mount of 0.7.0 does not send it, and needs those changes to repair its pages. */
#define GUEST_BY_OTHERS 0
struct guest_stamp {
    uint64_t stamp; /* changes with the contents; 0: the file cannot be used any more */
    uint64_t size;
};

/* A lease is never recalled: the node delays changes until it has expired. The mount counts this
 * time by clock_boot_ns, from before it sends the request. */
#define GUEST_LEASE_NS   UINT64_C(50000000)
#define GUEST_LEASES_MAX 32
enum guest_lease_subject {
    GUEST_DIRECTORY,
    GUEST_FILE,          /* that the mount has open */
    GUEST_FILE_IF_LEASED /* .. and whose tag, which is costly to make, is of no use without a lease */
};
struct guest_lease_in {
    uint16_t wants_leases; /* else the reply only tells the present state */
    uint16_t cached_calls; /* of this thread, that the mount has answered and not reported yet */
    uint32_t subject;      /* of the first item */
};
/* A NUL-terminated name follows, which is empty if `parent` is 0. */
struct guest_lease_item {
    uint64_t nodeid;
    uint64_t parent; /* in which the mount has last seen this directory under that name */
};
enum guest_lease_flags {
    GUEST_FOUND = 1 << 0,  /* else the whole guest_lease_out is zero */
    GUEST_LEASED = 1 << 1, /* a directory's attributes, or a file's contents and size */
    GUEST_NAME_FOUND = 1 << 2,
    GUEST_NAME_LEASED = 1 << 3,
    GUEST_HAS_ACL = 1 << 4,
    GUEST_NAME_PRIVATE = 1 << 5, /* the name's lease is only for the caller's uid */
    GUEST_LISTING_ENDS = 1 << 6, /* the next READDIR would be empty */
};
struct guest_lease_out {
    uint32_t flags;
    uint32_t padding;
    /* Of a regular file; never 0. If two replies have the same tag, each READ at this node
     * between them has returned the present contents. */
    uint64_t tag;
    struct fuse_attr attr;
};

#define GUEST_WALK_NAMES_MAX       128
#define GUEST_WALK_CONTENTS_MAX    KIB(512)
#define GUEST_WALK_OPEN_COST       256 /* each file counts as so many bytes more */
#define GUEST_WALK_DIRECTORIES_MAX 16
#define GUEST_WALK_LISTING_SIZE    KIB(4) /* no kernel asks for less */
#define GUEST_RETURNS_MAX          512
struct guest_walk_in {
    uint16_t n_returns;
    uint16_t cached_calls; /* as in guest_lease_in */
    /* The node may open for the caller: */
    uint32_t first_file;  /* the first name, if it is a small file of at most so many bytes */
    uint32_t contents;    /* further ones, of so many bytes in all */
    uint32_t directories; /* so many */
};
/* Gives back the lookup and the handle of an earlier entry, or claims those that the kernel has got. */
struct guest_return {
    uint64_t nodeid;
    uint64_t handle; /* or 0 */
    uint32_t claims; /* GUEST_CLAIMS_ */
    uint32_t padding;
};
#define GUEST_CLAIMS_LOOKUP 1U
#define GUEST_CLAIMS_HANDLE 2U
/* The mount sends one guest_return for each entry that was found. Either message may be lost, so after GUEST_SILENCE_MS
 * the node takes back what is unclaimed. It spares a handle that a request has used, or whose file GUEST_STAMPS names. */
struct guest_entry {
    /* GUEST_FOUND: the node has counted a lookup. GUEST_LEASED: the name for this caller, the attributes and what
     * follows. GUEST_HAS_ACL, GUEST_LISTING_ENDS. */
    uint32_t flags;
    /* Of what follows if it is opened: all bytes of a file, or the result of a directory's first READDIR. */
    uint32_t length;
    struct guest_open_out opened; /* with O_RDONLY; fh 0: it is not */
    struct fuse_attr attr;
};

/* Its reply begins with the fuse_entry_out of an inode that may be open. */
static inline bool guest_finds_file(uint32_t opcode)
{
    return opcode == FUSE_LOOKUP || opcode == FUSE_CREATE || opcode == FUSE_TMPFILE ||
           opcode == FUSE_LINK || opcode == GUEST_RELINK;
}

/* The inode whose contents, size or locks a request and its reply are about; or 0. The reply may be empty. */
static inline uint64_t guest_file_of(const struct fuse_in_header *h, struct bytes reply)
{
    const size_t head = sizeof(struct fuse_out_header);

    if (guest_finds_file(h->opcode))
        return reply.n >= head + sizeof(struct fuse_entry_out) ? get_le64(reply.p + head) : 0;
    const bool names_file = guest_names_handle(h->opcode) || h->opcode == FUSE_OPEN ||
                            h->opcode == FUSE_GETATTR || h->opcode == STATX_OPCODE ||
                            h->opcode == FUSE_SETATTR;
    return names_file && h->nodeid != FUSE_ROOT_ID ? h->nodeid : 0;
}

/* Whether it only asks for the attributes of the guest's directory, as a check of the mount's health does. */
static inline bool guest_checks_root(const struct fuse_in_header *h)
{
    return (h->opcode == FUSE_GETATTR || h->opcode == GUEST_LEASE) && h->nodeid == FUSE_ROOT_ID;
}

/* Whether a program has made the request, and not the kernel or a guest's mount by itself. */
static inline bool opcode_is_call(uint32_t opcode)
{
    return !(opcode_row(opcode).classes & OPCODE_SILENT) && opcode != FUSE_RELEASE &&
           opcode != FUSE_RELEASEDIR && opcode != FUSE_DESTROY &&
           (opcode < GUEST_WATCH || opcode == GUEST_RELINK || opcode == GUEST_LEASE ||
            opcode == GUEST_WALK);
}

/* Such a request names root, not the user who changed the pages. in: its fixed part. */
static inline bool writes_cached_pages(uint32_t opcode, const void *in)
{
    return opcode == FUSE_WRITE &&
           (((const struct fuse_write_in *)in)->write_flags & FUSE_WRITE_CACHE);
}

/* Whether a request may change files or locks, or close a file. in: its fixed part, at any alignment. */
static inline bool guest_has_effect(uint32_t opcode, const void *in)
{
    switch (opcode) {
    case GUEST_WATCH:
    case GUEST_STAMPS:
    case GUEST_BIND:
    case GUEST_SETTLE:
    case GUEST_PROGRESS:
    case GUEST_LEASE:
    case GUEST_RENAMED:
    case GUEST_WALK: /* the handles that it closes have no locks or writes, and are never used again */
        return false;
    default:
        return !(request_classes(opcode, in) & OPCODE_HARMLESS);
    }
}

/* Whether a mount gives up all its leases before it sends this request, so that the node need not wait for them. It
 * takes no new one until the request has ended, and none on a file that it has open for writing. in: as above. */
static inline bool guest_ends_leases(uint32_t opcode, const void *in)
{
    return opcode == GUEST_RELINK || (request_classes(opcode, in) & OPCODE_ENDS_LEASES);
}
