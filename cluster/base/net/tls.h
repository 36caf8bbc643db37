/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls.h - mutual TLS 1.3 directly on a socket, for the node (non-blocking) and the client alike.
 *
 * A certificate says who its holder is; nothing else is asked for (no host names):
 *   O=raftfs-<16 hex digits of the cluster id>
 *   OU=node | client | admin | guest               the role, first of the OUs
 *   OU=read-only                                   optional, client and guest: may not write
 *   OU=uid-<n>, OU=gid-<n>                         optional, guest only, both: all is done as these
 *   OU=uids-<a>[-<b>], OU=gids-<a>[-<b>]           optional, one for each range: a workstation's users
 *                                                  and groups; both, with nobody's uid and gid
 *   OU=privileged                                  optional, guest only: may make setuid programs
 *   description=<path>                             guest only: the directory that it may use
 *   CN=n<node id> for a node, else a name of 1..64 letters, digits, '-', '_', '.', '@'
 * A subject with anything else in it is refused: it could be a restriction we do not know (a client
 * with a uid is one: it has the keys, and nothing would hold it to that uid). Both ends must present
 * a certificate that the one CA of the cluster signed, of their own cluster id; only a node's
 * certificate serves as a server (its extended key usage), so nobody else can pose as a node. That
 * the node at the other end is the one wanted, the dialer asks tls_peer.
 *
 * TLS 1.3 only, AES-128-GCM preferred; no tickets or resumption, compression, renegotiation.
 * SIGPIPE is never raised. Keys are renewed by themselves, so a connection may live for ever.
 *
 * A tls_ctx may be shared by threads; a tls_conn belongs to one thread at a time, borrows the fd
 * (never closes it) and outlives its ctx if need be. tls_ctx_refresh takes new files into use for
 * the connections to come; the others go on as they are.
 */
#pragma once

#include "cluster/base/err.h"
#include "cluster/base/net.h"

#define TLS_NAME_MAX      64
#define TLS_DIRECTORY_MAX 1000 /* bytes; X.520 allows 1,024 characters */

struct tls_peer {
    uint64_t cluster;
    enum role role;
    uint32_t node; /* role node: its id, from 1; else 0 */
    bool read_only;
    bool privileged; /* role guest: see guest_rights */
    bool one_user; /* role guest: all is done as uid and gid */
    uint32_t uid, gid;
    struct id_ranges uids, gids; /* role guest: see guest_rights */
    uint64_t key; /* of the certificate: the first 64 bits of its hash, which its renewal keeps */
    char name[TLS_NAME_MAX + 1]; /* the CN */
    char directory[TLS_DIRECTORY_MAX +
                   1]; /* role guest: an absolute path without ".", ".." and "//" */
};

/* Of a guest; the directory is borrowed from p. */
static inline struct guest_rights tls_guest_rights(const struct tls_peer *p)
{
    return (struct guest_rights){p->directory, p->one_user,   p->uid,  p->gid,
                                 p->read_only, p->privileged, p->uids, p->gids};
}

/* Do both have one role, and the same limits? */
bool tls_same_rights(const struct tls_peer *a, const struct tls_peer *b);

struct tls_ctx;
struct tls_conn;

/* Files are PEM; `ca` may hold several authorities, and one of them must have signed a certificate. -ERR_CONFIG: a file is missing or wrong, the key may be read by group or others or
 * does not belong to the certificate, the certificate was not signed by the CA or has expired. */
NODISCARD int tls_ctx_create(const char *cert, const char *key, const char *ca, struct errmsg *msg,
                             struct tls_ctx **ret);
void tls_ctx_destroy(struct tls_ctx *ctx);
DEFINE_CLEANUP(struct tls_ctx *, tls_ctx_destroy)
/* Reads the files again if they have changed, which costs next to nothing if not. 1: the new ones are
 * in use; 0: nothing has changed. -ERR_CONFIG, once for each change: they are wrong, or of another
 * holder, and those before stay in use. */
int tls_ctx_refresh(struct tls_ctx *ctx, struct errmsg *msg);
/* Who our own certificate says we are. Lives as long as ctx. */
const struct tls_peer *tls_ctx_self(const struct tls_ctx *ctx);
/* When our certificate ends, and that of its authority: seconds since 1970. */
void tls_ctx_ends(struct tls_ctx *ctx, uint64_t *ret_own, uint64_t *ret_authority);

/* fd is a connected stream socket, blocking or not (with a deadline: not, and poll tls_want). */
struct tls_conn *tls_conn_create(struct tls_ctx *ctx, int fd, bool server);
void tls_conn_destroy(struct tls_conn *c);

/*
 * handshake: 0 when the connection may be used. read and write: bytes (> 0; a write may take fewer
 * than given; after -ERR_BUSY call again with the same bytes or more after them, at any address).
 *   0             tls_read only: the peer has closed in order
 *   -ERR_BUSY     wait for tls_want(c) and call the same function again
 *   -ERR_CLOSED   the connection broke
 *   -ERR_TLS      refused, here or by the peer: tls_reason(c) says why; close the connection
 * A server learns in the handshake that it refuses a client; the client learns it at its next read.
 * Data may wait inside: read until -ERR_BUSY before polling, or ask tls_pending. After an error but
 * -ERR_BUSY every call gives that error.
 */
NODISCARD int tls_handshake(struct tls_conn *c);
NODISCARD int64_t tls_read(struct tls_conn *c, void *p, size_t n);
NODISCARD int64_t tls_write(struct tls_conn *c, const void *p, size_t n);
short tls_want(const struct tls_conn *c); /* POLLIN or POLLOUT after -ERR_BUSY */
bool tls_pending(const struct tls_conn *c);
/* Tells the peer that no more comes, as far as the socket takes it; the fd is then to be closed. */
void tls_shutdown(struct tls_conn *c);

/* -ERR_TLS before the handshake is done. */
NODISCARD int tls_peer(const struct tls_conn *c, struct tls_peer *ret);
/* When its certificate expires, in seconds since 1970. tls_peer must have succeeded. */
uint64_t tls_peer_ends(const struct tls_conn *c);
/* Whether the peer's certificate would be taken now: after tls_ctx_refresh other authorities may count. */
bool tls_still_holds(const struct tls_conn *c, struct tls_ctx *ctx);
/* The same of a certificate in DER that somebody else's handshake brought; its subject is not looked at. */
bool tls_takes(struct tls_ctx *ctx, struct bytes der);
/* One line for the log, never NULL: why the handshake or the connection failed. */
const char *tls_reason(const struct tls_conn *c);
