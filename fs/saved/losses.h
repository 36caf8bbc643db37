/* SPDX-License-Identifier: Apache-2.0 */
/*
 * losses.h - the closed files that have lost data which no fsync(2) has reported.
 *
 * It keeps at least the last LOSSES_MAX, and forgets older ones. The owner serializes the calls.
 */
#pragma once

#include "fs/saved/records.h"

#define LOSSES_MAX 65536

struct losses {
    GHashTable *recent, *older; /* sets of struct saved_loss */
};

void losses_init(struct losses *l);
void losses_finish(struct losses *l); /* removes the records */

/* error: a negative errno. */
void losses_add(struct losses *l, struct saved *saved, uint64_t ino, int error);
/* Takes ownership of a record that an earlier process has left. */
void losses_inherit(struct losses *l, struct saved_loss *record);
/* The file's error, or 0. */
int losses_find(const struct losses *l, uint64_t ino);
void losses_remove(struct losses *l, uint64_t ino);
