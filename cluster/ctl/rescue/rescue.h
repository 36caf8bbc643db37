/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rescue.h - makes the data directory of a new cluster of one node from that of a stopped node, when
 * most of its cluster is lost for good.
 *
 * Each replica is copied, and all that the log holds is applied to it: an entry that was not
 * committed does no harm, one that was acknowledged must not be left out. Then commands are applied
 * as a leader would have logged them, and a new log begins behind them. So the node finds an
 * ordinary state when it is started, and nothing in it knows of a rescue. What the commands settle:
 *
 *   members        This node is the only voter of each group. All others are removed, so their ids
 *                  are never used again. The cluster's identity is a new one; theirs fits it not.
 *   sessions       All are closed, so the locks of their mounts and their write delegations go as if
 *                  these had died.
 *   records        All but those of snapshots are removed: the last backup and scrub were those of
 *                  another cluster.
 *   groups         A group without a replica here begins again, empty, if shards belong to it.
 *   shards         Each is served by the group here that has the newest whole copy of it, and a new
 *                  configuration says so; nothing is on its way any more. If there is none, the
 *                  group that should own it serves what it has, maybe nothing; `lost` counts these.
 *                  In such a shard, keys whose large value is missing are deleted.
 *   snapshots      One stays if it is listed and every shard has its mark. Then it is complete, even if
 *                  the live keys are not. A lost shard has no marks. Numbers jump ahead.
 *   pages          Bad ones stay bad, and those of an absent or short page file become so.
 *   transactions   One that is prepared here ends as its coordinator's group, which is here, too, has
 *                  decided; what that did not decide is aborted, as ever.
 *
 * The replicas of several groups may lag by different amounts, and a later leader may have named
 * things after what is missing here. So terms jump far ahead, for transactions are named by them,
 * and so do the numbers of mounts, of which inode numbers are made; and entries of group 0, which
 * name sessions, go on behind all that other groups have heard of. Without shard 0, which has the
 * file system's own records, nothing is made.
 * A transaction over two groups of which one replica lags may be found half done.
 *
 * A store that was put aside (`<gid>.damaged`) is used only if the group's own one does not open, or
 * ends earlier even with the log. It may be one that differed, or one that a release up to 0.5.0 could
 * not open.
 */
#pragma once

#include "cluster/base/err.h"
#include "cluster/base/identity.h"
#include "cluster/base/limits.h"
#include "cluster/setup/cluster_init.h"

struct rescue_group {
    uint32_t gid;
    bool found, votes, suspect;
    bool from_aside; /* its store had been put aside, so it may differ from the others' */
    uint64_t index, term, time; /* of the last entry */
};

struct rescue_report {
    struct rescue_group groups[GROUPS_MAX + 1]; /* that are there, or are needed */
    unsigned n_groups;
    uint32_t others[NODES_MAX]; /* the other members, ascending */
    unsigned n_others;
    unsigned lost;   /* shards that are empty now, or lack something */
    unsigned behind; /* shards that are as they were before another group got them */
    unsigned snapshots, lost_snapshots; /* that group 0 lists; of these, the removed ones */
    bool log_unreadable;                /* in a part that may be needed */
    unsigned patched_files; /* page files that were absent, short or partly unreadable */
    size_t damaged_values;  /* that the stores have listed; no page is read to find more */
};

/* from: the old data directory, which nobody has open, of the node that `id` names. to: has nothing
 * but an identity; wal and groups are made in it, and removed again if this fails. address: of the
 * node from now on. Errors with text. */
NODISCARD int rescue(const char *from, const struct identity *id, uint16_t shards, const char *to,
                     const char *address, struct rescue_report *ret, struct errmsg *msg);
/* The same for a cluster that begins with these voters. Each of them needs a directory made by this call from
 * the same `from`: all then have the same state. */
NODISCARD int rescue_for(const char *from, const struct identity *id, uint16_t shards,
                         const char *to, const struct cluster_init_node *voters, unsigned n_voters,
                         struct rescue_report *ret, struct errmsg *msg);
/* Removes what it has made. */
void rescue_undo(const char *to);
