/* SPDX-License-Identifier: Apache-2.0 */
/* failover_impl.h - what failover.c, binding.c, handover.c and unsynced.c share.
 * Errors are the codes of err.h, unless stated otherwise. */
#pragma once

#include <pthread.h>
#include "cluster/base/limits.h"
#include "fs/fuse/relay/failover.h"
#include "fs/guest/protocol.h"
#include "fs/saved/records.h"

#define CHECK_MS  2500 /* for the answer of a node, which may have to open its volume first */
#define SILENT_MS 2000 /* for the answer of a node that was silent before: it may be busy */
#define PAUSE_MS  100
/* Like a code of err.h: the node has answered EUSERS. It has no place for the mount, and has executed nothing. */
#define RELAY_FULL 1000

/* binding.c's. Times are ticks of `clock`. */
struct relay_binding {
    struct saved_binding *record;
    bool renewing;         /* one thread does that for all */
    bool waiting;          /* .. and has logged that the old node holds it up */
    unsigned in_flight;    /* changes */
    GHashTable *unflushed; /* struct unflushed, by handle */
    uint64_t doubt; /* when a change last ended with an unknown outcome; 0: all are settled */
    uint64_t clock;
};

/* A node that the mount leaves has stored all writes through this handle. relay_nodes.lock is held. */
typedef void relay_stored_fn(void *ctx, uint64_t handle);
/* The next node has taken over this handle with its locks. No request has been sent to it yet. */
typedef void relay_resumed_fn(void *ctx, const struct guest_resumed *resumed);

/* The mount is about to leave this node, and no request of a program is there. No lock is held. */
typedef void relay_leaving_fn(void *ctx, uint32_t node);

/* Whether the kernel has a handle that a failover might cost. relay_nodes.lock is held. */
typedef bool relay_has_handles_fn(void *ctx);

struct relay_nodes {
    struct client *client;
    uint64_t mount;            /* atomic */
    uint64_t asked;            /* atomic: requests of our own */
    _Atomic uint64_t arrivals; /* how often a node was chosen */
    _Atomic uint64_t answers;  /* that have come for a relay_ask */
    uint32_t named[NODES_MAX]; /* by the configuration, in the order of this mount's searches */
    unsigned n_named;

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t changed;
    uint32_t node;  /* that is asked; 0: none is known to work */
    uint32_t last;  /* that was */
    uint64_t left;  /* a bit for each node that may still have files under this mount's number */
    bool served;    /* .. once */
    bool searching; /* or leaving a node: one thread does that for all */
    int refused;    /* all nodes said this, at that time */
    uint64_t refused_ns;
    GQueue under_way;           /* struct relay_ask */
    struct saved_guest *record; /* its generation is atomic */
    GBytes *open_files;         /* that the last node has handed over, for the next one; or NULL */
    struct relay_binding binding;

    /* probe.c */
    bool was_silent;
    uint64_t checked_ns;
    uint64_t early_ns; /* from then on it may leave early */
    relay_has_handles_fn *has_handles;

    /* handover.c */
    pthread_t watcher;
    bool watching, ending, pinned;
    bool last_stops;                   /* so a return to that node finds no file open */
    bool moves;                        /* so having no node is no outage */
    struct client_cancel watch_cancel; /* fired, with the lock, when there is another node */
    relay_evict_fn *evict;
    void *evict_ctx;
    struct guest_parking parking; /* that goes with open_files; ticket 0: none does */
    unsigned left_behind;         /* those of open_files that have not moved */
    relay_stored_fn *stored;      /* or NULL, as is the next */
    relay_resumed_fn *resumed;
    void *stored_ctx;          /* of those and has_handles */
    relay_leaving_fn *leaving; /* or NULL */
    void *leaving_ctx;
};

/* A request of our own, and its answer. */
struct relay_own {
    unsigned opcode;
    struct bytes in;
    unsigned ms;
    bool waits, large, queues; /* see client_once */
    struct client_cancel *cancel;

    uint64_t unique;
    int error;      /* a positive errno */
    struct enc out; /* what follows the answer's header; the caller finishes it */
};

/* Of a node that works; the best first. */
enum relay_rank { RANK_STAYS, RANK_DRAINED, RANK_STOPS };

struct relay_choice {
    uint32_t node;
    enum relay_rank rank;
    int error;          /* the errno that it has for the guest's directory, or 0 */
    bool met_full_node; /* in a search that has failed */
};

/* --- failover.c --- */

/* 0: the node has answered, perhaps with an error. */
NODISCARD int relay_say(struct relay_nodes *n, uint32_t node, struct relay_own *q,
                        struct errmsg *msg);
