/* SPDX-License-Identifier: Apache-2.0 */
/*
 * request_timeout.h - the limit, from Linux 6.15 on, for how long a request may stay unanswered.
 *
 * The kernel aborts the whole mount when one request exceeds it, and a wait for a lock or for the cluster is such a
 * request. The answer to INIT can replace the machine's default, but only by another limit. It holds for the life of
 * the mount, whichever process serves it. The library and the headers of Debian 12 do not know it.
 */
#pragma once

#include <glib.h>
#include <linux/fuse.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifndef FUSE_REQUEST_TIMEOUT
#define FUSE_REQUEST_TIMEOUT (1ULL << 42)
#endif
#define REQUEST_TIMEOUT_SYSCTL "/proc/sys/fs/fuse/default_request_timeout"
/* Of a uint16_t, in seconds. It follows flags2 and max_stack_depth. */
#define REQUEST_TIMEOUT_OFFSET (offsetof(struct fuse_init_out, flags2) + 2 * sizeof(uint32_t))

/* Asks for the longest limit if the mount would otherwise get the default one. offered: the flags of the INIT. */
static inline void request_timeout_extend(struct fuse_init_out *answer, uint64_t offered)
{
    const uint16_t longest = UINT16_MAX;
    g_autofree char *text = NULL;

    if (!(offered & FUSE_REQUEST_TIMEOUT) ||
        !g_file_get_contents(REQUEST_TIMEOUT_SYSCTL, &text, NULL, NULL) ||
        g_ascii_strtoull(text, NULL, 10) == 0)
        return;
    answer->flags |= FUSE_INIT_EXT;
    answer->flags2 |= (uint32_t)(FUSE_REQUEST_TIMEOUT >> 32);
    memcpy((uint8_t *)answer + REQUEST_TIMEOUT_OFFSET, &longest, sizeof(longest));
}
