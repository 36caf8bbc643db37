/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cipher.h - authenticated encryption of one file: ChaCha20-Poly1305 (RFC 8439) under a key of the file's own.
 *
 * That key is HKDF-SHA256 (RFC 5869) of the backup key's secret, with the file's random salt, and a purpose as `info`.
 * A nonce is a u32 in little endian, and eight zeros. Any thread.
 */
#pragma once

#include "cluster/backup/key.h"

#define CIPHER_SALT_BYTES 32
#define CIPHER_TAG_BYTES  16

struct cipher;

/* To write a file. It draws the salt itself, so that no two files or attempts can share a key. */
struct cipher *cipher_create_fresh(const struct backup_key *key, const char *purpose,
                                   uint8_t ret_salt[CIPHER_SALT_BYTES]);
/* To read one. */
struct cipher *cipher_create(const struct backup_key *key, const char *purpose,
                             const uint8_t salt[CIPHER_SALT_BYTES]);
void cipher_destroy(struct cipher *c);
DEFINE_CLEANUP(struct cipher *, cipher_destroy)

/* Writes the ciphertext and then the tag, which also covers `associated`. `out` may be plain.p.
 * Nonces must ascend. */
void cipher_seal(struct cipher *c, uint32_t nonce, struct bytes associated, struct bytes plain,
                 uint8_t *out);
/* The reverse. False: something was altered, and what `out` has must not be used. */
NODISCARD bool cipher_open(const struct cipher *c, uint32_t nonce, struct bytes associated,
                           struct bytes sealed, uint8_t *out);

/* --- for key.c --- */

bool cipher_is_available(void); /* a key exists only if so, and then nothing here can fail */
uint32_t cipher_key_id(const struct backup_key *key);
void cipher_random(uint8_t *p, size_t n);
