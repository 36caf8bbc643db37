/* SPDX-License-Identifier: Apache-2.0 */
/*
 * blob_collector.h - gives back the space of dead values in RocksDB's tables and blob files
 * (README.md has the design).
 *
 * It works only through compactions, which change where a value lies and nothing else. It writes no
 * batch, so it cannot race with the store's owner or change what a crash leaves.
 */
#pragma once

#include <rocksdb/c.h>
#include "cluster/store/state/slow_scans.h"
#include "cluster/store/state/store.h"

struct blob_collector;

/* Applies the settings for the store's size (tuning.h), now and in each pass. Keeps the store's
 * usage up to date; it, db and scans must outlive the collector. */
struct blob_collector *blob_collector_create(rocksdb_t *db, const char *dir, struct store *store,
                                             struct slow_scans *scans);
/* Ends a pass under way within moments, by ending all background work of db: only closing may
 * follow. Any thread. NULL is fine. */
void blob_collector_destroy(struct blob_collector *b);
/* As collector_run. */
void blob_collector_run(struct blob_collector *b, uint64_t room, bool urgent, bool background);
/* As collector_ask. */
void blob_collector_ask(struct blob_collector *b);
