/* SPDX-License-Identifier: Apache-2.0 */
/*
 * permissions.h - the permission checks that Linux makes before it calls a file system. They are
 * repeated here for a guest that acts as one user, or is a workstation, because its kernel is not trusted.
 *
 * Each returns 0 or the errno that Linux would, or that of reading an ACL from v (volume_access). The volume
 * checks the sticky bit of directories.
 */
#pragma once

#include "fs/guest/protocol.h"
#include "fs/volume.h"

/* flags: of open(2), as a kernel passes them on: those of execve(2) have GUEST_O_EXEC. */
NODISCARD int permissions_open(struct volume *v, const struct volume_attr *a,
                               const struct volume_caller *who, int flags);
/* which, want: as volume_setattr has them. opened: through a file that is open for writing. want->mode loses
 * a setgid bit that the caller may not give. */
NODISCARD int permissions_setattr(struct volume *v, const struct volume_attr *a,
                                  const struct volume_caller *who, unsigned which,
                                  struct volume_attr *want, bool opened);
NODISCARD int permissions_mknod(const struct volume_caller *who, uint32_t mode, uint32_t rdev);
/* link(2), under fs.protected_hardlinks, which all distributions enable. */
NODISCARD int permissions_link(struct volume *v, const struct volume_attr *a,
                               const struct volume_caller *who);
NODISCARD int permissions_xattr(struct volume *v, const struct volume_attr *a,
                                const struct volume_caller *who, const char *name, bool change);
