/* SPDX-License-Identifier: Apache-2.0 */
/* counters.h - the last scrub and the last backup in a node's status, from its replica of group 0. */
#pragma once

#include "cluster/node/impl.h"

void scrub_counters(struct node *n, struct counter_list *list);
