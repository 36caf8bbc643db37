/* SPDX-License-Identifier: Apache-2.0 */
/*
 * init_address.h - the corrected `init --ssh` after a mistyped address.
 *
 * The other machines have begun without that node, and may have data. So the cluster stays, and the node gets its new
 * address as by `node address`. Should it have run after all, its peers refuse the empty directory (base/identity.h).
 */
#pragma once

#include "cluster/setup/init_repeat.h"

/* Gives each of these nodes the address that it has in `o`, in the running cluster and in the files. Afterwards the
 * cluster is the one asked for. It can be repeated, prints progress and errors, and returns an exit status. */
int init_address_correct(const struct cluster_init *o, const struct init_moved *moved);
