/* SPDX-License-Identifier: Apache-2.0 */
/*
 * damage.h - the list of a store's damaged values, and their repair.
 *
 * A value gets on the list when a read of it fails twice. The list survives a restart if the store
 * was flushed (but see pages_store_list). A value leaves it when its bad pages are repaired or overwritten, or when it is
 * deleted. Reads of bad pages give STORE_DAMAGED meanwhile, or STORE_LOST, without asking the disk.
 *
 * A *plain* value is one that is no map: a large row of the table store. It is damaged as a whole.
 *
 * Any thread. What is marked (job) may wait for the disk.
 */
#pragma once

#include "cluster/store/pages/pages.h"

/* With so many on the list, reads report more damage as that of the whole store: -ERR_CORRUPT. */
#define DAMAGED_VALUES_MAX 65536

struct damaged_value {
    struct bytes key;
    struct page_set pages; /* the bad ones; none: the value is plain */
    uint64_t serial;       /* changes when another page goes bad; never 0, never used again */
    bool is_lost;          /* pages_set_lost */
};

struct damage_counts {
    size_t damaged, lost;     /* values on the list; those of them that are lost */
    uint64_t found, repaired; /* pages and plain values, since the store was opened */
};

/* A store without maps keeps the list in memory until this is called: an older program may still open
 * it, and would take the list's rows for a difference between replicas. */
void pages_store_list(struct pages *p);

struct damage_counts pages_count_damage(struct pages *p);
/* The first value on the list whose key is not below `lo`. Its key is copied to the arena. */
bool pages_find_damage(struct pages *p, struct bytes lo, struct arena *a,
                       struct damaged_value *ret);
/* Reads of it give STORE_LOST from now on, while it has this serial and the store is open. */
void pages_set_lost(struct pages *p, struct bytes key, uint64_t serial);

/* (job) Reads the bad pages of this value where they are, for an error may pass, and repairs those
 * that are sound. Errors are those of the table store, as for pages_repair. */
NODISCARD int pages_reread(struct pages *p, struct bytes key);

/* Another replica's copy of a damaged value. */
struct value_copy {
    struct bytes key;
    struct page_set pages; /* none: `bytes` is the whole plain value */
    struct bytes bytes;    /* these pages in order, each filled up with zeros */
    /* 0, or the value's serial. That vouches for the copy: it is of a state that this store has had
     * since the value got the serial. Without it, only pages that match their checksums are used. */
    uint64_t serial;
};

/* (job) Repairs what it can with the copy. The bytes that were written to a page since it went bad
 * stay. -ERR_INVALID: `bytes` does not fit `pages`. */
NODISCARD int pages_repair(struct pages *p, const struct value_copy *copy);
