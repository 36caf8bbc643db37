/* SPDX-License-Identifier: Apache-2.0 */
/* mounts.h - the raftfs mounts of this machine. It touches no mount but the one asked for: others may hang. */
#pragma once

#include <sys/stat.h>
#include "cluster/base/defs.h"

/* The root of the mount that `file` lies in, or with NULL that of the only mount; g_free it. NULL: there
 * is none, or *ret_several. */
char *mounts_find(const struct stat *file, bool *ret_several);
