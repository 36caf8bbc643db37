/* SPDX-License-Identifier: Apache-2.0 */
/*
 * collector.h - gives back the space of deleted and overwritten values (README.md has the design).
 *
 * It works only through compactions, which change where a value lies and nothing else. It writes no
 * batch, so it cannot race with the store's owner or change what a crash leaves.
 *
 * All stores of a process share one thread for it and one figure of free space, as they share one
 * disk. They take turns, a pass each.
 */
#pragma once

#include <rocksdb/c.h>
#include "cluster/store/state/store.h"

struct collector;

/* Applies the settings for the store's size (tuning.h), now and in each pass. Keeps `usage` up to
 * date; that and db must outlive the collector. */
struct collector *collector_create(rocksdb_t *db, const char *dir, struct store_usage *usage);
/* Ends a pass under way within moments, by ending all background work of db: only closing may
 * follow. Any thread. NULL is fine. */
void collector_destroy(struct collector *c);

/* Asks for passes until nothing more is worth doing. room: bytes of the disk that they may take.
 * urgent: the disk is nearly full, so small gains count and there are no pauses.
 * background: returns at once. Otherwise the passes run on the calling thread. */
void collector_run(struct collector *c, uint64_t room, bool urgent, bool background);
