/* SPDX-License-Identifier: Apache-2.0 */
/*
 * readiness.h - whether a roll may begin, and whether it may go on to another node.
 *
 * A drained node is an error, unless it is the claimed one. Both calls block.
 */
#pragma once

#include "cluster/ctl/ctl.h"
#include "cluster/ctl/roll/claim.h"

/* The cluster must be well, unless an earlier roll is unfinished, which may be the cause. Prints the
 * findings that are in the way. */
NODISCARD int readiness_check(const struct ctl *ctl, struct client *c, const struct claim *earlier,
                              struct errmsg *msg);
/* Waits until all nodes answer and any one may stop, and prints the progress. -ERR_TIMEOUT: no replica has gained for
 * ctl->timeout_s. */
NODISCARD int readiness_await(const struct ctl *ctl, struct client *c, uint32_t claimed,
                              struct errmsg *msg);
