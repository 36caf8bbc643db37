/* SPDX-License-Identifier: Apache-2.0 */
/*
 * turn.h - a thread reads a row, and other mounts' writes of it wait until the thread has written it
 * (cluster/node/write/turn.h).
 *
 * This only makes the write's compare likely to hold: the leader may grant no turn, and does not say so.
 * Ask only if the next request is meant to write the row. A thread has one turn at most. It ends with
 * that write, whatever the result. It is given up, at the price of a request, if the read fails, and
 * before any other transaction of the thread, volume_backoff and live_sessions. With write-back, the read
 * first waits for the log, and the turn is given up by volume_sync, or if routing the write takes over
 * 20 ms (route.c).
 *
 * Call turn_give_up before any other wait, and before returning. A turn that is left to expire delays the
 * others by 200 to 800 ms, and this mount's next turn by three times as much.
 */
#pragma once

#include "cluster/client/client.h"

struct volume;

enum turn_kind {
    TURN_OF_LOCK,
    TURN_OF_INODE, /* while mounts queue for it, the row is not promised */
};

/* t has no writes, and its first read gets a lock row or an inode. Its next volume_run, which must follow
 * at once, asks for the turn of that row. Does nothing without a session. */
void turn_ask(struct volume *v, struct txn *t, enum turn_kind kind);
/* Costs nothing if the thread has no turn. */
void turn_give_up(void);
bool turn_is_held(void);

/* Whether other mounts may be waiting for t, which is about to be routed. */
bool turn_awaits(const struct txn *t);

/* For session.c, around each transaction. sent: it went to the cluster; rc is the client's result. */
void turn_before(const struct txn *t);
void turn_after(struct txn *t, bool sent, int rc);
