/* SPDX-License-Identifier: Apache-2.0 */
/*
 * revoked.h - certificates that open nothing any more, of group 0's state: in the store under
 * TABLE_REVOKED and, for each connection that opens, in memory, ascending.
 *
 * A certificate is named by its key (tls.h), so one that is renewed stays revoked. That is for ever.
 * Threads: one.
 */
#pragma once

#include "cluster/base/err.h"
#include "cluster/base/msg.h"
#include "cluster/store/state/store.h"

struct revoked {
    GArray *keys;   /* uint64_t */
    uint64_t index; /* of the newest entry that revoked one; 0: none */
};

void revoked_init(struct revoked *r);
void revoked_finish(struct revoked *r);
/* Reads them all from the store. -ERR_IO, -ERR_CORRUPT. */
NODISCARD int revoked_load(struct revoked *r, struct store *store, struct arena *a);

bool revoked_has(const struct revoked *r, uint64_t key);
/* What a command would do: 1: it is revoked now; 0: it was before; -ERR_INVALID: 0 is no key;
 * -ERR_TOO_BIG: REVOKED_MAX. */
int revoked_judge(const struct revoked *r, uint64_t key);
void revoked_add(struct revoked *r, uint64_t key, uint64_t index);

/* The stored form; the name is for people who look at the store. */
struct bytes revoked_value(struct arena *a, uint64_t index, struct bytes name);
