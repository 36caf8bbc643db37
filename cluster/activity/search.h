/* SPDX-License-Identifier: Apache-2.0 */
/*
 * search.h - finds the records that answer a REMOVED_FIND. Pure.
 *
 * A record matches if one of its paths is the question's `path` or a parent of it; with `below`, also if it lies
 * below. A folded record matches if it may contain such a one. Directories get renamed, so a record also matches by
 * its directory's number: `inodes` has those of the root and of the components of `path` (le64), as far as they
 * exist. Records of the last `older_s` seconds are left out.
 *
 * The answer has the last `limit` exact matches, and as many folded ones; `more` says that there are others.
 * `since` is the time of the oldest record that the node has, or 0; with `full`, the time before which it has
 * lost records for lack of space. The other fields are as in ring.h.
 */
#pragma once

#include "cluster/activity/ring.h"

#define SEARCH_LIMIT_MAX 500

struct removed_search;

bool removed_find_is_valid(const struct msg_removed_find *q);

/* q is valid, and borrowed. Records from more than keep_s before `now` count as absent. */
struct removed_search *removed_search_create(const struct msg_removed_find *q, uint64_t now,
                                             uint64_t keep_s);
void removed_search_destroy(struct removed_search *s);
ring_entry_fn removed_search_add;
/* Appends the body of the REMOVED_FOUND. */
void removed_search_answer(const struct removed_search *s, struct ring_state ring, struct enc *ret);

/* A time in nanoseconds, less so many seconds; at least 0. */
uint64_t seconds_before(uint64_t time, uint64_t seconds);
