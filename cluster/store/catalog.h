/* SPDX-License-Identifier: Apache-2.0 */
/*
 * catalog.h - which file of a store has which identity: the file `CATALOG` in the store's
 * directory, a file_list.h.
 *
 * Names do not identify files: all stores count their files from 1, and one that was restored from
 * a copy uses numbers again. So an entry holds only while the file still has the size and the time
 * of modification that the entry names. The catalog goes wherever its directory goes, and is no part
 * of a checkpoint. Losing it is safe: the files get new identities, and are sent once more.
 *
 * Called in jobs (store.h).
 */
#pragma once

#include "cluster/store/files.h"

#define CATALOG_FILE "CATALOG"

/* The entries that hold. Empty if the catalog is absent or cannot be read. */
GArray *catalog_load(struct store_files *fs, const char *store_dir);
/* Atomic and durable. */
NODISCARD int catalog_save(struct store_files *fs, const char *store_dir, const GArray *list);
/* Gives the files of `list` the id and source that they have in `catalog`, where that holds. */
void catalog_identify(const GArray *catalog, GArray *list);
