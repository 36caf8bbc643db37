/* SPDX-License-Identifier: Apache-2.0 */
/*
 * inode_mem.h - what a disk in memory stores of one file: its bytes, holes and bad sectors.
 *
 * The stores' file system (files_mem.h) and the simulator's disk for the log (tests/sim/disk.h) both
 * keep their files in these inodes. So damage to a file that both have linked shows in both.
 */
#pragma once

#include "cluster/base/codec.h"
#include "cluster/base/err.h"

#define INODE_MEM_SECTOR 4096

/* Each name and each open file holds a reference. */
struct store_file {
    struct files_mem *mem; /* NULL: it has never had a name in files_mem.h */
    struct enc data;
    size_t synced;  /* so many bytes of `data` survive a crash */
    uint64_t holes; /* bytes */
    uint64_t mtime_ns;
    bool has_durable_name;
    bool was_damaged;   /* by files_mem_flip or files_mem_set_readable */
    GArray *unreadable; /* uint64_t numbers of sectors; or NULL */
};

struct store_file *inode_mem_create(void);
struct store_file *inode_mem_ref(struct store_file *f);
void inode_mem_unref(void *f);

/* Reads exactly n bytes. Returns -ERR_CORRUPT if the file is too short, and -ERR_IO for a bad sector. */
NODISCARD int inode_mem_read(const struct store_file *f, void *p, size_t n, uint64_t offset);
