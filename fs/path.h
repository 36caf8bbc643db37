/* SPDX-License-Identifier: Apache-2.0 */
/* path.h - path resolution for a caller that acts for root under another uid, as root's jobs do. */
#pragma once

#include "fs/volume.h"

/* As volume_locate, but whatever their modes, `who` may search root's directories below the directory `top`, which is
 * a name in the root directory. It finds only those directories and root's files in them, and gives -EACCES for all
 * else. That includes what another user's symbolic link leads to, because root has not named it. */
NODISCARD int volume_locate_root_owned(struct volume *v, const struct volume_caller *who,
                                       const char *top, const char *path, bool nofollow,
                                       struct volume_location *ret);
