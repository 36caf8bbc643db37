/* SPDX-License-Identifier: Apache-2.0 */
/* page_damage.h - damages a chosen page of a value in a store of store_mem.h, behind its back. */
#pragma once

#include "tests/lib/store_mem.h"

struct page_damage {
    struct bytes key;
    uint32_t off;       /* in the value: a bit of this byte flips, */
    bool is_unreadable; /* or its sector gives errors */
};

/* `s` is open in `dir`. False: that byte is in no page file, for the value is plain or shorter, or
 * its page is still in the store's buffer. */
bool page_damage_plant(struct store_mem_disk *d, const char *dir, struct store *s,
                       struct page_damage damage);
/* Returns the inode that page_damage_plant would damage, without a new reference, or NULL. */
const struct store_file *page_damage_inode(struct store_mem_disk *d, const char *dir,
                                           struct store *s, struct page_damage damage);
/* Any byte of a value that has pages, and either kind. The key is in the arena. False: no value has. */
struct rng;
bool page_damage_draw(struct store *s, struct rng *rng, struct arena *a, struct page_damage *ret);

/* Cuts the file of that page off before the page, or with is_unreadable removes it. Its other links keep
 * their contents, and it gets no more pages. False: the page is in no file. */
bool page_damage_lose_file(struct store_mem_disk *d, const char *dir, struct store *s,
                           struct page_damage damage);
