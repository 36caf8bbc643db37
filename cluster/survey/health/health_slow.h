/* SPDX-License-Identifier: Apache-2.0 */
/* health_slow.h - slow disks and links (base/proto/slow_part.h). */
#pragma once

#include "cluster/survey/health/finding.h"

/* Adds a notice to `notices` for each part that is much slower than those of most other nodes: the cluster does
 * without it, and other findings say if that node falls behind. A slow disk that has no much faster peer goes to `rest`,
 * as a fault. It needs only the nodes of the view. */
void health_slow(const struct health_view *v, GArray *notices, GArray *rest);
