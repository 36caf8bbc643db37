/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/tlsgen.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include "cluster/base/durable.h"
#include "cluster/base/net/tls_pem.h"

#define VALID_DAYS   3650
#define SKEW_SECONDS 86400 /* local time that is taken for UTC is no obstacle */
#define SERIAL_BITS  127   /* positive in 16 bytes; random, so that no counter must be kept */

DEFINE_CLEANUP(BIO *, BIO_free_all)

/* --- files ------------------------------------------------------------------------------------ */

static struct bytes bytes_in(BIO *text)
{
    char *p;
    long n = BIO_get_mem_data(text, &p);
    return bytes_of(p, (size_t)n);
}

/* The text is wiped when it is freed. */
static int encode_key(EVP_PKEY *key, struct errmsg *msg, BIO **ret)
{
    CLEANUP(BIO_free_all) BIO *text = BIO_new(BIO_s_secmem());
    if (!text || PEM_write_bio_PrivateKey(text, key, NULL, NULL, 0, NULL, NULL) != 1)
        return tls_lib_error(msg, -ERR_IO, "encode the key");
    *ret = TAKE(text);
    return 0;
}

static int encode_certs(X509 *const *certs, unsigned n, struct errmsg *msg, BIO **ret)
{
    CLEANUP(BIO_free_all) BIO *text = BIO_new(BIO_s_mem());
    bool ok = text != NULL;
    for (unsigned i = 0; i < n && ok; i++)
        ok = PEM_write_bio_X509(text, certs[i]) == 1;
    if (!ok)
        return tls_lib_error(msg, -ERR_IO, "encode the certificate");
    *ret = TAKE(text);
    return 0;
}

/* Both files or none. */
static int write_pair(const char *cert_path, X509 *cert, const char *key_path, EVP_PKEY *key,
                      struct errmsg *msg)
{
    CLEANUP(BIO_free_all) BIO *key_text = NULL;
    CLEANUP(BIO_free_all) BIO *cert_text = NULL;
    int r = encode_key(key, msg, &key_text);
    if (r == 0)
        r = encode_certs(&cert, 1, msg, &cert_text);
    if (r == 0)
        r = durable_create(key_path, bytes_in(key_text), 0600, msg);
    if (r < 0)
        return r;
    r = durable_create(cert_path, bytes_in(cert_text), 0644, msg);
    if (r < 0) {
        unlink(key_path);
        return r;
    }
    r = durable_sync_parent(key_path, msg);
    if (r == 0)
        r = durable_sync_parent(cert_path, msg);
    if (r < 0) {
        unlink(key_path);
        unlink(cert_path);
    }
    return r;
}

static int replace_certs(const char *path, X509 *const *certs, unsigned n, struct errmsg *msg)
{
    CLEANUP(BIO_free_all) BIO *text = NULL;
    int r = encode_certs(certs, n, msg, &text);
    return r < 0 ? r : durable_replace(path, ".new", bytes_in(text), 0644, msg);
}

/* --- certificates ----------------------------------------------------------------------------- */

static bool set_serial(X509 *cert)
{
    BIGNUM *n = BN_new();
    bool ok = n && BN_rand(n, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
              BN_to_ASN1_INTEGER(n, X509_get_serialNumber(cert));
    BN_free(n);
    return ok;
}

static bool add_extension(X509 *cert, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX ctx;
    X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
    X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, &ctx, nid, value);
    bool ok = e && X509_add_ext(cert, e, -1) == 1;
    X509_EXTENSION_free(e);
    return ok;
}

/* A certificate of this subject and key, all but extensions and signature. */
static int make_blank(const X509_NAME *subject, const X509_NAME *issuer, EVP_PKEY *key,
                      struct errmsg *msg, X509 **ret)
{
    ERR_clear_error();
    CLEANUP(X509_free) X509 *cert = X509_new();
    if (!key || !cert || X509_set_version(cert, X509_VERSION_3) != 1 || !set_serial(cert) ||
        X509_set_subject_name(cert, subject) != 1 || X509_set_issuer_name(cert, issuer) != 1 ||
        !X509_gmtime_adj(X509_getm_notBefore(cert), -SKEW_SECONDS) ||
        !X509_time_adj_ex(X509_getm_notAfter(cert), VALID_DAYS, 0, NULL) ||
        X509_set_pubkey(cert, key) != 1)
        return tls_lib_error(msg, -ERR_IO, "make a certificate");
    *ret = TAKE(cert);
    return 0;
}

