/* SPDX-License-Identifier: Apache-2.0 */
/* health_backup.h - the age and result of the last backup, as findings (health.h). Pure. */
#pragma once

#include "cluster/survey/health/health.h"

/* Only backup-max-age makes the cluster degraded; the rest are notices. */
void health_backup(const struct health_view *v, GArray *ret);
