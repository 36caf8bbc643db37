/* SPDX-License-Identifier: Apache-2.0 */
/* batches.h - the table behind walk.c. The rules of cache_impl.h apply. */
#pragma once

#include "fs/fuse/relay/cache_impl.h"

/* Of the handle that the node has opened ahead. */
enum handle_state {
    HANDLE_NONE, /* there is none, or the kernel's RELEASE goes to the node */
    HANDLE_UNUSED,
    HANDLE_OPEN, /* the kernel has it, and has only read through it */
    HANDLE_RELEASED,
};

struct batch_entry {
    uint64_t ino;
    uint64_t parent;
    const char *name; /* in batch.request */
    struct guest_entry is;
    struct bytes contents; /* in batch.reply, as after guest_entry */
    bool was_looked_up;
    enum handle_state handle;
    const struct batch *batch;
};

/* One reply. */
struct batch {
    struct lease lease;
    struct guest_user caller;            /* whose permissions the node has checked */
    bool opens_files, opens_directories; /* the request has allowed that */
    struct buf *request, *reply;
    unsigned n;
    struct batch_entry entries[]; /* those that were found */
};

/* Takes b over. The pointers to older entries may become invalid. */
void batches_add(struct batches *all, struct batch *b);
void batches_drop(struct batches *all, const struct batch *b);
/* Drops those whose lease is over. */
void batches_expire(struct relay_cache *c);
/* NULL: no such entry is under a lease. */
struct batch_entry *batches_find(const struct relay_cache *c, uint64_t ino);
struct batch_entry *batches_find_name(const struct relay_cache *c, uint64_t parent,
                                      const char *name);
/* For each LOOKUP that the entry answers. */
void batches_count_lookup(struct batches *all, struct batch_entry *e);
/* Appends the guest_returns for one message, and returns their number. */
unsigned batches_take_returns(struct batches *all, struct enc *ret);
/* Whether those that are pending close a file that has several links. */
bool batches_close_link(const struct batches *all);
