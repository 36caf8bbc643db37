/* SPDX-License-Identifier: Apache-2.0 */
/* relay_impl.h - what the relay's threads (relay.c, watch.c) share with the serving of requests (requests.c).
 * Errors are the codes of err.h. */
#pragma once

#include <linux/fuse.h>
#include <pthread.h>
#include <signal.h>
#include "cluster/base/periodic.h"
#include "cluster/client/withdrawal.h"
#include "fs/fuse/base/heap_trim.h"
#include "fs/fuse/base/slots.h"
#include "fs/fuse/base/unlock_barrier.h"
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
    unsigned threads_max;
    int over;       /* eventfd: the kernel has unmounted */
    sigset_t usual; /* the main thread's, while it waits */

    pthread_mutex_t lock;   /* guards what follows */
    pthread_cond_t wanted;  /* a reader is; or all shall end */
    pthread_cond_t changed; /* for the watch, and for the end */
    GQueue threads;         /* struct worker */
    unsigned readers, resting, parked;
    unsigned waiters; /* threads that wait for a file lock */
    struct heap_trim trim;
    bool ending;
    GQueue stores;         /* struct relay_store */
    pthread_cond_t stored; /* one that was sent has ended */
    GArray *forgets;       /* struct fuse_forget_one, which wait for company */
    pthread_t watch;
    bool watching;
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

struct relay_flush {
    uint64_t nodeid, handle;
    uint64_t progress, advanced_ns; /* what GUEST_PROGRESS has last said, and since when */
};

struct worker {
    struct relay *relay;
    pthread_t thread;
    GList link;
    struct client_cancel cancel;
    struct fuse_in_header *h; /* the request that it serves */
    struct enc caller;        /* for relay_ask.caller */
    /* The relay's lock: */
    bool busy, interrupted;
    bool answered; /* early, so only an unmount ends it */
    enum request_kind kind;
    struct withdrawal withdrawal;
    struct relay_flush flush;
    unsigned told;    /* how often the node was asked to end the request */
    uint64_t tell_ns; /* when it is asked again; 0: the request is not being aborted */
    uint64_t began_ns;
    struct relay_ask ask;
};

/* The thread `watch`. It returns when the relay is ending and has no worker left. */
void *relay_watch_main(void *relay);
/* Serves the request w->h, and answers the kernel if that expects it. The caller does not hold the lock. */
void relay_serve(struct worker *w);
/* Sends the queued FORGETs to the node. The caller holds the lock, which is released meanwhile. */
void relay_send_forgets(struct relay *r);

/* With the locks and writes that r->unsynced has inherited. */
struct unlock_barrier *relay_barrier_create(struct relay *r);
/* relay_unsynced_ask for the request w->h, once it has passed the barrier. The caller does not hold the lock. */
NODISCARD int relay_barrier_ask(struct worker *w, struct buf **ret, struct bytes *ret_answer);
