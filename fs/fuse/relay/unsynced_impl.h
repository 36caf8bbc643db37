/* SPDX-License-Identifier: Apache-2.0 */
/*
 * unsynced_impl.h - what unsynced.c, handles.c, outcome.c, lost_locks.c, reopen.c and renames.c share.
 *
 * All functions need the lock. Those that return an int may release it to ask a node, which invalidates pointers
 * to handles and files; their errors are those of relay_unsynced_ask.
 * Errors are the codes of err.h, unless stated otherwise.
 */
#pragma once

#include "fs/fuse/relay/failover_impl.h"
#include "fs/fuse/relay/unsynced.h"
#include "fs/saved/losses.h"
#include "fs/saved/marks.h"
#include "fs/schema/schema.h"

#define RECENT_NAMES 4096

/* What a thread's LOOKUP has found. */
struct recent_name {
    uint64_t key; /* a hash of the thread, directory and name; 0: the slot is free */
    uint64_t ino; /* 0: nothing */
    uint32_t nlink;
};

/* An open file. A restart clears its flags. */
struct file_handles {
    uint64_t ino;
    GList *handles; /* struct saved_guest_handle; never empty */
    bool unlinked;
    bool never_linked; /* made by O_TMPFILE, and no link was sent: its locks have no rival */
    bool reopening;    /* a GUEST_REOPEN of one of its handles is in flight */
};

struct relay_unsynced {
    struct relay_nodes *nodes;
    struct relay_cache *cache;
    struct saved *saved;
    struct marks *marks;
    struct lock_fence *fence;
    struct siphash_key name_key;

    pthread_mutex_t lock; /* guards what follows; after relay_nodes.lock */
    GHashTable *handles;  /* a set of struct saved_guest_handle, by number */
    GHashTable *files;    /* a set of struct file_handles, by inode */
    GHashTable
        *abandoned; /* those of `handles` with a WRITE that may have taken effect without a reply */
    GHashTable *top_listings; /* the numbers of the handles of the mount's root directory */
    struct losses losses;     /* whose next fsync fails, even if a write has reported the loss */
    uint64_t clock;  /* counts writes, rewrites, locks, and abandoned requests for their outcome */
    uint64_t polled; /* the clock at the last relay_unsynced_poll */
    unsigned lost_locks;      /* the handles with `lock_lost` */
    uint16_t probed_epoch;    /* of the binding under which all write locks were probed; or 0 */
    uint64_t locks_probed;    /* the clock when that last began */
    uint64_t probe_outdated;  /* the clock at the last lock that it may have missed */
    uint64_t probe_completed; /* locks_probed of the last one that got through all locks */
    bool is_probing;
    pthread_cond_t probe_ended;
    struct recent_name names[RECENT_NAMES];
};

/* A request and its reply. It covers the writes and locks that were answered before it began. */
struct relay_call {
    struct relay_unsynced *u;
    struct relay_ask *ask;
    struct fuse_in_header head;
    union {                       /* a copy of what follows the head */
        struct fuse_open_in open; /* a CREATE begins with the flags, too */
        struct fuse_read_in read;
        struct fuse_write_in write;
        struct fuse_getattr_in getattr; /* a STATX begins so, too */
        struct fuse_setattr_in setattr;
        struct fuse_flush_in flush;
        struct fuse_lk_in lk;
        struct fuse_rename2_in rename;
        struct fuse_link_in link;
    } in;
    uint64_t began;
    uint64_t ino, handle; /* the file that it is about, and the open one; or 0 */

    struct buf *reply;
    struct bytes answer; /* in `reply`, without the state */
    int error;           /* its positive errno */
    bool leaves_doubt;   /* the state does not cover some handle with writes or locks */
    bool has_state;
    struct guest_file_state state; /* else zero */
};

static inline uint8_t *relay_call_arguments(const struct relay_call *c)
{
    return c->ask->body + RELAY_HEAD + sizeof(c->head);
}

/* What follows the header of the answer, at any alignment. NULL: less than `size` bytes do. */
static inline uint8_t *relay_call_result(const struct relay_call *c, size_t size)
{
    const size_t head = sizeof(struct fuse_out_header);

    return c->answer.n >= head + size ? (uint8_t *)c->answer.p + head : NULL;
}

/* --- handles.c --- */

