/* SPDX-License-Identifier: Apache-2.0 */
/*
 * private_store.h - the private store of a mount (raftfs(1)) as the contents of a new cluster: raftfsctl init
 * --from.
 *
 * Each new node gets a copy of the store's newest replica, made as for a rescue (rescue.h). Nothing that was
 * acknowledged is lost, for all replicas are at hand. The store is not changed, and cannot be mounted while it
 * is open here.
 */
#pragma once

#include "cluster/setup/cluster_init.h"

struct private_store;

/* -ERR_LOCKED: it is in use; -ERR_CONFIG: it is no private store; -ERR_CORRUPT. All with text. */
NODISCARD int private_store_open(const char *dir, struct private_store **ret, struct errmsg *msg);
void private_store_close(struct private_store *s);
DEFINE_CLEANUP(struct private_store *, private_store_close)

/* Sets the shards, groups and fill of `o`, which the store must outlive. */
void private_store_fill(struct private_store *s, struct cluster_init *o);
