/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/cipher.h"

#include <limits.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>
#include <string.h>
#include "cluster/base/codec.h"

#define ID_PURPOSE  "raftfs backup key id"
#define NONCE_BYTES 12

struct cipher {
    uint8_t key[32];
    uint64_t next_nonce; /* the lowest that cipher_seal may use */
};

bool cipher_is_available(void)
{
    EVP_CIPHER *aead = EVP_CIPHER_fetch(NULL, SN_chacha20_poly1305, NULL);
    EVP_KDF *kdf = EVP_KDF_fetch(NULL, OSSL_KDF_NAME_HKDF, NULL);
    const bool has_both = aead && kdf;
    EVP_CIPHER_free(aead);
    EVP_KDF_free(kdf);
    return has_both;
}

void cipher_random(uint8_t *p, size_t n)
{
    ASSERT(RAND_bytes(p, (int)n) == 1);
}

/* --- keys ------------------------------------------------------------------------------------- */

static void derive(const struct backup_key *key, const char *purpose,
                   const uint8_t salt[CIPHER_SALT_BYTES], uint8_t *out, size_t n)
{
    const OSSL_PARAM params[] = {
        OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, (char *)SN_sha256, 0),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, (void *)key->secret,
                                          sizeof(key->secret)),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SALT, (void *)salt, CIPHER_SALT_BYTES),
        OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, (void *)purpose, strlen(purpose)),
        OSSL_PARAM_construct_end(),
    };
    EVP_KDF *kdf = EVP_KDF_fetch(NULL, OSSL_KDF_NAME_HKDF, NULL);
    EVP_KDF_CTX *ctx = EVP_KDF_CTX_new(kdf);
    ASSERT(ctx && EVP_KDF_derive(ctx, out, n, params) == 1);
    EVP_KDF_CTX_free(ctx);
    EVP_KDF_free(kdf);
}

uint32_t cipher_key_id(const struct backup_key *key)
{
    static const uint8_t no_salt[CIPHER_SALT_BYTES];
    uint8_t id[4];
    derive(key, ID_PURPOSE, no_salt, id, sizeof(id));
    return get_be32(id);
}

struct cipher *cipher_create(const struct backup_key *key, const char *purpose,
                             const uint8_t salt[CIPHER_SALT_BYTES])
{
    struct cipher *c = g_new(struct cipher, 1);
    derive(key, purpose, salt, c->key, sizeof(c->key));
    c->next_nonce = UINT64_MAX; /* the file's writer may have used any */
    return c;
}

struct cipher *cipher_create_fresh(const struct backup_key *key, const char *purpose,
                                   uint8_t ret_salt[CIPHER_SALT_BYTES])
{
    cipher_random(ret_salt, CIPHER_SALT_BYTES);
    struct cipher *c = cipher_create(key, purpose, ret_salt);
    c->next_nonce = 0;
    return c;
}

void cipher_destroy(struct cipher *c)
{
    if (c)
        explicit_bzero(c, sizeof(*c));
    g_free(c);
}

/* --- messages --------------------------------------------------------------------------------- */

enum direction { DECRYPT, ENCRYPT }; /* as OpenSSL numbers them */

/* All but the tag. The caller frees the context. */
static EVP_CIPHER_CTX *transform(const struct cipher *c, enum direction direction, uint32_t nonce,
                                 struct bytes associated, struct bytes in, uint8_t *out)
{
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    uint8_t iv[NONCE_BYTES] = {0};
    int n;
    put_le32(iv, nonce);
    ASSERT(ctx && associated.n <= INT_MAX && in.n <= INT_MAX);
    ASSERT(EVP_CipherInit_ex2(ctx, EVP_chacha20_poly1305(), c->key, iv, (int)direction, NULL) == 1);
    ASSERT(EVP_CipherUpdate(ctx, NULL, &n, associated.p, (int)associated.n) == 1);
    ASSERT(in.n == 0 || EVP_CipherUpdate(ctx, out, &n, in.p, (int)in.n) == 1);
    return ctx;
}

void cipher_seal(struct cipher *c, uint32_t nonce, struct bytes associated, struct bytes plain,
                 uint8_t *out)
{
    ASSERT(nonce >= c->next_nonce);
    c->next_nonce = (uint64_t)nonce + 1;
    EVP_CIPHER_CTX *ctx = transform(c, ENCRYPT, nonce, associated, plain, out);
    int n;
    ASSERT(EVP_CipherFinal_ex(ctx, out + plain.n, &n) == 1);
    ASSERT(EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, CIPHER_TAG_BYTES, out + plain.n) == 1);
    EVP_CIPHER_CTX_free(ctx);
}

bool cipher_open(const struct cipher *c, uint32_t nonce, struct bytes associated,
                 struct bytes sealed, uint8_t *out)
{
    if (sealed.n < CIPHER_TAG_BYTES)
        return false;
    const struct bytes text = bytes_of(sealed.p, sealed.n - CIPHER_TAG_BYTES);
    EVP_CIPHER_CTX *ctx = transform(c, DECRYPT, nonce, associated, text, out);
    uint8_t tag[CIPHER_TAG_BYTES];
    int n;
    memcpy(tag, text.p + text.n, sizeof(tag));
    ASSERT(EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, sizeof(tag), tag) == 1);
    const bool is_authentic = EVP_CipherFinal_ex(ctx, tag, &n) == 1; /* it writes nothing */
    EVP_CIPHER_CTX_free(ctx);
    return is_authentic;
}
