/* SPDX-License-Identifier: Apache-2.0 */
/*
 * failover.h - sends a guest's requests to a node, and switches to another node when that one fails.
 *
 * A mount uses one node at a time, because that node holds its inodes, open files and locks. When the node
 * exits, hangs or is partitioned, the next working one takes over: it finds files by their paths, and does
 * not know the open ones. No request that changes a file is executed twice. A node that is drained or shuts
 * down cleanly hands the open files over first (handover.c).
 *
 * A request that ends without an answer takes effect before any later one to the same node, or never
 * (fs/guest/fence.c). Changes to another node wait until the same holds for them (binding.c).
 *
 * Thread safe. Errors: negative codes of err.h.
 */
#pragma once

#include "cluster/client/client.h"

struct relay_nodes;

/* As relay_create. */
struct saved;
struct relay_nodes *relay_nodes_create(struct client *client, struct saved *saved);
/* Tells the node that the mount is gone, so that it closes the files. No thread is inside. */
void relay_nodes_destroy(struct relay_nodes *n);

/* Looks for a node that works, for so long. *ret_error: 0, or the errno that it has for the guest's
 * directory. -ERR_UNREACHABLE, or the error that all nodes have for this certificate; msg says why. */
NODISCARD int relay_nodes_find(struct relay_nodes *n, unsigned ms, int *ret_error,
                               struct errmsg *msg);
/* Checks the node, and switches to another if it fails. Call it every second to detect a node that hangs.
 * It sends a request only if something looks wrong, or every few seconds. */
NODISCARD int relay_nodes_probe(struct relay_nodes *n, unsigned ms, struct errmsg *msg);

/* Starts a thread that listens to the node: it learns the cluster's addresses, and moves the mount when the node asks
 * for that. It calls `evict`, which must not block, with removed files that the kernel should forget. */
typedef void relay_evict_fn(void *ctx, const uint64_t *inos, size_t n);
NODISCARD int relay_nodes_watch(struct relay_nodes *n, relay_evict_fn *evict, void *ctx);
void relay_nodes_unwatch(struct relay_nodes *n); /* fine if there is no such thread */

void relay_nodes_pin(struct relay_nodes *n, bool on); /* as relay_pin */
uint32_t relay_nodes_current(struct relay_nodes *n);  /* 0: it has none now */

/* One request of the kernel, on its thread's stack. */
struct relay_ask {
    uint8_t *body;       /* RELAY_HEAD bytes of headroom, then the request */
    size_t len;          /* of the request */
    bool again;          /* it is safe to repeat if its answer is lost */
    bool waits;          /* for a lock, maybe for hours */
    bool small;          /* it and its answer take less than 64 KiB */
    uint64_t unique;     /* of one that waits */
    struct bytes caller; /* the fields that FILES_FROM adds to FILES; or none */
    struct client_cancel *cancel;
    bool needs_epoch; /* a change is sent only under the binding with `epoch` */
    uint16_t epoch;
    struct rename_attempt *attempt; /* as slot_rename_attempt */

    /* failover.c's */
    uint32_t node; /* atomic: that has it now; 0: none */
    uint64_t since_ns;
    bool lost;
    bool moved; /* its wait for a lock was interrupted, to go on at the next node */
    GList link;
};
#define RELAY_HEAD 12
/* A result for needs_epoch: nothing was sent, and `epoch` is now that of the current binding. */
#define RELAY_OTHER_EPOCH 1

/* Waits for a node that works, and then for the answer, which lies in *ret (unref it) and may be
 * empty. -ERR_CANCELED; -ERR_CLOSED: the node is gone, and may have done it; else it was not done. */
NODISCARD int relay_nodes_ask(struct relay_nodes *n, struct relay_ask *a, struct buf **ret,
                              struct bytes *ret_answer);
/* The same for a small request of the mount's own that changes nothing (fs/guest/protocol.h). 0 and the body of
 * the answer; its errno, which is positive; or an error as above. */
NODISCARD int relay_nodes_query(struct relay_nodes *n, unsigned opcode, struct bytes in,
                                struct client_cancel *cancel, struct enc *ret);
/* Whether this request is sent under a binding (binding.c). */
bool relay_is_change(const uint8_t *request);
/* Waits until no node that the mount has left can store a change any more. unanswered: a change has ended with
 * -ERR_CLOSED, so it also waits until the present node has stored or dropped that. */
NODISCARD int relay_nodes_settle(struct relay_nodes *n, bool unanswered,
                                 struct client_cancel *cancel);
/* Sends a request without a reply, best effort. node 0: the current one. False: it may not have arrived. */
bool relay_nodes_tell(struct relay_nodes *n, uint32_t node, unsigned opcode, struct bytes in);
/* Asks the node in that way to abort a request. */
bool relay_nodes_interrupt(struct relay_nodes *n, uint32_t node, uint64_t unique);
