/* SPDX-License-Identifier: Apache-2.0 */
/*
 * listings.h - guesses which names a program will look up next, from the directories that it has listed.
 *
 * Programs go through a directory in the order of the listing, of the inode numbers (fts(3), cp) or of the names. The
 * guess follows whichever of these puts the last two lookups closest together. No answer to the kernel comes from here, so
 * a listing may be old or incomplete.
 *
 * Pure; one thread at a time.
 */
#pragma once

#include "cluster/base/bytes.h"

/* Beyond either, the least recently used listing is dropped. */
#define LISTINGS_MAX       256
#define LISTINGS_NAMES_MAX 131072
#define LISTINGS_IDLE_NS   UINT64_C(60000000000)

/* The offset that follows the result of a READDIR; 0 if that is empty. */
uint64_t dirents_end(struct bytes dirents);

struct listings;

struct listings *listings_create(void);
void listings_destroy(struct listings *all);

/* Takes the result of a READDIR at this offset. It replaces the names from before the directory's last lookup. */
void listings_add(struct listings *all, uint64_t dir, uint64_t offset, struct bytes dirents,
                  uint64_t now_ns);
/* True if the name was listed, and this is its first lookup since. */
bool listings_note_lookup(struct listings *all, uint64_t dir, const char *name, uint64_t now_ns);
/* Right after such a lookup: at most `max` names that should follow it. They are valid until the next call. */
unsigned listings_guess(struct listings *all, uint64_t dir, unsigned max, const char **ret);
/* Drops the idle listings; true if there were any. */
bool listings_expire(struct listings *all, uint64_t now_ns);
