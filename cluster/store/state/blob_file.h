/* SPDX-License-Identifier: Apache-2.0 */
/*
 * blob_file.h - the keys in one of RocksDB's blob files, which its API does not list.
 *
 * The keys only tell the collector where to look. Values are read and verified by RocksDB, so a
 * wrong key from a damaged file costs work and never data.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/err.h"

/* key is borrowed. offset: of its record. A negative result ends the listing. */
typedef int blob_key_fn(void *arg, struct bytes key, uint64_t offset);

/* Calls `each` for every record of the open file, whether its value is live or not. Returns 0, the
 * error of `each`, -ERR_IO, or -ERR_FORMAT if the file is damaged or has an unknown version. */
NODISCARD int blob_file_keys(int fd, blob_key_fn *each, void *arg);
/* Can that record be read, and does it match its checksums? */
bool blob_file_is_sound_at(int fd, uint64_t offset);
/* The same for header and footer, without which RocksDB reads no record. */
bool blob_file_has_sound_ends(int fd);
bool blob_file_is_sound(const char *path); /* all of it */
