/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot.h - a follower that is too far behind gets the leader's state (Raft paper, section 7).
 *
 * Leader: it reads a checkpoint of the store (checkpoint.h) as one byte stream and sends it in
 * chunks over a link of its own, at most a window beyond what the follower has taken. All
 * transfers of the node are paced together (pace.h), and SNAP_SENDS_MAX run at once.
 * Neither limit applies to an urgent transfer (transfer_policy.h).
 * The first chunk of each connection is empty: the SNAP_ACK to it names the offset from which to go
 * on. So no byte is sent twice after a broken connection.
 *
 * The stream is a delta (cluster/store/state/delta.h): a list of files, then those that
 * the follower lacks. The follower keeps every file that has arrived (transfer_cleanup.h). So a
 * transfer that begins again, because either side has restarted or the log was cut meanwhile, sends
 * only what is new, and each such round is shorter as long as clients write more slowly than it
 * runs.
 *
 * A delta comes as two streams. The first has all but the page files. The follower points the maps in it
 * to its own pages (cluster/store/pages/arrival.h), and closes the link. On the next one it asks the same
 * checkpoint for the pages that it still lacks. If they do not fit, see transfer_room.h.
 *
 * The transfer ends when the follower has installed the state, refuses it, or takes nothing for
 * SNAP_IDLE_MS. Until then, never longer, the leader keeps the log behind the checkpoint in memory
 * (within bounds, node_config.log_hold_bytes).
 *
 * Follower: it writes the stream beside its store. When all is there: fsync, close the old store,
 * rename over it, open, tell the core, whose next ready resets the log. A crash before the rename
 * leaves the old state, and the files that have come in, which the next transfer reuses. A crash after
 * the rename leaves a store ahead of the log, which is a legal state (group.h).
 *
 * A damaged replica takes a state only from the member that it has chosen (refill.h). It reuses only
 * the pages of its store, verifies what has arrived, and is rebuilt with it (rebuild.h).
 *
 * All of this but the sending waits for the disk, so jobs do it (store.h), one after another. If a
 * transfer ends while a job of it is under way, it lets go of what the job works on, and the end of
 * the job frees that.
 */
#pragma once

#include "cluster/node/replica/group.h"

#define SNAP_SENDS_MAX    2   /* transfers of a node at once; further followers wait for their turn */
#define SNAP_WINDOW       4u  /* chunks that a transfer has at least, however many run */
#define SNAP_DELTA_WINDOW 32u /* and at most: 800 MB/s at a round trip of 20 ms */
#define SNAP_IDLE_MS      20000

/* At the start: removes the unfinished store that an earlier run was receiving, and the checkpoints
 * that it was sending. */
void snapshots_restart(struct group *g);

/* --- leader --- */
void snapshot_send(struct group *g, raft_id to);
/* The same at any member, for a replica that has asked (refill.h). The state holds the entry `least`.
 * Called for each of its asks, which shows that it is still there. */
void snapshot_refill(struct group *g, raft_id to, raft_index least);
void snapshot_refill_stop(struct group *g, raft_id to); /* it does not want the state any more */
bool snapshot_refills(const struct group *g, raft_id to);
bool snapshots_refill_any(const struct group *g); /* or pauses after a failed attempt */
/* That node has no room (transfer_room.h): a transfer to it that is not under way waits so long. */
void snapshot_postpone(struct group *g, raft_id to, uint64_t ticks);
void snapshots_tick(struct group *g); /* also the follower's time-out */
/* Leadership is gone. Transfers that have begun go on until the term ends: a leader that steps down
 * for want of a majority has no successor, and what it sends is committed. */
void snapshots_stop(struct group *g);
void snapshots_free(struct group *g); /* before the replica is freed */
/* The log behind this entry is still needed for a transfer, up to *ret_bytes; 0: no transfer. */
raft_index snapshots_hold(const struct group *g, uint64_t *ret_bytes);

struct snapshot_progress {
    /* Bytes that the follower has taken, and all that this transfer has to send. total is 0 until
     * the checkpoint is made, and shrinks when the follower says which files it has. */
    uint64_t sent, total;
    bool waiting; /* for its turn, or to be repeated after a failure */
    bool lacks_room; /* the follower does */
};
/* False, and *ret untouched: this replica has no transfer to that node. */
bool snapshot_progress(const struct group *g, raft_id to, struct snapshot_progress *ret);

/* Keeps the leadership here while a transfer runs: another leader has other files. */
extern const struct replica_part snapshot_part;

void snapshot_link_up(struct conn *c);
void snapshot_link_down(struct conn *c);
int serve_snap_ack(struct conn *c, uint64_t id, struct bytes body);
int serve_snap_need(struct conn *c, uint64_t id, struct bytes body);
int serve_snap_need_parts(struct conn *c, uint64_t id, struct bytes body);

/* --- follower --- */
int serve_snap_delta(struct conn *c, uint64_t id, struct bytes body);
void snapshot_recv_drop(struct group *g);
/* For `status`: bytes taken so far. False: nothing comes in. */
bool snapshot_incoming(const struct group *g, uint64_t *ret_bytes);
/* All of a state is here, so its sender is not needed any more. */
bool snapshot_has_arrived(const struct group *g);
