/* SPDX-License-Identifier: Apache-2.0 */
/* cmd_group.h - `group create` and `group join` as a step of `balance auto`. */
#pragma once

#include "cluster/ctl/ctl.h"

/* Gives a cluster in which no group has joined as many groups as a new one gets, and starts to move all shards to
 * them. It uses existing groups that have enough replicas, so it can be repeated after a failure. Prints only to
 * standard error, and returns an exit status. */
int group_add_first(struct ctl *ctl, struct client *client);
