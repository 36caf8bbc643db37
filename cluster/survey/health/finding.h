/* SPDX-License-Identifier: Apache-2.0 */
/* finding.h - for the files that judge one aspect of a cluster's health each (health.h). */
#pragma once

#include "cluster/survey/health/health.h"

/* `kind` is a string constant. With HEALTH_WELL it is a notice: it is shown, and the cluster stays well. */
void findings_add(GArray *to, enum health how, const char *kind, uint32_t node, const char *fmt,
                  ...) PRINTF_LIKE(5, 6);
/* Of the finding that was added last. `result` is a string constant. */
void findings_set_result(GArray *to, const char *result, uint64_t age_s);
