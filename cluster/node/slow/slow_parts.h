/* SPDX-License-Identifier: Apache-2.0 */
/* slow_parts.h - drives this folder, and decides when the node reports to the others (link/report.h). */
#pragma once

#include "cluster/node/impl.h"

void slow_parts_init(struct node *n);
void slow_parts_finish(struct node *n);
void slow_parts_tick(struct node *n); /* after peers_tick */
