/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guest.h - files for guests: clients whose certificate opens one directory, or lets them act as one
 * user only. A guest's mount passes on what its kernel asks for (protocol.h), and a node carries
 * that out here, on a volume of its own. Nothing in a request is trusted.
 *
 * A guest gets to what lies below its directory by names, and to nothing else. /jobs and /.raftfs are
 * not there for it. With one_user each request is checked as the kernel would check that user, without
 * further groups. Else the guest's machine says whose request it is, and has checked it.
 *
 * Unless it is privileged, nothing that it creates or changes is setuid, setgid, a device or has capabilities.
 *
 * What a mount has opened, and its locks, are known here and nowhere else. At another node its open files
 * give -EIO, unless it has handed them over (GUEST_LEAVE).
 */
#pragma once

#include "cluster/base/codec.h"
#include "cluster/base/net.h"
#include "fs/guest/protocol.h"
#include "fs/volume.h"

#define GUEST_SILENCE_MS  60000
#define GUESTS_MAX        256 /* mounts at one node; of one certificate: */
#define GUESTS_MAX_OF_KEY 32
/* Requests that wait for a lock: of all mounts, and of one. Whoever serves guests has more threads. */
#define GUESTS_WAITING_MAX  256
#define GUESTS_WAITING_EACH 64

struct guests;

/* volume is borrowed. */
NODISCARD int guests_create(struct volume *volume, struct guests **ret);
/* Closes all files. No thread is inside. */
void guests_destroy(struct guests *g);

/* Carries out one request. Blocks as the volume does; any thread, many at once. key: of the certificate;
 * with `mount`, a number that the mount has drawn, it names the mount's state. The answer, a struct
 * fuse_out_header and what follows, is added to `answer`; nothing where the kernel wants none (FORGET,
 * INTERRUPT). An empty request only says that the mount is still there. INIT is the mount's own affair,
 * and GUEST_WATCH the caller's. */
void guests_serve(struct guests *g, uint64_t key, uint64_t mount, const struct guest_rights *rights,
                  struct bytes request, struct enc *answer);
/* For the answer to GUEST_WATCH: adds the removed files that this mount's kernel should forget. Never blocks. */
void guests_take_evictions(struct guests *g, uint64_t key, uint64_t mount, struct enc *ret);
/* Lets go of the mounts that have said nothing for GUEST_SILENCE_MS: their files are closed, their locks
 * free. The same for open files that were moved out of a guest's directory. Blocks as the volume does. now_ns: clock_mono_ns. */
void guests_tick(struct guests *g, uint64_t now_ns);
/* All that waits ends with EINTR, now and later: before destroy. */
void guests_cancel(struct guests *g);
