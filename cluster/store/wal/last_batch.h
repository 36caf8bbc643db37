/* SPDX-License-Identifier: Apache-2.0 */
/*
 * last_batch.h - the last batch of a log, which may have been torn or may be in the page cache only.
 *
 * `records` are those of a batch that is valid in its segment (format.h), sealed with `salt`.
 */
#pragma once

#include "cluster/store/wal/replay.h"
#include "cluster/store/wal/segment.h"

/* Does its side data make it a torn tail, if no batch follows it? 1, 0, or the error of a read. */
NODISCARD int last_batch_is_torn(const struct segment_pool *pool, struct bytes records,
                                 uint32_t salt, struct errmsg *msg);

/* Queues it again in `out`, joined and with its pages, but without the records of the groups that
 * `replay` has as damaged. `durable`: another batch was begun after it, so pages that cannot be read
 * may stay where they are. Else that is an error. */
NODISCARD int last_batch_again(const struct segment_pool *pool, struct bytes records, uint32_t salt,
                               const struct replay *replay, bool durable, struct enc *out,
                               struct errmsg *msg);
