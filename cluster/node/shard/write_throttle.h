/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write_throttle.h - a client that writes a shard faster than it can be copied waits for the copying, so
 * that the move ends with next to nothing left to copy (import.h), not with all that was written
 * meanwhile.
 *
 * The old owner's leader sees the pieces go. As long as the passes over what was written get
 * shorter by themselves, nobody waits. After some long ones, one byte may be written to the shard
 * for every two that are copied, and fewer as long as that does not make each pass half of the one
 * before. Nobody waits when no piece has gone for a while, and never for more than a second. Nothing
 * of it is in the log.
 */
#pragma once

#include "cluster/node/write/stage.h"

extern const struct replica_part throttle_part;

/* A piece of so many bytes goes to the new owner. */
void throttle_piece(struct throttle *p, unsigned shard, size_t bytes, bool ends_pass);
/* Delays only transactions that write to this group alone. */
stage_fn throttle_admit;
