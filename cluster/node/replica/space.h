/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space.h - a disk that fills up must cost service, never data.
 *
 * The log allocates one segment ahead (wal.h). If that fails, or less than the reserve is free (two
 * segments and one flush; with large stores 1 % of the disk), the leader hands over to a member
 * with room (member/fitness.h). If it leads on, or leads again, it refuses transactions that could
 * grow the store (ERR_NO_SPACE). It still takes transactions that delete and write little, counts
 * and marks, sessions and reads: files are removed with them, and a client needs them to begin. The
 * same goes for parts of transactions over several groups. The groups are flushed, so that deleted
 * data gives its space back and old segments can be used again.
 *
 * That takes a while, and of a small file it may not happen soon. So what transactions remove or
 * replace is counted, and as much may be written at once, out of the reserve. Half of a flush is
 * lent at a time, and only while there is room for a flush.
 *
 * If the log runs out of room all the same, its write fails cleanly and is tried again each second.
 * Until it succeeds, this node acknowledges nothing and takes no write, and a leader steps down
 * like one whose disk hangs.
 *
 * Old segments that are kept for other members (catchup.h) count as free space everywhere. They take
 * at most the node's share of the disk, and go long before the reserve is reached.
 *
 * Other programs may fill the disk to the last byte: see ballast.h.
 */
#pragma once

#include "cluster/node/impl.h"

void space_opened(struct node *n); /* after the log and the stores are open */
void space_tick(struct node *n);
void space_house(struct node *n);
void space_log_full(struct node *n); /* the log's write found no room */
/* Bytes were just applied. They count as used until the next look at the disk, or a fast writer
 * could use up the reserve before it. logged: they take space in the log, too. */
void space_taken(struct node *n, uint64_t bytes, bool logged);
bool space_refuses(const struct node *n); /* growth is refused */
bool space_paused(const struct node *n);  /* the log waits for room: no write at all */
/* Soon growth will be refused: what can be done without must go (pinned_view.h). */
bool space_is_short(const struct node *n);
uint64_t space_bytes_written(const struct msg_txn *t); /* the size of the values that it writes */
/* May the group, which is led here, take this transaction, or this part of one (others may be in
 * other groups)? 0: yes. -ERR_NO_SPACE. -ERR_BUSY: soon, or another leader may take it.
 * STORE_MISS, as in cold_read.h. */
NODISCARD int space_check(struct group *g, const struct msg_txn *t, bool part);
/* The same for a batch or a part of one, and for TAKE, CLEAN and RETURN (base/proto/delegation.h). A batch
 * was acknowledged already, so it may use the reserve while a flush still fits. 0, -ERR_BUSY or
 * STORE_MISS. */
NODISCARD int space_check_owed(struct group *g, const struct msg_txn *t);
/* Is there room for a flush of the usual size, as far as is known? A flush that fails costs
 * an outage (store_full.h), so none is begun without room. */
bool space_for_flush(const struct node *n);
bool space_for_opening(const struct node *n); /* of a store */
bool space_for(const struct node *n, uint64_t bytes); /* and then still for a flush */
#define SPACE_UNKNOWN UINT64_MAX
uint64_t space_free(struct node *n);  /* SPACE_UNKNOWN: the disk does not tell */
uint64_t space_room(struct node *n);  /* how much of that clients may fill; or SPACE_UNKNOWN */
uint64_t space_total(struct node *n); /* the disk's size; 0: not told */
/* What its replicas could hold, once the log has its usual size and all garbage is collected. */
uint64_t space_size(struct node *n);
