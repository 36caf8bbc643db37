/* SPDX-License-Identifier: Apache-2.0 */
/* health_settings.h - notices (health.h) of invalid settings, and of nodes whose job-min-uid is lower
 * than another's. Pure. */
#pragma once

#include "cluster/survey/health/health.h"

void health_settings(const struct health_view *v, GArray *ret);
