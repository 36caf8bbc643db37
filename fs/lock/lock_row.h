/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lock_row.h - reads, writes and watches the row of a file's locks and waiters. Private to fs/lock. Any thread.
 *
 * Invariant: a waiter's *wake key* exists exactly while the row lists that waiter as due. The transaction that writes
 * the row keeps it so; only a reclaim or a restore deletes the two apart. A listed waiter watches only its key, so an
 * unlock wakes only those of them who can lock.
 */
#pragma once

#include "fs/core/core.h"
#include "fs/lock/waiters.h"

/* The caller provides `list`, and zeroes the rest. */
struct locks {
    GArray *list; /* struct range */
    struct waiters waiters;
    uint64_t version;
    unsigned n_woken;
    uint32_t woken[WAITERS_MAX]; /* the tickets whose wake keys exist at that version */
};

NODISCARD int locks_decode(struct bytes row, uint64_t version, struct locks *ret); /* -EIO */
NODISCARD int locks_read(struct volume *v, fs_ino ino, struct locks *ret);
/* The same, and asks for the row's turn (core/turn.h). The functions below end it. */
NODISCARD int locks_read_in_turn(struct volume *v, fs_ino ino, struct locks *ret);
/* Writes the row, and wakes the waiters that become due. 0; 1: the row has changed meanwhile. A lock names its session,
 * which may end during a wait, so it is never written under the next one. ret_promise may be NULL. */
NODISCARD int locks_write(struct volume *v, fs_ino ino, struct locks *l, uint64_t session,
                          struct promise *ret_promise);
/* The same for a new lock. Its holder needs the inode next, so the transaction also fetches that into the cache. */
NODISCARD int locks_grant(struct volume *v, fs_ino ino, struct locks *l, uint64_t session);

/* 1: the row's version differs; 0: not within this time. */
NODISCARD int locks_await_change(struct volume *v, fs_ino ino, uint64_t version, unsigned ms);

enum lock_wakeup {
    WAKEUP_NONE, /* the time is over */
    WAKEUP_DUE,
    WAKEUP_WITH_ROW, /* *ret is the row that made it due, which may have changed since */
};
/* Waits until a listed waiter is due. Returns an enum lock_wakeup, or an errno. */
NODISCARD int locks_await_due(struct volume *v, fs_ino ino, uint32_t ticket, unsigned ms,
                              struct locks *ret);
