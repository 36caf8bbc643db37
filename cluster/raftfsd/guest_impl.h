/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guest_impl.h - what the files of the guest service share.
 *
 *   guest_service.c  requests: from the loop to a thread, and the answer back
 *   guest_mounts.c   the mounts that are served here, and telling them to leave
 *   guest_settle.c   shortens the wait of a mount that has failed over
 *   guest_volume.c   the keeper: a thread that opens the volume, and closes it after the last mount
 */
#pragma once

#include <pthread.h>
#include "cluster/base/buf.h"
#include "cluster/raftfsd/fair_pool.h"
#include "cluster/raftfsd/guest_service.h"
#include "fs/guest/guest.h"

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
    int refused;       /* why it is SHUT again; 0: nobody needed it any more */
    bool handing_over; /* the node ends, and its mounts may still take their files along */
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
/* Whether any is left that would follow that advice. */
bool guest_mounts_may_leave(const struct guest_service *s);
void guest_mounts_drop(struct guest_service *s, uint64_t key, uint64_t number, const char *why);
void guest_mounts_drop_silent(struct guest_service *s);
/* Drops one whose certificate was revoked. False: there is none. */
bool guest_mounts_take_revoked(struct guest_service *s, uint64_t *ret_key, uint64_t *ret_number);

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
