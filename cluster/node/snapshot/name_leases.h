/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name_leases.h - until when clients may believe that a name leads to the snapshot that it had. Pure.
 *
 * Each answer to LIST is a lease of SNAPSHOT_NAME_LEASE_MS on the names in it. A name gets a new snapshot only after
 * its lease has expired, so no client has to be told. Times are milliseconds of the leader's monotonic clock.
 */
#pragma once

#include "cluster/base/proto/snapshot.h"

struct name_leases {
    GHashTable *until;  /* name -> uint64_t */
    uint64_t inherited; /* when those of earlier leaders expire, whose names are unknown */
};

void name_leases_init(struct name_leases *l, uint64_t now); /* after the election */
void name_leases_finish(struct name_leases *l);

/* For all names that a mount can look up. It forgets the expired leases. */
void name_leases_grant(struct name_leases *l, const struct snapshot_catalog *c, uint64_t now);
uint64_t name_leases_expiry(const struct name_leases *l, const char *name);
