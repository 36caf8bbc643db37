/* SPDX-License-Identifier: Apache-2.0 */
/* superseded_files.h - an output file of a deleted input gives way to another item that writes its name.
 * Errors are the codes of err.h. */
#pragma once

#include "mr/service/coord/coord_impl.h"

/* Called when all tasks are done. Restarts those with such files, so that they take over all their other output.
 * Between two deleted inputs the newer file stays. Other clashes are left to publishing, which fails. */
NODISCARD int superseded_files_drop(struct coord *c, struct coord_job *j);
