/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker.h - the worker: runs the attempts that the coordinator lists in this node's inbox.
 *
 * It has one thread, and one more for each attempt. The caller serializes these calls.
 *
 *   worker_create -> start -> stop -> destroy
 * Errors are the codes of err.h.
 */
#pragma once

#include "cluster/base/defs.h"

struct mr_service;
struct worker;

struct worker *worker_create(struct mr_service *s); /* borrows s */
NODISCARD int worker_start(struct worker *w);
void worker_stop(struct worker *w); /* cancels all attempts and waits for their threads */
void worker_destroy(struct worker *w);
