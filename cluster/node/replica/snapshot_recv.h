/* SPDX-License-Identifier: Apache-2.0 */
/* snapshot_recv.h - the receiver's side of snapshot.h, for the files that have a part in it. */
#pragma once

#include "cluster/node/replica/snapshot.h"
#include "cluster/store/state/delta.h"

struct inspection;

/* The files that jobs write; a job may outlive the transfer. */
struct incoming {
    unsigned users;         /* the transfer and each job */
    struct snap_recv *recv; /* NULL: given up */
    struct store_maker *stores;
    char *dir;
    struct delta_writer *delta; /* of the jobs */
    int err;                    /* the first error of a job */
};

struct snap_recv {
    struct group *group;
    raft_id from;
    uint64_t link; /* conn token to acknowledge on */
    uint64_t id;
    raft_term term; /* the sender's */
    raft_index index;
    raft_term index_term;
    uint64_t index_time;
    struct raft_conf conf;
    struct incoming *in;
    const struct delta_plan *plan; /* NULL: the list of files is not written yet */
    bool plan_sent;                /* on this link */
    uint64_t offset;               /* bytes taken: written */
    uint64_t received;             /* the same, and bytes that are being written */
    uint64_t acknowledged;         /* the last offset that the sender was told */
    uint64_t promised;             /* the room that the rest of the stream will take */
    uint64_t earlier_bytes;        /* of the first plan's stream, once there is a second */
    uint64_t adopted;              /* bytes of local pages */
    bool asked; /* the sender asks where to go on: answered once no write is under way */
    bool last_received;
    bool complete;     /* all is there and durable; to be installed */
    bool installing;   /* or being verified */
    bool replaces_store; /* that has begun */
    bool is_inspected; /* its pages were read */
    uint64_t began_at, heard_at; /* ticks */
    struct inspection *inspection; /* while it is being verified; else NULL */
};

/* --- snapshot_recv.c: the state arrives --- */

char *snapshot_recv_dir(const char *group_dir); /* where it is written; the caller frees it */
/* Called in a job (store.h): removes what an earlier run was receiving. */
void snapshot_recv_clean(struct store_maker *stores, const char *group_dir);
void snapshot_recv_tick(struct group *g);
/* All of the first plan has arrived, and the transfer goes on with this one (delta_ask_deferred). */
void snapshot_recv_continue(struct group *g, const struct delta_plan *plan);
/* Bytes of the new store that were received, and that were here already. */
uint64_t snapshot_recv_bytes(const struct snap_recv *r);
uint64_t snapshot_recv_reused(const struct snap_recv *r);
/* The disk is full, and the transfer would have written `rest` more bytes, as far as is known. */
void snapshot_recv_lacks_room(struct group *g, uint64_t rest);
/* These end the transfer, and tell the sender. `keep`: the directory is still needed. */
void snapshot_recv_refuse(struct group *g, int err);
void snapshot_recv_accept(struct group *g, bool keep);

/* --- transfer_install.c: it takes the place of the store --- */

/* Begins with that if all has arrived, and the store can be closed. */
void transfer_install_if_possible(struct group *g);
/* The transfer ends: a job that is submitted after this finds the directory closed. */
void transfer_install_stop(struct snap_recv *r);
void transfer_install_store_closing(struct group *g); /* the replica's own */
