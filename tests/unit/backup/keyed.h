/* SPDX-License-Identifier: Apache-2.0 */
/* keyed.h - lets the same tests run on plain and on encrypted backups. */
#pragma once

#include "cluster/backup/key.h"
#include "tests/lib/t.h"

/* Also that of tests/data/backup-v3.full. */
#define T_KEY_TEXT                                                                                 \
    "00010203 04050607 08090a0b 0c0d0e0f 10111213 14151617 18191a1b 1c1d1e1f adbf4d70"

static inline const struct backup_key *t_known_key(void)
{
    static struct backup_key *key;
    if (!key)
        T_OK(backup_key_parse(bytes_str(T_KEY_TEXT), &key, NULL));
    return key;
}

/* NULL unless the environment has BACKUP_ENCRYPTED. */
static inline const struct backup_key *t_key(void)
{
    return g_getenv("BACKUP_ENCRYPTED") ? t_known_key() : NULL;
}
