/* SPDX-License-Identifier: Apache-2.0 */
/* store_rocks.h - the table store on RocksDB, without the page store that maker.c puts on top. */
#pragma once

#include "cluster/store/state/job_thread.h"

/* As store_rocks_open or store_rocks_open_read. flusher NULL: the store has no threads of ours. */
NODISCARD int store_rocks_tables_open(const char *dir, bool read_only, struct job_thread *flusher,
                                      struct store **ret, struct errmsg *msg);