static int sign_ca(X509 *cert, EVP_PKEY *key, struct errmsg *msg)
{
    if (!add_extension(cert, cert, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") ||
        !add_extension(cert, cert, NID_key_usage, "critical,keyCertSign,cRLSign") ||
        !add_extension(cert, cert, NID_subject_key_identifier, "hash") ||
        X509_sign(cert, key, EVP_sha256()) <= 0)
        return tls_lib_error(msg, -ERR_IO, "sign the CA's certificate");
    return 0;
}

static int make_authority(uint64_t cluster, EVP_PKEY *key, struct errmsg *msg, X509 **ret)
{
    char org[sizeof(TLS_ORG_PREFIX) + 16];
    snprintf(org, sizeof(org), TLS_ORG_PREFIX "%016llx", (unsigned long long)cluster);
    CLEANUP(X509_free) X509 *cert = NULL;
    X509_NAME *name = X509_NAME_new();
    int r = -ERR_IO;
    if (!name ||
        X509_NAME_add_entry_by_txt(name, "O", MBSTRING_ASC, (unsigned char *)org, -1, -1, 0) != 1 ||
        X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (unsigned char *)"CA", -1, -1, 0) != 1)
        r = tls_lib_error(msg, -ERR_IO, "make the CA's subject");
    else
        r = make_blank(name, name, key, msg, &cert);
    X509_NAME_free(name);
    if (r == 0)
        r = sign_ca(cert, key, msg);
    if (r == 0)
        *ret = TAKE(cert);
    return r;
}

int tls_make_ca(uint64_t cluster, const char *cert_path, const char *key_path, struct errmsg *msg)
{
    CLEANUP(EVP_PKEY_free) EVP_PKEY *key = EVP_EC_gen("P-256");
    CLEANUP(X509_free) X509 *cert = NULL;
    int r = make_authority(cluster, key, msg, &cert);
    return r < 0 ? r : write_pair(cert_path, cert, key_path, key, msg);
}

static int make_leaf(const struct tls_peer *who, EVP_PKEY *key, X509 *ca, EVP_PKEY *ca_key,
                     struct errmsg *msg, X509 **ret)
{
    CLEANUP(X509_free) X509 *cert = NULL;
    X509_NAME *name = X509_NAME_new();
    int r = name ? tls_subject_format(who, name, msg) : -ERR_NO_MEMORY;
    if (r == 0)
        r = make_blank(name, X509_get_subject_name(ca), key, msg, &cert);
    X509_NAME_free(name);
    if (r < 0)
        return r;
    const char *usage = who->role == ROLE_NODE ? "serverAuth,clientAuth" : "clientAuth";
    if (!add_extension(cert, ca, NID_basic_constraints, "critical,CA:FALSE") ||
        !add_extension(cert, ca, NID_key_usage, "critical,digitalSignature") ||
        !add_extension(cert, ca, NID_ext_key_usage, usage) ||
        !add_extension(cert, ca, NID_subject_key_identifier, "hash") ||
        !add_extension(cert, ca, NID_authority_key_identifier, "keyid:always") ||
        X509_sign(cert, ca_key, EVP_sha256()) <= 0)
        return tls_lib_error(msg, -ERR_IO, "sign the certificate");
    *ret = TAKE(cert);
    return 0;
}

/* The CA's files. While one authority takes the place of another, the certificate of each is there. */
struct authority {
    GPtrArray *certs; /* of X509 * */
    X509 *cert;       /* the one that belongs to the key; borrowed */
    EVP_PKEY *key;
    uint64_t cluster;
};

static void authority_finish_p(struct authority *a)
{
    EVP_PKEY_free(a->key);
    if (a->certs)
        g_ptr_array_unref(a->certs);
}

static int load_authority(const char *ca_cert, const char *ca_key, struct errmsg *msg,
                          struct authority *a)
{
    int r = tls_load_certs(ca_cert, msg, &a->certs);
    if (r == 0)
        r = tls_load_key(ca_key, msg, &a->key);
    if (r < 0)
        return r;
    for (guint i = 0; i < a->certs->len && !a->cert; i++)
        if (X509_check_private_key(g_ptr_array_index(a->certs, i), a->key) == 1)
            a->cert = g_ptr_array_index(a->certs, i);
    ERR_clear_error();
    if (!a->cert)
        return errmsg_set(msg, -ERR_CONFIG, "key %s does not belong to CA %s", ca_key, ca_cert);
    if (!tls_subject_cluster(X509_get_subject_name(a->cert), &a->cluster))
        return errmsg_set(msg, -ERR_CONFIG, "%s is not the CA of a raftfs cluster", ca_cert);
    return 0;
}

int tls_make_cert(const char *ca_cert, const char *ca_key, const struct tls_peer *who,
                  const char *cert_path, const char *key_path, struct errmsg *msg)
{
    CLEANUP(authority_finish) struct authority ca = {0};
    struct tls_peer subject = *who;
    int r = load_authority(ca_cert, ca_key, msg, &ca);
    if (r < 0)
        return r;
    if (who->cluster && who->cluster != ca.cluster)
        return errmsg_set(msg, -ERR_CONFIG, "%s is the CA of cluster %016llx, not of %016llx",
                          ca_cert, (unsigned long long)ca.cluster,
                          (unsigned long long)who->cluster);
    subject.cluster = ca.cluster;
    CLEANUP(EVP_PKEY_free) EVP_PKEY *key = EVP_EC_gen("P-256");
    CLEANUP(X509_free) X509 *cert = NULL;
    r = make_leaf(&subject, key, ca.cert, ca.key, msg, &cert);
    return r < 0 ? r : write_pair(cert_path, cert, key_path, key, msg);
}

