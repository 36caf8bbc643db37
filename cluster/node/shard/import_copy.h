/* SPDX-License-Identifier: Apache-2.0 */
/*
 * import_copy.h - copies the pages of an incoming shard, or one pass over it (kv/shard/export.h).
 *
 * Several pieces are pulled, and several are committed, at once. A piece is in flight until all voters
 * that answer have it, so the window (replica/pace.h) fits the slowest link and disk among them.
 *
 * The state machine checks only the number of a STAGE. So two rules here ensure that no row is left out:
 *   - A piece is logged only if it begins at the cursor behind the one that was logged before it.
 *   - A run takes its first cursor and number from the state, once all earlier STAGEs are applied.
 *
 * Shards of more than one piece come to a node in turn, whatever their groups. That bounds the memory,
 * and several at once would be no faster.
 */
#pragma once

#include "cluster/node/replica/group.h"
#include "cluster/node/replica/pace.h"

/* It lives within one leadership, and must not move in memory. */
struct import_copy {
    /* Set by the owner. Neither callback is called from inside a function of this header. */
    struct group *group;
    struct msg_shard_move move; /* peer: the old owner */
    void (*on_piece)(struct import_copy *c, const struct msg_shard_piece *p); /* it is logged */
    void (*on_end)(struct import_copy *c, int err); /* of the run; 0: all its pieces are applied */
    bool catches_up; /* with the shard's writers, so it never pauses */
    bool is_frozen;  /* nobody serves the shard, so nothing holds it up */

    /* For the owner to read. */
    enum { COPY_IDLE, COPY_STARTS, COPY_PULLS, COPY_DRAINS } state;
    uint64_t time, as_of; /* of the last piece, for INSTALL */

    /* Private. */
    raft_index barrier;         /* no STAGE of this shard comes after this entry */
    struct enc cursor;          /* of the next piece to be logged, */
    uint64_t seq;               /* and its number */
    bool is_amid;               /* the last piece did not end a pass */
    bool is_streaming;          /* the old owner knows where the next pull goes on */
    GQueue pulls, staged;       /* struct piece, oldest first */
    struct delay_window window; /* bytes */
    uint64_t in_flight;
    uint64_t probe_at; /* tick of the next pull without room */
};

void import_copy_init(struct import_copy *c); /* after the owner has set its fields */
void import_copy_finish(struct import_copy *c);

/* Starts a run. If all is staged already, the run only learns `time` and `as_of`. */
void import_copy_start(struct import_copy *c);
/* Pulls what window and pace allow. For each tick and round; it does not change the core. */
void import_copy_poll(struct import_copy *c);
bool import_copy_has_all(const struct import_copy *c);
void import_copy_end_turn(struct import_copy *c);        /* if it has the node's turn */
unsigned import_copy_share(const struct import_copy *c); /* of the nodes that the move loads */
