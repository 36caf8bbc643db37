/* SPDX-License-Identifier: Apache-2.0 */
/*
 * prefetch.h - fills the caches for programs that walk a tree. README.md has the rules.
 *
 * An operation announces what it is about to read, and then reads it through the caches as usual. So nothing here
 * fails, and no result depends on it. If the caches lack the item, the calling thread may fetch it together with
 * others nearby, and waits about a second at most for the replies.
 *
 * Any thread that holds no lock.
 */
#pragma once

#include "fs/data/data.h"

/* for_mount: the volume serves a kernel. Other volumes get no promises, and prefetch nothing. */
struct prefetcher *prefetcher_create(bool for_mount);
/* Before the first use of a snapshot's volume, which needs no promises. */
void prefetcher_serve_snapshot(struct prefetcher *p, const struct prefetcher *live);
void prefetcher_destroy(struct prefetcher *p);
size_t prefetcher_bytes(struct prefetcher *p);
void prefetcher_clear(struct prefetcher *p); /* frees those bytes */

/* A directory is about to be listed from its start. */
void prefetch_for_readdir(struct volume *v, fs_ino dir);
/* The name with this hash is about to be looked up. */
void prefetch_for_name(struct volume *v, fs_ino dir, uint64_t hash, const char *name);
/* That name leads to ino, whose row is about to be read. */
void prefetch_for_inode(struct volume *v, fs_ino dir, uint64_t hash, fs_ino ino);
/* A file is about to be read from its start. */
void prefetch_for_contents(struct volume *v, fs_ino ino);
/* Extended attributes other than ACLs are about to be read or listed. */
void prefetch_for_xattrs(struct volume *v, fs_ino ino);
