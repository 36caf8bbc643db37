/* SPDX-License-Identifier: Apache-2.0 */
/*
 * salvage.h - as much of a damaged or unreadable log as can be used, for `raftfsctl rescue`.
 *
 * No node may start from the result, since it may lack votes and entries. Nothing is changed.
 */
#pragma once

#include "cluster/store/wal/wal.h"

/* A group gets all its entries if they follow the last damage, and else those up to the first one that
 * is missing. If any block is unreadable, all groups are marked as damaged. Errors as of wal_inspect. */
NODISCARD int wal_salvage(struct disk *disk, const char *dir, struct wal_recovery *ret,
                          struct errmsg *msg);
