/* SPDX-License-Identifier: Apache-2.0 */
/*
 * coord.h - the coordinator: plans jobs, assigns their tasks to workers, and publishes the output.
 *
 * It runs in a thread of its own while this node leads group 0. All its state is in the cluster, so
 * it can be stopped at any moment. The caller serializes these calls.
 *
 *   coord_create -> start -> stop -> destroy
 * Errors are the codes of err.h.
 */
#pragma once

#include "cluster/base/defs.h"

struct coord;
struct mr_service;

struct coord *coord_create(struct mr_service *s); /* borrows s */
NODISCARD int coord_start(struct coord *c);
void coord_stop(struct coord *c); /* waits for its thread */
void coord_destroy(struct coord *c);
