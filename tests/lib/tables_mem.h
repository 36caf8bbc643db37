/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tables_mem.h - the state of a store_mem as files that behave like RocksDB's.
 *
 * Tables (`NNNNNN.sst`) never change. A checkpoint adds tables with what has changed since the last
 * one, and now and then replaces them all; `MANIFEST` names the live ones. Every store counts from
 * 1, tables have few different sizes, and nothing checks that a table belongs to its manifest. So a
 * file that is taken from the wrong store fits, and gives a wrong state.
 */
#pragma once

#include "cluster/store/state/files.h"
#include "tests/lib/tree.h"

/* Brings the tables in store_dir up to `state`, and links them into a new directory. */
void tables_checkpoint(struct store_files *fs, const char *store_dir, const struct tree *state,
                       const char *checkpoint_dir);
/* -ERR_NOT_FOUND: there is no manifest. -ERR_CORRUPT. */
NODISCARD int tables_load(struct store_files *fs, const char *dir, struct tree **ret);
