/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rollback.h - O_TRUNC on a full disk: a file that is truncated in order to be rewritten gets its old
 * contents back if the new ones do not fit. One state machine for each vnode.
 *
 * The truncation is committed before it returns, like any other. Its transaction moves the old blocks
 * to a *holder*, an inode without a name, by exchanging the content ids of the two. The holder is
 * reclaimed like any unlinked file once this mount drops its reference or crashes.
 *
 * The first flush after the truncation decides whether the new contents are stored beside the old ones
 * or reuse their space (overwrite.h). Only complete contents can reuse it, so on a full disk they stay
 * buffered until the file is closed, or until they outgrow the buffer. An unlock that has to store
 * them earlier makes the write fail.
 *
 * A write or clone that exceeds the file's quota restores the old contents too, if they still fit into it.
 *
 * Invariant: nothing that another mount has committed is rolled back. `version` follows the file's
 * data version through this mount's own transactions only, and the exchange back compares it.
 *
 * Threads: vnode.lock guards the state. Functions marked "slot" need the flush slot, those marked
 * "locked" are called with vnode.lock held, and all others without it.
 */
#pragma once

#include "fs/data/buffer.h"
#include "fs/schema/schema.h"

#define ROLLBACK_NS UINT64_C(600000000000) /* a file that is written for longer is a log */

struct vnode;

enum rollback_state {
    ROLLBACK_NONE,
    ROLLBACK_SAVED,      /* a holder has the old contents */
    ROLLBACK_DEFERRED,   /* as SAVED, and incomplete new contents wait in the buffer for space */
    ROLLBACK_RECOVERING, /* ENOSPC or EDQUOT is being handled; that thread owns the holder */
    ROLLBACK_RESTORED,   /* the old contents are back, but the writer takes the file for empty */
    ROLLBACK_STATES
};

/* [from][to]. Every change of the state is asserted to be one of these. */
static const bool rollback_transitions[ROLLBACK_STATES][ROLLBACK_STATES] = {
    [ROLLBACK_NONE][ROLLBACK_SAVED] = true,          /* O_TRUNC, or ftruncate to 0 */
    [ROLLBACK_SAVED][ROLLBACK_NONE] = true,          /* discarded: see rollback_discard */
    [ROLLBACK_SAVED][ROLLBACK_DEFERRED] = true,      /* the first flush is early, space is short */
    [ROLLBACK_SAVED][ROLLBACK_RECOVERING] = true,    /* ENOSPC, and the flush cannot be deferred */
    [ROLLBACK_DEFERRED][ROLLBACK_NONE] = true,       /* discarded */
    [ROLLBACK_DEFERRED][ROLLBACK_SAVED] = true,      /* a later flush has emptied the buffer */
    [ROLLBACK_DEFERRED][ROLLBACK_RECOVERING] = true, /* ENOSPC, and it cannot be deferred again */
    [ROLLBACK_RECOVERING][ROLLBACK_NONE] = true,     /* the space was reused, or no rollback */
    [ROLLBACK_RECOVERING][ROLLBACK_RESTORED] = true, /* the content ids were exchanged back */
    [ROLLBACK_RESTORED][ROLLBACK_SAVED] = true,      /* truncated again, as before the next write */
    [ROLLBACK_RESTORED][ROLLBACK_NONE] = true,       /* not again: the file has changed since */
};

/* Old contents that are saved. */
struct saved_contents {
    struct vnode *holder; /* a reference, so that it is not reclaimed; NULL: nothing is saved */
    struct inode row;     /* of the holder, as it was stored */
    uint64_t session;     /* other mounts may reclaim the holder once this has ended */
    uint64_t new_place; /* that rollback_prepare gave the file, along with row.ino as content id */
    uint64_t since_ns;
    uint64_t reserved; /* bytes at the beginning whose space is known to be reusable */
};

struct rollback {
    enum rollback_state state;
    uint64_t version;            /* the file's data version, unless another mount has changed it */
    struct saved_contents saved; /* in SAVED and DEFERRED; else zero */
    uint64_t undone_size;        /* of the stored new contents that the last restore has replaced */
};

/* Whether f truncates the file to 0 in order to rewrite it. If not, it may be committing a journal, and the old
 * contents must never come back. It may read the file. */
bool rollback_applies(const struct volume_file *f);
/* Whether new contents that end at `end` can stay buffered on a disk with `left` bytes of space, because they
 * can reuse that of the old. It may ask the cluster. */
bool rollback_has_room(struct vnode *vn, uint64_t end, uint64_t left);

/* --- truncation; slot --- */
/* Appends the exchange to t, which truncates the file n to 0 and compares and increments its data
 * version. ret->holder is NULL if there is nothing to save, or older contents are saved already;
 * then the caller deletes the blocks. */
NODISCARD int rollback_prepare(struct vnode *vn, const struct inode *n, struct txn *t,
                               struct saved_contents *ret);
/* After t has run with the result rc. Takes over the reference in s. */
void rollback_commit(struct vnode *vn, const struct saved_contents *s, int rc);
/* Whether to repeat the rolled-back truncation before a write through f. n: the file's row. */
bool rollback_may_repeat(const struct volume_file *f, const struct inode *n);

/* --- flush; slot --- */
/* Stores vnode.flushing by calling `store`, and handles ENOSPC. complete: no more of the new contents
 * will follow. urgent: they must not be deferred.
 * drops: vnode.drops when the buffer was taken. 0; 1: deferred, the data is back in
 * vnode.dirty; or an errno. */
NODISCARD int rollback_flush(struct vnode *vn, bool complete, bool urgent, uint64_t drops,
                             int (*store)(struct vnode *vn, const struct buffer *b));
/* Locked. Ends every flush that was not deferred. True: it has restored the old contents, and the
 * caller drops all buffered data and records the error before it unlocks. */
bool rollback_flush_ended(struct vnode *vn);
/* Outside of a flush, with vnode.flushing empty. True: the old contents are back, and the caller goes on as at
 * the end of a flush. */
bool rollback_restore(struct vnode *vn);
/* Blocks of [off, end) were written under c, which the file had until another mount truncated or
 * restored it; n is its row now. Deletes them unless a rollback may bring them back: they may have
 * arrived after their holder was reclaimed, and then nothing else would find them. */
void rollback_delete_strays(struct volume *v, struct content c, const struct inode *n, uint64_t off,
                            uint64_t end);

/* Appends the writes that give the file n the holder's contents and size, and the holder those of n to be
 * reclaimed with it. t compares the data versions of both. */
void txn_exchange_contents(struct txn *t, const struct inode *n, const struct inode *holder);

/* Locked. A transaction of this mount has incremented the data version. */
void rollback_stepped(struct vnode *vn, uint64_t before, uint64_t after);
/* Old contents are saved, and as far as is known here the file is still empty. */
bool rollback_is_empty(struct vnode *vn);
/* The size of the saved contents; 0 if there are none. */
uint64_t rollback_saved_size(struct vnode *vn);
/* Whether f's truncation was rolled back for a quota. Its writes then fail until it truncates again: a smaller
 * one might fit, and would replace the old contents with a hole. */
bool rollback_refuses(const struct volume_file *f);
/* Frees the saved contents, if there are any: the new ones are complete, the session has ended, or
 * another mount's change has made them obsolete. */
void rollback_discard(struct vnode *vn);
/* The same for all files whose contents were saved more than ROLLBACK_NS ago. */
void rollbacks_expire(struct volume *v);
