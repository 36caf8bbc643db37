/* SPDX-License-Identifier: Apache-2.0 */
/*
 * task_pool.h - runs a blocking function for many keys at once, on threads that exist only while there is work.
 *
 * A key waits in the queue at most once, so the number of distinct keys bounds it. Unlike those of a GThreadPool, the
 * threads have all signals blocked. Any thread may call it; its mutex is a leaf.
 */
#pragma once

#include <stdint.h>

struct task_pool;
typedef void task_fn(void *ctx, uint64_t key);

struct task_pool *task_pool_create(unsigned threads_max, task_fn *run, void *ctx);
/* Drops what is queued or pushed later, and waits for what runs. It may be repeated. */
void task_pool_stop(struct task_pool *p);
void task_pool_destroy(struct task_pool *p); /* stops it; accepts NULL */

/* A key that is running is run again. If no thread can be started, it stays queued until the next push. */
void task_pool_push(struct task_pool *p, uint64_t key);
