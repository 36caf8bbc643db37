/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease_table.h - the leases that a node has granted to guests (GUEST_LEASE), and the changes that wait for them.
 *
 * A guest is not trusted to answer, so a lease is never recalled. Instead, a change of the inode, or of a name in it,
 * sleeps in the volume's change event until the lease has expired. The change may be this node's, or another mount's
 * whose recall has arrived here.
 *
 * Invariants:
 * - A lease lies within the time for which the volume's cached inode is valid. So it holds even if this node dies.
 * - Once a change has to wait, the table grants nothing for LEASE_PAUSE_NS. So whatever guests do, changes wait for at
 *   most LEASE_HOLD_NS in that time. The inode that was changed gets no lease for LEASE_BAR_NS.
 * - Walks lease so many files that a bar on one would not end the pauses. So if a change waits for such a lease, that
 *   mount's walks lease no files for LEASE_BAR_NS. If it happens to another mount meanwhile, no mount's walks do.
 *
 * Any thread. Times are those of clock_boot_ns. Nothing here sends a request.
 */
#pragma once

#include "fs/guest/protocol.h"
#include "fs/volume.h"

/* Longer than the mount counts, because two clocks may differ in rate by 18 %. */
#define LEASE_HOLD_NS  (GUEST_LEASE_NS * 6 / 5)
#define LEASE_PAUSE_NS UINT64_C(3000000000)
#define LEASE_BAR_NS   UINT64_C(60000000000)
#define LEASES_MAX     4096 /* unexpired ones, of all mounts */

struct lease_table;

/* volume is borrowed. */
struct lease_table *lease_table_create(struct volume *volume);
/* Waits until all leases have expired, since the volume's promises end when it is closed. */
void lease_table_destroy(struct lease_table *t);

/* One mount; the fields are private. Its leases outlive it. */
struct lease_holder {
    struct lease_table *table;
    uint64_t id;
    unsigned changes;
};
void lease_holder_init(struct lease_holder *h, struct lease_table *t);

/* These enclose a request for which the mount has given up its leases (guest_ends_leases). Only the leases of the
 * request's generation end: if the mount has abandoned it, it may be using newer ones. */
void lease_holder_begin_change(struct lease_holder *h, uint16_t generation);
void lease_holder_end_change(struct lease_holder *h);

/* False: lease_grant would refuse this inode now; ino 0: every inode. */
bool lease_may_be_granted(const struct lease_holder *h, fs_ino ino);
/* How many leases a walk may take now. It leaves a quarter of the table to paths and readers. */
unsigned lease_count_spare(const struct lease_holder *h);

struct lease_grant {
    struct volume_attr attr;
    uint64_t until_ns;
};
/* False: it is refused, for example because the inode is not cached. generation: that of the request. */
NODISCARD bool lease_grant(const struct lease_holder *h, uint16_t generation, fs_ino ino,
                           struct lease_grant *ret);
/* The same for an entry of a walk. */
NODISCARD bool lease_grant_entry(const struct lease_holder *h, uint16_t generation, fs_ino ino,
                                 struct lease_grant *ret);