void relay_handles_init(struct relay_unsynced *u);
void relay_handles_finish(struct relay_unsynced *u);
struct saved_guest_handle *relay_handle_find(const struct relay_unsynced *u, uint64_t number);
/* The handle of the call. It adds one that is new, or that version 0.4.0 has opened. */
struct saved_guest_handle *relay_handle_get(const struct relay_call *c);
void relay_handle_remove(struct relay_unsynced *u, uint64_t number);
/* Whether the node may have buffered data of it, even if no program was told so. */
bool relay_handle_may_buffer(const struct relay_unsynced *u, const struct saved_guest_handle *h);
/* For the call's handle, if no RELEASE of the kernel will follow. It releases the lock meanwhile. */
void relay_handle_close_on_node(const struct relay_call *c);
struct file_handles *relay_file_find(const struct relay_unsynced *u, uint64_t ino); /* or NULL */
const GList *relay_handles_of(const struct relay_unsynced *u, uint64_t ino);        /* borrowed */
struct file_users relay_file_users(const struct relay_unsynced *u, uint64_t ino);
/* The file has lost its last name, so its mark ends with its last handle. */
void relay_handles_unlinked(struct relay_unsynced *u, uint64_t ino);

/* --- outcome.c --- */

void relay_call_init(struct relay_call *c, struct relay_unsynced *u, struct relay_ask *a);
void relay_call_finish(struct relay_call *c);
static inline void relay_call_finish_p(struct relay_call *c)
{
    relay_call_finish(c);
}
bool relay_call_pause(const struct relay_call *c); /* briefly, unlocked; false: it is cancelled */
/* Sends the request, and marks the file if the reply tells of a loss. */
NODISCARD int relay_call_send(struct relay_call *c);
NODISCARD int relay_call_repeat(struct relay_call *c); /* discards the reply, and asks again */
/* relay_call_send for a request of the mount's own, on behalf of `parent`. The caller finishes *own in any case. */
NODISCARD int relay_call_send_own(const struct relay_call *parent, uint32_t opcode, uint64_t nodeid,
                                  struct bytes in, struct relay_call *own);

/* After relay_call_send: asks about the file's writes and locks of which the reply has told nothing. */
NODISCARD int outcome_verify(const struct relay_call *c);
/* Has the file's writes stored, or marks it. waits: also during an outage; that ends a rewrite. */
NODISCARD int outcome_settle(const struct relay_call *c, uint64_t ino, bool waits);
/* The same with waiting, but a rewrite goes on, or fails as a whole. */
NODISCARD int outcome_store(const struct relay_call *c, uint64_t ino);
void outcome_release(
    const struct relay_call *c); /* before a RELEASE is sent; it may release the lock */
/* After such a request has succeeded. */
void outcome_wrote(const struct relay_call *c);
void outcome_locked(const struct relay_call *c);
void outcome_truncated(const struct relay_call *c, uint64_t size);
/* A WRITE has failed, and no state tells whether it has caused a rollback. */
void outcome_doubt_rewrite(struct relay_call *c);
void outcome_lose_page(const struct relay_call *c); /* the WRITE of a mapped page has failed */
/* A program has got an error from a write or an fsync through this handle. in_doubt: no node has answered, so it
 * also reports a loss of the handle's writes that is found later. */
void outcome_report(struct relay_unsynced *u, uint64_t handle, bool syncs, bool in_doubt);
void outcome_on_stored(void *unsynced, uint64_t handle); /* a relay_stored_fn; it takes the lock */
void outcome_on_resumed(void *unsynced, const struct guest_resumed *resumed); /* likewise */

/* --- lost_locks.c: the calls of base/lock_fence.h. The last two may release the lock. --- */

struct lock_fence *lost_locks_create_fence(struct relay_unsynced *u);
NODISCARD int lost_locks_check(struct relay_call *c);
void lost_locks_observe(const struct relay_call *c, int r); /* r: the call's result */

/* --- reopen.c --- */

/* Whether the call's handle is read-only, and its file neither has nor has lost a lock, an unstored write or a rewrite. */
bool reopen_is_allowed(const struct relay_call *c);
/* After a reply: if the call has failed on a handle that may be reopened, does that and repeats the call. */
NODISCARD int reopen_if_lost(struct relay_call *c);
void reopen_forbid(struct relay_unsynced *u, uint64_t ino); /* for the file's present handles */

/* --- renames.c --- */

void renames_note_lookup(const struct relay_call *c);
/* relay_call_send for a request that adds, moves or removes a file's name. */
NODISCARD int renames_send(struct relay_call *c);