/* Whether the node works and has a place for the mount. *ret_error: as in relay_choice. */
NODISCARD int relay_check(struct relay_nodes *n, uint32_t node, unsigned ms,
                          struct client_cancel *cancel, int *ret_error, struct errmsg *msg);
/* The request of relay_check, with q's time-out. The node is not told if that expires. */
NODISCARD int relay_send_check(struct relay_nodes *n, uint32_t node, struct relay_own *q,
                               struct errmsg *msg);
/* With the lock held: the mount uses this node from now on. moved: with the open files. */
void relay_found(struct relay_nodes *n, uint32_t node, bool moved);
/* If the mount uses this node, its next request searches. */
void relay_drop_node(struct relay_nodes *n, uint32_t node);
/* One round, by one thread for all. The lock is held, but not meanwhile. */
int relay_search_for_all(struct relay_nodes *n, struct client_cancel *cancel, int *ret_error,
                         struct errmsg *msg);
void relay_pause(struct client_cancel *cancel, int ms);
/* One attempt of relay_nodes_ask or relay_nodes_query, at this node. -ERR_BUSY: ask again. */
NODISCARD int relay_ask_node(struct relay_nodes *n, struct relay_ask *a, uint32_t node,
                             struct buf **ret, struct bytes *ret_answer);
NODISCARD int relay_query_node(struct relay_nodes *n, uint32_t node, unsigned opcode,
                               struct bytes in, struct client_cancel *cancel, struct enc *ret);
/* Waits until the mount has a node. */
NODISCARD int relay_need_node(struct relay_nodes *n, struct client_cancel *cancel, uint32_t *ret);

/* A positive errno, or 0. */
static inline int relay_error_of(struct bytes answer)
{
    struct fuse_out_header h = {0};

    if (answer.n >= sizeof(h))
        memcpy(&h, answer.p, sizeof(h));
    return -h.error;
}

static inline bool relay_has_effect(const struct relay_ask *a)
{
    const uint8_t *request = a->body + RELAY_HEAD;

    return guest_has_effect(get_le32(request + offsetof(struct fuse_in_header, opcode)),
                            request + sizeof(struct fuse_in_header));
}

static inline bool relay_is_cancelled(const struct client_cancel *cancel)
{
    return __atomic_load_n(&cancel->fired, __ATOMIC_ACQUIRE);
}

/* --- search.c --- */

void relay_search_init(struct relay_nodes *n);
/* The best node but `except` that works. -ERR_UNREACHABLE; -RELAY_FULL or a lasting error, if all nodes say so. */
NODISCARD int relay_search(struct relay_nodes *n, uint32_t except, struct client_cancel *cancel,
                           struct relay_choice *ret, struct errmsg *msg);
/* What waiting does not cure, if all nodes say so. */
bool relay_is_lasting(int err);

/* --- binding.c --- */

void relay_binding_init(struct relay_binding *b, struct saved *saved);
void relay_binding_finish(struct relay_binding *b);
/* Whether this is a WRITE whose data may be only in the memory of the node. */
bool relay_may_be_buffered(const uint8_t *request, struct bytes answer);
/* relay_ask_node, but a change is sent only under a binding to that node. */
NODISCARD int relay_binding_ask(struct relay_nodes *n, struct relay_ask *a, uint32_t node,
                                struct buf **ret, struct bytes *ret_answer);
/* Asks a node that works to settle changes with an unknown outcome, so that they delay no failover. */
void relay_binding_resolve(struct relay_nodes *n, uint32_t node, struct client_cancel *cancel);
/* With the lock held: the mount has left this node, which has listed that handle. */
void relay_binding_stored(struct relay_nodes *n, uint32_t node, uint64_t handle);

/* --- handover.c --- */

enum relay_rank relay_rank_of(struct relay_nodes *n, uint32_t node, struct client_cancel *cancel);
enum relay_urgency {
    LEAVE_GENTLY,   /* only if that loses no lock */
    LEAVE_DRAINED,  /* even if it does */
    LEAVE_STOPPING, /* .. and there may be no other attempt */
};
/* Moves to another node, if there is one. False: the mount is still at this node. */
bool relay_try_to_leave(struct relay_nodes *n, uint32_t node, enum relay_urgency urgency);
/* Gives n->open_files to this node, by the thread that searches. -ERR_UNREACHABLE: try again. */
NODISCARD int relay_reopen(struct relay_nodes *n, uint32_t node, struct client_cancel *cancel,
                           struct errmsg *msg);
