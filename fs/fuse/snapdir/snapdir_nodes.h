/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapdir_nodes.h - the kernel's node IDs for .snap directories and for what is below them.
 *
 * A node lives from its first lookup until the kernel has forgotten all of them. The IDs are those of mount 0, which
 * creates no inodes, in the shards from 1 on. So synth_is holds for them, too, and a handler that does not know of
 * snapshots never passes one to the live volume. No ID is used twice. Thread safe.
 */
#pragma once

#include "fs/schema/schema.h"

#define SNAPDIR_NODES_MAX 131072 /* about 16 MiB here, and 150 MiB in the kernel */

static inline bool snapdir_is(uint64_t id)
{
    return id >> 63 == 0 && ino_mount(id) == 0 && ino_shard(id) != 0;
}

struct snapdir_key {
    uint64_t root; /* the ID of the .snap above it; for a .snap, the kernel's ID of its directory */
    uint64_t snapshot; /* 0: it is a .snap */
    fs_ino ino;        /* for a .snap, its directory */
    fs_ino top;        /* in a snapshot: the directory of that .snap */
};

/* Spreads a snapshot's number over 64 bits, one to one. */
static inline uint64_t snapdir_hash(uint64_t number)
{
    uint64_t x = (number + 1) * UINT64_C(0x9e3779b97f4a7c15);
    x = (x ^ x >> 32) * UINT64_C(0xff51afd7ed558ccd);
    return x ^ x >> 29;
}

struct snapdir_nodes;

/* Beyond `most` nodes it passes the IDs of the oldest to `evict`, which must not block or call back. It takes
 * over the nodes in `saved`, which may be NULL. */
struct snapdir_nodes *snapdir_nodes_create(struct saved *saved, size_t most, volume_evict_fn *evict,
                                           void *ctx);
void snapdir_nodes_destroy(struct snapdir_nodes *t);

/* Counts a lookup, and returns the ID. */
uint64_t snapdir_nodes_enter(struct snapdir_nodes *t, struct snapdir_key key);
void snapdir_nodes_forget(struct snapdir_nodes *t, uint64_t id, uint64_t lookups);
/* -ESTALE: there is no such node. */
NODISCARD int snapdir_nodes_find(struct snapdir_nodes *t, uint64_t id, struct snapdir_key *ret);
