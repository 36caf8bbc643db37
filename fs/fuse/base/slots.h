/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slots.h - the kernel's requests, held in the saved state from the read(2) to the reply.
 *
 * The kernel waits for a request that was read for as long as the mount exists. So the next serving process finds
 * each one in its slot, and repeats it or fails it. ../restart/README.md has the rules. Thread safe.
 */
#pragma once

#include <glib.h>
#include <linux/fuse.h>
#include <signal.h>
#include "cluster/base/defs.h"
#include "fs/fuse/base/interrupt.h"

#define SLOT_HEADROOM 16

struct rename_attempt;
struct saved;
struct slot;
struct slots;

/* Takes over the requests in `saved` (or NULL) for which the kernel still waits. Both are borrowed. */
struct slots *slots_create(struct saved *saved, int device);
void slots_destroy(struct slots *s); /* no slot is in use; accepts NULL */
/* Those of them that an earlier process had started. Borrowed and constant. */
struct unfinished_request {
    uint64_t unique;
    /* Its program gets EIO, which may be the report of a loss (fs/saved/marks.h). */
    bool fails_fsync, fails_write;
    uint64_t handle; /* of these two */
};
const GArray *slots_unfinished(const struct slots *s);
/* The struct receipt of each rename among those, for client_adopt. Valid until the first slot_start. */
const GPtrArray *slots_receipts(const struct slots *s);

/* The next request, inherited ones first. 0, or the negative errno of read(2); it blocks if the device does. */
NODISCARD int slots_read(struct slots *s, struct slot **ret);
/* A reply without a body: 0 or an errno. -ENOENT: nobody waits for it any more. */
int slots_reply(const struct slots *s, uint64_t unique, int error);
/* Before it has any effect. Waits during a pause. The caller may change the request, and SLOT_HEADROOM bytes
 * before it, until slot_end. NULL: it has got its reply, ENOSYS if it is unknown or EIO if it must not be repeated. */
struct fuse_in_header *slot_start(struct slot *slot);
void slot_end(struct slot *slot); /* on the same thread, in either case */
/* Of the request that this thread has started: its number and kind; whether an earlier process had started it, too. */
uint64_t slot_unique(void);
enum request_kind slot_kind(void);
bool slot_is_repeated(void);
/* Where that request, if it is a rename, records its attempt; or NULL. If an earlier process has recorded one, the
 * caller must only find out its outcome. */
struct rename_attempt *slot_rename_attempt(void);
/* Around the unlock of a FLUSH. While it is on, the next process repeats the request even if it was answered
 * early; the handle may be gone by then. */
void slot_owe_unlock(bool on);
/* Before a request is served, when another thread reads. The kernel may have given the lock owner's ID of such a
 * FLUSH to another process, whose lock must then wait for it. */
void slot_await_unlocks(void);

/* Around a wait for further requests of the kernel, by a request that may still be repeated. Such waits could take
 * all workers, and a pause starts none of those requests. So a parked one does not count as a worker, and does not hold
 * up a pause; it goes on only after it. It does nothing on a thread without a request. */
void slot_park(bool on);
/* For a request that may park but must not be repeated, before the caller changes it. A pause begins only after it has
 * ended. If one is due already, the request waits here, and counts as not started. */
void slot_defer_pause(void);
/* Before the first request. `fn` runs on the request's thread, and sees to it that another one reads. */
void slots_on_park(struct slots *s, void (*fn)(void *ctx, bool on), void *ctx);

/* Starts no more requests, and waits until an exit would fail none. False: that was not so by until_ns. */
NODISCARD bool slots_pause(struct slots *s, uint64_t until_ns);
void slots_resume(struct slots *s);

/* For a process that cannot serve yet, every few moments: reads what the non-blocking device has and keeps it for
 * slots_read, but answers the programs that a signal should release. waited_ns: since the process started. */
void slots_stand_by(struct slots *s, uint64_t waited_ns);

/* Once in a process. From then on a crash counts against the request of the thread that caused it. */
void slots_catch_crashes(void);
void slots_allow_crashes(sigset_t *blocked); /* takes out the signals that this needs */
