/* SPDX-License-Identifier: Apache-2.0 */
/*
 * health_pages.h - findings on damaged and lost file data (health.h). Pure.
 *
 * They name no file: every local user may be able to read the status page. raftfsctl adds the paths.
 */
#pragma once

#include "cluster/survey/health/health.h"

#define FINDING_DATA_LOST "data-lost"

/* Does a node that has answered have a value that no replica can repair? */
bool pages_are_lost(const struct status_node *nodes, unsigned n);
void health_pages(const struct status_node *nodes, unsigned n, GArray *ret);
