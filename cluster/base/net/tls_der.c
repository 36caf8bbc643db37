/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/tls_der.h"

#include <openssl/err.h>
#include "cluster/base/net/tls_pem.h"

bool tls_der_peer(struct bytes der, struct tls_peer *ret, const char **ret_reason)
{
    const unsigned char *at = der.p;
    CLEANUP(X509_free) X509 *cert = d2i_X509(NULL, &at, (long)der.n);
    if (cert)
        return tls_subject_parse(cert, ret, ret_reason);
    ERR_clear_error();
    *ret_reason = "the certificate does not decode";
    return false;
}
