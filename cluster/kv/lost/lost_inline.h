/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lost_inline.h - gives up a large inline value that no replica can read.
 *
 * Such a value is lost together with its version, so it cannot be patched, kept for a snapshot or moved.
 * KV_CMD_ABANDON replaces it by a body of the same size whose pages are all lost, with a new version.
 * The marks see that body with VERSION_LOST (value.h). The old bytes are gone then, even if the disk's
 * error passes.
 *
 * This concerns file blocks of 16,375 to 16,383 bytes. Without the version, a backup cannot tell
 * whether such a block has changed, so it leaves a gap even if its chain has the block.
 */
#pragma once

#include "cluster/kv/kv.h"

/* The command for the first lost value in [lo, hi) that can be given up; its key is in the arena. The
 * bounds are client keys of one shard. False: there is none. It may wait for the disk. */
bool kv_find_lost_inline(struct kv *kv, struct bytes lo, struct bytes hi, struct arena *a,
                         struct msg_abandon *ret);
