/* SPDX-License-Identifier: Apache-2.0 */
/* health_zones.h - the groups that would stop if one zone failed, given three or more; or one machine. Pure. */
#pragma once

#include "cluster/survey/health/health.h"

/* `first` gets the findings that pass by themselves, `rest` those that need an administrator. */
void health_zones(const struct health_view *v, GArray *first, GArray *rest);
/* Is it a learner of group 0 because its vote would give its zone half of all? */
bool health_zones_explain_learner(const struct health_view *v, uint32_t node);
