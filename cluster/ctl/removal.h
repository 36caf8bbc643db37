/* SPDX-License-Identifier: Apache-2.0 */
/*
 * removal.h - checks the removal of several nodes as a whole. Group 0's leader checks only one node at a
 * time, and so might refuse the last when the others are gone for good.
 */
#pragma once

#include "cluster/ctl/placement/vacate.h"

/* Changes nothing in the cluster, and sorts the nodes so that each step of their removal keeps a majority.
 * Nodes that were removed earlier pass. -ERR_NOT_FOUND: one never was a member; -ERR_INVALID: no voter
 * would remain; -ERR_UNREACHABLE: too few of the remaining ones answer, or no leader does; -ERR_BUSY: ask
 * again in a moment; with text. */
NODISCARD int removal_prepare(struct client *c, struct leavers *nodes, uint64_t deadline_ns,
                              struct errmsg *msg);
