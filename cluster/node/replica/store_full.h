/* SPDX-License-Identifier: Apache-2.0 */
/*
 * store_full.h - a state store that met a full disk.
 *
 * space.h keeps a reserve so that this does not happen, but another program may take it. RocksDB
 * then refuses every batch and flush until it is opened again, though what it holds can still be
 * read. Nothing is lost by opening it again: the log has all that was not flushed (compact.h), on
 * disk and in the core's memory, and the missing entries are applied from there.
 *
 *   flush failed:  STORE_FULL: no write is taken, no flush is tried, and reads go on.
 *   batch failed:  AWAITS_SPACE: the replica falls silent as if its process had been stopped,
 *                  and waiting requests are told to ask another one. Its votes and log stay.
 *   room again:    the replica pauses while a job reopens the store (REOPENING). It then applies what
 *                  is missing, goes on, and flushes. If the disk is full again, it awaits space once
 *                  more, perhaps without a store.
 */
#pragma once

#include "cluster/node/replica/group.h"

void store_full_flush_failed(struct group *g); /* or a checkpoint, which begins with one */
void store_full_apply_failed(struct group *g);
/* Each housekeeping: begins to end the outage if there is room. Not between collect and apply. */
void store_full_house(struct group *g);
