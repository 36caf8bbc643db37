/* SPDX-License-Identifier: Apache-2.0 */
/* health_delegation.h - findings on write-back mounts that others wait for, or that may have lost
 * changes. Pure. */
#pragma once

#include "cluster/survey/health/health.h"

void health_delegation(const struct health_view *v, GArray *ret);
