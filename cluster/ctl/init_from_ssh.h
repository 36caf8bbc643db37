/* SPDX-License-Identifier: Apache-2.0 */
/*
 * init_from_ssh.h - init --from --ssh. A bundle carries no data, so the cluster begins with the nodes of this
 * machine. The others are added as by `node add --ssh`, and get the data from those. Each step can be repeated.
 */
#pragma once

#include "cluster/ctl/ctl.h"
#include "cluster/ctl/join/init_ssh.h"

/* As init_ssh, for a request with `fill`. `texts` are the values of --node that `list` was parsed from, or NULL. */
int init_from_ssh(const struct ctl *ctl, const struct deploy_options *options,
                  const struct cluster_init *request, const struct node_list *list, char **texts);
