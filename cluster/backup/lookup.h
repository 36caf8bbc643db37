/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lookup.h - reads single keys and ranges of a backup and those that it builds on, without reading them whole.
 *
 * A read gives what chain_next would, with copies resolved, or it fails: damage never shows as an absent key, a short
 * scan or an older value. Nothing is written, and the files may be deleted meanwhile.
 *
 * Threads: any may read; they take turns.
 */
#pragma once

#include "cluster/backup/chain.h"
#include "cluster/backup/stream_seek.h"

/* Of 300 MB for a mount, this leaves room for the volume's own caches and the kernel's readahead. */
#define BACKUP_LOOKUP_LIMITS ((struct seek_limits){.row_bytes = MIB(96), .probe_bytes = MIB(16)})

struct backup_lookup;

/* Takes over the chain, whose streams are files, and of which no row was read. */
struct backup_lookup *backup_lookup_create(struct chain *chain, struct seek_limits limits);
void backup_lookup_destroy(struct backup_lookup *l); /* accepts NULL */
DEFINE_CLEANUP(struct backup_lookup *, backup_lookup_destroy)
uint64_t backup_lookup_file_bytes(const struct backup_lookup *l); /* of all its files */
/* -ERR_CORRUPT: one of the files has gaps or no intact end, and msg names it. */
NODISCARD int backup_lookup_check_ends(const struct backup_lookup *l, struct errmsg *msg);

/* Answers a KV_GET, or a KV_SCAN within the shard of its first key, as a node would. The result lives in `a`.
 * -ERR_CORRUPT, -ERR_IO: msg says where the damage is; -ERR_INVALID: another kind of read, or no such shard. */
NODISCARD int backup_lookup_read(struct backup_lookup *l, const struct kv_read *read,
                                 struct arena *a, struct kv_result *ret, struct errmsg *msg);
