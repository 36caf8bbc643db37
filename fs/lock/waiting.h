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
/* How long an interrupted request keeps its place, during which a free lock may lie idle. A program that has timed out
 * will not come back soon, so the first time is only enough for the kernel to restart the call. The second applies if the
 * request itself came so soon after an interrupted one, and allows for a signal handler and a guest's round trip. */
#define WAITER_RESTART_MS 10
#define WAITER_REPEAT_MS  100

/* A ticket that no other request of this mount has. */
uint32_t waiting_take_ticket(struct volume *v);
void waiting_return_ticket(struct volume *v, uint32_t ticket); /* 0 is fine */
/* For a request that has failed. Returns its ticket and removes its record from the file's row, in the background; if it
 * was interrupted, after one of the times above. If that fails, the record is struck. Ticket 0 is fine. */
void waiting_withdraw(struct volume *v, fs_ino ino, const struct range *want, uint32_t ticket,
                      bool interrupted);
/* For each request that may wait. Takes over the ticket that is kept for an equal request; 0: there is none. */
uint32_t waiting_resume(struct volume *v, fs_ino ino, const struct range *want);
/* The owner unlocks this range, as at a close. Returns the tickets that are kept for it there. */
void waiting_abandon(struct volume *v, fs_ino ino, const struct range *unlocked);
/* Sleeps for a random part of a poll, so that the requests for which a row has no room do not all read it at each
 * change. 0 or -EINTR. */
NODISCARD int waiting_pause(struct volume *v);

/* A request that does not wait may only be polling, so it normally asks for no turn. But on a busy row its write would
 * fail, and the leader would take that for the end of another thread's turn. A note is a hint, and lasts some seconds. */
void waiting_note_contention(struct volume *v, fs_ino ino, bool contended);
bool waiting_is_contended(struct volume *v, fs_ino ino);
/* Whether to lock by the row that came with a wake-up; call the second if that succeeds. On a distant mount it rarely
 * does, because the last holder has queued again meanwhile, and all waiters pay for the wasted round trip. */
bool waiting_trusts_wakeup(struct volume *v);
void waiting_wakeup_held(struct volume *v);

/* Removes from a row that was just read the waiters that will not lock: those of this session whose tickets were
 * returned, and all of another session if this mount has found one of them due for a poll or more. A waiter that is struck
 * by mistake lists itself again. */
void waiting_strike(struct volume *v, struct waiters *all, uint64_t session);

/* Adds to `ended` (uint64_t) the other sessions that are in the row and have ended. It asks the cluster unless all of
 * them were alive within the last max_age_ms, and adds none if there is no answer. */
NODISCARD int waiting_find_ended(struct volume *v, const struct locks *l, uint64_t session,
                                 unsigned max_age_ms, GArray *ended);
