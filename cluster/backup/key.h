/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key.h - the secret of encrypted backups, and the text in which people keep it.
 *
 * The text is nine groups of eight hex digits. The last group is the key's *ID*, which is derived from the others and is
 * no secret. It names the key in files and messages, and reveals typing errors. No message has any other part of a key.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/err.h"

#define BACKUP_KEY_BYTES 32
#define BACKUP_KEY_TEXT  81 /* nine groups, the spaces between them, and a NUL */

struct backup_key {
    uint8_t secret[BACKUP_KEY_BYTES];
    uint32_t id;
};

/* All three fail with -ERR_CONFIG, also if this machine's OpenSSL lacks the algorithms. */
NODISCARD int backup_key_generate(struct backup_key **ret, struct errmsg *msg);
/* Only letters and digits count, and nothing from a # to the end of its line. O stands for 0, and I and L for 1.
 * The text may be in UTF-16. */
NODISCARD int backup_key_parse(struct bytes text, struct backup_key **ret, struct errmsg *msg);
/* The file may be a pipe. Calls backup_key_forbid_core_dumps. */
NODISCARD int backup_key_load(const char *path, struct backup_key **ret, struct errmsg *msg);
void backup_key_destroy(struct backup_key *k); /* erases it */
DEFINE_CLEANUP(struct backup_key *, backup_key_destroy)

void backup_key_format(const struct backup_key *k, char ret[BACKUP_KEY_TEXT]);
/* For the rest of the process's life: a dump would have the key, or what it has decrypted. */
void backup_key_forbid_core_dumps(void);
