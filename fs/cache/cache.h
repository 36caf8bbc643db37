/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cache.h - a mount's cache of inodes and directory entries. Pure: the caller supplies the time and
 * what came over the network.
 *
 * An entry is *valid* when it is known to equal what the cluster has: a group has promised to
 * recall it before it changes, the mount's lease in that group has not expired, and no write of
 * this mount to it is in flight. Any other entry is a *hint*. It may be stale, so it only saves a
 * request where a transaction compares it.
 *
 * A reader takes a `cache_ask` before it sends its request, and passes it in with the reply. The
 * entry becomes valid only if nothing happened in between that the reply may have missed: a recall,
 * a write of this mount, or a new lease.
 *
 * A writer calls cache_write_inode or cache_write_name for each inode and name that its transaction
 * changes before it sends that, and cache_written_... once the outcome is known. If the request was
 * interrupted or timed out, that call comes when the cluster has settled it, however late. Until
 * then the key cannot be valid.
 *
 * Thread safe; its lock is a leaf and never held for long. Times are nanoseconds of one clock that
 * includes suspend.
 */
#pragma once

#include "cluster/client/client.h"
#include "fs/change/change.h"
#include "fs/schema/schema.h"

struct cache;

/* Holds about bytes_max at most, and evicts the least recently used entries. */
struct cache *cache_create(size_t bytes_max);
void cache_destroy(struct cache *c);
size_t cache_bytes(struct cache *c);
void cache_shrink(struct cache *c, size_t bytes); /* evicts down to that; the limit stays */
/* The mount's change events. The cache publishes those of its listener, CHANGE_LOCKS in cache_recall and
 * CHANGE_NAME in cache_write_name, always without its lock. */
struct change_bus *cache_changes(struct cache *c);

/* The size of a volume's cache. */
#define VOLUME_CACHE MIB(48)
/* The most names cached of one directory: more than find(1) and rm(1) read before they stat the
 * files. */
#define CACHE_NAMES_MAX 131072

/* --- leases and recalls ----------------------------------------------------------------------- */

/* Extends the lease for p. Call it only after the recalls of the same message. A new term
 * invalidates everything that the group had promised. */
void cache_lease(struct cache *c, struct promise p, uint64_t until_ns);
/* Invalidates everything that group gid promised. */
void cache_forget_group(struct cache *c, uint32_t gid);
/* Invalidates a key that another mount is about to change: an inode, a block, a name, or all names
 * of a directory if the key ends after the directory. Other keys are ignored. */
void cache_recall(struct cache *c, struct bytes key);
void cache_recall_shard(struct cache *c, unsigned shard); /* all of it */
/* The same, and publishes that any inode and name may change. Subscribers may sleep. */
void cache_invalidate_shard(struct cache *c, unsigned shard);
/* A client_options.listener that calls the functions above. Valid as long as the cache. */
const struct client_listener *cache_listener(struct cache *c);
/* Whether any lease is valid now, so that prefetching can save requests. */
bool cache_is_promised(struct cache *c, uint64_t now_ns);

/* --- filling ---------------------------------------------------------------------------------- */

struct cache_ask {
    uint64_t epoch;
    uint32_t changes;
};

/* An inode's row; a name; the list of a directory. */
struct cache_ask cache_ask_inode(struct cache *c, fs_ino ino);
struct cache_ask cache_ask_name(struct cache *c, fs_ino dir, uint64_t hash);
struct cache_ask cache_ask_list(struct cache *c, fs_ino dir);

/* Whether p's lease was known at an ask of any kind, has not been forgotten since, and is valid at now_ns.
 * With now_ns 0 it may have expired. */
bool cache_lease_holds(struct cache *c, struct cache_ask since, struct promise p, uint64_t now_ns);

/* A name and what it leads to. ino 0: it is not there. */
struct cache_name {
    uint64_t hash;
    const char *name;
    fs_ino ino;
    uint32_t type;
};

void cache_put_inode(struct cache *c, struct cache_ask ask, struct promise p, uint64_t now_ns,
                     const struct inode *n);
/* The same, but it stores no hint, and a valid row stays as it is, with its stamp. */
void cache_offer_inode(struct cache *c, struct cache_ask ask, struct promise p, uint64_t now_ns,
                       const struct inode *n);
/* The inode was deleted: drops its entries, hints included. */
void cache_drop_inode(struct cache *c, fs_ino ino);
void cache_put_name(struct cache *c, struct cache_ask ask, struct promise p, uint64_t now_ns,
                    fs_ino dir, const struct cache_name *name);
/* All names of a directory with hashes in (after, last], in order. last UINT64_MAX: up to the end.
 * Adjacent pages are joined into one list. */
struct cache_page {
    uint64_t after, last;
    const struct cache_name *names;
    size_t n;
};
void cache_put_page(struct cache *c, struct cache_ask ask, struct promise p, uint64_t now_ns,
                    fs_ino dir, const struct cache_page *page);

