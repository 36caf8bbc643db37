/* SPDX-License-Identifier: Apache-2.0 */
/* health_evicted.h - the mounts that have come back after an eviction, and refuse changes. */
#pragma once

#include "cluster/survey/health/health.h"

#define RESUME_COMMAND "setfattr -n raftfs.writeback -v resume MOUNTPOINT"
#define EVICTION_REMEDY                                                                            \
    "stop its programs that now run elsewhere, then mount it again or run there: " RESUME_COMMAND

/* Adds a notice for each. The cluster is not degraded by what its administrator has asked for. Pure. */
void health_evicted(const struct health_view *v, GArray *ret);
