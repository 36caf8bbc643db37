/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pace.h - how fast shard moves and state transfers may copy.
 *
 * Time. Copying runs at the start of each second of the cluster's time, and pauses for the rest. All
 * nodes pause together, so each can compare how many reads and writes it serves with and without
 * copying, whichever disk, link or processor is short. From that it computes its *share*: the part of a
 * second that copying may take, so that clients keep 60% of their speed. It tells the other nodes
 * (PACE), and a copy goes by the smallest share of the nodes that it loads.
 *
 * Bytes. With snapshot-rate, a node sends states at that rate without pauses, and imports shards at no
 * more. Without it, states also go on in the pauses until they have had PACE_TICK_BYTES for each tick.
 *
 * Delay. A shard passes through the links and the log, where clients and heartbeats wait behind it. So
 * its bytes in flight are limited by a window, which grows until they queue up.
 */
#pragma once

#include "cluster/base/net/delay_window.h"
#include "cluster/node/link/conn.h"

#define PACE_TICK_BYTES MIB(1) /* 50 MiB/s */

/* Shares, in percent. */
#define SHARE_ALL   100U /* the node has no clients */
#define SHARE_MOST  80U  /* the rest is needed to see what clients do without copying */
#define SHARE_LEAST 40U
#define SHARE_NONE  0U /* its log is so slow that leaders could step down; shards get SHARE_LEAST */

enum pace_request { PACE_READ, PACE_WRITE, PACE_REQUESTS };
enum pace_copy { PACE_STATE, PACE_SHARD, PACE_COPIES };

void pace_init(struct node *n);
void pace_finish(struct node *n);
void pace_tick(struct node *n);
NODISCARD int serve_pace(struct conn *c, uint64_t id, struct bytes body);

/* This node has served a client's read, or applied a client's write. */
void pace_count(struct node *n, enum pace_request kind);
bool pace_has_writers(const struct node *n); /* within the last 0.1 s */
/* The smallest share of this node and the given ones. One that has told none has SHARE_ALL. */
unsigned pace_share(struct node *n, const raft_id *ids, unsigned count);

/* May a copy with this share go on? If not, it asks again in the next tick. */
bool pace_allows(const struct node *n, enum pace_copy kind, unsigned share);
/* The same for work on a shard that copies no bytes. */
bool pace_is_copy_time(const struct node *n, unsigned share);
void pace_charge(struct node *n, enum pace_copy kind, size_t bytes);
uint64_t pace_tick_bytes(const struct node *n); /* what states get in any case */

/* Something that is in flight, in the unit of its window. */
struct pace_step {
    uint64_t amount, began_ns;
    bool is_probe; /* the window was at its least */
};

void pace_window_init(struct delay_window *w, uint64_t least, uint64_t most);
struct pace_step pace_step_begin(const struct node *n, const struct delay_window *w,
                                 uint64_t amount);
/* Adapts the window to the time that the step took. A step that fails need not be ended. */
void pace_step_end(const struct node *n, struct delay_window *w, const struct pace_step *s,
                   unsigned share);