/* Whether an inode has keys of extended attributes is part of its valid row, and ends with that: whoever adds
 * one also writes the row's ctime. So the read needs no promise, but the row must be valid from the ask to the put.
 * The ask returns a serial number for the put; 0: the row is not valid, or the answer is known. */
uint64_t cache_ask_xattrs(struct cache *c, uint64_t now_ns, fs_ino ino);
void cache_put_xattrs(struct cache *c, uint64_t serial, uint64_t now_ns, fs_ino ino, bool any);
bool cache_has_no_xattrs(struct cache *c, uint64_t now_ns, fs_ino ino); /* false if unknown */

/* For blocks, which are cached elsewhere: whether the promise that came with the reply still holds
 * and none of them was recalled since the ask. Writes of this mount do not count. */
struct cache_ask cache_ask_data(struct cache *c, fs_ino ino);
bool cache_data_is_valid(struct cache *c, struct cache_ask ask, struct promise p, uint64_t now_ns,
                         fs_ino ino);

/* The same of a file's locks. */
struct cache_ask cache_ask_locks(struct cache *c, fs_ino ino);
bool cache_locks_are_valid(struct cache *c, struct cache_ask ask, struct promise p, uint64_t now_ns,
                           fs_ino ino);

/* --- lookups ---------------------------------------------------------------------------------- */

enum cached { CACHED_NOT, CACHED_HINT, CACHED_VALID };

/* ret->tail is copied into `a`; a NULL: it is not wanted. */
enum cached cache_inode(struct cache *c, uint64_t now_ns, fs_ino ino, struct arena *a,
                        struct inode *ret);
/* Until when a cached inode is valid, barring a recall; 0: it is not. *ret has no tail. While the
 * entry stays valid it keeps its stamp, which is unique. A directory also keeps its stamp across
 * writes of this mount that leave its mode, owners and ACLs unchanged. */
uint64_t cache_valid_until(struct cache *c, uint64_t now_ns, fs_ino ino, struct inode *ret,
                           uint64_t *ret_stamp);
/* *ret_ino 0: it is not there. */
enum cached cache_name(struct cache *c, uint64_t now_ns, fs_ino dir, uint64_t hash,
                       const char *name, fs_ino *ret_ino, uint32_t *ret_type);
/* The same for name->hash and name->name, into the rest of *name. It does not count as a program's lookup. */
enum cached cache_peek_name(struct cache *c, uint64_t now_ns, fs_ino dir, struct cache_name *name);
/* A hint: the directory in which ino was looked up or named recently; or 0. */
fs_ino cache_found_in(struct cache *c, fs_ino ino);
void cache_note_found(struct cache *c, fs_ino dir, fs_ino ino); /* by a lookup in a page */
/* Until when the name is known to lead to ino, barring a recall; 0: it is not. */
uint64_t cache_name_until(struct cache *c, uint64_t now_ns, fs_ino dir, uint64_t hash,
                          const char *name, fs_ino ino);
/* Copies the names after after_hash into `a`: at most `most`, and then the rest of the last hash.
 * False: not all of them are valid. *ret_more: there may be others. */
bool cache_list(struct cache *c, uint64_t now_ns, fs_ino dir, uint64_t after_hash, size_t most,
                struct arena *a, struct cache_name **ret, size_t *ret_n, bool *ret_more);
/* The hash up to which a directory was listed under a lease that is still valid; UINT64_MAX: to its end; 0: it
 * was not. Single names may have been recalled since. */
uint64_t cache_list_end(struct cache *c, uint64_t now_ns, fs_ino dir);
/* Candidates for prefetching or a write delegation: the existing names after this hash, hints included, without
 * their text. */
size_t cache_known_names(struct cache *c, fs_ino dir, uint64_t after_hash, struct cache_name *ret,
                         size_t most);
/* How many names are known of a directory whose list ends with this hash; 0: it does not. */
size_t cache_listed(struct cache *c, fs_ino dir, uint64_t last);

/* --- writing ---------------------------------------------------------------------------------- */

struct cache_write {
    struct cache_ask ask;
    struct promise base; /* of the valid entry before the write; term 0: none */
    uint64_t stamp;      /* of that, if it is a row */
    fs_ino ino;          /* or the directory */
    uint64_t hash;       /* of the name; 0: the inode's row */
};

/* *ret_was: the inode before the write. It is a hint unless ret->base is set; ino 0: not cached.
 * Its tail is copied into `a`. */
void cache_write_inode(struct cache *c, uint64_t now_ns, fs_ino ino, struct arena *a,
                       struct inode *ret_was, struct cache_write *ret);
void cache_write_name(struct cache *c, uint64_t now_ns, fs_ino dir, uint64_t hash, const char *name,
                      struct cache_write *ret);
/* p: the promise that came with the reply. n, name: the new value, if it follows from the
 * transaction or from a valid entry before it; else NULL. */
void cache_written_inode(struct cache *c, const struct cache_write *w, struct promise p,
                         uint64_t now_ns, const struct inode *n);
void cache_written_name(struct cache *c, const struct cache_write *w, struct promise p,
                        uint64_t now_ns, const struct cache_name *name);
