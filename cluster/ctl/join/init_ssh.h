/* SPDX-License-Identifier: Apache-2.0 */
/* init_ssh.h - init --ssh: checks the machines, creates the cluster unless it exists, and has them join. */
#pragma once

#include "cluster/ctl/join/deploy.h"
#include "cluster/setup/machine.h"

/* `list` has the nodes of `request`, or gets those of its `local`. Prints progress and errors, and returns
 * an exit status, which is 0 once all machines have joined. */
int init_ssh(const struct deploy_options *options, const struct cluster_init *request,
             struct node_list *list);
