/* SPDX-License-Identifier: Apache-2.0 */
/* health_balance.h - notes on the placement of data. None of them makes a cluster degraded. Pure. */
#pragma once

#include "cluster/survey/health/health.h"

void health_balance(const struct health_view *v, GArray *ret);
