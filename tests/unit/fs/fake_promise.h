/* SPDX-License-Identifier: Apache-2.0 */
/* fake_promise.h - the leases of a client of the fake cluster (cluster/client/lease.h). Its cache does not notice them. */
#pragma once

#include "tests/unit/fs/fake_client.h"

enum fake_lease {
    FAKE_LEASE_HELD,
    FAKE_LEASE_IDLE, /* it is held again when the client waits for it */
    FAKE_LEASE_LOST,
    FAKE_LEASE_CUT_OFF, /* lost, and recalls do not arrive either */
};
/* Writes wait for the late recalls of c only while its lease is held. */
void fake_set_lease(struct client *c, enum fake_lease lease);
