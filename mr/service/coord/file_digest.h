/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_digest.h - reads a listed file with the job's rights, for its digest (mr/base/content_digest.h).
 *
 * It blocks, unless the thread's cancel fires, so the coordinator's thread must not call it. Both functions return 1 with
 * the digest; 0 if the file is gone or certainly not a wanted one; or a code of err.h. -ERR_DENIED: the job may not read
 * it. -ERR_TOO_BIG: the time is up.
 */
#pragma once

#include "mr/base/content_digest.h"
#include "mr/glob.h"

struct digest_reader {
    struct volume *base; /* as in mr/source.h */
    const struct volume_caller *who;
    const char *program; /* raftfs-task */
    uint64_t until_ms;   /* of clock_mono_ms */
};

/* A set of borrowed struct content_digest, of which only `size` and `head` count. */
GHashTable *file_digest_heads_create(void);

/* Stops after the file's head unless `heads` has that. */
NODISCARD int file_digest_plain(const struct digest_reader *r, const struct glob_file *f,
                                GHashTable *heads, struct content_digest *ret);
/* Of what the file expands to, by the suffix of its name; it stops beyond size_max. raftfs-task does that.
 * If it returns 0 for that reason, *ret is of more than size_max bytes. -ERR_FAILED: it gave no answer. */
NODISCARD int file_digest_expanded(const struct digest_reader *r, const struct glob_file *f,
                                   uint64_t size_max, struct content_digest *ret);
