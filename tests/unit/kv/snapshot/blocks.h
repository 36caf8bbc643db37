/* SPDX-License-Identifier: Apache-2.0 */
/* blocks.h - keys that stand for the blocks of files, for tests of marks. */
#pragma once

#include "tests/unit/kv/marking.h"

#define BLOCK KIB(64)
#define ALL   UINT16_MAX

/* Of shard 1: [file][be16 number]. */
static inline struct bytes block(struct kvt *f, char file, unsigned number)
{
    const uint8_t key[] = {0, 1, (uint8_t)file, (uint8_t)(number >> 8), (uint8_t)number};

    return arena_copy(&f->arena, bytes_of(key, sizeof(key)));
}

static inline struct bytes filled(struct kvt *f, char c, size_t n)
{
    return bytes_of(memset(arena_alloc(&f->arena, n), c, n), n);
}

/* The blocks [first, end). */
static inline void write_file(struct kvt *f, char file, unsigned first, unsigned end,
                              struct bytes value)
{
    struct kv_write writes[16];

    while (first < end) {
        struct msg_txn t = {.writes = writes};

        while (first < end && t.n_writes < ARRAY_LEN(writes))
            writes[t.n_writes++] = put_bytes(block(f, file, first++), value);
        assert_int_equal(kvt_exec(f, t)->status, 0);
    }
}

static inline struct kv_write remove_file(struct kvt *f, char file)
{
    return del_range(block(f, file, 0), block(f, file, ALL), SCAN_ENTRIES_MAX);
}
