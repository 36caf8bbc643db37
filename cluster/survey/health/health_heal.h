/* SPDX-License-Identifier: Apache-2.0 */
/*
 * health_heal.h - what healing does about nodes that are down, or why it does nothing; and groups
 * whose replicas share a zone although they need not. Pure.
 *
 * All are notices: how bad it is that a node is down, other findings say.
 */
#pragma once

#include "cluster/survey/health/health.h"

void health_judge_healing(const struct health_view *v, GArray *ret);
