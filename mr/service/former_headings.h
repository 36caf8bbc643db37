/* SPDX-License-Identifier: Apache-2.0 */
/*
 * former_headings.h - the headings (mr/task/builtin/headings.h) of an incremental job with legacy tables. Pure.
 *
 * The old way of reading kept the quotes of a name that follows a space, as in `"id", "price"`. Such headings
 * are read again after the conversion. The former ones then only give the order of the columns, since the file
 * that has decided it may be gone.
 */
#pragma once

#include "cluster/base/arena.h"
#include "cluster/base/err.h"

/* False if these names are the same in both ways of reading. */
bool former_headings_are_quoted(struct bytes former);

/* Puts the names of *headings into the order of `former`; the result is in the arena. A side that has no names
 * in one of the two stays as it is. -ERR_FORMAT: a side has other columns. -ERR_CORRUPT */
NODISCARD int former_headings_apply(struct bytes former, struct arena *a, struct bytes *headings);
