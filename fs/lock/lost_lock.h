/* SPDX-License-Identifier: Apache-2.0 */
/* lost_lock.h - a write lock that a mount has lost, as each kind of mount reports it to fuse/base/lock_fence.h. */
#pragma once

#include <stdint.h>

struct lost_lock {
    uint64_t ino, handle;
    uint64_t locked_ns; /* clock_boot_ns when `locker` asked for it; UINT64_MAX: unknown */
    uint32_t locker;    /* the process */
    bool is_read_only;  /* the handle */
    bool is_in_doubt;   /* the mount may still recover it */
};
