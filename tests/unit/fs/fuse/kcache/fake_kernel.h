/* SPDX-License-Identifier: Apache-2.0 */
/* fake_kernel.h - a kcache on the first mount of a pair (volume_t.h), with a kernel that only counts. */
#pragma once

#include "fs/fuse/kcache/kcache_impl.h"
#include "tests/lib/t.h"
#include "tests/unit/fs/volume_t.h"

extern struct fake_kernel {
    struct kcache *k;
    struct page_handle file; /* the pair's, if it has one */
    _Atomic unsigned drops;  /* of a file's pages */
    _Atomic uint64_t size;   /* that the last one gave */
    _Atomic uint64_t from;   /* where it began */
    bool refuses;            /* they fail */
    void (*on_drop)(void);   /* runs during the next one, before it raises the size */
} kernel;

struct pair kernel_begin(struct pair w);
void kernel_end(struct pair *w); /* and the pair's */
/* Through the second mount. */
void write_elsewhere(struct pair *w, fs_ino ino, const char *contents);
