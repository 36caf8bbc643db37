/* SPDX-License-Identifier: Apache-2.0 */
/* snapshot_send.h - the state of one transfer at its sender (snapshot.h). Private to snapshot_send.c. */
#pragma once

#include "cluster/node/replica/checkpoint.h"

struct snap_send {
    struct group *group;
    raft_id to;
    struct checkpoint *checkpoint; /* NULL: it waits for its turn */
    bool announced;                /* the checkpoint is there */
    bool urgent;                   /* as of the last tick */
    bool refill;                   /* asked for by the receiver (refill.h), not by the core */
    raft_index least;              /* the state must hold this entry */
    uint64_t id;
    raft_term term;
    uint64_t link;          /* conn token, 0: none */
    bool synced;            /* the follower has named its offset on this link */
    uint64_t offset, taken; /* next byte to send; what the follower has */
    uint64_t bytes_sent;    /* on all links */
    bool last_sent, has_reuse;
    /* The files that the follower needs; NULL until it has said so on this link. */
    struct delta_selection *selection;
    uint64_t size; /* of the stream, as far as is known */
    raft_id other; /* as in the follower's last SNAP_NEED */
    uint64_t other_bytes;
    GQueue pieces;                   /* struct snap_piece: read ahead, in the order of the stream */
    uint64_t redial_at, progress_at; /* ticks */
    uint64_t give_up_at;             /* tick: it has failed, and raft is told then; 0: it runs */
    raft_index give_up_index;
    bool lacks_room; /* at the receiver */
};
