/* SPDX-License-Identifier: Apache-2.0 */
/*
 * moment.h - all keys of a running cluster as of one moment.
 *
 * Every write that was acknowledged before moment_take began is in it. If a write is in it, so is
 * each that was acknowledged before that one began. A transaction is in it whole or not at all.
 * Writes wait while the moment is taken, for some milliseconds; reads do not.
 *
 * The nodes keep the moment for as long as its owner lives, however slowly it reads: a thread of
 * the moment tells them. Until then the disks keep what is overwritten. A node that restarts has
 * lost it, and the other replicas are read instead. Nodes whose disks fill up meanwhile give it up;
 * when no replica has some part any more, moment_read says so, and another moment must be taken.
 *
 * Administrators only (raftfs.conf(5), admin.conf).
 *
 * Threads: several may read one moment at the same time. The client outlives it.
 */
#pragma once

#include "cluster/base/arena.h"
#include "cluster/client/client.h"

struct moment;

struct moment_row {
    struct bytes key;   /* as clients see it: two bytes of shard, then the rest */
    uint64_t version;   /* of the value: the shard's counter at its last write */
    struct bytes value; /* p NULL: left out, for version <= since; an empty value has a p */
    /* Only in backups (stream.h). Not empty: the row is a *copy*. It has no value of its own, and shares
     * that of this key, which is of the same shard and length, and is no copy. */
    struct bytes source;
    bool follows; /* the row before is a copy, too, and no key lies between their sources */
    bool is_lost; /* no replica could read its value; it has none, and its version may be 0 */
};

/* As `since`: the rows are those of a KV_SCAN_BODIES. */
#define BODY_NAMES UINT64_MAX

/* Takes one; after half a minute at most it says why it cannot. cancel ends this and each moment_read
 * early with -ERR_CANCELED; it outlives the moment and may be NULL. All errors have a text:
 * -ERR_DENIED: not an administrator; -ERR_UNREACHABLE: some group has no leader, or none that lasts;
 * -ERR_MOVING: shards move between groups all the time; -ERR_BUSY: another moment is being taken, or
 * transactions do not end; -ERR_NO_SPACE: the nodes' disks are filling up fast. */
NODISCARD int moment_take(struct client *c, struct client_cancel *cancel, struct moment **ret,
                          struct errmsg *msg);
/* The nodes forget it. */
void moment_release(struct moment *m);

uint64_t moment_time(const struct moment *m); /* ns since 1970, as dates of files are */
uint16_t moment_shards(const struct moment *m);
/* The shard's write counter. If two moments of a cluster have the same, nobody wrote to the shard
 * between them. */
uint64_t moment_counter(const struct moment *m, unsigned shard);

/* The next rows of a shard behind key `after` (empty: from its beginning), in order of keys, about
 * 1 MiB of them; an empty array only at the end. Values whose version is `since` or lower are left
 * out: the reader has them from an earlier moment with that counter. Rows and what they point to
 * live in `a`. It waits for a value that is being repaired, and gives a row `is_lost` if no replica's
 * view has it. -ERR_NOT_FOUND: no replica has the moment any more, -ERR_NO_SPACE: for the
 * disks became nearly full; -ERR_UNREACHABLE: for a minute; -ERR_CANCELED. */
NODISCARD int moment_read(struct moment *m, unsigned shard, uint64_t since, struct bytes after,
                          struct arena *a, struct moment_row **ret, size_t *ret_n, bool *ret_end,
                          struct errmsg *msg);
