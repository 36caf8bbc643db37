/* SPDX-License-Identifier: Apache-2.0 */
/*
 * format.h - the file FORMAT in a store's directory: "raftfs store N".
 *
 * Format 1 has only RocksDB's files. Format 2 may have page files, too. A store becomes one of
 * format 2 just before it gets the first, so until then an older program can open it. Any thread.
 */
#pragma once

#include "cluster/base/err.h"

/* make: an empty directory becomes a store. -ERR_NOT_FOUND, -ERR_FORMAT, -ERR_CORRUPT, with text. */
NODISCARD int store_format_check(const char *dir, bool make, bool *ret_has_pages,
                                 struct errmsg *msg);
NODISCARD int store_format_write(const char *dir, bool has_pages); /* atomic and durable */
