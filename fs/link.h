/* SPDX-License-Identifier: Apache-2.0 */
/* link.h - hard links for a caller that knows where a file's other names are, as a job does. */
#pragma once

#include "fs/volume.h"

/* As volume_link, for a file that already has a name under the quota of `dir`. It may count for another one: if
 * it has names on both sides of a border, or while a tree is counted. Then it counts for that of `dir` from now
 * on, whatever the limit. So this never gives -EXDEV or -EDQUOT. */
NODISCARD int volume_link_within_quota(struct volume *v, fs_ino ino, fs_ino dir, const char *name,
                                       const struct volume_caller *who, struct volume_attr *ret);

struct new_link {
    const char *name;
    fs_ino ino;
};
/* A transaction writes to at most 16 shards: that of the directory, and one for each file. */
#define LINK_BATCH_MAX 15

/* Makes up to LINK_BATCH_MAX links to regular files in one transaction. Transactions across groups lock the directory,
 * so single links would wait for each other. 0: all are made. 1: none is, because one needs more care or a name is
 * taken; make them one by one. Or a negative errno. */
NODISCARD int volume_link_batch(struct volume *v, fs_ino dir, const struct new_link *links,
                                size_t n);
