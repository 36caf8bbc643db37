/* SPDX-License-Identifier: Apache-2.0 */
/* health_slow.h - slow disks and links (base/proto/slow_part.h). */
#pragma once

#include "cluster/survey/health/finding.h"

/* Adds a notice to `notices` for each part that is much slower than those of other nodes: the cluster does without
 * it, and other findings say if that node falls behind. If most disks are slow, or none is much faster, a slow one
 * goes to `rest` as a fault. It uses only the nodes of the view. */
void health_slow(const struct health_view *v, GArray *notices, GArray *rest);
