/* SPDX-License-Identifier: Apache-2.0 */
/*
 * identity.h - which node of which cluster a data directory belongs to.
 *
 * DIR/identity is created when a cluster or a node is made (cluster/setup), and never by
 * raftfsd: a daemon that finds none refuses to start, so an unmounted disk or a mistyped path
 * cannot become an empty voter. Peers refuse another incarnation under a known node id, so a wiped
 * and re-made directory cannot vote twice in one term. The incarnation is drawn again at the first
 * start, so that two copies of an unused directory differ, too.
 *
 * The file is text, one `key value` per line, in this order, and valid if and only if it is exactly
 *
 *     raftfs-identity 2
 *     cluster 16 hex digits
 *     node N                decimal, 1 .. NODE_ID_MAX
 *     incarnation 16 hex digits
 *     voters N N ...        those that the cluster was made with; 0: this node came later
 *
 * Format 1, which is still read, has no voters. They are the same in all directories of a cluster,
 * so a configuration whose peers were edited cannot make a second cluster out of a part of it.
 *
 * DIR/incarnation holds what the first start drew: 16 hex digits, a blank, 8 hex digits of a
 * checksum, and a newline. If it is valid, it overrides DIR/identity, which an administrator may
 * overwrite by copying the unused directory again. Each start copies it to DIR/identity, so either file has it.
 *
 * DIR/lock is held with flock(2) as long as a raftfsd runs on the directory.
 *
 * All calls block. Errors come with one line for the operator that names the directory.
 */
#pragma once

#include "cluster/base/err.h"
#include "cluster/base/limits.h"

#define IDENTITY_VERSION 2
#define NODE_ID_MAX      1000000u

struct identity {
    uint64_t cluster;
    uint32_t node;
    uint64_t incarnation;
    uint32_t voters[VOTERS_MAX]; /* {0}: came later */
    unsigned n_voters;           /* 0: format 1 */
};

/* Into an existing directory; durable when it returns. -ERR_EXISTS: there is one. */
NODISCARD int identity_write(const char *dir, const struct identity *id, struct errmsg *msg);
/* -ERR_NOT_FOUND: no identity; -ERR_FORMAT: newer; -ERR_CORRUPT: not what the rule above says;
 * -ERR_IO: unreadable. */
NODISCARD int identity_read(const char *dir, struct identity *ret, struct errmsg *msg);
/* Reads the identity for a node that holds the lock and is about to start. If the directory has none
 * of wal, groups and members, `drawn` (random, not 0) durably becomes its incarnation; the node must
 * then create one of them before it talks. Otherwise an outdated DIR/identity is corrected, if
 * possible. Fails as identity_read does, or with the error of a write. */
NODISCARD int identity_start(const char *dir, uint64_t drawn, struct identity *ret,
                             struct errmsg *msg);
/* -ERR_WRONG_CLUSTER unless the directory belongs to this cluster and node. */
NODISCARD int identity_check(const char *dir, const struct identity *found, uint64_t cluster,
                             uint32_t node, struct errmsg *msg);
/* -ERR_WRONG_CLUSTER unless these are the voters that the directory knows, in any order; {0}: none,
 * the node came later. */
NODISCARD int identity_check_voters(const char *dir, const struct identity *found,
                                    const uint32_t *voters, unsigned n, struct errmsg *msg);
/* Takes the directory's lock, until the descriptor is closed or the process ends. -ERR_LOCKED. */
NODISCARD int identity_lock(const char *dir, int *ret_fd, struct errmsg *msg);
