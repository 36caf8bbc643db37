/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guest.h - serves files to guests: clients whose certificate confines them to one directory, to
 * one user, or both. A guest's mount relays its kernel's FUSE requests (protocol.h), and a node
 * executes them here, on a volume of its own. Nothing in a request is trusted.
 *
 * A guest can reach only what lies below its directory. /jobs and /.raftfs are hidden from it. With
 * one_user, each request is checked as the kernel would check that user, without supplementary
 * groups. Otherwise the guest's machine names the caller and has checked the permissions.
 *
 * A workstation has one_user and ranges. A caller in the range of users is checked under its own uid,
 * as a member of any groups of the other range, or of none. All others, root included, are that one user.
 *
 * Unless the guest is privileged, nothing that it creates or changes is setuid, setgid or a device,
 * or has capabilities.
 *
 * A mount's open files and locks exist only on this node. On another node its open files return
 * -EIO, unless it has handed them over (GUEST_LEAVE; with their locks, GUEST_PARK).
 */
#pragma once

#include "cluster/activity/report.h"
#include "cluster/base/codec.h"
#include "cluster/base/net.h"
#include "fs/guest/protocol.h"
#include "fs/volume.h"

#define GUEST_SILENCE_MS  60000
#define GUESTS_MAX        256 /* mounts at one node; of one certificate: */
#define GUESTS_MAX_OF_KEY 32
#define HANDLES_MAX       8192 /* of one mount; of all of a certificate, and of all: */
#define HANDLES_OF_KEY    16384
#define HANDLES_ALL       65536
#define HANDLES_OF_USER   7168 /* of one user in a workstation's mount */
/* What one mount can take to another node: locked or unlinked files, and their locks. */
#define PARKED_FILES_MAX  1024
#define PARKED_RANGES_MAX 16384
/* Limits on requests that wait for a lock: at one node, of one mount, and of one of its users. */
#define GUESTS_WAITING_MAX      2304
#define GUESTS_WAITING_OF_MOUNT 600
#define GUESTS_WAITING_OF_USER  500

struct waiter_limits {
    unsigned all, of_key;
};
/* How many may wait in this process, given its RLIMIT_NOFILE. The caller must run more threads than
 * that. */
struct waiter_limits guests_waiter_limits(void);

struct guests;

/* volume is borrowed. */
NODISCARD int guests_create(struct volume *volume, struct guests **ret);
/* Closes all files, and waits until all leases have expired. No other call may be in progress. */
void guests_destroy(struct guests *g);

/* The other nodes, to and from which mounts move their locks. Both functions are called on any thread, without a lock. */
struct guest_peers {
    uint32_t id; /* of this node */
    /* Has another node run guests_serve_forwarded, and appends its answer. -EAGAIN: it is busy; -EHOSTUNREACH. */
    int (*ask)(void *ctx, uint32_t node, struct bytes request, unsigned timeout_ms,
               struct enc *ret);
    void (*dropped)(void *ctx, uint64_t key, uint64_t mount); /* a parked mount was; may be NULL */
    void *ctx;
};
/* Before the first request. Without it GUEST_PARK gives ENOSYS. The caller of guests_serve decides whether a mount
 * may park now. */
void guests_set_peers(struct guests *g, const struct guest_peers *peers);

/* Executes one request. Blocks as the volume does; any number of threads may call it. The mount is
 * identified by `key`, that of its certificate, and `mount`, a random number that it chose. The
 * reply, a struct fuse_out_header and its payload, is appended to `answer`; nothing is if the
 * kernel expects no reply (FORGET, INTERRUPT). An empty request is a keepalive. The mount handles
 * INIT itself, and the caller handles GUEST_WATCH. A GUEST_SETTLE that fails with EREMOTE is for
 * the caller to forward to the node that it names. */
void guests_serve(struct guests *g, uint64_t key, uint64_t mount, const struct guest_rights *rights,
                  struct bytes request, struct enc *answer);

/* Hears what one request has done, on that request's thread. */
struct guest_observer {
    uint32_t pid; /* the calling process, as the mount names it; 0: it does not */
    struct bytes command;
    void (*count)(void *ctx, const struct activity_row *add);
    void (*record)(void *ctx, const struct removed_name *r);
    char *(*origin)(
        void *ctx); /* for the log: the guest's address and name, to be freed; or NULL */
    void *ctx;
};
/* guests_serve with an observer, which may be NULL. */
void guests_serve_observed(struct guests *g, uint64_t key, uint64_t mount,
                           const struct guest_rights *rights, struct bytes request,
                           const struct guest_observer *observer, struct enc *answer);
/* guests_serve for a request that another node has forwarded. It belongs to no mount, so a full node serves it too. */
void guests_serve_forwarded(struct guests *g, struct bytes request, struct enc *answer);

/* For the reply to GUEST_WATCH: appends the unlinked files that this mount's kernel should forget.
 * Never blocks. */
void guests_take_evictions(struct guests *g, uint64_t key, uint64_t mount, struct enc *ret);
/* Expires the mounts that have been silent for GUEST_SILENCE_MS: closes their files and releases
 * their locks. The same for parked ones that have moved or expired. Also closes open files that were moved out of a guest's directory. Blocks as the
 * volume does. now_ns: clock_mono_ns. */
void guests_tick(struct guests *g, uint64_t now_ns);
/* What a mount has announced in its GUEST_WATCH: whether it sends GUEST_PARK. Never blocks, nor does the next one. */
void guests_note_parking(struct guests *g, uint64_t key, uint64_t mount, bool parks);
unsigned guests_count_parked(struct guests *g);
/* The node stops by this time (clock_mono_ns), so a move must be confirmed before. Never blocks. */
void guests_note_end(struct guests *g, uint64_t end_ns);
bool guests_can_park(const struct guests *g); /* at the cluster's level */
/* How many mounts have kept a file locked from this time (clock_mono_ns) until now. has_peer: there is a node for them
 * to go to, so those do not count that would take all their locks along. */
unsigned guests_count_locking(struct guests *all, uint64_t since_ns, bool has_peer);
/* Makes all current and future waits fail with EINTR. Call it before guests_destroy. */
void guests_cancel(struct guests *g);
