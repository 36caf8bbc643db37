/* SPDX-License-Identifier: Apache-2.0 */
/*
 * copy_finder.h - decides which keys of a shard a backup stores as copies (moment.h).
 *
 * Of the keys that share a body, the one with the lowest version is the source. So if the base has any of
 * them, it has the source, and a new clone adds no data. Errors are the sorter's (sorter.h).
 */
#pragma once

#include "cluster/backup/moment.h"

struct found_copy {
    struct moment_row row;
    bool adjacent; /* no key lies between the copy before and this one */
};

struct copy_finder;

struct copy_finder *copy_finder_create(void);
void copy_finder_destroy(struct copy_finder *f);
/* First all rows of the shard in order, as they are read with BODY_NAMES. */
NODISCARD int copy_finder_add(struct copy_finder *f, const struct moment_row *row,
                              struct errmsg *msg);
/* Then the copies in order; each lives until the next call. 1: there is none. */
NODISCARD int copy_finder_next(struct copy_finder *f, struct found_copy *ret, struct errmsg *msg);
