/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_cert.h - what the cluster knows of a certificate that is no node's: enough to show it and to revoke
 * it. Nothing is allowed because of this knowledge. All functions are pure.
 */
#pragma once

#include "cluster/base/msg.h"
#include "cluster/base/net/tls.h"

#define CERTS_MAX 16384 /* in group 0's list */

/* In this record a node reports the private keys beside its configuration, as a msg_held_keys. `used` is the
 * key of the client.conf there, or 0; `has_more` says that not all fit. */
#define HELD_KEYS_RECORD "keys/n%u"

enum client_cert_flag {
    CERT_READ_ONLY = 1,
    CERT_PRIVILEGED = 2,
    CERT_ONE_USER = 4,
    CERT_RANGES =
        8, /* LEVEL_11: `directory` is "UIDS:GIDS:PATH", with two lists of text/id_list.h */
};

/* The result borrows from `who` and `a`. ends: in seconds since 1970. */
struct client_cert client_cert_of(struct arena *a, const struct tls_peer *who, uint64_t ends);
/* The feature level from which it may be logged. */
unsigned client_cert_level(const struct client_cert *c);
/* False for a node's certificate, too. */
bool client_cert_is_valid(const struct client_cert *c);
/* The holder of a valid one, without the cluster's id. */
struct tls_peer client_cert_holder(const struct client_cert *c);
