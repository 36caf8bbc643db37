/* SPDX-License-Identifier: Apache-2.0 */
/*
 * waiting.h - a mount's tickets, and how it finds the waiters and holders that are gone. Private to fs/lock.
 *
 * None of this is saved. After a restart in place the requests are repeated with new tickets, and remove the old
 * records. Any thread; its lock is a leaf.
 */
#pragma once

#include "fs/lock/lock_row.h"

/* A listed waiter reads the row so often, because a mount that has died wakes nobody. */
#define WAITER_POLL_MS 1000

/* A ticket that no other request of this mount has. */
uint32_t waiting_take_ticket(struct volume *v);
void waiting_return_ticket(struct volume *v, uint32_t ticket); /* 0 is fine */
/* Removes the records of returned tickets from this file's row, in the background. If that fails, they are struck. */
void waiting_withdraw(struct volume *v, fs_ino ino);
/* Sleeps for a random part of a poll, so that the requests for which a row has no room do not all read it at each
 * change. 0 or -EINTR. */
NODISCARD int waiting_pause(struct volume *v);

/* Removes from a row that was just read the waiters that will not lock: those of this session whose tickets were
 * returned, and all of another session if this mount has found one of them due for a poll or more. A waiter that is struck
 * by mistake lists itself again. */
void waiting_strike(struct volume *v, struct waiters *all, uint64_t session);

/* Adds to `ended` (uint64_t) the other sessions that are in the row and have ended. It asks the cluster unless all of
 * them were alive within the last max_age_ms, and adds none if there is no answer. */
NODISCARD int waiting_find_ended(struct volume *v, const struct locks *l, uint64_t session,
                                 unsigned max_age_ms, GArray *ended);
