/* SPDX-License-Identifier: Apache-2.0 */
/* tls_rig.h - certificates of a cluster, and two ends of a connection that use them. */
#pragma once

#include "cluster/base/net/tlsgen.h"
#include "tests/lib/t.h"

#define CLUSTER 0x1234abcd5678ef00u

/* Two CAs of the same cluster id, "ca" and "rogue", and certificates named after their holders: n1, n2,
 * alice (read-only), root; spy is of "rogue". Made anew in tls_dir by set_up, for each test. */
extern const char *tls_dir;
int set_up(void **state);
const char *file(const char *name, const char *suffix);
void make(const char *ca, const char *name, struct tls_peer who);
void renew(const char *name);
struct tls_ctx *context(const char *name, const char *ca);

/* Two ends on non-blocking sockets, driven in turn by one thread. */
struct pair {
    int fd[2];
    struct tls_ctx *ctx[2]; /* 0 is the client */
    struct tls_conn *conn[2];
};
void pair_init(struct pair *p, const char *client, const char *client_ca, const char *server,
               const char *server_ca);
void pair_finish(struct pair *p);
/* Until both ends are done or have failed. */
void shake(struct pair *p, int ret[2]);
void shake_ok(struct pair *p);
/* n records, each of which must arrive. */
void say(struct pair *p, int from, unsigned n);
/* All of that. */
void meet(const char *client, const char *client_ca, const char *server, const char *server_ca);
/* Runs a plain OpenSSL client against our server; returns what the server's handshake gave. */
int serve_stranger(int version, const char *cert, char *reason, size_t cap);
