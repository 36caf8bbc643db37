/* SPDX-License-Identifier: Apache-2.0 */
/* init_repeat.h - lets `raftfsctl init --ssh` be given again, after it has made all, some or none of its files. */
#pragma once

#include "cluster/setup/cluster_init.h"

/* Looks at o->dir, for a request with `is_repeatable` that lists its nodes.
 *   1            the cluster exists, and is the one asked for
 *   0            it is still to be made; what an interrupted cluster_init left has been removed
 *   -ERR_EXISTS  the directory holds something else */
NODISCARD int init_repeat(const struct cluster_init *o, struct errmsg *msg);
