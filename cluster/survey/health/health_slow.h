/* SPDX-License-Identifier: Apache-2.0 */
/* health_slow.h - slow disks and links (base/proto/slow_part.h). */
#pragma once

#include "cluster/survey/health/finding.h"

/* Adds a notice to `notices` for each part that is much slower than those of other nodes: the cluster does without
 * it, and other findings say if that node falls behind. A slow disk goes to `rest` as a fault if half of a group's
 * voters have one, or if no other is much faster. The arrays may be the same. It uses only the nodes, groups and
 * members of the view. */
void health_slow(const struct health_view *v, GArray *notices, GArray *rest);
