/* SPDX-License-Identifier: Apache-2.0 */
/*
 * location.h - looks at what volume_locate has found: in the base volume (mr/source.h), in a
 * snapshot, or DIR/.snap itself. All return 0 or a negative errno.
 */
#pragma once

#include "mr/source.h"

NODISCARD int location_access(struct volume *base, const struct volume_location *at,
                              const struct volume_caller *who, int mask);
/* Calls `each` for the entries of a directory, until it returns false. Of a .snap, those are the snapshots that
 * `who` may enter. */
typedef bool location_entry_fn(void *ctx, const char *name, const struct volume_location *at);
NODISCARD int location_list(struct volume *base, const struct volume_location *dir,
                            const struct volume_caller *who, location_entry_fn *each, void *ctx);
/* buf: as for volume_readlink. */
NODISCARD int location_readlink(struct volume *base, const struct volume_location *at, char *buf);
