/* SPDX-License-Identifier: Apache-2.0 */
/*
 * request.h - a request that waits: for its entry, for a read point, or for a key to change.
 *
 * A request is counted against its connection and the node from create to destroy. Its holder
 * answers it once and destroys it; request_fail does both. A request with token 0 is the node's own
 * (a session's expiry): its answer goes nowhere.
 */
#pragma once

#include "cluster/node/link/conn.h"

/* A handler of requests returns 0 (answered, or parked), an error that its caller answers, or this:
 * the body does not decode, which also ends the connection. */
#define MALFORMED (-1000)

struct request {
    struct node *node;
    uint64_t token, id;
    unsigned type;
    uint32_t gid;  /* of the group that it was given to */
    bool anywhere; /* a read that a follower may serve */
    bool monitors; /* as its connection */
    bool tried;    /* a read that has been evaluated before (replica/cold_read.h) */
    unsigned released_by;  /* a bit for each stage that has resumed it (write/stage.h) */
    struct parked *parked; /* while it waits at a stage; else NULL */
    uint64_t
        lock_until;   /* tick; 0: it has met no lock, else its patience with locks (lock_queue.h) */
    uint64_t change;  /* of clients' keys, that no entry has yet (invalidate.h); 0: none */
    struct buf *body; /* encoded message; NULL for a proposal, whose bytes are in the log */
    uint64_t lease_term;    /* of a read without a read point (leased_read.h); else 0 */
    uint64_t began_ns;      /* when it came */
    struct histogram *time; /* where its time is counted at the end; NULL: nowhere */
    /* Of a loan (replica/loan.h), which hears of the end by a call; else NULL. */
    void *own;
    void (*on_end)(void *own);
};

/* NULL: a bound is reached; answer ERR_BUSY. c is NULL for a request of the node's own. */
struct request *request_create(struct node *n, struct conn *c, uint64_t id, unsigned type,
                               struct bytes body);
void request_destroy(struct request *r);
/* It has to wait: it keeps its body (buf_share), if that was not done. False: too much waits already. */
NODISCARD bool request_keep(struct request *r, struct bytes body);
/* Turns r into the request that its body contains. Views of the old body become invalid. */
void request_unwrap(struct request *r, unsigned type, struct bytes inner);
/* Answers with a message of `type` whose body is already encoded. */
void request_answer(struct request *r, unsigned type, struct bytes body);
void request_fail(struct request *r, int err, uint32_t leader, const char *detail);
/* Serves the request as if it came now; r is gone then. */
void request_serve(struct request *r);
