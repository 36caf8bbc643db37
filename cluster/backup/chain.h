/* SPDX-License-Identifier: Apache-2.0 */
/*
 * chain.h - a backup and those that it builds on, read as one: all keys with their values, in order.
 *
 * The newest stream says which keys there are. A value that it leaves out is in the next one that
 * has the shard, under the same key and version. All streams are read once, side by side, so the
 * memory that is needed grows with their number alone. At the end each was read to its own end, with
 * all its checksums.
 */
#pragma once

#include "cluster/backup/stream.h"
#include "cluster/base/proto/restoring.h"

/* A new full backup is made instead of a longer chain: each takes some 4 MB of memory here. */
#define CHAIN_MAX 64

struct chain;

/* The streams are the chain's from now on, in any case; the newest comes first, the last is a full
 * one. -ERR_INVALID: one does not build on the next. */
NODISCARD int chain_create(struct stream **streams, unsigned n, struct chain **ret,
                           struct errmsg *msg);
void chain_destroy(struct chain *c);
DEFINE_CLEANUP(struct chain *, chain_destroy)
const struct backup_head *chain_head(const struct chain *c); /* the newest one's */
/* Its streams, of which 0 is the newest; NULL beyond the last. */
const struct stream *chain_stream(const struct chain *c, unsigned i);
/* The next row, with its value or its source; it lives until the next call. 1: there is none, and all was read.
 * -ERR_CORRUPT and others with text. */
NODISCARD int chain_next(struct chain *c, struct moment_row *ret, struct errmsg *msg);

/* From now on chain_next never fails. It leaves out what damage has cost, and never puts an older value in
 * its place. on_damage is called for each damaged place; `stream` counts from the newest, 0. */
typedef void chain_damage_fn(void *ctx, unsigned stream, const char *text);
void chain_skip_damage(struct chain *c, chain_damage_fn *on_damage, void *ctx);
/* What was left out before the row that chain_next returned last, or before the end: ascending, and valid
 * until the next chain_next. */
const struct key_gap *chain_gaps(const struct chain *c, size_t *ret_n);
bool chain_in_gap(const struct chain *c, struct bytes key);
/* For a copy whose source is in a gap: declares it lost as well. `gap` is copied, and merged with those
 * that it overlaps. */
void chain_add_gap(struct chain *c, struct key_gap gap);
