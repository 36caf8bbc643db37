/* SPDX-License-Identifier: Apache-2.0 */
/* setxattr.h - the long SETXATTR request of FUSE_SETXATTR_EXT, which neither libfuse 3.14 nor a node knows. */
#pragma once

#include <linux/fuse.h>
#include <stdint.h>
#include <string.h>

/* Turns it into the short one, and changes h->len. True: it had FUSE_SETXATTR_ACL_KILL_SGID. */
static inline bool setxattr_shorten(struct fuse_in_header *h)
{
    struct fuse_setxattr_in *in = (void *)(h + 1);
    const bool kills = in->setxattr_flags & FUSE_SETXATTR_ACL_KILL_SGID;

    memmove((uint8_t *)in + FUSE_COMPAT_SETXATTR_IN_SIZE, in + 1,
            h->len - sizeof(*h) - sizeof(*in));
    h->len -= (uint32_t)(sizeof(*in) - FUSE_COMPAT_SETXATTR_IN_SIZE);
    return kills;
}
