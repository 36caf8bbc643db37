/* SPDX-License-Identifier: Apache-2.0 */
/* library.h - loads a job's functions from a shared library, or reports what is wrong with it. */
#pragma once

#include "cluster/base/err.h"
#include <raftfs/mapreduce.h>

/* Loads `file` for good, which runs its constructors. `name` is what messages call it. -ERR_CONFIG: it is no
 * library that this program can use. */
NODISCARD int library_load(const char *file, const char *name, const struct mr_functions **ret,
                           struct errmsg *msg);