/* --- certificates that are there -------------------------------------------------------------- */

static int read_cert(const char *path, struct errmsg *msg, X509 **ret_x509, struct tls_cert *ret)
{
    CLEANUP(X509_free) X509 *cert = NULL;
    const char *reason = "";
    struct tls_cert c = {0};
    int r = tls_load_cert(path, msg, &cert);
    if (r < 0)
        return r;
    c.authority = X509_check_ca(cert) == 1;
    if (c.authority ? !tls_subject_cluster(X509_get_subject_name(cert), &c.who.cluster)
                    : !tls_subject_parse(cert, &c.who, &reason))
        return errmsg_set(msg, -ERR_CONFIG, "%s: %s", path,
                          c.authority ? "not the CA of a raftfs cluster" : reason);
    c.ends = tls_cert_ends(cert);
    *ret = c;
    *ret_x509 = TAKE(cert);
    return 0;
}

int tls_read_cert(const char *path, struct tls_cert *ret, struct errmsg *msg)
{
    CLEANUP(X509_free) X509 *cert = NULL;
    return read_cert(path, msg, &cert, ret);
}

/* Its certificate alone is replaced; those of others in the file stay. */
static int renew_authority(struct authority *ca, const char *path, struct errmsg *msg)
{
    CLEANUP(X509_free) X509 *cert = NULL;
    int r = make_authority(ca->cluster, ca->key, msg, &cert);
    guint at = 0;
    if (r < 0)
        return r;
    (void)g_ptr_array_find(ca->certs, ca->cert, &at);
    X509_free(ca->cert);
    ca->certs->pdata[at] = ca->cert = TAKE(cert);
    return replace_certs(path, (X509 **)(void *)ca->certs->pdata, ca->certs->len, msg);
}

int tls_renew_cert(const char *ca_cert, const char *ca_key, const char *path, struct errmsg *msg)
{
    CLEANUP(authority_finish) struct authority ca = {0};
    CLEANUP(X509_free) X509 *old = NULL;
    CLEANUP(X509_free) X509 *cert = NULL;
    struct tls_cert is = {0};
    int r = load_authority(ca_cert, ca_key, msg, &ca);
    if (r == 0)
        r = read_cert(path, msg, &old, &is);
    if (r < 0)
        return r;
    if (is.who.cluster != ca.cluster)
        return errmsg_set(msg, -ERR_CONFIG, "%s is not of the cluster of %s", path, ca_cert);
    if (is.authority)
        return renew_authority(&ca, path, msg);
    r = make_leaf(&is.who, X509_get0_pubkey(old), ca.cert, ca.key, msg, &cert);
    return r < 0 ? r : replace_certs(path, &cert, 1, msg);
}

/* --- another authority ------------------------------------------------------------------------ */

/* The certificate comes before the key: whatever is interrupted, the key has its certificate. */
int tls_replace_ca(const char *ca_cert, const char *ca_key, struct errmsg *msg)
{
    CLEANUP(authority_finish) struct authority old = {0};
    CLEANUP(EVP_PKEY_free) EVP_PKEY *key = EVP_EC_gen("P-256");
    CLEANUP(BIO_free_all) BIO *key_text = NULL;
    CLEANUP(X509_free) X509 *cert = NULL;
    int r = load_authority(ca_cert, ca_key, msg, &old);
    if (r == 0 && old.certs->len > 1)
        r = errmsg_set(msg, -ERR_EXISTS,
                       "%s still has a former authority: finish that rotation first", ca_cert);
    if (r == 0)
        r = make_authority(old.cluster, key, msg, &cert);
    if (r == 0)
        r = encode_key(key, msg, &key_text);
    if (r == 0)
        r = replace_certs(ca_cert, (X509 *[]){cert, old.cert}, 2, msg);
    return r < 0 ? r : durable_replace(ca_key, ".new", bytes_in(key_text), 0600, msg);
}

int tls_is_signed(const char *ca_cert, const char *ca_key, const char *path, bool *ret,
                  struct errmsg *msg)
{
    CLEANUP(authority_finish) struct authority ca = {0};
    CLEANUP(X509_free) X509 *cert = NULL;
    int r = load_authority(ca_cert, ca_key, msg, &ca);
    if (r == 0)
        r = tls_load_cert(path, msg, &cert);
    if (r == 0)
        *ret = X509_verify(cert, ca.key) == 1;
    ERR_clear_error();
    return r;
}

int tls_drop_former_ca(const char *ca_cert, const char *ca_key, struct errmsg *msg)
{
    CLEANUP(authority_finish) struct authority ca = {0};
    int r = load_authority(ca_cert, ca_key, msg, &ca);
    return r < 0 ? r : replace_certs(ca_cert, &ca.cert, 1, msg);
}
