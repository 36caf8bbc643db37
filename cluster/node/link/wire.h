/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wire.h - raft messages as they travel in a frame, and back (struct raft_wire). Pure.
 */
#pragma once

#include "cluster/base/msg.h"
#include "cluster/raft/raft.h"

/* The bits of `flags`. */
enum {
    WIRE_REJECT = 1,
    WIRE_TRANSFER = 2,
    WIRE_SUSPECT = 8,
    WIRE_URGENT = 16,
    /* Of appends: */
    WIRE_RELAY_TO = 32,   /* pass it on to the node in `hint`; the entries lack their data */
    WIRE_RELAY_FROM = 64, /* it is from the leader in `hint` */
};

/* The list of entries is made in the arena; their data is borrowed. */
void wire_put_raft(struct raft_wire *ret, struct arena *a, uint32_t gid, const struct raft_msg *m);
/* After that, for an append with `via`. `self` is its sender or its relay. */
void wire_put_relay(struct raft_wire *w, const struct raft_msg *m, raft_id self);

/* Makes a raft_msg of a decoded message that came over a link from node `from` to node `to`. The
 * entries are in the arena, and each holds a buf: call wire_release after raft_step. -ERR_INVALID:
 * an unknown type, entry type or flag. A large entry shares the memory of `frame`, which may be NULL. */
NODISCARD int wire_get_raft(const struct raft_wire *w, raft_id from, raft_id to, struct buf *frame,
                            struct arena *a, struct raft_msg *ret);
void wire_release(struct raft_msg *m);

/* A configuration in a snapshot has the same form as in the log (raft_conf_encode). */
void wire_put_conf(struct enc *e, const struct raft_conf *conf);
NODISCARD int wire_get_conf(struct bytes in, struct raft_conf *ret);
