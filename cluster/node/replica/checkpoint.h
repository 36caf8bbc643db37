/* SPDX-License-Identifier: Apache-2.0 */
/*
 * checkpoint.h - the state of a replica as files that followers can be sent (snapshot.h).
 *
 * A job (store.h) makes the checkpoint while the replica goes on applying; the checkpoint itself
 * tells the last entry that it contains. It serves every follower that needs one, until the
 * leader's log no longer reaches back to it: a follower must find the entries after it
 * there. A checkpoint costs hard links, and the files that the store would have removed meanwhile.
 * When its last user drops it, another job removes it; there is at most one for each transfer.
 * snapshots_restart removes what a crash leaves.
 *
 * Jobs run one after another, the removal last. So a user may drop the checkpoint while a job of
 * its own still reads the files.
 */
#pragma once

#include "cluster/node/replica/group.h"
#include "cluster/store/state/delta.h"

struct checkpoint {
    struct store_job job; /* makes it, later removes it */
    struct group *group;
    struct store *store;
    struct store_maker *stores;
    char *dir;
    unsigned slot, users;
    bool made; /* or failed: err */
    int err;   /* -ERR_NO_SPACE, -ERR_STALE: the log was cut behind it already */
    struct errmsg msg;
    raft_index index; /* until it is made: at least this one */
    raft_term index_term;
    uint64_t index_time;
    struct raft_conf conf; /* as of index; the newest one may not be committed */
    struct delta_offer *offer;
    uint64_t random; /* for the offer */
    uint64_t size;
};

/* Returns the checkpoint to send now, which may not be made yet. Begins a new one if need be.
 * It holds at least the entry `least`, which is applied. */
struct checkpoint *checkpoint_take(struct group *g, raft_index least);
void checkpoint_drop(struct checkpoint *c); /* when the node ends its files stay */
/* Is one being made? Then the store must stay open. */
bool checkpoint_busy(const struct group *g);
/* Called in a job: removes what an earlier run left in this slot. */
#define CHECKPOINT_SLOTS 32
void checkpoint_clean(struct store_maker *stores, const char *group_dir, unsigned slot);
