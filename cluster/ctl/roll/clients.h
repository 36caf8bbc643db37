/* SPDX-License-Identifier: Apache-2.0 */
/*
 * clients.h - the cluster's mounts during a roll: restarts those of a machine, and names the rest.
 *
 * A mount belongs to the cluster if the cluster lists its host name and mount point. So private stores, which could
 * not go back, and mounts of other clusters are left alone.
 */
#pragma once

#include "cluster/client/client.h"
#include "cluster/ctl/roll/targets.h"

struct clients;
struct clients *clients_create(void);
void clients_destroy(struct clients *all);

/* Adds those that the cluster lists now. A restarted node has forgotten its read-only mounts, so ask before that too. */
NODISCARD int clients_learn(struct clients *all, struct client *c, struct errmsg *msg);
/* Skips those that run the installed program. Prints its progress. One that does not restart is an error,
 * unless `keep_going`; then it returns how many did not. */
NODISCARD int clients_restart(struct clients *all, const struct target *t, bool keep_going,
                              struct errmsg *msg);
/* Those that clients_restart has not seen with the installed program. */
void clients_print_remaining(const struct clients *all);
