/* SPDX-License-Identifier: Apache-2.0 */
/*
 * read_hang.h - a node whose disk does not answer reads.
 *
 * Its log may still be written, and an idle group writes none, so Raft notices nothing. Reads *hang* once
 * a single read of a store's file has waited for READ_HANG_MS, and until for 5 s none has waited for a
 * second: a disk that times out one read after the other is not well. Meanwhile the node serves no reads as
 * a follower, does not seek to lead, and says so in its status.
 *
 *   a leader whose reads hang           each voter
 *   READ_PROBE, every second         -> reads a little from its own disk
 *                                    <- READS_WORK, if that was quick and none of its reads hang
 *   hands over (member/fitness.h)
 *
 * Without an answer it leads on, because what is cached can still be served, and the others' disks may be
 * on the same storage. Nothing here touches a store, a log or a vote. On the node's thread.
 */
#pragma once

#include "cluster/node/link/conn.h"

#define READ_HANG_MS                                                                               \
    10000 /* a hard disk that retries a sector gives up after about seven seconds */

void read_hang_init(struct node *n);
void read_hang_finish(struct node *n);
void read_hang_house(struct node *n);
/* For how long reads have hung; 0: they do not. */
uint64_t read_hang_ms(const struct node *n);
/* Between these two calls, one probe of this node's disk follows the other. The second returns their mean time in
 * microseconds, or 0 if one has failed. */
void read_probes_begin(struct node *n);
uint64_t read_probes_end(struct node *n);

int serve_read_probe(struct conn *c, uint64_t id, struct bytes body);
int serve_reads_work(struct conn *c, uint64_t id, struct bytes body);
