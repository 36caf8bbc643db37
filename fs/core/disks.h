/* SPDX-License-Identifier: Apache-2.0 */
/*
 * disks.h - the cluster's space, from what each node last said about its disk and its replicas.
 *
 * The nodes are asked in parallel, each by a short-lived thread. Nobody waits for a node that has let
 * its last question time out. The last answer of such a node counts for 30 s, or a full node that died
 * would keep the cluster full for ever. Any thread.
 */
#pragma once

#include "fs/core/core.h"

#define DISK_REPORT_LIFE_NS UINT64_C(30000000000)

struct disk_report {
    uint64_t at_ns; /* by clock_mono_ns; 0: there is none */
    uint64_t room;  /* bytes that the node accepts before it refuses writes */
    unsigned n_replicas;
    struct replica_size {
        uint32_t gid, shards;
        uint64_t applied, bytes;
    } replicas[GROUPS_MAX + 1];
    bool answers; /* no later question has failed */
};

/* Pure. shards: of the cluster. False, and *ret is untouched: no report counts. */
bool disks_combine(const struct disk_report *reports, unsigned n, unsigned shards, uint64_t now_ns,
                   struct space *ret);

struct disks *disks_create(struct client *c);
void disks_destroy(struct disks *d); /* waits for the questions under way; takes NULL */

enum disks_wait {
    DISKS_WAIT_ALL,  /* for a second at most */
    DISKS_WAIT_MOST, /* the same, but for only 50 ms once half of the nodes have answered */
};
void disks_ask(struct disks *d, enum disks_wait wait);
/* Does not wait. If all answers have expired, it gives the last figures. False: there never were any. */
bool disks_space(struct disks *d, struct space *ret);
