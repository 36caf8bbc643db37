/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guest_impl.h - what the files of the guest service share.
 *
 *   guest_service.c  requests: from the loop to a thread, and the answer back
 *   guest_mounts.c   the mounts that are served here, and telling them to leave
 *   guest_moves.c    requests to other nodes, and mounts that have parked their locks here
 *   guest_settle.c   shortens the wait of a mount that has failed over
 *   guest_volume.c   the keeper: a thread that opens the volume, and closes it after the last mount
 */
#pragma once

#include <pthread.h>
#include "cluster/base/buf.h"
#include "cluster/raftfsd/fair_pool.h"
#include "cluster/raftfsd/guest_service.h"
#include "fs/guest/guest.h"

/* When the node ends, it waits so long for its mounts to leave; and for those that can take their locks along: */
#define HAND_OVER_MS 1500
#define PARK_BY_MS   10000

/* What may wait for something else is apart from what ends the waiting. */
enum { NOTES, MOUNTS, FILES, LOCKS };

struct guest_request {
    struct guest_service *s;
    uint64_t conn_token, id, key, mount;
    struct guest_rights rights; /* the directory is the request's */
    struct buf *body;
    struct bytes wants;         /* in body: what the guest's kernel asks for */
    struct fuse_in_header head; /* its head; zeros: it has none */
    struct guest_observer observer;
    unsigned lane;
    bool forwarded; /* by another node */
    bool ends_mount;
    bool has_parked; /* .. but it stays in the session list */
    int refusal;     /* an errno that answers it, or 0 */
    int64_t held;
    struct enc answer;
};

struct guest_service {
    const char *conf_path;
    struct host *host;
    struct node *node;
    struct collector *collector;
    uint32_t id;
    struct fair_pool *pool;
    GHashTable *held; /* of struct held, by key; the loop's, as the next one */
    int64_t held_all;
    _Atomic unsigned n_locking; /* for guest_service_counters; the keeper sets it */

    pthread_mutex_t lock; /* all below */
    pthread_cond_t changed;
    enum { SHUT, OPENING, OPEN } state;
    int refused;              /* why it is SHUT again; 0: nobody needed it any more */
    bool handing_over;        /* the node ends, and its mounts may still take their files along */
    uint64_t handing_over_ns; /* since when */
    bool stopping, canceled;
    GPtrArray *mounts; /* guest_mounts.c */
    unsigned inside[FAIR_POOL_LANES];
    pthread_t keeper;
    bool has_keeper;

    /* The keeper's; others use them while they are inside. */
    bool may_found; /* it makes the volume if there is none, with this owner of the root: */
    uint32_t founder_uid, founder_gid;
    struct cache *cache;
    struct client *client;
    struct volume *volume;
    struct guests *guests;
};

/* --- guest_service.c --- */

/* Answers with a fuse_out_header and `body`, and frees q. Any thread. */
void guest_request_answer(struct guest_request *q, struct bytes body);
/* It ends something that was here, or is about that. Without a volume there is nothing. */
bool guest_request_is_farewell(const struct guest_request *q);

/* --- guest_mounts.c: all with the lock --- */

GPtrArray *guest_mounts_create(void);
/* On the loop's thread, for each request. */
void guest_mounts_note(struct guest_service *s, const struct guest_request *q,
                       const struct net_peer *from);
/* The same for a GUEST_WATCH, which it takes over. -ERR_INVALID: it does not. */
NODISCARD int guest_mounts_watch(struct guest_service *s, struct guest_request *q,
                                 const struct net_peer *from);
/* Answers the watches that are due; all of them, if the mounts should leave. */
void guest_mounts_advise(struct guest_service *s);
/* Passes the activity of each mount to the collector, if that is due. */
void guest_mounts_report(struct guest_service *s);
/* Adds to the activity of q's mount. Neither this nor the observer is called with the lock. */
struct guest_observer guest_mounts_observer(struct guest_request *q, uint32_t pid,
                                            struct bytes command);
/* Sets handing_over, and tells them. */
void guest_mounts_begin_hand_over(struct guest_service *s);
/* Whether any is left that would follow that advice, and still has time. */
bool guest_mounts_may_leave(const struct guest_service *s);
/* For a GUEST_PARK: 0, and the node will not end under it; or its errno. */
NODISCARD int guest_mounts_admit_park(struct guest_service *s, const struct guest_request *q);
bool guest_mounts_has(const struct guest_service *s, uint64_t key, uint64_t number); /* listed */
void guest_mounts_drop(struct guest_service *s, uint64_t key, uint64_t number, const char *why);
void guest_mounts_drop_silent(struct guest_service *s);
/* Drops one whose certificate was revoked. False: there is none. */
bool guest_mounts_take_revoked(struct guest_service *s, uint64_t *ret_key, uint64_t *ret_number);

/* --- guest_moves.c --- */

/* guest_peers.ask. It blocks, and needs the open volume. */
NODISCARD int guest_ask_node(void *service, uint32_t node, struct bytes request, unsigned ms,
                             struct enc *ret);
void guest_moves_connect(struct guest_service *s);           /* s->guests, which is new */
void guest_moves_wake(struct guest_service *s);              /* a parked mount may be due to end */
bool guest_moves_are_pending(const struct guest_service *s); /* with the lock: some are parked */

/* --- guest_settle.c: both block, and need the open volume --- */

/* Passes a valid GUEST_SETTLE on to the node that it names. 0 or -EAGAIN. */
NODISCARD int guest_settle_forward(struct guest_service *s, const struct guest_request *q);
/* Closes the sessions that this node's earlier volumes have left behind, best effort. */
void guest_settle_predecessors(struct guest_service *s);

/* --- guest_volume.c --- */

/* Waits until the volume is open, and counts the request as inside. 1: nothing is to be done. */
NODISCARD int guest_volume_enter(struct guest_service *s, const struct guest_request *q);
/* True: the node ends, and what waited was ended. */
bool guest_volume_leave(struct guest_service *s, unsigned lane);
