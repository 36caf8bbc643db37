/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_names.h - the names that processes of this mount have made in a way that fails if the name exists.
 *
 * Such a name may be a lock, and its removal an unlock. Nothing tells it from a temporary file. Requests name inodes,
 * not node IDs. Not thread safe.
 */
#pragma once

#include <glib.h>
#include <linux/fuse.h>

#define LOCK_NAMES_MAX 16384

struct lock_name {
    uint64_t made_ns;
    uint32_t maker, parent; /* the process, and its parent or NO_PROCESS */
    uint64_t handle;        /* that O_EXCL has opened; or 0 */
};

struct lock_names {
    GHashTable *by_key;
    GQueue by_age;
    /* Of names that had to make room: process -> the oldest that it or a child has made. Otherwise a holder that
     * unpacks an archive would push out its own lock. */
    GHashTable *dropped;
    unsigned additions; /* to that */
};
void lock_names_init(struct lock_names *all);
void lock_names_finish(struct lock_names *all);

bool request_makes_name(const struct fuse_in_header *h);
bool request_removes_name(const struct fuse_in_header *h);
/* Of the directory and name that a LOOKUP finds, or that such a removal removes. */
guint request_name_hash(const struct fuse_in_header *h);
guint request_new_name_hash(const struct fuse_in_header *h); /* of one that it makes */

/* After such a request has succeeded. */
void lock_names_add(struct lock_names *all, const struct fuse_in_header *h, struct lock_name name);
/* A name that was made after began_ns stays, because it is the next holder's. */
void lock_names_remove(struct lock_names *all, const struct fuse_in_header *h, uint64_t began_ns);

/* The name that a request removes. NULL: it was not made here, or has been dropped. */
const struct lock_name *lock_names_find(const struct lock_names *all,
                                        const struct fuse_in_header *h);
/* When the oldest dropped name of a process or of its children was made; UINT64_MAX: there is none. */
uint64_t lock_names_dropped_ns(const struct lock_names *all, uint32_t process);
