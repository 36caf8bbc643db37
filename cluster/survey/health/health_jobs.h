/* SPDX-License-Identifier: Apache-2.0 */
/* health_jobs.h - the age of incremental jobs' results, as a finding (health.h). Pure. */
#pragma once

#include "cluster/survey/health/health.h"

/* Only a notice, even if updates fail: any user's bad input can cause that. */
void health_jobs(const struct health_view *v, GArray *ret);
