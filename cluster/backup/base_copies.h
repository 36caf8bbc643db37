/* SPDX-License-Identifier: Apache-2.0 */
/*
 * base_copies.h - which keys are copies in the base of an incremental backup. The base has no value under
 * such a key, so the new backup must store it once the key is no copy any more.
 *
 * Reads only the sections that have copies, and nothing for a shard that shares no values.
 */
#pragma once

#include "cluster/backup/stream.h"

struct base_copies;

/* `paths`: the files of the base and of what it builds on, the newest first, and then NULL. Some may be
 * missing at the end. `key` may be NULL. All arguments are borrowed. */
struct base_copies *base_copies_create(const struct backup_head *base, const char *const *paths,
                                       const struct backup_key *key);
void base_copies_destroy(struct base_copies *b);
/* Keys must not descend. Also true if a file is missing or damaged: it is always right to store a value. */
bool base_copies_may_have(struct base_copies *b, struct bytes key);
