/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fake_volume.h - a kcache on a real cache and its bus, with a fake volume, kernel and clock. One thread.
 */
#pragma once

#include "fs/cache/cache.h"
#include "fs/fuse/kcache/kcache_impl.h"
#include "tests/lib/t.h"

#define MS    UINT64_C(1000000)
#define LEASE (960 * MS)

extern struct fake {
    struct cache *cache;
    uint64_t now_ns, suspended_ns;
    uint64_t slept_ns; /* by nanosleep, which only advances the clock */
    void (*on_sleep)(void);

    struct valid_attr valid;     /* of every inode; until_ns 0: none is valid */
    void (*on_valid_attr)(void); /* called once, after the volume has said that */

    unsigned unknown;  /* so many notifications fail, because the kernel has no such inode */
    unsigned notified; /* successfully */
    void (*on_notify)(void);

    bool one_ref, forgotten; /* of every inode */

    bool grants_block_leases;
    uint64_t blocks_version; /* a block lease is valid while this stays the same */
    unsigned block_leases;   /* that exist */
} fake;

extern const struct promise fake_group; /* has a lease for LEASE at first */

struct kcache *fake_begin(void);
void fake_end(struct kcache *k);
void fake_publish(enum change_kind kind, fs_ino ino); /* a change by this mount */
void fake_recall(struct bytes key);
void fake_forget_group(void);
