/* SPDX-License-Identifier: Apache-2.0 */
/* health_jobs.h - the age of incremental jobs' results, and nodes that cannot confine commands, as findings
 * (health.h). Pure. */
#pragma once

#include "cluster/survey/health/health.h"

/* Only notices: any user's bad input can make an update fail, and a cluster may run no commands at all. */
void health_jobs(const struct health_view *v, GArray *ret);
