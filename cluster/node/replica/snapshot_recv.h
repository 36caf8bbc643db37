/* SPDX-License-Identifier: Apache-2.0 */
/* snapshot_recv.h - what the other snapshot files need of the follower's side. */
#pragma once

#include "cluster/node/replica/snapshot.h"

/* Takes up a transfer that a restart interrupted; it goes on when its sender asks. False: there is
 * none. */
bool snapshot_recv_resume(struct group *g);
/* Called in a job (store.h): removes what an earlier run was receiving. */
void snapshot_recv_clean(struct store_maker *stores, const char *group_dir);
void snapshot_recv_tick(struct group *g);
