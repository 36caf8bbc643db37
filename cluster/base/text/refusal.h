/* SPDX-License-Identifier: Apache-2.0 */
/*
 * refusal.h - words for a request that the cluster has refused, for administrators: what, where, and what to do.
 *
 * A node gives a text of its own where it knows more than the code says. This is for all other refusals. Pure.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/err.h"

/* Sets msg to the node's `detail`, or if that is empty to a text for `err`, which has either sign and is not 0.
 * node 0: it is not known which one refused. Returns the negative code. */
int refusal_set(struct errmsg *msg, int err, uint32_t node, struct bytes detail);
