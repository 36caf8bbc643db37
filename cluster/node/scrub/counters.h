/* SPDX-License-Identifier: Apache-2.0 */
/* counters.h - the last scrub and the last backup in a node's status, from its replica of group 0. */
#pragma once

#include "cluster/node/impl.h"

/* Appends to the `count` counters in `ret`, up to `max`, and returns their new number. */
uint32_t scrub_counters(struct node *n, struct counter *ret, uint32_t count, uint32_t max);
