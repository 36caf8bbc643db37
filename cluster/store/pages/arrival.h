/* SPDX-License-Identifier: Apache-2.0 */
/*
 * arrival.h - a store has arrived from another node, and is about to replace the local one.
 *
 * The local files may have the last good copy of a page. So the rule is: while the new store has a bad
 * page, every local file that could hold it is searched before any is deleted. If the old store lists
 * the same page as bad, its garbage is left out.
 *
 * All of this waits for the disk. Nobody else may use the new store meanwhile, and it must not collect
 * garbage. Damage to the local files only limits what is found, but an error of lack.h is returned.
 */
#pragma once

#include "cluster/store/pages/damage.h"

/* Vouches that the value of this key is equal in both stores: 1, 0, or an error. `size`: of a plain
 * value; 0: it has pages. */
typedef int same_value_fn(void *arg, struct bytes key, size_t size);

#define ARRIVAL_DIRS 3

struct arrival {
    struct pages *store; /* that has arrived */
    struct pages *old;   /* may be NULL, damaged, or in use */
    /* All local directories with page files, that of `old` too. They may be absent; NULL ends the list. */
    const char *dirs[ARRIVAL_DIRS + 1];
    same_value_fn *is_same; /* for copies that no checksum can confirm; NULL: they are not used */
    void *arg;
    _Atomic bool cancel; /* any thread may set it: -ERR_CANCELED */
    /* pages_verify saves there, and counts, the pages of `old` that it can neither confirm nor rule out.
     * NULL: it does not. */
    const char *unconfirmed_dir;
    unsigned n_unconfirmed;
};

/* For a store that has arrived without its page files. Links local files into it, and points its maps to
 * the same pages there (README.md, Rules for adoption). Files that the maps of `old` cover are not read.
 * *ret_bytes: of the pages that were found. pages_verify must follow.
 *
 * It takes about 200 MiB of memory at most. If there are other files, the pages are sorted, which may take
 * 78 bytes each on the disk for a while, and 150 MiB of memory for 10 TB of them. */
NODISCARD int pages_adopt(struct arrival *a, uint64_t *ret_bytes);

/* A file with gaps has no identity for later transfers, so they must save at least one part in so many. */
#define GAPS_PART 16

/* *ret_files: the files that the store still needs (file_list.h, sorted, names only); they may be added
 * to its directory while it is open. *ret_gaps: at most gaps_max struct file_gap, in order, which name
 * parts of them that it does not need. */
NODISCARD int pages_list_missing(struct arrival *a, unsigned gaps_max, GArray **ret_files,
                                 GArray **ret_gaps);

/* Reads the pages and blobs that have arrived, repairs the bad ones from the local files, lists the rest
 * as damaged, and flushes. Of files that it shares with `old`, it reads only the pages that `old` does not
 * have in the same place or knows to be bad, and the blobs that `old` has repaired. */
NODISCARD int pages_verify(struct arrival *a);

/* After that: is a plain value still damaged, under whose key `old` has a readable one? */
bool pages_lack_plain_value(const struct arrival *a);
