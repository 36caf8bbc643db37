/* SPDX-License-Identifier: Apache-2.0 */
/* health_mounts.h - notices (health.h) of mounts on the nodes' machines that allow setuid programs or
 * devices, or that are missing or refused. Pure. */
#pragma once

#include "cluster/survey/health/health.h"

void health_mounts(const struct health_view *v, GArray *ret);
