/* SPDX-License-Identifier: Apache-2.0 */
/* manual_mode.h - for commands by which an administrator places data, instead of the planner. */
#pragma once

#include "cluster/ctl/ctl.h"
#include "cluster/survey/balance_status.h"

/* Switches to manual, and waits until the planner's shard moves are cancelled. notify: says so on
 * standard error. Returns an exit status; errors are printed, after `what`. */
int manual_mode_enter(struct ctl *ctl, struct client *c, const char *what, bool notify);

/* As balance_status_ask, but gives a new leader of group 0 a few seconds to learn the sizes of the shards. */
NODISCARD int manual_mode_ask_sizes(struct client *c, uint64_t deadline_ns,
                                    struct balance_status **status, struct errmsg *msg);

/* -ERR_NO_SPACE, with text: the shards that `next` gives to some node do not fit there, so their move would
 * never end. 0 also if the sizes are unknown. */
NODISCARD int manual_mode_check_space(struct client *c, const struct balance_status *s,
                                      const struct msg_config_reply *next, struct errmsg *msg);
