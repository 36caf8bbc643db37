/* SPDX-License-Identifier: Apache-2.0 */
/*
 * certs.h - group 0's list of the certificates of clients, guests and administrators. With it,
 * any administrator can revoke them. A certificate is valid whether or not it is listed.
 *
 * It has at most CERTS_MAX, and none that is revoked. They are in the store under TABLE_CERT, and in memory.
 * Pointers into the list are valid until it changes. Threads: one.
 */
#pragma once

#include "cluster/base/proto/client_cert.h"
#include "cluster/store/state/store.h"

struct certs {
    GArray *all; /* struct client_cert, by ascending key; it owns their strings */
};

void certs_init(struct certs *t);
void certs_finish(struct certs *t);
/* Reads them all from the store. -ERR_IO, -ERR_CORRUPT. */
NODISCARD int certs_load(struct certs *t, struct store *store, struct arena *a);

/* Up to CERTS_PAGE with keys above `after`. */
struct msg_cert_register certs_page(const struct certs *t, uint64_t after);

/* What a command would do. 1: it is new, or expires later than the listed one. 0: nothing changes.
 * -ERR_INVALID; -ERR_TOO_BIG: the list is full. */
int certs_judge(const struct certs *t, const struct client_cert *c);
void certs_set(struct certs *t, const struct client_cert *c); /* copies it */
bool certs_remove(struct certs *t, uint64_t key);             /* false: it was not listed */

/* The stored form. */
struct bytes cert_value(struct arena *a, struct client_cert c);
