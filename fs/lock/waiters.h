/* SPDX-License-Identifier: Apache-2.0 */
/*
 * waiters.h - the blocked requests that a file's lock row lists, and which of them go next. Pure.
 *
 * A waiter is *due* if no lock and no earlier due waiter conflicts with it. An owner that has a lock on the file
 * passes all waiters. A record grants nothing: a due waiter takes its lock itself, and removing a record never changes
 * a lock.
 *
 * The records follow the locks (range.h), oldest first, with the same size: le64 session, le64 owner,
 * le64 start, le64 end, le32 ticket, u8 type (3: read, 4: write), u8 flock, u8 due, u8 0.
 */
#pragma once

#include "fs/lock/range.h"

#define WAITERS_MAX 100 /* in a row, so that one transaction can wake them all */

struct lock_waiter {
    struct range want; /* its pid is not stored */
    uint32_t ticket;   /* random, and not 0; no two of a row have the same */
    bool due;          /* when the row was written */
};

struct waiters {
    unsigned n;
    struct lock_waiter at[WAITERS_MAX];
};

/* Takes the waiters off the end of a row, which leaves the locks. -EIO. */
NODISCARD int waiters_decode(struct bytes *row, struct waiters *ret);
void waiters_encode(const struct waiters *all, struct enc *e);

const struct lock_waiter *waiters_find(const struct waiters *all, uint32_t ticket); /* or NULL */
void waiters_remove(struct waiters *all, uint32_t ticket); /* if it is listed */
void waiters_remove_session(struct waiters *all, uint64_t session);

/* Recomputes `due` after a change of the waiters or of the locks (struct range). */
void waiters_mark_due(struct waiters *all, const GArray *locks);
/* Whether a blocking request must leave the lock to a due waiter. One that is not listed comes last. */
bool waiters_go_first(const struct waiters *all, const GArray *locks, const struct range *want,
                      uint32_t ticket);
