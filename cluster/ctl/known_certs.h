/* SPDX-License-Identifier: Apache-2.0 */
/*
 * known_certs.h - the certificates that an administrator can know of: the files beside the configuration, and the
 * cluster's list (cluster/kv/meta/certs.h). They are a GArray of struct known_cert, which g_array_unref frees.
 */
#pragma once

#include "cluster/base/net/tlsgen.h"
#include "cluster/base/proto/client_cert.h"
#include "cluster/ctl/ctl.h"

struct known_cert {
    char *name; /* of the file without ".crt", or else of the holder */
    struct tls_cert is;
    bool has_file;
    bool is_revoked;      /* false if the cluster has not told */
    uint64_t listed_ends; /* its expiry according to the cluster; 0: not listed */
};

#define KNOWN_CERT(all, i) (&g_array_index(all, struct known_cert, i))

/* The certificates in `dir`, except those of removed nodes. Files that are none are skipped. */
GArray *known_certs_read(const char *dir);
struct known_cert *known_certs_find(const GArray *all, uint64_t key); /* NULL: unknown */
/* Adds one that the cluster has reported, unless it is known or invalid. */
void known_certs_add(GArray *all, const struct client_cert *cert);

/* Adds the cluster's list, and registers the files that it lacks; a failure of the latter is only printed. */
NODISCARD int known_certs_sync(GArray *all, struct client *c, uint64_t deadline_ns,
                               struct errmsg *msg);
/* The same for commands that work offline: it gives up at once if no node runs, and else after a few seconds. */
NODISCARD int known_certs_try_sync(GArray *all, const struct ctl *ctl, struct errmsg *msg);

NODISCARD int known_cert_revoke(struct client *c, const struct tls_peer *who, uint64_t deadline_ns,
                                struct errmsg *msg);
/* Waits until the nodes refuse all that were revoked so far. Those that may not by the deadline only get a warning. */
void known_certs_await_revoked(struct client *c, uint64_t deadline_ns);
/* Puts the files of a revoked one aside, unless they belong to another key of that name. */
NODISCARD int known_cert_retire(const struct known_cert *cert, const char *dir, struct errmsg *msg);
