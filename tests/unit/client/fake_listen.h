/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fake_listen.h - fake nodes that promise to tell a client what changes, and do so.
 *
 * A leader promises all that is read with the name of a client that listens, and all that it writes.
 * Its LISTEN is parked until the test has news for it: a recall, a lease, another term, another
 * leader. It is answered at once while it does not name the group's term, or lacks a recall.
 */
#pragma once

#include "tests/unit/client/fake_node.h"

#define FAKE_TERM 5 /* of each group, at first */

void fake_recall(struct fake *f, uint32_t gid, struct bytes key);
void fake_renew(struct fake *f, uint32_t gid); /* the lease of the parked client */
void fake_term(struct fake *f, uint32_t gid, uint64_t term);
void fake_refuse(struct fake *f, int err); /* all that want to listen; 0: not any more */

struct fake_listen {
    unsigned n; /* so many have come */
    uint64_t client, term, done;
    enum listen_want want;
    bool parked;
    unsigned n_late;
    uint64_t first_late;
};
struct fake_listen fake_listen(struct fake *f, uint32_t gid); /* the last one */
