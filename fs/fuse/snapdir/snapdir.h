/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapdir.h - DIR/.snap: the snapshots of a directory, and all files in them. ../README.md has the rules.
 *
 * The request handlers call these functions for the nodes that snapdir_is selects. Those that take a request and
 * return nothing reply to it. The others return 0, a count or a negative errno. Any worker may call them.
 */
#pragma once

#include "fs/fuse/daemon.h"
#include "fs/fuse/snapdir/snapdir_nodes.h"

/* name: that of .snap, or "" for none. All are borrowed until the workers have ended. */
struct snapdir *snapdir_create(struct daemon *d, const char *name, struct evictor *evictor);
void snapdir_destroy(struct snapdir *s); /* accepts NULL */

/* --- in a live directory --- */

/* Whether this name is .snap, unless a real file has it. */
bool snapdir_is_named(const struct daemon *d, fuse_ino_t dir, const char *name);
/* Whether it is, and none has. It may send a request. */
bool snapdir_exists(const struct daemon *d, fuse_ino_t dir, const char *name);
void snapdir_enter(struct request *r, fs_ino dir); /* the LOOKUP of .snap */

/* --- in .snap and below --- */

/* For every request: answers those that would change a snapshot, and those for which there is nothing to do. False:
 * its handler must run. */
bool snapdir_intercept(const struct daemon *d, const struct fuse_in_header *h);

void snapdir_lookup(struct request *r, fuse_ino_t dir, const char *name);
void snapdir_forget(struct daemon *d, fuse_ino_t node, uint64_t lookups);
void snapdir_getattr(struct request *r, fuse_ino_t node);
void snapdir_mkdir(struct request *r, fuse_ino_t dir, const char *name);
NODISCARD int snapdir_rmdir(struct request *r, fuse_ino_t dir, const char *name);
NODISCARD int snapdir_readlink(struct daemon *d, fuse_ino_t node, char *buf);
NODISCARD int64_t snapdir_getxattr(struct daemon *d, fuse_ino_t node, const char *name, void *value,
                                   size_t n);
NODISCARD int64_t snapdir_listxattr(struct daemon *d, fuse_ino_t node, char *list, size_t n);

/* Both set in *fi how the kernel shall cache it. The caller closes *ret, and then releases *ret_snapshot. */
NODISCARD int snapdir_open(struct request *r, fuse_ino_t node, struct fuse_file_info *fi,
                           struct volume **ret_snapshot, struct volume_file **ret);
NODISCARD int snapdir_opendir(struct request *r, fuse_ino_t node, struct fuse_file_info *fi);
/* As volume_readdir, with the inode numbers that stat(2) shows. */
NODISCARD int snapdir_readdir(struct request *r, fuse_ino_t node, uint64_t cookie,
                              volume_entry_fn *each, void *arg);
uint64_t snapdir_st_ino(struct daemon *d, fuse_ino_t node);

/* --- snapdir_diff.c --- */

struct synth_overlay snapdir_diff_overlay(struct volume *v);
/* The synthetic file `name`, OLD..NEW, in the .snap of dir. -ENOENT: these are not two snapshots. */
NODISCARD int snapdir_diff_lookup(struct volume *v, fs_ino dir, const char *name,
                                  struct synth_node *ret);
