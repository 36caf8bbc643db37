/* SPDX-License-Identifier: Apache-2.0 */
/* health_redundancy.h - the findings about nodes and replicas that do not count, and what follows for
 * the groups. For health.c. Pure. */
#pragma once

#include "cluster/survey/health/finding.h"

/* Adds the causes to `first`, and after them one line for each kind of effect, whatever the number
 * of groups. What puts no file at risk goes to `rest`. */
void health_redundancy(const struct health_view *v, GArray *first, GArray *rest);
