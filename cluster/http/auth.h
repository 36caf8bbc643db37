/* SPDX-License-Identifier: Apache-2.0 */
/*
 * auth.h - access control for the HTTP server; http.h explains the policy. Pure, except that it
 * reads the host name.
 */
#pragma once

#include <gnutls/gnutls.h>
#include "cluster/base/net/addr.h"
#include "cluster/base/net/tls.h"

/* True if the value of a Host header (may be NULL) is a local name or address of this machine. */
bool auth_host_is_local(const char *host);
/* Authenticates the client of a completed TLS handshake. Returns NULL and sets *ret, or returns the
 * reason for refusing it. */
const char *auth_client(gnutls_session_t s, struct tls_ctx *tls, struct tls_peer *ret);
