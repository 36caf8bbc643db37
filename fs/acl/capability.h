/* SPDX-License-Identifier: Apache-2.0 */
/*
 * capability.h - who is privileged. As in Linux, that is a capability in a user namespace, and not uid 0. Pure.
 *
 * All decisions are made here, from these fields of struct volume_caller, in this order:
 *
 *   refused    what the kernel has found lacking in this operation
 *   granted    what it has found present
 *   capable    every capability
 *   source     the capabilities of the calling process
 *   presumed   what counts if there is no source, or it cannot tell: those that the kernel has checked already
 *
 * A source may be slow, so ask last, when nothing else permits the operation. IDs are those that the mount shows.
 */
#pragma once

#include <linux/capability.h>
#include <stdint.h>

struct volume_caller;

#define CAP_BIT(capability) (UINT64_C(1) << (capability))
#define ID_EXTENTS_MAX      340 /* Linux's limit for a uid_map */

struct id_map {
    unsigned n;
    struct id_extent {
        uint32_t first, count;
    } ranges[ID_EXTENTS_MAX];
};

struct capabilities {
    uint64_t effective;
    bool nested;              /* they hold in a user namespace below the mount's */
    struct id_map uids, gids; /* that it maps; only if nested */
};

struct capability_source {
    /* NULL: unknown. The same each time, and valid as long as the source. One thread at a time. */
    const struct capabilities *(*read)(struct capability_source *self);
};

/* On a file with this owner and group: the caller's namespace must map both. */
bool capable_on_inode(const struct volume_caller *who, int capability, uint32_t uid, uint32_t gid);
/* In the mount's own namespace, for what concerns the whole filesystem. */
bool capable_on_mount(const struct volume_caller *who, int capability);
/* It is that owner, or has CAP_FOWNER in a namespace that maps the owner. */
bool owner_or_capable(const struct volume_caller *who, uint32_t uid);
/* False: the answers above may deny it what it has. */
bool capabilities_are_known(const struct volume_caller *who);

/* As on other filesystems, trusted.* is listed only to those who may read it. For the others, this removes those
 * names from the n bytes of a list of extended attributes. Returns the new length. */
int64_t xattr_list_hide_trusted(char *names, int64_t n);
