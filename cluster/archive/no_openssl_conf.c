/* SPDX-License-Identifier: Apache-2.0 */
/* Linked into the archive's programs. The host's openssl.cnf is for the host's OpenSSL: it may name algorithms and
 * modules that the bundled one lacks, and then no connection can be made. OPENSSL_CONF would reach jobs. */
#include <openssl/crypto.h>

/* The first call that mentions the configuration decides for the whole process. */
__attribute__((constructor)) static void skip_configuration(void)
{
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
}
