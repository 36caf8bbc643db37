/* SPDX-License-Identifier: Apache-2.0 */
/*
 * callbacks.h - cache invalidation: which mounts a group's leader must notify before a key changes.
 * Pure: it knows nothing of requests, messages or Raft. The caller supplies the term and the time, and
 * acts on the decisions. Time is in ticks of a clock that neither stops nor catches up; otherwise a
 * lease could expire here before it expires at the mount.
 *
 * A *unit* is all keys that share their first 11 bytes: an inode's row, or all names of a directory.
 * A mount that reads a unit may get a *promise* that it will be notified before the unit changes. That
 * notification is a *recall*. The mount always has one LISTEN request parked here (long polling). Each
 * reply carries recalls, and a lease on all its promises. The next request acknowledges the recalls.
 *
 * Invariant: a promised unit does not change until its holders have acknowledged the recall, or their
 * leases have expired.
 *
 * - A change waits for each holder, but only until the end of the lease that the holder had when the
 *   change arrived. A mount processes recalls before it relies on the lease that came with them, and
 *   each reply repeats all unacknowledged recalls. So no mount delays a change by more than one lease.
 * - From the arrival of a change until it is applied, its units are promised only to the mount that
 *   makes it. That mount caches nothing that its own pending writes modify.
 * - A new leader does not know its predecessor's promises. It delays changes for one lease, or until
 *   every listening mount has sent the new term, which shows that it has dropped its cache.
 *
 * The table may list a mount that no longer caches the unit, which costs a needless recall. It never
 * omits a holder.
 *
 * For a part of a replica (part.h):
 *
 *   create, destroy  the same here; destroy fails all waiters with -ERR_STOPPED
 *   lead             callbacks_lead, or callbacks_yield when leadership is gone
 *   yield            callbacks_yield
 *   tick             callbacks_tick
 *   has_work         callbacks_has_work
 *   propose          callbacks_run
 *   applied          callbacks_applied, per entry (see there)
 *   conn_gone        callbacks_conn_gone
 *   house            callbacks_ended, for each stored listener without a session
 *
 * Without leadership only create, destroy, lead, yield, tick and conn_gone may be called. Not thread
 * safe. Bounded by the CALLBACK_ constants (limits.h has some), SESSIONS_MAX, and the number of changes
 * that the caller admits (callbacks_waiting).
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/limits.h"

#define CALLBACK_UNIT  11         /* bytes of a key: shard, tag, id */
#define CALLBACK_SHARD 2          /* a key of this length stands for its whole shard */
#define CALLBACK_UNITS (1u << 18) /* about 30 MB; near this, the oldest promises are recalled */

#define CALLBACK_PARK_MS 300
/* The lease on the leader's clock. Two clocks may drift apart by 18 % while chronyd slews them in
 * opposite directions, and the current tick may be almost over. */
#define CALLBACK_LEASE_TICKS ((CALLBACK_LEASE_MS * 120 / 100 + TICK_MS - 1) / TICK_MS + 1)

struct callbacks;

/* The reply to a LISTEN. */
struct callbacks_news {
    uint64_t term;
    uint64_t last;            /* the number of the newest recall; those in `keys` end with it */
    bool all;                 /* first drop all of this group's promises */
    const struct bytes *keys; /* a key, a unit or a shard, by length */
    size_t n;
};

/* `answer` may be called within any function here, and calls none of them. */
struct callbacks_ops {
    /* A delayed change may now be proposed; or err: leadership was lost. Only callbacks_run passes
     * err 0. It may call callbacks_proposed and callbacks_done. */
    void (*go)(void *ctx, void *change, int err);
    /* Answers a parked request. err: -ERR_NOT_LEADER, -ERR_NO_SESSION, -ERR_BUSY (too many mounts),
     * -ERR_CLOSED (the connection is gone), -ERR_STOPPED; news is NULL then. */
    void (*answer)(void *ctx, void *listen, int err, const struct callbacks_news *news);
    /* No later leader need wait for this mount: its stored row may be deleted. */
    void (*gone)(void *ctx, uint64_t client);
};

struct callbacks *callbacks_create(const struct callbacks_ops *ops, void *ctx);
void callbacks_destroy(struct callbacks *c);

/* Leadership begins. `clients`: those that may hold an earlier leader's promises, according to the
 * stored rows. */
void callbacks_lead(struct callbacks *c, uint64_t term, uint64_t now, const uint64_t *clients,
                    size_t n);
void callbacks_yield(struct callbacks *c, int err); /* all waiters fail with err */
void callbacks_tick(struct callbacks *c, uint64_t now);

/* Whether callbacks_run has decisions to deliver through the ops. */
bool callbacks_has_work(const struct callbacks *c);
void callbacks_run(struct callbacks *c);

