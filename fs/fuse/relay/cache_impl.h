/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cache_impl.h - what cache.c, directories.c, pages.c, readahead.c, walk.c and batches.c share.
 *
 * All functions need the lock. Those that return an int may release it to ask the node, which invalidates pointers to
 * entries; their errors are the codes of err.h. Times are those of clock_boot_ns.
 */
#pragma once

#include <pthread.h>
#include "fs/fuse/relay/cache.h"
#include "fs/guest/protocol.h"

/* Zero: none. */
struct lease {
    uint64_t epoch, until_ns;
};

/* walk.c's. A credit is negative after concurrent messages have spent it. */
struct walk {
    int64_t name_credit, contents_credit, listing_credit;
    size_t contents_max;                  /* what the link carries in time */
    unsigned file_habit, directory_habit; /* of opening them */
    unsigned passes, next_passes;         /* lookups that start no walk, after a late reply */
    uint64_t refused_at;                  /* relay_nodes.arrivals of a node that lacks GUEST_WALK */
};

struct relay_cache {
    struct relay_nodes *nodes;
    pthread_mutex_t lock; /* a leaf; guards what follows */
    uint64_t epoch;       /* rises when the mount gives up all its leases */
    unsigned changes;     /* requests in flight for which it has done so */
    bool is_far;          /* the last GUEST_LEASE took longer than a lease lasts */
    bool keeps_data;
    size_t readahead;
    struct directories *directories;
    struct pages *pages;
    struct streams *streams;
    struct listings *listings;
    struct batches *batches;
    struct walk walk;
    /* For `raftfsctl top`. A thread's next GUEST_LEASE or GUEST_WALK reports its count, unless another has taken its place. */
    struct cached_calls {
        uint32_t thread;
        uint16_t count;
    } cached_calls[64];
};

/* A request and its reply. */
struct cache_call {
    struct relay_cache *cache;
    struct relay_ask *ask;
    struct fuse_in_header head;
    const uint8_t *arguments; /* at any alignment */
    struct fuse_read_in read; /* a copy of those of a READ */
    struct buf *reply;        /* NULL: it has none yet */
    struct bytes answer;      /* in `reply` */
    bool has_asked;           /* the node */
};

/* --- cache.c --- */

bool lease_holds(const struct relay_cache *c, struct lease lease);
/* Whether to ask for leases. One that the mount cannot use would only delay writers. */
bool cache_wants_leases(const struct relay_cache *c);
/* Sends a GUEST_LEASE with n items. An item of ret is zero unless the node has found it. *ret_lease: for those that it
 * has leased. If the node was interrupted, the call has its reply afterwards. */
NODISCARD int cache_ask_for_leases(struct cache_call *k, enum guest_lease_subject subject,
                                   struct bytes items, unsigned n, struct guest_lease_out *ret,
                                   struct lease *ret_lease);
/* Has the node answer the call. */
NODISCARD int cache_pass(struct cache_call *k);
/* The same with another request in its place. small: as in relay_ask. */
NODISCARD int cache_pass_as(struct cache_call *k, uint32_t opcode, uint64_t nodeid, struct bytes in,
                            bool small);
/* What follows the header of the call's answer. Empty after an error. */
struct bytes cache_result(const struct cache_call *k);
/* Replaces the call's reply. Returns the room for n bytes of result. error: a positive errno, or 0. */
uint8_t *cache_reply(struct cache_call *k, int error, size_t n);
/* For a GETXATTR of an inode without an ACL: answers it if it asks for that. */
bool cache_deny_acl(struct cache_call *k);
/* The count for a message of the call's thread. */
uint16_t cache_take_cached_calls(const struct cache_call *k);

/* --- walk.c and batches.c --- */

void walk_init(struct walk *w);
NODISCARD int walk_readdir(struct cache_call *k);
/* It leaves the names that are not part of a walk to directories_lookup. */
NODISCARD int walk_lookup(struct cache_call *k);
/* Sees each other request that ends no leases. True: it has answered it. only_reads: as for relay_cache_ask. */
bool walk_answer(struct cache_call *k, bool only_reads);
/* node: as for relay_nodes_tell. It releases the lock meanwhile. */
void walk_return_unused(struct relay_cache *c, uint32_t node);
void walk_before_removal(struct relay_cache *c); /* of a name; it may release the lock, too */

struct batches *batches_create(void);
void batches_destroy(struct batches *all);
uint64_t batches_forget(struct batches *all, uint64_t ino, uint64_t lookups);

/* --- directories.c --- */

struct directories *directories_create(void);
void directories_destroy(struct directories *all);
NODISCARD int directories_lookup(struct cache_call *k);
NODISCARD int directories_getattr(struct cache_call *k);
NODISCARD int directories_getxattr(struct cache_call *k);
void directories_drop_name(struct directories *all, uint64_t parent, const char *name);
uint64_t directories_forget(struct directories *all, uint64_t ino, uint64_t lookups);

/* --- pages.c --- */

struct pages *pages_create(void);
void pages_destroy(struct pages *all);
/* A READ into the kernel's page cache. */
NODISCARD int pages_read(struct cache_call *k);
bool pages_expire(struct pages *all, uint64_t now_ns);

struct file_version {
    uint64_t tag; /* as in guest_lease_out; 0: it is not known */
    uint64_t size;
    bool was_leased; /* the node has granted a lease, which may have expired since */
};
/* The present version of the call's file. It asks the node unless a lease holds, as cache_ask_for_leases does. */
NODISCARD int file_version_get(struct cache_call *k, enum guest_lease_subject subject,
                               struct file_version *ret);

/* --- readahead.c --- */

struct streams *streams_create(void);
void streams_destroy(struct streams *all);
/* A READ of read(2). */
NODISCARD int streams_read(struct cache_call *k);
void streams_release(struct streams *all, uint64_t handle);
bool streams_expire(struct streams *all, uint64_t now_ns);
