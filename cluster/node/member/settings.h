/* SPDX-License-Identifier: Apache-2.0 */
/*
 * settings.h - the value of each setting (base/settings.h) on this node: the record that it has
 * applied, or else its own configuration.
 *
 * A record that cannot be parsed is logged and ignored, but for `jobs` it means off. Values stay as
 * they are while group 0's state is closed. The node's thread; others use node_job_policy (node.h).
 */
#pragma once

#include "cluster/base/settings.h"
#include "cluster/node/replica/group.h"

extern const struct replica_part settings_part;

void settings_init(struct node *n);
void settings_finish(struct node *n);
/* Something was applied in group 0, or its state was opened. */
void settings_follow(struct group *g0);

/* It may change with any entry, so ask at each use. That is cheap. */
uint64_t node_setting(const struct node *n, enum setting key);
/* Since its start, the node has once applied all that it knew a current leader to have committed.
 * Before that it may lack settings, so nothing should be deleted because of their values. */
bool settings_are_known(const struct node *n);

/* Adds the values that the node's file gives to a status. */
void settings_counters(struct node *n, struct counter_list *list);
