/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay.h - a guest's mount: what the kernel asks goes to a node, and the answer back.
 *
 * The certificate of a guest opens files, not keys, so there is no volume here. A worker
 * (base/workers.h) reads a request, waits for the node (failover.h) and writes its answer.
 *
 * The relay answers INIT by itself. The node lets the kernel cache no names and no attributes.
 *
 * For the main thread, in this order, except relay_probe, relay_pin and relay_drain.
 * Errors are the codes of err.h.
 */
#pragma once

#include "cluster/client/client.h"

struct relay;
struct evictor;
struct fuse_session;
struct node_ids;
struct saved;
struct slots;

/* client and saved (or NULL) are borrowed; it takes over the mount that is saved there. debug: prints each
 * request. Sends nothing yet. */
NODISCARD int relay_create(struct client *client, struct saved *saved, bool debug,
                           struct relay **ret);
/* Until a node serves the guest's directory. -ERR_UNREACHABLE: none did in this time; -ERR_TOO_BIG: all
 * are full; other errors are permanent. msg says why. */
NODISCARD int relay_find(struct relay *r, unsigned ms, struct errmsg *msg);
/* For outage_log.h. */
#define RELAY_PROBE_MS 1000
NODISCARD int relay_probe(void *r, unsigned ms, struct errmsg *msg);
/* Once it is mounted: answers the kernel's first request, without which there is no mount.
 * checks: the kernel checks permissions, so it must follow ACLs too. */
NODISCARD int relay_greet(struct fuse_session *session, bool checks, unsigned readahead_kib,
                          uint64_t *ret_features, struct errmsg *msg);
/* features: from relay_greet, in this process or an earlier one. Both pointers are borrowed. */
void relay_attach(struct relay *r, struct fuse_session *session, struct slots *slots,
                  uint64_t features, unsigned readahead_kib);
/* Until it is unmounted, or a signal ends the session. Then no thread is left, and what still waited
 * has got EINTR. ids (kcache.h) and evictor are borrowed. polls: as in base/intake.h. */
NODISCARD int relay_run(struct relay *r, struct node_ids *ids, struct evictor *evictor, bool polls);
/* For an upgrade. While it is pinned, the mount does not begin to leave a node that works. */
void relay_pin(struct relay *r, bool on);
/* Sends what it has held back. False: it has no node now, and an exit might lose its open files. */
NODISCARD bool relay_drain(struct relay *r);
/* The node closes the files. */
void relay_destroy(struct relay *r);
