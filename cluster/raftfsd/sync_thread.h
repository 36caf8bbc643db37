/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sync_thread.h - syncs and other slow operations of the disk, on threads beside the loop.
 *
 * These are not libuv's threads, which tell the loop of their end by uv_async_send: the loop then
 * spins until that call has returned in the other thread. On a full machine that thread is often
 * not running, which costs some 15 us a sync.
 *
 * Jobs begin in the order of the calls, so with one thread they also end in it. `done` is called on
 * the loop's thread. Life: create, submit ..., and destroy when none is under way
 * (sync_thread_busy), then let the loop run once more to let go of the handle. All calls come from
 * the loop's thread.
 */
#pragma once

#include <uv.h>
#include "cluster/base/disk.h"

#define SYNC_THREADS_MAX 5

struct sync_thread;

/* Threads beyond the first are started when jobs would wait for them. */
struct sync_thread *sync_thread_create(uv_loop_t *loop, unsigned max_threads);
/* Calls work(work_arg) on a thread, and then done(arg, its result). */
void sync_thread_submit(struct sync_thread *t, disk_work_fn *work, void *work_arg,
                        disk_done_fn *done, void *arg);
bool sync_thread_busy(const struct sync_thread *t);
void sync_thread_destroy(struct sync_thread *t);
