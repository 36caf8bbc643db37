/* SPDX-License-Identifier: Apache-2.0 */
/* side_find.h - the side files that a start finds. */
#pragma once

#include "cluster/store/wal/archive.h"
#include "cluster/store/wal/side_files.h"

/* Gives each side file of the directory to `files` or to the archive, by what the segments say of
 * it, and gives back the room that a crash has left reserved. Removes nothing. `states` are those
 * before the batch that is written again. Errors are the disk's. */
NODISCARD int side_find(const struct segment_pool *pool, const struct wal_states *states,
                        struct side_files *files, struct archive *archive);
