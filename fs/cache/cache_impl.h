/* SPDX-License-Identifier: Apache-2.0 */
/* cache_impl.h - the private state of the cache. The functions here are called with its lock
 * held. */
#pragma once

#include <pthread.h>
#include "fs/cache/lease.h"

/* The unit of eviction: one inode, or all names of a directory. */
struct unit {
    GList lru; /* data: itself */
    fs_ino ino;
    bool list;
    size_t bytes;
    struct lease *lease; /* that its epochs refer to; or NULL */
};

struct row {
    struct unit u;
    uint64_t epoch; /* 0: a hint */
    uint64_t stamp;
    uint64_t serial; /* unique; unlike the stamp, it survives no write */
    struct inode n;
    enum { XATTRS_UNKNOWN, XATTRS_NONE, XATTRS_SOME } xattrs;
    uint8_t tail[];
};

struct name {
    uint64_t hash;
    const char *text; /* points to `storage` */
    uint64_t epoch;
    fs_ino ino; /* 0: not there */
    uint32_t type;
    char storage[];
};

struct list {
    struct unit u;
    /* The epoch in which the list was complete for hashes in (after, last], so that a name that is
     * not here did not exist; 0: none. */
    uint64_t complete, after, last;
    GTree *names; /* struct name, by hash and name */
};

/* Bytes that the hash table or tree, and malloc, add to each. */
#define UNIT_OVERHEAD 48
#define NAME_OVERHEAD 64

#define FOUND_SLOTS 1024

struct cache {
    pthread_mutex_t lock;
    size_t bytes, bytes_max;
    struct leases leases;
    uint64_t stamps;          /* that were given to rows */
    GHashTable *rows, *lists; /* by ino */
    GQueue lru;               /* the head was used last */
    struct found_in {
        fs_ino ino, dir;
    } found[FOUND_SLOTS]; /* by ino_hash; the newest wins */
    struct client_listener listener;
    struct change_bus changes;
};

/* --- cache.c --- */
void unit_add(struct cache *c, struct unit *u, fs_ino ino, bool list, size_t bytes);
void unit_use(struct cache *c, struct unit *u);
void unit_grow(struct cache *c, struct unit *u, int64_t bytes);
void cache_evict(struct cache *c); /* any unit may be gone afterwards */

/* --- cache_names.c --- */
/* Turns the entry into a hint. The list may be evicted. */
void names_doubt(struct cache *c, fs_ino dir, uint64_t hash, const char *text);
void names_doubt_all(struct list *d);
/* The epoch in which the entry, positive or negative, became valid; 0: it is a hint or absent. */
uint64_t names_epoch(const struct list *d, uint64_t hash, const char *text);
/* l NULL: it is a hint, which does not replace a valid entry. */
void names_put(struct cache *c, fs_ino dir, const struct cache_name *what, struct lease *l,
               uint64_t now_ns);
