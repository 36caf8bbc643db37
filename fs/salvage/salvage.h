/* SPDX-License-Identifier: Apache-2.0 */
/*
 * salvage.h - repairs a volume that was restored from a damaged backup, and reports by path what is
 * missing.
 *
 * No other client may use the store meanwhile. Rows are missing only within the gaps, and none is
 * stale.
 *
 *   lost                      repair
 *   blocks                    they become holes
 *   a file's inode            its names are removed; remaining blocks become a file in /lost+found
 *   a directory's inode       recreated with mode 0700
 *   all names of an inode     it gets one in /lost+found
 *   the superblock            recreated; all names are rehashed with its new key
 *
 * Link and entry counts are corrected; the usage of quotas is left to the first mount. New inodes
 * belong to the user of this process. Afterwards every inode and block is reachable by a path or
 * about to be reclaimed, so `rm -r` leaves nothing.
 *
 * It reads all inodes, names and keys, but no data except that of files without an inode. It needs 24
 * bytes of memory for each file and about 300 for each directory. Run it once: a second run would not
 * report what the first has repaired.
 */
#pragma once

#include "cluster/base/proto/restoring.h"
#include "cluster/client/client.h"

struct salvage_options {
    struct client *client;
    uint64_t session;           /* all writes go under it */
    unsigned timeout_ms;        /* for each answer */
    const struct key_gap *gaps; /* ascending */
    size_t n_gaps;
    /* Called after the repair, in the order of paths. raftfs-troubleshooting(7) explains the kinds:
     * "missing", "damaged", "incomplete", "attributes", "found". detail is for people. */
    void (*report)(void *ctx, const char *kind, const char *path, const char *detail);
    void *ctx;
};

/* A store that had no volume is left alone. Errors are codes of err.h, with a message. */
NODISCARD int salvage_volume(const struct salvage_options *o, struct errmsg *msg);
