/* SPDX-License-Identifier: Apache-2.0 */
/* scratch.h - the directory that a task works in. */
#pragma once

#include "cluster/base/err.h"

/* Opens a file without a name in the current directory, where a task puts what does not fit into
 * memory. Returns its descriptor, or an error with msg. Not every file system can make such a file
 * at once: there it has a name for a moment. */
NODISCARD int scratch_open(struct errmsg *msg);
