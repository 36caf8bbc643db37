/* SPDX-License-Identifier: Apache-2.0 */
/*
 * inline_damage.h - keeps a transaction that needs a damaged inline value out of the log.
 *
 * A large value from before BODIES is damaged together with its version. An entry that compares, reads or
 * patches it, or keeps it for a snapshot, cannot be applied. Nor can one that needs
 * the bytes of a damaged body. If no replica has the value, that stops the
 * group for good. This goes by the damage that the leader knows of, and may refuse more than it must.
 */
#pragma once

#include "cluster/kv/kv.h"

/* For a transaction that has passed kv_check. 0, STORE_DAMAGED or STORE_LOST. While the store lists
 * damage, it may wait for the disk. */
NODISCARD int kv_check_inline_damage(struct kv *kv, const struct msg_txn *t);
