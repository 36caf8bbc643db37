/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tlsgen.h - makes a cluster's CA and the certificates of its nodes, clients and admins.
 *
 * ECDSA P-256, valid for ten years (and since yesterday, for clocks that are late). Files are PEM;
 * keys have mode 0600 and certificates 0644 from their creation. No file is ever overwritten
 * (-ERR_EXISTS), all are synced, and on failure none of the call's files is left behind.
 * Other errors: -ERR_CONFIG (the CA's files or `who` are wrong), -ERR_IO, -ERR_NO_SPACE.
 */
#pragma once

#include "cluster/base/net/tls.h"

NODISCARD int tls_make_ca(uint64_t cluster, const char *cert, const char *key, struct errmsg *msg);

/* who is the subject as tls.h describes it: role; node or name; what a client or guest may do. The
 * cluster id comes from the CA; who->cluster must be that or 0. */
NODISCARD int tls_make_cert(const char *ca_cert, const char *ca_key, const struct tls_peer *who,
                            const char *cert, const char *key, struct errmsg *msg);

struct tls_cert {
    bool authority; /* it is that of a CA, and `who` has only a cluster */
    struct tls_peer who;
    uint64_t ends; /* seconds since 1970 */
};
/* What a file says, also if it has ended. -ERR_CONFIG: it is none of ours. */
NODISCARD int tls_read_cert(const char *cert, struct tls_cert *ret, struct errmsg *msg);

/* Replaces a certificate, at once, by one of the same subject and key that is valid from now on. So the
 * holder's key stays where it is, and after the CA's own renewal all certificates that it has signed
 * hold, at peers with the old ca.crt as with the new one. */
NODISCARD int tls_renew_cert(const char *ca_cert, const char *ca_key, const char *cert,
                             struct errmsg *msg);

/*
 * Another authority takes the place of one whose key may be known to others, or is too old:
 *   tls_replace_ca       makes it. From now on it signs, and ca_cert has both certificates;
 *                        -ERR_EXISTS: it had two already
 *   tls_is_signed        whether it has signed this certificate
 *   tls_drop_former_ca   only its own certificate stays, so no other of the former one is taken
 */
NODISCARD int tls_replace_ca(const char *ca_cert, const char *ca_key, struct errmsg *msg);
NODISCARD int tls_is_signed(const char *ca_cert, const char *ca_key, const char *cert, bool *ret,
                            struct errmsg *msg);
NODISCARD int tls_drop_former_ca(const char *ca_cert, const char *ca_key, struct errmsg *msg);
