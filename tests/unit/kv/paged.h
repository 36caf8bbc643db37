/* SPDX-License-Identifier: Apache-2.0 */
/* paged.h - the fixture on a page store in memory, and short words for values of several pages. */
#pragma once

#include "cluster/kv/value.h"
#include "tests/lib/store_mem.h"
#include "tests/unit/kv/marking.h"

#define PAGED_DIR "state"
#define BLOCK     (16 * PAGE_BYTES)

/* With a session and bodies, but before PAGES. The disk must outlive it. */
struct kvt *kvt_on_disk(struct store_mem_disk *disk);
void store_flush_now(struct store *s);

/* n bytes that depend on the seed, in the arena. */
struct bytes noise(struct arena *a, uint64_t seed, size_t n);
/* The internal key of the body of this client key, which must be in the store. */
struct bytes body_key_of(struct store *s, struct bytes key, struct arena *a);

static inline struct kv_write write_bytes(struct bytes key, uint64_t off, struct bytes value)
{
    return (struct kv_write){.op = KV_WRITE, .key = key, .arg = off, .value = value};
}
