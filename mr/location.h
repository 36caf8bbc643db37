/* SPDX-License-Identifier: Apache-2.0 */
/*
 * location.h - finds and looks at the input of a job: in the base volume (mr/source.h), in a
 * snapshot, or DIR/.snap itself. All return 0 or a negative errno.
 *
 * Root's jobs read as the node's job user. If root has submitted one with its capabilities (`for_root`), it may also
 * read root's own job directories, which can be closed to that user (fs/path.h).
 */
#pragma once

#include "fs/path.h"
#include "mr/source.h"

/* For a `for_root` caller who is denied a file. */
#define LOCATION_ROOT_ADVICE                                                                       \
    "root's jobs run as the nodes' job-user, by default nobody: let that user read it, or submit " \
    "the job as an ordinary user who can"

/* As volume_locate. */
NODISCARD int location_find(struct volume *base, const struct volume_caller *who, const char *path,
                            bool nofollow, struct volume_location *ret);
/* As volume_locate_visiting, and follows a link at the end. */
NODISCARD int location_follow(struct volume *base, const struct volume_caller *who,
                              const char *path, path_visit_fn *visit, void *ctx,
                              struct volume_location *ret);
/* path: by which `at` was found. mask: R_OK, X_OK or both. */
NODISCARD int location_access(struct volume *base, const struct volume_location *at,
                              struct bytes path, const struct volume_caller *who, int mask);
/* Calls `each` for the entries of a directory, until it returns false. Of a .snap, those are the snapshots that
 * `who` may enter. */
typedef bool location_entry_fn(void *ctx, const char *name, const struct volume_location *at);
NODISCARD int location_list(struct volume *base, const struct volume_location *dir,
                            const struct volume_caller *who, location_entry_fn *each, void *ctx);
/* buf: as for volume_readlink. */
NODISCARD int location_readlink(struct volume *base, const struct volume_location *at, char *buf);
