/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rescue_copy.h - copies a stopped node's state store for a rescue, whatever its page files lack.
 *
 * The copy shares the store's large files with the original where both lie on one filesystem: they
 * are never written again, only removed. The original is not changed.
 */
#pragma once

#include "cluster/store/state/store.h"

/* Copies the store in `from`, if there is one, to `to`, and opens that. Zeros stand for what is unreadable
 * of a page file, so those pages fail their checksums. *ret_patched: such files, and absent or short ones.
 * -ERR_CORRUPT, -ERR_IO ..., with text. */
NODISCARD int rescue_copy_open(const char *from, const char *to, struct store **ret,
                               unsigned *ret_patched, struct errmsg *msg);
