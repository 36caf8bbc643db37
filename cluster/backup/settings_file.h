/* SPDX-License-Identifier: Apache-2.0 */
/*
 * settings_file.h - NAME.settings beside the backup NAME: some records of group 0, for which a stream has no place.
 *
 *   "raftfsST", u64 id of the backup, u32 count, for each record u32 length and name, u32 length and value;
 *   u32 CRC32C of all before. Numbers are little endian.
 *
 * That of an encrypted backup begins with "raftfsSE", and has a salt after the id. The count and the records are one
 * message (cipher.h) for the purpose "raftfs backup settings", with nonce 0, and with all before it as associated data.
 *
 * The id says which backup the file belongs to, so that backup may be renamed.
 */
#pragma once

#include "cluster/backup/directory.h"

struct saved_settings {
    struct kv_record *records; /* without their indexes */
    uint32_t n;
};

/* With the lock held, right before backup_dir_end, which makes the file's name durable. */
NODISCARD int settings_file_write(const struct backup_dir *s, const struct backup_head *h,
                                  struct saved_settings settings, struct errmsg *msg);
/* Those of the backup with this name and id; *ret lives in the arena. -ERR_NOT_FOUND: it has no such file.
 * -ERR_CORRUPT and others: it has one that cannot be used, such as a plain one although `key` is not NULL. */
NODISCARD int settings_file_read(const char *dir, const char *name, uint64_t id,
                                 const struct backup_key *key, struct arena *a,
                                 struct saved_settings *ret, struct errmsg *msg);
/* With the lock held: removes the files whose backups are gone, for any reason. */
NODISCARD int settings_file_prune(const char *dir, struct errmsg *msg);
