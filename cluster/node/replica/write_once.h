/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write_once.h - the pages of a large entry are written once: the log puts them into a side file
 * (store/wal/wal.h), and the store takes that file for a page file (store/pages/pages.h).
 *
 * The store may take only what is durable. So such an entry waits for this node's own log write before
 * it is applied, although a majority has it. If that takes long, or anything else is amiss, the store
 * copies the pages as it does for any other entry. Nothing here affects the state.
 */
#pragma once

#include "cluster/node/part.h"
#include "cluster/store/wal/wal.h"

extern const struct replica_part write_once_part;

/* The entry is about to be logged as `to`: adds its ranges, if it has enough pages. */
void write_once_plan(struct group *g, const struct raft_entry *e, struct wal_entry *to);
/* For wal_options.placed; `node` is a struct node. */
void write_once_placed(void *node, const struct wal_placement *p);

/* The first entry that must wait for the log; UINT64_MAX: none. The replica is touched when that
 * changes. */
raft_index write_once_awaited(const struct group *g);
/* Around the applying of these entries: offers their pages to the store. */
void write_once_begin(struct group *g, const struct raft_entry *e, unsigned n);
void write_once_end(struct group *g);
