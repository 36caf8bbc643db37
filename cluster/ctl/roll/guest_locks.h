/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guest_locks.h - keeps a roll from ending the locks of guests.
 *
 * A node counts the guests whose locks would not move with them: below level 11, of 0.7.0, or without another node to go
 * to. A drain waits for a short lock of those by itself, but not for one like that of a database. A lock that is taken just
 * before the drain is missed.
 */
#pragma once

#include "cluster/ctl/ctl.h"

/* Blocks until no guest of the node (0: of any) keeps a file locked. -ERR_BUSY after that many seconds. */
NODISCARD int guest_locks_await(const struct ctl *ctl, struct client *c, uint32_t node,
                                unsigned seconds, struct errmsg *msg);
