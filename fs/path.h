/* SPDX-License-Identifier: Apache-2.0 */
/* path.h - the forms of path resolution that only jobs need. */
#pragma once

#include "fs/volume.h"

/* As volume_locate, and calls `visit` for each directory that it is about to search, also those that only a symbolic
 * link leads to. */
typedef void path_visit_fn(void *ctx, const struct volume_location *dir);
NODISCARD int volume_locate_visiting(struct volume *v, const struct volume_caller *who,
                                     const char *path, bool nofollow, path_visit_fn *visit,
                                     void *ctx, struct volume_location *ret);

/* For a caller that acts for root under another uid, as root's jobs do.
 * As volume_locate, but whatever their modes, `who` may search root's directories below the directory `top`, which is
 * a name in the root directory. It finds only those directories and root's files in them, and gives -EACCES for all
 * else. That includes what another user's symbolic link leads to, because root has not named it. */
NODISCARD int volume_locate_root_owned(struct volume *v, const struct volume_caller *who,
                                       const char *top, const char *path, bool nofollow,
                                       struct volume_location *ret);
