/* SPDX-License-Identifier: Apache-2.0 */
/* zone.h - each node keeps the record of its zone (base/proto/zones.h) equal to its configuration. */
#pragma once

#include "cluster/base/proto/zones.h"
#include "cluster/node/impl.h"

/* This node's record differs from its configuration, and could be set now. */
bool zone_is_pending(struct node *n);
/* Each HOUSE_TICKS. */
void zone_house(struct node *n);
/* The zones of all members, as group 0's state has them here. That state must be open. */
void zone_list(struct node *n, struct zones *ret);