/* --- mounts that listen ----------------------------------------------------------------------- */

enum callbacks_want {
    CALLBACKS_TELL, /* recalls only: the lease may expire, and then no change waits for the mount */
    CALLBACKS_LEASE, /* also renew the lease */
};

struct callbacks_listen {
    uint64_t client;
    uint64_t term; /* in which all its promises were made; 0: it caches nothing */
    uint64_t came; /* the tick of its arrival */
    enum callbacks_want want;
    uint64_t conn; /* for callbacks_conn_gone */
};

/* Call this as soon as a LISTEN arrives. The mount has processed the recalls of that term up to
 * `done`, except those in `late`. It may rely on their units only until the end of the lease that it
 * had when they were sent, because then the changes proceed. */
void callbacks_heard(struct callbacks *c, uint64_t client, uint64_t term, uint64_t done,
                     const uint64_t *late, size_t n_late);
/* Parks the request. Call this only when the client's row is stored, and a read point that was
 * requested after the LISTEN arrived is confirmed; otherwise a deposed leader could grant leases. An
 * earlier parked request of this client is answered. */
void callbacks_listen(struct callbacks *c, const struct callbacks_listen *m, void *listen);
void callbacks_conn_gone(struct callbacks *c, uint64_t conn);
/* The session has ended. Its mount may not know yet, so its lease still counts. A second call does
 * nothing. */
void callbacks_ended(struct callbacks *c, uint64_t client);
/* The mount reports that it has dropped its cache and will not listen again. */
void callbacks_leave(struct callbacks *c, uint64_t client);

/* Does the client listen? Nothing is promised to one that does not. */
bool callbacks_listens(const struct callbacks *c, uint64_t client);
/* Whether its last LISTEN listed a late recall. Changes may then be waiting for one of its writes. */
bool callbacks_is_late(const struct callbacks *c, uint64_t client);
/* The client read these keys, as of the entry as_of, confirmed like any read. True: all their
 * units are now promised to it. The reply to a write can carry a promise, too: call this after
 * callbacks_applied for its entry, and before callbacks_applied for the next. */
bool callbacks_promise(struct callbacks *c, uint64_t client, uint64_t as_of,
                       const struct bytes *keys, size_t n);

/* True: all changes of these keys' units that have arrived so far are applied, whichever client made
 * them. The keys are no shorter than a unit. */
bool callbacks_settled(const struct callbacks *c, const struct bytes *keys, size_t n);

/* --- changes ---------------------------------------------------------------------------------- */

/* The client (0: none) will change these keys. Call this before checking locks and proposing. The
 * client itself is not notified, unless it changes a whole shard. Other keys shorter than a unit are
 * ignored. *ret_go true: proceed at once. False: ops.go will be called with `change`. Returns an id,
 * `name`, which must later be passed to callbacks_proposed or callbacks_done. Ids from an earlier
 * leadership are ignored. */
uint64_t callbacks_change(struct callbacks *c, uint64_t client, const struct bytes *keys, size_t n,
                          void *change, bool *ret_go);
size_t callbacks_waiting(const struct callbacks *c); /* the number of delayed changes */
/* The number of listening mounts. If 0, a change's keys matter only if it is of a whole shard. */
size_t callbacks_listeners(const struct callbacks *c);
/* The change is in the log at this index. It ends when that entry is applied, even if its
 * connection has gone. After a PREPARE its locks block readers, so the outcome needs no change of
 * its own. After the freeze of a shard, nobody reads it here. */
void callbacks_proposed(struct callbacks *c, uint64_t name, uint64_t index);
/* The change ends without an entry: it was refused, or abandoned while it waited (then `go` is not
 * called). */
void callbacks_done(struct callbacks *c, uint64_t name);
/* All entries up to this one are applied. */
void callbacks_applied(struct callbacks *c, uint64_t index);

/* --- write delegations ------------------------------------------------------------------------ */

/* Sends the client this key among its recalls. False: it does not listen. */
bool callbacks_recall(struct callbacks *c, uint64_t client, struct bytes key);
/* The tick by which all the client's current leases expire, from this or an earlier leader. */
uint64_t callbacks_lease_end(const struct callbacks *c, uint64_t client);
/* Too many units are promised or changing for a TAKE, which may add thousands. */
bool callbacks_crowded(const struct callbacks *c);

/* --- for `status` ----------------------------------------------------------------------------- */

struct callbacks_stats {
    uint64_t listeners, units;
    uint64_t recalls, waits, waited_out; /* totals; waits: delayed changes; waited_out: those
                                            that waited for a lease to expire */
    uint64_t slow[8];                    /* clients that get no promises for a while */
    unsigned n_slow;
};
void callbacks_stats(const struct callbacks *c, struct callbacks_stats *ret);
