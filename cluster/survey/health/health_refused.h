/* SPDX-License-Identifier: Apache-2.0 */
/*
 * health_refused.h - findings on nodes that others refuse, because they have another data directory
 * than before (cluster/node/member/admission.h). Either side's report is enough. Pure.
 *
 * A refusal does not tell which side has the user's files: a node that ran without its disk, beside
 * another such node, refuses that one's real directory. So no finding names a survivor.
 */
#pragma once

#include "cluster/survey/health/health.h"

/* Adds a finding and returns true if the refused nodes leave no majority, or one of them leads. They
 * may then run a cluster of their own, so every other finding could blame the nodes with the data. */
bool health_refused_majority(const struct health_view *v, GArray *ret);
/* Adds a finding and returns true if some node refuses this one. */
bool health_refused_node(const struct health_view *v, uint32_t node, GArray *ret);
