/* SPDX-License-Identifier: Apache-2.0 */
/* pool_conn.h - one connection of the pool. Private to pool.c and pool_conn.c. */
#pragma once

#include "cluster/client/impl.h"

/* The node cuts off a client for which 32 MiB lie queued (CONN_OUT_BYTES_MAX). */
#define ANSWERS_MAX MIB(24)

static_assert(ANSWERS_MAX + FRAME_BODY_MAX < CONN_OUT_BYTES_MAX, "the node can queue all answers");

struct conn {
    struct wire *dialing; /* until the hellos are exchanged; then the mux has it */
    struct mux *mux;
    const char *address; /* that was dialed */
    int fd;              /* its wire's */
    bool watched;        /* atomic: see tcp_watch */
    GList all_link;
    enum call_kind kind;
    uint64_t generation;
    bool anywhere;       /* the node may follow, and answers reads all the same */
    bool listed;         /* others may join */
    GList link;          /* in idle or parked, or in busy[kind] while listed */
    pthread_t first;     /* the thread that began its present use */
    unsigned n_calls;    /* under way */
    unsigned n_lost;     /* given up, and not answered yet */
    size_t answer_bytes; /* the most that may come for those under way */
    size_t lost_bytes;   /* the same for the lost */
    uint64_t silent_ns;  /* when it was dialed, or its last call gave up */
    struct ticket ping;
    _Atomic uint64_t position, advanced_ns; /* of pool_advanced_ns */
};

/* --- The caller does not hold the client's lock. --- */

/* Resumes a parked connection to the call's node, or dials a new one, and waits until the node answers.
 * Returns 0 or a code of err.h. If the node stays silent, the connection may be parked. */
NODISCARD int pool_conn_open(struct client *c, struct client_call *call, struct wire_dial *dial,
                             uint64_t deadline_ns, struct client_cancel *cancel, struct conn **ret,
                             struct errmsg *msg);
void pool_conn_close(struct client *c, struct client_node *n, struct conn *x); /* x may be NULL */
void pool_conn_close_all(struct client *c, struct client_node *n, GQueue *conns);

/* --- The caller holds the client's lock. --- */

/* Frees the room of lost calls whose answers have arrived since. */
void pool_conn_count_late(struct conn *x);
/* Whether a connection without calls would admit any call, in spite of its lost ones. */
bool pool_conn_has_room(const struct conn *x);
/* Keeps a silent connection for pool_conn_open. Returns one that the caller must close, or NULL. */
struct conn *pool_conn_park(struct client_node *n, struct conn *x);
