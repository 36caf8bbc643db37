/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/http/auth.h"

#include <arpa/inet.h>
#include <unistd.h>
#include "cluster/base/net/own_address.h"
#include "cluster/base/net/tls_der.h"

/* "host", "host:port", "[v6]" or "[v6]:port" */
static bool parse_host(const char *text, struct addr *ret)
{
    g_autofree char *with_port = g_strconcat(text, ":80", NULL);
    return addr_parse(text, NULL, ret) == 0 || addr_parse(with_port, NULL, ret) == 0;
}

bool auth_host_is_local(const char *host)
{
    char own[256] = "";
    struct addr a;
    struct addr_sock s;
    if (!host || !parse_host(host, &a) || a.local)
        return false;
    if (addr_is_numeric(&a))
        return addr_resolve(&a, NULL, &s, 1) == 1 && address_is_loopback(&s);
    (void)gethostname(own, sizeof(own) - 1);
    return g_ascii_strcasecmp(a.host, "localhost") == 0 || g_ascii_strcasecmp(a.host, own) == 0;
}

const char *auth_client(gnutls_session_t s, struct tls_ctx *tls, struct tls_peer *ret)
{
    unsigned n = 0;
    const gnutls_datum_t *certs = gnutls_certificate_get_peers(s, &n);
    const char *reason;
    if (!certs || n == 0)
        return "this address requires a certificate of the cluster, such as client.crt and its key";
    const struct bytes der = bytes_of(certs[0].data, certs[0].size);
    if (!tls_takes(tls, der))
        return "the certificate is not from this cluster, or has expired";
    if (!tls_der_peer(der, ret, &reason))
        return reason;
    if (ret->role == ROLE_GUEST)
        return "a guest's certificate gives access to files, not to these pages";
    return ret->cluster == tls_ctx_self(tls)->cluster
               ? NULL
               : "the certificate belongs to another cluster";
}
