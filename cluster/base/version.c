/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/version.h"

#include <glib.h>
#include "cluster/base/commit.h"
#include "cluster/base/level.h"

#define LEVELS G_STRINGIFY(LEVEL_OLDEST) "-" G_STRINGIFY(LEVEL_NEWEST)

const char version_number[] = RAFTFS_VERSION;
const char version_full[] = RAFTFS_VERSION " (" RAFTFS_COMMIT ", feature levels " LEVELS ")";
