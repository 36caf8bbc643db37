/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_thread.h - a thread that does the socket I/O, TLS and frame checks of busy connections.
 *
 * The loop lends a connection to a thread (net_loan.c). From link_thread_add until `returned` is set,
 * only that thread uses the connection's `tls`, `in`, `in_wanted` and `out`, and reads or writes its
 * socket. So half a frame and an unfinished TLS write move with the connection. Only the loop closes
 * a descriptor, and never while it is lent.
 *
 * A thread serves its connections in turn, READ_BUDGET bytes in each direction. It answers nothing
 * and reads no clock, so a node whose loop is stuck looks dead.
 *
 * The functions are for the loop's thread.
 */
#pragma once

#include <pthread.h>
#include "cluster/raftfsd/net_impl.h"

/* A connection is not read while its frames that wait for the loop take this much memory. */
#define INBOX_BYTES_MAX MIB(1)

/* A frame whose checksums are verified. */
struct received {
    struct frame frame;
    struct buf *memory; /* it holds the frame */
    size_t bytes;       /* allocated for this frame */
};

struct net_loan {
    struct uv_conn *conn;
    struct link_thread *thread;
    _Atomic size_t unsent; /* bytes in `staged`, `outbox` and conn->out */

    pthread_mutex_t lock; /* guards this group; never held during I/O */
    GQueue inbox;         /* of struct received */
    size_t inbox_bytes;
    GQueue outbox; /* of struct queue, each with whole frames */
    bool recalled; /* the loop wants the connection back */
    bool returned; /* the thread uses neither the loan nor the connection any more */

    /* The thread's, until it has returned the loan. */
    short read_awaits, write_awaits; /* poll events; 0: try at once */
    int error;                       /* why the connection has ended, or 0 */

    /* The loop's. */
    struct queue staged; /* frames since the last flush */
    bool unverified;     /* the authorities have changed since the certificate was checked */
    bool owes_goodbye;   /* the handler has closed the connection */
};

/* `notify` is signaled when a loan has new frames or is returned. NULL: no thread can be started. */
struct link_thread *link_thread_create(uv_async_t *notify);
/* Waits for the thread to return its loans, which must all be recalled. NULL is fine. */
void link_thread_destroy(struct link_thread *t);
void link_thread_add(struct link_thread *t, struct net_loan *l);
/* To be called when a loan has new output, has room in its inbox again, or is recalled. */
void link_thread_wake(struct link_thread *t);
