/* SPDX-License-Identifier: Apache-2.0 */
/*
 * content_cache.h - the contents of small files that this mount wrote or prefetched recently, each at
 * one data version.
 *
 * A flush changes a file's mtime, so the kernel drops its pages, and the next reader would fetch
 * from the cluster what has just left this mount. This cache knows nothing of other mounts: the
 * caller takes the current data version from a valid inode (cache.h).
 *
 * Thread safe; its lock is a leaf.
 */
#pragma once

#include "fs/data/buffer.h"

/* Blocks beyond that can change while the data version stays the same. */
#define CONTENT_CACHE_FILE_MAX FS_INODE_STRIPE

struct content_cache;

/* Holds about bytes_max at most, and evicts the least recently used files. */
struct content_cache *content_cache_create(size_t bytes_max);
void content_cache_destroy(struct content_cache *t);
void content_cache_remove(struct content_cache *t, fs_ino ino);
size_t content_cache_bytes(struct content_cache *t);
void content_cache_shrink(struct content_cache *t, size_t bytes); /* evicts down to that */

/* A flush of b has produced `version` from version - 1, and the file now has `size` bytes. */
void content_cache_update(struct content_cache *t, fs_ino ino, uint64_t version, uint64_t size,
                          const struct buffer *b);
/* The cluster had these blocks at `version`, one for each FS_BLOCK of `size`. What they lack is zeros. Does not
 * replace that version or a newer one. */
void content_cache_offer(struct content_cache *t, fs_ino ino, uint64_t version, uint64_t size,
                         const struct bytes *blocks);
bool content_cache_has(struct content_cache *t, fs_ino ino, uint64_t version);
/* Copies [off, off + n) to p, with zeros beyond the end. False: that version is not cached. */
bool content_cache_read(struct content_cache *t, fs_ino ino, uint64_t version, void *p, size_t n,
                        uint64_t off);
