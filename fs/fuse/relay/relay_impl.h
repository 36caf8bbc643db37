/* SPDX-License-Identifier: Apache-2.0 */
/* relay_impl.h - what relay.c and watch.c share with the serving of requests (requests.c).
 * Errors are the codes of err.h. */
#pragma once

#define FUSE_USE_VERSION 312
#include <fuse_lowlevel.h>
#include "fs/fuse/base/unlock_barrier.h"
#include "fs/fuse/base/workers.h"
#include "fs/fuse/relay/failover.h"
#include "fs/fuse/relay/names.h"
#include "fs/fuse/relay/open_files.h"
#include "fs/fuse/relay/relay.h"
#include "fs/fuse/relay/unsynced.h"

struct relay {
    struct client *client;
    struct relay_nodes *nodes;
    struct relay_cache *cache;
    struct relay_unsynced *unsynced;
    struct unlock_barrier *barrier;
    struct relay_files *files; /* while it runs, both */
    struct relay_names *names;
    struct periodic poller; /* a thread of its own, because a flush may take long */
    struct client_cancel poll_cancel;
    struct fuse_session *session;
    int device;
    struct saved *saved;
    struct slots *slots;
    uint64_t features; /* the flags of the reply to INIT */
    bool debug;
    struct workers pool;
    /* The watcher's: */
    GArray *due;       /* struct relay_due */
    uint64_t asked_ns; /* for the progress of flushes */

    pthread_mutex_t lock;  /* guards what follows */
    GQueue stores;         /* struct relay_store */
    pthread_cond_t stored; /* one that was sent has ended */
    GArray *forgets;       /* struct fuse_forget_one, which wait for company */
};

/* A flush that the barrier has asked for. The relay's lock guards it. */
struct relay_store {
    uint64_t ino;
    struct client_cancel *cancel;
    bool is_ahead; /* no request waits for it */
    bool is_done;
    uint64_t asked_ns, sent_ns; /* sent_ns 0: it has not been sent */
    GList link;
};

/* A request that a node shall end. */
struct relay_due {
    uint32_t node;
    uint64_t unique;
};

/* On its worker's stack. */
struct relay_request {
    struct relay *relay;
    struct worker *worker;
    struct fuse_in_header *h;
    struct enc caller; /* for ask.caller */
    struct relay_ask ask;
    /* The pool's lock: */
    struct relay_flush {
        uint64_t nodeid, handle;
    } flush;          /* the file that it waits for */
    unsigned told;    /* how often the node was asked to end the request */
    uint64_t tell_ns; /* when it is asked again */
};

/* For struct back_end. */
#define RELAY_LOOK_MS 250
void relay_serve(struct worker *w);
void relay_look(struct worker *w);
bool relay_tend(void *relay);
/* Sends the queued FORGETs to the node. The caller holds the lock, which is released meanwhile. */
void relay_send_forgets(struct relay *r);

/* With the locks and writes that r->unsynced has inherited. */
struct unlock_barrier *relay_barrier_create(struct relay *r);
/* Once the session has ended, when no further one begins: cancels the flushes that no request waits for. */
void relay_cancel_stores(struct relay *r);
/* relay_unsynced_ask for the request, once it has passed the barrier. The caller does not hold the lock. */
NODISCARD int relay_barrier_ask(struct relay_request *q, struct buf **ret,
                                struct bytes *ret_answer);
